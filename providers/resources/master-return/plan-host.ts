/** Plans the steps that restore a returning master's own files, etcd member, static pods and Node. */
import { planJoiningHosts } from "../../actions/etcd/plan-join.ts";
import { disableEtcdSteps } from "../../actions/etcd/plan.ts";
import { flannelSteps } from "../../actions/plan-flannel.ts";
import { restoreSteps, startServiceSteps, type SdnHost } from "../../actions/plan-machine.ts";
import { planEgressRestore } from "../../actions/remembered-egress.ts";
import { disableManifestSteps } from "../../actions/static-pods/plan.ts";
import { type HostEgress, patchSubnetArgs } from "../../cluster/api/egress.ts";
import { returnedAnnotation } from "../../cluster/api/node-labels.ts";
import { usesOpenShiftSdn } from "../../cluster/api/sdn.ts";
import { enableManifestCommand, ocCommand } from "../../cluster/commands.ts";
import { newPodComment } from "../../cluster/master/restart-annotation.ts";
import { type MasterFacts, runsEtcd } from "../../cluster/master/facts.ts";
import { clusterDnsName, optionalPorts } from "../../cluster/master/first-start.ts";
import type { ArchivedCredentials } from "../../cluster/master/return-facts.ts";
import { apiPod, controllersPod, etcdPod } from "../../cluster/paths.ts";
import { withRejoining } from "../../engine/model/change-edits.ts";
import { type ReturningMaster, stayingMasters } from "../../engine/model/change-hosts.ts";
import { deviationsOf, keepsControllersOff } from "../../engine/model/deviations.ts";
import { identityOf, nodeNameOf } from "../../engine/model/identity.ts";
import { isNodeRestored } from "../../engine/model/joining.ts";
import { hasMember } from "../../engine/model/members.ts";
import { editOfHostFile, fileEditStep, requireClusterFacts, requireMasterFacts } from "../../engine/model/planner.ts";
import {
  afterReturn,
  asRejoining,
  missingCredentials,
  ownMasterConfig,
  withoutLostMember,
} from "../../engine/model/returns.ts";
import { type Step, inRow } from "../../engine/model/step.ts";
import type { Change, World } from "../../engine/model/world.ts";
import { pluralize } from "../../engine/pages/layout.ts";
import { hostApiPort } from "../../formats/addresses.ts";
import { type FileFacts, ifKnown, ifReachable } from "../../formats/facts.ts";
import { mastersWithoutEtcd } from "../../formats/settings.ts";
import { escapeControls, sh, truncatedList } from "../../formats/text/quote.ts";
import { disableInPoolsSteps, planFirstStart, removeLostMemberSteps } from "./new-machine/plan.ts";
import { withCurrentClientUrls, withCurrentEndpoints, withCurrentNoProxy } from "./own-lists.ts";

declare module "../../engine/model/step.ts" {
  interface Steps {
    "restore-credentials": Pick<ArchivedCredentials, "archive" | "paths">;
    /** If `sdn` is set, the step first waits for the pod network. */
    "enable-manifest": { readonly manifest: string; readonly port: number; readonly sdn?: SdnHost };
    /** `first` has the `oc` commands to run once the Node is registered. `last` is run once the Node is Ready. */
    "restore-node": {
      readonly node: string;
      readonly first: readonly (readonly string[])[];
      readonly last: readonly string[];
      /** The egress IPs to restore on the Node's HostSubnet before `last` is run, unless they are in use elsewhere. */
      readonly egress?: HostEgress;
      /** If set, the step waits for the pod network before it runs `last`. */
      readonly sdn?: SdnHost;
      /** If set, the step checks the host's ports and DNS before it runs `last`. */
      readonly isNewMachine?: true;
    };
  }
}

