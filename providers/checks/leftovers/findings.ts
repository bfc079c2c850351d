/** Pairs each reference to a leaving host with the resource whose planned edit removes it, or else with manual advice. */
import { deleteNodeCommand } from "../../cluster/commands.ts";
import { keepalivedFolder } from "../../cluster/host/keepalived.ts";
import { type HostPatterns, findMatchingLines } from "../../cluster/host/patterns.ts";
import type { ObjectMention } from "../../cluster/leftovers/cluster.ts";
import type { ApiClientKind, Leftover, FindingOutcome } from "../../cluster/leftovers/finding.ts";
import type { FileMention, HostLeftovers, Leftovers } from "../../cluster/leftovers/host-files.ts";
import { adviceFor, isKubeconfig } from "../../cluster/leftovers/known-files.ts";
import { describeObject, objectArgs } from "../../cluster/leftovers/object-advice.ts";
import { masterPaths, nodeServiceUnits } from "../../cluster/paths.ts";
import { onlyLeavingAs } from "../../engine/model/change-edits.ts";
import { isLeaving, leavingHostNames, sharesRole, staysAs } from "../../engine/model/change-hosts.ts";
import { identityOf, nodeNameOf } from "../../engine/model/identity.ts";
import { type RemovalSteps, planRemovals, plannedRemoval } from "../../engine/model/planned-removals.ts";
import type { ResourcePlans } from "../../engine/model/resource-plans.ts";
import { leavingPatterns } from "../../engine/model/search-patterns.ts";
import type { Step } from "../../engine/model/step.ts";
import { type Change, type World, observedNode } from "../../engine/model/world.ts";
import { addressMatcher, hostApiPort } from "../../formats/addresses.ts";
import { type Unreachable, ifReachable, isReachable } from "../../formats/facts.ts";
import { hostsFilePath } from "../../formats/hosts-file.ts";
import { quote } from "../../formats/text/quote.ts";
import { adviceForMention } from "../etcd/client-lists.ts";
import { classifyHostsEntries, deletableLines } from "../hosts-file/verdicts.ts";
import { apiUrlChooser } from "./api-url.ts";

