/** The lab's cast: names, addresses and folders, in one place. */
import { createHash } from "node:crypto";
import { readFileSync, readdirSync } from "node:fs";
import { basename, join } from "node:path";
import { cacheFolder } from "../tools/needs.ts";
import { type Shape, etcdHostsFor } from "./shapes.ts";

export const domain = "example.com";
export const labNetwork = { name: "openshift-masters-lab", subnet: "192.168.55.0/24", gateway: "192.168.55.1" };
/** Where SSH reaches the hosts, in the shape that has a network of its own for it: 10.99.0.8 beside 192.168.55.8. */
export const sshNetwork = { name: "openshift-masters-ssh", subnet: "10.99.0.0/24", gateway: "10.99.0.1" };
export const sshAddress = (address: string, shape: readonly Shape[]): string =>
  shape.includes("two-networks") ? address.replace(/^.*\./, "10.99.0.") : address;

const masterAddresses = [8, 12, 13, 21, 22, 23, 24];
const etcdOnlyHosts: LabHosts = Object.fromEntries([0, 1, 2, 3].map((n) => [`etcd-${n}`, `192.168.55.${41 + n}`]));
const otherHosts = { "lb-0": "192.168.55.5", "lb-1": "192.168.55.6", "node-0": "192.168.55.31" };

/** Short host name → address; the first four masters are the vendor's own example. */
export type LabHosts = Readonly<Record<string, string>>;

export function labHosts(masters: number, shape: readonly Shape[] = []): LabHosts {
  const chosen: Record<string, string> = {};
  for (const [n, last] of masterAddresses.slice(0, masters).entries()) chosen[`master-${n}`] = `192.168.55.${last}`;
  const members = etcdHostsFor(Object.keys(chosen), shape);
  const apart = Object.entries(etcdOnlyHosts).filter(([name]) => members.includes(name));
  return { ...otherHosts, ...chosen, ...Object.fromEntries(apart) };
}

/** The nodes with a real kubelet, which `addNodes` starts. */
export const realNodeHosts: LabHosts = {
  "infra-0": "192.168.55.35",
  "infra-1": "192.168.55.36",
  "node-1": "192.168.55.32",
  "node-2": "192.168.55.33",
};
/** The hosts whose kubelet is simulated: node-0, which every lab has, and seven that `addNodes` starts. */
export const simulatedNodeHosts: LabHosts = {
  "node-0": otherHosts["node-0"],
  ...Object.fromEntries([3, 4, 5, 6, 7, 8, 9].map((n) => [`node-${n}`, `192.168.55.${50 + n}`])),
};
export const workerHosts: LabHosts = { ...realNodeHosts, ...simulatedNodeHosts };

export const everyHost: LabHosts = { ...labHosts(masterAddresses.length), ...etcdOnlyHosts, ...workerHosts };

/** `name=address`, as the scripts take hosts. */
export const hostPairs = (hosts: LabHosts): string[] =>
  Object.entries(hosts).map(([name, address]) => `${name}=${address}`);

export const isMasterName = (host: string): boolean => host.startsWith("master-");
export const runsKubelet = (host: string): boolean => isMasterName(host) || host in realNodeHosts;
/** The hosts of these that run a member of etcd. */
export const etcdHostsIn = (hosts: LabHosts, shape: readonly Shape[]): string[] =>
  etcdHostsFor(Object.keys(hosts).filter(isMasterName), shape);
export const qualifiedName = (host: string): string => `${host}.${domain}`;

const labFolder = import.meta.dirname;
/** The checkout's own git-ignored folder: stack configuration, key, known_hosts, inventory, state. */
export const workFolder = join(labFolder, "..", ".lab");

const cachedPath = (name: string, ...sources: string[]): string => {
  const hash = createHash("sha256");
  for (const source of sources) hash.update(readFileSync(join(labFolder, source)));
  return join(cacheFolder(), "lab", `${name}-${hash.digest("hex").slice(0, 12)}`);
};
const filesIn = (folder: string): string[] =>
  readdirSync(join(labFolder, folder))
    .sort()
    .map((name) => `${folder}/${name}`);
const podFiles = ["files/openshift", "files/pause.c", "pod-image.sh"];
/** This file names the hosts that get keys. */
const pkiFiles = ["pki.sh", "cluster.ts"];
const openshiftSources = filesIn("openshift");
const hostFiles = ["hosts.sh", "master-config.sh", ...filesIn("files")];

/** Everything that is built once a machine, keyed by what it is made from. */
export const buildOutputs = {
  rootfs: cachedPath("rootfs", "rootfs.sh"),
  podImage: cachedPath("pod-image", "rootfs.sh", ...podFiles),
  pki: cachedPath("pki", ...pkiFiles),
  /** The lab's own program: what 3.11 does and upstream does not. */
  openshift: cachedPath("openshift", ...openshiftSources),
  /** The program of the router and of the application behind it, and its image. */
  web: cachedPath("web", ...filesIn("web")),
  /** What a cluster of this kind looks like when all is well, ready to be started again. */
  golden: (kind: string): string =>
    cachedPath(
      `golden-${kind}`,
      "rootfs.sh",
      ...pkiFiles,
      "golden.ts",
      "pod-image.sh",
      ...hostFiles,
      ...openshiftSources,
    ),
} as const;

/** The name of the image that every host starts from; it carries the hash of what it was built from. */
export const hostImage = `localhost/openshift-masters/host:${basename(buildOutputs.rootfs)}`;

/** Where the running hosts keep what must not lie on an overlay. */
export const stateFolder = join(cacheFolder(), "lab", "running");
