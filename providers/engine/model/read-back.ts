/** Decides from the hosts' facts whether a step whose answer was lost is done. */
import type { MasterFacts } from "../../cluster/master/facts.ts";
import { isReachable } from "../../formats/facts.ts";
import type { Step } from "./step.ts";
import type { World } from "./world.ts";

/** Does a plan that was made since still have this step? Titles may differ. */
export const isStillDue = (step: Step, due: readonly Step[]): boolean =>
  due.some((other) => subjectOf(other) === subjectOf(step));

function subjectOf(step: Step): string {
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
    // a load balancer may get a master in one step, and lose another in the next
    step.do === "balance" && step.gone.length > 0,
  ]);
}

/** What is wrong on a master; being unreachable counts as a fault. */
export function faultOnMaster(
  world: World,
  host: string,
  ask: (facts: MasterFacts) => string | undefined,
): string | undefined {
  const facts = world.hosts[host];
  return isReachable(facts) ? ask(facts) : "it cannot be asked";
}
