/** Compares what steps need of a host with what the host can do. */
import type { PodFacts } from "../../cluster/api/facts.ts";
import { hasUnparsableConfig } from "../../cluster/archive/configured-content.ts";
import { unitCommand } from "../../cluster/commands.ts";
import { etcdFoldersOf, parentsOfMemberFolders } from "../../cluster/etcd/folders.ts";
import type { FitnessFacts, FitnessQuery } from "../../cluster/host/fitness.ts";
import { describeExitCode } from "../../cluster/host/sections.ts";
import { filesNeededByApi } from "../../cluster/master/configured-files.ts";
import { type MasterFacts, etcdConfReader, hasEtcdService, listensForEtcd } from "../../cluster/master/facts.ts";
import {
  apiPod,
  controllersPod,
  etcdManifest,
  etcdPod,
  etcdUnit,
  masterPaths,
  unitLinksFolder,
} from "../../cluster/paths.ts";
import { staysAs } from "../../engine/model/change-hosts.ts";
import type { Finding } from "../../engine/model/health/findings.ts";
import { allEtcdHosts, stayingEtcdHosts } from "../../engine/model/identity.ts";
import { type HostNeed, writeNeeds } from "../../engine/model/need.ts";
import type { Step } from "../../engine/model/step.ts";
import type { HostFitness, Observation } from "../../engine/model/world.ts";
import { editsOfStep } from "../../engine/pages/steps.ts";
import { bracketIpv6 } from "../../formats/addresses.ts";
import { groupBy, sumOf } from "../../formats/collections.ts";
import { filesNeededByEtcd, forcesNewCluster, parseInitialCluster } from "../../formats/etcd/conf.ts";
import { type FileFacts, ifReachable } from "../../formats/facts.ts";
import { clientUrls } from "../../formats/master-config.ts";
import type { Explanation } from "../../formats/text/explained-error.ts";
import { escapeAsOneLine, quote, sh, truncatedList } from "../../formats/text/quote.ts";
import type { RefusalCode } from "../../formats/text/refusal-codes.ts";
import { undefinedIfRefused } from "../../formats/text/refusal.ts";
import { namespacedName } from "../drain/dry-run.ts";

type HostWork = Omit<HostFitness, "facts">;

/** A finding without its host. `fix` is the repair; the ways around it depend on the host's part in the change. */
type Obstacle = Explanation & Pick<Finding, "part" | "variant"> & { readonly code: RefusalCode };

export type RefusableFinding = Finding & { readonly code: RefusalCode };

const staticPodNames: Readonly<Record<string, string>> = {
  [apiPod.manifest]: "kube-system/master-api",
  [controllersPod.manifest]: "kube-system/master-controllers",
  [etcdPod.manifest]: "kube-system/master-etcd",
};

export const portOfPod = (manifest: string, { apiPort }: MasterFacts): number =>
  [controllersPod, etcdPod].find((pod) => pod.manifest === manifest)?.port ?? apiPort;

const isService = (manifest: string, host: MasterFacts | undefined): boolean =>
  manifest === etcdPod.manifest && host !== undefined && (hasEtcdService(host) || etcdConfReader(host) === "systemd");

const changedPods = ({ needs }: HostWork, host: MasterFacts | undefined): string[] =>
  needs.flatMap((need) => ("manifest" in need && !isService(need.manifest, host) ? need.manifest : []));

const startsPod = ({ needs }: HostWork, { manifest }: { readonly manifest: string }): boolean =>
  needs.some((need) => need.is === "pod can start" && need.manifest === manifest);

const hasStep = ({ steps }: HostWork, ...kinds: Step["do"][]): boolean => steps.some((step) => kinds.includes(step.do));

const plannedWrites = ({ needs }: HostWork, host: MasterFacts | undefined): { path: string; bytes?: number }[] =>
  needs.flatMap((need) => {
    if (need.is !== "pod can stop") return need.is === "writable path" ? [need] : [];
    if (isService(need.manifest, host)) return [{ path: unitLinksFolder }];
    return host?.pods.includes(need.manifest) ? [{ path: masterPaths.pods }] : [];
  });

/** Returns the file's content after the planned edits. */
const plannedText = ({ steps }: HostWork, file: FileFacts | undefined): string =>
  steps.flatMap(editsOfStep).findLast(({ before }) => before.path === file?.path)?.after ?? file?.text ?? "";

