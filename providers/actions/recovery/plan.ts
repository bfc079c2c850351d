/** Plans the remaining steps of a recovery. Each step's `line` is its row in the printed plan. */
import { memberDataBackupStep } from "../../backup/plan.ts";
import { usesOpenShiftSdn } from "../../cluster/api/sdn.ts";
import { enableManifestCommand, unitCommand } from "../../cluster/commands.ts";
import { etcdFoldersOf, memberFolders } from "../../cluster/etcd/folders.ts";
import { type MasterFacts, hasEtcdManifest, hasEtcdService } from "../../cluster/master/facts.ts";
import { lateFlannelCommands } from "../../cluster/master/first-start.ts";
import { newPodComment } from "../../cluster/master/restart-annotation.ts";
import { apiPod, controllersPod, etcdPod, masterPaths } from "../../cluster/paths.ts";
import type { MemberBuild, RecoveryPlace } from "../../cluster/recovery/data-scripts.ts";
import { renewKubeconfigCommand } from "../../cluster/recovery/host-scripts.ts";
import type { MemberDisk } from "../../cluster/recovery/survey-scripts.ts";
import { stayingAs, stayingMasters } from "../../engine/model/change-hosts.ts";
import { isIdentifyingName } from "../../engine/model/host-names.ts";
import { joiningMember } from "../../engine/model/joining.ts";
import { editOfHostFile, fileEditStep, requireMasterFacts } from "../../engine/model/planner.ts";
import { type Step, inRow } from "../../engine/model/step.ts";
import type { Observation, World } from "../../engine/model/world.ts";
import { filterKeys, mapValues } from "../../formats/collections.ts";
import { type EtcdPeer, addInitialMember, confReaders, editConfForJoin, hostOfUrl } from "../../formats/etcd/conf.ts";
import { fileWithText, isReachable } from "../../formats/facts.ts";
import { parseFlannelEndpoints } from "../../formats/flanneld.ts";
import { withoutHostname } from "../../formats/machines.ts";
import type { RecoveryRecord } from "../../formats/recovery-record.ts";
import type { VerifiedSnapshotSet } from "../../formats/snapshot-sets.ts";
import { sh } from "../../formats/text/quote.ts";
import { disableEtcdSteps, etcdConfOf } from "../etcd/plan.ts";
import { startMemberStep } from "../etcd/stopped-members.ts";
import { portOfPod } from "../fitness/problems.ts";
import { firstStartOf, restoreSteps, startServiceSteps } from "../plan-machine.ts";
import { disableManifestCommands, isStaticPodActive } from "../static-pods/plan.ts";
import { clientUrlSteps, planCutOff } from "./plan-cut-off.ts";
import { type RecoveryScope, hostsWithPod } from "./scope.ts";
import { controlPlanePorts, portObservers, type RecoverySurvey } from "./survey.ts";

declare module "../../engine/model/step.ts" {
  interface Steps {
    /** Writes the record on all of these hosts, and protects the recovery's backup sets from retention. */
    "record-recovery": { readonly record: RecoveryRecord; readonly hosts: readonly string[] };
    "copy-programs": { readonly manifests: readonly string[] };
    /** Unlike `disable-manifest`, this needs neither an API nor a kubelet that has ever reached one. */
    "stop-pods": { readonly manifests: readonly string[]; readonly ports: readonly number[] };
    /** Without a backup, the member is built from a copy of the host's own data. */
    "build-member": MemberBuild & { readonly backup: SourceBackup | undefined; readonly folder?: string };
    /** `after` is the last recovery that the old data has been through. */
    "replace-data": RecoveryPlace & { readonly isFirst: boolean; readonly after: string | undefined };
    /** Fails if an observer gets an answer from one of the `host:port`s of a gone host. */
    "check-fence": { readonly observers: readonly string[]; readonly ports: Readonly<Record<string, string[]>> };
    /** Unlike `join-member`, this continues after the new member has cost the cluster its quorum. */
    "add-member": {
      readonly joining: EtcdPeer;
      readonly through: string;
      /** The peer URLs under which the new member's etcd.conf lists the member on `through`. */
      readonly throughUrls: readonly string[];
      readonly isService: boolean;
    };
    "verify-write": { readonly id: string };
    "restart-kubelet": object;
    "await-nodes": { readonly masters: readonly string[] };
    /** Enables flanneld last, so that an interrupted step is planned again. */
    "start-flannel": { readonly isMember: boolean };
    "renew-kubeconfig": object;
  }
}

type SourceBackup = Omit<VerifiedSnapshotSet, "keys">;

