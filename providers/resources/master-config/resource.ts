/**
 * Edits etcdClientInfo.urls, masterCount and NO_PROXY on the remaining masters (vendor's guide, section 5.2.1.4 step
 * 2). Restarts their APIs one at a time, the controllers' leader last, each while it is out of the load balancers. If
 * there are several masters, the only ready API is never restarted.
 */
import { findApiProblem, planMasterConfig } from "../../actions/plan-master-config.ts";
import { takeOutNeeds } from "../../actions/pools/apply-out-of-service.ts";
import { leasesHeldBy } from "../../cluster/api/leases.ts";
import { apiPod } from "../../cluster/paths.ts";
import type { ResourceDefinition } from "../../engine/lifecycle/resource-definition.ts";
import { leavingMasters } from "../../engine/model/change-hosts.ts";
import { controlPlaneRoles } from "../../engine/model/nodes.ts";
import { afterReturn } from "../../engine/model/returns.ts";
import { formatHosts, formatStepHosts } from "../../engine/pages/outline.ts";
import { isReachable } from "../../formats/facts.ts";
import { restartMaster } from "./apply-restart-api.ts";
import { planMasterConfigReturn, planRestartsAfterReturn } from "./plan-return.ts";

export const masterConfig = {
  type: "MasterConfig",
  name: "master-config",
  /** `restart` is an input only while its value is `later`, so that changing it back to `now` triggers an update. */
  inputs: ({ restart }) => (restart === "later" ? { restart } : {}),
  list: "masters",
  roles: controlPlaneRoles,
  updateOn: ["restart"],
  plan: planMasterConfig,
  restores: { "config files": planMasterConfigReturn, "restart API": planRestartsAfterReturn },
  summarize: (steps, world, change) => {
    const restarts = steps.flatMap((step) => (step.do === "restart-master" ? [step] : []));
    const balancerNames = [...new Set(restarts.flatMap(({ balancers }) => balancers))];
    const hostList = formatStepHosts(steps, change);
    if (restarts.length === 0) {
      const hasEdits = steps.some((step) => step.do === "edit");
      const action = hasEdits ? "edit the files, without restarting the API server" : (steps[0]?.title ?? "");
      return { what: "master config", on: `${hostList}: ${action}` };
    }
    const leases = isReachable(world.cluster) ? world.cluster.controllers : {};
    // If a leaving master holds a lease, the next leader is unknown.
    const isLeaderLeaving = leavingMasters(change).some((name) => leasesHeldBy(leases, name).length > 0);
    const orderText = restarts.length > 1 ? `, one at a time${isLeaderLeaving ? " (leader last)" : ""}` : "";
    const poolText = `, ${restarts.length > 1 ? "each " : ""}taken out of ${formatHosts(balancerNames, change)} first`;
    return { what: "restart API", on: `${hostList}${orderText}${balancerNames.length === 0 ? "" : poolText}` };
  },
  removals: () => [{ from: "the cluster", plan: planMasterConfig }],
  actions: {
    "restart-master": {
      apply: restartMaster,
      // A returning master is already serving when this step runs, so it is counted among the remaining masters.
      sees: afterReturn,
      needs: (step) => [
        { is: "pod can start", host: step.host, manifest: apiPod.manifest },
        { is: "other API servers ready", host: step.host },
        ...takeOutNeeds(step),
      ],
      whyUnverified: findApiProblem,
      settleSeconds: 90,
      changes: "host, cluster and balancers",
    },
  },
} satisfies ResourceDefinition<{ restart?: "later" }>;
