/** Simulates the steps that change Nodes, their pods, and the services on a host. */
import { infraWorkloadOf, workloadKey } from "../../providers/actions/drain/capacity.ts";
import { namespacedName } from "../../providers/actions/drain/dry-run.ts";
import type { SdnHost } from "../../providers/actions/plan-machine.ts";
import { planEgressRestore } from "../../providers/actions/remembered-egress.ts";
import { controllerKey } from "../../providers/cluster/api/facts.ts";
import { nodeNameOf } from "../../providers/engine/model/identity.ts";
import { memberOfHost } from "../../providers/engine/model/members.ts";
import { isLeavingNode } from "../../providers/engine/model/nodes.ts";
import type { Step } from "../../providers/engine/model/step.ts";
import { egressFactsOf, sdnFactsOf } from "../model/facts.ts";
import { type Component, type Unit, isActive, isStarted } from "../model/machine.ts";
import { podWithHungVolume } from "../model/sickness.ts";
import { canMove, evictPods, podsOn } from "../model/workloads.ts";
import type { SimulatedSteps, StepScope } from "./step-scope.ts";

function drain(scope: StepScope, step: Step<"drain" | "drain-node">): void {
  const node = scope.node(step);
  node.unschedulable = true;
  const hasHungMount = scope.cluster.machineAt(node.address)?.sickness === "mount-hung";
  const stuck = podsOn(scope.cluster, node.name).filter(
    (pod) => canMove(pod) && (!scope.cluster.isReady(node) || (hasHungMount && pod.name === podWithHungVolume)),
  );
  const remaining = (stuck.length > 0 ? stuck : evictPods(scope.cluster, node.name)).filter(
    (pod) => !step.pinned.includes(controllerKey(pod)),
  );
  if (remaining.length === 0) return;
  scope.cluster.tick(step.timeout);
  throw new Error(`The drain of ${step.node} is blocked. Remaining pods: ${remaining.map(namespacedName).join(", ")}`);
}

/** Returns the labels or taints that result from applying the `oc` commands with this verb. */
function applyMarkCommands(marks: readonly string[], commands: readonly (readonly string[])[], verb: string): string[] {
  const given = commands
    .filter((words) => words.includes(verb))
    .flatMap((words) => words.filter((word) => /^\w.*=/.test(word)));
  const keyOf = (mark: string): string => mark.replace(/=.*/, "");
  return [...marks.filter((mark) => !given.map(keyOf).includes(keyOf(mark))), ...given].sort();
}

function requireNetwork({ cluster, context }: StepScope, sdn: SdnHost | undefined): void {
  if (sdn === undefined) return;
  const pod = sdnFactsOf(cluster).pods.find(({ node }) => node === nodeNameOf(sdn.name, context.change));
  if (pod?.ready !== true) throw new Error(`the pod network of ${sdn.name} does not work`);
}

export const nodeSteps: SimulatedSteps<
  | "cordon"
  | "delete-finished"
  | "drain"
  | "drain-node"
  | "scale"
  | "delete-node"
  | "restore-node"
  | "start-node-service"
  | "stop-node-service"
  | "restart-flannel"
  | "disable-manifest"
  | "enable-manifest"
  | "await-endpoints"
> = {
  cordon: (scope, step) => (scope.node(step).unschedulable = true),
  "delete-finished": ({ cluster }, { pods }) => {
    cluster.pods = cluster.pods.filter((pod) => !pods.map(namespacedName).includes(namespacedName(pod)));
  },
  drain,
  "drain-node": drain,
  // A controller deletes its pending pods first, and the real step never scales down further than that.
  scale: ({ cluster }, { workload }) => {
    cluster.pods = cluster.pods.filter(
      (pod) => pod.node !== "" || workloadKey(infraWorkloadOf(pod)) !== workloadKey(workload),
    );
  },
  "delete-node": (scope, step) => {
    const { cluster, context } = scope;
    if (!isLeavingNode(step.node, context.change) && memberOfHost(step.node, context.change, cluster.members))
      throw new Error(`the Node ${step.node} is not deleted: it is still an etcd member`);
    cluster.deleteNode(scope.findNode(step)?.name ?? "");
  },
  "restore-node": (scope, step) => {
    const node = scope.node(step);
    if (step.first.some((words) => words.includes("cordon"))) node.unschedulable = true;
    const { labels, taints } = node.marks;
    node.marks = {
      labels: applyMarkCommands(labels, step.first, "label"),
      taints: applyMarkCommands(taints, step.first, "taint"),
    };
    scope.checkpoint();
    requireNetwork(scope, step.sdn);
    if (!scope.cluster.isReady(node)) throw new Error(`the Node ${step.node} does not become Ready`);
    const restored = step.egress && planEgressRestore(node.name, step.egress, egressFactsOf(scope.cluster)).patch;
    if (restored) node.egress = { egressIPs: [], egressCIDRs: [], ...restored };
    const patch = step.last.join(" ");
    if (patch.includes("unschedulable")) node.unschedulable = false;
    node.returned = /returned":"(\d+)"/.exec(patch)?.[1] ?? "";
  },
  "start-node-service": (scope, { host, unit, staysDisabled, first }) => {
    const machine = scope.connect(host);
    if (first?.commands.some((command) => command.includes("flanneld")) === true)
      scope.cluster.startService(machine, "flanneld");
    scope.checkpoint();
    const service = machine.services[unit as Unit];
    if (service !== undefined && isActive(machine, unit as Unit)) service.enabled = true;
    else scope.cluster.startService(machine, unit as Unit, !staysDisabled);
  },
  "stop-node-service": (scope, { host, unit }) => scope.cluster.stopService(scope.connect(host), unit as Unit),
  "restart-flannel": (scope, { host }) => scope.cluster.startService(scope.connect(host), "flanneld", false),
  "disable-manifest": (scope, { host, manifest, lease }) => {
    const { cluster } = scope;
    const machine = scope.connect(host);
    cluster.setManifest(machine, manifest as Component, "disabled");
    if (isStarted(machine, manifest as Component)) throw new Error(`${host}: the pod of ${manifest} does not stop`);
    if (lease && !isStarted(cluster.findMachine(cluster.leaseHolder), "controller.yaml"))
      throw new Error("no other master takes the controllers' leases");
  },
  "enable-manifest": (scope, step) => {
    const { host, manifest, sdn } = step;
    const machine = scope.connect(host);
    requireNetwork(scope, sdn);
    scope.startPod(step, manifest as Component);
    if (!isStarted(machine, manifest as Component)) throw new Error(`${host}: the pod of ${manifest} does not start`);
    if (manifest === "apiserver.yaml") scope.requireApi(host);
  },
  "await-endpoints": ({ cluster }, { addresses }) => {
    const listed = cluster.servingMasters.map(({ address }) => address);
    if (listed.toSorted().join() !== addresses.toSorted().join())
      throw new Error(`the kubernetes service has the endpoints ${listed.join(", ")}`);
  },
};
