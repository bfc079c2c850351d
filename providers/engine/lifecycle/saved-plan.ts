/**
 * Makes Pulumi's `preview --save-plan` and `up --plan` work. Pulumi compares each resource only when its turn comes, which
 * may be in the middle of a retirement. So the first resource gets a hash of the whole change, and the inputs that differ
 * between two runs, such as an operation's id, are saved as unknown.
 */
import { readFileSync } from "node:fs";
import { z } from "zod";
import { messageOf } from "../../formats/text/explained-error.ts";
import { pulumiCli } from "../../formats/text/own-command.ts";
import { Refusal } from "../../formats/text/refusal.ts";
import type { Inputs } from "../model/inputs.ts";
import type { Step } from "../model/step.ts";
import type { Change } from "../model/world.ts";
import { planHash } from "../pages/plan-hash.ts";
import type { ResourceCall } from "./resource-call.ts";
import type { Session } from "./session.ts";

/** What Pulumi's protocol sends for a value that is not known in a preview. */
export const unknownValue = "04da6b54-80e4-46f7-96ec-b56ff0331ba9";

export const varyingInputs: Inputs = Object.fromEntries(
  ["ledger", "due", "files", "lines"].map((key) => [key, unknownValue]),
);

export const usesSavedPlan = ({ pages: { log } }: Session): boolean =>
  log.command.savesPlan || log.command.planFile !== undefined;

const savedPlanSchema = z.object({
  resourcePlans: z.record(
    z.string(),
    z.object({
      steps: z.array(z.string()).default([]),
      goal: z.object({ inputDiff: z.unknown().optional() }).nullish(),
    }),
  ),
});

const saveAgain = (): string =>
  `Save a new plan with \`${pulumiCli("preview", "--save-plan", "plan.json")}\`, review it, and apply that one.`;

/** Returns what the plan that this run applies says about a resource. Undefined without `--plan`. */
async function savedPartOf({ session, news }: ResourceCall) {
  const { planFile } = session.pages.log.command;
  if (planFile === undefined) return undefined;
  const { resourcePlans } = await session.once("saved plan", () => {
    try {
      return Promise.resolve(savedPlanSchema.parse(JSON.parse(readFileSync(planFile, "utf8"))));
    } catch (error) {
      const summary = `Could not read the saved plan ${planFile}.`;
      throw new Refusal("not-approved", { summary, details: messageOf(error), fix: saveAgain() });
    }
  });
  return resourcePlans[String(news["urn"])] ?? { steps: [] as string[] };
}

/** False if Pulumi would stop the run at an update of this resource. */
export const allowsUpdate = async (call: ResourceCall): Promise<boolean> =>
  (await savedPartOf(call))?.steps.includes("update") ?? true;

/** Returns the first resource's input that binds a saved plan to these steps. @throws Refusal if it has other steps */
export async function bindSavedPlan(call: ResourceCall, steps: readonly Step[], change: Change): Promise<Inputs> {
  const planHashInput = planHash({ parts: [{ steps, open: [] }], accepted: change.settings.acknowledge }, change);
  const saved = await savedPartOf(call);
  // A saved plan has only the inputs that differ from the state.
  const savedText = JSON.stringify(saved?.goal?.inputDiff ?? {});
  const isSame = savedText.includes('"__planHash"')
    ? savedText.includes(planHashInput)
    : call.olds["planHash"] === planHashInput;
  if (saved === undefined || isSame) return { planHash: planHashInput };
  throw new Refusal("not-approved", {
    summary: "The current plan is not the plan that was saved.",
    details: "The configuration, a file or a host has changed since then, or a part of the plan is done.",
    fix: saveAgain(),
  });
}
