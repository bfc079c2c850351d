/** Asks all members of etcd at once, through a staying host, for their revision and the hash of their data. */
import {
  type MemberAddress,
  type MemberSurvey,
  type SurveyedMember,
  commonRevision,
  isSettled,
  surveyScript,
  withHashes,
  withStatus,
} from "../../cluster/etcd/member-survey.ts";
import type { FactSource } from "../../engine/lifecycle/fact-access.ts";
import { leavingHostNames, stayingAs, staysAs } from "../../engine/model/change-hosts.ts";
import { matchingMembers, membersToSurvey, stayingEtcd } from "../../engine/model/members.ts";
import type { Change, World } from "../../engine/model/world.ts";
import { ifReachable } from "../../formats/facts.ts";
import type { RemoteHost } from "../../remote/host/host.ts";
import { waitSeconds } from "../../remote/machine/clock.ts";

/** Data counts as different only after so many looks. */
const mostLooks = 3;
const secondsBetweenLooks = 2;

/** Reads `world.survey` when a member is to be removed. Never throws: what could not be asked is `unknown`. */
export async function surveyMembers(session: FactSource, world: World, change: Change): Promise<Partial<World>> {
  const listed = stayingEtcd(world, change)?.etcd.members ?? [];
  if (!leavingHostNames(change).some((name) => matchingMembers(name, change, listed).length > 0)) return {};
  const members = membersToSurvey(world, change);
  const through = Object.entries(stayingAs(change, "etcd")).filter(
    ([name]) => ifReachable(world.hosts[name])?.etcd?.healthy,
  );
  let best: World["survey"];
  // a second one, where the first could not reach all that stay
  for (const [name, address] of through.slice(0, 2)) {
    const survey = await session.driver.probes.members(session.host(name, address), members);
    if ("members" in survey && coversStayingMembers(survey, change)) return { survey };
    if (best === undefined || "unknown" in best) best = survey;
  }
  return best === undefined ? {} : { survey: best };
}

const coversStayingMembers = ({ members }: MemberSurvey, change: Change): boolean =>
  Object.entries(members).every(([name, { status }]) => status !== undefined || !staysAs(name, change, "etcd"));

/** @throws RemoteError when the host cannot be asked */
export async function surveyThrough(
  host: Pick<RemoteHost, "name" | "address" | "ask">,
  members: Readonly<Record<string, MemberAddress>>,
  seconds = secondsBetweenLooks,
): Promise<MemberSurvey> {
  for (let looks = 1; ; looks += 1) {
    const survey = { ...(await surveyOnce(host, members)), through: host.name, looks };
    if (looks === mostLooks || isSettled(survey)) return survey;
    await waitSeconds(seconds);
  }
}

async function surveyOnce(
  host: Pick<RemoteHost, "address" | "ask">,
  addresses: Readonly<Record<string, MemberAddress>>,
): Promise<Pick<MemberSurvey, "revision" | "members">> {
  const ask = async (
    members: Readonly<Record<string, MemberAddress>>,
    what: string,
    revision?: string,
  ): Promise<string> => {
    const urls = Object.values(members).map(({ url }) => url);
    return (await host.ask(surveyScript(host.address, urls, revision), { what, deadline: 60, ok: "any" })).stdout;
  };
  const members = withStatus(addresses, await ask(addresses, "asking all etcd members for their status"));
  const revision = commonRevision(members);
  const answering = Object.entries(members).filter(([, { status }]) => status !== undefined);
  if (revision === "" || answering.length === 0) return { revision: "", members };
  const some: Record<string, SurveyedMember> = Object.fromEntries(answering);
  const hashed = withHashes(some, await ask(some, "asking all etcd members for the hash of their data", revision));
  return { revision, members: { ...members, ...hashed } };
}
