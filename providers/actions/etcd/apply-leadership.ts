/** Moves etcd's leadership away from a leaving member. */
import { quorum } from "../../cluster/etcd/quorum.ts";
import { backoffSeconds } from "../../engine/lifecycle/needs.ts";
import type { StepContext } from "../../engine/lifecycle/session.ts";
import { pollUntilDone, requireChangeAllowed } from "../../engine/lifecycle/step-context.ts";
import type { Step } from "../../engine/model/step.ts";
import { findEtcdctlError, isUnsupportedCommand } from "../../formats/etcd/etcdctl-output.ts";
import { pulumiCli } from "../../formats/text/own-command.ts";
import { RemoteError } from "../../remote/host/errors.ts";
import { disableEtcd } from "./apply-stop.ts";
import {
  type MemberView,
  agreedLeader,
  describeLeaders,
  noLeader,
  queryLeader,
  queryStayingMembers,
  runEtcdctl,
} from "./apply-view.ts";

const electionTimeoutSeconds = 60;

const anotherLeaderCondition = (host: string, member: string) => ({
  what: `another etcd member has replaced ${host} (member ${member}) as the leader`,
  fix: `Check that the remaining etcd members are healthy and can reach each other, then run \`${pulumiCli("up")}\` again.`,
});

/** Transfers leadership to a healthy remaining member. If etcdctl lacks `move-leader`, stops the leader gracefully. */
export const moveLeader = (context: StepContext, step: Step<"move-leader">): Promise<void> =>
  transferLeadership(context, step.host, step.member, step.to);

/** Moves etcd's leadership away from `member`, if it leads. The member with id `to` takes over if it is healthy. */
export async function transferLeadership(context: StepContext, host: string, member: string, to = ""): Promise<void> {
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

/**
 * Waits for a stopping etcd to give up leadership. It closes its port at once, but remains leader until its clients
 * have gone, and removing it during that time leaves etcd without a leader for seconds. A timeout is not an error.
 */
export const waitForStepDown = (context: StepContext, host: string, member: string): Promise<void> =>
  waitForOtherLeader(context, host, member, Date.now() + gracefulStopSeconds * 1000);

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
