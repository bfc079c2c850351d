/** Finds the parts of the hosts that fail. They are never repaired, as an administrator may have disabled one on purpose. */
import { type ClusterFacts, queryFailure } from "../../../cluster/api/facts.ts";
import { sdnNamespace } from "../../../cluster/api/sdn.ts";
import { enableManifestCommand, etcdLogsCommand, masterLogsCommand } from "../../../cluster/commands.ts";
import {
  type MasterFacts,
  hasEtcdService,
  hasRunningControllers,
  isManifestDisabled,
} from "../../../cluster/master/facts.ts";
import { apiPod, controllersPod, etcdPod, masterPaths } from "../../../cluster/paths.ts";
import { addressMatcher } from "../../../formats/addresses.ts";
import { hasAnswered, ifReachable, isReachable } from "../../../formats/facts.ts";
import { verbatim, withoutQuotedOutput } from "../../../formats/text/explained-error.ts";
import { manualPathInProject, pulumiCli } from "../../../formats/text/own-command.ts";
import { escapeAsOneLine, quote, sh } from "../../../formats/text/quote.ts";
import { addressInChange, stayingMasters, staysAs } from "../change-hosts.ts";
import { identityOf, nodeNameOf, stayingEtcdHosts } from "../identity.ts";
import { hasMember } from "../members.ts";
import { isCutOff } from "../recovered-cluster.ts";
import { type Change, type Observation, type World, observedNode } from "../world.ts";
import { type Finding, type HealthComponent, componentOf } from "./findings.ts";
import { findPoolFaults } from "./pools.ts";

interface CheckedHost extends Observation {
  readonly host: string;
  readonly facts: MasterFacts;
}

export const findMasterFaults = (world: World, change: Change): Finding[] =>
  stayingMasters(change).flatMap((master) => faultsOfHost(master, world, change));

export const faultsOfMasters = (findings: readonly Finding[], change: Change): Finding[] =>
  findings.filter((finding) => componentOf(finding) !== undefined && staysAs(finding.host, change, "master"));

/** Checks a remaining master or etcd host. */
export function faultsOfHost(host: string, world: World, change: Change): Finding[] {
  const facts = world.hosts[host];
  if (!isReachable(facts)) return [unreachableFault(host, world, change)];
  const checked = { host, facts, world, change };
  if (!staysAs(host, change, "master")) return memberFaults(checked);
  const node = nodeFaults(checked);
  // The pool and endpoint checks are skipped unless the API is ready, and the sdn check unless the Node is healthy.
  const isServing = facts.readiness.ready;
  return [
    ...memberFaults(checked),
    ...(isServing ? [] : [apiFault(checked)]),
    ...(hasRunningControllers(facts) ? [] : [controllersFault(checked)]),
    ...node,
    ...(isServing ? [...findPoolFaults(host, world, change), ...endpointFaults(checked)] : []),
    ...(node.length === 0 ? sdnFaults(checked) : []),
  ];
}

const fault = (part: HealthComponent, host: string, variant: string, summary: string, fix: string): Finding => ({
  code: part,
  part,
  host,
  variant,
  explanation: { summary, fix },
});

const listOf = (host: string, change: Change): string =>
  `\`openshift-masters:${staysAs(host, change, "master") ? "masters" : "etcd.hosts"}\``;

function unreachableFault(host: string, world: World, change: Change): Finding {
  const [code, facts, hosts] = ["host-unreachable", world.hosts[host], [host]] as const;
  if (!hasAnswered(facts) && isCutOff(host, world)) {
    const [up, variant] = [`\`${pulumiCli("up")}\``, listOf(host, change)];
    const explanation = {
      summary: `etcd was recovered without ${host}.`,
      details: "A machine that starts with the old data may serve it to clients, and act on it.",
      fix: [
        `Keep the old machine off, and delete its entry from ${variant}. ${up} then asks you to accept the risk \`host-gone:${host}\`.`,
        staysAs(host, change, "master") ? `Or reinstall the machine, and run ${up} to restore it from its backup.` : "",
      ],
    };
    return { code, host, part: "lost-host", variant, explanation, remedies: [{ do: "delete-entry", hosts }] };
  }
  const login = `\`${sh`ssh ${addressInChange(host, change) ?? host}`}\``;
  const { unreachable = "", output = [] } = isReachable(facts) ? {} : (facts ?? {});
  // The host's own words say most.
  const details = [...output.map((line) => verbatim(`| ${line}`)), withoutQuotedOutput(unreachable)];
  const [variant, summary, fix] = hasAnswered(facts)
    ? ["failing", `${host} accepts a login, but its commands fail.`, `Log in with ${login}, and fix that error.`]
    : ["silent", `${host} is unreachable.`, `Check that the machine is running, and that ${login} works.`];
  return { code, host, variant, explanation: { summary, details, fix }, remedies: [{ do: "repair", hosts }] };
}

