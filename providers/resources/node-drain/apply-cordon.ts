/** Cordons and uncordons a Node, and verifies the result. */
import { ocAsAdmin } from "../../cluster/commands.ts";
import type { StepContext } from "../../engine/lifecycle/session.ts";
import { remoteHostOf, queryNodes } from "../../engine/lifecycle/step-context.ts";
import { nodeNameOf } from "../../engine/model/identity.ts";
import type { Step } from "../../engine/model/step.ts";

export async function cordonNode(context: StepContext, step: Step<"cordon">): Promise<void> {
  await remoteHostOf(context, step.host).run(ocAsAdmin(["adm", "cordon", nodeNameOf(step.node, context.change)]), {
    what: `making ${step.node} unschedulable`,
    deadline: 60,
  });
  if (!(await queryNodes(context, step.host)).some((node) => node.name === step.node && node.unschedulable))
    throw new Error(`${step.node} is still schedulable after oc adm cordon`);
}

export async function uncordonNode(context: StepContext, through: string, node: string): Promise<void> {
  await remoteHostOf(context, through).run(ocAsAdmin(["adm", "uncordon", nodeNameOf(node, context.change)]), {
    what: `making ${node} schedulable again`,
    deadline: 60,
  });
  if (!(await queryNodes(context, through)).some((candidate) => candidate.name === node && !candidate.unschedulable))
    throw new Error(`${node} is still unschedulable after oc adm uncordon`);
}
