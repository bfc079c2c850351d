/** The lab's host names, addresses and folders. */
import { createHash } from "node:crypto";
import { readFileSync, readdirSync } from "node:fs";
import { basename, join } from "node:path";
import { cacheFolder } from "../tools/requirements.ts";
import { type Shape, etcdHostsFor, labBalancerPort } from "./shapes.ts";

export const domain = "example.com";
export const labNetwork = { name: "openshift-masters-lab", subnet: "192.168.55.0/24", gateway: "192.168.55.1" };
/** The separate SSH network of the `two-networks` shape. The host 192.168.55.8 is 10.99.0.8 on this network. */
export const sshNetwork = { name: "openshift-masters-ssh", subnet: "10.99.0.0/24", gateway: "10.99.0.1" };
export const sshAddress = (address: string, shape: readonly Shape[]): string =>
  shape.includes("two-networks") ? address.replace(/^.*\./, "10.99.0.") : address;

const masterAddresses = [8, 12, 13, 21, 22, 23, 24];
const etcdOnlyHosts: LabHosts = Object.fromEntries([0, 1, 2, 3].map((n) => [`etcd-${n}`, `192.168.55.${41 + n}`]));
const otherHosts = { "lb-0": "192.168.55.5", "lb-1": "192.168.55.6", "node-0": "192.168.55.31" };
/** In the `aged` shape, keepalived on the masters has taken over the name and the address of lb-0. */
export const floatingAddress: string = otherHosts["lb-0"];

/** Maps short host names to addresses. The first four masters match the example in the vendor's documentation. */
export type LabHosts = Readonly<Record<string, string>>;

export function labHosts(masters: number, shape: readonly Shape[] = []): LabHosts {
  const chosen: Record<string, string> = {};
  for (const [n, last] of masterAddresses.slice(0, masters).entries()) chosen[`master-${n}`] = `192.168.55.${last}`;
  const members = etcdHostsFor(Object.keys(chosen), shape);
  const dedicated = Object.entries(etcdOnlyHosts).filter(([name]) => members.includes(name));
  const others = shape.includes("aged") ? { "node-0": otherHosts["node-0"] } : otherHosts;
  return { ...others, ...chosen, ...Object.fromEntries(dedicated) };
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

/** Formats the hosts as `name=address` arguments for the lab's shell scripts. */
export const hostPairs = (hosts: LabHosts): string[] =>
  Object.entries(hosts).map(([name, address]) => `${name}=${address}`);

export const isMasterName = (host: string): boolean => host.startsWith("master-");
export const runsKubelet = (host: string): boolean => isMasterName(host) || host in realNodeHosts;
/** Returns the hosts that run an etcd member. */
export const etcdHostsIn = (hosts: LabHosts, shape: readonly Shape[]): string[] =>
  etcdHostsFor(Object.keys(hosts).filter(isMasterName), shape);
/** Returns the hosts that run haproxy. */
export const balancerHostsIn = (hosts: LabHosts, shape: readonly Shape[]): string[] =>
  Object.keys(hosts).filter((host) => (shape.includes("aged") ? isMasterName(host) : host.startsWith("lb-")));
/** Returns the `address:port` pairs at which clients reach the API through haproxy. */
export const labFrontends = (shape: readonly Shape[]): string[] =>
  (shape.includes("aged") ? [floatingAddress] : [otherHosts["lb-0"], otherHosts["lb-1"]]).map(
    (address) => `${address}:${labBalancerPort(shape)}`,
  );
export const qualifiedName = (host: string): string => `${host}.${domain}`;

const labFolder = import.meta.dirname;
/** The git-ignored folder for the lab's stack configuration, SSH key, known_hosts, inventory and state. */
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
/** cluster.ts is included because it lists the hosts that get keys. */
const pkiFiles = ["pki.sh", "cluster.ts"];
const openshiftSources = filesIn("openshift");
const hostFiles = ["hosts.sh", "aged.sh", "master-config.sh", ...filesIn("files")];

/** The paths of everything that is built once per machine. Each path contains a hash of its sources. */
export const buildOutputs = {
  rootfs: cachedPath("rootfs", "rootfs.sh"),
  podImage: cachedPath("pod-image", "rootfs.sh", ...podFiles),
  pki: cachedPath("pki", ...pkiFiles),
  /** The lab's wrapper program, which adds the 3.11 behaviour that upstream Kubernetes lacks. */
  openshift: cachedPath("openshift", ...openshiftSources),
  /** The program that acts as the router and as the application behind it, and its image. */
  web: cachedPath("web", ...filesIn("web")),
  /** The saved state of a healthy cluster of this kind, from which the lab can be restarted. */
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

/** The image that every host starts from. Its tag contains the hash of its sources. */
export const hostImage = `localhost/openshift-masters/host:${basename(buildOutputs.rootfs)}`;

/** The folder for the running hosts' data that cannot be stored on an overlay file system. */
export const stateFolder = join(cacheFolder(), "lab", "running");
