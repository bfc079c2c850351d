/** Moves etcd's leadership away from a member that leaves. */
import { quorum, quorumState } from "../../cluster/etcd/quorum.ts";
import type { StepContext } from "../../engine/lifecycle/session.ts";
import { requireChangeAllowed, pollUntilDone } from "../../engine/lifecycle/step-context.ts";
import type { Step } from "../../engine/model/step.ts";
import { isNotOffered, reasonIn } from "../../formats/etcd/etcdctl-output.ts";
import { Refusal, refusalTexts } from "../../formats/text/refusal.ts";
import { RemoteError } from "../../remote/host/errors.ts";
import { etcdPatience, growingPause, judgeRemovalNow } from "./apply-recheck.ts";
import { switchEtcdOff } from "./apply-stop.ts";
import {
  type MemberView,
  agreedLeader,
  askStayingMembers,
  askWhoLeads,
  describeLeaders,
  noLeader,
  runEtcdctl,
} from "./apply-view.ts";

/** Seconds until the others must have another leader. */
const electionTime = 60;

/** Hands over to a healthy staying member; if `move-leader` is missing after all, stops the leader gracefully. */
export const moveLeader = (context: StepContext, step: Step<"move-leader">): Promise<void> =>
  handOverLeadership(context, step.host, step.member, step.to);

/**
 * Leadership off a member that leaves; one that does not lead is left alone.
 * @param host where its etcd runs
 * @param to preferred; another healthy staying member when it is ill by now
 */
export async function handOverLeadership(context: StepContext, host: string, member: string, to = ""): Promise<void> {
  await pollUntilDone(
    context,
    `another member than ${member} leads etcd`,
    electionTime,
    async () => {
      const views = await askStayingMembers(context);
      const leader = agreedLeader(views);
      if (leader !== undefined && leader !== member) return { done: true };
      const heir = chooseNextLeader(views, to);
      if (leader === undefined || heir === undefined) return { seen: describeLeaders(views) };
      await requireChangeAllowed(context);
      const output = await requestLeaderMove(context, host, heir);
      if (!isNotOffered(output)) return { seen: `${describeLeaders(views)}; ${reasonIn(output)}` };
      // stopping the leader costs a vote: with too few others, the removal itself ends its leadership
      if (healthyViews(views).length < quorum(views[0]?.etcd?.members.length ?? 0)) return { done: true };
      context.say("move-leader is not offered there: stopping the leaving etcd gracefully instead");
      await switchEtcdOff(context, host);
      return { seen: "its etcd is stopped" };
    },
    growingPause,
  );
}

/** Seconds until a stopping etcd no longer leads: it gives its clients 10, and the kubelet kills it after 30. */
const gracefulEndTime = 40;

/**
 * A stopping etcd closes its port at once, and leads on until its clients have gone. Removing it meanwhile leaves the
 * others without a leader for seconds, so this waits. If it leads for longer, its removal ends its leadership.
 */
export const waitForHandover = (context: StepContext, member: string): Promise<void> =>
  waitForOtherLeader(context, member, Date.now() + gracefulEndTime * 1000);

/** @param end when to give up without an error; otherwise the wait fails after `electionTime` */
async function waitForOtherLeader(context: StepContext, member: string, end = Infinity): Promise<void> {
  await pollUntilDone(context, `another member than ${member} leads etcd`, electionTime, async () => {
    const { leader, seen } = await askWhoLeads(context);
    return (leader !== noLeader && leader !== member) || Date.now() >= end ? { done: true } : { seen };
  });
}

const healthyViews = (views: readonly MemberView[]): MemberView[] => views.filter(({ etcd }) => etcd?.healthy === true);

function chooseNextLeader(views: readonly MemberView[], preferred: string): string | undefined {
  const ids = healthyViews(views).flatMap(({ etcd }) => etcd?.status?.memberId ?? []);
  return ids.includes(preferred) ? preferred : ids[0];
}

/** @returns etcdctl's output, or "no answer" if that was lost */
async function requestLeaderMove(context: StepContext, host: string, to: string): Promise<string> {
  try {
    return await runEtcdctl(context, host, ["move-leader", to], "moving etcd's leadership");
  } catch (error) {
    if (!(error instanceof RemoteError)) throw error;
    context.say(`no answer to move-leader (${error.message}); asking who leads`);
    return "no answer";
  }
}

/**
 * Stops the leaving leader, which makes etcd 3.2 hand over, and waits for another leader.
 * @throws Refusal when the others are too few or too ill for that
 */
export async function stopLeader(context: StepContext, step: Step<"stop-leader">): Promise<void> {
  const { host, member } = step;
  const end = Date.now() + etcdPatience * 1000;
  const refusals = await pollUntilDone(
    context,
    `the etcd of ${host} may be stopped`,
    etcdPatience,
    async () => {
      const { refusals: current, lasting, members } = await judgeRemovalNow(context, host);
      const others = quorumState(members.filter(({ id }) => id !== member)).healthy;
      const { members: voters, quorum: needed } = quorumState(members);
      const tooFew = `without it ${others} of ${voters} members are healthy, and a quorum needs ${needed}`;
      const all = current.length === 0 && others < needed ? [new Refusal("quorum-lost", tooFew)] : current;
      return all.length === 0 || lasting || Date.now() >= end ? { done: all } : { seen: refusalTexts(all).join("; ") };
    },
    growingPause,
  );
  if (refusals.length > 0)
    throw Refusal.ofAll(
      "member-kept",
      refusals,
      `refused, the etcd of ${host}, which led, was not stopped and its member ${member} not removed; seen just before: `,
    );
  await requireChangeAllowed(context);
  await switchEtcdOff(context, host);
  await waitForOtherLeader(context, member);
}
