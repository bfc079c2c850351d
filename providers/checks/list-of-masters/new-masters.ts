/** Checks that a newly declared master already works: it needs a Node, an API endpoint and its load balancer entries. */
import { planInventoryReturn } from "../../actions/inventory/plan-return.ts";
import {
  adoptedMasters,
  allWithRole,
  leavesAs,
  newMasters,
  stayingHosts,
  stayingMasters,
  staysAs,
} from "../../engine/model/change-hosts.ts";
import { type PreflightCheck, trueUnlessRefused } from "../../engine/model/check-result.ts";
import { poolsList, wasUnlisted } from "../../engine/model/deviations.ts";
import { identityOf, nodeNameOf, stayingEtcdHosts } from "../../engine/model/identity.ts";
import { isInInventoryGroup } from "../../engine/model/inventory.ts";
import { noHostLeaves } from "../../engine/model/planner.ts";
import { identityAtBalancer, isApiBalancer } from "../../engine/model/pools.ts";
import type { Change, World } from "../../engine/model/world.ts";
import { pluralize } from "../../engine/pages/layout.ts";
import { ifReachable, isReachable } from "../../formats/facts.ts";
import { hostServerEntries } from "../../formats/haproxy/edit.ts";
import { clientUrls, masterCountOf } from "../../formats/master-config.ts";
import { hasSeparateEtcd } from "../../formats/roles.ts";
import { escapeAsOneLine, escapeControls } from "../../formats/text/quote.ts";
import { Refusal, undefinedIfRefused } from "../../formats/text/refusal.ts";
import { mastersWithApiDown } from "../broken-hosts.ts";

/** Checks the masters that were added since the last `up`. The Pulumi resources report drift on the other masters. */
export const checkAdoption: PreflightCheck = (world, change, before) => {
  // If no API is ready, another check reports that.
  const isEveryApiDown = mastersWithApiDown(world, change).length === stayingMasters(change).length;
  const failedQueries = isReachable(world.cluster) ? world.cluster.unknown : [world.cluster.unreachable];
  const queryRefusals = (isEveryApiDown ? [] : failedQueries).map(
    (what) =>
      new Refusal(
        "cluster-query-failed",
        {
          summary: "Could not query the cluster.",
          details: [
            "The safety checks need data from the cluster's API, but could not get it:",
            `- ${escapeAsOneLine(what)}`,
          ],
          fix: "Check that `oc` works for root on the remaining masters, then try again.",
        },
        { about: what },
      ),
  );
  const declared = stayingMasters(change).filter((name) => before === undefined || !(name in before));
  const etcdGroupNotes = stayingMasters(change).flatMap((name) => etcdGroupAdvice(name, world, change));
  if (declared.length === 0) return { transient: queryRefusals, left: etcdGroupNotes };
  return {
    refusals: declared.flatMap((name) => [...refuseIncompleteMaster(name, world, change)]),
    transient: queryRefusals,
    // A retirement or an addition corrects `masterCount` and the etcd URLs.
    notes:
      noHostLeaves(change) && newMasters(change).length === 0
        ? stayingMasters(change).flatMap((name) => [...wrongCountNotes(name, world, change)])
        : [],
    left: [
      ...(before === undefined ? [] : declared.flatMap((name) => missingFlannelNotes(name, world, change))),
      ...etcdGroupNotes,
    ],
  };
};

