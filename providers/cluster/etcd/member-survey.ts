/** Asks all members of etcd at the same moment for their revision and data hash, at declared addresses only. */
import { groupBy } from "../../formats/collections.ts";
import {
  type EndpointHash,
  type EndpointStatus,
  isNotOffered,
  jsonListIn,
  parseEndpointStatus,
  parseHashes,
  reasonIn,
} from "../../formats/etcd/etcdctl-output.ts";
import type { Unknown } from "../../formats/facts.ts";
import { escapeControls, sh } from "../../formats/text/quote.ts";
import { Refusal } from "../../formats/text/refusal.ts";
import { type OutputPart, parseFramedOutput, partUtf8, withFramedOutput } from "../host/framed-output.ts";
import { largestLag } from "./quorum.ts";
import { etcdShell, memberCertificates } from "./shell.ts";

/** A member that is asked: its id in hex, and the client URL of the declared address. */
export interface MemberAddress {
  readonly id: string;
  readonly url: string;
}

/** A member's answer; `seen` says why there is none. Hash `none`: this etcd, or its etcdctl, cannot give one. */
export interface SurveyedMember extends MemberAddress {
  readonly status: EndpointStatus | undefined;
  readonly hash: EndpointHash | "none" | undefined;
  readonly seen: string;
}

export interface MemberSurvey {
  /** The master it was asked on. */
  readonly through: string;
  /** How often the members were asked; this is their last answer. */
  readonly looks: number;
  /** The revision up to which the data was hashed, decimal; empty if no hash was asked for. */
  readonly revision: string;
  /** By declared name. */
  readonly members: Readonly<Record<string, SurveyedMember>>;
}

export const isSurvey = (survey: MemberSurvey | Unknown | undefined): survey is MemberSurvey =>
  survey !== undefined && "members" in survey;

/** Seconds for one answer: a hash reads all data. */
const answerSeconds = { status: 6, hash: 30 };

/**
 * Asks each by itself, all at the same time, so that a dead one spoils nothing.
 * @param address of the host it runs on
 * @param at the revision to hash; absent: their status
 */
export function surveyScript(address: string, urls: readonly string[], at?: string): string {
  const what = at === undefined ? "status" : "hash";
  const seconds = answerSeconds[what];
  const words = at === undefined ? ["status"] : ["hashkv", "--rev", at];
  return withFramedOutput(`${etcdShell(address)}
etcd_timeout=${seconds + 9}
at() { url=$1; shift; in_etcd ETCDCTL_API=3 etcdctl ${memberCertificates} --endpoints "$url" --command-timeout ${seconds}s "$@"; }
# all write at the same time: a short answer is written in one piece
say() { n=$1; shift; out=$("$@" 2>&1); c=$?; printf '\\n%s %s checked\\n%.2900s\\n::%s' "$mark" "$n" "$out" $c; }
${urls.map((url, n) => sh`say ${`${what}:${n}`} at ${url} endpoint ${words} -w json &`).join("\n")}
wait`);
}

/** The members with their status, as they answered `surveyScript`. */
export function withStatus(
  members: Readonly<Record<string, MemberAddress>>,
  stdout: string,
): Record<string, SurveyedMember> {
  return readSurveyAnswers(members, stdout, "status", (member, text) => {
    const status = answerFromMember(member, parseEndpointStatus(jsonListIn(text)));
    return { ...member, status, hash: undefined, seen: status === undefined ? reasonIn(text) : "" };
  });
}

/** The same members with their hashes. */
export function withHashes(
  members: Readonly<Record<string, SurveyedMember>>,
  stdout: string,
): Record<string, SurveyedMember> {
  return readSurveyAnswers(members, stdout, "hash", (member, text) => {
    if (isNotOffered(text)) return { ...member, hash: "none", seen: "" };
    const hash = answerFromMember(member, parseHashes(jsonListIn(text)));
    return { ...member, hash, seen: hash === undefined ? reasonIn(text) : "" };
  });
}

