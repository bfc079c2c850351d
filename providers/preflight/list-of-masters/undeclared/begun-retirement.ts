/** Whether the retirement of a master that nobody declares has begun: by what cannot come of an administrator's maintenance. */
import type { KeptFile } from "../../../change/undeclared-facts.ts";
import type { Change, World } from "../../../change/world.ts";
import type { ClusterNode } from "../../../openshift/cluster/facts.ts";
import { HaproxyConfig } from "../../../openshift/haproxy/config.ts";
import { serverEntries } from "../../../openshift/haproxy/edit.ts";
import type { BalancerFacts } from "../../../openshift/haproxy/facts.ts";
import { addressPart } from "../../../openshift/haproxy/servers.ts";
import { apiLines, identityAtBalancer } from "../../../openshift/haproxy/switch.ts";
import { canonicalAddress, mayBeSameHost } from "../../../openshift/host/addresses.ts";
import { isReachable, typedEntries } from "../../../openshift/host/facts.ts";
import { withRole } from "../../../openshift/host/roles.ts";
import type { MasterFacts } from "../../../openshift/master/facts.ts";
import { Refusal } from "../../../text/refusal.ts";
import type { UndeclaredHost } from "./hosts.ts";

/** Its API's manifest lies in `disabled/`: the first thing on the host itself that a retirement does. */
export const isApiDisabled = ({ pods, disabledPods }: MasterFacts): boolean =>
  !pods.includes("apiserver.yaml") && disabledPods.includes("apiserver.yaml");

/** haproxies whose pool of the API has no line of it. */
export const poolsWithout = ({ sightings }: UndeclaredHost, world: World, change: Change): string[] =>
  typedEntries(world.balancers).flatMap(([name, facts]) => {
    const isIn = sightings.some(({ place, at }) => place === "server" && at === name);
    return !isIn && isReachable<BalancerFacts>(facts) && hasPool(facts, change) ? [name] : [];
  });

const hasPool = (facts: BalancerFacts, change: Change): boolean =>
  isCertain(() =>
    Object.keys(withRole(change.stays, "master")).some(
      (host) => apiLines(facts.config, identityAtBalancer(facts, host, change)).length > 0,
    ),
  );

/**
 * Of those pools, each out of which a run of ours took it: load balancer → the kept file that has its line. That the line stood there says little, since every run keeps such
 * copies: that very run must have retired it.
 */
export function copiesOfTakenOut(undeclared: UndeclaredHost, world: World, change: Change): Record<string, string> {
  const own = new Set([undeclared.name, ...undeclared.addresses].map(canonicalAddress));
  const names = [undeclared.name, ...undeclared.sightings.flatMap(({ name }) => name ?? [])];
  const hasLeft = ({ left = [] }: KeptFile) => left.some((one) => names.some((name) => mayBeSameHost(one, name)));
  const created = nodeOf(undeclared, world)?.created ?? 0;
  // a master that was set up after that copy was kept has not been taken out since
  const hasIt = (file: KeptFile) =>
    created <= file.at &&
    hasLeft(file) &&
    isCertain(() =>
      serverEntries(new HaproxyConfig([file])).some((one) => own.has(canonicalAddress(addressPart(one.address)))),
    );
  return Object.fromEntries(
    poolsWithout(undeclared, world, change).flatMap((name) => {
      const copy = (world.undeclared?.kept[name] ?? []).find(hasIt);
      return copy === undefined ? [] : [[name, copy.path]];
    }),
  );
}

export const nodeOf = ({ name }: UndeclaredHost, world: World): ClusterNode | undefined =>
  isReachable(world.cluster) ? world.cluster.nodes.find((one) => one.name === name) : undefined;

/** etcd has no member of it, and had one: masters without etcd exist. */
export const hasLostMember = ({ sightings }: UndeclaredHost, host: MasterFacts): boolean =>
  !sightings.some(({ place }) => place === "member") && (host.etcdData || host.disabledPods.includes("etcd.yaml"));

/**
 * Only what nobody does to a master that is to stay: a run of ours took it out of a pool; or its API is off and it has left another place too. A Node that is cordoned,
 * a server that is disabled, an API that does not answer are an administrator's own affair.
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

function isCertain(ask: () => boolean): boolean {
  try {
    return ask();
  } catch (error) {
    if (error instanceof Refusal) return false;
    throw error;
  }
}
