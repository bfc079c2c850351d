/** Plans to switch off the controllers of leaving masters. */
import { answeringLeavers, disableManifestSteps, isPodOn } from "../../actions/static-pods/plan.ts";
import { controllersPod } from "../../cluster/paths.ts";
import type { Planner } from "../../engine/model/world.ts";

/** All go off before their leases are awaited, or another leaving master could take one. */
export const planControllers: Planner = (world, change) => {
  const running = answeringLeavers(world, change).filter(({ facts }) =>
    isPodOn(facts, controllersPod.manifest, controllersPod.port),
  );
  return running.flatMap(({ host, facts }, at) =>
    disableManifestSteps(facts, host, controllersPod.manifest, controllersPod.port, at === running.length - 1),
  );
};
