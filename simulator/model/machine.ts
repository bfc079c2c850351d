/** A simulated machine. It is plain data, so that a cluster can be copied and saved. */
import type { MasterFacts } from "../../providers/cluster/master/facts.ts";
import type { MachineLacks } from "../../providers/cluster/master/prerequisites.ts";
import type { FileContents } from "../../providers/cluster/master/profile.ts";

export const componentPorts = { "etcd.yaml": 2379, "apiserver.yaml": 8443, "controller.yaml": 8444 } as const;

/** A control plane component, by the name of its static pod's manifest. */
export type Component = keyof typeof componentPorts;
export const components = Object.keys(componentPorts) as Component[];

export const nodeUnit = "origin-node";
export type Unit = typeof nodeUnit | "flanneld" | "etcd";

export interface Service {
  enabled: boolean;
  /** When it was started; undefined while it is stopped. All times are seconds since the epoch. */
  since: number | undefined;
}

export interface TextFile {
  text: string;
  modified: number;
}

/** The old text that a run keeps beside a file when it edits it. */
export interface KeptCopy {
  readonly path: string;
  readonly text: string;
  readonly run: string;
  readonly at: number;
}

/** What a master's backup holds. */
export interface MachineFiles {
  files: Record<string, TextFile>;
  manifests: Partial<Record<Component, "enabled" | "disabled">>;
  /** The control plane's image in those manifests. */
  image: string;
  pki: Pick<MasterFacts, "authority" | "signers" | "trust" | "certificates">;
  /** The files that masters are compared by, and the kubelet's certificates. */
  keys: FileContents;
}

export interface Haproxy {
  /** The configuration that the running process has read. */
  loaded: string;
  /** Addresses that were disabled through the stats socket. A reload forgets them. */
  maintenance: string[];
}

export interface Machine extends MachineFiles {
  /** Tells installations apart. A machine that is set up again gets a new one, even if it keeps its machine id. */
  readonly installation: number;
  name: string;
  readonly address: string;
  /** /etc/machine-id */
  id: string;
  powered: boolean;
  /** False: it keeps working, but nobody can log in. */
  ssh: boolean;
  /** Default: 22. */
  sshPort?: number;
  /** The newest first. */
  keptCopies: KeptCopy[];
  services: Partial<Record<Unit, Service>>;
  /** When each running component was started. */
  running: Partial<Record<Component, number | undefined>>;
  /** The etcd URLs that the API read when it started. */
  apiEndpoints: readonly string[];
  /** Whose data is in /var/lib/etcd. */
  etcdData: { readonly member: string; readonly cluster: string; hash: string } | undefined;
  etcdFault?: "crashes" | "unhealthy" | undefined;
  /** Its `sdn` pod does not start, as when its image cannot be pulled. */
  sdnFault?: boolean;
  /** The lines of the file of finished operations. */
  finished?: readonly string[];
  /** Ports of programs that have nothing to do with the cluster. */
  otherPorts: number[];
  haproxy?: Haproxy;
  /** The id of every image, and the node package; default: those of the installation. */
  versions?: { readonly imageId?: string; readonly nodePackage?: string };
  /** Packages and images that a restored master would need. */
  lacks?: MachineLacks;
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

export const isStarted = (machine: Machine | undefined, component: Component): boolean =>
  machine?.running[component] !== undefined;

/** Etcd runs as a static pod on a master, and as a service on a host of its own. */
export const isEtcdEnabled = (machine: Machine): boolean =>
  machine.manifests["etcd.yaml"] === "enabled" || machine.services.etcd?.enabled === true;

export const peerUrlOf = ({ address }: Pick<Machine, "address">): string => `https://${address}:2380`;

export const textOf = (machine: MachineFiles, path: string): string => machine.files[path]?.text ?? "";
