/**
 * Decides what the first run does with a master that appears in the cluster but is not declared.
 * - If it works or may work, the run is refused. A master that was omitted by mistake is never retired.
 * - If its retirement has begun, it leaves in this change, and the usual planners finish the retirement.
 * - If it is unreachable, the administrator decides by acknowledging `host-gone:<name>`.
 * - If it is being added or cannot be identified, the run is refused, unless the host is not active in the cluster.
 */
import { masterPaths } from "../../../cluster/paths.ts";
import { returningMasters, stayingAs } from "../../../engine/model/change-hosts.ts";
import { balancerWarning } from "../../../engine/model/declared-hosts.ts";
import { isTraceUnknown } from "../../../engine/model/foreign-machines.ts";
import { missingMasters } from "../../../engine/model/inventory.ts";
import { stayingEtcd } from "../../../engine/model/members.ts";
import type { Change, World } from "../../../engine/model/world.ts";
import { canonicalAddress } from "../../../formats/addresses.ts";
import { type HostAddresses, isReachable } from "../../../formats/facts.ts";
import { isAddress, isHostName } from "../../../formats/settings.ts";
import { escapeControls } from "../../../formats/text/quote.ts";
import type { RefusalCode } from "../../../formats/text/refusal-codes.ts";
import { Refusal } from "../../../formats/text/refusal.ts";
import {
  findRemovalEvidence,
  hasLostMember,
  isApiDisabled,
  isRetirementBegun,
  nodeOf,
  balancersLackingHost,
} from "./half-retired.ts";
import { type UndeclaredHost, findContradictions, groupSightingsByHost, describeSightings } from "./hosts.ts";
import { type SightingPlace, undeclaredSightings } from "./sightings.ts";

export interface UndeclaredVerdict {
  readonly host: UndeclaredHost;
  /** `leaves`: this change retires the host. `refused`: the run is refused. `told`: the host only gets a note. */
  readonly outcome: "leaves" | "refused" | "told";
  readonly text: string;
  readonly refusal?: Refusal;
}

/** Returns the hosts that the cluster refers to, except `knownHosts`, which must include all declared hosts. */
export const undeclaredHosts = (world: World, change: Change, knownHosts: HostAddresses): UndeclaredHost[] =>
  groupSightingsByHost(undeclaredSightings(world, change, knownHosts));

const declaredMasters = (change: Change): HostAddresses => ({
  ...stayingAs(change, "master"),
  ...returningMasters(change),
});

const isSeenIn = ({ sightings }: UndeclaredHost, ...places: readonly SightingPlace[]): boolean =>
  sightings.some(({ place }) => places.includes(place));

/** Checks whether anything lists the host as a master. Being an etcd member is not enough. */
export const isListedAsMaster = (host: UndeclaredHost): boolean =>
  isSeenIn(host, "node", "server", "endpoint", "masters");
export const isActiveInCluster = (host: UndeclaredHost): boolean => isSeenIn(host, "member", "node", "endpoint");

/** Checks whether the host's etcd member was removed while the APIs still list it as an etcd endpoint. */
export const isFormerMember = (host: UndeclaredHost): boolean =>
  isSeenIn(host, "client-url") && isSeenIn(host, "etcd", "initial-cluster") && !isSeenIn(host, "member", "new");

export const firstAddressOf = ({ addresses, name }: UndeclaredHost): string => addresses[0] ?? name;

/** Returns the undeclared masters that can be contacted, because they have a name and a single address. */
export const mastersToQuery = (world: World, change: Change): HostAddresses =>
  Object.fromEntries(
    undeclaredHosts(world, change, declaredMasters(change))
      .filter((host) => isListedAsMaster(host) && !isSeenIn(host, "new") && whyNotRetirable(host, change) === undefined)
      .map((host) => [host.name, firstAddressOf(host)]),
  );

export const halfRetiredHosts = (world: World, change: Change): HostAddresses =>
  Object.fromEntries(
    classifyUndeclared(world, change)
      .filter(({ outcome }) => outcome === "leaves")
      .map(({ host }) => [host.name, firstAddressOf(host)]),
  );

/** Decides what to do about each undeclared master. A host that is only an etcd member is left to `checkMembers`. */
export const classifyUndeclared = (world: World, change: Change): UndeclaredVerdict[] =>
  undeclaredHosts(world, change, declaredMasters(change)).flatMap((host) => classifyHost(host, world, change) ?? []);

