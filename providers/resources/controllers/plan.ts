/** Plans to stop the controllers on leaving masters. */
import { reachableLeavingMasters, disableManifestSteps, isStaticPodActive } from "../../actions/static-pods/plan.ts";
import { controllersPod } from "../../cluster/paths.ts";
import type { Planner } from "../../engine/model/world.ts";

/** Only the last step waits for the controller leases to move, as until then another leaving master may take them. */
export const planControllers: Planner = (world, change) => {
  const running = reachableLeavingMasters(world, change).filter(({ facts }) =>
    isStaticPodActive(facts, controllersPod.manifest, controllersPod.port),
  );
  return running.flatMap(({ host, facts }, index) =>
    disableManifestSteps(facts, host, controllersPod.manifest, controllersPod.port, index === running.length - 1),
  );
};
