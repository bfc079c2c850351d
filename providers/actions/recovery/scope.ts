/** Decides which hosts take part in a recovery, and whether a request continues the recovery that the hosts record. */
import { runsEtcd } from "../../cluster/master/facts.ts";
import { apiPod, controllersPod } from "../../cluster/paths.ts";
import { withStaying } from "../../engine/model/change-edits.ts";
import { stayingAs, stayingHosts } from "../../engine/model/change-hosts.ts";
import { canHaveEtcd } from "../../engine/model/host-names.ts";
import {
  contestedHosts,
  lastRecovery,
  lostHosts,
  settledHosts,
  unfinishedRecovery,
} from "../../engine/model/recovered-cluster.ts";
import type { Change } from "../../engine/model/world.ts";
import { filterKeys, mapValues, sortedKeysJson } from "../../formats/collections.ts";
import type { HostAddresses } from "../../formats/facts.ts";
import type { DataPosition, PastRecovery, RecoveryRecord, RecoveryRequest } from "../../formats/recovery-record.ts";
import type { ClusterHost } from "../../formats/roles.ts";
import { mastersWithoutEtcd } from "../../formats/settings.ts";
import type { DataCopy } from "./copies.ts";
import { rankSources, type Ranking } from "./ranking.ts";
import {
  archivedPods,
  doubtfulHosts,
  emptyMasters,
  missingHosts,
  survivingHosts,
  survivingMembers,
  type RecoverySurvey,
} from "./survey.ts";

export interface RecoveryScope {
  /** The record with which this run begins. Its phase says which steps remain. */
  readonly record: RecoveryRecord;
  readonly isContinued: boolean;
  /** What the first member is built from. Undefined once it is built. */
  readonly buildFrom: RecoveryRequest["source"] | undefined;
  /** The data that `buildFrom` stands for. Undefined if that cannot be a source. */
  readonly copy: DataCopy | undefined;
  /** The hosts that are gone, or were reinstalled and are left to a later `up`. */
  readonly lost: HostAddresses;
  /** The surviving hosts that have etcd installed, and get no member. */
  readonly leftOut: readonly string[];
  /** The surviving hosts. Only those of the new cluster's members have the role `etcd`. */
  readonly change: Change;
}

/** @param newId the id of the recovery, if it is a new one */
export function decideScope(survey: RecoverySurvey, request: RecoveryRequest, newId: string): RecoveryScope {
  const { world, change } = survey;
  const { source } = request;
  const [last, unfinished, hosts] = [lastRecovery(world), unfinishedRecovery(world), survivingHosts(world)];
  // An archive may be from before the master's member was removed.
  const excluded = [
    ...request.leaveOut,
    ...mastersWithoutEtcd(change.settings).filter((name) => emptyMasters(world).includes(name)),
  ];
  const available = Object.keys(survivingMembers(world)).filter((name) => !excluded.includes(name));
  const isSameSource = sortedKeysJson(unfinished?.request.source) === sortedKeysJson(source);
  const continued = isSameSource && available.includes(unfinished?.members[0] ?? "") ? unfinished : undefined;
  const preferred = continued?.members ?? ("member" in source ? [source.member] : []);
  const isRestored = continued?.isRestored === true;
  const members = [...new Set([...preferred, ...(isRestored ? [] : available)])].filter((name) =>
    available.includes(name),
  );
  // A member that was added and never starts may have cost the quorum. The first one is then forced again.
  const hasLostMember = continued?.phase === "joining" && members.length < continued.members.length;
  const ranking = rankSources(survey);
  const copy = ranking.copyOf(isRestored ? { member: members[0] ?? "" } : source);
  // A source that has run again may have writes that the built data lacks.
  const isStale =
    !isRestored &&
    "member" in source &&
    (Object.entries(hosts).some(([name, facts]) => name === source.member && runsEtcd(facts)) ||
      Number(copy?.revision) > Number(continued?.base?.revision));
  const phase = continued === undefined || hasLostMember || isStale ? "begun" : continued.phase;
  const pods = mapValues(hosts, (facts, name) =>
    [apiPod.manifest, controllersPod.manifest].filter((manifest) =>
      [...facts.pods, ...archivedPods(name, world), ...(unfinished?.pods[name] ?? [])].includes(manifest),
    ),
  );
  const lost = {
    ...filterKeys(stayingAs(change, "master", "etcd"), (name) => !(name in hosts)),
    ...filterKeys(doubtfulHosts(survey), (name) => request.gone.includes(name)),
    ...missingHosts(survey),
  };
  const staying = mapValues(stayingHosts(change), ({ address, roles }, name): ClusterHost | undefined => {
    const others = roles.filter((role) => role !== "etcd");
    return name in lost ? undefined : { address, roles: members.includes(name) ? [...others, "etcd"] : others };
  });
  const histories = ranking.copies.flatMap(({ kind, name, position }) =>
    kind === "member" ? [[name, position?.recovery ?? ""] as const] : [],
  );
  const stillLost = unfinished ? lostHosts(world) : settledHosts(world);
  return {
    record: {
      format: 1,
      id: continued?.id ?? newId,
      sequence: (last?.sequence ?? 0) + 1,
      plan:
        continued !== undefined && sortedKeysJson(continued.request) === sortedKeysJson(request) ? continued.plan : "",
      request,
      phase,
      isRestored,
      members,
      pods,
      rebuilt: Object.keys(hosts).filter((name) =>
        [...emptyMasters(world), ...(unfinished?.rebuilt ?? [])].includes(name),
      ),
      lost: filterKeys(stillLost, (name) => !members.includes(name) && !contestedHosts(world).includes(name)),
      memberIds: {},
      base: isRestored || phase !== "begun" ? continued?.base : baseOf(copy),
      // A host may have come back since the recovery began.
      dataAfter: { ...Object.fromEntries(histories), ...(phase !== "begun" && continued?.dataAfter) },
      earlier: earlierRecoveries(survey, ranking).filter(({ id }) => id !== continued?.id),
    },
    isContinued: continued !== undefined,
    buildFrom: phase !== "begun" ? undefined : isRestored ? { member: members[0] ?? "" } : source,
    copy: phase === "begun" ? copy : undefined,
    lost,
    leftOut: Object.keys(filterKeys(hosts, (name, facts) => canHaveEtcd(facts) && !members.includes(name))),
    change: withStaying(change, staying),
  };
}

const baseOf = (copy: DataCopy | undefined): DataPosition | undefined =>
  copy?.position && { ...copy.position, ...(copy.hasReusedId && { clusterId: undefined }) };

/** The sets also name the recoveries that no surviving host took part in. */
function earlierRecoveries({ sets }: RecoverySurvey, { recoveries }: Ranking): PastRecovery[] {
  const named = new Set(sets.toReversed().flatMap(({ owner, recovery }) => (owner === "own" && recovery) || []));
  const others = [...named].filter((id) => !recoveries.some((known) => known.id === id));
  return [...recoveries, ...others.map((id) => ({ id, state: "restored" as const }))].slice(-100);
}

export const hostsWithPod = ({ pods }: RecoveryRecord, manifest: string): string[] =>
  Object.keys(filterKeys(pods, (_name, manifests) => manifests.includes(manifest)));
