/** Asks a staying master for the disruption budgets. */
import { type BudgetFacts, budgetFacts, budgetProbe, largestAnswer } from "../../cluster/api/disruption-budgets.ts";
import type { LookAccess } from "../../engine/lifecycle/fact-access.ts";
import { type KnownHosts, leavingAs, stayingAs } from "../../engine/model/change-hosts.ts";
import { nodeNames } from "../../engine/model/identity.ts";
import { type Change, type World, isBeyondDraining } from "../../engine/model/world.ts";
import { type Unknown, isReachable } from "../../formats/facts.ts";
import { messageOf } from "../../formats/text/refusal.ts";
import type { RemoteHost } from "../../remote/host/host.ts";
import { isEvictable, isFinished } from "./dry-run.ts";

/** Never throws: what could not be asked is `unknown`, with the reason. */
export async function askForBudgets(
  host: RemoteHost,
  nodes: readonly string[],
  change: KnownHosts,
  jobs = false,
): Promise<BudgetFacts | Unknown> {
  try {
    const { stdout } = await host.ask(budgetProbe(nodes, jobs, nodeNames(nodes, change)), {
      what: "asking for the disruption budgets",
      deadline: 90,
      // as base64
      limit: 2 * largestAnswer,
      ok: "any",
    });
    return budgetFacts(stdout, nodes);
  } catch (error) {
    return { unknown: messageOf(error) };
  }
}

/** Reads `world.budgets`, if a leaving host has a pod that a drain moves or deletes. */
export async function lookAtBudgets(session: LookAccess, world: World, change: Change): Promise<Partial<World>> {
  const { cluster } = world;
  if (!isReachable(cluster)) return {};
  const nodes = Object.keys(leavingAs(change, "node")).filter(
    (name) =>
      (cluster.pods[name] ?? []).some((pod) => isEvictable(pod) || isFinished(pod)) &&
      !isBeyondDraining(name, world, change),
  );
  const jobs = nodes.some((name) => cluster.pods[name]?.some((pod) => isFinished(pod) && pod.owner === "Job"));
  if (nodes.length === 0) return {};
  let budgets: BudgetFacts | Unknown = { unknown: "no master to ask" };
  for (const [name, address] of Object.entries(stayingAs(change, "master"))) {
    budgets = await session.driver.probes.budgets(session.host(name, address), nodes, change, jobs);
    if (!("unknown" in budgets)) break;
  }
  return { budgets };
}
