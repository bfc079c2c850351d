/** Decides whether etcd members may be removed, and in which order. The caller checks again before each removal. */
import type { ListedMember } from "../../formats/etcd/etcdctl-output.ts";
import type { Explanation } from "../../formats/text/explained-error.ts";
import { cliCommand, pulumiCli } from "../../formats/text/own-command.ts";
import type { RefusalCode } from "../../formats/text/refusal-codes.ts";
import { Refusal } from "../../formats/text/refusal.ts";

/** The observed state of an etcd member. `healthy` means that it responds and can commit. */
export interface ObservedMember extends Pick<ListedMember, "name" | "id" | "started" | "learner"> {
  readonly healthy: boolean;
  /** Set if the member runs, but could not be queried. It neither counts towards a quorum nor proves that there is none. */
  readonly isUnknown?: true;
  /** Set if the member is unhealthy, and the user has accepted that it remains in the cluster. */
  readonly down?: true;
  readonly leader: boolean;
  readonly alarms: readonly string[];
  /** The member's etcd version, such as `3.2.32`. Empty if unknown. */
  readonly version: string;
  /** The member's data revision in decimal, read at the same time for all members. Empty if unknown. */
  readonly revision: string;
}

/** A request to remove the etcd members in `leaving`. `acknowledge` lists the risks that the user has accepted. */
export interface MemberRemovalRequest {
  readonly members: readonly ObservedMember[];
  readonly leaving: readonly string[];
  readonly acknowledge: readonly string[];
  /** The removal order from an earlier plan. Members not listed come last. If undefined, the safest order is used. */
  readonly planned?: readonly string[] | undefined;
  /** The word for the remaining hosts in error messages. The default is "master". */
  readonly hostNoun?: "master" | "etcd member";
}

/** The counts that determine etcd's quorum. Learners have no vote, so they are not counted. */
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

/** Whether and in which order members may be removed. */
export interface RemovalDecision {
  /** Empty if there is a reason to refuse. */
  readonly removals: readonly MemberRemoval[];
  readonly reasons: Refusal[];
}

/** Returns the number of votes that a commit needs in a cluster of `n` members. */
export const quorum = (n: number): number => Math.floor(n / 2) + 1;

export const faultTolerance = (n: number): number => Math.max(0, n - quorum(n));

/** How many revisions a remaining member may lag behind the newest. Followers always lag by a few. */
export const maxMemberLag = 1000n;

/**
 * Checks the final state and every step of a removal. Names that are not members are ignored, and nothing is checked if
 * no member is removed. It always refuses:
 * - to remove the last member, or a name that two members share;
 * - if a remaining member is unhealthy (unless `down`), unstarted, a learner, or more than `maxMemberLag` behind;
 * - if any member has an alarm, or the members run different minor versions;
 * - if there is no quorum before or after a step, or the planned order needlessly loses all fault tolerance.
 *
 * Leaving fewer than three members, or an even number, must be acknowledged. The safest order at every step is: dead
 * members, learners, healthy followers, and the leader last. Ties keep their listed order.
 */
export function decideRemovals(request: MemberRemovalRequest): RemovalDecision {
  const { members, leaving, acknowledge, planned = [], hostNoun = "master" } = request;
  const leavingMembers = members.filter((member) => leaving.includes(member.name));
  const staying = members.filter((member) => !leaving.includes(member.name));
  if (leavingMembers.length === 0) return { removals: [], reasons: [] };
  const safestOrder = leavingMembers.toSorted((first, second) => removalRank(first) - removalRank(second));
  const removalOrder = safestOrder.toSorted(
    (first, second) => plannedPosition(planned, first) - plannedPosition(planned, second),
  );
  const quorumAfter = (removed: number) => quorumState(membersWithout(members, removalOrder.slice(0, removed)));
  const removals = removalOrder.map(({ name, id }, n) => ({
    name,
    id,
    before: quorumAfter(n),
    after: quorumAfter(n + 1),
  }));
  const remaining = staying.filter((member) => !member.learner).length;
  const reasons = [
    ...duplicateNameRefusals(leavingMembers),
    ...(remaining === 0 ? [lastMemberRefusal()] : []),
    ...staying.flatMap(healthRefusals),
    ...lagRefusals(members, staying),
    ...members.flatMap(alarmRefusals),
    ...versionRefusals(members),
    ...(remaining === 0 ? [] : quorumRefusals(members, removals)),
    ...unsafeOrderRefusals(members, removalOrder, safestOrder),
    ...memberCountRefusals(remaining, hostNoun, acknowledge),
  ];
  return { removals: reasons.length > 0 ? [] : removals, reasons };
}

