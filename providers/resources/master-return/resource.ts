/**
 * Restores a retired master on its old machine or a reinstalled one, or reverses an unfinished retirement. The other
 * resources are ordered for a retirement, so this one runs all of these steps except the inventory edit. It deletes
 * only the SDN's stale CNI file, and restarts an API only if that API has too few etcd endpoints.
 */
import { memberNotRemoved, removeMember } from "../../actions/etcd/apply.ts";
import { takeOutNeeds, takeOutOfPools } from "../../actions/pools/apply-out-of-service.ts";
import { masterPaths, unitLinksFolder } from "../../cluster/paths.ts";
import type { ResourceDefinition } from "../../engine/lifecycle/resource-definition.ts";
import { hasOperation } from "../../engine/model/change-hosts.ts";
import type { OutputsAfterReturn } from "../../engine/model/inputs.ts";
import { writeNeeds } from "../../engine/model/need.ts";
import { controlPlaneRoles } from "../../engine/model/nodes.ts";
import { hasNoOperations } from "../../engine/model/planner.ts";
import { planRestoreStages } from "../../engine/model/resource-plans.ts";
import { afterReturn, lostMemberRemoval } from "../../engine/model/returns.ts";
import { restoreCredentials } from "./apply-credentials.ts";
import { enableManifest, restoreNode, startNodeService } from "./apply.ts";
import { restoreOnNewMachine } from "./new-machine/apply.ts";
import { planReturningHosts, summarizeReturn } from "./plan.ts";

export const masterReturn = {
  type: "MasterReturn",
  name: "return",
  outputs: ["afterwards"],
  list: "masters",
  roles: controlPlaneRoles,
  extraFacts: ["returnFacts", "hostsRestore", "returnEgress"],
  plan: (world, change, _inputs, plans) => planRestoreStages(world, change, plans),
  restores: { host: planReturningHosts },
  summarize: summarizeReturn,
  actions: {
    "restore-credentials": {
      apply: restoreCredentials,
      needs: ({ host, paths }) => writeNeeds(host, ...paths),
      changes: "host",
    },
    "restore-master": {
      apply: restoreOnNewMachine,
      needs: ({ host, paths }) => writeNeeds(host, ...paths),
      changes: "host",
      settleSeconds: 60,
    },
    "take-out": {
      apply: (context, { balancers, node }) => takeOutOfPools(context, balancers, node),
      sees: afterReturn,
      needs: takeOutNeeds,
    },
    // This needs no new backup, because the master gets its files and CAs back from its archive.
    "remove-lost-member": {
      apply: removeMember,
      sees: (change, { of }) => lostMemberRemoval(of, change),
      needs: ({ of, member }) => [{ is: "quorum after removal", host: of, member }],
      whenRefused: memberNotRemoved,
    },
    "start-node-service": { apply: startNodeService, needs: ({ host }) => writeNeeds(host, unitLinksFolder) },
    "enable-manifest": {
      apply: enableManifest,
      needs: ({ host, manifest }) => [...writeNeeds(host, masterPaths.pods), { is: "pod can start", host, manifest }],
      settleSeconds: 90,
    },
    "restore-node": { apply: restoreNode, needs: ({ node }) => [{ is: "working kubelet", host: node }] },
  },
  renewsOutputs: "always",
  // Earlier resources wrote their outputs before the master was restored, so `afterwards` holds the current values.
  liveOutputs: (world, change, _inputs, { afterwards: oldValues = {} }, plans) => {
    // Keep the output `afterwards` up to date until a host leaves or joins. Then the earlier resources' outputs apply.
    const needsUpdate =
      hasOperation(change, "return") || (hasNoOperations(change) && Object.keys(oldValues).length > 0);
    if (!needsUpdate) return { afterwards: {} };
    const parts = plans.map(({ outputsAfterReturn }) => outputsAfterReturn?.(world, change) ?? {});
    return { afterwards: parts.reduce((all, part) => ({ ...all, ...part }), oldValues) };
  },
} satisfies ResourceDefinition<object, { afterwards: Partial<OutputsAfterReturn> }>;
