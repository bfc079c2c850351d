/** Queries all etcd members at once, through a remaining host, for their revision and the hash of their data. */
import {
  type MemberAddress,
  type MemberSurvey,
  type SurveyedMember,
  commonRevision,
  areMembersInSync,
  queryMembersScript,
  addMemberHashes,
  addMemberStatuses,
} from "../../cluster/etcd/member-survey.ts";
import type { FactSource } from "../../engine/lifecycle/fact-access.ts";
import { leavingHostNames, stayingAs, staysAs } from "../../engine/model/change-hosts.ts";
import { matchingMembers, membersToQuery, stayingEtcd } from "../../engine/model/members.ts";
import type { Change, World } from "../../engine/model/world.ts";
import { ifReachable } from "../../formats/facts.ts";
import type { RemoteHost } from "../../remote/host/host.ts";
import { waitSeconds } from "../../remote/machine/clock.ts";

/** The etcd members are reported as having different data only if their hashes still differ after this many queries. */
const maxAttempts = 3;
const retrySeconds = 2;

/** Collects each member's revision and data hash (`world.survey`) if a member is to be removed. Never throws. */
export async function surveyMembers(session: FactSource, world: World, change: Change): Promise<Partial<World>> {
  const listedMembers = stayingEtcd(world, change)?.etcd.members ?? [];
  if (!leavingHostNames(change).some((name) => matchingMembers(name, change, listedMembers).length > 0)) return {};
  const members = membersToQuery(world, change);
  const healthyHosts = Object.entries(stayingAs(change, "etcd")).filter(
    ([name]) => ifReachable(world.hosts[name])?.etcd?.healthy,
  );
  let bestSurvey: World["survey"];
  // Try a second host if the first host could not reach all remaining etcd members.
  for (const [name, address] of healthyHosts.slice(0, 2)) {
    const survey = await session.driver.probes.members(session.host(name, address), members);
    if ("members" in survey && hasAllStayingMembers(survey, change)) return { survey };
    if (bestSurvey === undefined || "unknown" in bestSurvey) bestSurvey = survey;
  }
  return bestSurvey === undefined ? {} : { survey: bestSurvey };
}

const hasAllStayingMembers = ({ members }: MemberSurvey, change: Change): boolean =>
  Object.entries(members).every(([name, { status }]) => status !== undefined || !staysAs(name, change, "etcd"));

/** Queries all etcd members through one host, and retries until they agree or attempts run out. @throws RemoteError */
export async function surveyFromHost(
  host: Pick<RemoteHost, "name" | "address" | "ask">,
  members: Readonly<Record<string, MemberAddress>>,
  seconds = retrySeconds,
): Promise<MemberSurvey> {
  for (let attempts = 1; ; attempts += 1) {
    const survey = { ...(await surveyOnce(host, members)), through: host.name, looks: attempts };
    if (attempts === maxAttempts || areMembersInSync(survey)) return survey;
    await waitSeconds(seconds);
  }
}

async function surveyOnce(
  host: Pick<RemoteHost, "address" | "ask">,
  addresses: Readonly<Record<string, MemberAddress>>,
): Promise<Pick<MemberSurvey, "revision" | "members">> {
  const query = async (members: typeof addresses, what: string, revision?: string): Promise<string> => {
    const urls = Object.values(members).map(({ url }) => url);
    return (await host.ask(queryMembersScript(host.address, urls, revision), { what, deadline: 60 })).stdout;
  };
  const members = addMemberStatuses(addresses, await query(addresses, "querying the status of all etcd members"));
  const revision = commonRevision(members);
  const answeredEntries = Object.entries(members).filter(([, { status }]) => status !== undefined);
  if (revision === "" || answeredEntries.length === 0) return { revision: "", members };
  const respondingMembers: Record<string, SurveyedMember> = Object.fromEntries(answeredEntries);
  const hashedMembers = addMemberHashes(
    respondingMembers,
    await query(respondingMembers, "querying the data hashes of all etcd members", revision),
  );
  return { revision, members: { ...members, ...hashedMembers } };
}
