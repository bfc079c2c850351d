/** Removes an etcd member, verifies that the other members are healthy, and renames the removed member's data folder. */
import { memberFolders } from "../../cluster/etcd/folders.ts";
import { quorum } from "../../cluster/etcd/quorum.ts";
import { renameEtcdDataScript } from "../../cluster/etcd/shell.ts";
import { etcdManifest } from "../../cluster/paths.ts";
import { awaitNeeds, backoffSeconds } from "../../engine/lifecycle/needs.ts";
import type { StepContext } from "../../engine/lifecycle/session.ts";
import { pollUntilDone, remoteHostOf, requireChangeAllowed } from "../../engine/lifecycle/step-context.ts";
import { leavingHostNames, stayingAs } from "../../engine/model/change-hosts.ts";
import { matchingMembers, memberOfHost } from "../../engine/model/members.ts";
import type { Step } from "../../engine/model/step.ts";
import type { Change } from "../../engine/model/world.ts";
import { findEtcdctlError, isUnsupportedCommand } from "../../formats/etcd/etcdctl-output.ts";
import { ExplainedError } from "../../formats/text/explained-error.ts";
import { pulumiCli } from "../../formats/text/own-command.ts";
import { escapeControls } from "../../formats/text/quote.ts";
import { Refusal } from "../../formats/text/refusal.ts";
import { RemoteError } from "../../remote/host/errors.ts";
import { disableEtcd } from "./apply-start-stop.ts";
import {
  type MemberView,
  agreedLeader,
  describeLeaders,
  etcdRetrySeconds,
  listMemberIds,
  noLeader,
  observeEtcd,
  queryLeader,
  queryMember,
  queryStayingMembers,
  runEtcdctl,
} from "./apply-view.ts";

/** Matches etcdctl errors that are worth a retry. The command may have worked anyway, so check the member list first. */
export const retryableEtcdErrors =
  /unhealthy cluster|too many learner|timeout|timed out|leader changed|no leader|deadline|unavailable|refused|reset|no answer|member not found|^$/i;

export const memberAddedText = " added to cluster ";

type RemovalStep = Step<"remove-member" | "remove-lost-member">;

/** Removes an etcd member. Each attempt ends by reading the member list, in case etcd's response was lost. */
export async function removeMember(context: StepContext, step: RemovalStep): Promise<void> {
  let hasTriedTransfer = false;
  let hasAwaitedStepDown = false;
  const memberIds = await pollUntilDone(
    context,
    {
      what: `etcd member ${step.member} is removed`,
      fix: "Check that etcd is healthy on the remaining hosts, then try again.",
    },
    etcdRetrySeconds,
    async (isRetry) => {
      if (isRetry) {
        const ids = await listMemberIds(context, step.host);
        if (ids === undefined) return { seen: "no remaining etcd host returned the member list" };
        if (!ids.includes(step.member)) return { done: ids };
        await awaitNeeds(context, step);
      }
      const { members } = await observeEtcd(context);
      const member = members.find(({ id }) => id === step.member);
      if (member === undefined) return { seen: "no healthy etcd member lists the member" };
      if (member.leader && !member.healthy && !hasAwaitedStepDown) {
        hasAwaitedStepDown = true;
        // A stopping etcd closes its port at once, but remains leader until its clients have gone. Removing it during
        // that time leaves etcd without a leader for seconds. A timeout is not an error.
        await waitForOtherLeader(context, step.of, step.member, Date.now() + gracefulStopSeconds * 1000);
        return {
          seen: `the member is not removed yet; this run first waited for ${step.of} to give up the etcd leadership`,
        };
      }
      // The member may have been elected leader since the plan was made.
      if (member.leader && member.healthy && !hasTriedTransfer) {
        hasTriedTransfer = true;
        await transferLeadership(context, step.of, step.member);
        return {
          seen: `the member is not removed yet; this run first asked ${step.of} to give up the etcd leadership`,
        };
      }
      await requireChangeAllowed(context);
      const output = await requestMemberChange(
        context,
        step.host,
        ["remove", step.member],
        `removing etcd member ${step.member}`,
      );
      const idsAfter = await listMemberIds(context, step.host);
      if (idsAfter?.includes(step.member) === false)
        return { done: members.flatMap(({ id }) => (id === step.member ? [] : id)) };
      if (!retryableEtcdErrors.test(output))
        throw new ExplainedError({
          summary: `Could not remove the etcd member of ${step.of} (${step.member}).`,
          details: `\`etcdctl member remove\` on ${step.host} reported: ${output}`,
          fix: "Fix the problem that etcdctl reported, then try again.",
        });
      return { seen: output };
    },
    backoffSeconds,
  );
  await waitForStableEtcd(context, memberIds);
}

