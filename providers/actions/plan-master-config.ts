/** Plans the edits of master-config.yaml and master.env on the remaining masters, and the restarts of their APIs. */
import { requireHostFile } from "./etcd/plan.ts";
import { withAdoptedServers } from "./pools/changed-pools.ts";
import { describePoolRemoval, putBackStep } from "./pools/plan-out-of-service.ts";
import { endpointRemovalCommands } from "../cluster/api/change-scripts.ts";
import { leasesHeldBy } from "../cluster/api/leases.ts";
import { apiManifestPath, restartAnnotation } from "../cluster/master/restart-annotation.ts";
import { onlyLeavingAs } from "../engine/model/change-edits.ts";
import {
  adoptedMasters,
  allWithRole,
  hasOperation,
  newMasters,
  stayingHosts,
  stayingMasters,
} from "../engine/model/change-hosts.ts";
import { identityOf } from "../engine/model/identity.ts";
import { clientUrlToAdd, incomingMembers, noProxyItems } from "../engine/model/joining.ts";
import {
  type ListEditor,
  describeListEdit,
  editedList,
  fileEditStep,
  hasNoOperations,
  noHostEverLeft,
  noHostLeaves,
  requireMasterFacts,
} from "../engine/model/planner.ts";
import { haproxyNames, isOutOfPool, isApiBalancer } from "../engine/model/pools.ts";
import { faultOnMaster } from "../engine/model/read-back.ts";
import {
  hasUnloadedLists,
  isApiOlderThanConfig,
  isRestartUnderWay,
  usesTooFewMembers,
} from "../engine/model/restart-reasons.ts";
import type { Step } from "../engine/model/step.ts";
import type { Change, Planner, World } from "../engine/model/world.ts";
import type { HostIdentity } from "../formats/addresses.ts";
import { type FileFacts, ifReachable } from "../formats/facts.ts";
import {
  addClientUrl,
  addNoProxy,
  clientUrls,
  dropMasterFromConfig,
  dropNoProxy,
  masterCountOf,
  withMasterCount,
} from "../formats/master-config.ts";
import { undefinedIfRefused } from "../formats/text/refusal.ts";

declare module "../engine/model/step.ts" {
  interface Steps {
    "restart-master": {
      readonly node: HostIdentity;
      readonly port: number;
      /** The load balancers that the master is taken out of while its API restarts. */
      readonly balancers: readonly string[];
    };
  }
}

export const findApiProblem = (step: Step<"restart-master">, world: World): string | undefined =>
  faultOnMaster(world, step.host, ({ readiness: { ready, asked, seen } }) =>
    ready ? undefined : `the API server is not ready (${asked}: ${seen})`,
  );

/** Plans to re-enable a master that an earlier run disabled. A marker in haproxy.cfg shows this even without a state. */
const reenableInPoolsSteps = (host: string, world: World, change: Change): Step[] =>
  haproxyNames(change)
    .filter((balancer) => undefinedIfRefused(() => isOutOfPool(world, change, balancer, host, true)))
    .map((balancer) => putBackStep(host, balancer, change));

/** Lease holders restart last, so that leases move only once. Controllers exit if their own API is down for 10 s. */
export function mastersInRestartOrder(world: World, change: Change): string[] {
  const restartRank = (host: string): number => {
    const facts = ifReachable(world.hosts[host]);
    if (facts && isRestartUnderWay(facts)) return -2;
    // A failed restart has left this master out of the pools, and it must serve while the others restart.
    if (haproxyNames(change).some((name) => undefinedIfRefused(() => isOutOfPool(world, change, name, host))))
      return -1;
    return leasesHeldBy(ifReachable(world.cluster)?.controllers ?? {}, host).length;
  };
  return stayingMasters(change).toSorted((first, second) => restartRank(first) - restartRank(second));
}

/** Keeps the edited file's modification time, which shows later runs that the edit needs no restart. */
export const withFileTimeKept = (step: Step): Step =>
  step.do === "edit" ? { ...step, edit: { ...step.edit, keepsTime: true } } : step;

export const planMasterConfig: Planner = (world, change) => {
  if (noHostEverLeft(change) && !stayingMasters(change).some((host) => hasPendingRestart(host, world, change)))
    return stayingMasters(change).flatMap((host) => reenableInPoolsSteps(host, world, change));
  const plans = mastersInRestartOrder(world, change).map((host) => planOnMaster(host, world, change));
  // Masters that a killed run left out of a pool are re-enabled first, as they must serve while the others restart.
  return [...plans.flatMap(({ back }) => back), ...plans.flatMap(({ steps }) => steps)];
};

/** Checks a master's facts for a pending API restart. The state may not show it, or may be lost. */
function hasPendingRestart(host: string, world: World, change: Change): boolean {
  const facts = ifReachable(world.hosts[host]);
  return (
    facts !== undefined &&
    (isRestartUnderWay(facts) || hasUnloadedLists(facts) || usesTooFewMembers(facts, change, false))
  );
}

