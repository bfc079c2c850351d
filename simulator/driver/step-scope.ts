/** The cluster, context and helper methods that are passed to a simulated step. */
import { newPodComment } from "../../providers/cluster/master/restart-annotation.ts";
import type { StepContext } from "../../providers/engine/lifecycle/session.ts";
import { remoteHostOf } from "../../providers/engine/lifecycle/step-context.ts";
import { nodeNameOf } from "../../providers/engine/model/identity.ts";
import type { Step, Steps } from "../../providers/engine/model/step.ts";
import type { FileReplacement } from "../../providers/formats/facts.ts";
import { Refusal } from "../../providers/formats/text/refusal.ts";
import { RemoteError } from "../../providers/remote/host/errors.ts";
import type { Cluster } from "../model/cluster.ts";
import { type Component, type Machine, forgetCrashes, textOf } from "../model/machine.ts";
import type { Node } from "../model/workloads.ts";
import { sshTimeoutMessage, reachableAt } from "./probes.ts";

export class StepScope {
  readonly cluster: Cluster;
  readonly context: StepContext;
  /** Marks a point between two effects of a step. It throws if the run is to be interrupted at this point. */
  readonly checkpoint: () => void;

  constructor(cluster: Cluster, context: StepContext, checkpoint: () => void) {
    this.cluster = cluster;
    this.context = context;
    this.checkpoint = checkpoint;
  }

  /** Returns the machine that answers at the host's declared address. @throws RemoteError if none does */
  connect(host: string): Machine {
    const machine = reachableAt(this.cluster, remoteHostOf(this.context, host).address);
    if (machine) return machine;
    throw new RemoteError({ host, what: "connecting", outcome: "not-done", seen: sshTimeoutMessage(host) });
  }

  /** @throws Error if the API of that master is not ready */
  requireApi(host: string): void {
    if (!this.cluster.serves(this.connect(host))) throw new Error(`${host}: oc: connection refused`);
  }

  /** Finds the Node of a declared host, as `oc` on the step's host would. */
  findNode(step: { readonly host: string; readonly node: string }): Node | undefined {
    this.requireApi(step.host);
    return this.cluster.findNode(nodeNameOf(step.node, this.context.change));
  }

  node(step: { readonly host: string; readonly node: string }): Node {
    if (this.cluster.alarms.length > 0) throw new Error("etcdserver: mvcc: database space exceeded");
    const node = this.findNode(step);
    if (node === undefined) throw new Error(`nodes "${step.node}" not found`);
    return node;
  }

  /** Enables a manifest. Only a step whose plan shows the annotation makes it a new pod, which has no back-off. */
  startPod({ host, commands = [] }: Step, manifest: Component): void {
    const machine = this.connect(host);
    if (commands.includes(newPodComment(manifest))) forgetCrashes(machine, manifest);
    this.cluster.setManifest(machine, manifest, "enabled");
  }

  /** Replaces a file and keeps a copy of it. @throws Refusal if the file has changed since it was read */
  replaceFile(machine: Machine, { before, after, keepsTime }: FileReplacement): void {
    const { path, text } = before;
    const old = machine.files[path];
    if (old === undefined || textOf(machine, path) !== text)
      throw new Refusal("file-changed", { summary: `${path} on ${machine.name} changed after this run read it.` });
    const at = this.cluster.tick();
    machine.keptCopies.unshift({ path, text, run: this.context.session.run, at });
    machine.files[path] = { text: after, modified: keepsTime ? old.modified : at };
  }
}

/** The simulated implementation of each given kind of step. A returned object becomes part of the outputs. */
export type SimulatedSteps<Kind extends keyof Steps> = {
  readonly [K in Kind]: (scope: StepScope, step: Step<K>) => unknown;
};