function apiFault({ host, facts }: CheckedHost): Finding {
  const [code, command] = ["api-not-ready", enableManifestCommand(apiPod.manifest)] as const;
  if (isManifestDisabled(facts, apiPod.manifest)) {
    const explanation = { summary: `The API server on ${host} is disabled.`, fix: startHint(apiPod.manifest) };
    return { code, host, variant: "disabled", explanation, remedies: [{ do: "run", host, command }] };
  }
  const explanation = {
    summary: `The API server on ${host} is not ready.`,
    details: `The readiness check failed at ${facts.readiness.asked}: ${escapeAsOneLine(facts.readiness.seen)}`,
    fix: logsHint(masterLogsCommand("api")),
  };
  return { code, host, variant: "", explanation, remedies: [{ do: "repair", hosts: [host] }] };
}

function controllersFault({ host, facts }: CheckedHost): Finding {
  const { manifest } = controllersPod;
  if (isManifestDisabled(facts, manifest))
    return fault("controllers", host, "disabled", `The controllers on ${host} are disabled.`, startHint(manifest));
  const [variant, fix] = facts.pods.includes(manifest)
    ? ["failing", logsHint(masterLogsCommand("controllers"))]
    : ["missing", `Copy the missing ${masterPaths.pods}/${manifest} from another master.`];
  return fault("controllers", host, variant, `The controllers on ${host} are not running.`, fix);
}

/** The two runs also replace a damaged member. */
export const rebuildMemberAdvice = (): string =>
  `Add \`etcd: false\` to the master's entry in \`openshift-masters:masters\`, and run \`${pulumiCli("up")}\`. A second run without that setting adds a new member.`;

export function missingMemberFault(host: string, world: World, change: Change): Finding {
  const facts = ifReachable(world.hosts[host]);
  const isRetired = facts !== undefined && isManifestDisabled(facts, apiPod.manifest);
  const keepsEntry = staysAs(host, change, "master") && !isRetired;
  // Only the scale-up installs etcd.
  const canRebuild = keepsEntry && facts?.files.etcdConf !== undefined;
  const removal = keepsEntry ? "add `etcd: false` to its entry in" : "delete its entry from";
  const scaleUp = `Otherwise, add it to etcd with openshift-ansible's playbooks/openshift-etcd/scaleup.yml. Use a copy of the inventory without the [lb] group, to protect haproxy.cfg. See ${manualPathInProject("docs/add-or-bring-back.md#use-the-playbooks")}`;
  return {
    code: "member-missing",
    host,
    variant: [canRebuild, keepsEntry, isRetired].join(),
    explanation: {
      summary: `${host} is in the stack configuration, but is not an etcd member.`,
      details: isRetired
        ? `It looks like a retired master, because its API server manifest is in ${masterPaths.disabled}. A restore needs the Pulumi state that retired it.`
        : undefined,
      fix: canRebuild
        ? [rebuildMemberAdvice(), "If the member was removed on purpose, omit the second run."]
        : [`If it was removed on purpose, ${removal} ${listOf(host, change)}.`, scaleUp],
    },
    remedies: [{ do: keepsEntry ? "leave-etcd" : "delete-entry", hosts: [host] }, { do: "manual" }],
  };
}

export function unhealthyMemberFault(host: string, facts: MasterFacts): Finding {
  const noLeader = `The member sees no leader. It may be cut off from the others' port ${etcdPod.peerPort}.`;
  const failure = `The health check failed: ${facts.etcd?.detail ?? facts.etcdOutput}`;
  const explanation = {
    summary: `The etcd member on ${host} is not healthy.`,
    details: [failure, facts.etcd?.status?.leaderId === "0" ? noLeader : ""],
    fix: logsHint(etcdLogsCommand(hasEtcdService(facts))),
  };
  return { code: "member-unhealthy", host, variant: "", explanation, remedies: [{ do: "repair-etcd", hosts: [host] }] };
}

