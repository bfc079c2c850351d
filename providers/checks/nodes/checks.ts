/** Checks whether nodes can be retired. The checks that also apply to masters are in `drain.ts` and `capacity.ts`. */
import { isRouterPod } from "../../actions/drain/capacity.ts";
import { type MasterFacts, runsEtcd } from "../../cluster/master/facts.ts";
import { etcdPod } from "../../cluster/paths.ts";
import { leavingHostNames } from "../../engine/model/change-hosts.ts";
import {
  type PreflightCheck,
  type PreflightResult,
  capitalizeReason,
  mergeCheckResults,
  trueUnlessRefused,
} from "../../engine/model/check-result.ts";
import { movedHostAdvice, nodesMatchingHostName, realNodeName } from "../../engine/model/foreign-machines.ts";
import { nodeNameOf, stayingEtcdHosts } from "../../engine/model/identity.ts";
import { identityAtBalancer, poolsOfLeavingNodes } from "../../engine/model/pools.ts";
import { type Change, type World, cannotBeDrained, isAcknowledgedGone } from "../../engine/model/world.ts";
import { formatHosts } from "../../engine/pages/outline.ts";
import { ifKnown, ifReachable, isReachable } from "../../formats/facts.ts";
import { hostServerEntries } from "../../formats/haproxy/edit.ts";
import { cliCommand, pulumiCli } from "../../formats/text/own-command.ts";
import { escapeAsOneLine, escapeControls } from "../../formats/text/quote.ts";
import { Refusal, undefinedIfRefused } from "../../formats/text/refusal.ts";
import { noFactsReason } from "../list-of-masters/advice.ts";
import { checkEmptiedPools, poolsLeftEmpty } from "../load-balancers.ts";
import { refuseUnlessGone, refuseUnreadableHost } from "../reaching-the-hosts/unreachable.ts";

/** Each leaving node must be reachable. An etcd member on the node is reported. */
export const checkLeavingNodes: PreflightCheck = (world, change) => {
  const cluster = ifReachable(world.cluster);
  if (cluster === undefined || cluster.unknown.length > 0) return {};
  const results = leavingHostNames(change).map((name): Partial<PreflightResult> => {
    const node = cluster.nodes.find((candidate) => candidate.name === name);
    if (node === undefined) return checkMissingNode(name, world);
    const facts = world.hosts[name];
    if (!isReachable(facts))
      return facts?.answered
        ? { refusals: [refuseUnreadableHost(name, facts, world, change)] }
        : checkUnreachableNode(name, facts?.unreachable ?? noFactsReason, world, change);
    return checkEtcdOnNode(name, facts, change);
  });
  const needsCredentialsNote = change.settings.credentials === "destroy" && results.length > 0;
  const credentialsNote = `\`credentials: destroy\` does not apply to nodes. This program only destroys credentials that it has backed up, and it does not back up nodes. After the run, \`${cliCommand("report")}\` lists the commands to destroy a node's credentials manually.`;
  return mergeCheckResults([...results, { notes: needsCredentialsNote ? [credentialsNote] : [] }]);
};

/** Checks a leaving node for which no Node object has the declared name or address, for example after its deletion. */
function checkMissingNode(name: string, world: World): Partial<PreflightResult> {
  const identity = ifReachable(world.hosts[name])?.identity;
  const [node] = identity ? nodesMatchingHostName(identity, world) : [];
  if (node === undefined)
    return {
      notes: [
        `${name} has no Node object, so it is not drained and its services are not stopped. It is only removed from the load balancers and the inventory.`,
      ],
    };
  const nodeName = escapeControls(realNodeName(node));
  const explanation = {
    summary: `The node ${name} is registered in the cluster under another name.`,
    details: `No Node is named ${name}, but the host name of that machine matches the Node ${nodeName}.`,
    fix: `A node can only be retired under its Node name. Add the host to \`openshift-masters:nodes\` as ${nodeName}, and run \`${pulumiCli("up")}\` to record that name. Then delete that entry to retire the node.`,
  };
  const remedies = [{ do: "declare", host: nodeName, list: "nodes" }] as const;
  return { refusals: [new Refusal("node-name-unknown", explanation, { about: name, remedies })] };
}

