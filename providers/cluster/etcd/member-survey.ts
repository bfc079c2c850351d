/** Queries the revision and data hash of all etcd members in parallel, using only their configured addresses. */
import { groupBy } from "../../formats/collections.ts";
import {
  type EndpointHash,
  type EndpointStatus,
  findEtcdctlError,
  findJsonList,
  isUnsupportedCommand,
  parseEndpointStatus,
  parseHashKv,
} from "../../formats/etcd/etcdctl-output.ts";
import type { Unknown } from "../../formats/facts.ts";
import { escapeControls, sh } from "../../formats/text/quote.ts";
import { Refusal, orRefusal } from "../../formats/text/refusal.ts";
import { withFramedOutput } from "../host/framed-output.ts";
import { parseFramedOutput, printedBy } from "../host/sections.ts";
import { maxMemberLag } from "./quorum.ts";
import { etcdShell, memberCertificateOptions } from "./shell.ts";

/** An etcd member to query: its hexadecimal id, and the client URL at its configured address. */
export interface MemberAddress {
  readonly id: string;
  readonly url: string;
}

/** An etcd member's status and data hash. `seen` holds any error. `hash` is "none" if hashing is not supported. */
export interface SurveyedMember extends MemberAddress {
  readonly status: EndpointStatus | undefined;
  readonly hash: EndpointHash | "none" | undefined;
  readonly seen: string;
}

export interface MemberSurvey {
  /** The master on which the queries ran. */
  readonly through: string;
  /** How many times the members were queried. The other fields hold the results of the last attempt. */
  readonly looks: number;
  /** The revision up to which the data was hashed, as a decimal number. Empty if no hash was requested. */
  readonly revision: string;
  /** The result for each member, keyed by the host's name in the configuration. */
  readonly members: Readonly<Record<string, SurveyedMember>>;
}

export const hasSurveyResult = (survey: MemberSurvey | Unknown | undefined): survey is MemberSurvey =>
  survey !== undefined && "members" in survey;

/** The timeouts of the etcd queries, in seconds. Computing a hash takes longer, because it reads all data. */
const queryTimeouts = { status: 6, hash: 30 };

/**
 * Queries each member separately and in parallel, so that a dead member does not affect the other results.
 * @param address the address of the host that runs the script
 * @param revision the revision to hash; if undefined, the script queries the status instead
 */
export function queryMembersScript(address: string, urls: readonly string[], revision?: string): string {
  const query = revision === undefined ? "status" : "hash";
  const seconds = queryTimeouts[query];
  const args = revision === undefined ? ["status"] : ["hashkv", "--rev", revision];
  return withFramedOutput(`${etcdShell(address)}
etcd_timeout=${seconds + 9}
at() { url=$1; shift; in_etcd ETCDCTL_API=3 etcdctl ${memberCertificateOptions} --endpoints "$url" --command-timeout ${seconds}s "$@"; }
# all write at the same time: dd writes a short answer in one piece, where bash would write each line
say() { n=$1; shift; out=$("$@" 2>&1); c=$?; printf '\\n%s %s checked\\n%.2900s\\n::%s' "$mark" "$n" "$out" $c | dd obs=4096 status=none; }
${urls.map((url, n) => sh`say ${`${query}:${n}`} at ${url} endpoint ${args} -w json &`).join("\n")}
wait`);
}

export function addMemberStatuses(
  members: Readonly<Record<string, MemberAddress>>,
  stdout: string,
): Record<string, SurveyedMember> {
  return parseMemberReplies(members, stdout, "status", (member, text) => {
    const status = verifyResponder(member, parseEndpointStatus(findJsonList(text)));
    return { ...member, status, hash: undefined, seen: status === undefined ? findEtcdctlError(text) : "" };
  });
}

export function addMemberHashes(
  members: Readonly<Record<string, SurveyedMember>>,
  stdout: string,
): Record<string, SurveyedMember> {
  return parseMemberReplies(members, stdout, "hash", (member, text) => {
    if (isUnsupportedCommand(text)) return { ...member, hash: "none", seen: "" };
    const hash = verifyResponder(member, parseHashKv(findJsonList(text)));
    return { ...member, hash, seen: hash === undefined ? findEtcdctlError(text) : "" };
  });
}