function readSurveyAnswers<T extends MemberAddress>(
  members: Readonly<Record<string, T>>,
  stdout: string,
  what: "status" | "hash",
  read: (member: T, text: string) => SurveyedMember,
): Record<string, SurveyedMember> {
  const parts = parseFramedOutput(stdout);
  return Object.fromEntries(
    Object.entries(members).map(([name, member], n) => [
      name,
      readMemberAnswer(member, parts.get(`${what}:${n}`), (text) => read(member, text)),
    ]),
  );
}

function readMemberAnswer(
  member: MemberAddress & Partial<SurveyedMember>,
  part: OutputPart | undefined,
  read: (text: string) => SurveyedMember,
): SurveyedMember {
  const { id, url, status } = member;
  const nothing = (seen: string): SurveyedMember => ({ id, url, status, hash: undefined, seen });
  if (part === undefined) return nothing("no answer");
  try {
    return read(partUtf8(part));
  } catch (error) {
    if (error instanceof Refusal) return nothing(escapeControls(error.message));
    throw error;
  }
}

/** @throws Refusal when another member answered */
function answerFromMember<T extends { readonly memberId: string }>(
  { id }: MemberAddress,
  list: readonly T[],
): T | undefined {
  const [first] = list;
  if (first !== undefined && first.memberId !== id)
    throw new Refusal("answer-not-understood", `member ${first.memberId} answers there, and not ${id}`);
  return first;
}

/** Decimal; empty when it is no number, or 0, which etcd leaves out of its answers. */
export const revisionOf = (status: EndpointStatus | undefined): string =>
  /^[1-9]\d{0,18}$/.test(status?.revision ?? "") ? (status?.revision ?? "") : "";

/** The newest revision that all members have, those far behind left out; empty when none is known. */
export function commonRevision(members: Readonly<Record<string, SurveyedMember>>): string {
  const known = revisionsOf(Object.values(members));
  const [newest] = known.toSorted(descending);
  const common = known
    .filter((revision) => newest !== undefined && newest - revision <= largestLag)
    .toSorted(descending);
  return String(common.at(-1) ?? "");
}

const revisionsOf = (members: readonly SurveyedMember[]): bigint[] =>
  members.flatMap(({ status }) => (revisionOf(status) === "" ? [] : [BigInt(revisionOf(status))]));

const descending = (first: bigint, second: bigint): number => (first > second ? -1 : first < second ? 1 : 0);

/** Members that hold different data: a group of names for each hash; empty when all hold the same. */
export function differingData({ members }: MemberSurvey): { hash: string; names: readonly string[] }[] {
  for (const compaction of compactionsOf(members)) {
    const some = hashesOf(members).filter(({ hash }) => hash.compactRevision === compaction);
    const groups = [...groupBy(some, ({ hash }) => hash.hash)];
    if (groups.length > 1) return groups.map(([hash, group]) => ({ hash, names: group.map(({ name }) => name) }));
  }
  return [];
}

const hashesOf = (members: MemberSurvey["members"]): { name: string; hash: EndpointHash }[] =>
  Object.entries(members).flatMap(([name, { hash }]) =>
    hash === undefined || hash === "none" ? [] : [{ name, hash }],
  );

/** The compactions at which the members were hashed: hashes of different ones cannot be compared. */
export const compactionsOf = (members: MemberSurvey["members"]): string[] => [
  ...new Set(hashesOf(members).map(({ hash }) => hash.compactRevision)),
];

/** Asking again can change nothing. The members of a busy cluster differ for a moment, without any fault. */
export function isSettled(survey: MemberSurvey): boolean {
  const all = Object.values(survey.members);
  const revisions = revisionsOf(all).toSorted(descending);
  const lag = (revisions[0] ?? 0n) - (revisions.at(-1) ?? 0n);
  return (
    lag <= largestLag &&
    compactionsOf(survey.members).length <= 1 &&
    differingData(survey).length === 0 &&
    !all.some(({ status, seen }) => status !== undefined && /revision/.test(seen))
  );
}
