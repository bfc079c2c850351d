/** Sets up each main operation in the lab, by changing the hosts and editing the configuration. */
import { resetLab } from "../../lab/lab.ts";
import { loseMachine } from "../../lab/new-machine.ts";
import { addNodes, withAddedNodes } from "../../lab/nodes.ts";
import { scaleUpMaster } from "../../lab/scale-up.ts";
import { declareMaster, readyMachineFor } from "../lab/replacements.ts";
import { TestStack, assertSucceeded } from "../lab/stack.ts";
import type { RecordedOperation } from "./recording.ts";

export const prepareOnLab: Readonly<Record<RecordedOperation, (stack: TestStack) => unknown>> = {
  retire: (stack) => stack.drop("master-3"),
  restore: (stack) => declareMaster(stack, "master-3"),
  "member-out": (stack) => stack.withMember("master-3", false),
  "member-in": (stack) => stack.withMember("master-3", true),
  replace: async (stack) => {
    await loseMachine("master-2");
    stack.acknowledge(await readyMachineFor("master-2"));
  },
  adopt: async (stack) => declareMaster(stack, await scaleUpMaster()),
  "retire-node": (stack) => stack.drop("node-1").set("retireNodes", "true"),
};

/**
 * Resets the lab for a scenario, runs a new stack's first `up`, and then runs the work.
 * @param project the checkout whose program runs; by default this one
 */
export async function withAdoptedLab<T>(
  story: { readonly masters: number; readonly withWorkers?: true },
  { name, project }: { readonly name: string; readonly project?: string },
  work: (stack: TestStack) => Promise<T>,
): Promise<T> {
  await resetLab({ masters: story.masters });
  const stack = await TestStack.create(name, story.masters, project);
  const kubelets = "withWorkers" in story ? await addNodes() : undefined;
  try {
    assertSucceeded(await (kubelets ? stack.edit(withAddedNodes) : stack).up());
    return await work(stack);
  } finally {
    await kubelets?.stop();
  }
}
