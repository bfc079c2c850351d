/** Matches a master's declared name with its names in the cluster, in etcd and on the host itself. */
import type { ClusterFacts, ClusterNode } from "../../cluster/api/facts.ts";
import { type MasterFacts, isFreshInstall, listensForEtcd } from "../../cluster/master/facts.ts";
import { etcdPod } from "../../cluster/paths.ts";
import { addressMatcher, canonicalAddress, defaultApiPort } from "../../formats/addresses.ts";
import { mapValues } from "../../formats/collections.ts";
import { type Unreachable, ifReachable, isReachable } from "../../formats/facts.ts";
import { describeMachineChange } from "../../formats/machines.ts";
import { type ClusterHost, type ClusterHosts, hasRole, withoutEtcdRole } from "../../formats/roles.ts";
import { mastersWithoutEtcd } from "../../formats/settings.ts";
import { withHostNames, withMembersMarkedDown, withStaying } from "./change-edits.ts";
import {
  type HostNames,
  type KnownHosts,
  allWithRole,
  aliasesByHost,
  leavesAs,
  leavingHosts,
  membersDown,
  rejoiningMasters,
  returningMasters,
  stayingAs,
  stayingHosts,
  staysAs,
} from "./change-hosts.ts";
import { allEtcdHosts, identityOf } from "./identity.ts";
import { matchingMembers } from "./members.ts";
import { withNamesOfNodes } from "./nodes.ts";
import { type Change, type World, memberDownRisk } from "./world.ts";

type HostsAndCluster = Pick<World, "hosts" | "cluster">;

/** Adds each host's unique aliases and addresses to the change. Works before and after `withDeclaredNames`. */
export function withObservedNames(world: HostsAndCluster, change: Change): Change {
  const { nodes, loadBalancers } = change.settings;
  const hosts = { ...allWithRole(change, "master", "etcd"), ...allEtcdHosts(change), ...returningMasters(change) };
  const identities = Object.entries(hosts).map(([name, address]) => ({
    name,
    address,
    ...observedNamesOf(world, change, name),
  }));
  const hostsByAlias = new Map<string, Set<string>>();
  const addAlias = (name: string, alias: string): void => {
    const key = canonicalAddress(alias);
    hostsByAlias.set(key, (hostsByAlias.get(key) ?? new Set()).add(name));
  };
  for (const [name, entry] of Object.entries<object>({ ...nodes, ...loadBalancers }))
    for (const alias of [name, "address" in entry ? String(entry.address) : name]) addAlias(name, alias);
  for (const { name, address, node, others } of identities)
    for (const alias of [name, address, node, ...others]) addAlias(name, alias);
  const isUnique = (alias: string): boolean => hostsByAlias.get(canonicalAddress(alias))?.size === 1;
  const namesByHost = identities.flatMap(({ name, address, node, others, apiPort }): [string, HostNames][] => {
    const isMainName = addressMatcher({ name, addresses: [address, node] });
    const extraAliases = [...new Set(others)].filter((alias) => !isMainName(alias) && isUnique(alias));
    const isDifferent = node !== name && isUnique(node);
    const port = apiPort === defaultApiPort ? {} : { apiPort };
    const hasOtherNames = isDifferent || extraAliases.length > 0 || apiPort !== defaultApiPort;
    return hasOtherNames ? [[name, { ...(isDifferent && { node }), others: extraAliases, ...port }]] : [];
  });
  const changeWithRoles = withStaying(change, withEtcdRoles(world, change));
  return withMembersDown(
    world,
    withoutFloatingAddresses(world, withNamesOfNodes(changeWithRoles, Object.fromEntries(namesByHost))),
  );
}

/** With a cloud provider, a Node lists every address of its host. A floating one does not identify the host. */
function withoutFloatingAddresses({ hosts }: HostsAndCluster, change: Change): Change {
  const addresses = Object.values(hosts).flatMap((facts) => ifReachable(facts)?.keepalived?.addresses ?? []);
  if (addresses.length === 0) return change;
  const isFloating = addressMatcher({ name: "", addresses });
  return withHostNames(
    change,
    mapValues(aliasesByHost(change), (names) => ({
      ...names,
      others: names.others.filter((alias) => !isFloating(alias)),
    })),
  );
}

function withMembersDown({ hosts }: HostsAndCluster, change: Change): Change {
  const downMembers = Object.keys(stayingAs(change, "etcd")).filter(
    (name) =>
      change.settings.acknowledge.includes(memberDownRisk(name)) && ifReachable(hosts[name])?.etcd?.healthy !== true,
  );
  return downMembers.length === 0 ? change : withMembersMarkedDown(change, [...membersDown(change), ...downMembers]);
}

