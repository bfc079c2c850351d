/** Plans to switch off the controllers of leaving masters. */
import type { Planner } from "../change/world.ts";
import { controllersPod } from "../openshift/host/paths.ts";
import { answeringLeavers, disableManifestSteps, isPodOn } from "../static-pods/plan.ts";

/** All go off before their leases are awaited, or another leaving master could take one. */
export const planControllers: Planner = (world, change) => {
  const running = answeringLeavers(world, change).filter(({ facts }) =>
    isPodOn(facts, controllersPod.manifest, controllersPod.port),
  );
  return running.flatMap(({ host, facts }, at) =>
    disableManifestSteps(facts, host, controllersPod.manifest, controllersPod.port, at === running.length - 1),
  );
};
