/** Masters that the cluster names and nobody declares. */
import type { Judgement, PreflightCheck } from "../../change/judgement.ts";
import type { Change, World } from "../../change/world.ts";
import { canonicalAddress } from "../../openshift/host/addresses.ts";
import { type HostAddresses, typedEntries } from "../../openshift/host/facts.ts";
import { masterPaths, nodeServiceUnits } from "../../openshift/host/paths.ts";
import { allWithRole } from "../../openshift/host/roles.ts";
import { escapeControls } from "../../text/quote.ts";
import { Refusal } from "../../text/refusal.ts";
import { type UndeclaredHost, sightingsInWords } from "./undeclared/hosts.ts";
import {
  type UndeclaredVerdict,
  firstAddressOf,
  isAtWork,
  isNamedMaster,
  judgeUndeclared,
  undeclaredHosts,
} from "./undeclared/verdicts.ts";

/**
 * At adoption each is refused, told, or leaves. A state that knows the cluster and not this master is older than it, or lost it: that state cannot finish what another one
 * began, so that is only told, with what can. Whoever left and is named again is told too, and never touched; a member of etcd that nobody declares is refused.
 */
export const checkUndeclaredMasters: PreflightCheck = (world, change, before) => {
  if (before !== undefined) return judgeUnknownToState(world, change, before);
  const all = judgeUndeclared(world, change);
  const isPlanned = ({ undeclared }: UndeclaredVerdict): boolean => undeclared.name in change.leaves;
  const late = all
    .filter((one) => one.says === "leaves" && !isPlanned(one))
    .map(
      ({ undeclared, text }) =>
        new Refusal(
          "retirement-unplanned",
          `${text}; that was not so a moment ago, and it is not in this plan: run this again`,
          { about: undeclared.name },
        ),
    );
  return {
    refusals: [...all.flatMap(({ refusal }) => refusal ?? []), ...late],
    notes: all
      .filter((one) => one.says === "told" || (one.says === "leaves" && isPlanned(one)))
      .map(({ text }) => text),
  };
};

/** Ids of the members that are told of there already. */
export const membersToldOf = (world: World, change: Change, before: HostAddresses | undefined): Set<string> => {
  const told =
    before === undefined
      ? judgeUndeclared(world, change)
          .filter(({ says }) => says === "refused")
          .map(({ undeclared: one }) => one)
      : unknownMasters(world, change, before).filter((one) => retiredNameOf(one, change) !== undefined);
  return new Set(
    told.flatMap(({ sightings }) => sightings.filter(({ place }) => place === "member").map(({ detail }) => detail)),
  );
};

/** Named as masters by the cluster, and by neither the configuration nor the state; those that left, also by etcd alone. */
const unknownMasters = (world: World, change: Change, before: HostAddresses): UndeclaredHost[] =>
  undeclaredHosts(world, change, { ...before, ...allWithRole(change, "master") }).filter(
    (one) => isNamedMaster(one) || (retiredNameOf(one, change) !== undefined && isAtWork(one)),
  );

const isEtcdMember = ({ sightings }: UndeclaredHost): boolean => sightings.some(({ place }) => place === "member");

/** The name under which it left; where only its address is seen, by that. */
const retiredNameOf = ({ name, addresses }: UndeclaredHost, { retired = {} }: Change): string | undefined =>
  name === ""
    ? typedEntries(retired).find(([, address]) => addresses.includes(canonicalAddress(address)))?.[0]
    : typedEntries(retired).find(([one]) => one === name)?.[0];

/** @param before the masters of the last `up` */
function judgeUnknownToState(
  world: World,
  change: Change,
  before: HostAddresses,
): Required<Pick<Judgement, "refusals" | "notes">> {
  const refusals: Refusal[] = [];
  const notes: string[] = [];
  for (const one of unknownMasters(world, change, before)) {
    const name = retiredNameOf(one, change);
    if (name === undefined) {
      if (isAtWork(one)) notes.push(neverKnownNote(one));
    } else if (isEtcdMember(one))
      refusals.push(
        new Refusal("master-again", namedAgainText(one, name, change), {
          about: [one.name, ...one.addresses].join(" "),
        }),
      );
    else notes.push(namedAgainText(one, name, change));
  }
  return { refusals, notes };
}

const neverKnownNote = (one: UndeclaredHost): string =>
  `${escapeControls(one.name === "" ? firstAddressOf(one) : `${one.name} (${firstAddressOf(one)})`)} is a master, in ${sightingsInWords(one.sightings)}, and neither the configuration nor this state knows it. ` +
  "If a run with another state began to retire it: `pulumi destroy` forgets this state and touches no host, and the next `pulumi up` adopts the cluster and finishes that (docs/resume.md#the-state-is-old)";

/** Of a master that left: nothing is done about it, and what a person can do depends on where it is named. */
function namedAgainText(one: UndeclaredHost, name: string, { retired = {} }: Change): string {
  const address = one.addresses[0] ?? retired[name] ?? name;
  const host = `${name} (${address})`;
  if (isEtcdMember(one)) {
    const places = sightingsInWords(one.sightings.filter(({ place }) => place === "member" || place === "node"));
    return `${host} left, and is a master of the cluster again, in ${places}: declare it, as \`${name}: { address: ${address} }\` below openshift-masters:masters`;
  }
  if (!isAtWork(one))
    return `${host} left, and is named again in ${sightingsInWords(one.sightings)}; nothing is done about that: take it out there, or, if it is a master again, declare it`;
  return (
    `${host} left, and is in ${sightingsInWords(one.sightings)} again; nothing is done about that. If it was set up anew as a master, declare it. If the old machine was switched on, its API acts on what it ` +
    `was configured for: there move apiserver.yaml, controller.yaml and etcd.yaml out of ${masterPaths.pods}, wait until their ports are closed, and \`systemctl disable --now\` ` +
    `${nodeServiceUnits.join(" or ")}; then \`oc delete node ${name}\` (docs/retired-host.md#when-it-comes-back)`
  );
}