export interface RecoveryInput extends RecoveryScope, Pick<RecoverySurvey, "world"> {
  /** The revision and the size of the source. */
  readonly data: Pick<MemberDisk, "revision" | "bytes">;
  readonly backup: SourceBackup | undefined;
}

const together = (steps: readonly Step[]): Step[] =>
  steps.map((step, at) => (at === 0 ? step : { ...step, beside: true }));

const runsAsService = (facts: MasterFacts): boolean => hasEtcdService(facts) || !hasEtcdManifest(facts);

/** @throws Refusal if a file cannot be edited safely */
export function planRecovery(input: RecoveryInput): Step[] {
  const { record, world } = input;
  const [first = ""] = record.members;
  const isBuilding = input.buildFrom !== undefined;
  const { disk, position } = input.copy ?? {};
  const copy = memberDataBackupStep(first, world, disk && { folders: disk.folders, recovery: position?.recovery });
  const confs = planEtcdConfs(input);
  const { restores, starts } = planMachines(input);
  // Only the record tells a half-restored machine from a master that someone has stopped.
  const [early, late] =
    restores.length > 0 ? [[recordStep(input, record.phase)], []] : [[], [recordStep(input, record.phase)]];
  return [
    ...early,
    ...inRow("set up", [...together(restores), ...starts]),
    ...inRow("prepare", isBuilding ? programSteps(first, world) : []),
    // Building from a backup is also its test restore, so it comes before anything is stopped.
    ...inRow("build", input.backup ? [buildStep(first, input)] : []),
    ...late,
    ...inRow("stop", stopSteps(input)),
    ...inRow("build", isBuilding && !input.backup ? together([copy, buildStep(first, input)]) : []),
    ...(isBuilding ? [recordStep(input, "built")] : []),
    ...(record.phase === "joining" ? [] : [...startFirstSteps(input, confs.before), recordStep(input, "joining")]),
    ...inRow("join", [...record.members.slice(1).map((host) => addStep(host, input)), ...together(confs.after)]),
    ...inRow("cut off", planCutOff(input).steps),
    ...inRow("start flannel", planFlannelStarts(input)),
    ...inRow("start API", startSteps(input)),
    ...inRow("restart", restartSteps(input)),
    ...fenceSteps(input),
    recordStep(input, "finished"),
    awaitNodesStep(input),
  ];
}

const stages = ["begun", "built", "point of no return", "joining", "finished"] as const;

function recordStep({ record, lost, world }: RecoveryInput, stage: (typeof stages)[number]): Step {
  const [host = ""] = record.members;
  const since = requireMasterFacts(world, host).identity.time;
  const isRestored = record.isRestored || stages.indexOf(stage) >= stages.indexOf("point of no return");
  const phase = stage === "point of no return" ? "built" : stage;
  const newlyLost = filterKeys(lost, (name) => record.lost[name]?.isSettled !== true);
  return {
    do: "record-recovery",
    host,
    hosts: Object.keys(record.pods),
    record: {
      ...record,
      phase,
      isRestored,
      sequence: record.sequence + stages.indexOf(stage),
      // Until then, a host that comes back has data as good as any other.
      lost: { ...record.lost, ...(isRestored && mapValues(newlyLost, (address) => ({ address, since }))) },
    },
    title: `record the ${stage === phase ? `phase "${phase}"` : stage} in ${masterPaths.recovery} on every surviving host`,
  };
}

function fenceSteps({ record, lost, world }: RecoveryInput): Step[] {
  const gone = filterKeys(lost, (name) => record.request.gone.includes(name));
  const ports = mapValues(gone, (address) => controlPlanePorts(address, world));
  const [host = ""] = record.members;
  const title = "check again that no gone host answers (read-only)";
  return Object.keys(gone).length === 0
    ? []
    : [{ do: "check-fence", host, observers: portObservers(world), ports, title }];
}

function awaitNodesStep({ record, change }: RecoveryInput): Step {
  const [host = ""] = hostsWithPod(record, apiPod.manifest);
  const title = `wait up to ${nodesReadySeconds} s until the masters' Nodes are Ready (read-only)`;
  return { do: "await-nodes", host, masters: stayingMasters(change), title };
}

export const nodesReadySeconds = 120;

function programSteps(host: string, world: World): Step[] {
  const facts = requireMasterFacts(world, host);
  const title = `copy etcd and etcdctl from the pod's image to ${masterPaths.etcdPrograms}`;
  const notes = ["If etcd is not running, a temporary static pod copies them."];
  return runsAsService(facts) ? [] : [{ do: "copy-programs", host, manifests: facts.manifests, title, notes }];
}

