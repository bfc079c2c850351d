/** Plans to stop the controllers on leaving masters. */
import { answeringLeavers, disableManifestSteps, isPodOn } from "../../actions/static-pods/plan.ts";
import { controllersPod } from "../../cluster/paths.ts";
import type { Planner } from "../../engine/model/world.ts";

/** Only the last step waits for the leases to move. Otherwise another leaving master could acquire a lease. */
export const planControllers: Planner = (world, change) => {
  const running = answeringLeavers(world, change).filter(({ facts }) =>
    isPodOn(facts, controllersPod.manifest, controllersPod.port),
  );
  return running.flatMap(({ host, facts }, at) =>
    disableManifestSteps(facts, host, controllersPod.manifest, controllersPod.port, at === running.length - 1),
  );
};
