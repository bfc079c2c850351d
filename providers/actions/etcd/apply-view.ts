/** Asks the hosts of etcd for their current view of it. */
import { etcdQuestions, etcdShell } from "../../cluster/etcd/shell.ts";
import { withFramedOutput } from "../../cluster/host/framed-output.ts";
import { type EtcdFacts, masterFacts } from "../../cluster/master/facts.ts";
import type { StepContext } from "../../engine/lifecycle/session.ts";
import { remoteHostOf } from "../../engine/lifecycle/step-context.ts";
import { stayingAs } from "../../engine/model/change-hosts.ts";
import { jsonListIn, parseEndpointStatus } from "../../formats/etcd/etcdctl-output.ts";
import { isReachable } from "../../formats/facts.ts";
import { quote } from "../../formats/text/quote.ts";
import { undefinedIfRefused } from "../../formats/text/refusal.ts";
import { queryHost } from "../../remote/host/host.ts";

export interface MemberView {
  readonly host: string;
  /** Undefined when it could not be asked: `seen` says why. */
  readonly etcd: EtcdFacts | undefined;
  readonly seen: string;
}

const memberViewScript = (address: string): string =>
  withFramedOutput(`${etcdShell(address)}
value via $via
${etcdQuestions}`);

/** A host's own member. Never throws. */
export async function askMember(context: StepContext, host: string): Promise<MemberView> {
  const remote = remoteHostOf(context, host);
  const options = { what: "asking etcd", deadline: 60 };
  const facts = await queryHost(remote, memberViewScript(remote.address), options, masterFacts);
  return isReachable(facts)
    ? { host, etcd: facts.etcd, seen: facts.etcdSeen }
    : { host, etcd: undefined, seen: facts.unreachable };
}

export const askStayingMembers = (context: StepContext): Promise<MemberView[]> =>
  Promise.all(Object.keys(stayingAs(context.change, "etcd")).map((host) => askMember(context, host)));

/** All member ids, from `first` or else the next staying host that answers; undefined if none does. */
export async function listMemberIds(context: StepContext, first: string): Promise<string[] | undefined> {
  const others = Object.keys(stayingAs(context.change, "etcd")).filter((host) => host !== first);
  for (const host of [first, ...others]) {
    const { etcd } = await askMember(context, host);
    if (etcd !== undefined) return etcd.members.map(({ id }) => id);
  }
  return undefined;
}

/** The leader that every one of them names; undefined when they do not, or there is none. */
export function agreedLeader(views: readonly MemberView[]): string | undefined {
  const leaders = new Set(views.map(({ etcd }) => etcd?.status?.leaderId ?? noLeader));
  const [leader = noLeader] = leaders;
  return leaders.size === 1 && leader !== noLeader ? leader : undefined;
}

export const describeLeaders = (views: readonly MemberView[]): string =>
  views
    .map(
      ({ host, etcd, seen }) =>
        `${host}: ${etcd === undefined ? seen : `leader ${etcd.status?.leaderId ?? "unknown"}`}`,
    )
    .join("; ");

/** No leader, as etcd's status has it. */
export const noLeader = "0";

/** The leader that all hosts of etcd name, or `noLeader`. Asks for the status only: all else waits for a leader. */
export async function askWhoLeads(context: StepContext): Promise<{ leader: string; seen: string }> {
  const options = { what: "asking who leads etcd", deadline: 30 };
  const answers = Object.keys(stayingAs(context.change, "etcd")).map(async (host) => {
    const remote = remoteHostOf(context, host);
    const answer = await queryHost(
      remote,
      `${etcdShell(remote.address)}\ne3 endpoint status -w json`,
      options,
      (stdout) => ({
        leader: undefinedIfRefused(() => parseEndpointStatus(jsonListIn(stdout)))?.[0]?.leaderId ?? noLeader,
      }),
    );
    return "leader" in answer
      ? { leader: answer.leader, seen: `${host}: leader ${answer.leader}` }
      : { leader: noLeader, seen: `${host}: ${answer.unreachable}` };
  });
  const all = await Promise.all(answers);
  const [first = noLeader, ...others] = new Set(all.map(({ leader }) => leader));
  return { leader: others.length === 0 ? first : noLeader, seen: all.map(({ seen }) => seen).join("; ") };
}

/** Runs etcdctl (v3) against a host's own member. The exit status is ignored: `master-exec` loses it. */
export async function runEtcdctl(
  context: StepContext,
  host: string,
  args: readonly string[],
  what: string,
): Promise<string> {
  const remote = remoteHostOf(context, host);
  const { stdout, stderr } = await remote.run(`${etcdShell(remote.address)}\ne3 ${args.map(quote).join(" ")}`, {
    what,
    deadline: 30,
    ok: "any",
  });
  return `${stdout}\n${stderr}`.trim();
}
