/** The planners of the resource chain for the test cluster, so that a new resource is tested without being listed here. */
import { declaredResources } from "../../providers/engine/lifecycle/declared-resources.ts";
import type { Planner } from "../../providers/engine/model/world.ts";
import { resourceChain, retirementChain } from "../../providers/resources/chain.ts";
import { changeWithout } from "./world.ts";

/** The planners in chain order. Backups and the report are omitted, since they plan steps in any state of the hosts. */
export const chainPlanners = declaredResources(retirementChain, changeWithout(4, [3]).settings)
  .filter(({ kind }) => kind.always !== true && kind.type !== "Preflight")
  .map(({ kind, name, inputs }): [name: string, plan: Planner] => [
    kind.name === undefined ? `${kind.type} ${name.replace(".example.com", "")}` : kind.type,
    (world, change) => kind.plan(world, change, inputs, resourceChain),
  ]);
