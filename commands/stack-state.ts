/** Reads the retirements from the Pulumi state, for commands that run without the engine. */
import { z } from "zod";
import type { StoredRetirements } from "../providers/checks/follow-up/collect.ts";
import { type Ledger, emptyLedger } from "../providers/engine/ledger/ledger.ts";
import { unhideProperties } from "../providers/engine/lifecycle/provider.ts";
import { workSchema } from "../providers/engine/lifecycle/resource-call.ts";
import { storedLedger } from "../providers/engine/lifecycle/resource-ledger.ts";
import { type Retired, mergeRetired } from "../providers/engine/model/inputs.ts";
import { messageOf } from "../providers/formats/text/explained-error.ts";
import { Refusal } from "../providers/formats/text/refusal.ts";
import { resourceChain } from "../providers/resources/chain.ts";
import { preflight } from "../providers/resources/preflight/resource.ts";
import { retirementReport } from "../providers/resources/retirement-report/resource.ts";
import { queryPulumi } from "../tools/engine.ts";

type StoredState = StoredRetirements & { readonly retired: Retired; readonly hasResources: boolean };

export async function readStoredRetirements(stack: string): Promise<StoredState> {
  // Without a name, pulumi would export the selected stack.
  if (stack === "")
    throw new Refusal("usage", {
      summary: "The name of the stack is missing.",
      details: "The list of retired hosts is read from the Pulumi state of the stack.",
      fix: "Add --stack <name>.",
    });
  const text = await queryPulumi(["stack", "export", "--stack", stack]).catch((error: unknown) => {
    throw new Refusal("usage", {
      summary: `Could not read the Pulumi state of the stack ${stack}.`,
      details: messageOf(error),
      fix: "Check the name of the stack and your access to the state backend.",
    });
  });
  return retirementsInState(text);
}

const properties = z.record(z.string(), z.unknown()).default({});
const stateSchema = z.object({
  deployment: z.object({
    resources: z.array(z.object({ type: z.string(), inputs: properties, outputs: properties })).nullish(),
  }),
});

const resourcesOf = (state: unknown) => stateSchema.parse(state).deployment.resources ?? [];

const allStored = (state: unknown, { type }: { readonly type: string }) =>
  resourcesOf(state).filter((resource) => resource.type === `pulumi-nodejs:dynamic/openshift:${type}`);

/** Returns the ledger in a resource's inputs, or undefined if the exported state lacks that resource. */
export function ledgerInState(state: unknown, kind: typeof preflight | typeof retirementReport): Ledger | undefined {
  const [stored] = allStored(state, kind);
  return stored && storedLedger(kind, unhideProperties(stored.inputs));
}

/** @param text the output of `pulumi stack export` */
export function retirementsInState(text: string): StoredState {
  const state: unknown = JSON.parse(text);
  const chain = resourceChain.flatMap((kind) => allStored(state, kind));
  return {
    ledger: ledgerInState(state, preflight) ?? emptyLedger,
    reports: (allStored(state, retirementReport)[0]?.outputs["report"] ?? {}) as StoredRetirements["reports"],
    retired: mergeRetired(chain.map(({ outputs }) => workSchema.parse(outputs).record as Retired)),
    hasResources: resourcesOf(state).some(({ type }) => !type.startsWith("pulumi:")),
  };
}
