/** What is left of a cluster: its hosts, the data of its members, and its backups. */
import { shortHash } from "../../backup/off-site/objects.ts";
import { hasApiManifest } from "../../cluster/archive/master-files.ts";
import { quorum } from "../../cluster/etcd/quorum.ts";
import type { BalancerFacts } from "../../cluster/haproxy/facts.ts";
import { isFreshInstall, listensForEtcd, runsEtcd, seesLeader, type MasterFacts } from "../../cluster/master/facts.ts";
import { etcdPod } from "../../cluster/paths.ts";
import type { MemberDisk, OtherCopies } from "../../cluster/recovery/survey-scripts.ts";
import { stayingAs, stayingMasters } from "../../engine/model/change-hosts.ts";
import { canHaveEtcd } from "../../engine/model/host-names.ts";
import { identityOf } from "../../engine/model/identity.ts";
import { requireMasterFacts } from "../../engine/model/planner.ts";
import { separateClusters } from "../../engine/model/members.ts";
import { identityAtBalancer } from "../../engine/model/pools.ts";
import {
  configuredPeers,
  contestedHosts,
  revivedHosts,
  unfinishedRecovery,
} from "../../engine/model/recovered-cluster.ts";
import { pendingArchive } from "../../engine/model/returns.ts";
import type { Observation, World } from "../../engine/model/world.ts";
import { bracketIpv6, isAddressOf, mayBeSameHost } from "../../formats/addresses.ts";
import { filterKeys, mapValues } from "../../formats/collections.ts";
import { hostAndPort, hostOfUrl } from "../../formats/etcd/conf.ts";
import { ifKnown, ifReachable, isReachable, type HostAddresses, type Unknown } from "../../formats/facts.ts";
import { apiLines, serverEntries } from "../../formats/haproxy/edit.ts";
import { clientUrls } from "../../formats/master-config.ts";
import { addressesOf } from "../../formats/roles.ts";
import { isAddress, isHostName, mastersWithoutEtcd } from "../../formats/settings.ts";
import type { SnapshotSet, SnapshotSets } from "../../formats/snapshot-sets.ts";
import { Refusal, undefinedIfRefused } from "../../formats/text/refusal.ts";

export interface RecoverySurvey extends Observation, SnapshotSets {
  /** The data of each reachable host that has any. */
  readonly disks: Readonly<Record<string, MemberDisk | Unknown>>;
  readonly copies: Readonly<Record<string, OtherCopies | Unknown>>;
  /** For each reachable host, the `host:port`s of the missing hosts from which it got an answer. */
  readonly ports: Readonly<Record<string, { readonly open: readonly string[] } | Unknown>>;
}

const hasNoClusterData = (facts: MasterFacts): boolean =>
  isFreshInstall(facts) && !facts.etcdData && !runsEtcd(facts) && facts.trust.etcd.length === 0;

/** Returns the masters that need their files from an archive. If a master and a member survive, `up` replaces them later. */
export function mastersToRestore({ world, change }: Observation): Record<string, MasterFacts> {
  const { rebuilt = [], isRestored = false } = unfinishedRecovery(world) ?? {};
  const masters = mapValues(stayingAs(change, "master"), (_address, name) => ifReachable(world.hosts[name]));
  const empty = filterKeys(
    masters,
    (name, facts) =>
      isFreshInstall(facts) || (rebuilt.includes(name) && !hasApiManifest([...facts.pods, ...facts.disabledPods])),
  );
  const isUnderWay = rebuilt.length > 0 && !isRestored;
  const hasMember = Object.entries(survivingHosts(world)).some(
    ([name, facts]) => runsEtcd(facts) || (canHaveEtcd(facts) && !mastersWithoutEtcd(change.settings).includes(name)),
  );
  return isUnderWay || !hasMember || Object.keys(masters).every((name) => name in empty) ? empty : {};
}

/** Returns the hosts of `mastersToRestore`, from a survey in which their facts are already predicted. */
export const emptyMasters = ({ returnFacts }: World): string[] => Object.keys(returnFacts?.archives ?? {});

