/** Shared helpers for the tests that run on the simulated cluster. */
import assert from "node:assert/strict";
import type { Step } from "../../providers/engine/model/step.ts";
import { type Stop, killAt } from "../harness/interruption.ts";
import { type HostEntry, newMachineRisk } from "../../simulator/config.ts";
import type { Cluster } from "../../simulator/model/cluster.ts";
import { reinstall, setPower, site } from "../../simulator/model/install.ts";
import { type Machine, components, isStarted } from "../../simulator/model/machine.ts";
import type { Run, Stack } from "../harness/stack.ts";
import { sampleOfRuns } from "../support/samples.ts";

export const masterName = (n: number): string => site.master(n).name;
export const nodeName = (n: number): string => site.node(n).name;
export const etcdName = (n: number): string => site.etcd(n).name;

/** Runs a successful `up` without a preview, which halves the time. */
export const quickUp = (stack: Stack, stop?: Stop): Promise<Run> => stack.mustUp({ skipPreview: true, stop });

export function powerOff(stack: Stack, name: string): Stack {
  setPower(stack.cluster, stack.cluster.machine(name), false);
  return stack;
}

/** Installs an empty machine, declares it as a master, and confirms it. */
export function declareNewMaster(stack: Stack, n: number, entry: Partial<HostEntry> = {}): Stack {
  const machine = reinstall(stack.cluster, site.master(n));
  return stack
    .putLine(machine.name, entry, "masters")
    .acknowledge(...stack.config.acknowledge, newMachineRisk(machine));
}

export const oneLineOf = (text: string): string => text.replace(/\s+/g, " ");

/** Asserts that `up` is refused without doing anything, and returns the refusal as one line. */
export async function refusalOfUp(stack: Stack): Promise<string> {
  const { refusal, steps } = await stack.up({ skipPreview: true });
  assert.deepEqual(steps, []);
  assert.notEqual(refusal, "");
  return oneLineOf(refusal);
}

export async function assertNoUpdate(stack: Stack): Promise<void> {
  assert.deepEqual((await quickUp(stack)).updated, []);
}

/** Asserts that an `up` changes nothing in the cluster. It may take backups. */
export async function assertNoAction(stack: Stack): Promise<Run> {
  const run = await quickUp(stack);
  assert.deepEqual(run.actions, []);
  return run;
}

/** Returns the kinds of the steps, without bookkeeping steps and consecutive duplicates. */
export const kindsInOrder = (steps: readonly Step[]): string[] =>
  steps
    .map((step) => step.do)
    .filter((kind) => kind !== "prune" && kind !== "record-end")
    .filter((kind, at, all) => kind !== all[at - 1]);

export const startedOn = (machine: Machine): string[] => components.filter((name) => isStarted(machine, name)).sort();

/** Returns all files by `host:path`, and the inventory. `except` omits a host, or a single `host:path`. */
export function filesOfSite({ machines, inventory }: Cluster, ...except: readonly string[]): Record<string, string> {
  const files = machines
    .filter(({ name }) => !except.includes(name))
    .flatMap(({ name, files: all }) =>
      Object.entries(all).map(([path, { text }]) => [`${name}:${path}`, text] as const),
    );
  return { ...Object.fromEntries(files.filter(([key]) => !except.includes(key))), inventory: inventory.text };
}

/**
 * Kills the stack's next `up` before each of its steps in turn, each time on a copy of the stack.
 * @param afterKill called after each kill, with the killed run and an uninterrupted run
 * @param sample chooses the positions of the steps
 */
export async function afterEachKill(
  start: Stack,
  afterKill: (stack: Stack, killed: Run, uninterrupted: Run) => Promise<void>,
  sample: (positions: readonly number[]) => readonly number[] = sampleOfRuns,
): Promise<void> {
  const uninterrupted = await quickUp(start.copy());
  for (const at of sample([...uninterrupted.steps.keys()])) {
    const stack = start.copy();
    await afterKill(stack, await quickUp(stack, killAt(at)), uninterrupted).catch((cause: unknown) => {
      throw new Error(`after a kill before step ${at}, ${uninterrupted.steps[at]?.do ?? ""}`, { cause });
    });
  }
}
