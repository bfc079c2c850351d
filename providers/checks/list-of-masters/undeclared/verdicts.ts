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
import { type Change, type World, observedNode } from "../../../engine/model/world.ts";
import { canonicalAddress } from "../../../formats/addresses.ts";
import { type HostAddresses, describeUnreachable, hasAnswered, isReachable } from "../../../formats/facts.ts";
import { isAddress, isHostName } from "../../../formats/settings.ts";
import type { Explanation } from "../../../formats/text/explained-error.ts";
import { pulumiCli } from "../../../formats/text/own-command.ts";
import { escapeControls } from "../../../formats/text/quote.ts";
import type { RefusalCode } from "../../../formats/text/refusal-codes.ts";
import { type Remedy, Refusal } from "../../../formats/text/refusal.ts";
import { addMasterEntryAdvice, explanationAsNote, hostEntryYaml, noFactsReason } from "../advice.ts";
import {
  balancersLackingHost,
  findRemovalEvidence,
  hasLostMember,
  isApiDisabled,
  isRetirementBegun,
} from "./half-retired.ts";
import {
  type UndeclaredHost,
  describeSightings,
  findContradictions,
  groupSightingsByHost,
  isSeenIn,
  sightingListItems,
} from "./hosts.ts";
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
  const refuseIfActive = (code: RefusalCode, remedies: Remedy[], explanation: Explanation): UndeclaredVerdict => {
    if (!isActive) return verdict("told", `${explanationAsNote(explanation)} This run will not change that host.`);
    const refusal = new Refusal(code, explanation, { about: describeHost(undeclared), remedies });
    return { host: undeclared, outcome: "refused", text: refusal.message, refusal };
  };
  const declare: Remedy = {
    do: "declare",
    host: undeclared.name,
    list: "masters",
    address: firstAddressOf(undeclared),
  };
  const hosts = [undeclared.name];
  const label = describeHost(undeclared);
  const placesList = ["The host appears in:", ...sightingListItems(undeclared.sightings)];
  if (isSeenIn(undeclared, "new") && (isActive || isListedAsMaster(undeclared)))
    return refuseIfActive("scale-up-unfinished", [{ do: "manual" }], {
      summary: `The scale-up of ${label} is not finished.`,
      details: [
        `The host is not in the stack configuration. It is listed in ${describePlaces(undeclared, "new")}, which means that it is still being added to the cluster.`,
        ...placesList,
      ],
      fix: "Finish the scale-up with openshift-ansible, and then add the host to the stack configuration. If you no longer want to add the host, remove it from the inventory's [new_masters] and [new_etcd] groups instead.",
    });
  if (!isListedAsMaster(undeclared))
    return isActive || isSeenIn(undeclared, "new") ? undefined : verdict("told", staleReferenceNote(undeclared));
  if (isPoolEntryOfNonMaster(undeclared, change)) return undefined;
  const aliasCandidates = findAliasedMasters(undeclared, world, change);
  if (aliasCandidates.length > 0 && !change.settings.acknowledge.includes(`host-gone:${undeclared.name}`))
    return verdict(
      "told",
      `${label} is listed without an address in ${describePlaces(undeclared)}, and may be another name for ${aliasCandidates.join(" or ")}. If so, set \`ansible_host\` for ${label} in the inventory. Alternatively, rename ${aliasCandidates.join(" or ")} to ${label} in the stack configuration.`,
    );
  const ambiguity = whyNotRetirable(undeclared, change);
  if (ambiguity !== undefined)
    return refuseIfActive("undeclared-ambiguous", [{ do: "manual" }, { ...declare, address: undefined }], {
      summary: `Could not identify the master ${label}.`,
      details: ["The host is not configured in `openshift-masters:masters`.", ...placesList, ambiguity],
      fix: adviceToIdentify(undeclared, change),
    });
  const host = world.hosts[undeclared.name] ?? world.undeclared?.hosts[undeclared.name];
  if (!isReachable(host)) {
    const reason = host === undefined ? noFactsReason : `Cause: ${host.unreachable}`;
    // A machine that accepts a login, or whose kubelet still reports to the cluster, is not gone.
    if (hasAnswered(host) || observedNode(undeclared.name, world)?.ready === true)
      return refuseIfActive("undeclared-running", [declare, { do: "power-off", hosts }, { do: "repair", hosts }], {
        summary: `The master ${label} is running, but is not in the stack configuration.`,
        details: [
          hasAnswered(host)
            ? `The host ${describeUnreachable(host)}.`
            : "Its Node is Ready, but the host is unreachable over SSH.",
          reason,
        ],
        fix: [
          ...adviceToDeclare(undeclared),
          `You can also retire ${escapeControls(undeclared.name)} without adding the entry, in one of two ways:`,
          "- Power the machine off, wait until its Node is NotReady, and try again.",
          "- If its retirement was already started, repair SSH access and try again. The run then finishes the retirement.",
          balancerWarning(undeclared.name, change),
        ],
      });
    const risk = `host-gone:${undeclared.name}`;
    if (change.settings.acknowledge.includes(risk))
      return verdict(
        "leaves",
        explanationAsNote({
          summary: describeHalfRetired(undeclared, world, change, "you acknowledged that it is permanently gone"),
          details: ["The host is unreachable.", reason],
        }),
      );
    if (!isActive) return verdict("told", unreachableHostNote(undeclared, risk, reason));
    return refuseIfActive("undeclared-unreachable", [{ do: "acknowledge", risk }, declare], {
      summary: `The master ${label} is unreachable and is not in the stack configuration.`,
      details: [reason, "This program cannot tell whether the master is still running.", ...placesList],
      fix: [
        `If the machine is permanently down or was already being retired, acknowledge \`${risk}\`. The next run then removes it from the cluster.`,
        "In any other case, the master needs an entry.",
        ...adviceToDeclare(undeclared),
      ],
    });
  }
  if (areFactsComplete(world, change) && isRetirementBegun(undeclared, host, world, change))
    return verdict("leaves", describeHalfRetired(undeclared, world, change, "it is partly retired"));
  if (!isActive)
    return verdict(
      "told",
      `${staleReferenceNote(undeclared)} This run does not remove the references, because the host shows no sign of an unfinished retirement (such as an apiserver.yaml in ${masterPaths.disabled}).`,
    );
  const maintenanceSigns = signsOfMaintenance(undeclared, world, change, isApiDisabled(host));
  // Do not advise declaring a master that has lost its etcd member, because the next run would refuse it.
  const lacksMember = stayingEtcd(world, change) !== undefined && hasLostMember(undeclared, host);
  const advice = lacksMember
    ? [
        "This master is no longer an etcd member. To keep the master, first add it to etcd again, and then add the master to `openshift-masters:masters`.",
        `To retire the master instead, move its apiserver.yaml from ${masterPaths.pods} to ${masterPaths.disabled}. Then run \`${pulumiCli("up")}\`, which finishes the retirement.`,
      ]
    : adviceToDeclare(undeclared);
  return refuseIfActive("master-undeclared", [lacksMember ? { do: "manual" } : declare], {
    summary: `The master ${label} is not in the stack configuration.`,
    details: [
      "The stack configuration must list every master. A master that was never listed there is not retired automatically.",
      ...placesList,
      ...(maintenanceSigns.length === 0
        ? []
        : [
            "The master seems to be partly out of service, perhaps for maintenance:",
            ...maintenanceSigns.map((sign) => `- ${sign}`),
          ]),
    ],
    fix: advice,
  });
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

