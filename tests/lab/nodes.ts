/** What the stories of leaving nodes share. */
import assert from "node:assert/strict";
import { listLabNodes } from "../../lab/cluster-api.ts";
import { resetLab } from "../../lab/lab.ts";
import { addNodes, withAddedNodes } from "../../lab/nodes.ts";
import { type RouteLoadResult, startRouteLoad } from "../../lab/route-load.ts";
import type { NodeSimulator } from "../../lab/simulated-nodes.ts";
import { TestStack, assertSucceeded, runScriptOn } from "./stack.ts";

export interface LabWithNodes {
  /** It declares three masters and all twelve nodes, and has had no `up`. */
  readonly stack: TestStack;
  /** The test's process does not end until this is stopped. */
  readonly simulator: NodeSimulator;
}

/** Resets the lab to three masters, adds the nodes, and creates a stack of that name. */
export async function resetLabWithNodes(name: string): Promise<LabWithNodes> {
  await resetLab({ masters: 3 });
  const stack = (await TestStack.create(name, 3)).edit(withAddedNodes);
  return { stack, simulator: await addNodes() };
}

/** Does the work beside clients of the application, and asserts that none of their requests failed. */
export async function besideRouteClients(work: () => Promise<unknown>): Promise<RouteLoadResult> {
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

/** The full names of all Nodes, the masters' too, sorted. */
export const labNodeNames = async (): Promise<string[]> =>
  (await listLabNodes()).map((node) => node.metadata.name).toSorted();

async function linesFrom(host: string, script: string): Promise<string[]> {
  const ran = await runScriptOn(host, script);
  assertSucceeded(ran);
  return ran.output.split("\n").filter(Boolean);
}

/** The routers' servers in the running haproxy, sorted, each as `router-http,infra-0,UP`. */
export const routerServersOn = (balancer: string): Promise<string[]> =>
  linesFrom(balancer, "curl -s 'http://127.0.0.1:9000/;csv' | grep '^router-[a-z]*,infra-' | cut -d, -f1,2,18 | sort");

/** The replicas that the router's DeploymentConfig wants. */
export const wantedRouterReplicas = async (master = "master-0"): Promise<number> =>
  Number((await linesFrom(master, "oc get deploymentconfig/router -n default -o 'jsonpath={.spec.replicas}'"))[0]);

/** Whether the node service of a real node runs and starts at boot: `active enabled` or `inactive disabled`. */
export const nodeServiceStateOn = async (host: string): Promise<string> =>
  (await linesFrom(host, "systemctl is-active origin-node; systemctl is-enabled origin-node; true")).join(" ");
