/** The resources of a retirement, in their order. A new resource is a folder with a `resource.ts`, and a line here. */
import type { ResourceKind } from "../engine/lifecycle/resource-definition.ts";
import { type StepAction, type StepActions, applyEdit, hostOfChange } from "../engine/lifecycle/step-context.ts";
import { changeToPlan } from "../engine/model/declared-hosts.ts";
import type { Change, RemovalPlan } from "../engine/model/world.ts";
import type { Settings } from "../formats/settings.ts";
import { ansibleInventory } from "./ansible-inventory/resource.ts";
import { certificateAuthority } from "./certificate-authority/resource.ts";
import { controllers } from "./controllers/resource.ts";
import { etcdMembership } from "./etcd-membership/resource.ts";
import { etcdSnapshot } from "./etcd-snapshot/resource.ts";
import { flannelNetwork } from "./flannel-network/resource.ts";
import { hostsFile } from "./hosts-file/resource.ts";
import { loadBalancerPool } from "./load-balancer-pool/resource.ts";
import { masterBackup } from "./master-backup/resource.ts";
import { masterConfig } from "./master-config/resource.ts";
import { masterReturn } from "./master-return/resource.ts";
import { nodeDrain } from "./node-drain/resource.ts";
import { nodeRemoval } from "./node-removal/resource.ts";
import { preflight } from "./preflight/resource.ts";
import { retirementReport } from "./retirement-report/resource.ts";
import { serviceEndpoints } from "./service-endpoints/resource.ts";
import { staticPods } from "./static-pods/resource.ts";

export const resourceChain = [
  preflight,
  masterBackup,
  etcdSnapshot,
  certificateAuthority,
  controllers,
  loadBalancerPool,
  nodeDrain,
  staticPods,
  etcdMembership,
  masterConfig,
  flannelNetwork,
  serviceEndpoints,
  nodeRemoval,
  hostsFile,
  masterReturn,
  ansibleInventory,
  retirementReport,
] as const satisfies readonly ResourceKind[];

const resourceKinds: readonly ResourceKind[] = resourceChain;

/** How each kind of step is done. */
export const stepActions = Object.assign(
  {
    edit: {
      apply: (context, { host, edit }) => applyEdit(context, hostOfChange(context, host), edit),
      changes: "host",
    } satisfies StepAction<"edit">,
  },
  ...resourceKinds.map((kind) => kind.actions),
) as StepActions;

/** @see Change.removals */
export const removalPlansFor = (settings: Settings): RemovalPlan[] =>
  resourceKinds.flatMap((kind) =>
    (kind.removals?.(settings) ?? []).map((removal) => ({
      type: kind.type,
      ...removal,
      plan: (world, change) => removal.plan(world, changeToPlan(kind, change)),
    })),
  );

/** What every change under these settings starts from. */
export const changeBasis = (settings: Settings): Pick<Change, "settings" | "removals"> => ({
  settings,
  removals: removalPlansFor(settings),
});
