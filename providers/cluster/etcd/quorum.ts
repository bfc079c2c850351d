/** Whether members may leave etcd, and in which order. The caller looks again before each removal. */
import type { RefusalCode } from "../../formats/text/refusal-codes.ts";
import { Refusal } from "../../formats/text/refusal.ts";

/** A member of etcd as observed. `healthy` means: it answers and commits. */
export interface ObservedMember {
  readonly name: string;
  /** Hex. */
  readonly id: string;
  readonly started: boolean;
  readonly healthy: boolean;
  /** It stays though it is not healthy, as acknowledged. */
  readonly down?: true;
  readonly leader: boolean;
  /** It has no vote. */
  readonly learner: boolean;
  readonly alarms: readonly string[];
  /** `3.2.32`; empty: unknown. */
  readonly version: string;
  /** Decimal, of the same moment as the other members'; empty: unknown. */
  readonly revision: string;
}

/** What is asked: `leaving` are member names, `acknowledge` the risks accepted by name. */
export interface RemovalQuestion {
  readonly members: readonly ObservedMember[];
  readonly leaving: readonly string[];
  readonly acknowledge: readonly string[];
  /** Names in the order of a plan that was made earlier; the others follow. Absent: the best order there is now. */
  readonly planned?: readonly string[] | undefined;
  /** What those that are left are called in a refusal; masters by default. */
  readonly counted?: "master" | "etcd member";
}

/** How a cluster stands. Learners have no vote and count nowhere. */
export interface QuorumState {
  readonly members: number;
  readonly healthy: number;
  readonly quorum: number;
  /** Healthy members beyond the quorum: how many may still fail. Negative: that many are missing. */
  readonly tolerance: number;
}

export interface MemberRemoval {
  readonly name: string;
  /** Hex. */
  readonly id: string;
  readonly before: QuorumState;
  readonly after: QuorumState;
}

/** `removals`, and `order` with their names, are empty on a refusal. */
export interface RemovalDecision {
  readonly verdict: "go" | "refuse";
  readonly removals: readonly MemberRemoval[];
  readonly order: string[];
  /** Why not, one per cause, all at once. */
  readonly reasons: Refusal[];
  /** How many members may fail, before and after all removals. */
  readonly tolerance: { readonly before: number; readonly after: number };
}

/** Votes that a commit needs among `n` members. */
export function quorum(n: number): number {
  return Math.floor(n / 2) + 1;
}

/** How many of `n` healthy members may fail before nothing commits any more. */
export function faultTolerance(n: number): number {
  return Math.max(0, n - quorum(n));
}

/** How many revisions a member that stays may be behind the newest: followers are a few behind at any moment. */
export const largestLag = 1000n;

/**
 * Judges a removal on its final state, and on every step to it.
 * - A name that is no member: nothing to remove, not an error. Nothing leaves: go, nothing is judged.
 * - Refused always: the last member; two members of one leaving name; a staying member that is unhealthy and not
 *   `down`, not started, a learner or more than `largestLag` behind; an alarm on any member; several minor versions of
 *   etcd; a step that has no quorum before it (the removal could not commit) or after it; a planned step to a state
 *   without fault tolerance that another order has.
 * - Fewer than three members, an even number: each only when acknowledged.
 * - Order: dead members, then learners, then healthy ones, the leader last; ties as listed. No other order is safer at
 *   any step.
 */
