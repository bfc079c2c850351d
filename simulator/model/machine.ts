/** A simulated machine. It is plain data, so that a cluster can be copied and saved. */
import type { Sickness } from "./sicknesses.ts";
import type { MasterFacts } from "../../providers/cluster/master/facts.ts";
import type { MissingPrerequisites } from "../../providers/cluster/master/prerequisites.ts";
import type { FileContents } from "../../providers/cluster/master/profile.ts";
import { masterPaths } from "../../providers/cluster/paths.ts";
import { type MachineIdentity, machineOf } from "../../providers/formats/machines.ts";
import type { RecoveryRecord } from "../../providers/formats/recovery-record.ts";

export const componentPorts = { "etcd.yaml": 2379, "apiserver.yaml": 8443, "controller.yaml": 8444 } as const;

/** A control plane component, identified by the file name of its static pod manifest. */
export type Component = keyof typeof componentPorts;
export const components = Object.keys(componentPorts) as Component[];

export const nodeUnit = "origin-node";
export type Unit = typeof nodeUnit | "flanneld" | "etcd";

export interface Service {
  enabled: boolean;
  /** The start time, or undefined while the service is stopped. All times are seconds since the epoch. */
  since: number | undefined;
}

export interface TextFile {
  text: string;
  modified: number;
}

/** The backup copy that a run leaves next to a file that it edits. */
export interface KeptCopy {
  readonly path: string;
  readonly text: string;
  readonly run: string;
  readonly at: number;
}

/** The parts of a machine that a master's backup contains. */
export interface MachineFiles {
  files: Record<string, TextFile>;
  manifests: Partial<Record<Component, "enabled" | "disabled">>;
  /** The control plane image that the manifests use. */
  image: string;
  pki: Pick<MasterFacts, "authority" | "signers" | "trust" | "certificates">;
  /** The key files that are compared between masters, and the kubelet's certificates. */
  keys: FileContents;
}

/** What a copy of etcd's data holds. */
export interface DataLog {
  /** The ID that etcd reports. */
  readonly clusterId: string;
  readonly revision: number;
  /** A unique number for each write that a client has made. */
  readonly writes: readonly number[];
}

export interface EtcdData {
  readonly member: string;
  /** `etcdClusterId` for the current cluster, even after a recovery. Otherwise, see `Cluster.formerClusters`. */
  readonly cluster: string;
  /** Undefined until the cluster's first write or recovery. */
  log?: DataLog;
  /** Set if a recovery has built the data, and it has not started yet. */
  readonly built?: BuiltData;
  hash: string;
  /** When the folder was created. */
  readonly created?: number;
  /** How many revisions the member is behind. */
  readonly lag?: number;
}

export interface BuiltData {
  readonly member: string;
  readonly recovery: string;
  readonly log: DataLog;
  /** A member's data keeps the peer URLs that it had. */
  readonly peerURLs?: string[] | undefined;
  /** The backup set that the data comes from, if any. */
  readonly set?: string;
}

export interface Haproxy {
  /** The configuration that the running process has read. */
  loaded: string;
  /** The addresses that were disabled through the stats socket. A reload enables them again. */
  maintenance: string[];
}

