/**
 * Restores a retired master on its old machine or on an empty one, or reverses an unfinished retirement. The chain is
 * ordered for retiring, so this resource runs all steps of a return except the inventory edit. It never deletes a file
 * except the SDN's stale CNI file, and restarts an API only if that API would know too few etcd members. Deleting the
 * resource changes no host.
 */
import type { ResourceDefinition } from "../../engine/lifecycle/resource-definition.ts";
import { hasOperation } from "../../engine/model/change-hosts.ts";
import type { OutputsAfterReturn } from "../../engine/model/inputs.ts";
import { hasNoOperations } from "../../engine/model/planner.ts";
import { restoreCredentials } from "./apply-credentials.ts";
import { enableManifest, restoreNode, startNodeService } from "./apply.ts";
import { restoreOnNewMachine, removeLostMember, takeOutUntilReady } from "./new-machine/apply.ts";
import { planReturn, summarizeReturn } from "./plan.ts";

export const masterReturn = {
  type: "MasterReturn",
  name: "return",
  outputs: ["afterwards"],
  list: "masters",
  extraFacts: ["returnFacts", "hostsRestore", "returnEgress"],
  plan: planReturn,
  summarize: summarizeReturn,
  actions: {
    "restore-credentials": { apply: restoreCredentials, changes: "host" },
    "restore-master": { apply: restoreOnNewMachine, changes: "host", settleSeconds: 60 },
    "take-out": { apply: takeOutUntilReady },
    "remove-lost-member": { apply: removeLostMember },
    "start-node-service": { apply: startNodeService },
    "enable-manifest": { apply: enableManifest, settleSeconds: 90 },
    "restore-node": { apply: restoreNode },
  },
  renewsOutputs: "always",
  // The earlier resources wrote their outputs before the master was restored, so the current values are stored here.
  liveOutputs: (world, change, _inputs, { afterwards: last = {} }) => {
    // These values are refreshed here until another operation updates the earlier resources.
    const isCurrent = hasOperation(change, "return") || (hasNoOperations(change) && Object.keys(last).length > 0);
    return { afterwards: isCurrent ? { ...last, ...change.planners.outputsAfterReturn(world, change) } : {} };
  },
} satisfies ResourceDefinition<object, { afterwards: Partial<OutputsAfterReturn> }>;