function filesToStart(work: HostWork, host: MasterFacts | undefined): FitnessQuery["files"] {
  // Files that come from an archive can be checked only once they are restored, just before the pod starts.
  if (host === undefined || hasStep(work, "restore-master", "restore-credentials", "issue-certificates")) return [];
  const { masterConfig, etcdConf } = host.files;
  return [
    { port: host.apiPort, paths: startsPod(work, apiPod) ? filesNeededByApi(masterConfig?.text ?? "") : [] },
    {
      port: etcdPod.port,
      paths: startsPod(work, etcdPod) ? filesNeededByEtcd(etcdConf?.text ?? "", etcdConfReader(host)) : [],
    },
  ].filter(({ paths }) => paths.length > 0);
}

/** A new member counts for the quorum even if it never reaches the others. A restored API server needs them too. */
function peersToReach(work: HostWork, host: MasterFacts | undefined): string[] {
  const own = work.steps.find((step) => step.do === "join-member")?.joining.name;
  const urls = undefinedIfRefused(() => {
    if (own !== undefined)
      return parseInitialCluster(plannedText(work, host?.files.etcdConf)).flatMap(({ name, url }) =>
        name === own ? [] : url,
      );
    return hasStep(work, "enable-manifest") ? clientUrls(plannedText(work, host?.files.masterConfig)) : [];
  });
  const needed = work.needs.flatMap((need) => (need.is === "peers can be reached" ? need.urls : []));
  return [...needed, ...(urls ?? [])].filter((url) => /^https?:/.test(url)).slice(0, 7);
}

export function fitnessQuery(work: HostWork, host: MasterFacts | undefined): FitnessQuery {
  const mounts = work.needs.some(({ is }) => is === "pods can be evicted");
  return {
    paths: [...new Set(plannedWrites(work, host).map(({ path }) => path))],
    pods: mounts || work.needs.some(({ is }) => is === "working kubelet") || changedPods(work, host).length > 0,
    mounts,
    peers: peersToReach(work, host),
    files: filesToStart(work, host),
  };
}

/** What the API knows about the host. */
interface NodeView {
  readonly isNotReady?: boolean;
  readonly pods?: readonly PodFacts[];
}

export const findHostProblems = (
  name: string,
  fitness: HostFitness,
  host: MasterFacts | undefined,
  node: NodeView = {},
): RefusableFinding[] =>
  findObstacles(name, fitness, host, node).map(({ part, variant = "", code, ...explanation }) => ({
    code,
    host: name,
    part,
    variant,
    explanation,
  }));

function findObstacles(
  name: string,
  { facts, ...work }: HostFitness,
  host: MasterFacts | undefined,
  node: NodeView,
): Obstacle[] {
  if ("unknown" in facts)
    return [
      {
        code: "host-check-failed",
        summary: `Could not check whether ${name} can do its steps.`,
        details: facts.unknown,
        fix: `Fix this error on ${name}.`,
      },
    ];
  const disks = [...diskProblems(name, plannedWrites(work, host), facts)];
  if (host === undefined) return disks;
  const checked = { name, work, facts, host, node };
  const kubelet = needsKubelet(checked) ? kubeletProblem(checked) : undefined;
  return [
    ...disks,
    ...(kubelet ? [kubelet] : []),
    ...mountProblems(checked),
    ...configProblems(checked),
    ...(facts.isCutOff ? [cutOffProblem(checked)] : []),
  ];
}

interface CheckedHost {
  readonly name: string;
  readonly work: HostWork;
  readonly facts: FitnessFacts;
  readonly host: MasterFacts;
  readonly node: NodeView;
}

const listPaths = (paths: readonly string[]): string => escapeAsOneLine(truncatedList([...new Set(paths)], 4));

/** A file system needs space of its own even for a rename. */
const [minFreeBytes, minFreeInodes] = [2 ** 18, 16];

function* diskProblems(
  name: string,
  writes: ReturnType<typeof plannedWrites>,
  { space }: FitnessFacts,
): Generator<Obstacle> {
  const neededBytes = minFreeBytes + sumOf(writes, ({ bytes = 0 }) => bytes);
  const faultAt = (path: string) => {
    const free = space[path];
    if (typeof free !== "object") return free;
    return free.bytes < neededBytes ? "space" : free.inodes < minFreeInodes ? "inodes" : undefined;
  };
  for (const [fault, paths] of groupBy(
    writes.map(({ path }) => path),
    faultAt,
  )) {
    const details = `This affects ${listPaths(paths)}.`;
    if (fault === "read-only")
      yield {
        code: "disk-read-only",
        summary: `Files on ${name} are read-only.`,
        details,
        fix: `Run \`dmesg\` on ${name} to look for disk errors. If the disk is intact, make these paths writable.`,
      };
    else if (fault === "hung")
      yield {
        code: "mount-hung",
        part: "disk",
        summary: `A file system on ${name} does not respond.`,
        details,
        fix: `Find that mount with \`findmnt\` on ${name}, and repair it.`,
      };
    else if (fault !== undefined)
      yield {
        code: "disk-full",
        variant: fault,
        summary: `A disk of ${name} has no free ${fault}.`,
        details,
        fix: `Run \`df ${fault === "space" ? "-h" : "-i"}\` on ${name}, and free some space, such as that of old logs. Delete nothing in /etc or in etcd's data folder.`,
      };
  }
}