function parseMemberReplies<T extends MemberAddress & Partial<SurveyedMember>>(
  members: Readonly<Record<string, T>>,
  stdout: string,
  query: "status" | "hash",
  parseReply: (member: T, text: string) => SurveyedMember,
): Record<string, SurveyedMember> {
  const sections = parseFramedOutput(stdout);
  const parseMember = (member: T, n: number): SurveyedMember => {
    const { id, url, status } = member;
    const failedResult = (seen: string): SurveyedMember => ({ id, url, status, hash: undefined, seen });
    const section = sections.get(`${query}:${n}`);
    if ("unknown" in section && section.output.trim() === "") return failedResult(section.unknown);
    const reply = orRefusal(() => parseReply(member, printedBy(section)));
    return reply instanceof Refusal ? failedResult(escapeControls(reply.message)) : reply;
  };
  return Object.fromEntries(Object.entries(members).map(([name, member], n) => [name, parseMember(member, n)]));
}

/** @throws Refusal if the response is from a different member */
function verifyResponder<T extends { readonly memberId: string }>(
  { id }: MemberAddress,
  replies: readonly T[],
): T | undefined {
  const [first] = replies;
  if (first !== undefined && first.memberId !== id)
    throw new Refusal("output-unparsable", {
      summary: `The wrong etcd member responds at this address: its ID is ${first.memberId} instead of ${id}.`,
      fix: "Find the host of each ID with `etcdctl member list`, and check their addresses in the stack configuration.",
    });
  return first;
}

/** Returns the revision as a decimal string. Empty if it is invalid or 0, which etcd omits from its responses. */
export const revisionOf = (status: EndpointStatus | undefined): string =>
  /^[1-9]\d{0,18}$/.test(status?.revision ?? "") ? (status?.revision ?? "") : "";

/** Returns the newest revision that all etcd members have, ignoring members that lag far behind. Empty if unknown. */
export function commonRevision(members: Readonly<Record<string, SurveyedMember>>): string {
  const revisions = revisionsOf(Object.values(members)).toSorted(compareDescending);
  const [newestRevision = 0n] = revisions;
  return String(revisions.findLast((revision) => newestRevision - revision <= maxMemberLag) ?? "");
}

const revisionsOf = (members: readonly SurveyedMember[]): bigint[] =>
  members.flatMap(({ status }) => (revisionOf(status) === "" ? [] : [BigInt(revisionOf(status))]));

const compareDescending = (first: bigint, second: bigint): number => (first > second ? -1 : first < second ? 1 : 0);

/** Groups the members by data hash if their data differs. Returns an empty list if all have the same data. */
export function groupsWithDifferentData({ members }: MemberSurvey): { hash: string; names: readonly string[] }[] {
  for (const compactRevision of compactRevisionsOf(members)) {
    const comparableHashes = hashesOf(members).filter(({ hash }) => hash.compactRevision === compactRevision);
    const groups = [...groupBy(comparableHashes, ({ hash }) => hash.hash)];
    if (groups.length > 1) return groups.map(([hash, group]) => ({ hash, names: group.map(({ name }) => name) }));
  }
  return [];
}

const hashesOf = (members: MemberSurvey["members"]): { name: string; hash: EndpointHash }[] =>
  Object.entries(members).flatMap(([name, { hash }]) =>
    hash === undefined || hash === "none" ? [] : [{ name, hash }],
  );

/** Lists the members' distinct compaction revisions. Hashes are comparable only at the same compaction revision. */
export const compactRevisionsOf = (members: MemberSurvey["members"]): string[] => [
  ...new Set(hashesOf(members).map(({ hash }) => hash.compactRevision)),
];

/** Checks that the etcd members have the same data. A busy cluster can differ briefly, so the caller retries. */
export function areMembersInSync(survey: MemberSurvey): boolean {
  const results = Object.values(survey.members);
  const revisions = revisionsOf(results).toSorted(compareDescending);
  const revisionLag = (revisions[0] ?? 0n) - (revisions.at(-1) ?? 0n);
  return (
    revisionLag <= maxMemberLag &&
    compactRevisionsOf(survey.members).length <= 1 &&
    groupsWithDifferentData(survey).length === 0 &&
    !results.some(({ status, seen }) => status !== undefined && /revision/.test(seen))
  );
}
