/** Helpers for the tests that retire nodes. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { listLabNodes } from "../../lab/cluster-api.ts";
import { qualifiedName } from "../../lab/cluster.ts";
import { resetLab } from "../../lab/lab.ts";
import { addNodes, withAddedNodes } from "../../lab/nodes.ts";
import { type RouteLoadResult, startRouteLoad } from "../../lab/route-load.ts";
import type { NodeSimulator } from "../../lab/simulated-nodes.ts";
import { stackFiles } from "../../lab/stack.ts";
import { TestStack, assertSucceeded, runScriptOn } from "./stack.ts";

export interface LabWithNodes {
  /** The stack declares three masters and all twelve nodes, and has had no `up` yet. */
  readonly stack: TestStack;
  /** The test process does not exit until the simulator is stopped. */
  readonly simulator: NodeSimulator;
}

/** Resets the lab to three masters, adds the nodes, and creates a stack of that name. */
export async function resetLabWithNodes(name: string): Promise<LabWithNodes> {
  await resetLab({ masters: 3 });
  const stack = (await TestStack.create(name, 3)).edit(withAddedNodes);
  return { stack, simulator: await addNodes() };
}

/** Runs the work under application load, and asserts that no request failed. */
export async function underRouteLoad(work: () => Promise<unknown>): Promise<RouteLoadResult> {
  const load = startRouteLoad();
  try {
    await work();
  } catch (error) {
    await load.stop();
    throw error;
  }
  const result = await load.stop();
  assert.deepEqual(result.failed, []);
  assert.ok(result.requests > 0, "no request was sent");
  return result;
}

/** Returns the sorted full names of all Nodes, including the masters. */
export const labNodeNames = async (): Promise<string[]> =>
  (await listLabNodes()).map((node) => node.metadata.name).toSorted();

async function linesFrom(host: string, script: string): Promise<string[]> {
  const ran = await runScriptOn(host, script);
  assertSucceeded(ran);
  return ran.output.split("\n").filter(Boolean);
}

/** Returns the routers' servers in the running haproxy, sorted, in the form `router-http,infra-0,UP`. */
export const routerServersOn = (balancer: string): Promise<string[]> =>
  linesFrom(balancer, "curl -s 'http://127.0.0.1:9000/;csv' | grep '^router-[a-z]*,infra-' | cut -d, -f1,2,18 | sort");

/** Returns the desired replica count of the router's DeploymentConfig. */
export const wantedRouterReplicas = async (master = "master-0"): Promise<number> =>
  Number((await linesFrom(master, "oc get deploymentconfig/router -n default -o 'jsonpath={.spec.replicas}'"))[0]);

/** Returns the state of a real node's node service: `active enabled` or `inactive disabled`. */
export const nodeServiceStateOn = async (host: string): Promise<string> =>
  (await linesFrom(host, "systemctl is-active origin-node; systemctl is-enabled origin-node; true")).join(" ");

/** Asserts that these nodes have no Node and no inventory entry, and that `staying` nodes and three masters are left. */
export async function assertNodesRetired(names: readonly string[], staying: number): Promise<void> {
  const nodes = await labNodeNames();
  const lists = [nodes.join(), readFileSync(stackFiles.inventory, "utf8")];
  for (const name of names) assert.ok(!lists.some((list) => list.includes(qualifiedName(name))), name);
  assert.equal(nodes.length, 3 + staying);
}
