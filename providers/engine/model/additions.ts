/**
 * A new master is a returning host until MasterAddition has built it, and an adopted master for the resources after
 * that. This file has both views, and what the new master takes from the others.
 */
import type { MasterFacts } from "../../cluster/master/facts.ts";
import type { Derivation } from "../../cluster/new-master/files.ts";
import { isIpLiteral } from "../../formats/addresses.ts";
import { filterKeys, mapValues } from "../../formats/collections.ts";
import { ifReachable } from "../../formats/facts.ts";
import { hasRole } from "../../formats/roles.ts";
import { withAdoptions, withLeaving, withStaying } from "./change-edits.ts";
import { adoptedMasters, allWithRole, leavingHosts, newMasters, returningHosts, stayingHosts } from "./change-hosts.ts";
import { identityOf } from "./identity.ts";
import { afterReturn } from "./returns.ts";
import { type Change, type World, observedNode } from "./world.ts";

/** Returns the new master whose own host may still need steps. A run builds at most one. */
export const masterToBuild = (change: Change): string | undefined =>
  newMasters(change).find((name) => name in returningHosts(change));

/** Returns the change as the resources after MasterAddition see it. */
export function asAdopted(change: Change): Change {
  const name = masterToBuild(change);
  if (name === undefined) return change;
  const adoptions = mapValues(change.hosts, ({ operations }) => operations?.adoption);
  return withAdoptions(afterReturn(change), { ...adoptions, [name]: { after: "addition" } });
}

/** Returns the change as MasterAddition plans it: the leaving masters are still in service. */
export const beforeRetirements = (change: Change): Change =>
  withStaying(withLeaving(change, {}), { ...stayingHosts(change), ...leavingHosts(change) });

/** Returns the facts of the masters that are in service, the leaving ones last. */
export const mastersInService = ({ hosts }: World, change: Change): Record<string, MasterFacts> =>
  mapValues(allWithRole(change, "master"), (_address, name) => {
    const facts = ifReachable(hosts[name]);
    return facts?.files.masterConfig && !adoptedMasters(change).includes(name) ? facts : undefined;
  });

/** Returns the master from whose files the new one is built. It has an etcd member if the new one gets one. */
export function siblingOf(name: string, world: World, change: Change): [name: string, MasterFacts] | undefined {
  const hasEtcd = hasRole(returningHosts(change), name, "etcd");
  const possible = Object.entries(mastersInService(world, change)).filter(
    ([other]) => !hasEtcd || other in allWithRole(change, "etcd"),
  );
  return possible.find(([, { readiness, etcd }]) => readiness.ready && (!hasEtcd || etcd?.healthy)) ?? possible[0];
}

/** Returns undefined if the new machine or every possible sibling is unreachable. */
export function derivationOf(name: string, world: World, change: Change): Derivation | undefined {
  const [own, [sibling, facts]] = [ifReachable(world.hosts[name])?.identity, siblingOf(name, world, change) ?? []];
  if (own === undefined || sibling === undefined || facts === undefined) return undefined;
  const [address = ""] = identityOf(name, change).addresses;
  const [declaredAddress = ""] = identityOf(sibling, change).addresses;
  const pairs = [
    [facts.identity.fullName?.includes(".") ? facts.identity.fullName : "", own.fullName ?? name],
    [sibling, name],
    [facts.identity.hostname, own.hostname],
    [declaredAddress, isIpLiteral(declaredAddress) ? address : name],
    [observedNode(sibling, world)?.address, address],
  ].flatMap(([from = "", to = ""]) => (from === "" ? [] : [[from.toLowerCase(), to.toLowerCase()] as const]));
  const renames = Object.fromEntries(pairs.toReversed());
  // Every host has the address of docker's bridge, and any may get a floating one.
  const others = Object.values(filterKeys(world.hosts, (host) => host !== sibling));
  const sharedAddresses = [
    ...others.flatMap((other) => ifReachable(other)?.identity.addresses ?? []),
    ...(facts.keepalived?.addresses ?? []),
  ];
  return {
    sibling,
    renames,
    otherAddresses: (facts.identity.addresses ?? []).filter(
      (each) => !(each in renames) && !sharedAddresses.includes(each),
    ),
    hasEtcd: hasRole(returningHosts(change), name, "etcd"),
    masterCount: Object.keys(allWithRole(change, "master")).length + 1,
  };
}

/** Splits the names in the sibling's serving certificate, other than its own, by whether another master has them too. */
export function apiNamesOf({ sibling, renames }: Derivation, world: World, change: Change) {
  const namesByMaster = mapValues(mastersInService(world, change), ({ certificates }) =>
    certificates.flatMap(({ names = [] }) => names),
  );
  const ofOthers = Object.entries(namesByMaster).flatMap(([master, names]) => (master === sibling ? [] : names));
  const ownNames = Object.keys(namesByMaster).flatMap((master) => [master, ...identityOf(master, change).addresses]);
  const names = [...new Set(namesByMaster[sibling])].filter((each) => !(each in renames) && !ownNames.includes(each));
  const isShared = (each: string): boolean => ofOthers.length === 0 || ofOthers.includes(each);
  return { shared: names.filter(isShared), perHost: names.filter((each) => !isShared(each)) };
}