function memberFaults({ host, facts, world, change }: CheckedHost): Finding[] {
  if (!Object.hasOwn(stayingEtcdHosts(change), host)) return [];
  if (hasMember(host, world, change) === false) return [missingMemberFault(host, world, change)];
  return facts.etcd?.healthy === true ? [] : [unhealthyMemberFault(host, facts)];
}

const factsIfQueried = ({ cluster }: World, query: "nodes" | "endpoints"): ClusterFacts | undefined =>
  queryFailure(cluster, query) === undefined ? ifReachable(cluster) : undefined;

const uncheckedFault = (part: HealthComponent, host: string, what: string, command: string): Finding => ({
  ...fault(part, host, "", `${what} could not be checked.`, `Make sure that \`${command}\` works on the masters.`),
  code: "not-checked",
});

function nodeFaults({ host, facts, world, change }: CheckedHost): Finding[] {
  const cluster = factsIfQueried(world, "nodes");
  if (cluster === undefined) return [uncheckedFault("node", host, `The Node of ${host}`, "oc get nodes")];
  const node = cluster.nodes.find(({ name }) => name === host);
  if (node?.ready === true) return [];
  const { unit = "atomic-openshift-node" } = facts.nodeService ?? {};
  const register = `To register it, run \`systemctl restart ${quote(unit)}\` on that host.`;
  if (node === undefined) return [fault("node", host, "missing", `${host} is not registered as a Node.`, register)];
  return [notReadyFault(host, nodeNameOf(host, change))];
}

export const notReadyFault = (host: string, node: string): Finding =>
  fault("node", host, "", `The Node of ${host} is NotReady.`, whyHint(sh`oc describe node ${node}`));

function endpointFaults({ host, facts, world, change }: CheckedHost): Finding[] {
  const cluster = factsIfQueried(world, "endpoints");
  const place = "the Endpoints of the kubernetes service";
  if (cluster === undefined)
    return factsIfQueried(world, "nodes")
      ? [uncheckedFault("endpoints", host, `The entry for ${host} in ${place}`, "oc get endpoints -n default")]
      : [];
  const addresses = [
    ...identityOf(host, change).addresses,
    ...(facts.identity.addresses ?? []),
    ...(cluster.nodes.find(({ name }) => name === host)?.addresses ?? []),
  ];
  if (cluster.endpoints.addresses.some(addressMatcher({ name: host, addresses }))) return [];
  const fix = "Check `masterIP` in its master-config.yaml, then run `master-restart api` on that host.";
  return [fault("endpoints", host, "", `${host} is missing from ${place}.`, fix)];
}

function sdnFaults({ host, world: { sdn }, change }: CheckedHost): Finding[] {
  if (sdn === undefined) return [];
  const oc = `oc -n ${sdnNamespace}`;
  if ("unknown" in sdn) return [uncheckedFault("sdn", host, `The sdn pod of ${host}`, `${oc} get pods`)];
  const pods = sdn.pods.filter(({ node }) => node === nodeNameOf(host, change));
  const [pod] = pods;
  if (pod === undefined)
    return [fault("sdn", host, "missing", `${host} has no sdn pod.`, whyHint(`${oc} describe daemonset sdn`))];
  const fix = whyHint(`${oc} ${sh`describe pod ${pod.name}`}`);
  return pods.some(({ ready }) => ready) ? [] : [fault("sdn", host, "", `The sdn pod on ${host} is not ready.`, fix)];
}

/** Lists the cordoned masters. A cordon is not a fault, because some clusters keep their masters unschedulable. */
export const cordonedMasters = (world: World, change: Change): string[] =>
  stayingMasters(change).filter((name) => observedNode(name, world)?.unschedulable);

const startHint = (manifest: string): string =>
  `If nobody disabled that pod on purpose, run \`${enableManifestCommand(manifest)}\` on that host.`;
const logsHint = (command: string): string => `Read the log with \`${command}\` on that host, and repair the cause.`;
const whyHint = (command: string): string => `To find out why, run \`${escapeAsOneLine(command)}\`.`;
