/** After the last step that restarts anything: do the Nodes, the controllers and the pods that were moved go on? */
import { stayingMasters } from "../../../engine/model/change-hosts.ts";
import { isAtRest } from "../../../engine/model/planner.ts";
import type { Step } from "../../../engine/model/step.ts";
import type { Change, World } from "../../../engine/model/world.ts";
import { isReachable } from "../../../formats/facts.ts";

declare module "../../../engine/model/step.ts" {
  interface Steps {
    "prove-cluster": {
      /** When the last API was started, in seconds since the epoch by the clock of its master; 0: unknown. */
      readonly since: number;
    };
  }
}

/** Seconds that it waits, at most. */
export const mostProofSeconds = 120;

/** One step, when somebody leaves or joins. It changes nothing. */
export function planProof(world: World, change: Change): Step[] {
  const [host] = stayingMasters(change);
  if (isAtRest(change) || host === undefined) return [];
  const since = Math.max(0, ...stayingMasters(change).map((name) => startOfApi(world, name)));
  const title = `wait until every Node is Ready, the controllers are led and moved pods run, ${mostProofSeconds} s at most; nothing is changed`;
  return [{ do: "prove-cluster", host, since, title }];
}

function startOfApi({ hosts }: World, name: string): number {
  const facts = hosts[name];
  if (!isReachable(facts)) return 0;
  return facts.listeners.find(({ port }) => port === facts.apiPort)?.since ?? 0;
}
