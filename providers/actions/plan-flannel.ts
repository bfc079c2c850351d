/** Plans the edits of flannel's etcd endpoints, and the restarts of flanneld, on masters and nodes. */
import { unitCommand } from "../cluster/commands.ts";
import { flannelRestartCommand } from "../cluster/flannel-restart.ts";
import type { ServiceFacts } from "../cluster/host/facts.ts";
import type { NodeFacts } from "../cluster/master/facts.ts";
import { hasOperation, stayingMasters, staysAs } from "../engine/model/change-hosts.ts";
import { identityOf } from "../engine/model/identity.ts";
import { type ReturnListEditor, clientUrlToAdd, incomingMembers, planListRestore } from "../engine/model/joining.ts";
import {
  type ListEditor,
  describeListEdit,
  editedList,
  fileEditStep,
  noHostEverLeft,
  requireMasterFacts,
} from "../engine/model/planner.ts";
import { asRejoining } from "../engine/model/returns.ts";
import type { Step } from "../engine/model/step.ts";
import type { Change, Planner, World } from "../engine/model/world.ts";
import { pluralize } from "../engine/pages/layout.ts";
import { canonicalAddress } from "../formats/addresses.ts";
import { filterKeys, mapValues } from "../formats/collections.ts";
import { type FileFacts, type HostAddresses, isReachable } from "../formats/facts.ts";
import { addEndpoint, dropEndpoint } from "../formats/flanneld.ts";
import { type Settings, declaredHosts } from "../formats/settings.ts";
import { pulumiCli } from "../formats/text/own-command.ts";
import { truncatedList } from "../formats/text/quote.ts";
import { Refusal } from "../formats/text/refusal.ts";

declare module "../engine/model/step.ts" {
  interface Steps {
    "restart-flannel": {
      /** The systemd units to keep running while flanneld restarts. Normally, systemd would restart them with flanneld. */
      readonly spares?: readonly string[];
    };
  }
}

/** Describes what is wrong on the host after flanneld's restart. On a master, etcd and the API are checked too. */
export function findFlannelProblem(step: Step<"restart-flannel">, world: World, change: Change): string | undefined {
  const facts = world.hosts[step.host] ?? world.nodes[step.host];
  if (!isReachable(facts)) return "the host is unreachable";
  if (facts.flanneld?.active !== true) return "flanneld is not active";
  if (!("readiness" in facts) || !staysAs(step.host, change, "master")) return undefined;
  if (staysAs(step.host, change, "etcd") && facts.etcd?.healthy !== true)
    return `etcd is not healthy: ${facts.etcd?.detail ?? facts.etcdOutput}`;
  return facts.readiness.ready ? undefined : `the API server is not ready: ${facts.readiness.seen}`;
}

export const planFlannel: Planner = (world, change) => {
  if (noHostEverLeft(change) || hasOperation(change, "return")) return [];
  return planOnEveryHost(world, change, (host, file) => flannelEndpointsStep(host, file, world, change));
};

/** Plans the flannel edits and restarts: first the remaining masters one by one, then reachable nodes in parallel. */
function planOnEveryHost(
  world: World,
  change: Change,
  planEdit: (host: string, file: FileFacts) => Step | undefined,
): Step[] {
  const masterSteps = stayingMasters(change).flatMap((host) => {
    const { files, flanneld } = requireMasterFacts(world, host);
    return flannelSteps(host, files.flanneld && planEdit(host, files.flanneld), flanneld);
  });
  const nodes = Object.entries(world.nodes).flatMap(([host, facts]) =>
    isReachable<NodeFacts>(facts)
      ? flannelSteps(host, facts.flanneldFile && planEdit(host, facts.flanneldFile), facts.flanneld)
      : [],
  );
  return [...masterSteps, ...nodes.map((step): Step => ({ ...step, apart: true }))];
}

export const unreachableNodes = (world: World): Record<string, string> =>
  mapValues(world.nodes, (facts) => (isReachable<NodeFacts>(facts) ? undefined : facts.unreachable));

const endpointsEditor = (world: World, change: Change): ListEditor => ({
  add: (text, name) => addEndpoint(text, (urls) => clientUrlToAdd(urls, name, world, change)),
  drop: (text, name) => dropEndpoint(text, identityOf(name, change)),
});

export function flannelEndpointsStep(
  host: string,
  file: FileFacts,
  world: World,
  change: Change,
  toAdd = incomingMembers(change),
): Step | undefined {
  const list = editedList(host, file, change, { ...endpointsEditor(world, change), toAdd });
  return list && fileEditStep(host, list.edit, describeListEdit(list, "flannel's etcd endpoints"), list.dropped);
}

export const planFlannelReturn: Planner = (world, change) => {
  const list: ReturnListEditor = {
    ...endpointsEditor(world, asRejoining(change)),
    listName: "flannel's etcd endpoints",
    role: "etcd",
  };
  const nodes = filterKeys(world.nodes, (host) => !staysAs(host, change, "master"));
  return planOnEveryHost({ ...world, nodes }, change, (host, file) => planListRestore(host, file, list, world, change));
};

/** Refuses to retire a node until `pulumi up` has stored which Node object and machine belong to its name. */
export function refuseUnrecordedNodes(storedNodes: HostAddresses, settings: Settings): Refusal[] {
  const declaredNames = Object.entries(declaredHosts(settings)).flatMap(([name, { address }]) => [name, address]);
  const namesAndAddresses = new Set(declaredNames.map(canonicalAddress));
  const deletedNodes = Object.entries(storedNodes).flatMap(([name, address]) =>
    [name, address].some((key) => namesAndAddresses.has(canonicalAddress(key))) ? [] : [name],
  );
  if (!settings.retireNodes || deletedNodes.length === 0) return [];
  const entries = deletedNodes.length === 1 ? "entry" : "entries";
  const explanation = {
    summary: `${truncatedList(deletedNodes, 5)} cannot be retired yet.`,
    details:
      "No run has recorded the node's machine id and Node object yet. Without that record, the wrong machine could be retired.",
    fix: [
      "Do these steps in order:",
      `- Add the deleted ${entries} back to \`openshift-masters:nodes\`.`,
      `- Run \`${pulumiCli("up")}\`. That run creates the record.`,
      `- Delete the ${entries} again.`,
    ],
  };
  return [new Refusal("node-not-recorded", explanation, { remedies: [{ do: "undo-edit", hosts: deletedNodes }] })];
}

/** Returns the `edit` step, if any, followed by a flanneld restart if flanneld would otherwise run with old settings. */
export function flannelSteps(host: string, edit: Step | undefined, service: ServiceFacts | undefined): Step[] {
  const needsRestart = service !== undefined && (edit !== undefined ? service.active : service.stale);
  const dependentUnits = service?.requiredBy ?? [];
  const edits = edit ? [edit] : [];
  if (!needsRestart) return edits;
  const step = { do: "restart-flannel", host, title: "restart flanneld and verify that it is active" } as const;
  if (dependentUnits.length === 0) return [...edits, { ...step, commands: [unitCommand("restart", "flanneld")] }];
  const notes = [
    `This step restarts only flanneld. systemd would normally restart ${dependentUnits.join(", ")} too, but the step prevents that and verifies that nothing else was restarted.`,
  ];
  return [...edits, { ...step, spares: dependentUnits, commands: [flannelRestartCommand], notes }];
}

export const summarizeFlannel = (steps: readonly Step[]): string =>
  `${pluralize(new Set(steps.map(({ host }) => host)).size, "host")}: update etcd endpoints, restart flanneld (docker keeps running)`;