export const memberNotRemoved = ({ member, of }: RemovalStep): string =>
  `The etcd member of ${of} (${member}) was not removed`;

/** Runs `etcdctl member` with these arguments. Returns its output, or "no answer" if the response was lost. */
export async function requestMemberChange(
  context: StepContext,
  host: string,
  args: readonly string[],
  what: string,
): Promise<string> {
  try {
    const output = await runEtcdctl(context, host, ["member", ...args], what);
    return escapeControls(output.slice(0, 400));
  } catch (error) {
    if (!(error instanceof RemoteError) || error.outcome === "failed") throw error;
    context.log(
      `\`etcdctl member ${args[0] ?? ""}\` on ${host} gave no answer; reading the member list to see whether it worked. Cause: ${error.message}`,
    );
    return "no answer";
  }
}

/** Waits until all etcd members are healthy, list exactly `memberIds` and agree on a leader, in two checks 2 s apart. */
export async function waitForStableEtcd(context: StepContext, memberIds: readonly string[]): Promise<void> {
  let healthyChecks = 0;
  await pollUntilDone(
    context,
    {
      what: `etcd is stable, with a member count of ${memberIds.length} and every member healthy`,
      fix: "Check that etcd is healthy on every etcd host, then try again.",
    },
    etcdRetrySeconds,
    async () => {
      const views = await queryStayingMembers(context);
      const problems = views.flatMap((view) => memberProblems(view, memberIds, context.change));
      const leader = agreedLeader(views);
      if (problems.length === 0 && (leader === undefined || !memberIds.includes(leader)))
        problems.push(
          leader === undefined
            ? `${describeLeaders(views)}; all members must report the same leader`
            : `the removed member ${leader} is still reported as the leader`,
        );
      healthyChecks = problems.length === 0 ? healthyChecks + 1 : 0;
      return healthyChecks >= 2
        ? { done: true }
        : { seen: problems.join("; ") || "etcd has passed only 1 of the 2 health checks that it must pass in a row" };
    },
    2,
  );
}

function memberProblems({ host, etcd, seen }: MemberView, memberIds: readonly string[], change: Change): string[] {
  if (etcd === undefined) return [`${host}: ${seen}`];
  const ids = etcd.members.map(({ id }) => id);
  const hasSameIds = ids.toSorted().join() === memberIds.toSorted().join();
  // A member that has not started is acceptable if this change removes it too.
  const leaving = new Set(leavingHostNames(change).flatMap((name) => matchingMembers(name, change, etcd.members)));
  return [
    ...(hasSameIds ? [] : [`${host} lists the members ${ids.join(", ")} instead of ${memberIds.join(", ")}`]),
    ...etcd.members
      .filter((member) => !member.started && !leaving.has(member))
      .map(({ id }) => `${host} lists member ${id}, which has not started`),
    ...(etcd.healthy ? [] : [`${host}: ${etcd.detail}`]),
  ];
}

/** Renames etcd's data directory on a host that is no longer a member and no longer runs etcd. */
export async function setAsideData(context: StepContext, step: Step<"set-aside-data">): Promise<void> {
  const { host } = step;
  const { change } = context;
  for (const peer of Object.keys(stayingAs(change, "etcd"))) {
    const { etcd, seen } = await queryMember(context, peer);
    if (etcd === undefined)
      throw new ExplainedError({
        summary: `The etcd data folder on ${host} was not renamed.`,
        details: [
          `This run must first verify that ${host} is no longer an etcd member. ${peer} did not return the member list.`,
          `Cause: ${seen}`,
        ],
        fix: `Check etcd on ${peer}, then try again.`,
      });
    const member = memberOfHost(host, change, etcd.members);
    if (member !== undefined)
      throw new Refusal("member-not-removed", {
        summary: `The etcd data folder on ${host} was not renamed.`,
        details: `${peer} still lists ${host} as etcd member ${member.id}, so the data may still be needed.`,
        fix: `Run \`${pulumiCli("up")}\` again. The new plan will be based on the current member list.`,
      });
  }
  await requireChangeAllowed(context);
  const suffix = `.removed-${context.session.run}`;
  const script = renameEtcdDataScript(memberFolders(step.folders), suffix, etcdManifest);
  await remoteHostOf(context, host).run(script, { what: "renaming the etcd data folder", deadline: 30 });
  context.log(`${host}: renamed the etcd data folder to ${step.folders.member}${suffix}`);
}

