/** Applies the `balance` step, which adds and removes servers in the pools of one haproxy. */
import type { StepContext } from "../../engine/lifecycle/session.ts";
import type { Step } from "../../engine/model/step.ts";
import { withBackgroundTasks } from "../../remote/machine/concurrently.ts";
import { drainServers, undrainServers } from "./apply-drain.ts";
import { editAndReload, expectServers } from "./apply-edit-and-reload.ts";
import { awaitOthersUp, queryBalancer } from "./collect.ts";
import { serversNeedingOthers } from "./plan.ts";

/** Drains the servers if possible, then edits, reloads and verifies haproxy. Rolls back on failure. */
export async function editPools(context: StepContext, step: Step<"balance">): Promise<void> {
  const { host: name, on, drain, edits, peers } = step;
  const wanted = [...expectServers("gone", step.gone), ...expectServers("up", step.up)];
  // The statistics in the plan may be a minute old.
  const current = on.stats === undefined ? on : await queryBalancer(context, name);
  await awaitOthersUp(context, name, current, serversNeedingOthers(step));
  if (drain.length === 0)
    return withBackgroundTasks((begin) => {
      const loaded = () => begin(() => drainServers(context, name, on, { servers: [], peers, then: [] }));
      return editAndReload(context, name, on, edits, wanted, { gone: step.gone, drained: [], loaded });
    });
  await drainServers(context, name, on, { servers: drain, peers, then: [] }).catch(async (error: unknown) => {
    await undrainServers(context, name, on, drain);
    throw error;
  });
  return editAndReload(context, name, on, edits, wanted, { gone: step.gone, drained: drain });
}