/** A pod that is not running needs no kubelet to stay stopped. */
const needsKubelet = ({ work, host }: CheckedHost): boolean =>
  work.needs.some((need) => {
    if (!("manifest" in need)) return need.is === "pods can be evicted" || need.is === "working kubelet";
    const isRunning = host.listeners.some(({ port }) => port === portOfPod(need.manifest, host));
    return !isService(need.manifest, host) && (need.is === "pod can start" || isRunning);
  });

/** Reports only the deepest cause: a failed runtime stops the kubelet, which makes the Node NotReady. */
function kubeletProblem({ name, work, facts: { runtimeError }, host, node }: CheckedHost): Obstacle | undefined {
  const { unit = "atomic-openshift-node", active = true, isStarting = false } = host.nodeService ?? {};
  // The node service starts a stopped runtime with it.
  const willStart = !active && hasStep(work, "start-node-service");
  const details = "Pods on this host cannot be stopped or started.";
  if (runtimeError !== undefined && (active || runtimeError === describeExitCode(124)))
    return {
      code: "runtime-down",
      summary: `The container runtime on ${name} does not respond.`,
      details: `${details} Listing, inspecting or entering a container failed: ${runtimeError}`,
      fix: `Run \`systemctl status docker crio\` on ${name}, and repair or restart the runtime. Restarting docker also restarts the pods on that host, including etcd.`,
    };
  if (willStart) return undefined;
  const problem = {
    code: "node-service-stopped",
    details,
    fix: `Repair the node service. \`journalctl -u ${quote(unit)}\` on ${name} shows why it fails.`,
  } as const;
  if (!active)
    return {
      ...problem,
      summary: `The node service is not running on ${name}.`,
      fix: `Run \`systemctl start ${quote(unit)}\` on ${name}.`,
    };
  if (isStarting)
    return {
      ...problem,
      variant: "starting",
      summary: `The node service on ${name} is crash-looping, or has not finished starting.`,
    };
  return node.isNotReady ? { ...problem, summary: `The Node of ${name} is NotReady.`, part: "node" } : undefined;
}

/** The path of a pod's volume contains the pod's UID. */
function* mountProblems({ name, work, facts, node: { pods = [] } }: CheckedHost): Generator<Obstacle> {
  const evicted = new Set(work.needs.flatMap((need) => ("pods" in need ? need.pods : [])));
  const stuck = facts.hungMounts.flatMap((path) =>
    pods
      .filter((pod) => evicted.has(namespacedName(pod)) && path.includes(`/pods/${pod.uid}/`))
      .map((pod) => ({ pod, path })),
  );
  if (stuck.length > 0)
    yield {
      code: "mount-hung",
      summary: `A pod's volume on ${name} does not respond.`,
      details: `The drain would wait for ${listPaths(stuck.map(({ pod }) => namespacedName(pod)))} until the kubelet can unmount ${listPaths(stuck.map(({ path }) => path))}.`,
      fix: "Repair the volume's server, or detach the mount with `umount -f -l`.",
    };
}

const cutOffProblem = ({ name, work, host }: CheckedHost): Obstacle => ({
  code: "host-cut-off",
  summary: `${name} cannot reach any etcd member.`,
  details: `It could not connect to ${listPaths(peersToReach(work, host))}.`,
  fix: `Repair the network or the firewalls between these hosts. Begin with \`iptables -S\` and \`ip route\` on ${name}.`,
});

export const forcedClusterProblem = (name: string): Obstacle => ({
  code: "force-new-cluster",
  summary: `ETCD_FORCE_NEW_CLUSTER is set on ${name}.`,
  details:
    "At its next start, etcd on this host would form a cluster of its own, and the other members would shut down.",
  fix: `Delete that line from ${masterPaths.etcdConf}. etcd needs no restart.`,
});

