/**
 * Brings a master back, on its old machine or on an empty one, or turns a half-finished retirement round. The chain has
 * the order of leaving, so the resources before plan nothing for such a master, and this one does all but the
 * inventory. It deletes no file but the SDN's stale CNI file, and restarts an API only if that would know too few
 * etcd members; delete forgets.
 */
import type { Outputs, ResourceKind } from "../../engine/lifecycle/resource-definition.ts";
import { hasOperation } from "../../engine/model/change-hosts.ts";
import { isAtRest } from "../../engine/model/planner.ts";
import { afterReturn } from "../../engine/model/returns.ts";
import { mapValues } from "../../formats/collections.ts";
import { withInventoryReturned } from "../ansible-inventory/plan-return.ts";
import { certificateAuthority } from "../certificate-authority/resource.ts";
import { etcdMembership } from "../etcd-membership/resource.ts";
import { loadBalancerPool } from "../load-balancer-pool/resource.ts";
import { serviceEndpoints } from "../service-endpoints/resource.ts";
import { restoreCredentials } from "./apply-credentials.ts";
import { enableManifest, restoreNode, startNodeService } from "./apply.ts";
import { putMasterOnMachine, removeLostMember, takeOutUntilReady } from "./new-machine/apply.ts";
import { planReturn, returnInBrief } from "./plan.ts";

export const masterReturn = {
  type: "MasterReturn",
  name: "return",
  outputs: ["afterwards"],
  list: "masters",
  asks: ["forReturn", "hostsRestore", "returnEgress"],
  plan: planReturn,
  brief: returnInBrief,
  actions: {
    "restore-credentials": { apply: restoreCredentials, changes: "host" },
    "restore-master": { apply: putMasterOnMachine, changes: "host", patience: 60 },
    "take-out": { apply: takeOutUntilReady },
    "remove-lost-member": { apply: removeLostMember },
    "start-node-service": { apply: startNodeService },
    "enable-manifest": { apply: enableManifest, patience: 90 },
    "restore-node": { apply: restoreNode },
  },
  renewsOutputs: "always",
  // the earlier resources wrote their outputs before the master was back
  facts: (world, change, _inputs, before = {}) => {
    // they are kept up to date here until an operation updates the earlier resources
    const last = (before["afterwards"] ?? {}) as Outputs;
    if (!hasOperation(change, "return") && (!isAtRest(change) || Object.keys(last).length === 0))
      return { afterwards: {} };
    const after = afterReturn(change);
    return {
      afterwards: {
        ...last,
        ...certificateAuthority.facts(withInventoryReturned(world, change), after, last),
        ...etcdMembership.facts(world, after),
        ...serviceEndpoints.facts(world),
        pools: mapValues(
          world.balancers,
          (_facts, loadBalancer) => loadBalancerPool.facts(world, after, { loadBalancer }).pools,
        ),
      },
    };
  },
} satisfies ResourceKind;
