/** Every edit of a file is tried beforehand, on masters and on nodes. */
import { type PreflightCheck, refusalsFrom } from "../change/judgement.ts";
import { clusterPlans } from "../change/planner.ts";
import { isReachable } from "../openshift/host/facts.ts";
import { acceptingLoneServers } from "./load-balancers.ts";

export const checkNodes: PreflightCheck = (world) => ({
  notes: Object.entries(world.nodes).flatMap(([name, facts]) =>
    isReachable(facts)
      ? []
      : [
          `the node ${name} cannot be reached (${facts.unreachable}): its flannel endpoints stay as they are until the next \`pulumi up\``,
        ],
  ),
});

/** Every edit is tried now, on what the hosts hold: what cannot be edited is refused before anything is touched. */
export const checkEdits: PreflightCheck = (world, change) => {
  const accepting = acceptingLoneServers(world, change);
  // other checks report silent hosts, the quorum, and pools of one server
  return {
    refusals: clusterPlans(change)
      .flatMap((plan) => refusalsFrom(() => plan(world, accepting)))
      .filter(({ code }) => code !== "removal-unsafe"),
  };
};