function checkUnreachableNode(name: string, reason: string, world: World, change: Change): Partial<PreflightResult> {
  if (isAcknowledgedGone(name, world, change))
    return {
      notes: [
        `You acknowledged that ${name} is permanently gone, so ${cannotBeDrained(name, world, change) ? "it is not drained and " : ""}its node service is not disabled. If the machine ever starts again, it rejoins the cluster as a Node. As expected, the host is unreachable. Cause: ${escapeAsOneLine(reason)}`,
      ],
    };
  const explanation = {
    summary: `The node ${name} is being retired, but is unreachable.`,
    details: capitalizeReason(reason),
    fix: [
      ...movedHostAdvice(name, world, change),
      `Make ${name} reachable, then try again.`,
      `If ${name} is permanently gone, acknowledge \`host-gone:${name}\`. The run then skips every step that needs SSH access to ${name}. It also skips the drain, unless the Node is still Ready.`,
    ],
  };
  return { refusals: [refuseUnlessGone(name, explanation)] };
}

function checkEtcdOnNode(name: string, facts: MasterFacts, change: Change): Partial<PreflightResult> {
  const isMember = name in stayingEtcdHosts(change);
  if (isMember && facts.pods.includes(etcdPod.manifest)) {
    const explanation = {
      summary: `The node ${name} cannot be retired while it runs etcd as a static pod.`,
      details: "Retiring a node disables its node service. After that, nothing would restart the etcd pod.",
      fix: `Put the entry of ${name} back into \`openshift-masters:nodes\`. Then delete the host from \`openshift-masters:etcd.hosts\`, and run \`${pulumiCli("up")}\` to remove its etcd member. Retire the node in a later run.`,
    };
    return { refusals: [new Refusal("node-runs-etcd", explanation, { about: name })] };
  }
  if (isMember)
    return {
      left: [
        `Keep ${name} running, because it is still an etcd member. To remove the member too, delete the host from \`openshift-masters:etcd.hosts\`.`,
      ],
    };
  return runsEtcd(facts)
    ? { notes: [`${name} runs etcd, but is not listed in \`openshift-masters:etcd.hosts\`. Its etcd is left running.`] }
    : {};
}

/** Checks that each haproxy pool with a leaving node keeps a server that is UP, unless `lone-server` is acknowledged. */
export const checkPoolsOfNodes: PreflightCheck = (world, change) => {
  const emptiedPools = poolsLeftEmpty(world, change);
  const transientRefusals = Object.entries(world.balancers).flatMap(([balancer, facts]) => {
    const pools = isReachable(facts) ? (undefinedIfRefused(() => poolsOfLeavingNodes(facts, change)) ?? []) : [];
    return pools
      .filter(({ others }) => others.length === 0)
      .filter(({ section }) => !emptiedPools.some((pool) => pool.balancer === balancer && pool.section === section))
      .map(({ section }) => {
        const explanation = {
          summary: `This change would leave ${escapeControls(section)} on ${balancer} without a server that is UP.`,
          details:
            "Only the hosts being retired are UP in this haproxy backend. Without them, it would stop serving traffic.",
          fix: "Run a router on a remaining host, and make sure that this backend has a server line for that host.",
        };
        return new Refusal("pool-unserved", explanation, { about: `${balancer} ${section}` });
      });
  });
  return { ...checkEmptiedPools(emptiedPools, change), transient: transientRefusals };
};

/** Warns about routers on leaving nodes that no declared haproxy lists. DNS or another load balancer may use them. */
export const checkUnmanagedRouters: PreflightCheck = ({ room, balancers }, change) => {
  const routers = (ifKnown(room)?.pods ?? []).filter(isRouterPod);
  const isInPool = (name: string): boolean =>
    Object.values(balancers).some(
      (facts) =>
        isReachable(facts) &&
        trueUnlessRefused(() => hostServerEntries(facts.config, identityAtBalancer(facts, name, change)).length > 0),
    );
  const hosts = leavingHostNames(change).filter(
    (name) => routers.some(({ node }) => node === nodeNameOf(name, change)) && !isInPool(name),
  );
  if (hosts.length === 0) return {};
  const hostList = formatHosts(hosts, change);
  return {
    left: [
      `Before you apply this change, make sure that no DNS record or external load balancer sends application traffic to ${hostList}. ${hosts.length === 1 ? "This node is being retired and runs a router, but is" : "These nodes are being retired and run routers, but are"} not behind any haproxy that this program manages.`,
    ],
  };
};
