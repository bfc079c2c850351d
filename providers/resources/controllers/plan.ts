import { reachableLeavingMasters, disableManifestSteps, isStaticPodActive } from "../../actions/static-pods/plan.ts";
import { controllersPod } from "../../cluster/paths.ts";
import type { Planner } from "../../engine/model/world.ts";

/** Plans to stop leaving masters' controllers. Leases may move among them, so only the last step waits for a handover. */
export const planControllers: Planner = (world, change) => {
  const activeMasters = reachableLeavingMasters(world, change).filter(({ facts }) =>
    isStaticPodActive(facts, controllersPod.manifest, controllersPod.port),
  );
  return activeMasters.flatMap(({ host, facts }, index) =>
    disableManifestSteps(facts, host, controllersPod.manifest, controllersPod.port, index === activeMasters.length - 1),
  );
};