function* refuseIncompleteMaster(
  name: string,
  { cluster, balancers, hosts }: World,
  change: Change,
): Generator<Refusal> {
  const address = stayingHosts(change)[name]?.address ?? "";
  if (isReachable(cluster) && cluster.unknown.length === 0) {
    if (!cluster.nodes.some((node) => node.name === name))
      yield new Refusal(
        "node-missing",
        {
          summary: `${name} has no Node object in the cluster.`,
          details:
            "A master that you add to `openshift-masters:masters` must already be a working part of the cluster.",
          fix: `Finish installing ${name} as a master, and check that \`oc get nodes\` lists it. Then try again.`,
        },
        { about: name, remedies: [{ do: "manual" }] },
      );
    // Another check reports an API server that is not ready, which is the cause.
    if (!cluster.endpoints.addresses.includes(address) && ifReachable(hosts[name])?.readiness.ready !== false)
      yield new Refusal(
        "endpoint-missing",
        {
          summary: `${name} is not an endpoint of the kubernetes service.`,
          details: `Its configured address is ${address}, but the service has these endpoints: ${cluster.endpoints.addresses.join(", ")}.`,
          fix: `Check that the API server is running on ${name}, and that its address in \`openshift-masters:masters\` is correct.`,
        },
        { about: name },
      );
  }
  if (adoptedMasters(change).includes(name) || change.hosts[name]?.isAdoptedLater) return;
  for (const [balancer, facts] of Object.entries(balancers)) {
    if (!isReachable(facts) || facts.config.files.length === 0 || wasUnlisted(name, change, poolsList, balancer))
      continue;
    if (!isApiBalancer(balancer, { balancers }, change)) continue;
    if (!trueUnlessRefused(() => hostServerEntries(facts.config, identityAtBalancer(facts, name, change)).length > 0))
      yield new Refusal(
        "server-line-missing",
        {
          summary: `${name} is missing from the load balancer ${balancer}.`,
          details: `${name} is in \`openshift-masters:masters\`, but the haproxy configuration has no server line for ${address}.`,
          fix: `Add a server line for ${name} to the haproxy backend on ${balancer} first. If ${balancer} serves only routers, declare their hosts in \`openshift-masters:nodes\` instead.`,
        },
        { about: `${name} ${balancer}`, remedies: [{ do: "manual" }] },
      );
  }
}

/** A scale-up may have skipped flannel on the new master, and this program does not set it up. */
function missingFlannelNotes(name: string, { hosts }: World, change: Change): string[] {
  const hasFlannel = (master: string): boolean => ifReachable(hosts[master])?.flanneld?.active === true;
  return isReachable(hosts[name]) && !hasFlannel(name) && stayingMasters(change).some(hasFlannel)
    ? [`Set up flanneld on ${name} manually. flanneld is running on other masters, but not on ${name}.`]
    : [];
}

/** Reports a master that has an etcd member but is missing from the inventory's [etcd] group, as after a scale-up. */
function etcdGroupAdvice(name: string, world: World, change: Change): string[] {
  if (!isReachable(world.hosts[name]) || !staysAs(name, change, "etcd")) return [];
  const needsManualEdit =
    isInInventoryGroup(identityOf(name, change), "etcd", world) === false &&
    undefinedIfRefused(() => planInventoryReturn(world, change))?.length === 0;
  return needsManualEdit ? [`Add ${name} to the [etcd] group of the inventory, because it runs an etcd member.`] : [];
}

function* wrongCountNotes(name: string, world: World, change: Change): Generator<string> {
  const config = ifReachable(world.hosts[name])?.files.masterConfig;
  if (config === undefined) return;
  const masterCount = undefinedIfRefused(() => masterCountOf(config.text));
  const urlCount = undefinedIfRefused(() => clientUrls(config.text))?.length;
  const expectedCount = stayingMasters(change).length;
  const memberCount = Object.keys(stayingEtcdHosts(change)).length;
  if (masterCount !== undefined && masterCount !== expectedCount)
    yield `masterCount is ${masterCount} in master-config.yaml on ${name}, but the stack configuration has ${pluralize(expectedCount, "master")}. Check the file after this run. If masterCount is still ${masterCount}, set it to ${expectedCount} manually.`;
  if (urlCount !== undefined && urlCount !== memberCount)
    yield `etcdClientInfo.urls has ${pluralize(urlCount, "URL")} in master-config.yaml on ${name}, but the stack configuration has ${pluralize(memberCount, hasSeparateEtcd(stayingHosts(change)) ? "etcd host" : "master")}. Check the file after this run. If it does not have one URL for each etcd member, correct it manually.`;
}

export const checkNodeNames: PreflightCheck = (_world, change, before = {}) => {
  const nameNotes = Object.keys(allWithRole(change, "master")).flatMap((name) => {
    const node = nodeNameOf(name, change);
    const needsNote = !(name in before) || leavesAs(name, change, "master");
    return node === name || !needsNote ? [] : [`The Node name of ${name} is ${escapeControls(node)}.`];
  });
  return { notes: nameNotes.length === 0 ? [] : [nameNotes.join(" ")] };
};
