/** What is left of a cluster: its hosts, the data of its members, and its backups. */
import { shortHash } from "../../backup/off-site/objects.ts";
import { hasApiManifest } from "../../cluster/archive/master-files.ts";
import { quorum } from "../../cluster/etcd/quorum.ts";
import { isFreshInstall, listensForEtcd, runsEtcd, seesLeader, type MasterFacts } from "../../cluster/master/facts.ts";
import { etcdPod } from "../../cluster/paths.ts";
import type { MemberDisk } from "../../cluster/recovery/survey-scripts.ts";
import { stayingAs } from "../../engine/model/change-hosts.ts";
import { identityOf } from "../../engine/model/identity.ts";
import { matchingMembers } from "../../engine/model/members.ts";
import { requireMasterFacts } from "../../engine/model/planner.ts";
import {
  configuredPeers,
  lastRecovery,
  revivedHosts,
  unfinishedRecovery,
} from "../../engine/model/recovered-cluster.ts";
import { pendingArchive } from "../../engine/model/returns.ts";
import type { Observation, World } from "../../engine/model/world.ts";
import { bracketIpv6, isAddressOf } from "../../formats/addresses.ts";
import { filterKeys, mapValues, ownValue } from "../../formats/collections.ts";
import { hostAndPort } from "../../formats/etcd/conf.ts";
import { ifKnown, ifReachable, isReachable, type HostAddresses, type Unknown } from "../../formats/facts.ts";
import type { RecoveryRequest } from "../../formats/recovery-record.ts";
import { addressesOf } from "../../formats/roles.ts";
import { isAddress, isHostName } from "../../formats/settings.ts";
import type { SnapshotSet, SnapshotSets } from "../../formats/snapshot-sets.ts";

export interface RecoverySurvey extends Observation, SnapshotSets {
  /** The data of each reachable host that has any. */
  readonly disks: Readonly<Record<string, MemberDisk | Unknown>>;
  /** For each reachable host, the `host:port`s of the missing hosts from which it got an answer. */
  readonly ports: Readonly<Record<string, { readonly open: readonly string[] } | Unknown>>;
}

const isEmptyMachine = (facts: MasterFacts): boolean =>
  isFreshInstall(facts) && !facts.etcdData && !runsEtcd(facts) && facts.trust.etcd.length === 0;

/** Returns the masters that need their files from an archive. While another master survives, `up` replaces them later. */
export function mastersToRestore({ world, change }: Observation): Record<string, MasterFacts> {
  const { rebuilt = [], isRestored = false } = unfinishedRecovery(world) ?? {};
  const masters = mapValues(stayingAs(change, "master"), (_address, name) => ifReachable(world.hosts[name]));
  const empty = filterKeys(
    masters,
    (name, facts) =>
      isFreshInstall(facts) || (rebuilt.includes(name) && !hasApiManifest([...facts.pods, ...facts.disabledPods])),
  );
  const isUnderWay = rebuilt.length > 0 && !isRestored;
  return isUnderWay || Object.keys(masters).every((name) => name in empty) ? empty : {};
}

/** Returns the hosts of `mastersToRestore`, from a survey in which their facts are already predicted. */
export const emptyMasters = ({ returnFacts }: World): string[] => Object.keys(returnFacts?.archives ?? {});

/** Returns the manifests that were enabled when the archive of an empty master was taken. */
export const archivedPods = (name: string, world: World): readonly string[] =>
  pendingArchive(name, world) ? requireMasterFacts(world, name).disabledPods : [];

/** Returns the masters and etcd hosts that answer, and that have their files or will get them from an archive. */
export const survivingHosts = ({ hosts }: World): Record<string, MasterFacts> =>
  mapValues(hosts, (facts) => (isReachable(facts) && !isEmptyMachine(facts) ? facts : undefined));

/** Returns the hosts on which etcd is enabled, or was until a recovery stopped it. Others may have been retired. */
export function survivingMembers(world: World): Record<string, MasterFacts> {
  const [stopped, revived] = [unfinishedRecovery(world)?.members ?? [], revivedHosts(world)];
  return filterKeys(
    survivingHosts(world),
    (name, facts) =>
      (runsEtcd(facts) || stopped.includes(name) || archivedPods(name, world).includes(etcdPod.manifest)) &&
      !revived.includes(name),
  );
}

/** Returns each member's address by its name, as the members list them, or else as their etcd.conf does. */
function knownPeers(world: World): HostAddresses {
  const hosts = Object.values(survivingMembers(world));
  const listed = hosts
    .flatMap(({ etcd }) => etcd?.members ?? [])
    .map(({ name, peerURLs }) => ({ name, url: peerURLs[0] }));
  return Object.fromEntries(
    (listed.length > 0 ? listed : hosts.flatMap(configuredPeers)).flatMap(({ name, url = "" }) => {
      const address = hostAndPort(url)?.host ?? "";
      return isAddress(address) ? [[isHostName(name) ? name : address, address]] : [];
    }),
  );
}

