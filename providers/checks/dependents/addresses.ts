/** Finds the floating addresses that a leaving host holds or could take, and the API's URLs that lead only to it. */
import { claimedAddresses, disableKeepalivedCommand } from "../../cluster/host/keepalived.ts";
import { leavesAs, leavingMasters, returningMasters, staysAs } from "../../engine/model/change-hosts.ts";
import type { PreflightCheck } from "../../engine/model/check-result.ts";
import type { Dependent, Dependents } from "../../engine/model/dependent.ts";
import { identityOf } from "../../engine/model/identity.ts";
import type { Change, World } from "../../engine/model/world.ts";
import { addressMatcher, hostApiPort, isAddressOf } from "../../formats/addresses.ts";
import { ifReachable } from "../../formats/facts.ts";
import { quote } from "../../formats/text/quote.ts";
import { type ApiRoute, apiRoutes } from "../leftovers/api-url.ts";

const isAmong = (addresses: readonly string[], address: string): boolean =>
  isAddressOf({ name: "", addresses }, address);

const holds = (name: string, address: string, { hosts }: World): boolean =>
  isAmong(ifReachable(hosts[name])?.identity.addresses ?? [], address);

const claimedBy = (name: string, { hosts }: World): readonly string[] =>
  claimedAddresses(ifReachable(hosts[name])?.keepalived);

const staysBalancer = (name: string, { settings }: Change): boolean => Object.hasOwn(settings.loadBalancers, name);

/** A leaving master stops answering on a port, unless that port belongs to a haproxy that stays declared. */
const stopsServing = (name: string, { port }: ApiRoute, change: Change): boolean =>
  leavesAs(name, change, "master") && (!staysBalancer(name, change) || port === hostApiPort(identityOf(name, change)));

const urlsOf = (routes: readonly ApiRoute[]): string => [...new Set(routes.map(({ url }) => url))].join(" and ");

export function findSharedAddresses(name: string, world: World, change: Change): Partial<Dependents> {
  const claimed = claimedBy(name, world);
  const isOwn = addressMatcher(identityOf(name, change));
  const routes = leavesAs(name, change, "master")
    ? apiRoutes(world, change).filter((route) => stopsServing(name, route, change) && !isOwn(route.host))
    : [];
  // With direct routing or anycast, all masters have the address at once.
  const isOnRemaining = (address: string): boolean =>
    Object.keys(world.hosts).some((other) => staysAs(other, change, "master") && holds(other, address, world));
  // The search for leftovers reports a kubeconfig that leads to the host's own address.
  const others = routes.flatMap(({ addresses = [], isInKubeconfig }) =>
    addresses.filter((address) =>
      isOwn(address) ? !isInKubeconfig : holds(name, address, world) && !isOnRemaining(address),
    ),
  );
  const addresses = new Set([...claimed, ...others.filter((address) => !isAmong(claimed, address))]);
  return { found: [...addresses].map((address) => dependentAt(address, name, routes, world, change)) };
}

/** @param routes the API's URLs that this host will no longer serve */
function dependentAt(
  address: string,
  name: string,
  routes: readonly ApiRoute[],
  world: World,
  change: Change,
): Dependent {
  const has = (host: string, ip: string): boolean =>
    holds(host, ip, world) || isAddressOf(identityOf(host, change), ip);
  const isFloating = isAmong(claimedBy(name, world), address);
  const affected = routes.filter(({ addresses }) => (addresses ? isAmong(addresses, address) : isFloating));
  const advice = isFloating
    ? keepalivedAdvice(address, name, world, change)
    : `Point ${urlsOf(affected)} to the remaining masters instead of ${address}. If that is a floating address, move it to a remaining master, and keep it from returning. With keepalived, run \`${disableKeepalivedCommand}\` on ${name}.`;
  const relation = has(name, address)
    ? `holds the ${isFloating ? "floating " : ""}address ${address}`
    : `is a keepalived standby, and could take the floating address ${address}`;
  if (affected.length === 0 && staysBalancer(name, change))
    return { relation: `${relation}. Its keepalived and haproxy keep running` };
  const lost = affected.filter((route) =>
    (route.addresses ?? []).every((ip) =>
      leavingMasters(change).some((host) => has(host, ip) && stopsServing(host, route, change)),
    ),
  );
  const manualStep = `${advice} Do this before the retirement, so that clients of ${address} reach a remaining host.`;
  if (lost.length === 0 || !has(name, address)) return { relation, manualStep };
  const resolved = lost.filter(({ addresses }) => addresses !== undefined);
  return {
    relation:
      resolved.length > 0
        ? `${relation}, and ${urlsOf(resolved)} would lead to no API server`
        : `${relation}, which may be the only address of ${urlsOf(lost)}. No remaining host could resolve that name`,
    manualStep,
    loss: {
      code: "api-address-held",
      risk: `address-lost:${name}`,
      remedy: advice,
      action: isFloating ? { do: "release-address", hosts: [name] } : { do: "manual" },
    },
  };
}

function keepalivedAdvice(address: string, name: string, world: World, change: Change): string {
  const disable = `run \`${disableKeepalivedCommand}\``;
  if (!holds(name, address, world)) return `On ${name}, ${disable}.`;
  const standbys = Object.keys(world.hosts).filter(
    (other) =>
      other !== name &&
      ifReachable(world.hosts[other])?.keepalived?.active &&
      isAmong(claimedBy(other, world), address),
  );
  const successors = standbys.filter((other) => !leavesAs(other, change, "master", "node"));
  const inOrder = [...standbys.filter((other) => !successors.includes(other)), name];
  return [
    ...(successors.length > 0
      ? []
      : [`First make sure that keepalived runs with ${address} on a remaining host, because no standby was found.`]),
    `On ${inOrder.join(" and then on ")}, ${disable}.`,
    `Then check that \`ip -o address show to ${quote(address)}\` prints the address on ${successors.join(" or ") || "the remaining host"}.`,
  ].join(" ");
}

/** keepalived is disabled manually for a retirement, so a restore does not start it. */
export const checkReturningKeepalived: PreflightCheck = (world, change) => ({
  left: Object.keys(returningMasters(change)).flatMap((name) => {
    const keepalived = ifReachable(world.hosts[name])?.keepalived;
    return keepalived?.active === false
      ? `keepalived is stopped on ${name}. If the host should be able to take ${keepalived.addresses.join(", ")} again, first add it to any unicast_peer list of its peers, and reload them. After the restore, run \`systemctl enable keepalived && systemctl start keepalived\` on ${name}.`
      : [];
  }),
});