const adviceToDeclare = (host: UndeclaredHost): string[] => [
  ...addMasterEntryAdvice(escapeControls(host.name), firstAddressOf(host)),
  `Then run \`${pulumiCli("up")}\`. If you want to retire this master, delete the entry again after that run.`,
];

function adviceToIdentify(host: UndeclaredHost, change: Change): string[] {
  const other = findOtherRole(host, change);
  return [
    "Check the host's name and address in each place listed above, and correct any that is wrong.",
    other === undefined || runsDeclaredBalancer(host, change)
      ? "If the host is a master, add the host to `openshift-masters:masters` with its real host name and address."
      : `Then check the address and role of ${other} in the stack configuration. If ${other} really is a master, add it to \`openshift-masters:masters\`.`,
  ];
}

const unreachableHostNote = (host: UndeclaredHost, risk: string, reason: string): string =>
  explanationAsNote({
    summary: `${describeHost(host)} is unreachable and is not in the stack configuration. This run does not change that host.`,
    details: [
      `If the host is still a master, add \`${hostEntryYaml(escapeControls(host.name), firstAddressOf(host)).trim()}\` to \`openshift-masters:masters\`.`,
      `If the host is permanently down or was already being retired, add \`${risk}\` to \`openshift-masters:acknowledge\`. The next run then removes the host from the cluster.`,
      `The host is still listed in ${describePlaces(host)}.`,
      reason,
    ],
  });

