/** A dozen worker nodes for a running lab: four with a real kubelet, and eight whose kubelet is simulated. */
import { appendFileSync, existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Failed, runCommand } from "../tools/command.ts";
import { requestLabApi, hasReadyCondition, listLabNodes } from "./cluster-api.ts";
import {
  type LabHosts,
  qualifiedName,
  realNodeHosts,
  simulatedNodeHosts,
  stateFolder,
  workerHosts,
} from "./cluster.ts";
import { containerName, hostExists, podman, runInHost, startHosts, waitForLab, writeTrees } from "./hosts.ts";
import { requestRoute, routeEndpoints } from "./route-load.ts";
import { type NodeSimulator, kubeletLabel, registerSimulatedNode, simulateKubelets } from "./simulated-nodes.ts";
import {
  editLabFile,
  knownHostsText,
  labHostsSoFar,
  labKindOf,
  savedOptions,
  stackFiles,
  withLineInGroup,
} from "./stack.ts";
import { deployWorkloads, makeWebImage } from "./workloads.ts";

const addedHosts: LabHosts = Object.fromEntries(Object.entries(workerHosts).filter(([host]) => host !== "node-0"));
const treesFolder = join(stateFolder, "worker-trees");
const doneFile = join(stateFolder, "nodes-added");
const balancers = ["lb-0", "lb-1"];
const roleOf = (host: string): "infra" | "compute" => (host.startsWith("infra-") ? "infra" : "compute");
const routerHosts = Object.entries(realNodeHosts).filter(([host]) => roleOf(host) === "infra");

export const hasAddedNodes = (): boolean => existsSync(doneFile);

/** Starts simulating the eight kubelets. The nodes must have been added to the lab already. */
export const simulateWorkers = (): NodeSimulator =>
  simulateKubelets(Object.keys(simulatedNodeHosts).map(qualifiedName));

/** Returns the stack's configuration with a line for each added node, after the line of node-0. */
export function withAddedNodes(config: string): string {
  const lines = Object.entries(addedHosts).map(
    ([host, address]) => `    ${qualifiedName(host)}: { address: ${address} }\n`,
  );
  return config.replace(/^ {2}openshift-masters:nodes:\n(?: {4}.*\n)*/m, (declared) => declared + lines.join(""));
}

function inventoryWithNodes(inventory: string): string {
  const withNodes = Object.keys(addedHosts)
    .map((host) => `${qualifiedName(host)} openshift_node_group_name='node-config-${roleOf(host)}'`)
    .reduce((text, line) => withLineInGroup(text, "nodes", line), inventory);
  const infra = routerHosts.map(([host]) => `${qualifiedName(host)}\n`).join("");
  return `${withNodes}\n# the nodes of the routers\n[infra]\n${infra}`;
}

/** Adds the new nodes to known_hosts, the inventory, the stack's configuration and the running hosts' /etc/hosts. */
async function announceNodes(running: readonly string[]): Promise<void> {
  appendFileSync(stackFiles.knownHosts, knownHostsText(addedHosts));
  editLabFile(stackFiles.inventory, inventoryWithNodes);
  editLabFile(stackFiles.config, withAddedNodes);
  const lines = Object.entries(addedHosts).map(([host, address]) => `${address} ${qualifiedName(host)} ${host}`);
  await Promise.all(running.map((host) => runInHost(host, 'printf "%s\\n" "$@" >>/etc/hosts', ...lines)));
}

/** Gives a real node the image, its labels, and routes to the other nodes' pods (like flannel's host-gw backend). */
async function prepareRealNode(host: string, imageArchive: string): Promise<void> {
  await podman("cp", imageArchive, `${containerName(host)}:/var/tmp/web.tar`);
  await waitForLab(`docker answers on ${host}`, () => runInHost(host, "docker version").then(() => true));
  const script = `docker load -i /var/tmp/web.tar
    for address in "$@"; do ip route replace "10.128.\${address##*.}.0/24" via "$address"; done`;
  const others = Object.values(realNodeHosts).filter((address) => address !== realNodeHosts[host]);
  await runInHost(host, script, ...others);
  const labels = { [`node-role.kubernetes.io/${roleOf(host)}`]: "true", [kubeletLabel]: "real" };
  await waitForLab(`the Node of ${host} has its labels`, () =>
    requestLabApi("PATCH", `/api/v1/nodes/${qualifiedName(host)}`, { metadata: { labels } }).then(() => true),
  );
}