/** Removes the role `etcd` from a master if its member is removed or down, or if etcd runs only on other hosts. */
function withEtcdRoles(world: HostsAndCluster, change: Change): ClusterHosts {
  const masters = stayingAs(change, "master");
  const members = Object.values(world.hosts).flatMap((facts) => ifReachable(facts)?.etcd?.members ?? []);
  // A reinstalled master has no etcd, but the others still list its member.
  const isListed = (name: string, facts = ifReachable(world.hosts[name])): boolean =>
    facts !== undefined && isFreshInstall(facts) && matchingMembers(name, change, members).length > 0;
  const nonEtcdMasters = Object.keys(masters).filter((name) => !canHaveEtcd(world.hosts[name]) && !isListed(name));
  const hasEtcdHosts = Object.keys(stayingAs(change, "etcd")).some((name) => !(name in masters));
  const hasEtcdElsewhere =
    hasEtcdHosts || membersDown(change).length > 0 || nonEtcdMasters.length < Object.keys(masters).length;
  const observedHosts = mapValues(stayingHosts(change), (host, name): ClusterHost => {
    if (!(name in masters)) return host;
    const others = host.roles.filter((role) => role !== "etcd");
    return { ...host, roles: hasEtcdElsewhere && nonEtcdMasters.includes(name) ? others : [...others, "etcd"] };
  });
  return withoutEtcdRole(observedHosts, [
    ...mastersWithoutEtcd(change.settings),
    ...rejoiningMasters(change),
    ...membersDown(change),
  ]);
}

/** True if etcd is running or configured on the host, or if the host could not be queried. */
export const canHaveEtcd = (facts: World["hosts"][string] | undefined): boolean =>
  !isReachable(facts) ||
  facts.files.etcdConf !== undefined ||
  facts.pods.includes(etcdPod.manifest) ||
  listensForEtcd(facts);

/** False for names that every host has, such as localhost. */
export const isIdentifyingName = (name: string): boolean =>
  /^[\x21-\x7e]+$/.test(name) && !/^(?:localhost\b.*|127\..*|::1)$/i.test(name);

interface ObservedNames {
  readonly node: string;
  readonly others: readonly string[];
  readonly apiPort: number;
}

/** Returns a host's facts, unless a different machine has its address or the master was freshly reinstalled. */
function factsIfSameMachine({ hosts }: HostsAndCluster, change: Change, name: string): MasterFacts | undefined {
  const facts = ifReachable(hosts[name]);
  if (facts === undefined) return undefined;
  const isMaster =
    staysAs(name, change, "master") || leavesAs(name, change, "master") || name in returningMasters(change);
  const isDifferent = describeMachineChange(facts.identity, change.hosts[name]?.machine) !== undefined;
  return isDifferent || (isMaster && isFreshInstall(facts)) ? undefined : facts;
}

function observedNamesOf(world: HostsAndCluster, change: Change, name: string): ObservedNames {
  const facts = factsIfSameMachine(world, change, name);
  const recordedNames = aliasesByHost(change)[name];
  const others = otherNames(world, change, name);
  const nodes = possibleNodes(world, change, name);
  const [node] = nodes.length === 1 ? nodes : [];
  return {
    node: (node && (node.called ?? node.name)) ?? recordedNames?.node ?? name,
    others: [...others, ...(node?.addresses ?? []).filter(isIdentifyingName)],
    apiPort: (facts?.files.masterConfig ? facts.apiPort : recordedNames?.apiPort) ?? defaultApiPort,
  };
}

/** Returns the host's previously recorded names, and the host names that it reports now. */
function otherNames(world: HostsAndCluster, change: Change, name: string): string[] {
  const { hostname = "", fullName = "" } = factsIfSameMachine(world, change, name)?.identity ?? {};
  return [...(aliasesByHost(change)[name]?.others ?? []), hostname, fullName].filter(isIdentifyingName);
}

/** Finds the Nodes that match a declared host by name, recorded Node name, reported host names or address. */
export function possibleNodes(world: HostsAndCluster, change: Change, name: string): ClusterNode[] {
  if (!isReachable(world.cluster)) return [];
  const { nodes } = world.cluster;

  for (const nodeName of [name, aliasesByHost(change)[name]?.node]) {
    const node = nodes.find((candidate) => candidate.name === nodeName);
    if (node !== undefined) return [node];
  }
  const unclaimedNodes = nodes.filter(
    ({ name: node }) =>
      ![stayingHosts(change), leavingHosts(change)].some((hosts) => hasRole(hosts, node, "master", "node")),
  );
  const { addresses } = identityOf(name, change);
  const aliases = [...addresses, ...otherNames(world, change, name)];
  const nodesByName = unclaimedNodes.filter((node) => aliases.includes(node.name));
  // A leaving host is never matched by address, because another machine may have that address by now.
  if (nodesByName.length > 0 || !staysAs(name, change, "master")) return nodesByName;
  const isHostAddress = addressMatcher({ name, addresses });
  return unclaimedNodes.filter((node) => [node.address ?? "", ...(node.addresses ?? [])].some(isHostAddress));
}

/** Replaces the names of Nodes and controller lease holders with the host names in the configuration. */
export function withDeclaredNames<T extends ClusterFacts | Unreachable>(cluster: T, change: KnownHosts): T {
  if (!isReachable<ClusterFacts>(cluster) || Object.keys(aliasesByHost(change)).length === 0) return cluster;
  const nodes = new Map<string, string>();
  const hostByAlias = new Map<string, string>();
  for (const [name, { node, others }] of Object.entries(aliasesByHost(change))) {
    if (node !== undefined) nodes.set(node, name);
    for (const alias of [node ?? name, ...others]) hostByAlias.set(alias, name);
  }
  return {
    ...cluster,
    nodes: cluster.nodes.map((node): ClusterNode => {
      const name = nodes.get(node.name);
      return name === undefined ? node : { ...node, name, called: node.name };
    }),
    controllers: mapValues(cluster.controllers, (holder) => hostByAlias.get(holder) ?? holder),
  };
}