const defaultQuotaBytes = 2 ** 31;

function buildStep(host: string, { record, world, change, data, backup, copy }: RecoveryInput): Step {
  const facts = requireMasterFacts(world, host);
  const { file, reader } = etcdConfOf(world, host);
  const quota = Number(confReaders[reader](file.text, "ETCD_QUOTA_BACKEND_BYTES")?.value) || defaultQuotaBytes;
  return {
    do: "build-member",
    host,
    id: record.id,
    folders: copy?.disk?.folders ?? etcdFoldersOf(facts),
    member: joiningMember(host, world, change),
    ...(!runsAsService(facts) && { programs: masterPaths.etcdPrograms }),
    revision: data.revision,
    quotaBytes: quota < 0 ? Number.MAX_SAFE_INTEGER : quota,
    backup,
    title: `build a cluster of one member from ${backup ? "the backup" : "a copy of the data"}, and verify it`,
    commands: [backup ? "etcdctl snapshot restore …" : "etcd --force-new-cluster --data-dir <copy> …"],
    ...(copy?.kind === "other" && { folder: copy.name, notes: [`The source is ${copy.name}.`] }),
  };
}

/** The API servers stop first, so that no write is on its way when etcd stops. */
function stopSteps(input: RecoveryInput): Step[] {
  const { record, world, leftOut } = input;
  const stopPods = (host: string, pods: readonly string[], what: string): Step[] => {
    const facts = requireMasterFacts(world, host);
    const manifests = pods.filter((manifest) => isStaticPodActive(facts, manifest, portOfPod(manifest, facts)));
    const ports = manifests.map((manifest) => portOfPod(manifest, facts));
    const commands = [...new Set(manifests.flatMap(disableManifestCommands))];
    return ports.length === 0 ? [] : [{ do: "stop-pods", host, manifests, ports, commands, title: `stop ${what}` }];
  };
  const isFirstStarted = record.phase === "built" && record.isRestored;
  const withOldData = record.phase === "joining" ? [] : record.members.slice(isFirstStarted ? 1 : 0);
  const etcdSteps = [...withOldData, ...leftOut].flatMap((host) => {
    const facts = requireMasterFacts(world, host);
    return hasEtcdService(facts) ? disableEtcdSteps(facts, host) : stopPods(host, [etcdPod.manifest], "etcd");
  });
  const apiSteps = Object.entries(record.pods).flatMap(([host, pods]) =>
    record.phase === "joining" && (!pods.includes(apiPod.manifest) || clientUrlSteps(host, input).length === 0)
      ? []
      : stopPods(host, pods, "the API server and the controllers"),
  );
  return [...together(apiSteps), ...together(etcdSteps)];
}

/** A member starts only if etcd.conf lists exactly the members so far. The later ones are added when all have joined. */
function planEtcdConfs({ record, world, change }: RecoveryInput): { before: Step[]; after: Step[] } {
  const peers = record.members.map((host) => joiningMember(host, world, change));
  const [before, after]: [Step[], Step[]] = [[], []];
  for (const [at, host] of record.members.entries()) {
    const { file, reader } = etcdConfOf(world, host);
    const forJoin = (text: string): string => editConfForJoin(text, peers.slice(0, at));
    const withAll = (text: string): string => peers.reduce((conf, peer) => addInitialMember(conf, peer, reader), text);
    const early = record.phase === "joining" ? undefined : editOfHostFile(host, file, forJoin);
    const late = editOfHostFile(host, fileWithText(file, early?.after ?? file.text), withAll);
    if (early) before.push(fileEditStep(host, early, "list the members with which this one starts", []));
    if (late) after.push(fileEditStep(host, late, "list all members", []));
  }
  return { before, after };
}

/** The other members keep their data in place until the first one is healthy, so each can still become the source. */
function startFirstSteps(input: RecoveryInput, confs: readonly Step[]): Step[] {
  const { record, world } = input;
  const [first = "", ...others] = record.members;
  const replace = (host: string): Step => {
    const folders = etcdFoldersOf(requireMasterFacts(world, host));
    const isFirst = host === first;
    const title = `rename the old etcd data${isFirst ? ", and move the new data into its place" : ""}`;
    const commands = memberFolders(folders).map((path) => sh`mv -T ${path} ${path}.before-recovery-<run>`);
    const after = record.dataAfter?.[host] || undefined;
    return { do: "replace-data", host, id: record.id, folders, isFirst, after, title, commands };
  };
  const start = startMemberStep(first, requireMasterFacts(world, first));
  return [
    ...inRow("start etcd", [replace(first)]),
    ...(record.isRestored ? [] : [...fenceSteps(input), recordStep(input, "point of no return")]),
    ...inRow("start etcd", [
      ...together(confs),
      { ...start, title: "start etcd, and wait until it is healthy" },
      ...together(others.map(replace)),
    ]),
  ];
}