export const willForceNewCluster = (host: MasterFacts, work: HostWork = { needs: [], steps: [] }): boolean =>
  forcesNewCluster(plannedText(work, host.files.etcdConf), etcdConfReader(host));

function* configProblems({ name, work, facts: { manifests, missingFiles }, host }: CheckedHost): Generator<Obstacle> {
  const copies = Object.keys(manifests).filter((file) =>
    changedPods(work, host).some((own) => file !== own && manifests[file] === (manifests[own] ?? staticPodNames[own])),
  );
  if (copies.length > 0)
    yield {
      code: "manifest-duplicate",
      variant: copies.join(),
      summary: `${name} has a second manifest for a control plane pod: ${listPaths(copies)}.`,
      details: `The kubelet loads every file in ${masterPaths.pods}, whatever its extension. It would run the pod from the copy.`,
      fix: `On ${name}, run \`${escapeAsOneLine(sh`mv -bf ${copies.map((file) => `${masterPaths.pods}/${file}`)} /root/`)}\`. The pod may then restart.`,
    };
  const touchesEtcd = work.needs.some((need) => "manifest" in need && need.manifest === etcdPod.manifest);
  if (touchesEtcd && hasEtcdService(host) && host.pods.includes(etcdPod.manifest)) {
    const isServing = host.etcdService?.active === true && host.etcdService.isStarting !== true;
    const command = isServing ? `mv -bf ${etcdManifest} /root/` : unitCommand("disable --now", etcdUnit);
    yield {
      code: "etcd-twice",
      variant: command,
      summary: `etcd on ${name} is enabled both as a service and as the static pod ${etcdPod.manifest}.`,
      details: "If one of them stops, the other takes over its ports and its data.",
      fix: `Remove the ${isServing ? "pod" : "service"}, which is not the one that runs. On ${name}, run \`${command}\`.`,
    };
  }
  const missing = Object.entries(missingFiles).map(
    ([path, why]) => `${path} (${why === "missing" ? "does not exist" : "outside the folders that the pod mounts"})`,
  );
  if (missing.length > 0 && (startsPod(work, apiPod) || startsPod(work, etcdPod)))
    yield {
      code: "config-file-missing",
      summary: `A control plane pod on ${name} would not start with its current configuration.`,
      details: `master-config.yaml or etcd.conf refers to ${listPaths(missing)}.`,
      fix: "Put each file into the folder of the configuration and refer to it there, or remove the setting.",
    };
  if (startsPod(work, apiPod) && hasUnparsableConfig(host))
    yield {
      code: "yaml-invalid",
      summary: `The API server on ${name} would not start with its current configuration.`,
      details: `${masterPaths.masterConfig} is not a valid YAML document.`,
      fix: "Correct the file. Its latest `.before-*` copy, or the file of another master, shows what has changed.",
    };
  if (startsPod(work, etcdPod) && willForceNewCluster(host, work)) yield forcedClusterProblem(name);
}

/** What a master or an etcd host needs in order to keep working. */
export const needsOfRoles = (host: string, facts: MasterFacts, observed: Observation): HostNeed[] => [
  ...(staysAs(host, observed.change, "master") ? masterNeeds(host) : []),
  ...(host in stayingEtcdHosts(observed.change) ? memberNeeds(host, facts, observed) : []),
];

const masterNeeds = (host: string): HostNeed[] => [
  ...writeNeeds(host, masterPaths.masterFolder, masterPaths.pods),
  ...[apiPod, controllersPod].map(({ manifest }): HostNeed => ({ is: "pod can start", host, manifest })),
  { is: "pods can be evicted", host, pods: [] },
];

function memberNeeds(host: string, facts: MasterFacts, { world, change }: Observation): HostNeed[] {
  const dataFolders = undefinedIfRefused(() => parentsOfMemberFolders(etcdFoldersOf(facts))) ?? [];
  // A healthy member has shown that it reaches the others. One that does not run cannot be reached by any.
  const urls = Object.entries(facts.etcd?.healthy ? {} : allEtcdHosts(change)).flatMap(([name, address]) => {
    const peer = ifReachable(world.hosts[name]);
    return name !== host && peer && listensForEtcd(peer) ? `https://${bracketIpv6(address)}:${etcdPod.peerPort}` : [];
  });
  return [
    ...writeNeeds(host, masterPaths.etcdFolder, ...dataFolders),
    { is: "pod can start", host, manifest: etcdPod.manifest },
    { is: "peers can be reached", host, urls },
  ];
}
