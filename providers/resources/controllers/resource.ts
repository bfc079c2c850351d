/**
 * Stops the controllers on a leaving master, and waits until remaining masters hold their leases. The load balancers
 * are updated meanwhile. The drain waits for this resource, because evicted pods are only replaced while the
 * controllers have a leader. The manifest is moved to disabled/, never deleted.
 */
import type { ResourceDefinition } from "../../engine/lifecycle/resource-definition.ts";
import { controlPlaneRoles } from "../../engine/model/nodes.ts";
import { formatStepHosts } from "../../engine/pages/outline.ts";
import { planControllers } from "./plan.ts";

export const controllers = {
  type: "Controllers",
  name: "controllers",
  list: "masters",
  roles: controlPlaneRoles,
  plan: planControllers,
  summarize: (steps, _world, change) => ({
    what: "controllers",
    on: `stop the controllers on ${formatStepHosts(steps, change)}; they fail over`,
  }),
  removals: () => [{ from: "the host", plan: planControllers }],
} satisfies ResourceDefinition;
