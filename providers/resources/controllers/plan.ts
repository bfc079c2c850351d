import { reachableLeavingMasters, disableManifestSteps, isStaticPodActive } from "../../actions/static-pods/plan.ts";
import { controllersPod } from "../../cluster/paths.ts";
import type { Planner } from "../../engine/model/world.ts";

/** Plans to stop leaving masters' controllers. Leases may move among them, so only the last step waits for a handover. */
export const planControllers: Planner = (world, change) => {
  const running = reachableLeavingMasters(world, change).filter(({ facts }) =>
    isStaticPodActive(facts, controllersPod.manifest, controllersPod.port),
  );
  return running.flatMap(({ host, facts }, index) =>
    disableManifestSteps(facts, host, controllersPod.manifest, controllersPod.port, index === running.length - 1),
  );
};
