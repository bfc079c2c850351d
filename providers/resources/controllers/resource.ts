/**
 * The controllers of a leaving master go off, and masters that stay must hold their leases. That takes a lease's
 * time, in which the load balancers are done; the drain waits for it, since only led controllers replace an evicted
 * pod. The manifest is moved to disabled/, never deleted. delete forgets.
 */
import type { ResourceDefinition } from "../../engine/lifecycle/resource-definition.ts";
import { formatStepHosts } from "../../engine/pages/outline.ts";
import { planControllers } from "./plan.ts";

export const controllers = {
  type: "Controllers",
  name: "controllers",
  list: "masters",
  plan: planControllers,
  summarize: (steps, _world, change) => ({
    what: "controllers",
    on: `${formatStepHosts(steps, change)}: off, until others lead`,
  }),
  removals: () => [{ from: "the host", plan: planControllers }],
} satisfies ResourceDefinition;
