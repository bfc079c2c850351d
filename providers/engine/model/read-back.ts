/** Decides from the hosts' facts whether a step took effect after the response to its command was lost. */
import type { MasterFacts } from "../../cluster/master/facts.ts";
import { isReachable } from "../../formats/facts.ts";
import type { Step } from "./step.ts";
import type { World } from "./world.ts";

/** Checks whether a newly computed plan still has this step. Titles are not compared, because they may change. */
export const isStillDue = (step: Step, dueSteps: readonly Step[]): boolean =>
  dueSteps.some((dueStep) => stepKey(dueStep) === stepKey(step));

function stepKey(step: Step): string {
  const node = "node" in step ? step.node : "";
  return JSON.stringify([
    step.do,
    step.host,
    typeof node === "string" ? node : node.name,
    "edit" in step ? step.edit.before.path : "",
    "manifest" in step ? step.manifest : "",
    "member" in step ? step.member : "",
    "balancer" in step ? step.balancer : "",
    "authority" in step ? step.authority : "",
    "workload" in step ? step.workload : "",
    "unit" in step ? step.unit : "",
    // Distinguishes a step that adds a master to a load balancer from one that removes a master from it.
    step.do === "balance" && step.gone.length > 0,
  ]);
}

/** Returns the problem that `check` finds in a master's facts. An unreachable master counts as a problem. */
export function faultOnMaster(
  world: World,
  host: string,
  check: (facts: MasterFacts) => string | undefined,
): string | undefined {
  const facts = world.hosts[host];
  return isReachable(facts) ? check(facts) : `${host} is unreachable`;
}