/** Returns everything that still refers to a leaving host. The list is empty if no search for leftovers was run. */
export function leftoverFindings(world: World, change: Change, plans: ResourcePlans): Leftover[] {
  const { leftovers } = world;
  if (leftovers === undefined) return [];
  const patterns = new Map(leavingPatterns(world, change).map((host) => [host.name, host.words]));
  const removals = planRemovals(world, change, plans);
  const hostsFileVerdicts = classifyHostsEntries(world, change, plans);
  const apiUrlFor = apiUrlChooser(world, change);
  const nodeUnit = nodeServiceOf(world);
  const fileFindings = Object.entries(leftovers.hosts).flatMap(([hostName, facts]) => {
    if (!isReachable(facts)) return [];
    const adviceContext = { api: apiUrlFor(hostName), unit: nodeUnit };
    // Kubeconfigs whose current context points to a leaving host.
    const serverFindings = (facts.kubeconfigs ?? []).flatMap(({ path, cluster, server, lines }) =>
      [...patterns].flatMap(([leaving, { short }]): Leftover[] => {
        if (findMatchingLines(server, short).length === 0 || pointsToHaproxy(server, leaving, change)) return [];
        const left = adviceFor({ path, leaving, ...adviceContext, kubeconfig: { cluster, isCurrent: true } });
        const asks = clientOf(path, hostName, change);
        return [{ leaving, on: hostName, what: path, lines, outcome: { left }, ...(asks && { asks }) }];
      }),
    );
    const others = facts.named.flatMap((mention): Leftover[] => {
      const { leaving, path, lines } = mention;
      // References in the leaving host's own etcd.conf and manifest are kept, in case the host returns.
      if (leaving === hostName || isRemainingPeer(mention, hostName, world, change)) return [];
      const place = { leaving, on: hostName, what: path };
      const pattern = patterns.get(leaving);
      const removal =
        path === hostsFilePath
          ? { type: "HostsFile", lines: deletableLines(hostsFileVerdicts[hostName], leaving) }
          : pattern && plannedRemoval(removals, hostName, path, pattern.whole);
      const removedLines = new Set(removal?.lines);
      const serverLines = new Set(
        serverFindings.flatMap((server) => (server.what === path && server.leaving === leaving ? server.lines : [])),
      );
      const parsedKubeconfig = facts.kubeconfigs?.find((file) => file.path === path);
      if (parsedKubeconfig && pointsToHaproxy(parsedKubeconfig.server, leaving, change))
        for (const line of parsedKubeconfig.lines) serverLines.add(line);
      const fixedLines = lines.filter((line) => removedLines.has(line));
      const left = lines.filter((line) => !removedLines.has(line) && !serverLines.has(line));
      const kubeconfig = parsedKubeconfig && { cluster: parsedKubeconfig.cluster, isCurrent: false };
      const caveat = sharesRole(leaving, change, "balancer")
        ? "The retired host keeps running as a load balancer. If the line is for that load balancer (haproxy's port or a keepalived peer), keep the line and skip the rest of this advice. Continue only if the line is for the master's API or etcd. "
        : "";
      const advice = caveat + adviceFor({ path, leaving, ...adviceContext, ...(kubeconfig && { kubeconfig }) });
      const harmlessField = parsedKubeconfig && ({ isHarmless: true } as const);
      // A kubeconfig that cannot be parsed may point to the leaving host.
      const asks = isKubeconfig(path) && parsedKubeconfig === undefined ? clientOf(path, hostName, change) : undefined;
      return [
        ...(fixedLines.length > 0 ? [{ ...place, lines: fixedLines, outcome: { fixedBy: removal?.type ?? "" } }] : []),
        ...(left.length > 0
          ? [{ ...place, lines: left, outcome: { left: advice }, ...(asks && { asks }), ...harmlessField }]
          : []),
      ];
    });
    return [...serverFindings, ...others];
  });
  const objectFindings = isReachable(leftovers.cluster)
    ? leftovers.cluster.named.map((mention) => objectFinding(mention, removals, world, change))
    : [];
  const masters = onlyLeavingAs(change, "master");
  return [
    // A host that only leaves etcd keeps running its API, so clients that use that API are not affected.
    ...fileFindings.map(({ asks, ...finding }) =>
      asks && isLeaving(finding.leaving, masters) ? { ...finding, asks } : finding,
    ),
    ...apiNameFindings(leftovers, masters, patterns),
    ...objectFindings,
    ...nodeFindings(world, masters, removals),
  ];
}

/** Returns the name of the node service unit. It is the same on all hosts, because a cluster runs either OKD or OCP. */
const nodeServiceOf = ({ hosts }: World): string =>
  Object.values(hosts).flatMap((facts) => (isReachable(facts) ? (facts.nodeService?.unit ?? []) : []))[0] ??
  nodeServiceUnits[0];

/** Checks whether a URL points to the haproxy on a leaving host instead of its API. That haproxy keeps running. */
const pointsToHaproxy = (url: string, name: string, change: Change): boolean =>
  sharesRole(name, change, "balancer") &&
  URL.canParse(url) &&
  Number(new URL(url).port || 443) !== hostApiPort(identityOf(name, change));

/** Checks whether all of the lines are `unicast_peer` entries of a host that stays a load balancer, and so a peer. */
function isRemainingPeer({ leaving, path, lines }: FileMention, on: string, world: World, change: Change): boolean {
  if (!path.startsWith(`${keepalivedFolder}/`) || !sharesRole(leaving, change, "balancer")) return false;
  const { peers = [] } = ifReachable(world.hosts[on])?.keepalived ?? {};
  return peers.filter(addressMatcher(identityOf(leaving, change))).length === lines.length;
}

/** Returns the program that depends on this kubeconfig, or undefined if only administrators use it. */
function clientOf(path: string, hostName: string, change: Change): ApiClientKind | undefined {
  // This host only runs haproxy. Its kubelet was stopped when it was retired.
  if (sharesRole(hostName, change, "balancer") && !staysAs(hostName, change, "node")) return undefined;
  if (path.startsWith(`${masterPaths.nodeFolder}/`)) return "kubelet";
  if (!staysAs(hostName, change, "master")) return undefined;
  if (path === masterPaths.adminKubeconfig) return "oc";
  return path === masterPaths.controllersKubeconfig ? "controllers" : undefined;
}

