/** Simulates what happens to a master's machine: it is lost, rebooted, or installed with an old name or a new one. */
import { randomBytes, randomUUID } from "node:crypto";
import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Failed, runCommand } from "../tools/command.ts";
import {
  type LabHosts,
  balancerHostsIn,
  everyHost,
  isMasterName,
  qualifiedName,
  sshAddress,
  stateFolder,
} from "./cluster.ts";
import { labKubectl } from "./health.ts";
import {
  containerName,
  podman,
  removeOneHost,
  runInHost,
  runningHosts,
  startHosts,
  waitForLab,
  writeTrees,
} from "./hosts.ts";
import { labApiPort } from "./shapes.ts";
import { knownHostLine, labHostsSoFar, labKindOf, saveAddedMaster, savedOptions, stackFiles } from "./stack.ts";

export interface FreshLabMachine {
  readonly machineId: string;
  /** Replaces the old machine's host key with the new one in the lab's known_hosts. */
  readonly trustHostKey: () => void;
}

/** Paths that only openshift-ansible or an administrator creates. */
const absentPaths = [
  "etc/origin",
  "etc/etcd",
  "etc/ansible",
  "opt/site",
  "var/lib/etcd-wal",
  "var/lib/origin/audit",
  "root/.kube",
  "etc/profile.d/etcdctl.sh",
  "usr/local/bin/master-restart",
  "usr/local/bin/master-exec",
  "usr/local/bin/master-logs",
  "etc/systemd/system/origin-node.service",
  "etc/systemd/system/multi-user.target.wants/origin-node.service",
  "etc/systemd/system/multi-user.target.wants/flanneld.service",
  "etc/systemd/system/docker.service.requires",
];
/** Folders that packages create and openshift-ansible fills. */
const emptyFolders = ["etc/cni/net.d", "etc/dnsmasq.d", "etc/pki/ca-trust/source/anchors"];

const packagedFlanneld = `# Flanneld configuration options

# etcd url location.  Point this to the server where etcd runs
FLANNEL_ETCD_ENDPOINTS="http://127.0.0.1:2379"

# etcd config key.  This is the configuration key that flannel queries
# For address range assignment
FLANNEL_ETCD_PREFIX="/atomic.io/network"

# Any additional options that you want to pass
#FLANNEL_OPTIONS=""
`;

const packagedNodeSysconfig = "OPTIONS=--loglevel=0\nCONFIG_FILE=/etc/origin/node/node-config.yaml\n";

/** @throws Failed if the lab has no such master */
export function addressOfMaster(host: string): string {
  const hosts = labHostsSoFar();
  const address = hosts[host];
  if (address !== undefined && isMasterName(host)) return address;
  throw new Failed(
    `There is no master '${host}' in the lab; it has ${Object.keys(hosts).filter(isMasterName).join(", ")}.`,
  );
}

const labNodeName = (host: string): string =>
  savedOptions().shape?.includes("short-names") === true && isMasterName(host) ? host : qualifiedName(host);

/**
 * Maps each Node to a field of its Ready condition, as the first of these masters that responds reports it.
 * @returns undefined if none responds
 */
async function readyConditions(masters: readonly string[], field: string): Promise<Map<string, string> | undefined> {
  const output = `jsonpath={range .items[*]}{.metadata.name}={.status.conditions[?(@.type=="Ready")].${field}} {end}`;
  for (const master of masters) {
    const nodes = await labKubectl(
      ["get", "nodes", "-o", output],
      labApiPort(savedOptions().shape ?? []),
      everyHost[master],
    );
    if (nodes !== "") return new Map(nodes.split(" ").map((pair) => pair.split("=") as [string, string]));
  }
  return undefined;
}

const runningMasters = async (): Promise<string[]> => (await runningHosts()).filter(isMasterName);

/** Waits until another master's API server reports the master's Node as ready, or as not ready. */
export const waitForNodeState = (host: string, state: "ready" | "not ready"): Promise<void> =>
  waitForLab(`the Node ${labNodeName(host)} is ${state}`, async () => {
    const others = (await runningMasters()).filter((name) => name !== host);
    const nodes = await readyConditions(others, "status");
    return nodes !== undefined && (nodes.get(labNodeName(host)) === "True") === (state === "ready");
  });

/**
 * Returns the hosts that the cluster has now. A master counts if it has a Node or an enabled API manifest, so a lost
 * master counts until it is retired, and an empty machine does not.
 */
export async function currentLabHosts(): Promise<LabHosts> {
  const serving: string[] = [];
  for (const host of await runningMasters())
    if ((await runInHost(host, "[ ! -e /etc/origin/node/pods/apiserver.yaml ] || echo yes")) !== "") serving.push(host);
  const nodes = await readyConditions(serving, "status");
  const counts = (host: string): boolean => serving.includes(host) || (nodes?.has(labNodeName(host)) ?? true);
  return Object.fromEntries(Object.entries(labHostsSoFar()).filter(([host]) => !isMasterName(host) || counts(host)));
}

/** Waits until every load balancer that has an enabled server for the master reports it in this state. */
export function waitForBalancerState(host: string, state: "UP" | "DOWN"): Promise<void> {
  const script = `name=$(awk -v at="$1:" '$1 == "server" && index($3, at) == 1 && $NF != "disabled" { print $2 }' /etc/haproxy/haproxy.cfg)
    [ -n "$name" ] || exit 0
    echo "show stat" | socat - /var/lib/haproxy/stats | cut -d, -f2,18 | grep -qFx "$name,$2"`;
  const balancers = balancerHostsIn(labHostsSoFar(), savedOptions().shape ?? []).filter((name) => name !== host);
  return waitForLab(`the load balancers have ${host} ${state}`, async () => {
    // A load balancer that runs on a master is gone with it.
    const running = await runningHosts();
    for (const balancer of balancers.filter((name) => !isMasterName(name) || running.includes(name)))
      await runInHost(balancer, script, everyHost[host] ?? "", state);
    return true;
  });
}

