/** Checks whether nodes can be retired. The checks that also apply to masters are in `drain.ts` and `capacity.ts`. */
import { isRouterPod } from "../../actions/drain/capacity.ts";
import { isEvictable } from "../../actions/drain/dry-run.ts";
import { type MasterFacts, runsEtcd } from "../../cluster/master/facts.ts";
import { etcdPod } from "../../cluster/paths.ts";
import {
  type PreflightResult,
  type PreflightCheck,
  mergeCheckResults,
  trueUnlessRefused,
} from "../../engine/model/check-result.ts";
import { nodesMatchingHostName, realNodeName } from "../../engine/model/foreign-machines.ts";
import { stayingEtcdHosts, nodeNameOf } from "../../engine/model/identity.ts";
import { leavingNodeNames } from "../../engine/model/nodes.ts";
import { identityAtBalancer, poolsOfLeavingNodes } from "../../engine/model/pools.ts";
import { type Change, type World, isAcknowledgedGone, cannotBeDrained } from "../../engine/model/world.ts";
import { formatHosts } from "../../engine/pages/outline.ts";
import { ifKnown, ifReachable, isReachable } from "../../formats/facts.ts";
import { hostServerEntries } from "../../formats/haproxy/edit.ts";
import { escapeControls } from "../../formats/text/quote.ts";
import { Refusal, undefinedIfRefused } from "../../formats/text/refusal.ts";
import { poolsLeftEmpty, checkEmptiedPools } from "../load-balancers.ts";

/** Each leaving node must be reachable and able to stop its pods. An etcd member on the node is reported. */
export const checkLeavingNodes: PreflightCheck = (world, change) => {
  const cluster = ifReachable(world.cluster);
  if (cluster === undefined || cluster.unknown.length > 0) return {};
  const results = leavingNodeNames(change).map((name): Partial<PreflightResult> => {
    const node = cluster.nodes.find((candidate) => candidate.name === name);
    if (node === undefined) return checkMissingNode(name, world);
    const facts = world.hosts[name];
    if (!isReachable(facts))
      return checkUnreachableNode(name, facts?.unreachable ?? "it was not looked at", world, change);
    const hasPodsToEvict = (cluster.pods[name] ?? []).some(isEvictable);
    return mergeCheckResults([
      hasPodsToEvict && !node.ready ? refuseNotReadyNode(name, facts) : {},
      checkEtcdOnNode(name, facts, change),
    ]);
  });
  const needsCredentialsNote = change.settings.credentials === "destroy" && results.length > 0;
  const credentialsNote =
    "no credential is destroyed on a node, since no archive holds them: the report has the commands";
  return mergeCheckResults([...results, { notes: needsCredentialsNote ? [credentialsNote] : [] }]);
};

/** Checks a leaving node for which no Node object has the declared name or address, for example after its deletion. */
function checkMissingNode(name: string, world: World): Partial<PreflightResult> {
  const identity = ifReachable(world.hosts[name])?.identity;
  const [node] = identity ? nodesMatchingHostName(identity, world) : [];
  if (node === undefined)
    return {
      notes: [`${name} has no Node, so nothing is drained or switched off there: it only leaves pools and inventory`],
    };
  const text = `${name} leaves, and the host there is the Node ${escapeControls(realNodeName(node))}, by what it calls itself: declare it by that name, run \`pulumi up\`, and delete that line then`;
  return { refusals: [new Refusal("node-name-unknown", text, { about: name })] };
}

function checkUnreachableNode(name: string, reason: string, world: World, change: Change): Partial<PreflightResult> {
  const risk = `host-gone:${name}`;
  if (isAcknowledgedGone(name, world, change))
    return {
      notes: [
        `${name} is gone (${escapeControls(reason)}), as acknowledged: ${cannotBeDrained(name, world, change) ? "it is not drained, and " : ""}its node service is not switched off, and registers the Node again when it next starts`,
      ],
    };
  const text = `${name} leaves and cannot be reached (${reason}): bring it back, or acknowledge \`${risk}\`; then nothing is switched off there, and it is drained only while its Node is Ready`;
  return { refusals: [new Refusal("leaving-unreachable", text, { about: name, risks: [risk] })] };
}

function refuseNotReadyNode(name: string, { nodeService }: MasterFacts): Partial<PreflightResult> {
  const fix = nodeService?.active === false ? `\`systemctl start ${nodeService.unit}\`` : "look at its node service";
  const text = `the Node of ${name} is not Ready, so its pods would not end when they are told to: ${fix}; if it cannot run any more, switch the machine off and run this again, which then asks for \`host-gone:${name}\``;
  return { transient: [new Refusal("node-service-stopped", text, { about: name })] };
}

function checkEtcdOnNode(name: string, facts: MasterFacts, change: Change): Partial<PreflightResult> {
  const isMember = name in stayingEtcdHosts(change);
  if (isMember && facts.pods.includes(etcdPod.manifest)) {
    const text = `${name} runs its member of etcd as a static pod, which nothing would start again without the node service: put its line back into openshift-masters:nodes, and first retire the member by its line in etcd.hosts`;
    return { refusals: [new Refusal("node-runs-etcd", text, { about: name })] };
  }
  if (isMember)
    return {
      left: [`${name} keeps its member of etcd, so keep the machine running; its line in etcd.hosts retires that`],
    };
  return runsEtcd(facts) ? { notes: [`${name} runs an etcd that is not declared: it is not switched off`] } : {};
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
        const text = `${balancer}: only hosts that leave are UP in ${escapeControls(section)}: first run a router on a host that stays, with a server line there`;
        return new Refusal("pool-unserved", text, { about: `${balancer} ${section}` });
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
  const hosts = leavingNodeNames(change).filter(
    (name) => routers.some(({ node }) => node === nodeNameOf(name, change)) && !isInPool(name),
  );
  if (hosts.length === 0) return {};
  return {
    left: [
      `no declared haproxy has the router on ${formatHosts(hosts, change)}: take it out of DNS or your load balancer before this is run`,
    ],
  };
};
