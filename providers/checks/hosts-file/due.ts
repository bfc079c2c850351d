/** Decides which retired hosts are due to be deleted from /etc/hosts. This needs no access to the files themselves. */
import { mastersAwaitingRestart } from "../../actions/plan-master-config.ts";
import { etcHostsMarker, markersOnMasters } from "../../engine/ledger/finished-operations.ts";
import { withHostNames, withLeaving } from "../../engine/model/change-edits.ts";
import {
  aliasesByHost,
  hasOperation,
  leavesAs,
  leavingHosts,
  uncleanedHosts,
} from "../../engine/model/change-hosts.ts";
import { successorOf } from "../../engine/model/declared-hosts.ts";
import { isTraceUnknown } from "../../engine/model/foreign-machines.ts";
import { isIdentifyingName } from "../../engine/model/host-names.ts";
import { identityOf } from "../../engine/model/identity.ts";
import { hasMember } from "../../engine/model/members.ts";
import { type Change, type World, observedNodes } from "../../engine/model/world.ts";
import { addressMatcher } from "../../formats/addresses.ts";
import { filterKeys, mapValues } from "../../formats/collections.ts";
import { pulumiCli } from "../../formats/text/own-command.ts";
import { undefinedIfRefused } from "../../formats/text/refusal.ts";

/** Marks the retired hosts that may still be in /etc/hosts as leaving, so that their names can be looked up. */
export function withCleanupHostsLeaving(change: Change): Change {
  const retiredHosts = filterKeys(uncleanedHosts(change), (name) => !(name in leavingHosts(change)));
  const named = withHostNames(change, { ...mapValues(retiredHosts, ({ names }) => names), ...aliasesByHost(change) });
  return withLeaving(named, { ...leavingHosts(change), ...mapValues(retiredHosts, ({ host }) => host) });
}

/** Returns the retired hosts to delete from /etc/hosts, except those whose name or address is declared again. */
export function hostsDueForCleanup(world: World, change: Change): string[] {
  const [finishedMarkers, cleanupChange] = [markersOnMasters(world, change), withCleanupHostsLeaving(change)];
  return Object.entries(uncleanedHosts(change)).flatMap(([name, { id }]) =>
    finishedMarkers.has(etcHostsMarker(id)) || successorOf(name, cleanupChange) ? [] : [name],
  );
}

/** Returns why /etc/hosts must not be cleaned now, such as an API that needs the old etcd names until it restarts. */
export function findCleanupBlocker(world: World, change: Change): string | undefined {
  if (hasOperation(change, "return")) return "a master is being restored, and that must finish first";
  const pendingRestarts = undefinedIfRefused(() => mastersAwaitingRestart(world, change));
  return pendingRestarts?.length === 0
    ? undefined
    : `the API servers may use these names until they restart. To restart them, set \`openshift-masters:restart: now\` in the stack configuration and run \`${pulumiCli("up")}\``;
}

/** Describes what will still use a retired host's name or address. `cleanupChange` must list the host as leaving. */
export function findClusterUse(name: string, world: World, change: Change, cleanupChange: Change): string | undefined {
  if (isTraceUnknown(world, cleanupChange))
    return "the cluster could not be queried to verify that nothing uses the retired host";
  if (hasMember(name, world, cleanupChange) && !leavesAs(name, change, "etcd"))
    return "the retired host still runs an etcd member";
  const matchesHost = addressMatcher(identityOf(name, cleanupChange));
  const isUsed = observedNodes(world).some(
    (node) =>
      !leavesAs(node.name, change, "node") &&
      [node.name, node.called ?? "", node.address ?? ""].filter(isIdentifyingName).some(matchesHost),
  );
  return isUsed ? "a Node still uses the retired host's name or address" : undefined;
}