async function registerWorker(host: string, address: string): Promise<void> {
  // With a client and no daemon, the node's runtime would count as failed.
  const machineId = (await runInHost(host, "rm /usr/bin/docker; cat /etc/machine-id")).trim();
  await registerSimulatedNode({ name: qualifiedName(host), address, machineId });
}

const untilSshAnswers = (): Promise<void> =>
  waitForLab("SSH answers on every node", async () => {
    const keys = await runCommand("ssh-keyscan", ["-t", "ed25519", ...Object.values(workerHosts)]);
    return Object.values(workerHosts).every((address) => keys.includes(`${address} ssh-ed25519 `));
  });

const untilSchedulable = (): Promise<void> =>
  waitForLab("every worker node is Ready and without taints", async () => {
    const schedulable = (await listLabNodes()).filter(
      (node) => hasReadyCondition(node) && node.spec.taints === undefined,
    );
    return Object.keys(workerHosts).every((host) =>
      schedulable.some((node) => node.metadata.name === qualifiedName(host)),
    );
  });

const routerPool = (name: string, port: number): string => `
frontend  ${name}
    bind *:${port}
    default_backend ${name}
    mode tcp
    option tcplog

backend ${name}
    balance roundrobin
    mode tcp
${routerHosts.map(([host, address]) => `    server      ${host} ${address}:${port} check\n`).join("")}`;

async function addRouterPools(balancer: string): Promise<void> {
  const pools = routerPool("router-http", 80) + routerPool("router-https", 443);
  await runInHost(balancer, 'printf %s "$1" >>/etc/haproxy/haproxy.cfg; systemctl reload haproxy', pools);
  // haproxy shows a server as UP before its first check, so wait for the check's result.
  const script = 'echo "show stat" | socat - /var/lib/haproxy/stats | grep -c "^router-https\\?,infra-.*,UP,.*,L4OK,"';
  await waitForLab(
    `${balancer} has checked every router`,
    async () => Number(await runInHost(balancer, script)) === 2 * routerHosts.length,
  );
}

function untilEveryPodAnswers(): Promise<void> {
  const silent = new Set(Object.keys(realNodeHosts).map(qualifiedName));
  return waitForLab("both routers and both pods of the application answer through the load balancers", async () => {
    const answers = await Promise.all(routeEndpoints.map(({ balancer, port }) => requestRoute(balancer, port))).catch(
      (error: unknown) => Promise.reject(new Failed(String(error))),
    );
    for (const node of answers.flat()) silent.delete(node);
    return silent.size === 0;
  });
}

/**
 * Adds the nodes with their workloads to the running lab, its load balancers, known_hosts, inventory and stack `lab`.
 * @returns the running simulator, which the caller must stop
 * @throws Failed if the lab has a non-default shape, lacks a host, or already has the nodes
 */
export async function addNodes(): Promise<NodeSimulator> {
  const kind = labKindOf(savedOptions());
  if (kind.shape.length > 0) throw new Failed(`Only the stock shape takes nodes, not ${kind.shape.join()}.`);
  if (existsSync(treesFolder)) throw new Failed("The lab has had nodes added: run `npm run lab -- reset`.");
  const before = labHostsSoFar();
  if ((await Promise.all(Object.keys(before).map(hostExists))).includes(false))
    throw new Failed("Not every host of the lab runs: run `npm run lab -- up`.");

  const [imageArchive] = await Promise.all([
    makeWebImage(),
    writeTrees(treesFolder, { ...before, ...addedHosts }, kind).then(() =>
      startHosts(addedHosts, kind.programs, treesFolder),
    ),
    announceNodes(Object.keys(before)),
  ]);
  await Promise.all(Object.entries(simulatedNodeHosts).map(([host, address]) => registerWorker(host, address)));
  const simulator = simulateWorkers();
  try {
    await Promise.all(Object.keys(realNodeHosts).map((host) => prepareRealNode(host, imageArchive)));
    await Promise.all([untilSshAnswers(), untilSchedulable()]);
    await deployWorkloads();
    await Promise.all(balancers.map(addRouterPools));
    await untilEveryPodAnswers();
  } catch (error) {
    await simulator.stop();
    throw error;
  }
  writeFileSync(doneFile, "");
  return simulator;
}