export function planReturningHost(name: string, master: ReturningMaster, world: World, change: Change): Step[] {
  if (isNodeRestored(name, world, change)) return [];
  const facts = requireMasterFacts(world, name);
  const first = planFirstStart(name, facts, world, change);
  const sdn = sdnHostOf(name, world, change);
  const startSteps = startServiceSteps(name, facts, first, sdn, deviationsOf(name, change).nodeServiceDisabled);
  const needsFirstStart = first !== undefined && startSteps.length > 0;
  const fileSteps = master.wasOut ? planFileUpdates(name, world, change, needsFirstStart) : [];
  const isDisabled = (manifest: string): boolean =>
    !facts.pods.includes(manifest) || fileSteps.some((step) => "manifest" in step && step.manifest === manifest);
  const isMember =
    hasMember(name, world, change) === true && facts.etcd?.healthy === true && !isDisabled(etcdPod.manifest);
  const needsJoin = master.roles.includes("etcd") && !isMember && !(facts.etcdService?.active === true);
  const joinSteps = needsJoin
    ? planJoiningHosts(withoutLostMember(name, world, change), withRejoining(asRejoining(change), [name]))
    : [];
  const removalSteps = removeLostMemberSteps(name, world, change);
  // The old etcd data must not be renamed while etcd still lists its member.
  const preJoinSteps = joinSteps.filter(
    (step) => step.do !== "join-member" && (removalSteps.length === 0 || step.do === "edit"),
  );
  const apiStep = manifestStep(name, apiPod.manifest, hostApiPort(identityOf(name, change)));
  const hasControllers = facts.listeners.some((listener) => listener.port === controllersPod.port);
  return [
    ...inRow("prepare host", [
      ...restoreSteps(name, world, master.machine),
      ...fileSteps,
      ...stopUnusedEtcdSteps(name, facts, world, change),
      ...preJoinSteps,
      ...startSteps,
      ...disableInPoolsSteps(name, world, change),
    ]),
    ...inRow("etcd", [...removalSteps, ...joinSteps.filter((step) => !preJoinSteps.includes(step))]),
    ...inRow("start pods", [
      ...(isDisabled(apiPod.manifest) ? [withNetworkWait(apiStep, sdn)] : facts.readiness.ready ? [] : [apiStep]),
      ...((isDisabled(controllersPod.manifest) || !hasControllers) && !keepsControllersOff(name, world, change)
        ? [manifestStep(name, controllersPod.manifest, controllersPod.port)]
        : []),
    ]),
    ...inRow("node", [restoreNodeStep(name, master, world, change)]),
  ];
}

/** A master that was retired while down still starts etcd at boot. Plans to stop etcd if `etcd: false` is set. */
function stopUnusedEtcdSteps(name: string, facts: MasterFacts, world: World, change: Change): Step[] {
  const isEtcdUnused = mastersWithoutEtcd(change.settings).includes(name) && hasMember(name, world, change) === false;
  return isEtcdUnused && runsEtcd(facts) ? disableEtcdSteps(facts, name) : [];
}

/**
 * Plans to restore the master's credentials, and to update the etcd endpoints and NO_PROXY in its own files. On a new
 * machine flanneld is not restarted here, because `prepareFirstStart` reloads it anyway.
 */
function planFileUpdates(name: string, world: World, change: Change, needsFirstStart: boolean): Step[] {
  const facts = requireMasterFacts(world, name);
  const step = (file: FileFacts | undefined, title: string, edit: (text: string) => string): Step[] => {
    const fileEdit = file && editOfHostFile(name, file, edit);
    return fileEdit ? [fileEditStep(name, fileEdit, title, [])] : [];
  };
  const lists = { name, world, change: afterReturn(change), peer: stayingMasters(change)[0] ?? "" };
  const edits = [
    ...step(ownMasterConfig(name, world), "update etcdClientInfo.urls and masterCount", (text) =>
      withCurrentClientUrls(text, lists),
    ),
    ...step(
      facts.files.masterEnv ?? missingCredentials(name, world)?.masterEnv,
      "update NO_PROXY to list the current hosts",
      (text) => withCurrentNoProxy(text, lists),
    ),
  ];
  const [flannel] = step(facts.files.flanneld, "update flannel's etcd endpoints", (text) =>
    withCurrentEndpoints(text, lists),
  );
  // A master that was retired while down boots with outdated configuration files. Stop its pods before editing them.
  const stopPodSteps = [
    ...disableManifestSteps(facts, name, controllersPod.manifest, controllersPod.port, false),
    ...disableManifestSteps(facts, name, apiPod.manifest, facts.apiPort, false),
  ];
  return [
    ...credentialSteps(name, world),
    ...(edits.length > 0 ? [...stopPodSteps, ...edits] : []),
    ...flannelSteps(name, flannel, needsFirstStart ? undefined : facts.flanneld),
  ];
}

export const formatSkippedKubeconfigs = (paths: readonly string[]): string =>
  `${paths.length === 1 ? "This kubeconfig is" : "These kubeconfigs are"} not restored, because the owner's account or home folder is missing or has changed: ${escapeControls(truncatedList(paths, 12))}`;

