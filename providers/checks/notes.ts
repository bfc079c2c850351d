/** Adds notes to the plan summary about dead hosts, the controllers' lease and postponed restarts. Nothing is refused. */
import { findCaHolders } from "../actions/ca-holders.ts";
import { mastersAwaitingRestart } from "../actions/plan-master-config.ts";
import { describeHeldLeases, leaseHolders } from "../cluster/api/leases.ts";
import { etcdUnit } from "../cluster/paths.ts";
import {
  leavesAs,
  leavingHosts,
  leavingMasters,
  removedMembers,
  retiredMasters,
  retiringHosts,
} from "../engine/model/change-hosts.ts";
import { type PreflightCheck, capitalizeReason } from "../engine/model/check-result.ts";
import { restartsAfterReturn } from "../engine/model/restart-reasons.ts";
import { type Change, type World, isAcknowledgedGone } from "../engine/model/world.ts";
import { formatUtcMinute, pluralize } from "../engine/pages/layout.ts";
import { formatHosts } from "../engine/pages/outline.ts";
import { groupBy } from "../formats/collections.ts";
import { isReachable } from "../formats/facts.ts";
import { joinSentences } from "../formats/text/explained-error.ts";
import { pulumiCli } from "../formats/text/own-command.ts";
import { escapeAsOneLine } from "../formats/text/quote.ts";
import { undefinedIfRefused } from "../formats/text/refusal.ts";
import { noFactsReason } from "./list-of-masters/advice.ts";

export const checkGoneHosts: PreflightCheck = (world, change) => ({
  notes: retiringHosts(change)
    .filter((name) => isAcknowledgedGone(name, world, change))
    .flatMap((name) => {
      const facts = world.hosts[name];
      const reason = isReachable(facts) ? "" : escapeAsOneLine(facts?.unreachable ?? noFactsReason);
      const isMaster = leavesAs(name, change, "master");
      const dataNote = change.settings.etcd.purge ? ", and its etcd data is not renamed" : "";
      return [
        `${name} is gone (${reason.replace(`${name}: `, "")}), so it is not backed up${isMaster ? ", drained" : ""} or stopped${dataNote}.`,
        // The plan has a warning about starting a master again.
        ...(isMaster ? [] : [`If ${name} ever starts again, run \`systemctl disable --now ${etcdUnit}\` on it.`]),
        ...describeArchivedCas(world, change, name),
      ];
    }),
});

function describeArchivedCas(world: World, change: Change, name: string): string[] {
  const copies = (["openshift", "etcd"] as const).flatMap((ca) => {
    const sources = findCaHolders(world, change, ca).handOvers.map(({ source }) => source);
    const copy = sources.find(({ host, archive }) => host === name && archive)?.archive;
    return copy ? { ...copy, what: ca === "etcd" ? "etcd's CA" : "ca.serial.txt" } : [];
  });
  return [...groupBy(copies, ({ archive }) => archive)].map(
    ([archive, own]) =>
      `The backup of ${formatUtcMinute(own[0].takenAt)} provides ${own.map(({ what }) => what).join(" and ")}: ${archive}`,
  );
}

/** Reports which master holds the controllers' lease. If that master leaves, the run waits for another to take it. */
export const checkControllersLease: PreflightCheck = (world, change) => {
  if (leavingMasters(change).length === 0) return {};
  const { cluster } = world;
  const leases = isReachable(cluster) ? cluster.controllers : {};
  const holders = leaseHolders(leases);
  if (holders.length === 0) {
    const reason = isReachable(cluster)
      ? (cluster.leaseError ?? "No object in the cluster names a leader.")
      : escapeAsOneLine(cluster.unreachable);
    return {
      notes: [
        `Could not find out which master holds the controllers' leader lease. Before you apply this plan, check that the controllers are running on the remaining masters. The retirement times out if none of those masters takes the lease. Cause: ${joinSentences(capitalizeReason(reason))}`,
      ],
    };
  }
  const leavingLeaseHolder = leavingMasters(change).find((name) => describeHeldLeases(leases, name) !== undefined);
  const note =
    leavingLeaseHolder === undefined
      ? `The controllers' leader lease is held by ${holders.join(" and ")}, which ${holders.length === 1 ? "is" : "are"} not being retired.`
      : isReachable(world.hosts[leavingLeaseHolder])
        ? `${leavingLeaseHolder} holds the controllers' leader lease. After stopping its controllers, the run waits until another master takes the lease.`
        : `${leavingLeaseHolder} holds the controllers' leader lease, but is unreachable. Another master will take the lease when it expires.`;
  return { notes: [note], routine: [note] };
};

/** With `restart: later` the APIs keep the removed etcd endpoints, so this warns not to start etcd on those hosts. */
export const checkWaitingRestarts: PreflightCheck = (world, change) => {
  const mastersToRestart = restartsAfterReturn(world, change);
  if (mastersToRestart.length > 0)
    return {
      left: [
        `After this run, run \`${pulumiCli("up")}\` again to restart the API server on ${formatHosts(mastersToRestart, change)}. An earlier run edited the API server's configuration, but was interrupted before the restart.`,
      ],
    };
  const hosts = undefinedIfRefused(() => mastersAwaitingRestart(world, change)) ?? [];
  if (hosts.length === 0) return {};
  const formerHosts = Object.keys({ ...retiredMasters(change), ...removedMembers(change), ...leavingHosts(change) });
  if (formerHosts.length === 0) return {};
  const apiCountText = pluralize(hosts.length, "API server");
  return {
    left: [
      `The restart of ${apiCountText} is still pending. To restart, set \`openshift-masters:restart\` to \`now\` and run \`${pulumiCli("up")}\`. Do not start etcd on ${formatHosts(formerHosts, change)} again. Until an API server is restarted, it still tries to connect to the removed etcd members.`,
    ],
  };
};
