/** Simulates the loss of a master's machine, and its replacement by a new one with the same name and address. */
import { randomBytes, randomUUID } from "node:crypto";
import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Failed, runCommand } from "../tools/command.ts";
import { balancerHostsIn, everyHost, isMasterName, qualifiedName, sshAddress, stateFolder } from "./cluster.ts";
import { labKubectl } from "./health.ts";
import { removeOneHost, runInHost, startHosts, waitForLab, writeTrees } from "./hosts.ts";
import { labApiPort } from "./shapes.ts";
import { knownHostLine, labHostsSoFar, labKindOf, savedOptions, stackFiles } from "./stack.ts";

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

/** @throws Failed if the lab has no such master */
export function addressOfMaster(host: string): string {
  const hosts = labHostsSoFar();
  const address = hosts[host];
  if (address !== undefined && isMasterName(host)) return address;
  throw new Failed(
    `There is no master '${host}' in the lab; it has ${Object.keys(hosts).filter(isMasterName).join(", ")}.`,
  );
}

/** Waits until another master's API server reports the master's Node as ready, or as not ready. */
export function waitForNodeState(host: string, state: "ready" | "not ready"): Promise<void> {
  const { shape = [] } = savedOptions();
  const node = shape.includes("short-names") ? host : qualifiedName(host);
  const others = Object.entries(labHostsSoFar()).filter(([name]) => isMasterName(name) && name !== host);
  const readiness = 'jsonpath={range .items[*]}{.metadata.name}={.status.conditions[?(@.type=="Ready")].status} {end}';
  return waitForLab(`the Node ${node} is ${state}`, async () => {
    for (const [, address] of others) {
      const nodes = await labKubectl(["get", "nodes", "-o", readiness], labApiPort(shape), address);
      if (nodes !== "") return nodes.split(" ").includes(`${node}=True`) === (state === "ready");
    }
    return false;
  });
}

/** Waits until every load balancer that has an enabled server for the master reports it in this state. */
export function waitForBalancerState(host: string, state: "UP" | "DOWN"): Promise<void> {
  const script = `name=$(awk -v at="$1:" '$1 == "server" && index($3, at) == 1 && $NF != "disabled" { print $2 }' /etc/haproxy/haproxy.cfg)
    [ -n "$name" ] || exit 0
    echo "show stat" | socat - /var/lib/haproxy/stats | cut -d, -f2,18 | grep -qFx "$name,$2"`;
  const balancers = balancerHostsIn(labHostsSoFar(), savedOptions().shape ?? []).filter((name) => name !== host);
  return waitForLab(`the load balancers have ${host} ${state}`, async () => {
    for (const balancer of balancers) await runInHost(balancer, script, everyHost[host] ?? "", state);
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
  // The node service would pull the image itself, which would hide a missing image pull.
  const beforeNode = join(tree, "usr/local/sbin/lab-node-pre");
  writeFileSync(beforeNode, readFileSync(beforeNode, "utf8").replace(/^.* docker pull .*\n/m, ""));
}

/**
 * Replaces the master's machine, whether or not it was lost, with one that has the packages but nothing that
 * openshift-ansible writes. Returns when SSH and docker respond.
 */
export async function newMachineFor(host: string): Promise<FreshLabMachine> {
  const address = addressOfMaster(host);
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
