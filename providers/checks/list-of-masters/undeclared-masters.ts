/** Checks masters that appear in the cluster but are not declared in the configuration. */
import { masterPaths, nodeServiceUnits } from "../../cluster/paths.ts";
import { allWithRole, isLeaving, retiredMasters, returningMasters } from "../../engine/model/change-hosts.ts";
import type { PreflightCheck, PreflightResult } from "../../engine/model/check-result.ts";
import type { Finding } from "../../engine/model/health/findings.ts";
import type { Change, World } from "../../engine/model/world.ts";
import { canonicalAddress } from "../../formats/addresses.ts";
import type { HostAddresses } from "../../formats/facts.ts";
import type { Explanation } from "../../formats/text/explained-error.ts";
import { manualPathInProject, pulumiCli } from "../../formats/text/own-command.ts";
import { escapeControls, quote } from "../../formats/text/quote.ts";
import { Refusal } from "../../formats/text/refusal.ts";
import { addMasterEntryAdvice, explanationAsNote } from "./advice.ts";
import { type UndeclaredHost, describeSightings, isSeenIn, sightingListItems } from "./undeclared/hosts.ts";
import {
  type UndeclaredVerdict,
  classifyUndeclared,
  firstAddressOf,
  isActiveInCluster,
  isListedAsMaster,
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
      const explanation = {
        summary: `The plan lacks the steps that finish retiring ${escapeControls(host.name)}.`,
        details: [
          "The cluster changed while the plan was being made. This run found the unfinished retirement too late.",
          text,
        ],
        fix: `Run the same command again, to get a plan that finishes retiring ${escapeControls(host.name)}.`,
      };
      return new Refusal("retirement-unplanned", explanation, { about: host.name });
    });
  return {
    refusals: [...verdicts.flatMap(({ refusal }) => refusal ?? []), ...unplannedRefusals],
    notes: verdicts
      .filter((verdict) => verdict.outcome === "told" || (verdict.outcome === "leaves" && isPlanned(verdict)))
      .map(({ host, outcome, text }) =>
        outcome === "leaves" ? `This run will finish retiring ${escapeControls(host.name)}. ${text}` : text,
      ),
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

const retiredNameOf = ({ name, addresses }: UndeclaredHost, change: Change): string | undefined =>
  Object.entries(retiredMasters(change)).find(([retiredName, address]) =>
    name === "" ? addresses.includes(canonicalAddress(address)) : retiredName === name,
  )?.[0];

function checkUnknownMasters(world: World, change: Change, before: HostAddresses): Partial<PreflightResult> {
  const findings = unknownMasters(world, change, before).flatMap((host) => findingOn(host, change));
  const notes = findings.flatMap((each) => (each instanceof Refusal ? [] : explanationAsNote(each.explanation)));
  return { refusals: findings.filter((each) => each instanceof Refusal), notes };
}

/** Finds the masters that work without an entry. `diagnoseCluster` reports an etcd member that was never retired. */
export const findActiveUndeclared = (world: World, change: Change, before: HostAddresses): Finding[] =>
  unknownMasters(world, change, before)
    .filter(isActiveInCluster)
    .filter((host) => !isSeenIn(host, "member") || retiredNameOf(host, change) !== undefined)
    .flatMap((host) => findingOn(host, change));

function findingOn(host: UndeclaredHost, change: Change): Finding[] {
  const name = retiredNameOf(host, change);
  if (name === undefined)
    return isActiveInCluster(host) ? [{ code: "master-undeclared", host: "", explanation: unknownMaster(host) }] : [];
  const address = host.addresses[0] ?? retiredMasters(change)[name] ?? name;
  if (isSeenIn(host, "member")) return [refuseActiveAgain(host, name, address)];
  return [{ code: "retired-master-active", host: name, explanation: reappearance(host, name, address) }];
}

const unknownMaster = (host: UndeclaredHost): Explanation => ({
  summary: `${escapeControls(host.name === "" ? firstAddressOf(host) : `${host.name} (${firstAddressOf(host)})`)} is a master, but neither the stack configuration nor the Pulumi state lists it.`,
  fix: [
    `To keep it, add it to \`openshift-masters:masters\`. The master appears in ${describeSightings(host.sightings)}.`,
    `Do not add it if someone has begun to retire it with another copy of the Pulumi state. An apiserver.yaml in ${masterPaths.disabled} on the host is a sign of that.`,
    `To finish such a retirement, clear your own Pulumi state with \`${pulumiCli("destroy")}\`. That command changes no host. Then run \`${pulumiCli("up")}\`. See ${manualPathInProject("docs/stopped-run.md#the-state-is-old")}`,
  ],
});

function refuseActiveAgain(host: UndeclaredHost, name: string, address: string): Refusal {
  const places = host.sightings.filter(({ place }) => place === "member" || place === "node");
  const explanation = {
    summary: `${name} was retired, but it is a master of the cluster again.`,
    details: [
      `${name} (${address}) is not in the stack configuration, but it appears in:`,
      ...sightingListItems(places),
    ],
    fix: addMasterEntryAdvice(name, address),
  };
  const remedies = [{ do: "declare", host: name, list: "masters", address }] as const;
  const about = [host.name, ...host.addresses].join(" ");
  return new Refusal("retired-master-active", explanation, { about, host: name, remedies });
}

function reappearance(undeclared: UndeclaredHost, name: string, address: string): Explanation {
  const summary = `${name} (${address}) was retired, but appears again in ${describeSightings(undeclared.sightings)}.`;
  const fix = isActiveInCluster(undeclared)
    ? [
        "If you reinstalled it as a master, add it to `openshift-masters:masters`. Otherwise, the retired machine has been started again, and runs an API server with an outdated configuration. Take the machine out of service in three steps.",
        `(1) On ${name}, move apiserver.yaml, controller.yaml and etcd.yaml out of ${masterPaths.pods}. Wait until these three pods have closed their ports.`,
        `(2) Run \`systemctl disable --now\` for ${nodeServiceUnits.join(" or ")}.`,
        `(3) Run \`oc delete node ${quote(name)}\`. See ${manualPathInProject("docs/finish-a-retirement.md#start-a-retired-host")}`,
      ]
    : "If it is a master again, add it to `openshift-masters:masters`. Otherwise, remove these references manually.";
  return { summary, fix };
}