export interface Machine extends MachineFiles {
  /** Identifies one installation. A reinstalled machine gets a new number, even if it keeps its machine id. */
  readonly installation: number;
  name: string;
  address: string;
  /** The content of /etc/machine-id. */
  id: string;
  /** The system UUID, on a platform that has one. */
  uuid?: string | undefined;
  powered: boolean;
  /** If false, the machine keeps working but does not accept SSH logins. */
  ssh: boolean;
  /** If set, a login succeeds, but every command fails with this message. */
  commandError?: string | undefined;
  /** The default is 22. */
  sshPort?: number;
  /** The backup copies made by earlier edits, newest first. */
  keptCopies: KeptCopy[];
  services: Partial<Record<Unit, Service>>;
  /** The start time of each running component. */
  running: Partial<Record<Component, number | undefined>>;
  /** Since when each static pod has been crashing, or failing its liveness probe. Moving its manifest keeps this. */
  failingSince?: Partial<Record<Component, number | undefined>> | undefined;
  /** The etcd URLs that the API read when it started. */
  apiEndpoints: readonly string[];
  /** The member and cluster to which the data in /var/lib/etcd belongs. */
  etcdData: EtcdData | undefined;
  /** The data folders that recoveries and administrators have renamed. */
  keptData?: readonly (EtcdData & { readonly folder: string; readonly isDamaged?: boolean })[];
  /** The data that each recovery has built and not yet moved into place, by the recovery's id. */
  builtData?: Readonly<Record<string, BuiltData>>;
  recovery?: RecoveryRecord;
  etcdFault?: "crashes" | "unhealthy" | undefined;
  /** Set with `makeSick`. */
  sickness?: Sickness | undefined;
  /** Files that the configuration may refer to, but that do not exist. */
  missingFiles?: readonly string[];
  /** If true, the machine's `sdn` pod does not start, as when its image cannot be pulled. */
  sdnFault?: boolean;
  /** If true, the other hosts cannot connect to the control plane's ports. Only a new master's TLS test notices. */
  isFirewalled?: boolean;
  /** The names that this machine cannot resolve. */
  unresolved?: readonly string[];
  /** The lines of the file in which a master records finished operations. */
  finished?: readonly string[];
  /** The ports of programs that are unrelated to the cluster. */
  otherPorts: number[];
  haproxy?: Haproxy;
  /** Set with `installKeepalived`. */
  keepalived?: { readonly port: number; isRunning: boolean };
  /** The names of the encryption keys that the API read when it started. */
  loadedKeys?: readonly string[];
  /** When the encryption configuration was last written. */
  keysChanged?: number;
  /** Overrides the image id and the node package version, which default to those of the original installation. */
  versions?: { readonly imageId?: string; readonly nodePackage?: string };
  /** The packages and images that are missing for restoring a master on this machine. */
  lacks?: MissingPrerequisites;
  /** The seconds by which the time that this machine reports is ahead. */
  clockOffset?: number;
}

export const noFiles = (): MachineFiles => ({
  files: {},
  manifests: {},
  image: "",
  pki: { authority: [], signers: [], trust: { openshift: [], etcd: [] }, certificates: [] },
  keys: { certificates: {}, hashes: {} },
});

export const copyFiles = ({ files, manifests, image, pki, keys }: MachineFiles): MachineFiles =>
  structuredClone({ files, manifests, image, pki, keys });

export const isActive = (machine: Machine, unit: Unit): boolean =>
  machine.powered && machine.services[unit]?.since !== undefined;

export const isRuntimeHung = (sickness: Sickness | undefined): boolean =>
  sickness === "dockerd-hung" || sickness === "containerd-hung";

export const hasWorkingKubelet = (machine: Machine): boolean =>
  isActive(machine, nodeUnit) && machine.sickness !== "kubelet-crashing" && !isRuntimeHung(machine.sickness);

export const isDiskWritable = ({ sickness }: Machine): boolean =>
  sickness !== "disk-full" && sickness !== "disk-read-only";

export const isStarted = (machine: Machine | undefined, component: Component): boolean =>
  machine?.running[component] !== undefined;

export function forgetCrashes({ failingSince }: Machine, component: Component): void {
  if (failingSince) failingSince[component] = undefined;
}

/** etcd runs as a static pod on a master, and as a systemd service on a dedicated host. */
export const isEtcdEnabled = (machine: Machine): boolean =>
  machine.manifests["etcd.yaml"] === "enabled" || machine.services.etcd?.enabled === true;

/** Any folder that was not renamed is the member's own. */
export const dataIn = ({ keptData = [], etcdData }: Machine, path: string): EtcdData | undefined =>
  keptData.find(({ folder }) => folder === path) ?? etcdData;

export function renameData(machine: Machine, folder: string): void {
  const isDamaged = machine.sickness === "etcd-damaged";
  if (machine.etcdData) machine.keptData = [...(machine.keptData ?? []), { ...machine.etcdData, folder, isDamaged }];
  machine.etcdData = undefined;
}

export const peerUrlOf = ({ address }: Pick<Machine, "address">): string => `https://${address}:2380`;

export const textOf = (machine: MachineFiles, path: string): string => machine.files[path]?.text ?? "";

export const machineIdsOf = ({ id, uuid }: Machine): MachineIdentity => machineOf(id, uuid);

export const encryptionFile = "/etc/origin/master/encryption-config.yaml";

/** Returns the names of the keys that the API would read if it started now. */
export const encryptionKeysOn = (machine: MachineFiles): string[] =>
  textOf(machine, masterPaths.masterConfig).includes(encryptionFile)
    ? (machine.keys.entries?.[encryptionFile] ?? []).map(({ name }) => name)
    : [];