function planOnMaster(host: string, world: World, change: Change): { back: Step[]; steps: Step[] } {
  const facts = requireMasterFacts(world, host);
  const { masterEnv } = facts.files;
  const configEdit = clientUrlsStep(host, requireHostFile(world, host, "masterConfig"), world, change);
  const envEdit = masterEnv && masterEnvStep(host, masterEnv, change);
  const edits = [configEdit, envEdit].filter((step) => step !== undefined);
  // A running API works without the endpoint of a member that rejoins, so that edit needs no restart.
  const isRejoinOnly = noHostLeaves(change) && adoptedMasters(change).length === 0;
  // The controllers never connect to etcd, so they need no restart. See origin pkg/cmd/server/start/start_master.go.
  const isApiOutdated =
    // While a host leaves, an administrator may have removed it from the file already.
    (!isRejoinOnly && (edits.length > 0 || isApiOlderThanConfig(facts))) ||
    hasUnloadedLists(facts) ||
    usesTooFewMembers(facts, change, configEdit !== undefined);
  const needsRestart =
    isRestartUnderWay(facts) || (isApiOutdated && change.settings.restart === "now" && !hasOperation(change, "return"));
  const restart = needsRestart ? restartStep(host, world, change) : undefined;
  // A killed run may have left the master disabled in haproxy. Re-enable it here, unless the API restart does that.
  const isDisabledIn = (name: string): boolean => isOutOfPool(world, change, name, host, hasNoOperations(change));
  const poolsToRejoin =
    restart !== undefined && restart.balancers.length > 0 ? [] : haproxyNames(change).filter(isDisabledIn);
  return {
    back: poolsToRejoin.map((balancer) => putBackStep(host, balancer, change)),
    steps: [...(isRejoinOnly ? edits.map(withFileTimeKept) : edits), ...(restart ? [restart] : [])],
  };
}

/** The comment shown in the printed plan. It omits the annotation's value, which is chosen when the step runs. */
const annotateComment = `# set the annotation ${restartAnnotation} in ${apiManifestPath}, so that the kubelet replaces the pod; if that file cannot be edited, run: master-restart api`;

export function restartStep(host: string, world: World, change: Change): Step<"restart-master"> {
  const hasOtherMasters = stayingMasters(change).length > 1;
  // A sole master cannot be taken out of its pools. Preflight warns that its API is down during the restart.
  const balancerNames = haproxyNames(change).filter((name) => hasOtherMasters && isApiBalancer(name, world, change));
  const pools = withAdoptedServers(world, change);
  const heldLeases = leasesHeldBy(ifReachable(world.cluster)?.controllers ?? {}, host);
  return {
    do: "restart-master",
    host,
    node: identityOf(host, change),
    port: requireMasterFacts(world, host).apiPort,
    balancers: balancerNames,
    title: `restart the API server and wait until it is ready${balancerNames.length === 0 ? "" : `; keep this master out of the pools of ${balancerNames.join(", ")} during the restart`}`,
    commands: [
      ...balancerNames.map((name) => `${name}: ${describePoolRemoval(pools, name, host, change)}`),
      ...(hasOtherMasters ? [endpointRemovalCommands(stayingHosts(change)[host]?.address ?? host)] : []),
      annotateComment,
      ...balancerNames.map((name) => `# ${name}: enable the server lines again and verify that they are UP`),
    ],
    ...(heldLeases.length > 0 &&
      hasOtherMasters && {
        notes: [
          `The API server on this master is restarted after the others, so that the controllers change their leader only once. This master is now the leader for ${heldLeases.join(", ")}.`,
        ],
      }),
  };
}

/** Edits etcdClientInfo.urls and masterCount. @param hostsToKeep returns the hosts whose URLs must not be removed */
export const clientUrlsEditor = (
  world: World,
  change: Change,
  hostsToKeep: (name: string) => string[],
): ListEditor => ({
  add: (text, name) => {
    const url = clientUrlToAdd(clientUrls(text), name, world, change);
    return url === undefined ? text : addClientUrl(text, url);
  },
  drop: (text, name) =>
    dropMasterFromConfig(text, identityOf(name, change), stayingMasters(change).length, hostsToKeep(name)),
});

export const noProxyEditor = (change: Change): ListEditor => ({
  add: (text, name) => addNoProxy(text, (items) => noProxyItems(items, name, change)),
  drop: (text, name) => dropNoProxy(text, identityOf(name, change)),
});

export function clientUrlsStep(
  host: string,
  file: FileFacts,
  world: World,
  change: Change,
  toAdd = incomingMembers(change),
): Step | undefined {
  const hosts = Object.keys(allWithRole(change, "master", "etcd"));
  const editor = clientUrlsEditor(world, change, (leaving) => hosts.filter((name) => name !== leaving));
  // After a scale-up, the playbooks have set the count.
  const finish = (text: string) =>
    newMasters(change).length > 0 ? withMasterCount(text, stayingMasters(change).length) : text;
  const list = editedList(host, file, change, { ...editor, toAdd, finish });
  if (list === undefined) return undefined;
  const [oldCount, newCount] = [list.edit.before.text, list.edit.after].map(masterCountOf);
  const countEdit = oldCount === newCount ? "" : `set masterCount to ${newCount ?? ""}`;
  const title = [describeListEdit(list, "etcdClientInfo.urls"), countEdit].filter(Boolean).join(", ");
  return fileEditStep(host, list.edit, title, list.dropped);
}

function masterEnvStep(host: string, file: FileFacts, change: Change): Step | undefined {
  const list = editedList(host, file, onlyLeavingAs(change, "master"), {
    ...noProxyEditor(change),
    toAdd: adoptedMasters(change),
  });
  return list && fileEditStep(host, list.edit, describeListEdit(list, "NO_PROXY"), list.dropped);
}

/** Returns the masters whose running API still uses a removed host, because the setting `restart` is `later`. */
export function mastersAwaitingRestart(world: World, change: Change): string[] {
  if (change.settings.restart === "now") return [];
  const changeWithRestart = { ...change, settings: { ...change.settings, restart: "now" as const } };
  return planMasterConfig(world, changeWithRestart).flatMap((step) =>
    step.do === "restart-master" ? [step.host] : [],
  );
}