function addStep(host: string, { record, world, change }: RecoveryInput): Step {
  const [joining, isService] = [joiningMember(host, world, change), runsAsService(requireMasterFacts(world, host))];
  const [through = ""] = record.members;
  return {
    do: "add-member",
    host,
    joining,
    through,
    throughUrls: joiningMember(through, world, change).peerURLs,
    isService,
    title: "add an etcd member, start it, and wait until it is healthy",
    notes: [`If the data has another peer URL for ${through} than its etcd.conf, that is corrected first.`],
    commands: [
      sh`etcdctl member add ${joining.name} ${`--peer-urls=${joining.peerURLs.join()}`}`,
      ...(isService ? [] : [newPodComment(etcdPod.manifest)]),
    ],
  };
}

function startSteps({ record, world }: RecoveryInput): Step[] {
  const start = (manifest: string, what: string): Step[] =>
    together(
      hostsWithPod(record, manifest).map((host) => ({
        do: "enable-manifest",
        host,
        manifest,
        port: portOfPod(manifest, requireMasterFacts(world, host)),
        title: `start ${what}`,
        commands: [newPodComment(manifest), enableManifestCommand(manifest)],
      })),
    );
  const [host = ""] = hostsWithPod(record, apiPod.manifest);
  return [
    ...start(apiPod.manifest, "the API server"),
    { do: "verify-write", host, id: record.id, title: "verify that the API accepts a write, by creating an Event" },
    ...start(controllersPod.manifest, "the controllers"),
  ];
}

/** Even a surviving member may be behind the revision that a kubelet has seen. That kubelet would then miss changes. */
const restartSteps = ({ world, change }: RecoveryInput): Step[] =>
  Object.keys(stayingAs(change, "master", "node"))
    .filter((host) => isReachable(world.hosts[host] ?? world.nodes[host]))
    .map((host) => ({ do: "restart-kubelet", host, apart: true, title: "restart the node service, if it is running" }));

type MachinesInput = Pick<RecoveryScope, "record"> & Pick<Observation, "world">;

/**
 * Plans the steps that make masters of empty machines, while there is neither an etcd nor an API. The starts run one at
 * a time, because each restarts its host's network and is checked from the next host.
 */
function planMachines({ record: { rebuilt, members }, world }: MachinesInput): {
  restores: Step[];
  starts: Step[];
} {
  return {
    restores: rebuilt.flatMap((host) =>
      restoreSteps(host, world, withoutHostname(requireMasterFacts(world, host).identity)),
    ),
    starts: rebuilt.flatMap((host, at) => {
      const facts = requireMasterFacts(world, host);
      const from = rebuilt[(at + 1) % rebuilt.length] ?? host;
      const options = { from, apiPort: facts.apiPort, hasEtcd: members.includes(host), hasFlannel: false };
      const steps = startServiceSteps(host, facts, firstStartOf(facts, options));
      const title = "replace node.kubeconfig with admin.kubeconfig, if only the former's certificate has expired";
      return steps.flatMap((step): Step[] => [
        { do: "renew-kubeconfig", host, title, commands: [renewKubeconfigCommand] },
        step,
      ]);
    }),
  };
}

/** The package's own file has only a loopback endpoint. */
const isFlannelConfigured = ({ files: { flanneld, masterConfig } }: MasterFacts): boolean =>
  !usesOpenShiftSdn(masterConfig?.text ?? "") &&
  parseFlannelEndpoints(flanneld?.text ?? "").some((url) => isIdentifyingName(hostOfUrl(url)));

/** flanneld waits for etcd, etcd's pod for docker, and docker for an enabled flanneld. So flanneld comes after etcd. */
const planFlannelStarts = ({ record, world }: MachinesInput): Step[] =>
  record.rebuilt.flatMap((host): Step[] => {
    const facts = requireMasterFacts(world, host);
    if (facts.flanneld?.enabled !== false || !isFlannelConfigured(facts)) return [];
    const title = "start flanneld, restart the container runtime, and wait for any etcd member on this host";
    const commands = [...lateFlannelCommands, unitCommand("enable", "flanneld")];
    return [{ do: "start-flannel", host, isMember: record.members.includes(host), title, commands }];
  });
