/** Makes a simulated machine sick, cures it, and reports what it can still do. */
import type { Sickness } from "./sicknesses.ts";
import type { FitnessFacts, FitnessQuery, FreeSpace } from "../../providers/cluster/host/fitness.ts";
import { pathsOutside } from "../../providers/cluster/master/pod-mounts.ts";
import { masterPaths, volumeFolderName } from "../../providers/cluster/paths.ts";
import { mapValues } from "../../providers/formats/collections.ts";
import type { Cluster } from "./cluster.ts";
import { type Machine, isDiskWritable, isRuntimeHung, nodeUnit } from "./machine.ts";

const etcdFaults: Partial<Record<Sickness, Machine["etcdFault"]>> = {
  "etcd-damaged": "crashes",
  "etcd-cert-expired": "unhealthy",
  partitioned: "unhealthy",
};

/** With `mount-hung`, a pod of this name never stops. If the Node has none, the mount was left behind by an old pod. */
export const podWithHungVolume = "nfs-client";

/** A part that does not run, or that the host does not have, cannot be sick. */
export function canBeSick({ running, services, files }: Machine, sickness: Sickness): boolean {
  if (sickness === "kubelet-crashing") return services[nodeUnit]?.since !== undefined;
  if (sickness === "etcd-damaged" || sickness === "etcd-nospace") return running["etcd.yaml"] !== undefined;
  if (sickness === "api-down") return running["apiserver.yaml"] !== undefined;
  return (sickness !== "etcd-cert-expired" && sickness !== "stray-manifest") || masterPaths.etcdConf in files;
}

export function makeSick(cluster: Cluster, machine: Machine, sickness: Sickness): void {
  cureMachine(cluster, machine);
  machine.sickness = sickness;
  machine.etcdFault ??= etcdFaults[sickness];
  const [kubelet, member] = [machine.services[nodeUnit], cluster.memberOn(machine)];
  if (sickness === "commands-fail") machine.commandError = "Your password has expired.";
  if (sickness === "kubelet-stopped" && kubelet) kubelet.since = undefined;
  if (sickness === "etcd-nospace" && member) cluster.alarms.push(member.id);
  cluster.settle();
}

export function cureMachine(cluster: Cluster, machine: Machine): void {
  const { sickness } = machine;
  if (sickness === undefined) return;
  machine.sickness = undefined;
  if (sickness in etcdFaults) machine.etcdFault = undefined;
  if (sickness === "commands-fail") machine.commandError = undefined;
  if (sickness === "kubelet-stopped" && machine.services[nodeUnit]?.enabled) cluster.startService(machine, nodeUnit);
  if (sickness === "etcd-nospace") disarmAlarms(cluster);
  cluster.settle();
}

/** A member that is still out of space raises its alarm again. */
export function disarmAlarms(cluster: Cluster): void {
  cluster.alarms = cluster.voters.flatMap(({ sickness, etcdData }) =>
    sickness === "etcd-nospace" && etcdData ? etcdData.member : [],
  );
}

/** @param machine undefined for the machine that runs pulumi */
export function fitnessFactsOf(
  machine: Machine | undefined,
  { paths, pods, mounts, files, peers }: FitnessQuery,
): FitnessFacts {
  const { sickness, missingFiles = [] } = machine ?? {};
  const free: FreeSpace =
    sickness === "disk-read-only" ? "read-only" : { bytes: sickness === "disk-full" ? 0 : 2 ** 34, inodes: 2 ** 20 };
  const hungMount = `/var/lib/origin/${volumeFolderName}/pods/${podWithHungVolume}/volumes/kubernetes.io~nfs/data`;
  const needed = files.flatMap((pod) => pod.paths);
  const unmounted = pathsOutside([masterPaths.masterFolder, masterPaths.etcdFolder, "/etc/pki"], needed);
  return {
    space: Object.fromEntries(paths.map((path) => [path, free])),
    ...(pods && isRuntimeHung(sickness) && { runtimeError: "timed out" }),
    manifests: pods && sickness === "stray-manifest" ? { "apiserver.yaml.bak": "kube-system/master-api" } : {},
    ...(peers.length > 0 && sickness === "partitioned" && { isCutOff: true }),
    hungMounts: mounts && sickness === "mount-hung" ? [hungMount] : [],
    missingFiles: Object.fromEntries<"missing" | "unmounted">([
      ...unmounted.map((path) => [path, "unmounted"] as const),
      ...needed.filter((path) => missingFiles.includes(path)).map((path) => [path, "missing"] as const),
    ]),
  };
}

const diskContent = ({ files, manifests, pki, services }: Machine): string =>
  JSON.stringify([files, manifests, pki, mapValues(services, ({ enabled }) => enabled)]);

/**
 * Returns a function that undoes any write to a sick disk since this call, and then throws. It knows nothing of the needs
 * that steps declare, so it reveals a step that has forgotten one.
 */
export function guardSickDisks(cluster: Cluster): () => void {
  const saved = cluster.machines
    .filter((machine) => !isDiskWritable(machine))
    .map((machine) => [machine, structuredClone(machine)] as const);
  return () => {
    for (const [machine, before] of saved) {
      if (diskContent(machine) === diskContent(before)) continue;
      Object.assign(machine, before);
      cluster.settle();
      throw new Error(`${machine.name}: cannot write to the disk`);
    }
  };
}