function classifyHost(undeclared: UndeclaredHost, world: World, change: Change): UndeclaredVerdict | undefined {
  const isActive = isActiveInCluster(undeclared);
  const verdict = (outcome: "leaves" | "told", text: string): UndeclaredVerdict => ({
    host: undeclared,
    outcome,
    text,
  });
  const refuseIfActive = (code: RefusalCode, text: string, risks: readonly string[] = []): UndeclaredVerdict => {
    if (!isActive) return verdict("told", `${text}; it stays as it is`);
    const refusal = new Refusal(code, text, { about: describeHost(undeclared), risks });
    return { host: undeclared, outcome: "refused", text, refusal };
  };
  if (isSeenIn(undeclared, "new") && (isActive || isListedAsMaster(undeclared)))
    return refuseIfActive(
      "scale-up-unfinished",
      `${describeHost(undeclared)} is not declared and is being added, as ${describePlaces(undeclared, "new")} says, so its retirement is not begun (seen in ${describePlaces(undeclared)}): finish its scale-up and declare it, or take it out of that group`,
    );
  if (!isListedAsMaster(undeclared))
    return isActive || isSeenIn(undeclared, "new") ? undefined : verdict("told", staleReferenceNote(undeclared));
  if (isPoolEntryOfNonMaster(undeclared, change)) return undefined;
  const aliasCandidates = findAliasedMasters(undeclared, world, change);
  if (aliasCandidates.length > 0 && !change.settings.acknowledge.includes(`host-gone:${undeclared.name}`))
    return verdict(
      "told",
      `${describeHost(undeclared)} in ${describePlaces(undeclared)} has no address there, and may be ${aliasCandidates.join(" or ")}: give it an ansible_host, or declare the master by that name`,
    );
  const ambiguity = whyNotRetirable(undeclared, change);
  if (ambiguity !== undefined)
    return refuseIfActive(
      "undeclared-ambiguous",
      `${describeHost(undeclared)} is not declared, and which host it is cannot be told: ${ambiguity} (seen in ${describePlaces(undeclared)}): correct what is wrong there, or declare it`,
    );
  const host = world.hosts[undeclared.name] ?? world.undeclared?.hosts[undeclared.name];
  if (!isReachable(host)) {
    const reason = host?.unreachable ?? "it was not looked at";
    // The kubelet still reports to the cluster, so the machine is not gone.
    if (nodeOf(undeclared, world)?.ready === true)
      return refuseIfActive(
        "undeclared-running",
        `${describeHost(undeclared)} is not declared, cannot be reached (${reason}), and works: its Node is Ready. ${adviceToDeclare(undeclared)}; or, if it is to go now, make SSH to it work, ` +
          `or switch it off and wait until its Node is NotReady${balancerWarning(undeclared.name, change)}`,
      );
    const risk = `host-gone:${undeclared.name}`;
    if (change.settings.acknowledge.includes(risk))
      return verdict(
        "leaves",
        describeHalfRetired(undeclared, world, change, `cannot be reached (${reason}), as acknowledged`),
      );
    return refuseIfActive(
      "undeclared-unreachable",
      `${describeHost(undeclared)} is not declared, is named in ${describePlaces(undeclared)}, and cannot be reached (${reason}), so whether it works cannot be told: ${adviceToDeclare(undeclared)}; ` +
        `or, if it is dead or was being retired, acknowledge \`${risk}\`: then \`pulumi up\` takes out what is left of it`,
      [risk],
    );
  }
  if (areFactsComplete(world, change) && isRetirementBegun(undeclared, host, world, change))
    return verdict("leaves", describeHalfRetired(undeclared, world, change, "is half retired"));
  if (!isActive)
    return verdict(
      "told",
      `${staleReferenceNote(undeclared)}; nothing shows that this program or its API's manifest in disabled/ has begun to retire it`,
    );
  const maintenanceSigns = signsOfMaintenance(undeclared, world, change, isApiDisabled(host));
  // Do not advise declaring a master that has lost its etcd member, because the next run would refuse it.
  const advice =
    stayingEtcd(world, change) !== undefined && hasLostMember(undeclared, host)
      ? `etcd has no member of it, so it cannot be declared as it is: if it is to stay, add its member again, and declare it; if it is to go, move apiserver.yaml there from ${masterPaths.pods} to ${masterPaths.disabled}, and \`pulumi up\` takes out what is left of it`
      : adviceToDeclare(undeclared);
  return refuseIfActive(
    "master-undeclared",
    `${describeHost(undeclared)} is not declared and is a master: in ${describePlaces(undeclared)}${maintenanceSigns.length === 0 ? "" : `; but ${maintenanceSigns.join(", ")}, as after maintenance`}. ` +
      `${advice}. A master is never retired only because nobody declared it`,
  );
}

/** If an inventory entry has no address, returns the declared masters for which its name could be an alias. */
function findAliasedMasters({ addresses, sightings }: UndeclaredHost, { inventory }: World, change: Change): string[] {
  const isBareName = addresses.length === 0 && sightings.every(({ place }) => place === "masters" || place === "etcd");
  return isBareName && isReachable(inventory) ? missingMasters(inventory, change) : [];
}

/** Checks that the cluster, etcd and the inventory could all be read. Only then is a host's absence meaningful. */
const areFactsComplete = (world: World, change: Change): boolean =>
  !isTraceUnknown(world, change) && isReachable(world.inventory);

const describeHost = ({ name, addresses }: UndeclaredHost): string => {
  const label = escapeControls(name);
  return name === "" ? addresses.join(" or ") : addresses.length === 0 ? label : `${label} (${addresses.join(", ")})`;
};
const describePlaces = ({ sightings }: UndeclaredHost, onlyPlace?: SightingPlace): string =>
  describeSightings(sightings.filter(({ place }) => onlyPlace === undefined || place === onlyPlace));