function staleReferenceNote(host: UndeclaredHost): string {
  const finding = `${describeHost(host)} is not in the stack configuration, and is not an active master or etcd member. It is still listed in ${describePlaces(host)}.`;
  return isFormerMember(host) && !isListedAsMaster(host)
    ? `This first run only adopts the cluster. Run \`${pulumiCli("up")}\` again afterwards to remove old references. ${finding}`
    : `${finding} Remove these references manually if the host is gone.`;
}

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
    return `The stack configuration already lists this host as ${other}, but not as a master.`;
  const reasons = findContradictions(host).map((reason) => escapeControls(reason));
  if (reasons.length > 0) return reasons.join("\n");
  if (host.name === "") return "Only the host's address is known. No name was found for it.";
  if (!isHostName(host.name)) return `"${escapeControls(host.name)}" is not a valid host name (RFC 1123).`;
  if (!isAddress(firstAddressOf(host))) return `"${escapeControls(firstAddressOf(host))}" is not a valid address.`;
  return isReservedAddress(firstAddressOf(host))
    ? `${firstAddressOf(host)} is a reserved address, which does not identify a remote machine.`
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
    ...(isSeenIn(host, "member") ? [] : ["it is not an etcd member"]),
    ...(observedNode(host.name, world)?.unschedulable === true ? ["its Node is cordoned"] : []),
    ...(pools.length === 0 ? [] : [`it is missing from the haproxy backend on ${pools.join(", ")}`]),
    ...(isApiOff ? [`its apiserver.yaml is in ${masterPaths.disabled}`] : []),
  ];
}

function describeHalfRetired(undeclared: UndeclaredHost, world: World, change: Change, state: string): string {
  const evidence = findRemovalEvidence(undeclared, world, change);
  const pools = balancersLackingHost(undeclared, world, change).map((name) => `the haproxy backend on ${name}`);
  const host = world.hosts[undeclared.name] ?? world.undeclared?.hosts[undeclared.name];
  const clearedPlaces = [
    ...(isSeenIn(undeclared, "member") ? [] : ["etcd"]),
    ...(isSeenIn(undeclared, "node") ? [] : ["the Node list"]),
    ...pools,
    ...(isSeenIn(undeclared, "endpoint") ? [] : ["the endpoints of the kubernetes service"]),
    ...(isSeenIn(undeclared, "masters", "etcd") ? [] : ["the inventory"]),
  ];
  return [
    `${describeHost(undeclared)} is not in the stack configuration, and ${state}.`,
    clearedPlaces.length === 0
      ? "Its removal from the cluster is still pending."
      : `It was already removed from ${new Intl.ListFormat("en-GB").format(clearedPlaces)}.`,
    ...Object.entries(evidence).map(
      ([name, path]) => `The backup ${path} on ${name} shows that a retirement removed its server line.`,
    ),
    ...(isReachable(host) && isApiDisabled(host) ? [`Its apiserver.yaml was moved to ${masterPaths.disabled}.`] : []),
    `It still appears in ${describePlaces(undeclared)}.`,
  ].join(" ");
}
