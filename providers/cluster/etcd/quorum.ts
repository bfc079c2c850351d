/** Decides whether etcd members may be removed, and in which order. The caller checks again before each removal. */
import type { RefusalCode } from "../../formats/text/refusal-codes.ts";
import { Refusal } from "../../formats/text/refusal.ts";

/** The observed state of an etcd member. `healthy` means that it responds and can commit. */
export interface ObservedMember {
  readonly name: string;
  readonly id: string;
  readonly started: boolean;
  readonly healthy: boolean;
  /** The member is unhealthy, and the user has acknowledged that it remains in the cluster. */
  readonly down?: true;
  readonly leader: boolean;
  /** A learner is a member without a vote. */
  readonly learner: boolean;
  readonly alarms: readonly string[];
  /** A version such as `3.2.32`. Empty if unknown. */
  readonly version: string;
  /** A decimal number, read at the same time as the other members' revisions. Empty if unknown. */
  readonly revision: string;
}

/** `leaving` has the names of the members to remove, and `acknowledge` the risks that the user accepted. */
export interface RemovalQuestion {
  readonly members: readonly ObservedMember[];
  readonly leaving: readonly string[];
  readonly acknowledge: readonly string[];
  /** The removal order from an earlier plan. Members not listed come last. If undefined, the safest order is used. */
  readonly planned?: readonly string[] | undefined;
  /** The noun for the remaining hosts in a refusal message. The default is "master". */
  readonly counted?: "master" | "etcd member";
}

/** Learners have no vote, so they are not included in any of these numbers. */
export interface QuorumState {
  readonly members: number;
  readonly healthy: number;
  readonly quorum: number;
  /** How many more members may fail without losing quorum. Negative if quorum is already lost. */
  readonly tolerance: number;
}

export interface MemberRemoval {
  readonly name: string;
  readonly id: string;
  readonly before: QuorumState;
  readonly after: QuorumState;
}

/** `removals` and `order` (the members' names) are empty if the verdict is "refuse". */
export interface RemovalDecision {
  readonly verdict: "go" | "refuse";
  readonly removals: readonly MemberRemoval[];
  readonly order: string[];
  /** All reasons for refusing, one for each cause. */
  readonly reasons: Refusal[];
  /** How many members may fail, before and after all removals. */
  readonly tolerance: { readonly before: number; readonly after: number };
}

/** Returns the number of votes that a commit needs in a cluster of `n` members. */
export function quorum(n: number): number {
  return Math.floor(n / 2) + 1;
}

/** Returns how many of `n` healthy members may fail without losing quorum. */
export function faultTolerance(n: number): number {
  return Math.max(0, n - quorum(n));
}

/** How many revisions a remaining member may lag behind the newest. Followers always lag by a few. */
export const largestLag = 1000n;

/**
 * Checks the final state and every step of a removal. Names that are not members are ignored, and nothing is checked if
 * no member is removed. It always refuses:
 * - to remove the last member, or a name that two members share;
 * - if a remaining member is unhealthy (unless `down`), unstarted, a learner, or more than `largestLag` behind;
 * - if any member has an alarm, or the members run different minor versions;
 * - if there is no quorum before or after a step, or the planned order needlessly loses all fault tolerance.
 *
 * Leaving fewer than three members, or an even number, must be acknowledged. The safest order at every step is: dead
 * members, learners, healthy followers, and the leader last. Ties keep their listed order.
 */
export function decideRemovals(question: RemovalQuestion): RemovalDecision {
  const { members, leaving, acknowledge, planned = [], counted = "master" } = question;
  const going = members.filter((member) => leaving.includes(member.name));
  const staying = members.filter((member) => !leaving.includes(member.name));
  const tolerance = { before: quorumState(members).tolerance, after: quorumState(staying).tolerance };
  if (going.length === 0) return { verdict: "go", removals: [], order: [], reasons: [], tolerance };
  const best = going.toSorted((first, second) => rank(first) - rank(second));
  const order = best.toSorted((first, second) => plannedPosition(planned, first) - plannedPosition(planned, second));
  const stateAfter = (removed: number) => quorumState(membersWithout(members, order.slice(0, removed)));
  const removals = order.map(({ name, id }, n) => ({ name, id, before: stateAfter(n), after: stateAfter(n + 1) }));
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

export function quorumState(members: readonly Pick<ObservedMember, "started" | "healthy" | "learner">[]): QuorumState {
  const voters = members.filter((member) => !member.learner);
  const healthy = voters.filter(isStartedAndHealthy).length;
  const needed = quorum(voters.length);
  return { members: voters.length, healthy, quorum: needed, tolerance: healthy - needed };
}

/** A dead member is removed first, because it raises the quorum but cannot vote. */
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

/** Checks whether the members run different minor versions. Different patch versions are compatible. */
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

/** Reports only the first step that has no quorum before or after it, because later steps would fail the same way. */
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

/** Only the final member count is checked. Adopting members, or a temporary count between steps, is not a risk. */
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