/** Returns the hosts that need `--gone`: those that do not answer, and the members that are not declared. */
export function missingHosts({ world, change }: Observation): HostAddresses {
  const declared = stayingAs(change, "master", "etcd");
  const record = unfinishedRecovery(world);
  const recorded = filterKeys(addressesOf(record?.lost ?? {}), (name) => record?.request.gone.includes(name) === true);
  const isDeclared = (address: string): boolean =>
    Object.keys(declared).some(
      (name) =>
        isAddressOf(identityOf(name, change), address) ||
        ifReachable(world.hosts[name])?.identity.addresses?.includes(address),
    );
  const undeclared = Object.entries({ ...recorded, ...knownPeers(world) }).filter(
    ([, address]) => !isDeclared(address),
  );
  return {
    ...filterKeys(declared, (name) => !isReachable(world.hosts[name])),
    ...Object.fromEntries(undeclared.map(([name, address]) => [name in declared ? address : name, address])),
  };
}

/** Returns the `host:port`s at which the etcd and the API server of a missing host would answer. */
export function controlPlanePorts(address: string, world: World): string[] {
  const apiPorts = Object.values(survivingHosts(world)).flatMap(({ files, apiPort }) =>
    files.masterConfig ? apiPort : [],
  );
  return [etcdPod.port, etcdPod.peerPort, ...new Set(apiPorts)].map((port) => `${bracketIpv6(address)}:${port}`);
}

export const majorityOf = (world: World): number =>
  quorum(Math.max(...[knownPeers(world), survivingMembers(world)].map((hosts) => Object.keys(hosts).length)));

/** `unknown` means that a majority of the members is running, but could not be queried. */
export function quorumStatus(world: World): "present" | "lost" | "unknown" {
  const members = Object.values(survivingMembers(world));
  if (members.some(seesLeader)) return "present";
  const silent = members.filter((facts) => !facts.etcd?.status && listensForEtcd(facts));
  return silent.length >= majorityOf(world) ? "unknown" : "lost";
}

/** Returns a host's data, or the reason why it cannot be the source of a recovery. */
export function sourceDataOf(name: string, { world, change, disks }: RecoverySurvey): MemberDisk | Unknown {
  const disk = ownValue(disks, name);
  const members = survivingMembers(world);
  if (!isReachable(ownValue(world.hosts, name))) return { unknown: "it is not a reachable master or etcd host" };
  if (disk === undefined) return { unknown: "it has no etcd data" };
  if (revivedHosts(world).includes(name)) return { unknown: "its data is from before the last recovery" };
  if (!(name in members)) return { unknown: "its etcd is disabled, so its member may have been removed" };
  const lists = unfinishedRecovery(world)
    ? []
    : Object.values(members).flatMap(({ etcd }) => (etcd ? [etcd.members] : []));
  const isRemoved = lists.length > 0 && lists.every((list) => matchingMembers(name, change, list).length === 0);
  return isRemoved ? { unknown: "its member was removed from etcd" } : disk;
}

export const etcdCaHashes = (world: World): string[] =>
  Object.values(survivingMembers(world)).flatMap(({ trust }) => trust.etcd);

/** Even the cluster's own set lacks it if the CA has been renewed since. */
export const hasClusterCa = ({ caHashes }: SnapshotSet, world: World): boolean =>
  etcdCaHashes(world).some((hash) => caHashes.includes(hash) || caHashes.includes(shortHash(hash)));

/** Returns the source that has the newest data. A backup must be ahead of a member both in time and in revision. */
export function newestSource(survey: RecoverySurvey): RecoveryRequest["source"] | undefined {
  const { world, disks, sets } = survey;
  const [best] = Object.entries(mapValues(disks, (_disk, name) => ifKnown(sourceDataOf(name, survey)))).toSorted(
    ([, a], [, b]) => Number(b.revision) - Number(a.revision),
  );
  const set = sets.find(
    (each) =>
      each.owner === "own" && hasClusterCa(each, world) && each.drill !== "failed" && each.offSite !== "damaged",
  );
  if (best === undefined) return set && { set: set.name };
  const [member, { revision, written }] = best;
  const isSetAhead =
    set !== undefined &&
    set.recovery === lastRecovery(world)?.id &&
    Number(set.revision) > Number(revision) &&
    Date.parse(set.takenAt) > written * 1000;
  return isSetAhead ? { set: set.name } : { member };
}