export function decideRemovals(question: RemovalQuestion): RemovalDecision {
  const { members, leaving, acknowledge, planned, counted = "master" } = question;
  const going = members.filter((member) => leaving.includes(member.name));
  const staying = members.filter((member) => !leaving.includes(member.name));
  const tolerance = { before: quorumState(members).tolerance, after: quorumState(staying).tolerance };
  if (going.length === 0) return { verdict: "go", removals: [], order: [], reasons: [], tolerance };
  const best = going.toSorted((first, second) => rank(first) - rank(second));
  const order =
    planned === undefined
      ? best
      : best.toSorted((first, second) => plannedPosition(planned, first) - plannedPosition(planned, second));
  const removals = order.map((member, n): MemberRemoval => {
    const [before, after] = [n, n + 1].map((removed) => quorumState(membersWithout(members, order.slice(0, removed))));
    return { name: member.name, id: member.id, before: before ?? quorumState([]), after: after ?? quorumState([]) };
  });
  const left = staying.filter((member) => !member.learner).length;
  const noneLeft = "refusing to remove the last etcd member: the cluster's data would be gone; keep one master";
  const reasons = [
    ...ambiguousNames(going),
    ...(left === 0 ? [new Refusal("last-member", noneLeft)] : []),
    ...staying.flatMap(ailments),
    ...laggards(members, staying),
    ...members.flatMap(alarms),
    ...severalVersions(members),
    ...(left === 0 ? [] : lostQuorum(removals)),
    ...exposures(members, order, best),
    ...unacceptedRisks(left, counted, acknowledge),
  ];
  if (reasons.length > 0) return { verdict: "refuse", removals: [], order: [], reasons, tolerance };
  return { verdict: "go", removals, order: removals.map(({ name }) => name), reasons, tolerance };
}

/** How these members stand. */
export function quorumState(members: readonly Pick<ObservedMember, "started" | "healthy" | "learner">[]): QuorumState {
  const voters = members.filter((member) => !member.learner);
  const healthy = voters.filter(isStartedAndHealthy).length;
  const needed = quorum(voters.length);
  return { members: voters.length, healthy, quorum: needed, tolerance: healthy - needed };
}

/** A dead member goes first: it counts against the quorum and contributes nothing. */
function rank(member: ObservedMember): number {
  if (member.learner) return 1;
  if (!isStartedAndHealthy(member)) return 0;
  return member.leader ? 3 : 2;
}

function plannedPosition(planned: readonly string[], { name }: ObservedMember): number {
  const at = planned.indexOf(name);
  return at < 0 ? planned.length : at;
}

const isStartedAndHealthy = (member: Pick<ObservedMember, "started" | "healthy">): boolean =>
  member.started && member.healthy;

const membersWithout = (members: readonly ObservedMember[], some: readonly ObservedMember[]): ObservedMember[] =>
  members.filter((member) => !some.includes(member));

const memberLabel = ({ name, id }: ObservedMember): string => `${name || "(no name)"} (${id})`;

function ambiguousNames(going: readonly ObservedMember[]): Refusal[] {
  const names = going.map((member) => member.name);
  const twice = new Set(names.filter((name, index) => names.indexOf(name) !== index));
  return [...twice].map(
    (name) =>
      new Refusal(
        "member-named-twice",
        `refusing to choose between the etcd members named ${name}: remove one of them by hand first`,
        { about: name },
      ),
  );
}

function ailments(member: ObservedMember): Refusal[] {
  const refused = (code: RefusalCode, state: string, remedy: string) => [
    new Refusal(code, `refusing to remove a member while survivor ${memberLabel(member)} ${state}: ${remedy} first`, {
      about: member.id,
    }),
  ];
  if (!member.started) return refused("survivor-unstarted", "has not started", "repair it");
  if (!member.healthy && member.down !== true) return refused("survivor-ill", "is not healthy", "repair it");
  return member.learner
    ? refused("survivor-learner", "is a learner, which has no vote", "promote it, or remove it,")
    : [];
}

function laggards(members: readonly ObservedMember[], staying: readonly ObservedMember[]): Refusal[] {
  const revisions = members.flatMap(({ revision }) => (revision === "" ? [] : [BigInt(revision)]));
  const newest = revisions.reduce((most, revision) => (revision > most ? revision : most), 0n);
  return staying.flatMap((member) => {
    const lag = member.revision === "" ? 0n : newest - BigInt(member.revision);
    if (lag <= largestLag) return [];
    return new Refusal(
      "survivor-behind",
      `refusing to remove a member while survivor ${memberLabel(member)} is ${lag} revisions behind the newest ` +
        `(it has ${member.revision}, another ${newest}): wait until it has caught up, or repair it, first`,
      { about: member.id },
    );
  });
}

