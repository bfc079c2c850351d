/** Lists the resources in order, and connects them to the engine. Deleting a resource never changes a host. */
import { collectCapacity, collectEgress, collectPdbs, collectSdn } from "../actions/collect-cluster.ts";
import { needRules } from "../actions/collect-needs.ts";
import { surveyMembers } from "../actions/etcd/collect.ts";
import { collectFitness, examineHosts } from "../actions/fitness/collect.ts";
import { recoveryActions } from "../actions/recovery/apply.ts";
import { collectStorage } from "../checks/dependents/collect.ts";
import { collectHostsCleanup, collectRestorableFiles } from "../checks/hosts-file/collect.ts";
import { diagnoseCluster } from "../checks/diagnosis/diagnose.ts";
import { collectLeftovers } from "../checks/leftovers/collect.ts";
import { collectUndeclared } from "../checks/list-of-masters/undeclared/collect.ts";
import { collectReturnProfiles, collectSiteFiles } from "../checks/master-comparison/collect.ts";
import { declaredResources } from "../engine/lifecycle/declared-resources.ts";
import type { FactCollectors } from "../engine/lifecycle/fact-access.ts";
import type { ResourceKind } from "../engine/lifecycle/resource-definition.ts";
import type { Chain, StepAction, StepActions } from "../engine/lifecycle/session.ts";
import { applyEdit, remoteHostOf } from "../engine/lifecycle/step-context.ts";
import { masterToBuild } from "../engine/model/additions.ts";
import { hasOperation } from "../engine/model/change-hosts.ts";
import { changeToPlan } from "../engine/model/declared-hosts.ts";
import { editNeed } from "../engine/model/need.ts";
import { afterAddition } from "../engine/model/resource-plans.ts";
import type { World } from "../engine/model/world.ts";
import type { Settings } from "../formats/settings.ts";
import { undefinedIfRefused } from "../formats/text/refusal.ts";
import { collectAnsibleCheck, collectGitStatus } from "./ansible-inventory/collect.ts";
import { ansibleInventory } from "./ansible-inventory/resource.ts";
import { collectCaHolderArchives } from "./certificate-authority/collect.ts";
import { certificateAuthority } from "./certificate-authority/resource.ts";
import { controllers } from "./controllers/resource.ts";
import { etcdMembership } from "./etcd-membership/resource.ts";
import { etcdSnapshot } from "./etcd-snapshot/resource.ts";
import { flannelNetwork } from "./flannel-network/resource.ts";
import { hostsFile } from "./hosts-file/resource.ts";
import { loadBalancerPool } from "./load-balancer-pool/resource.ts";
import { collectAdditionFacts } from "./master-addition/collect.ts";
import { masterAddition } from "./master-addition/resource.ts";
import { masterBackup } from "./master-backup/resource.ts";
import { masterConfig } from "./master-config/resource.ts";
import { collectReturnFacts } from "./master-return/collect.ts";
import { masterReturn } from "./master-return/resource.ts";
import { endBlockedDrains } from "./node-drain/apply-nodes.ts";
import { nodeDrain } from "./node-drain/resource.ts";
import { nodeRemoval } from "./node-removal/resource.ts";
import { preflight } from "./preflight/resource.ts";
import { retirementReport } from "./retirement-report/resource.ts";
import { serviceEndpoints } from "./service-endpoints/resource.ts";
import { staticPods } from "./static-pods/resource.ts";

export const resourceChain: readonly ResourceKind[] = [
  preflight,
  masterBackup,
  etcdSnapshot,
  masterAddition,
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
];

const editAction: StepAction<"edit"> = {
  apply: (context, { host, edit }) => applyEdit(context, remoteHostOf(context, host), edit),
  needs: ({ host, edit }) => [editNeed(host, edit)],
  changes: "host",
};

const collectors: FactCollectors = {
  leftovers: collectLeftovers,
  hostsCleanup: collectHostsCleanup,
  hostsRestore: collectRestorableFiles,
  budgets: collectPdbs,
  storage: collectStorage,
  egress: collectEgress,
  returnEgress: async (_session, _world, change, collect) => (hasOperation(change, "return") ? collect("egress") : {}),
  sdn: collectSdn,
  room: collectCapacity,
  survey: surveyMembers,
  ansible: collectAnsibleCheck,
  git: (session, world, change) => collectGitStatus(world, change, session.driver.probes),
  undeclared: collectUndeclared,
  returnFacts: collectReturnFacts,
  // The same facts under another name, so that they are not taken from the cache after this run's backups.
  backedUpSibling: (session, world, change) =>
    masterToBuild(change) === undefined ? Promise.resolve({}) : collectReturnFacts(session, world, change),
  addition: collectAdditionFacts,
  profiles: collectReturnProfiles,
  siteFiles: collectSiteFiles,
  fitness: (...args): Promise<Partial<World>> => collectFitness(retirementChain, ...args),
  examined: (session, world, change) => examineHosts(session, { world, change }, "with faults"),
  holderArchives: collectCaHolderArchives,
  // These two collectors return nothing. Requesting them tells the fact cache which nodes to query, and how often.
  nodes: () => Promise.resolve({}),
  allNodes: () => Promise.resolve({}),
};

const kinds = ({ etcHosts }: Settings): ResourceKind[] =>
  resourceChain.filter((kind) => kind !== hostsFile || etcHosts === "clean");

export const retirementChain = {
  kinds,
  planAll: (presentWorld, presentChange) => {
    const present = { world: presentWorld, change: presentChange };
    const later = afterAddition(present, resourceChain);
    return declaredResources({ kinds }, presentChange.settings).flatMap(({ kind, inputs }) => {
      const { world, change } = kind.precedesAdoption ? present : later;
      return undefinedIfRefused(() => kind.plan(world, changeToPlan(kind, change), inputs, resourceChain)) ?? [];
    });
  },
  actions: Object.assign(
    { edit: editAction, ...recoveryActions },
    ...resourceChain.map((kind) => kind.actions),
  ) as StepActions,
  collectors,
  diagnose: diagnoseCluster,
  needRules,
  plans: resourceChain,
  endBlockedDrains,
} satisfies Chain;
