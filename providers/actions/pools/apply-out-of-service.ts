/** Takes a remaining master out of service in every load balancer while its API restarts, then puts it back. */
import type { BalancerFacts } from "../../cluster/haproxy/facts.ts";
import { runtimeCommandsScript } from "../../cluster/haproxy/scripts.ts";
import {
  canSetServerState,
  runtimeCommand,
  serverAddressesOf,
  serverStateEdits,
  toggleableApiLines,
} from "../../cluster/haproxy/server-state.ts";
import type { StepContext } from "../../engine/lifecycle/session.ts";
import { requireChangeAllowed } from "../../engine/lifecycle/step-context.ts";
import type { Need } from "../../engine/model/need.ts";
import { identityAtBalancer } from "../../engine/model/pools.ts";
import { balancerBatches } from "../../engine/model/schedule.ts";
import type { Step } from "../../engine/model/step.ts";
import type { HostIdentity } from "../../formats/addresses.ts";
import { messageOf } from "../../formats/text/explained-error.ts";
import { pulumiCli } from "../../formats/text/own-command.ts";
import { runConcurrently, withBackgroundTasks } from "../../remote/machine/concurrently.ts";
import { drainServers, editAndReload, expectServers, loadAndVerify } from "./apply-edit-and-reload.ts";
import { queryBalancer } from "./collect.ts";
import { lastServerRefusals, linesToTakeOut, otherServersUp } from "./plan-out-of-service.ts";

export const takeOutNeeds = ({ balancers, node }: Step<"take-out" | "restart-master">): Need[] =>
  balancers.flatMap((balancer) => [
    { is: "server can be toggled", host: balancer },
    { is: "other master in pools", balancer, host: node.name },
  ]);

/** Drains a master in all haproxies at once, while `sideTask` runs. If anything fails, the master is put back. */
export async function takeOutOfPools(
  context: StepContext,
  names: readonly string[],
  node: HostIdentity,
  sideTask: () => Promise<void> = () => Promise.resolve(),
): Promise<void> {
  const changedBalancers: string[] = [];
  try {
    await withBackgroundTasks(async (startTask) => {
      startTask(sideTask);
      const reloads = new Map<string, () => Promise<void>>();
      for (const { name, facts } of await queryBalancers(context, names)) {
        const { identity, loneSections, lines } = linesToTakeOut(facts, node.name, context.change);
        if (lines.length === 0) continue;
        const [refusal] = lastServerRefusals(name, facts, lines);
        if (refusal) throw refusal;
        const peers = serverAddressesOf(lines, identity);
        if (canSetServerState(facts)) {
          await requireChangeAllowed(context);
          changedBalancers.push(name);
          const finalCommands = lines.map((line) => runtimeCommand(facts, line, "maint"));
          startTask(() => drainServers(context, name, facts, { servers: lines, peers, then: finalCommands }));
          continue;
        }
        const edits = serverStateEdits(name, facts, identity, true, loneSections);
        const checks = [...expectServers("out", lines), ...expectServers("up", otherServersUp(facts, lines))];
        const onLoaded = () => startTask(() => drainServers(context, name, facts, { servers: [], peers, then: [] }));
        reloads.set(name, async () => {
          if (edits.length === 0) onLoaded();
          else await editAndReload(context, name, facts, edits, checks, { gone: [], drained: [], loaded: onLoaded });
          changedBalancers.push(name);
        });
      }
      await reloadInBatches(context, reloads);
    });
  } catch (error) {
    // After a failure the master's API will not be restarted, so put the master back into the pools.
    for (const name of changedBalancers)
      try {
        await requireChangeAllowed(context);
        await putBackInPools(context, name, node);
      } catch (cause) {
        // This is only logged, so that the original error is kept. The next run retries.
        context.log(
          `${name}: could not put ${node.name} back into the load balancer pools. After this run has ended, run \`${pulumiCli("up")}\` again to put it back. Cause: ${messageOf(cause)}`,
        );
      }
    throw error;
  }
}

async function reloadInBatches(context: StepContext, reloads: ReadonlyMap<string, () => Promise<void>>): Promise<void> {
  for (const batch of balancerBatches([...reloads.keys()], context.change.settings)) {
    await requireChangeAllowed(context);
    await runConcurrently(batch, batch.length, async (name) => reloads.get(name)?.());
  }
}

export async function putBackInPools(context: StepContext, name: string, node: HostIdentity): Promise<void> {
  await returnToPools(context, name, await queryBalancer(context, name), node);
}

/** Puts a master back into all haproxies. The haproxies that need a reload go in batches, and the rest concurrently. */
export async function putBackInAllPools(
  context: StepContext,
  names: readonly string[],
  node: HostIdentity,
): Promise<void> {
  const balancers = await queryBalancers(context, names);
  await requireChangeAllowed(context);
  await withBackgroundTasks(async (startTask) => {
    const reloads = new Map<string, () => Promise<void>>();
    for (const { name, facts } of balancers) {
      const edits = serverStateEdits(name, facts, identityAtBalancer(facts, node.name, context.change), false);
      const putBack = () => returnToPools(context, name, facts, node);
      if (edits.length > 0 || !canSetServerState(facts)) reloads.set(name, putBack);
      else startTask(putBack);
    }
    await reloadInBatches(context, reloads);
  });
}

const queryBalancers = (
  context: StepContext,
  names: readonly string[],
): Promise<{ readonly name: string; readonly facts: BalancerFacts }[]> =>
  Promise.all(names.map(async (name) => ({ name, facts: await queryBalancer(context, name) })));

async function returnToPools(
  context: StepContext,
  name: string,
  facts: BalancerFacts,
  node: HostIdentity,
): Promise<void> {
  const identity = identityAtBalancer(facts, node.name, context.change);
  const lines = toggleableApiLines(facts.config, identity);
  if (lines.length === 0) return;
  const activeLines = lines.filter(({ weightless }) => !weightless);
  const checks = expectServers("up", activeLines);
  const edits = serverStateEdits(name, facts, identity, false);
  // Without a runtime socket, reload even if nothing is edited. An interrupted run may have skipped the reload.
  if (edits.length > 0 || !canSetServerState(facts)) return editAndReload(context, name, facts, edits, checks);
  const commands = lines.map((line) => runtimeCommand(facts, line, "ready"));
  await loadAndVerify(context, name, facts, checks, "look", runtimeCommandsScript(facts.socket, commands));
}
