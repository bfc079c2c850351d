/** Takes the leaving hosts out of the pools of one haproxy. */
import type { StepContext } from "../../engine/lifecycle/session.ts";
import type { Step } from "../../engine/model/step.ts";
import { withWorkBeside } from "../../remote/machine/concurrently.ts";
import { serversNeedingOthers } from "./plan.ts";
import { drainServers, undrainServers } from "./apply-drain.ts";
import { editLoadProve, expectServers } from "./apply-edit-and-reload.ts";
import { awaitOthersUp, lookAtBalancer } from "./collect.ts";

/** Drops servers: drains them where that is possible, then edits, loads and proves, or puts everything back. */
export async function editPools(context: StepContext, step: Step<"balance">): Promise<void> {
  const { host: name, on, drain, edits, peers } = step;
  const wanted = [...expectServers("gone", step.gone), ...expectServers("up", step.up)];
  // the plan's statistics may be a minute old
  const now = on.stats === undefined ? on : await lookAtBalancer(context, name);
  await awaitOthersUp(context, name, now, serversNeedingOthers(step));
  if (drain.length === 0)
    return withWorkBeside((begin) => {
      const loaded = () => begin(() => drainServers(context, name, on, { servers: [], peers, then: [] }));
      return editLoadProve(context, name, on, edits, wanted, { gone: step.gone, drained: [], loaded });
    });
  await drainServers(context, name, on, { servers: drain, peers, then: [] }).catch(async (error: unknown) => {
    await undrainServers(context, name, on, drain);
    throw error;
  });
  return editLoadProve(context, name, on, edits, wanted, { gone: step.gone, drained: drain });
}
