/** Checks masters that appear in the cluster but are not declared in the configuration. */
import { masterPaths, nodeServiceUnits } from "../../cluster/paths.ts";
import { allWithRole, isLeaving, retiredMasters, returningMasters } from "../../engine/model/change-hosts.ts";
import type { PreflightResult, PreflightCheck } from "../../engine/model/check-result.ts";
import type { Change, World } from "../../engine/model/world.ts";
import { canonicalAddress } from "../../formats/addresses.ts";
import type { HostAddresses } from "../../formats/facts.ts";
import { escapeControls } from "../../formats/text/quote.ts";
import { Refusal } from "../../formats/text/refusal.ts";
import { type UndeclaredHost, describeSightings } from "./undeclared/hosts.ts";
import {
  type UndeclaredVerdict,
  firstAddressOf,
  isActiveInCluster,
  isListedAsMaster,
  classifyUndeclared,
  undeclaredHosts,
} from "./undeclared/verdicts.ts";

/**
 * In the first run, an undeclared master is refused, reported in a note, or retired. Later runs only add a note,
 * because the Pulumi state may be outdated, and a retirement that it does not record cannot be finished. A retired
 * master that reappears also gets a note. An undeclared etcd member is always refused, here or by `checkMembers`.
 */
export const checkUndeclaredMasters: PreflightCheck = (world, change, before) => {
  if (before !== undefined) return checkUnknownMasters(world, change, before);
  const verdicts = classifyUndeclared(world, change);
  const isPlanned = ({ host }: UndeclaredVerdict): boolean => isLeaving(host.name, change);
  const unplannedRefusals = verdicts
    .filter((verdict) => verdict.outcome === "leaves" && !isPlanned(verdict))
    .map(({ host, text }) => {
      const outcome = `${text}; that was not so a moment ago, and it is not in this plan: run this again`;
      return new Refusal("retirement-unplanned", outcome, { about: host.name });
    });
  return {
    refusals: [...verdicts.flatMap(({ refusal }) => refusal ?? []), ...unplannedRefusals],
    notes: verdicts
      .filter((verdict) => verdict.outcome === "told" || (verdict.outcome === "leaves" && isPlanned(verdict)))
      .map(({ text }) => text),
  };
};

/** Returns the ids of the etcd members that `checkUndeclaredMasters` refuses, so that other checks skip them. */
export const refusedMemberIds = (world: World, change: Change, before: HostAddresses | undefined): Set<string> => {
  const refusedHosts =
    before === undefined
      ? classifyUndeclared(world, change)
          .filter(({ outcome }) => outcome === "refused")
          .map(({ host }) => host)
      : unknownMasters(world, change, before).filter((host) => retiredNameOf(host, change) !== undefined);
  return new Set(refusedHosts.flatMap(memberIdsOf));
};

const memberIdsOf = ({ sightings }: UndeclaredHost): string[] =>
  sightings.filter(({ place }) => place === "member").map(({ detail }) => detail);

/** Returns the etcd member ids of the unreachable undeclared masters. Acknowledging `host-gone` would remove them. */
export const unreachableMemberIds = (world: World, change: Change, before: HostAddresses | undefined): string[] =>
  (before === undefined ? classifyUndeclared(world, change) : [])
    .filter(({ refusal }) => refusal?.code === "undeclared-unreachable")
    .flatMap(({ host }) => memberIdsOf(host));

/** Finds masters that neither the configuration nor the Pulumi state lists, and retired masters that have reappeared. */
const unknownMasters = (world: World, change: Change, before: HostAddresses): UndeclaredHost[] =>
  undeclaredHosts(world, change, { ...before, ...allWithRole(change, "master"), ...returningMasters(change) }).filter(
    (host) => isListedAsMaster(host) || (retiredNameOf(host, change) !== undefined && isActiveInCluster(host)),
  );

const isEtcdMember = ({ sightings }: UndeclaredHost): boolean => sightings.some(({ place }) => place === "member");

const retiredNameOf = ({ name, addresses }: UndeclaredHost, change: Change): string | undefined =>
  Object.entries(retiredMasters(change)).find(([retiredName, address]) =>
    name === "" ? addresses.includes(canonicalAddress(address)) : retiredName === name,
  )?.[0];

function checkUnknownMasters(world: World, change: Change, before: HostAddresses): Partial<PreflightResult> {
  const refusals: Refusal[] = [];
  const notes: string[] = [];
  for (const host of unknownMasters(world, change, before)) {
    const name = retiredNameOf(host, change);
    if (name === undefined) {
      if (isActiveInCluster(host)) notes.push(unknownMasterNote(host));
      continue;
    }
    const text = describeReappearance(host, name, change);
    const refusalSubject = [host.name, ...host.addresses].join(" ");
    if (isEtcdMember(host)) refusals.push(new Refusal("retired-master-active", text, { about: refusalSubject }));
    else notes.push(text);
  }
  return { refusals, notes };
}

const unknownMasterNote = (host: UndeclaredHost): string =>
  `${escapeControls(host.name === "" ? firstAddressOf(host) : `${host.name} (${firstAddressOf(host)})`)} is a master, in ${describeSightings(host.sightings)}, and neither the configuration nor this state knows it. ` +
  "If a run with another state began to retire it: `pulumi destroy` forgets this state and touches no host, and the next `pulumi up` adopts the cluster and finishes that (docs/how-to/recover-from-an-interrupted-run.md#the-state-is-old)";

function describeReappearance(undeclared: UndeclaredHost, name: string, change: Change): string {
  const address = undeclared.addresses[0] ?? retiredMasters(change)[name] ?? name;
  const host = `${name} (${address})`;
  if (isEtcdMember(undeclared)) {
    const places = describeSightings(
      undeclared.sightings.filter(({ place }) => place === "member" || place === "node"),
    );
    return `${host} left, and is a master of the cluster again, in ${places}: declare it, as \`${name}: { address: ${address} }\` below openshift-masters:masters`;
  }
  if (!isActiveInCluster(undeclared))
    return `${host} left, and is named again in ${describeSightings(undeclared.sightings)}; nothing is done about that: take it out there, or, if it is a master again, declare it`;
  return (
    `${host} left, and is in ${describeSightings(undeclared.sightings)} again; nothing is done about that. If it was set up anew as a master, declare it. If the old machine was switched on, its API acts on what it ` +
    `was configured for: there move apiserver.yaml, controller.yaml and etcd.yaml out of ${masterPaths.pods}, wait until their ports are closed, and \`systemctl disable --now\` ` +
    `${nodeServiceUnits.join(" or ")}; then \`oc delete node ${name}\` (docs/how-to/finish-a-retirement.md#start-a-retired-host)`
  );
}