/** Returns the manifests that were enabled when the archive of an empty master was taken. */
export const archivedPods = (name: string, world: World): readonly string[] =>
  pendingArchive(name, world) ? requireMasterFacts(world, name).disabledPods : [];

/** Returns the masters and etcd hosts that answer, and that have their files or will get them from an archive. */
export const survivingHosts = ({ hosts }: World): Record<string, MasterFacts> =>
  mapValues(hosts, (facts) => (isReachable(facts) && !hasNoClusterData(facts) ? facts : undefined));

/** Returns the hosts on which etcd is enabled, or was until a recovery stopped it. Others may have been retired. */
export function survivingMembers(world: World): Record<string, MasterFacts> {
  const [stopped, contested] = [unfinishedRecovery(world)?.members ?? [], contestedHosts(world)];
  const revived = revivedHosts(world).filter((name) => !contested.includes(name));
  return filterKeys(
    survivingHosts(world),
    (name, facts) =>
      (runsEtcd(facts) || stopped.includes(name) || archivedPods(name, world).includes(etcdPod.manifest)) &&
      !revived.includes(name),
  );
}

function isDeclaredAddress(address: string, { world, change }: Observation): boolean {
  return Object.keys(stayingAs(change, "master", "etcd")).some(
    (name) =>
      isAddressOf(identityOf(name, change), address) ||
      ifReachable(world.hosts[name])?.identity.addresses?.includes(address),
  );
}

/**
 * Returns each member's address by its name. If no member lists them, etcd.conf does, but nothing updates that file.
 * A name is then `doubtful` unless it is declared, or an API server uses it.
 */
function knownPeers(observed: Observation): Record<"members" | "doubtful", HostAddresses> {
  const [enabled, all] = [survivingMembers, survivingHosts].map((find) => Object.values(find(observed.world)));
  const hosts = (enabled?.length ? enabled : all) ?? [];
  // After a manual restore, a peer URL may be a former address, or localhost. Each start updates the client URLs.
  const isDeclared = (url: string): boolean => isDeclaredAddress(hostOfUrl(url), observed);
  const listed = hosts
    .flatMap(({ etcd }) => etcd?.members ?? [])
    .map(({ name, clientURLs, peerURLs }) => ({ name, url: clientURLs.find(isDeclared) ?? peerURLs[0] }));
  const peers = Object.fromEntries(
    (listed.length > 0 ? listed : hosts.flatMap(configuredPeers)).flatMap(({ name, url = "" }) => {
      const host = hostOfUrl(url);
      const address = /^(?:localhost\b.*|127\.0\.0\.1|[0.:]+|[0:]+:1)$/.test(host) ? name : host;
      return isAddress(address) ? [[isHostName(name) ? name : address, address] as const] : [];
    }),
  );
  const used = (all ?? [])
    .flatMap(({ files }) => undefinedIfRefused(() => clientUrls(files.masterConfig?.text ?? "")) ?? [])
    .map(hostOfUrl);
  const isShown = (name: string, address: string): boolean =>
    listed.length > 0 ||
    isDeclaredAddress(address, observed) ||
    used.some((host) => host === address || mayBeSameHost(host, name));
  return { members: filterKeys(peers, isShown), doubtful: filterKeys(peers, (...peer) => !isShown(...peer)) };
}

export const doubtfulHosts = (observed: Observation): HostAddresses => knownPeers(observed).doubtful;

/** Returns the addresses of the other API servers in the pools of the declared masters. */
function pooledServers({ world, change }: Observation): string[] {
  const inPools = (facts: BalancerFacts): string[] => {
    const own = stayingMasters(change).flatMap((name) =>
      apiLines(facts.config, identityAtBalancer(facts, name, change)),
    );
    return serverEntries(facts.config)
      .filter((entry) => own.some(({ section, port }) => section === entry.section && port === entry.port))
      .filter((entry) => !own.some(({ file, line }) => file === entry.file && line === entry.line))
      .map(({ address }) => hostAndPort(`https://${address}`)?.host ?? "");
  };
  return Object.values(mapValues(world.balancers, ifReachable))
    .flatMap((facts) => undefinedIfRefused(() => inPools(facts)) ?? [])
    .filter(isAddress);
}