function credentialSteps(host: string, world: World): Step[] {
  const lostCredentials = missingCredentials(host, world);
  if (lostCredentials === undefined) return [];
  const { archive, paths, skipped = [] } = lostCredentials;
  const title = `restore ${pluralize(paths.length, "missing credential file")} from ${archive}`;
  const commands = [sh`tar -xpf - -C / ${paths.map((path) => path.slice(1))}`];
  const notes = skipped.length > 0 && { notes: [formatSkippedKubeconfigs(skipped)] };
  return [{ do: "restore-credentials", host, archive, paths, title, commands, ...notes }];
}

const manifestStep = (host: string, manifest: string, port: number): Step<"enable-manifest"> => ({
  do: "enable-manifest",
  host,
  manifest,
  port,
  title:
    manifest === apiPod.manifest
      ? `start the API server (move ${manifest} back from disabled/) and wait until it is ready`
      : `start the controllers (move ${manifest} back from disabled/) and wait until port ${port} is open`,
  commands: [newPodComment(manifest), enableManifestCommand(manifest)],
});

const withNetworkWait = (step: Step<"enable-manifest">, sdn: SdnHost | undefined): Step =>
  sdn === undefined ? step : { ...step, sdn, title: `wait for the pod network, then ${step.title}` };

/**
 * Returns the egress IPs to restore on a deleted Node's HostSubnet; an existing Node's HostSubnet is left unchanged. If
 * the IPs in use are unknown (Preflight reports that), all recorded IPs are returned. The step queries the HostSubnets
 * again before it patches.
 */
function egressPatch(node: string, { egress, wasOut }: ReturningMaster, world: World): Partial<HostEgress> | undefined {
  const facts = ifKnown(world.egress);
  if (egress === undefined || !wasOut) return undefined;
  return facts === undefined ? egress : planEgressRestore(node, egress, facts).patch;
}

function restoreNodeStep(node: string, master: ReturningMaster, world: World, change: Change): Step {
  requireClusterFacts(world);
  const { left, marks, isReinstalled, isNew } = master;
  const sdn = sdnHostOf(node, world, change);
  const nodeName = nodeNameOf(node, change);
  const egress = egressPatch(nodeName, master, world);
  const { labels = [], taints = [] } = marks ?? {};
  const { cordoned } = deviationsOf(node, change);
  const first = [
    ...(cordoned ? [["adm", "cordon", nodeName]] : []),
    ...(taints.length === 0 ? [] : [["adm", "taint", "node", nodeName, "--overwrite", ...taints]]),
    ...(labels.length === 0 ? [] : [["label", "node", nodeName, "--overwrite", ...labels]]),
  ];
  const patch = {
    metadata: { annotations: { [returnedAnnotation]: left } },
    ...(!cordoned && { spec: { unschedulable: null } }),
  };
  const finalPatchArgs = ["patch", "node", nodeName, "--type=merge", "-p", JSON.stringify(patch)];
  return {
    do: "restore-node",
    host: stayingMasters(change)[0] ?? "",
    node,
    first,
    last: finalPatchArgs,
    ...(egress && { egress: { egressIPs: [], egressCIDRs: [], ...egress } }),
    ...(sdn && { sdn }),
    ...(isReinstalled && {
      isNewMachine: true,
      notes: [
        `This step also checks that ports ${optionalPorts.map(({ port }) => port).join(", ")} of the new machine are reachable, and that the machine can resolve ${clusterDnsName}. A failed check does not stop the run.`,
      ],
    }),
    title: `wait until the Node ${nodeName} is Ready${sdn ? " and its pod network works" : ""}${marks ? `, ${isNew ? "give it the masters'" : "restore its"} labels and taints` : ""}${egress ? ", restore its egress IPs" : ""}, and ${cordoned ? "keep it cordoned" : "uncordon it"}`,
    commands: [...first, ...(egress ? [patchSubnetArgs(nodeName, egress)] : []), finalPatchArgs].map(ocCommand),
  };
}

/** Returns undefined if the cluster uses a network plugin other than OpenShift SDN. */
export function sdnHostOf(name: string, world: World, change: Change): SdnHost | undefined {
  const [through = ""] = stayingMasters(change);
  const config = ifReachable(world.hosts[through])?.files.masterConfig?.text ?? "";
  return usesOpenShiftSdn(config) ? { name, through } : undefined;
}