export function quorumState(members: readonly Pick<ObservedMember, "started" | "healthy" | "learner">[]): QuorumState {
  const voters = members.filter((member) => !member.learner);
  const healthyCount = voters.filter(isStartedAndHealthy).length;
  const quorumSize = quorum(voters.length);
  return { members: voters.length, healthy: healthyCount, quorum: quorumSize, tolerance: healthyCount - quorumSize };
}

/** Lower ranks are removed first. Dead members come first, because they count towards the quorum but cannot vote. */
function removalRank(member: ObservedMember): number {
  if (member.learner) return 1;
  if (!isStartedAndHealthy(member)) return 0;
  return member.leader ? 3 : 2;
}

function plannedPosition(planned: readonly string[], { name }: ObservedMember): number {
  const index = planned.indexOf(name);
  return index < 0 ? planned.length : index;
}

const isStartedAndHealthy = (member: Pick<ObservedMember, "started" | "healthy">): boolean =>
  member.started && member.healthy;

const membersWithout = (members: readonly ObservedMember[], excluded: readonly ObservedMember[]): ObservedMember[] =>
  members.filter((member) => !excluded.includes(member));

const memberLabel = ({ name, id }: ObservedMember): string => `${name || "(no name)"} (${id})`;

const lastMemberRefusal = (): Refusal =>
  new Refusal("last-member", {
    summary: "The last etcd member cannot be removed.",
    details: "All of the cluster's data would be lost.",
    fix: "Keep at least one master in the stack configuration.",
  });

function duplicateNameRefusals(leavingMembers: readonly ObservedMember[]): Refusal[] {
  const names = leavingMembers.map((member) => member.name);
  const duplicateNames = new Set(names.filter((name, index) => names.indexOf(name) !== index));
  return [...duplicateNames].map(
    (name) =>
      new Refusal(
        "member-name-duplicate",
        {
          summary: `More than one etcd member is named ${name}.`,
          details: "It is not clear which of these members should be removed.",
          fix: "Find their IDs with `etcdctl member list`. Remove the duplicate that is not in use with `etcdctl member remove <ID>`, then try again.",
        },
        { about: name },
      ),
  );
}

function healthRefusals(member: ObservedMember): Refusal[] {
  const refusalFor = (code: RefusalCode, state: string, fix: string) => [
    new Refusal(
      code,
      {
        summary: `etcd member ${memberLabel(member)} ${state}.`,
        details:
          "This blocks the planned removal of a different member. Every remaining member must be healthy and able to vote.",
        fix,
      },
      { about: member.id },
    ),
  ];
  if (!member.started)
    return refusalFor(
      "survivor-unstarted",
      "has not started",
      "Find this member's host with `etcdctl member list`. Start etcd on that host. If the member was added by mistake, remove the member from etcd instead.",
    );
  if (!member.healthy && member.down !== true)
    return refusalFor("survivor-unhealthy", "is not healthy", "Repair this etcd member first.");
  return member.learner
    ? refusalFor(
        "survivor-learner",
        "is a non-voting learner",
        "Promote the learner to a voting member. If you do not need the learner, remove it from etcd instead.",
      )
    : [];
}

function lagRefusals(members: readonly ObservedMember[], staying: readonly ObservedMember[]): Refusal[] {
  const revisions = members.flatMap(({ revision }) => (revision === "" ? [] : [BigInt(revision)]));
  const newestRevision = revisions.reduce((max, revision) => (revision > max ? revision : max), 0n);
  return staying.flatMap((member) => {
    const lag = member.revision === "" ? 0n : newestRevision - BigInt(member.revision);
    if (lag <= maxMemberLag) return [];
    return new Refusal(
      "survivor-behind",
      {
        summary: `etcd member ${memberLabel(member)} is ${lag} revisions behind.`,
        details: `It is at revision ${member.revision}, but the newest revision is ${newestRevision}. This blocks the planned removal of a different member. Every remaining member must be up to date.`,
        fix: "Wait until this member has caught up, or repair it.",
      },
      { about: member.id },
    );
  });
}

function alarmRefusals(member: ObservedMember): Refusal[] {
  if (member.alarms.length === 0) return [];
  return [
    new Refusal(
      "member-alarm",
      {
        summary: `etcd member ${memberLabel(member)} has an active alarm: ${member.alarms.join(", ")}.`,
        details: "etcd members cannot be added or removed safely while an alarm is active.",
        fix: "Fix the cause of the alarm, then clear it with `etcdctl alarm disarm`.",
      },
      { about: member.id },
    ),
  ];
}

/** Checks whether the members run different minor versions. Different patch versions are compatible. */
export const hasMixedVersions = (members: readonly ObservedMember[]): boolean =>
  new Set(members.flatMap(({ version }) => /^\d+\.\d+/.exec(version)?.[0] ?? [])).size > 1;