const adviceToDeclare = (host: UndeclaredHost): string =>
  `declare it, as \`${host.name}: { address: ${firstAddressOf(host)} }\` below openshift-masters:masters, run \`pulumi up\`, and delete that line again if it is to go`;

const staleReferenceNote = (host: UndeclaredHost): string =>
  `${describeHost(host)} is not declared and is named in ${describePlaces(host)}, and neither etcd, nor a Node of a master, nor the kubernetes service has it: ${isFormerMember(host) && !isListedAsMaster(host) ? "adopting changes nothing; run `pulumi up` again afterwards, which shows what can be taken out" : "it stays as it is"}`;

/** Checks whether only a haproxy pool lists the host as a master, and the host is declared in another role. */
const isPoolEntryOfNonMaster = (host: UndeclaredHost, change: Change): boolean =>
  !isSeenIn(host, "member", "node", "endpoint", "masters") && findOtherRole(host, change) !== undefined;

function findOtherRole({ name, addresses }: UndeclaredHost, { settings }: Change): string | undefined {
  const otherHosts = [...Object.entries<object>(settings.loadBalancers), ...Object.entries<object>(settings.nodes)];
  const aliases = new Set([name, ...addresses].map(canonicalAddress));
  const bastion = settings.ssh.bastion?.host;
  if (bastion !== undefined && aliases.has(canonicalAddress(bastion))) return bastion;
  return otherHosts.find(
    ([other, entry]) =>
      aliases.has(other) || ("address" in entry && aliases.has(canonicalAddress(String(entry.address)))),
  )?.[0];
}

/** Checks whether the host is still an active master, but is declared only as a haproxy load balancer. */
function runsDeclaredBalancer(host: UndeclaredHost, { settings }: Change): boolean {
  const entry = settings.loadBalancers[host.name];
  if (entry?.kind !== "haproxy" || host.name in settings.nodes || !isActiveInCluster(host)) return false;
  return canonicalAddress(entry.address) === canonicalAddress(firstAddressOf(host));
}

function whyNotRetirable(host: UndeclaredHost, change: Change): string | undefined {
  const other = findOtherRole(host, change);
  if (other !== undefined && !runsDeclaredBalancer(host, change))
    return `${other} is declared, as no master, with its name or address`;
  const reasons = findContradictions(host).map((reason) => escapeControls(reason));
  if (reasons.length > 0) return reasons.join("; ");
  if (host.name === "") return "nothing names it";
  if (!isHostName(host.name) || !isAddress(firstAddressOf(host)))
    return "that is no host name as of RFC 1123, or no address";
  return isReservedAddress(firstAddressOf(host))
    ? `${firstAddressOf(host)} is no address of another machine`
    : undefined;
}

/** Loopback, unspecified, link-local and multicast addresses do not identify a machine. */
const isReservedAddress = (address: string): boolean =>
  /^(?:0|127|169\.254|22[4-9]|23\d|2[45]\d)\.|^0:0:0:0:0:(?:0|ffff):|^::ffff:|^fe[89ab][0-9a-f]:|^ff[0-9a-f]{2}:|^localhost(?:\.|$)/.test(
    canonicalAddress(address),
  );

/** Lists the signs that the host is out of service. Ordinary maintenance could cause each of them. */
function signsOfMaintenance(host: UndeclaredHost, world: World, change: Change, isApiOff: boolean): string[] {
  const pools = balancersLackingHost(host, world, change);
  return [
    ...(isSeenIn(host, "member") ? [] : ["etcd does not have it"]),
    ...(nodeOf(host, world)?.unschedulable === true ? ["its Node is unschedulable"] : []),
    ...(pools.length === 0 ? [] : [`the pool of ${pools.join(", ")} does not have it`]),
    ...(isApiOff ? ["its API's manifest is in disabled/"] : []),
  ];
}

function describeHalfRetired(undeclared: UndeclaredHost, world: World, change: Change, state: string): string {
  const evidence = findRemovalEvidence(undeclared, world, change);
  const pools = balancersLackingHost(undeclared, world, change).map((name) =>
    evidence[name] === undefined ? `the pool of ${name}` : `the pool of ${name} (${evidence[name]} still has its line)`,
  );
  const host = world.hosts[undeclared.name] ?? world.undeclared?.hosts[undeclared.name];
  const clearedPlaces = [
    ...(isSeenIn(undeclared, "member") ? [] : ["etcd"]),
    ...(isSeenIn(undeclared, "node") ? [] : ["the Nodes"]),
    ...pools,
    ...(isSeenIn(undeclared, "endpoint") ? [] : ["the kubernetes service"]),
    ...(isReachable(host) && isApiDisabled(host) ? ["its own static pods (apiserver.yaml is in disabled/)"] : []),
    ...(isSeenIn(undeclared, "masters", "etcd") ? [] : ["the inventory"]),
  ];
  return (
    `${describeHost(undeclared)} is not declared and ${state}: gone from ${clearedPlaces.length === 0 ? "nothing yet" : clearedPlaces.join(", ")}; still in ${describePlaces(undeclared)}. ` +
    "It leaves by this change, which does what is left"
  );
}
