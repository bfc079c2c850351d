/** Adds notes to the plan summary about dead hosts, the controllers' lease and postponed restarts. Nothing is refused. */
import { findCaHolders } from "../actions/ca-holders.ts";
import { describeHeldLeases, leaseHolders } from "../cluster/api/leases.ts";
import type { CaName } from "../cluster/archive/archived-ca.ts";
import { caDetails } from "../cluster/master/ca-transfer.ts";
import { etcdUnit, masterPaths, nodeServiceUnits } from "../cluster/paths.ts";
import {
  leavesAs,
  leavingHosts,
  leavingMasters,
  removedMembers,
  retiredMasters,
  retiringHosts,
} from "../engine/model/change-hosts.ts";
import type { PreflightCheck } from "../engine/model/check-result.ts";
import { mastersAwaitingRestart, restartsAfterReturn } from "../engine/model/restart-reasons.ts";
import { type Change, type World, isAcknowledgedGone } from "../engine/model/world.ts";
import { formatHosts } from "../engine/pages/outline.ts";
import { isReachable } from "../formats/facts.ts";
import { escapeControls } from "../formats/text/quote.ts";
import { undefinedIfRefused } from "../formats/text/refusal.ts";

export const checkGoneHosts: PreflightCheck = (world, change) => ({
  notes: retiringHosts(change)
    .filter((name) => isAcknowledgedGone(name, world, change))
    .map((name) => {
      const facts = world.hosts[name];
      const reason = isReachable(facts) ? "" : escapeControls(facts?.unreachable ?? "it was not looked at");
      if (!leavesAs(name, change, "master"))
        return `${name} is gone (${reason}), as acknowledged, so this is skipped: the backup of its ${masterPaths.etcdFolder}, ${describeSkippedCaHandOver(world, change, name)}, switching its etcd off. Should the machine come back, the others refuse its etcd: \`systemctl disable --now ${etcdUnit}\` there`;
      const skippedSteps = [
        "its backup",
        "its drain",
        describeSkippedCaHandOver(world, change, name),
        "moving controller.yaml, apiserver.yaml and etcd.yaml to disabled/",
        ...(change.settings.etcd.purge ? [`renaming ${masterPaths.etcdData}`] : []),
        "stopping and disabling its node service",
      ];
      return `${name} is gone (${reason}), as acknowledged, so this is skipped: ${skippedSteps.join(", ")}. ${goneHostWarning}`;
    }),
});

const goneHostWarning =
  "Should the machine come back, do not start it on the cluster's network: its member is removed, so its etcd is told to shut down, but its API answers " +
  "as before, with the etcd endpoints of before, and its controllers want their lease. Off the network, first " +
  `\`systemctl disable --now\` ${nodeServiceUnits.join(" or ")}, then move these manifests out of ${masterPaths.pods} (docs/how-to/finish-a-retirement.md)`;

function describeSkippedCaHandOver(world: World, change: Change, name: string): string {
  const archivedCas = (["openshift", "etcd"] as const satisfies readonly CaName[]).flatMap((ca) => {
    const { handOvers } = findCaHolders(world, change, ca);
    const archives = handOvers.flatMap(({ source }) => (source.host === name ? (source.archive ?? []) : []));
    return archives
      .slice(0, 1)
      .map((copy) => ({ what: caDetails[ca].what, from: `${copy.archive} of ${copy.takenAt}` }));
  });
  if (archivedCas.length === 0) return "handing over what it holds of the certificate authorities";
  return `handing over the certificate authorities it holds (${archivedCas.map(({ what, from }) => `${what} comes from the archive ${from}`).join("; ")})`;
}

/** Reports which master holds the controllers' lease. If that master leaves, the run waits for another to take it. */
export const checkControllersLease: PreflightCheck = (world, change) => {
  if (leavingMasters(change).length === 0) return {};
  const { cluster } = world;
  const leases = isReachable(cluster) ? cluster.controllers : {};
  const holders = leaseHolders(leases);
  if (holders.length === 0) {
    const reason = isReachable(cluster)
      ? "no object of the cluster names a holder"
      : escapeControls(cluster.unreachable);
    return {
      notes: [
        `who holds the controllers' lease cannot be told (${reason}): once the controllers of a leaving master are off, another must be seen to hold it all the same, or nothing more is done`,
      ],
    };
  }
  const leavingLeaseHolder = leavingMasters(change).find((name) => describeHeldLeases(leases, name) !== undefined);
  const note =
    leavingLeaseHolder === undefined
      ? `the controllers' lease is held by ${holders.join(" and ")}, which ${holders.length === 1 ? "stays" : "stay"}`
      : isReachable(world.hosts[leavingLeaseHolder])
        ? `the controllers' lease is held by ${leavingLeaseHolder}, which leaves: once its controllers are off, another master must hold it before the next step`
        : `the controllers' lease is held by ${leavingLeaseHolder}, which leaves and cannot be asked: another takes it when it has run out`;
  return { notes: [note], routine: [note] };
};

/** With `restart: later` the APIs keep the removed etcd endpoints, so this warns not to start etcd on those hosts. */
export const checkWaitingRestarts: PreflightCheck = (world, change) => {
  const mastersToRestart = restartsAfterReturn(world, change);
  if (mastersToRestart.length > 0)
    return {
      left: [
        `run \`pulumi up\` again afterwards: it restarts the API of ${formatHosts(mastersToRestart, change)}, whose configuration was edited by an interrupted run`,
      ],
    };
  const hosts = undefinedIfRefused(() => mastersAwaitingRestart(world, change)) ?? [];
  if (hosts.length === 0) return {};
  const formerHosts = Object.keys({ ...retiredMasters(change), ...removedMembers(change), ...leavingHosts(change) });
  if (formerHosts.length === 0) return {};
  const apiCountText = hosts.length === 1 ? "1 API" : `${hosts.length} APIs`;
  return {
    left: [
      `start no etcd on ${formatHosts(formerHosts, change)}: ${apiCountText} would ask it until restarted, which openshift-masters:restart: now does`,
    ],
  };
};
