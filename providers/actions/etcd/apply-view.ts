/** Queries the etcd hosts for their current view of the members and the leader, and runs etcdctl on them. */
import type { ObservedMember } from "../../cluster/etcd/quorum.ts";
import { etcdQueries, etcdShell } from "../../cluster/etcd/shell.ts";
import { withFramedOutput } from "../../cluster/host/framed-output.ts";
import { parseFramedOutput } from "../../cluster/host/sections.ts";
import { type MemberFacts, parseEtcdFacts } from "../../cluster/master/facts.ts";
import type { StepContext } from "../../engine/lifecycle/session.ts";
import { remoteHostOf } from "../../engine/lifecycle/step-context.ts";
import { stayingAs } from "../../engine/model/change-hosts.ts";
import { observedMembers, stayingEtcd } from "../../engine/model/members.ts";
import type { Observation } from "../../engine/model/world.ts";
import { findJsonList, parseEndpointStatus } from "../../formats/etcd/etcdctl-output.ts";
import { isReachable } from "../../formats/facts.ts";
import { quote } from "../../formats/text/quote.ts";
import { undefinedIfRefused } from "../../formats/text/refusal.ts";
import { queryHost } from "../../remote/host/host.ts";

export interface MemberView {
  readonly host: string;
  /** Undefined if the member could not be queried. In that case, `seen` has the reason. */
  readonly etcd: MemberFacts | undefined;
  readonly seen: string;
}

export const memberViewScript = (address: string): string =>
  withFramedOutput(`${etcdShell(address)}
value via $via
${etcdQueries}`);

/** Queries the etcd member that runs on this host. Never throws. */
export async function queryMember(context: StepContext, host: string): Promise<MemberView> {
  const remote = remoteHostOf(context, host);
  const options = { what: "querying etcd", deadline: 60 };
  const facts = await queryHost(remote, memberViewScript(remote.address), options, (stdout) =>
    parseEtcdFacts(parseFramedOutput(stdout)),
  );
  return isReachable(facts) ? { host, ...facts } : { host, etcd: undefined, seen: facts.unreachable };
}

export const queryStayingMembers = (context: StepContext): Promise<MemberView[]> =>
  Promise.all(Object.keys(stayingAs(context.change, "etcd")).map((host) => queryMember(context, host)));

/** Lists etcd's member ids, trying `firstHost` and then the other remaining hosts. Undefined if no host responds. */
export async function listMemberIds(context: StepContext, firstHost: string): Promise<string[] | undefined> {
  const otherHosts = Object.keys(stayingAs(context.change, "etcd")).filter((host) => host !== firstHost);
  for (const host of [firstHost, ...otherHosts]) {
    const { etcd } = await queryMember(context, host);
    if (etcd !== undefined) return etcd.members.map(({ id }) => id);
  }
  return undefined;
}

/** Returns the id of the leader that all etcd members report, or undefined if they disagree or have no leader. */
export function agreedLeader(views: readonly MemberView[]): string | undefined {
  const leaders = new Set(views.map(({ etcd }) => etcd?.status?.leaderId ?? noLeader));
  const [leader = noLeader] = leaders;
  return leaders.size === 1 && leader !== noLeader ? leader : undefined;
}

export const describeLeaders = (views: readonly MemberView[]): string =>
  views
    .map(({ host, etcd, seen }) => {
      if (etcd === undefined) return `${host}: ${seen}`;
      const leader = etcd.status?.leaderId;
      if (leader === undefined) return `${host} did not say which member is the leader`;
      return `${host} reports ${leader === noLeader ? "no leader" : `leader ${leader}`}`;
    })
    .join("; ");

/** Seconds to wait for a temporary fault to clear. etcd reports `unhealthy cluster` for about 5 s after any restart. */
export const etcdRetrySeconds = 90;

/** Adds the members to the cached facts, as a healthy remaining member lists them. There are none if none is healthy. */
export async function observeEtcd(context: StepContext): Promise<Observation & { members: ObservedMember[] }> {
  const { world, change } = await context.session.collectFacts(context.change, undefined, ["survey"]);
  const view = stayingEtcd(world, change);
  return { world, change, members: view ? observedMembers(world, change, view.etcd) : [] };
}

/** The leader id that etcd's status reports when there is no leader. */
export const noLeader = "0";

/** Returns the leader that all etcd hosts report, or `noLeader`. Uses `endpoint status`, which needs no leader. */
export async function queryLeader(context: StepContext): Promise<{ leader: string; seen: string }> {
  const options = { what: "querying the etcd leader", deadline: 30 };
  const parse = (stdout: string) => ({
    leader: undefinedIfRefused(() => parseEndpointStatus(findJsonList(stdout)))?.[0]?.leaderId ?? noLeader,
  });
  const queries = Object.keys(stayingAs(context.change, "etcd")).map(async (host) => {
    const remote = remoteHostOf(context, host);
    const answer = await queryHost(remote, `${etcdShell(remote.address)}\ne3 endpoint status -w json`, options, parse);
    if (!("leader" in answer)) return { leader: noLeader, seen: `${host}: ${answer.unreachable}` };
    const { leader } = answer;
    return { leader, seen: `${host} reports ${leader === noLeader ? "no leader" : `leader ${leader}`}` };
  });
  const results = await Promise.all(queries);
  const [firstHost = noLeader, ...otherHosts] = new Set(results.map(({ leader }) => leader));
  return { leader: otherHosts.length === 0 ? firstHost : noLeader, seen: results.map(({ seen }) => seen).join("; ") };
}

/** Runs etcdctl (v3) against the host's own member. Ignores the exit status, which `master-exec` does not pass on. */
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
