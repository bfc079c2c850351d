/** Removes an etcd member, verifies that the other members are healthy, and sets the removed member's data aside. */
import { setAsideScript } from "../../cluster/etcd/shell.ts";
import { masterPaths } from "../../cluster/paths.ts";
import type { StepContext } from "../../engine/lifecycle/session.ts";
import { remoteHostOf, requireChangeAllowed, pollUntilDone } from "../../engine/lifecycle/step-context.ts";
import { leavingHostNames, stayingAs } from "../../engine/model/change-hosts.ts";
import { memberOfHost, matchingMembers } from "../../engine/model/members.ts";
import type { Step } from "../../engine/model/step.ts";
import type { Change } from "../../engine/model/world.ts";
import { escapeControls } from "../../formats/text/quote.ts";
import { Refusal, refusalTexts } from "../../formats/text/refusal.ts";
import { RemoteError } from "../../remote/host/errors.ts";
import { handOverLeadership, waitForHandover } from "./apply-leadership.ts";
import { etcdPatience, growingPause, judgeRemovalNow } from "./apply-recheck.ts";
import {
  type MemberView,
  agreedLeader,
  askMember,
  askStayingMembers,
  listMemberIds,
  runEtcdctl,
} from "./apply-view.ts";
import { etcdManifest } from "./plan.ts";

type RemoveMemberStep = Step<"remove-member">;

/** Matches etcdctl errors that are worth a retry. Only the member list shows whether the change took effect. */
export const passingAnswers =
  /unhealthy cluster|too many learner|timeout|timed out|leader changed|no leader|deadline|unavailable|refused|reset|no answer|member not found|^$/i;

/**
 * Removes a member by id, through a remaining member. Each attempt first repeats the safety checks on fresh facts, and
 * afterwards reads the member list, in case etcd's response was lost. Throws a Refusal if the removal is unsafe.
 */
export async function removeMember(context: StepContext, step: RemoveMemberStep): Promise<void> {
  const end = Date.now() + etcdPatience * 1000;
  let rest: string[] = [];
  let askedToStepAside = false;
  let waited = false;
  const refusals = await pollUntilDone(
    context,
    `etcd member ${step.member} removed`,
    etcdPatience,
    async () => {
      const before = await listMemberIds(context, step.host);
      if (before === undefined) return { seen: "no master that stays lists the members" };
      rest = before.filter((id) => id !== step.member);
      if (!before.includes(step.member)) return { done: [] };
      const judged = await judgeRemovalNow(context, step.of);
      if (judged.refusals.length > 0)
        return judged.lasting || Date.now() >= end
          ? { done: judged.refusals }
          : { seen: refusalTexts(judged.refusals).join("; ") };
      const member = judged.members.find(({ id }) => id === step.member);
      if (member?.leader === true && !member.healthy && !waited) {
        waited = true;
        await waitForHandover(context, step.member);
        return { seen: "it led, and did not serve any more" };
      }
      // The member may have been elected leader since the plan was made.
      if (member?.leader === true && member.healthy && judged.reachable && !askedToStepAside) {
        askedToStepAside = true;
        await handOverLeadership(context, step.of, step.member);
        return { seen: "it led, and was asked to hand over" };
      }
      await requireChangeAllowed(context);
      const output = await requestMemberChange(
        context,
        step.host,
        ["remove", step.member],
        `removing etcd member ${step.member}`,
      );
      const after = await listMemberIds(context, step.host);
      if (after?.includes(step.member) === false) return { done: [] };
      if (!passingAnswers.test(output))
        throw new Error(`etcd on ${step.host} did not remove member ${step.member}: ${output}`);
      return { seen: output };
    },
    growingPause,
  );
  if (refusals.length > 0)
    throw Refusal.ofAll(
      "member-kept",
      refusals,
      `refused, etcd member ${step.member} of ${step.of} was not removed; seen just before: `,
    );
  await waitUntilSettled(context, rest);
}

/** Returns etcdctl's output, or "no answer" if the response was lost. */
export async function requestMemberChange(
  context: StepContext,
  host: string,
  words: readonly string[],
  what: string,
): Promise<string> {
  try {
    const output = await runEtcdctl(context, host, ["member", ...words], what);
    return escapeControls(output.slice(0, 400));
  } catch (error) {
    if (!(error instanceof RemoteError) || error.outcome === "failed") throw error;
    context.say(
      `the answer to the ${words[0] === "add" ? "addition" : "removal"} was lost (${error.message}); reading the list back`,
    );
    return "no answer";
  }
}

/** Waits until all remaining members are healthy, list exactly `memberIds` and agree on a leader, twice, 2 s apart. */
export async function waitUntilSettled(context: StepContext, rest: readonly string[]): Promise<void> {
  let good = 0;
  await pollUntilDone(
    context,
    `every surviving etcd member is healthy and lists ${rest.length} members, twice`,
    etcdPatience,
    async () => {
      const views = await askStayingMembers(context);
      const wrong = views.flatMap((view) => memberComplaints(view, rest, context.change));
      const leader = agreedLeader(views);
      if (wrong.length === 0 && (leader === undefined || !rest.includes(leader)))
        wrong.push(`they do not agree on a leader that stays (${leader ?? "none"})`);
      good = wrong.length === 0 ? good + 1 : 0;
      return good >= 2 ? { done: true } : { seen: wrong.join("; ") || "healthy once" };
    },
    2,
  );
}

function memberComplaints({ host, etcd, seen }: MemberView, rest: readonly string[], change: Change): string[] {
  if (etcd === undefined) return [`${host}: ${seen}`];
  const ids = etcd.members.map(({ id }) => id);
  const same = ids.toSorted().join() === rest.toSorted().join();
  // A member that has not started is acceptable if this change removes it too.
  const goes = new Set(leavingHostNames(change).flatMap((name) => matchingMembers(name, change, etcd.members)));
  return [
    ...(same ? [] : [`${host} lists ${ids.length} members (${ids.join(", ")})`]),
    ...etcd.members
      .filter((member) => !member.started && !goes.has(member))
      .map(({ id }) => `${host} lists ${id}, which has not started`),
    ...(etcd.healthy ? [] : [`${host}: ${etcd.detail}`]),
  ];
}

/** Renames etcd's data directory on a host that is no longer a member and no longer runs etcd. */
export async function setAsideData(context: StepContext, step: Step<"set-aside-data">): Promise<void> {
  const { host } = step;
  const { change } = context;
  for (const through of Object.keys(stayingAs(change, "etcd"))) {
    const { etcd, seen } = await askMember(context, through);
    if (etcd === undefined)
      throw new Error(`etcd's data on ${host} stays: ${through} cannot say who is a member (${seen})`);
    const member = memberOfHost(host, change, etcd.members);
    if (member !== undefined)
      throw new Refusal("member-kept", `etcd's data on ${host} stays: ${through} still lists its member ${member.id}`);
  }
  await requireChangeAllowed(context);
  const to = `${masterPaths.etcdData}.removed-${context.session.run}`;
  const script = setAsideScript({ from: masterPaths.etcdData, to, manifest: etcdManifest });
  await remoteHostOf(context, host).run(script, { what: "setting etcd's data aside", deadline: 30 });
  context.say(`${host}: etcd's data is ${to} now`);
}
