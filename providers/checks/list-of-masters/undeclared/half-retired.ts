/** Detects whether an undeclared master is half retired. Signs that ordinary maintenance could cause are not enough. */
import type { BalancerFacts } from "../../../cluster/haproxy/facts.ts";
import type { FileCopy } from "../../../cluster/host/kept-copies.ts";
import { type MasterFacts, isManifestDisabled } from "../../../cluster/master/facts.ts";
import { apiPod, etcdPod } from "../../../cluster/paths.ts";
import { stayingMasters } from "../../../engine/model/change-hosts.ts";
import { identityAtBalancer, haproxyNames, isApiBalancer } from "../../../engine/model/pools.ts";
import { type Change, type World, observedNode } from "../../../engine/model/world.ts";
import { isAddressOf, mayBeSameHost } from "../../../formats/addresses.ts";
import { ifKnown, isReachable } from "../../../formats/facts.ts";
import { HaproxyConfig } from "../../../formats/haproxy/config.ts";
import { apiLines, serverEntries } from "../../../formats/haproxy/edit.ts";
import { addressPart } from "../../../formats/haproxy/servers.ts";
import { undefinedIfRefused } from "../../../formats/text/refusal.ts";
import { type UndeclaredHost, isSeenIn } from "./hosts.ts";

/** Checks whether the API's manifest is in `disabled/`. A retirement moves it there early in its work on the host. */
export const isApiDisabled = (facts: MasterFacts): boolean => isManifestDisabled(facts, apiPod.manifest);

export const balancersLackingHost = ({ sightings }: UndeclaredHost, world: World, change: Change): string[] =>
  Object.entries(world.balancers).flatMap(([name, facts]) => {
    const isListed = sightings.some(({ place, source: at }) => place === "server" && at === name);
    return !isListed && isReachable<BalancerFacts>(facts) && hasApiPool(facts, change) ? [name] : [];
  });

const hasApiPool = (facts: BalancerFacts, change: Change): boolean =>
  falseIfRefused(() =>
    stayingMasters(change).some((host) => apiLines(facts.config, identityAtBalancer(facts, host, change)).length > 0),
  );

/**
 * For each load balancer, finds a backup of its configuration that was saved when this program removed the host. Every
 * run saves backups, so a server line in a backup is not enough: that run must also have retired the host.
 */
export function findRemovalEvidence(undeclared: UndeclaredHost, world: World, change: Change): Record<string, string> {
  const names = [undeclared.name, ...undeclared.sightings.flatMap(({ name }) => name ?? [])];
  const isFromRetirement = ({ left = [] }: FileCopy) =>
    left.some((retired) => names.some((name) => mayBeSameHost(retired, name)));
  const nodeCreatedAt = observedNode(undeclared.name, world)?.created ?? 0;
  // A backup copy that is older than the Node concerns an earlier master with that name, so it is ignored.
  const isRemovalEvidence = (file: FileCopy) =>
    nodeCreatedAt <= file.at &&
    isFromRetirement(file) &&
    falseIfRefused(() =>
      serverEntries(new HaproxyConfig([file])).some((entry) => isAddressOf(undeclared, addressPart(entry.address))),
    );
  return Object.fromEntries(
    balancersLackingHost(undeclared, world, change).flatMap((name) => {
      const backup = ifKnown(world.undeclared?.kept[name])?.find(isRemovalEvidence);
      return backup === undefined ? [] : [[name, backup.path]];
    }),
  );
}

/** Checks that the host has no etcd member but once had one. Some masters never run etcd. */
export const hasLostMember = (undeclared: UndeclaredHost, host: MasterFacts): boolean =>
  !isSeenIn(undeclared, "member") && (host.etcdData || host.disabledPods.includes(etcdPod.manifest));

/** A cordon, a disabled haproxy server or a stopped API alone is not enough, since an administrator may have done it. */
export function isRetirementBegun(
  undeclared: UndeclaredHost,
  host: MasterFacts,
  world: World,
  change: Change,
): boolean {
  if (Object.keys(findRemovalEvidence(undeclared, world, change)).length > 0) return true;
  const hasPools = haproxyNames(change).some((name) => isApiBalancer(name, world, change));
  const hasSecondSign =
    hasLostMember(undeclared, host) ||
    !isSeenIn(undeclared, "node") ||
    (hasPools
      ? balancersLackingHost(undeclared, world, change).length > 0
      : observedNode(undeclared.name, world)?.unschedulable === true);
  return isApiDisabled(host) && hasSecondSign;
}

const falseIfRefused = (test: () => boolean): boolean => undefinedIfRefused(test) ?? false;