/** Finds the API's DNS names that resolve to a leaving host, as they do in a cluster without a load balancer. */
function apiNameFindings(
  { hosts }: Leftovers,
  change: Change,
  patterns: ReadonlyMap<string, HostPatterns>,
): Leftover[] {
  const leaving = leavingHostNames(change).map((name) => ({ name, isOwn: addressMatcher(identityOf(name, change)) }));
  return Object.entries(hosts).flatMap(([hostName, facts]) =>
    (isReachable(facts) ? (facts.api ?? []) : []).flatMap(({ name, addresses }): Leftover[] =>
      leaving.flatMap((host): Leftover[] => {
        const leavingIps = addresses.filter(host.isOwn);
        const isOwnName = findMatchingLines(name, patterns.get(host.name)?.short ?? "$^").length > 0;
        if (leavingIps.length === 0 || isOwnName || host.isOwn(name)) return [];
        const others = addresses.filter((address) => !leaving.some(({ isOwn }) => isOwn(address)));
        const place = { leaving: host.name, on: hostName, what: `DNS name ${name}`, isDnsName: true, lines: [] };
        const asks = clientUsingName({ name, leaving: host.name }, hostName, facts, change);
        if (asks === undefined) return [];
        const dnsAdvice = `This name resolves only to ${leavingIps.join(", ")} (${host.name}). Change the DNS record so that it points to the remaining masters.`;
        if (others.length === 0) return [{ ...place, asks, outcome: { left: dnsAdvice } }];
        const left = `Before the retirement, remove ${leavingIps.join(", ")} (${host.name}) from the DNS records of ${name}. Wait until the change has propagated. A stale record would delay clients.`;
        return [{ ...place, outcome: { left } }];
      }),
    ),
  );
}

function clientUsingName(
  { name, leaving }: { readonly name: string; readonly leaving: string },
  hostName: string,
  facts: HostLeftovers | Unreachable,
  change: Change,
): ApiClientKind | undefined {
  const { kubeconfigs } = isReachable(facts) ? facts : {};
  if (kubeconfigs === undefined) return "kubelet";
  const clients = kubeconfigs.flatMap(({ path, server }) =>
    new URL(server).hostname === name.toLowerCase() && !pointsToHaproxy(server, leaving, change)
      ? (clientOf(path, hostName, change) ?? [])
      : [],
  );
  return clients.includes("oc") ? "oc" : clients[0];
}

const hasStep = (removals: RemovalSteps, type: string, matches: (step: Step) => boolean): boolean =>
  removals.some((plan) => plan.type === type && plan.steps.some(matches));

function objectFinding(mention: ObjectMention, removals: RemovalSteps, world: World, change: Change): Leftover {
  const { leaving, namespace, name, key } = mention;
  const outcome = ((): FindingOutcome => {
    if (namespace === "default" && name === "kubernetes" && key === "addresses")
      return hasStep(removals, "ServiceEndpoints", (step) => step.do === "await-endpoints")
        ? { fixedBy: "ServiceEndpoints" }
        : {
            left: `The API server on the retired host is still running, or stopped so recently that its address has not been removed yet. Wait a minute, then check with \`oc get ${objectArgs(mention).map(quote).join(" ")}\`.`,
          };
    if (key === "leader" || key === "holderIdentity")
      return hasStep(removals, "Controllers", (step) => step.do === "disable-manifest" && step.lease)
        ? { fixedBy: "Controllers" }
        : {
            left: "The retired host still holds this leader lease. Another host should take the lease over within a minute. If none does, the component has no active leader, so check the logs of the controllers on the remaining masters.",
          };
    return { left: adviceForMention(mention, world, change) };
  })();
  return { leaving, on: "the cluster", what: `${describeObject(mention)} (${key})`, lines: [], outcome };
}

function nodeFindings(world: World, change: Change, removals: RemovalSteps): Leftover[] {
  return leavingPatterns(world, change)
    .filter(({ name }) => observedNode(name, world))
    .map(({ name }) => ({
      leaving: name,
      on: "the cluster",
      what: `Node ${nodeNameOf(name, change)}`,
      lines: [],
      outcome: hasStep(removals, "NodeRemoval", (step) => step.do === "delete-node" && step.node === name)
        ? { fixedBy: "NodeRemoval" }
        : {
            left: `After the retirement, delete the Node manually with \`${deleteNodeCommand(nodeNameOf(name, change))}\`.`,
          },
    }));
}

export const needsManualFix = (outcome: FindingOutcome): outcome is { readonly left: string } => "left" in outcome;