function versionRefusals(members: readonly ObservedMember[]): Refusal[] {
  if (!hasMixedVersions(members)) return [];
  const membersWithVersion = members.filter(({ version }) => version !== "");
  const versions = membersWithVersion.map((member) => `- ${memberLabel(member)} runs ${member.version}`);
  return [
    new Refusal("versions-differ", {
      summary: "The etcd members run different versions of etcd.",
      details: ["Members cannot be added or removed safely while the versions differ:", ...versions],
      fix: "Upgrade all etcd members to the same version first.",
    }),
  ];
}

/** Explains why a quorum could not be counted, if the members that could not be queried would complete it. */
export function unverifiedQuorum(members: readonly ObservedMember[]): Explanation | undefined {
  const { members: count, healthy, quorum: needed } = quorumState(members);
  const names = members.flatMap(({ name, isUnknown }) => (isUnknown ? name : []));
  if (healthy >= needed || healthy + names.length < needed) return undefined;
  return {
    summary: "Could not verify that enough etcd members are healthy.",
    details: `The quorum is ${needed} of ${count} members. etcd runs on ${names.join(", ")}, but could not be queried there.`,
    fix: `Run \`${cliCommand("doctor")}\`, and repair those hosts first.`,
  };
}

/** Refuses the first removal that has no quorum before or after it. Later removals would fail in the same way. */
function quorumRefusals(members: readonly ObservedMember[], removals: readonly MemberRemoval[]): Refusal[] {
  for (const { name, before, after } of removals) {
    const explanation =
      before.tolerance < 0
        ? {
            summary: `${name} cannot be removed, because etcd has already lost quorum.`,
            details: `Only ${before.healthy} of ${before.members} members are healthy, but quorum needs ${before.quorum}.`,
          }
        : {
            summary: `etcd would not have quorum if ${name} were removed.`,
            details: `After the removal, only ${after.healthy} of ${after.members} members would be healthy, but quorum needs ${after.quorum}.`,
          };
    const fix = "Repair the unhealthy etcd members first.";
    if (before.tolerance < 0 || after.tolerance < 0)
      return [
        new Refusal("quorum-lost-by-removal", unverifiedQuorum(members) ?? { ...explanation, fix }, { about: name }),
      ];
  }
  return [];
}

/** Refuses a removal order that temporarily leaves etcd with no fault tolerance, if a safer order exists. */
function unsafeOrderRefusals(
  members: readonly ObservedMember[],
  removalOrder: readonly ObservedMember[],
  safestOrder: readonly ObservedMember[],
): Refusal[] {
  for (const [n, member] of removalOrder.slice(0, -1).entries()) {
    const after = quorumState(membersWithout(members, removalOrder.slice(0, n + 1)));
    const safestQuorum = quorumState(membersWithout(members, safestOrder.slice(0, n + 1)));
    if (after.tolerance > 0 || safestQuorum.tolerance <= 0) continue;
    const first = safestOrder.find((candidate) => !removalOrder.slice(0, n + 1).includes(candidate)) ?? member;
    return [
      new Refusal(
        "removal-order",
        {
          summary: `It is not safe to remove ${member.name} from etcd before ${first.name}.`,
          details: [
            `Both members are being removed${isStartedAndHealthy(first) ? "" : `, and ${first.name} is not healthy`}.`,
            `If ${member.name} is removed first, ${after.healthy} of ${after.members} members are healthy, and one more failure breaks quorum.`,
            `If ${first.name} is removed first, etcd keeps quorum even if another member fails.`,
          ],
          fix: `Run \`${pulumiCli("up")}\` again. The new plan will use the safer order.`,
        },
        { about: member.name },
      ),
    ];
  }
  return [];
}

/** Refuses a final member count that is even or below three, unless acknowledged. Interim counts are not checked. */
function memberCountRefusals(count: number, hostNoun: string, acknowledge: readonly string[]): Refusal[] {
  if (count <= 0) return [];
  const tooFewRefusals = requireAcknowledged("below-three-masters", acknowledge, {
    summary: `Only ${count} ${hostNoun}${count === 1 ? "" : "s"} would remain.`,
    details: `A highly available cluster needs at least three ${hostNoun}s.`,
  });
  const evenCountRefusals = requireAcknowledged("even-members", acknowledge, {
    summary: `etcd would have an even number of members (${count}).`,
    details: `A cluster of ${count} etcd members tolerates no more failures than a cluster of ${count - 1}, so an odd number is recommended.`,
  });
  return [...(count < 3 ? tooFewRefusals : []), ...(count % 2 === 0 ? evenCountRefusals : [])];
}

export function requireAcknowledged(
  risk: "below-three-masters" | "even-members" | "one-master",
  acceptedRisks: readonly string[],
  explanation: Explanation,
): Refusal[] {
  const fix = `To continue anyway, acknowledge \`${risk}\`.`;
  return acceptedRisks.includes(risk) ? [] : [new Refusal(risk, { ...explanation, fix }, { risks: [risk] })];
}
