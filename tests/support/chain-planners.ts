/** The chain's planners for the cluster of the tests, so that a new resource is tested without being listed here. */
import { declaredResources } from "../../providers/engine/lifecycle/declared-resources.ts";
import type { Planner } from "../../providers/engine/model/world.ts";
import { retirementChain } from "../../providers/resources/chain.ts";
import { changeWithout } from "./world.ts";

/** In the chain's order. Backups and the report are left out: they are due whatever the hosts show. */
export const chainPlanners = declaredResources(retirementChain, changeWithout(4, [3]).settings)
  .filter(({ kind }) => kind.always !== true && kind.type !== "Preflight")
  .map(({ kind, name, inputs }): [name: string, plan: Planner] => [
    kind.name === undefined ? `${kind.type} ${name.replace(".example.com", "")}` : kind.type,
    (world, change) => kind.plan(world, change, inputs),
  ]);