const electionTimeoutSeconds = 60;

const anotherLeaderCondition = (host: string, member: string) => ({
  what: `another etcd member has replaced ${host} (member ${member}) as the leader`,
  fix: `Check that the remaining etcd members are healthy and can reach each other, then run \`${pulumiCli("up")}\` again.`,
});

/** Transfers leadership to a healthy remaining member. If etcdctl lacks `move-leader`, stops the leader gracefully. */
export const moveLeader = (context: StepContext, step: Step<"move-leader">): Promise<void> =>
  transferLeadership(context, step.host, step.member, step.to);

/** Moves etcd's leadership away from `member`, if it leads. The member with id `to` takes over if it is healthy. */
async function transferLeadership(context: StepContext, host: string, member: string, to = ""): Promise<void> {
  await pollUntilDone(
    context,
    anotherLeaderCondition(host, member),
    electionTimeoutSeconds,
    async () => {
      const views = await queryStayingMembers(context);
      const leader = agreedLeader(views);
      if (leader !== undefined && leader !== member) return { done: true };
      const successor = chooseNextLeader(views, to);
      if (leader === undefined || successor === undefined) return { seen: describeLeaders(views) };
      await requireChangeAllowed(context);
      const output = await requestLeaderMove(context, host, successor);
      if (!isUnsupportedCommand(output))
        return {
          seen: `${describeLeaders(views)}. \`etcdctl move-leader\` on ${host} reported: ${findEtcdctlError(output)}`,
        };
      // Do not stop the leader if etcd would lose its quorum. Removing the member forces an election anyway.
      if (healthyViews(views).length < quorum(views[0]?.etcd?.members.length ?? 0)) return { done: true };
      context.log(
        `stopping etcd on ${host} gracefully, so that another member becomes the leader (this etcdctl has no move-leader command)`,
      );
      await disableEtcd(context, host);
      return { seen: `this run stopped etcd on ${host}, and has not seen a new leader yet` };
    },
    backoffSeconds,
  );
}

/** How long a stopping etcd may remain leader. It waits 10 s for clients, and the kubelet kills it after 30 s. */
const gracefulStopSeconds = 40;

/** Waits for a new etcd leader. Throws if the election times out, unless the time `giveUpAt` is reached first. */
async function waitForOtherLeader(
  context: StepContext,
  host: string,
  member: string,
  giveUpAt = Infinity,
): Promise<void> {
  await pollUntilDone(context, anotherLeaderCondition(host, member), electionTimeoutSeconds, async () => {
    const { leader, seen } = await queryLeader(context);
    return (leader !== noLeader && leader !== member) || Date.now() >= giveUpAt ? { done: true } : { seen };
  });
}

const healthyViews = (views: readonly MemberView[]): MemberView[] => views.filter(({ etcd }) => etcd?.healthy === true);

function chooseNextLeader(views: readonly MemberView[], preferredId: string): string | undefined {
  const ids = healthyViews(views).flatMap(({ etcd }) => etcd?.status?.memberId ?? []);
  return ids.includes(preferredId) ? preferredId : ids[0];
}

/** Runs `etcdctl move-leader`. Returns its output, or "no answer" if the remote command failed. */
async function requestLeaderMove(context: StepContext, host: string, to: string): Promise<string> {
  try {
    return await runEtcdctl(context, host, ["move-leader", to], "transferring etcd leadership");
  } catch (error) {
    if (!(error instanceof RemoteError)) throw error;
    context.log(
      `\`etcdctl move-leader\` on ${host} gave no answer; checking which member is the leader now. Cause: ${error.message}`,
    );
    return "no answer";
  }
}

/** Stops the leaving leader, so that etcd 3.2 transfers leadership. */
export async function stopLeader(context: StepContext, { host, member }: Step<"stop-leader">): Promise<void> {
  await disableEtcd(context, host);
  await waitForOtherLeader(context, host, member);
}