function alarms(member: ObservedMember): Refusal[] {
  if (member.alarms.length === 0) return [];
  return [
    new Refusal(
      "member-alarm",
      `refusing to change membership while ${memberLabel(member)} has an alarm (${member.alarms.join(", ")}): clear its cause and disarm it first`,
      { about: member.id },
    ),
  ];
}

/** The known versions belong to several minor releases; patches of one release work together. */
export const haveSeveralVersions = (members: readonly ObservedMember[]): boolean =>
  new Set(members.flatMap(({ version }) => /^\d+\.\d+/.exec(version)?.[0] ?? [])).size > 1;

function severalVersions(members: readonly ObservedMember[]): Refusal[] {
  if (!haveSeveralVersions(members)) return [];
  const known = members.filter(({ version }) => version !== "");
  const each = known.map((member) => `${memberLabel(member)} ${member.version}`).join(", ");
  return [
    new Refusal(
      "versions-differ",
      `refusing to change membership while the etcd members run different versions (${each}): bring all to one version first`,
    ),
  ];
}

/** The first step without a quorum before or after it; later ones would only repeat it. */
function lostQuorum(removals: readonly MemberRemoval[]): Refusal[] {
  for (const { name, before, after } of removals) {
    const [when, short] = before.tolerance < 0 ? ["before", before] : ["after", after];
    if (short.tolerance < 0)
      return [
        new Refusal(
          "quorum-lost-by-removal",
          `refusing to remove ${name} from etcd: losing quorum: ${short.healthy} of ${short.members} members healthy, ` +
            `quorum needs ${short.quorum} ${when} the removal; repair the unhealthy members first`,
          { about: name },
        ),
      ];
  }
  return [];
}

/** Refuses a planned order that passes through a state without fault tolerance, if the best order does not. */
function exposures(
  members: readonly ObservedMember[],
  order: readonly ObservedMember[],
  best: readonly ObservedMember[],
): Refusal[] {
  for (const [n, member] of order.slice(0, -1).entries()) {
    const after = quorumState(membersWithout(members, order.slice(0, n + 1)));
    const better = quorumState(membersWithout(members, best.slice(0, n + 1)));
    if (after.tolerance > 0 || better.tolerance <= 0) continue;
    const first = best.find((candidate) => !order.slice(0, n + 1).includes(candidate)) ?? member;
    return [
      new Refusal(
        "better-order",
        `refusing to remove ${member.name} from etcd before ${first.name}: ${after.healthy} of ${after.members} members healthy would ` +
          `tolerate no failure, and with ${first.name} first etcd tolerates ${better.tolerance}; run this again, which plans that order`,
        { about: member.name },
      ),
    ];
  }
  return [];
}

/** Judged on the final count: adopting members, or an odd count in between, is no risk. */
function unacceptedRisks(count: number, counted: string, acknowledge: readonly string[]): Refusal[] {
  const left = count === 1 ? `1 ${counted} is` : `${count} ${counted}s are`;
  const unlessAccepted = (name: "below-three-masters" | "even-members", why: string): Refusal[] => {
    const text = `\`${name}\` is not acknowledged: ${why}; add it to acknowledge to accept that`;
    return acknowledge.includes(name) ? [] : [new Refusal(name, text, { risks: [name] })];
  };
  const few = `only ${left} left, fewer than the three of a highly available cluster`;
  const even = `${count} etcd members tolerate no more failures than ${count - 1}`;
  return [
    ...(count > 0 && count < 3 ? unlessAccepted("below-three-masters", few) : []),
    ...(count > 0 && count % 2 === 0 ? unlessAccepted("even-members", even) : []),
  ];
}