/** Returns the hosts that need `--gone`: those that do not answer, and the undeclared ones that the cluster uses. */
export function missingHosts(observed: Observation & Partial<Pick<RecoverySurvey, "ports">>): HostAddresses {
  const { world, change, ports = {} } = observed;
  const declared = stayingAs(change, "master", "etcd");
  const record = unfinishedRecovery(world);
  const recorded = filterKeys(addressesOf(record?.lost ?? {}), (name) => record?.request.gone.includes(name) === true);
  const { members, doubtful } = knownPeers(observed);
  const open = Object.values(ports).flatMap((result) => ifKnown(result)?.open ?? []);
  const answering = filterKeys(doubtful, (_name, address) => etcdPorts(address).some((port) => open.includes(port)));
  const named = { ...recorded, ...members, ...answering };
  const pooled = pooledServers(observed).flatMap((host) => {
    const known = Object.entries({ ...doubtful, ...named }).find(
      ([name, at]) => at === host || mayBeSameHost(host, name),
    );
    return [known ?? ([host, host] as const)];
  });
  const undeclared = [...Object.entries(named), ...pooled].filter(
    ([, address]) => !isDeclaredAddress(address, observed),
  );
  return {
    ...filterKeys(declared, (name) => !isReachable(world.hosts[name])),
    ...Object.fromEntries(undeclared.map(([name, address]) => [name in declared ? address : name, address])),
  };
}

export const etcdPorts = (address: string): string[] =>
  [etcdPod.port, etcdPod.peerPort].map((port) => `${bracketIpv6(address)}:${port}`);

/** Returns the `host:port`s at which the etcd and the API server of a missing host would answer. */
export function controlPlanePorts(address: string, world: World): string[] {
  const apiPorts = Object.values(survivingHosts(world)).flatMap(({ files, apiPort }) =>
    files.masterConfig ? apiPort : [],
  );
  return [...etcdPorts(address), ...[...new Set(apiPorts)].map((port) => `${bracketIpv6(address)}:${port}`)];
}

/** Returns the hosts that check whether a missing host answers. */
export const portObservers = (world: World): string[] =>
  Object.keys({ ...mapValues(world.balancers, ifReachable), ...survivingHosts(world) });

export const uncheckedFenceRefusal = (observer: string, details: string): Refusal =>
  new Refusal("host-check-failed", {
    summary: `Could not check whether ${observer} still reaches the hosts that are gone.`,
    details,
    fix: `Fix this error on ${observer}.`,
  });

/** Returns the members of each cluster, if a manual restore has left several. A recovery's record explains all others. */
export const clustersToChooseFrom = ({ world }: Observation): string[][] =>
  revivedHosts(world).length > 0 ? [] : separateClusters(world, Object.keys(survivingMembers(world)));

export function majorityOf(observed: Observation): number {
  const lists = [knownPeers(observed).members, survivingMembers(observed.world)];
  return quorum(Math.max(...lists.map((hosts) => Object.keys(hosts).length)));
}

/** `unknown` means that a majority of the members is running, but could not be queried. */
export function quorumStatus(observed: Observation): "present" | "lost" | "unknown" {
  const members = Object.values(survivingMembers(observed.world));
  if (members.some(seesLeader)) return "present";
  const silent = members.filter((facts) => !facts.etcd?.status && listensForEtcd(facts));
  return silent.length >= majorityOf(observed) ? "unknown" : "lost";
}

/** If no host has etcd enabled, a master without a member still shows which cluster this is. */
export function etcdCaHashes(world: World): string[] {
  const members = Object.values(survivingMembers(world));
  return (members.length > 0 ? members : Object.values(survivingHosts(world))).flatMap(({ trust }) => trust.etcd);
}

/** Even the cluster's own set lacks it if the CA has been renewed since. */
export const hasClusterCa = ({ caHashes }: SnapshotSet, world: World): boolean =>
  etcdCaHashes(world).some((hash) => caHashes.includes(hash) || caHashes.includes(shortHash(hash)));
