/**
 * Brings a master back, on its old machine or on an empty one, or turns a half-finished retirement round. The chain has
 * the order of leaving, so the resources before plan nothing for such a master, and this one does all but the
 * inventory. It deletes no file but the SDN's stale CNI file, and restarts an API only if that would know too few
 * etcd members; delete forgets.
 */
import type { ResourceDefinition } from "../../engine/lifecycle/resource-definition.ts";
import { hasOperation } from "../../engine/model/change-hosts.ts";
import type { OutputsAfterReturn } from "../../engine/model/inputs.ts";
import { hasNoOperations } from "../../engine/model/planner.ts";
import { restoreCredentials } from "./apply-credentials.ts";
import { enableManifest, restoreNode, startNodeService } from "./apply.ts";
import { putMasterOnMachine, removeLostMember, takeOutUntilReady } from "./new-machine/apply.ts";
import { planReturn, returnInBrief } from "./plan.ts";

export const masterReturn = {
  type: "MasterReturn",
  name: "return",
  outputs: ["afterwards"],
  list: "masters",
  extraFacts: ["forReturn", "hostsRestore", "returnEgress"],
  plan: planReturn,
  summarize: returnInBrief,
  actions: {
    "restore-credentials": { apply: restoreCredentials, changes: "host" },
    "restore-master": { apply: putMasterOnMachine, changes: "host", settleSeconds: 60 },
    "take-out": { apply: takeOutUntilReady },
    "remove-lost-member": { apply: removeLostMember },
    "start-node-service": { apply: startNodeService },
    "enable-manifest": { apply: enableManifest, settleSeconds: 90 },
    "restore-node": { apply: restoreNode },
  },
  renewsOutputs: "always",
  // the earlier resources wrote their outputs before the master was back
  liveOutputs: (world, change, _inputs, { afterwards: last = {} }) => {
    // They are kept up to date here until an operation updates the earlier resources.
    const isCurrent = hasOperation(change, "return") || (hasNoOperations(change) && Object.keys(last).length > 0);
    return { afterwards: isCurrent ? { ...last, ...change.planners.outputsAfterReturn(world, change) } : {} };
  },
} satisfies ResourceDefinition<object, { afterwards: Partial<OutputsAfterReturn> }>;