/** Powers the master off permanently. Returns when the load balancers report it DOWN and its Node is not ready. */
export async function loseMachine(host: string): Promise<void> {
  addressOfMaster(host);
  await removeOneHost(host);
  await waitForBalancerState(host, "DOWN");
  await waitForNodeState(host, "not ready");
}

/** Reduces a master's file tree to that of a machine with only the packages installed. */
function keepOnlyPackages(tree: string): void {
  for (const path of [...absentPaths, ...emptyFolders]) rmSync(join(tree, path), { recursive: true, force: true });
  for (const path of emptyFolders) mkdirSync(join(tree, path));
  writeFileSync(join(tree, "etc/sysconfig/flanneld"), packagedFlanneld);
  writeFileSync(join(tree, "etc/sysconfig/origin-node"), packagedNodeSysconfig);
  // The node service would pull the image itself, which would hide a missing image pull.
  const beforeNode = join(tree, "usr/local/sbin/lab-node-pre");
  writeFileSync(beforeNode, readFileSync(beforeNode, "utf8").replace(/^.* docker pull .*\n/m, ""));
}

/** @throws Failed if the lab has no address for such a master */
function reservedAddressOf(host: string): string {
  const address = everyHost[host];
  if (address !== undefined && isMasterName(host)) return address;
  const names = Object.keys(everyHost).filter(isMasterName).join(", ");
  throw new Failed(`The lab has no address for a master '${host}'; it has addresses for ${names}.`);
}

/** Adds the master's name to /etc/hosts of every running host that lacks it, as an administrator would to the DNS. */
export async function publishName(host: string): Promise<void> {
  const line = `${reservedAddressOf(host)} ${qualifiedName(host)} ${host}`;
  // Append instead of replacing the file, because static pods have it mounted.
  const script = 'grep -qFx "$1" /etc/hosts || echo "$1" >>/etc/hosts';
  await Promise.all((await runningHosts()).map((running) => runInHost(running, script, line)));
}

/** Powers the host off and on. Returns when SSH responds and, if its node service is enabled, its Node is ready. */
export async function rebootHost(host: string): Promise<void> {
  // In a clean shutdown, the host's systemd would remove the other hosts' cgroups, which `podman exec` needs.
  await podman("stop", "--time", "0", containerName(host));
  const stopped = Date.now();
  await podman("start", containerName(host));
  const address = sshAddress(everyHost[host] ?? "", savedOptions().shape ?? []);
  await waitForLab(`SSH answers on ${host}`, async () =>
    (await runCommand("ssh-keyscan", ["-t", "ed25519", address])).includes("ssh-ed25519"),
  );
  if ((await runInHost(host, "! systemctl -q is-enabled origin-node 2>/dev/null || echo yes")) === "") return;
  // The Node may still be ready from before the reboot.
  await waitForLab(`the kubelet of ${host} has reported since the reboot`, async () => {
    const heartbeats = await readyConditions(await runningMasters(), "lastHeartbeatTime");
    return Date.parse(heartbeats?.get(labNodeName(host)) ?? "") > stopped;
  });
  await waitForNodeState(host, "ready");
}

/**
 * Creates a machine that has the packages but nothing that openshift-ansible writes. It replaces the master's machine,
 * if there is one. If the name is new, the other hosts cannot resolve it until `publishName` is called. Returns when
 * SSH and docker respond.
 */
export async function newMachineFor(host: string): Promise<FreshLabMachine> {
  const address = reservedAddressOf(host);
  saveAddedMaster(host);
  const kind = labKindOf(savedOptions());
  await removeOneHost(host);
  const trees = join(stateFolder, host, "trees");
  await writeTrees(trees, labHostsSoFar(), kind);
  const tree = join(trees, host);
  keepOnlyPackages(tree);
  // A clone keeps the template's machine id.
  if (kind.shape.includes("aged")) writeFileSync(join(tree, "var/lib/lab/product_uuid"), `${randomUUID()}\n`);
  else writeFileSync(join(tree, "etc/machine-id"), `${randomBytes(16).toString("hex")}\n`);
  const machineId = readFileSync(join(tree, "etc/machine-id"), "utf8").trim();
  const key = join(tree, "etc/ssh/ssh_host_ed25519_key");
  rmSync(key);
  await runCommand("ssh-keygen", ["-q", "-t", "ed25519", "-N", "", "-C", `root@${host}`, "-f", key]);
  const line = knownHostLine(host, address, `${key}.pub`);

  await startHosts({ [host]: address }, kind.programs, trees, { shape: kind.shape });
  const ownKnownHosts = join(stateFolder, host, "known_hosts");
  writeFileSync(ownKnownHosts, line);
  const settings = [`UserKnownHostsFile=${ownKnownHosts}`, `HostKeyAlias=${host}`, "BatchMode=yes", "ConnectTimeout=3"];
  const logIn = ["-i", stackFiles.key, ...settings.flatMap((setting) => ["-o", setting])];
  await waitForLab(`SSH and docker answer on ${host}`, async () => {
    await runInHost(host, "docker version");
    await runCommand("ssh", [...logIn, `root@${sshAddress(address, kind.shape)}`, "true"]);
    return true;
  });

  const trustHostKey = (): void => {
    const lines = readFileSync(stackFiles.knownHosts, "utf8").split(/^/m);
    const others = lines.filter((known) => !known.startsWith(`${qualifiedName(host)},`));
    writeFileSync(stackFiles.knownHosts, [...others, line].join(""));
  };
  return { machineId, trustHostKey };
}
