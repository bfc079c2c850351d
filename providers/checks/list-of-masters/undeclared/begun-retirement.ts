/** Has the retirement of an undeclared master begun? Only signs count that maintenance cannot explain. */
import type { ClusterNode } from "../../../cluster/api/facts.ts";
import type { BalancerFacts } from "../../../cluster/haproxy/facts.ts";
import type { KeptFile } from "../../../cluster/host/kept-copies.ts";
import { type MasterFacts, isManifestDisabled } from "../../../cluster/master/facts.ts";
import { apiPod, etcdPod } from "../../../cluster/paths.ts";
import { stayingMasters } from "../../../engine/model/change-hosts.ts";
import { identityAtBalancer } from "../../../engine/model/pools.ts";
import type { Change, World } from "../../../engine/model/world.ts";
import { canonicalAddress, mayBeSameHost } from "../../../formats/addresses.ts";
import { isReachable } from "../../../formats/facts.ts";
import { HaproxyConfig, apiLines, serverEntries } from "../../../formats/haproxy/edit.ts";
import { addressPart } from "../../../formats/haproxy/servers.ts";
import { undefinedIfRefused } from "../../../formats/text/refusal.ts";
import type { UndeclaredHost } from "./hosts.ts";

/** Its API's manifest lies in `disabled/`: the first thing on the host itself that a retirement does. */
export const isApiDisabled = (facts: MasterFacts): boolean => isManifestDisabled(facts, apiPod.manifest);

/** The haproxies whose API pool lacks this host's server line. */
export const poolsWithout = ({ sightings }: UndeclaredHost, world: World, change: Change): string[] =>
  Object.entries(world.balancers).flatMap(([name, facts]) => {
    const isIn = sightings.some(({ place, at }) => place === "server" && at === name);
    return !isIn && isReachable<BalancerFacts>(facts) && hasPool(facts, change) ? [name] : [];
  });

const hasPool = (facts: BalancerFacts, change: Change): boolean =>
  isCertain(() =>
    stayingMasters(change).some((host) => apiLines(facts.config, identityAtBalancer(facts, host, change)).length > 0),
  );

/**
 * Load balancer → the kept copy which proves that a run of ours took this host out. Every run keeps copies, so the line
 * in a copy is not enough: the journal must show that this run retired the host.
 */
export function copiesOfTakenOut(undeclared: UndeclaredHost, world: World, change: Change): Record<string, string> {
  const words = new Set([undeclared.name, ...undeclared.addresses].map(canonicalAddress));
  const names = [undeclared.name, ...undeclared.sightings.flatMap(({ name }) => name ?? [])];
  const hasLeft = ({ left = [] }: KeptFile) =>
    left.some((retired) => names.some((name) => mayBeSameHost(retired, name)));
  const created = nodeOf(undeclared, world)?.created ?? 0;
  // a master that was set up after that copy was kept has not been taken out since
  const hasIt = (file: KeptFile) =>
    created <= file.at &&
    hasLeft(file) &&
    isCertain(() =>
      serverEntries(new HaproxyConfig([file])).some((entry) => words.has(canonicalAddress(addressPart(entry.address)))),
    );
  return Object.fromEntries(
    poolsWithout(undeclared, world, change).flatMap((name) => {
      const copy = (world.undeclared?.kept[name] ?? []).find(hasIt);
      return copy === undefined ? [] : [[name, copy.path]];
    }),
  );
}

export const nodeOf = ({ name }: UndeclaredHost, world: World): ClusterNode | undefined =>
  isReachable(world.cluster) ? world.cluster.nodes.find((node) => node.name === name) : undefined;

/** etcd has no member of it, and had one: masters without etcd exist. */
export const hasLostMember = ({ sightings }: UndeclaredHost, host: MasterFacts): boolean =>
  !sightings.some(({ place }) => place === "member") && (host.etcdData || host.disabledPods.includes(etcdPod.manifest));

/**
 * A run of ours took it out of a pool, or its API is disabled and it is missing from another place too. A cordoned
 * Node, a disabled server or a silent API alone may be an administrator's doing.
 */
export function isRetirementBegun(
  undeclared: UndeclaredHost,
  host: MasterFacts,
  world: World,
  change: Change,
): boolean {
  if (Object.keys(copiesOfTakenOut(undeclared, world, change)).length > 0) return true;
  const hasNode = undeclared.sightings.some(({ place }) => place === "node");
  const hasPools = Object.values(change.settings.loadBalancers).some(({ kind }) => kind === "haproxy");
  const left =
    hasLostMember(undeclared, host) ||
    !hasNode ||
    (hasPools ? poolsWithout(undeclared, world, change).length > 0 : nodeOf(undeclared, world)?.unschedulable === true);
  return isApiDisabled(host) && left;
}

const isCertain = (ask: () => boolean): boolean => undefinedIfRefused(ask) ?? false;
