/**
 * `npm run bench:nodes [-- [<case>…] [--nodes 200] [--runs 3]]`: measures the time that declared nodes add to `pulumi
 * preview` on a new lab of three masters. Run it as root on a machine that has started the lab before.
 *
 * The cases are `unchanged`, `master` (a master's line is deleted) and `node` (a node's line is deleted; the baseline
 * is a stack with only that node). The nodes are fake hosts, whose sshd shares the CPUs with Pulumi. They have Nodes
 * and inventory lines only while they are declared. They may add 12 s. Only a master's retirement searches every node,
 * so its bound is 1.5 times its floor: that search without Pulumi, plus what the nodes add to an unchanged preview.
 */
import { appendFileSync, readFileSync, writeFileSync } from "node:fs";
import { parseArgs } from "node:util";
import { requestLabApi } from "../lab/cluster-api.ts";
import { everyHost } from "../lab/cluster.ts";
import { runInHost } from "../lab/hosts.ts";
import { removeLab, resetLab } from "../lab/lab.ts";
import { type NodeSimulator, registerSimulatedNode, simulateKubelets } from "../lab/simulated-nodes.ts";
import { editLabFile, stackFiles, withLineInGroup } from "../lab/stack.ts";
import { hostPatterns } from "../providers/cluster/host/patterns.ts";
import { probeNodeWithLeftovers } from "../providers/cluster/leftovers/collect.ts";
import type { RemoteHost } from "../providers/remote/host/host.ts";
import { runConcurrently } from "../providers/remote/machine/concurrently.ts";
import { ConnectionPool } from "../providers/remote/ssh/connections.ts";
import { TestStack, assertSucceeded } from "../tests/lab/stack.ts";
import { Failed } from "../tools/command.ts";
import { main, showProgress } from "../tools/progress.ts";
import { type FakeSshHosts, fakeMachineId, fakeNodeAddresses, startFakeSshHosts } from "./fake-hosts.ts";

const maxAddedSeconds = 12;
const maxTimesFloor = 1.5;
/** Heartbeats are infrequent, because the lab's API competes with Pulumi for CPU time. */
const heartbeatSeconds = 25;
/** The number of the first fake node, chosen to avoid the numbers of the lab's own nodes. */
const firstNode = 100;

const previewCases = {
  unchanged: (stack: TestStack): TestStack => stack,
  master: (stack: TestStack): TestStack => stack.drop("master-2").acknowledge("even-members", "below-three-masters"),
  node: (stack: TestStack): TestStack =>
    stack
      .drop(`node-${firstNode}`)
      .edit((text) => text.replace("config:\n", "$&  openshift-masters:retireNodes: true\n")),
} as const;
type PreviewCase = keyof typeof previewCases;

interface PreviewCost {
  readonly seconds: number;
  /** The CPU seconds of Pulumi and all its child processes. */
  readonly processor: number;
  /** The number of SSH connections to nodes on which a command was run. */
  readonly connections: number;
  readonly commands: number;
}

function previewCaseOf(word: string): PreviewCase {
  if (word in previewCases) return word as PreviewCase;
  throw new Failed(`The cases are ${Object.keys(previewCases).join(", ")}, not ${word}.`);
}

/** Returns the CPU seconds of this process's children that have exited. */
function secondsOfChildren(): number {
  const [user = 0, system = 0] = readFileSync("/proc/self/stat", "utf8")
    .replace(/^.*\) /, "")
    .split(" ")
    .slice(13, 15)
    .map(Number);
  return (user + system) / 100;
}

/** Runs several previews of a case and returns the median. The stack's configuration is restored afterwards. */
async function measurePreview(
  stack: TestStack,
  fakeHosts: FakeSshHosts,
  name: PreviewCase,
  runs: number,
): Promise<PreviewCost> {
  const config = readFileSync(stack.config, "utf8");
  previewCases[name](stack);
  const costs: PreviewCost[] = [];
  for (let run = 0; run < runs; run += 1) {
    const [processorBefore, commandsBefore] = [secondsOfChildren(), fakeHosts.commands().length];
    const ran = await stack.previewInBrief();
    assertSucceeded(ran);
    const commands = fakeHosts.commands().slice(commandsBefore);
    const processor = secondsOfChildren() - processorBefore;
    costs.push({ seconds: ran.took, processor, connections: new Set(commands).size, commands: commands.length });
  }
  writeFileSync(stack.config, config);
  showProgress(`${name}: ${costs.map(({ seconds }) => seconds.toFixed(1)).join(", ")} s`);
  const median = costs.toSorted((left, right) => left.seconds - right.seconds)[runs >> 1];
  if (median === undefined) throw new Failed(`--runs takes 1 or more, not ${runs}.`);
  return median;
}

/** Adds these nodes to the cluster, the inventory and the stack. The returned simulator keeps their Nodes Ready. */
async function declareNodes(
  stack: TestStack,
  { sshd }: FakeSshHosts,
  nodes: readonly [string, string][],
): Promise<NodeSimulator> {
  await Promise.all(
    nodes.map(([name, address]) => registerSimulatedNode({ name, address, machineId: fakeMachineId(address) })),
  );
  for (const [name, address] of nodes) {
    editLabFile(stackFiles.inventory, (text) => withLineInGroup(text, "nodes", name));
    const line = `    ${name}: { address: ${address}, port: ${sshd.port}, privateKeyPath: ${sshd.clientKey} }\n`;
    stack.edit((text) => text.replace(/^( {2}openshift-masters:nodes:).*\n/m, `$1\n${line}`));
  }
  return simulateKubelets(
    nodes.map(([name]) => name),
    heartbeatSeconds,
  );
}

