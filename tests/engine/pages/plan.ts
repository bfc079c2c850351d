/** Builds a plan for the healthy test cluster. */
import { declaredResources } from "../../../providers/engine/lifecycle/declared-resources.ts";
import { leavingHostNames } from "../../../providers/engine/model/change-hosts.ts";
import type { Change, World } from "../../../providers/engine/model/world.ts";
import type { Plan } from "../../../providers/engine/pages/outline.ts";
import { resourceChain, retirementChain } from "../../../providers/resources/chain.ts";
import { preflightTexts as judge } from "../../support/preflight.ts";

/** Returns the plan that the checks of all resources would produce. */
export function planOf(world: World, change: Change, before: Plan["before"], more: Partial<Plan> = {}): Plan {
  const { notes, routine = [], left = [] } = judge(world, change, before);
  const parts = declaredResources(retirementChain, change.settings).map(({ kind, inputs }) => ({
    type: kind.type,
    beside: kind.beside,
    steps:
      kind.always === true && before !== undefined && leavingHostNames(change).length === 0
        ? []
        : kind.plan(world, change, inputs, resourceChain),
    ...(kind.summarize === undefined ? {} : { summarize: kind.summarize }),
  }));
  const attention = notes.filter((note) => !routine.includes(note));
  return {
    world,
    change,
    before,
    parts,
    notes: attention,
    left,
    secondsOf: (step) => (step.do === "prune" ? 0 : 5),
    ...more,
  };
}
