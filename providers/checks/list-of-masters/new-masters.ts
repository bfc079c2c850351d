/** Checks that a newly declared master already works: it needs a Node, an API endpoint and its load balancer entries. */
import {
  adoptedMasters,
  allWithRole,
  leavesAs,
  stayingHosts,
  stayingMasters,
  staysAs,
} from "../../engine/model/change-hosts.ts";
import { type PreflightCheck, trueUnlessRefused } from "../../engine/model/check-result.ts";
import { stayingEtcdHosts, identityOf, nodeNameOf } from "../../engine/model/identity.ts";
import { noHostLeaves } from "../../engine/model/planner.ts";
import { identityAtBalancer } from "../../engine/model/pools.ts";
import type { Change, World } from "../../engine/model/world.ts";
import { ifReachable, isReachable } from "../../formats/facts.ts";
import { hostServerEntries } from "../../formats/haproxy/edit.ts";
import { hostsInGroupOrder } from "../../formats/inventory/files.ts";
import { clientUrls, masterCountOf } from "../../formats/master-config.ts";
import { hasSeparateEtcd } from "../../formats/roles.ts";
import { escapeControls } from "../../formats/text/quote.ts";
import { Refusal, undefinedIfRefused } from "../../formats/text/refusal.ts";
import { findBrokenHosts } from "../broken-hosts.ts";

/** Checks the masters that were added since the last `up`. The Pulumi resources report drift on the other masters. */
export const checkAdoption: PreflightCheck = (world, change, before) => {
  // If no API is ready, another check reports that.
  const isEveryApiDown = stayingMasters(change).every((name) => findBrokenHosts(world, change).withApiDown.has(name));
  const failedQueries = isReachable(world.cluster) ? world.cluster.unknown : [world.cluster.unreachable];
  const queryRefusals = (isEveryApiDown ? [] : failedQueries).map(
    (what) => new Refusal("cluster-query-failed", `the cluster could not be asked: ${what}`, { about: what }),
  );
  const newMasters = stayingMasters(change).filter((name) => before === undefined || !(name in before));
  const etcdGroupNotes = stayingMasters(change).flatMap((name) => etcdGroupAdvice(name, world, change));
  if (newMasters.length === 0) return { transient: queryRefusals, left: etcdGroupNotes };
  return {
    refusals: newMasters.flatMap((name) => [...refuseIncompleteMaster(name, world, change)]),
    transient: queryRefusals,
    // A retirement corrects `masterCount` and the etcd URLs, so wrong counts are reported only if no host leaves.
    notes: noHostLeaves(change)
      ? stayingMasters(change).flatMap((name) => [...wrongCountNotes(name, world, change)])
      : [],
    left: [
      ...(before === undefined ? [] : newMasters.flatMap((name) => missingFlannelNotes(name, world, change))),
      ...etcdGroupNotes,
    ],
  };
};

function* refuseIncompleteMaster(name: string, { cluster, balancers }: World, change: Change): Generator<Refusal> {
  if (isReachable(cluster) && cluster.unknown.length === 0) {
    if (!cluster.nodes.some((node) => node.name === name))
      yield new Refusal("node-missing", `${name} is declared and has no Node object: register its node first`, {
        about: name,
      });
    if (!cluster.endpoints.addresses.includes(stayingHosts(change)[name]?.address ?? ""))
      yield new Refusal(
        "endpoint-missing",
        `${name} is declared and ${stayingHosts(change)[name]?.address ?? ""} is not among the addresses of the kubernetes service (${cluster.endpoints.addresses.join(", ")})`,
        { about: name },
      );
  }
  if (adoptedMasters(change).includes(name) || change.hosts[name]?.isAdoptedLater) return;
  for (const [balancer, facts] of Object.entries(balancers)) {
    if (!isReachable(facts) || facts.config.files.length === 0) continue;
    if (!trueUnlessRefused(() => hostServerEntries(facts.config, identityAtBalancer(facts, name, change)).length > 0))
      yield new Refusal(
        "server-line-missing",
        `${name} is declared and ${balancer} has no server line for ${stayingHosts(change)[name]?.address ?? ""}: add it to the pool first`,
        { about: `${name} ${balancer}` },
      );
  }
}

/** A scale-up may have skipped flannel on the new master, and this program does not set it up. */
function missingFlannelNotes(name: string, { hosts }: World, change: Change): string[] {
  const hasFlannel = (master: string): boolean => ifReachable(hosts[master])?.flanneld?.active === true;
  return isReachable(hosts[name]) && !hasFlannel(name) && stayingMasters(change).some(hasFlannel)
    ? [`${name} runs no flanneld, as other masters do: set it up there`]
    : [];
}

/** Reports a master that has an etcd member but is missing from the inventory's [etcd] group, as after a scale-up. */
function etcdGroupAdvice(name: string, world: World, change: Change): string[] {
  const { hosts, inventory } = world;
  if (!isReachable(hosts[name]) || !isReachable(inventory) || !staysAs(name, change, "etcd")) return [];
  const listedHosts = undefinedIfRefused(() =>
    hostsInGroupOrder(inventory.texts.read(), "etcd", [identityOf(name, change)]),
  );
  const needsManualEdit =
    listedHosts?.length === 0 && undefinedIfRefused(() => change.planners.inventoryReturn(world, change))?.length === 0;
  return needsManualEdit ? [`${name} has a member of etcd: put it into [etcd] of the inventory`] : [];
}

function* wrongCountNotes(name: string, world: World, change: Change): Generator<string> {
  const config = ifReachable(world.hosts[name])?.files.masterConfig;
  if (config === undefined) return;
  const masterCount = undefinedIfRefused(() => masterCountOf(config.text));
  const urlCount = undefinedIfRefused(() => clientUrls(config.text))?.length;
  const expectedCount = stayingMasters(change).length;
  const memberCount = Object.keys(stayingEtcdHosts(change)).length;
  if (masterCount !== undefined && masterCount !== expectedCount)
    yield `${name}: masterCount is ${masterCount}, ${expectedCount} masters are declared`;
  if (urlCount !== undefined && urlCount !== memberCount)
    yield `${name}: etcdClientInfo.urls has ${urlCount} entries, ${memberCount} ${hasSeparateEtcd(stayingHosts(change)) ? "hosts of etcd" : "masters"} are declared`;
}

export const checkNodeNames: PreflightCheck = (_world, change, before = {}) => {
  const nameNotes = Object.keys(allWithRole(change, "master")).flatMap((name) => {
    const node = nodeNameOf(name, change);
    const needsNote = !(name in before) || leavesAs(name, change, "master");
    return node === name || !needsNote ? [] : [`${name} is the Node ${escapeControls(node)}`];
  });
  return { notes: nameNotes.length === 0 ? [] : [nameNotes.join(", ")] };
};