function describeCost(
  name: PreviewCase,
  count: number,
  without: PreviewCost,
  cost: PreviewCost,
  bound: number,
): string {
  const change = (from: number, to: number): string => `${from.toFixed(1)} s → ${to.toFixed(1)} s`;
  return (
    `${name}: ${count} nodes add ${(cost.seconds - without.seconds).toFixed(1)} s (at most ${bound.toFixed(1)}): ` +
    `${change(without.seconds, cost.seconds)}; pulumi's processor time ${change(without.processor, cost.processor)}; ` +
    `${cost.connections} connections to nodes, ${cost.commands} commands`
  );
}

/** Times one command on every node without Pulumi, with the same concurrency as a preview. */
async function measureCommand(
  { sshd, knownHosts }: FakeSshHosts,
  nodes: readonly [string, string][],
  send: (host: RemoteHost) => Promise<unknown>,
): Promise<number> {
  const connections = new ConnectionPool(sshd.settings({ knownHosts: sshd.knownHosts(...knownHosts) }));
  const started = Date.now();
  await runConcurrently(nodes, 20, ([name, address]) => send(connections.host({ name, address })));
  await connections.close();
  return (Date.now() - started) / 1000;
}

/** Returns the seconds that a retirement's search takes on every node. */
async function measureSearch(fakeHosts: FakeSshHosts, nodes: readonly [string, string][]): Promise<number> {
  const name = "master-2.example.com";
  const retiring = [{ name, words: hostPatterns(name, everyHost["master-2"] ?? "") }];
  const empty = await measureCommand(fakeHosts, nodes, (host) =>
    host.ask(":", { what: "doing nothing", deadline: 20 }),
  );
  const search = await measureCommand(fakeHosts, nodes, (host) => probeNodeWithLeftovers(host, retiring));
  console.log(
    `without Pulumi: an empty command on every node takes ${empty.toFixed(1)} s, the search ${search.toFixed(1)} s`,
  );
  return search;
}

await main(async () => {
  const { values, positionals } = parseArgs({
    options: { nodes: { type: "string", default: "200" }, runs: { type: "string", default: "3" } },
    allowPositionals: true,
  });
  const words = positionals.length > 0 ? positionals : Object.keys(previewCases);
  const cases = [...new Set(["unchanged", ...words])].map(previewCaseOf);
  const nodes = Object.entries(fakeNodeAddresses(Number(values.nodes), firstNode));
  await resetLab({ masters: 3 });
  // Delete the DaemonSet, because one of its pods on every node would keep the lab's controllers busy.
  await requestLabApi("DELETE", "/apis/apps/v1/namespaces/demo/daemonsets/agent");
  const fakeHosts = await startFakeSshHosts(
    Object.fromEntries(nodes),
    await runInHost("node-0", "cat /etc/sysconfig/flanneld"),
  );
  const simulators: NodeSimulator[] = [];
  try {
    appendFileSync(stackFiles.knownHosts, `${fakeHosts.knownHosts.join("\n")}\n`);
    editLabFile(stackFiles.inventory, (text) => text.replace(/^node-0\..*\n/m, ""));
    const stack = await TestStack.create("bench", 3);
    stack.drop("node-0").edit((text) => text.replace("openshift-masters:nodes:", "$& {}"));
    const measure = async (
      added: readonly [string, string][],
      selected: readonly PreviewCase[],
    ): Promise<[PreviewCase, PreviewCost][]> => {
      if (added.length > 0) simulators.push(await declareNodes(stack, fakeHosts, added));
      if (selected.length === 0) return [];
      assertSucceeded(await stack.up());
      const costs: [PreviewCase, PreviewCost][] = [];
      for (const name of selected)
        costs.push([name, await measurePreview(stack, fakeHosts, name, Number(values.runs))]);
      return costs;
    };
    const without = new Map([
      ...(await measure(
        [],
        cases.filter((name) => name !== "node"),
      )),
      ...(await measure(
        nodes.slice(0, 1),
        cases.filter((name) => name === "node"),
      )),
    ]);
    const costs = await measure(nodes.slice(1), cases);
    let [floor, isMet] = [await measureSearch(fakeHosts, nodes), true];
    for (const [name, cost] of costs) {
      const base = without.get(name) ?? cost;
      if (name === "unchanged") floor += Math.max(0, cost.seconds - base.seconds);
      const bound = name === "master" ? maxTimesFloor * floor : maxAddedSeconds;
      console.log(describeCost(name, nodes.length, base, cost, bound));
      isMet &&= cost.seconds - base.seconds <= bound;
    }
    return isMet ? 0 : 1;
  } finally {
    await Promise.all(simulators.map((simulator) => simulator.stop()));
    await fakeHosts.stop();
    await removeLab();
  }
});
