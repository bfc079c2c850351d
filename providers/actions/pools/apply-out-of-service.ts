/** Takes a remaining master out of service in every load balancer while its API restarts, then puts it back. */
import type { BalancerFacts } from "../../cluster/haproxy/facts.ts";
import { tellScript } from "../../cluster/haproxy/scripts.ts";
import {
  canSetState,
  peersOf,
  runtimeCommand,
  serviceEdits,
  switchableLines,
} from "../../cluster/haproxy/server-state.ts";
import { balancerTurns } from "../../engine/lifecycle/declared-resources.ts";
import type { StepContext } from "../../engine/lifecycle/session.ts";
import { requireChangeAllowed } from "../../engine/lifecycle/step-context.ts";
import { acknowledgedSections, identityAtBalancer } from "../../engine/model/pools.ts";
import type { HostIdentity } from "../../formats/addresses.ts";
import { messageOf } from "../../formats/text/refusal.ts";
import { runConcurrently, withWorkBeside } from "../../remote/machine/concurrently.ts";
import { drainServers } from "./apply-drain.ts";
import { editLoadProve, expectServers, loadAndProve } from "./apply-edit-and-reload.ts";
import { awaitOthersUp, lookAtBalancer } from "./collect.ts";

/**
 * Takes a master out of all haproxies, and waits for its connections on all of them at once. Reloads are staggered.
 * @param meanwhile work to run concurrently; if it fails, the master is put back
 */
export async function takeOutOfPools(
  context: StepContext,
  names: readonly string[],
  node: HostIdentity,
  meanwhile: () => Promise<void> = () => Promise.resolve(),
): Promise<void> {
  const touched: string[] = [];
  try {
    await withWorkBeside(async (begin) => {
      begin(meanwhile);
      const reloads = new Map<string, () => Promise<void>>();
      for (const { name, facts } of await lookAtBalancers(context, names)) {
        const identity = identityAtBalancer(facts, node.name, context.change);
        const lone = acknowledgedSections(facts, identity, context.change);
        const lines = switchableLines(facts.config, identity).filter(({ section }) => !lone.includes(section));
        if (lines.length === 0) continue;
        const others = await awaitOthersUp(context, name, facts, lines);
        const peers = peersOf(lines, identity);
        if (canSetState(facts)) {
          await requireChangeAllowed(context);
          touched.push(name);
          const then = lines.map((line) => runtimeCommand(facts, line, "maint"));
          begin(() => drainServers(context, name, facts, { servers: lines, peers, then }));
          continue;
        }
        const edits = serviceEdits(name, facts, identity, true, lone);
        const wanted = [...expectServers("out", lines), ...expectServers("up", others)];
        const loaded = () => begin(() => drainServers(context, name, facts, { servers: [], peers, then: [] }));
        reloads.set(name, async () => {
          if (edits.length === 0) loaded();
          else await editLoadProve(context, name, facts, edits, wanted, { gone: [], drained: [], loaded });
          touched.push(name);
        });
      }
      await reloadInTurns(context, reloads);
    });
  } catch (error) {
    // The API will not be restarted, so the master goes back into service.
    for (const name of touched) await tryPutBack(context, name, node);
    throw error;
  }
}

/** @param reloads maps the name of each load balancer to the function that reloads it */
async function reloadInTurns(context: StepContext, reloads: ReadonlyMap<string, () => Promise<void>>): Promise<void> {
  for (const turn of balancerTurns([...reloads.keys()], context.change.settings)) {
    await requireChangeAllowed(context);
    await runConcurrently(turn, turn.length, async (name) => reloads.get(name)?.());
  }
}

/** Never throws, so that the original error is not hidden. If this fails, the next run puts the master back. */
async function tryPutBack(context: StepContext, name: string, node: HostIdentity): Promise<void> {
  try {
    await requireChangeAllowed(context);
    await putBackInPools(context, name, node);
  } catch (error) {
    const why = messageOf(error);
    context.say(`${name}: ${node.name} could not be put back into the pools (${why}): run \`pulumi up\` again`);
  }
}

/** Puts a master back into service in one load balancer, and verifies that its servers are UP. */
export async function putBackInPools(context: StepContext, name: string, node: HostIdentity): Promise<void> {
  await returnToPools(context, name, await lookAtBalancer(context, name), node);
}

/** Puts a master back into all haproxies. Those that need a reload take turns, and the others run concurrently. */
export async function putBackInAllPools(
  context: StepContext,
  names: readonly string[],
  node: HostIdentity,
): Promise<void> {
  const balancers = await lookAtBalancers(context, names);
  await requireChangeAllowed(context);
  await withWorkBeside(async (begin) => {
    const reloads = new Map<string, () => Promise<void>>();
    for (const { name, facts } of balancers) {
      const edits = serviceEdits(name, facts, identityAtBalancer(facts, node.name, context.change), false);
      const comesIn = () => returnToPools(context, name, facts, node);
      if (edits.length > 0 || !canSetState(facts)) reloads.set(name, comesIn);
      else begin(comesIn);
    }
    await reloadInTurns(context, reloads);
  });
}

const lookAtBalancers = (
  context: StepContext,
  names: readonly string[],
): Promise<{ readonly name: string; readonly facts: BalancerFacts }[]> =>
  Promise.all(names.map(async (name) => ({ name, facts: await lookAtBalancer(context, name) })));

async function returnToPools(
  context: StepContext,
  name: string,
  facts: BalancerFacts,
  node: HostIdentity,
): Promise<void> {
  const identity = identityAtBalancer(facts, node.name, context.change);
  const lines = switchableLines(facts.config, identity);
  if (lines.length === 0) return;
  const weighted = lines.filter(({ weightless }) => !weightless);
  const back = expectServers("up", weighted);
  const edits = serviceEdits(name, facts, identity, false);
  // Without a runtime socket, reload even if nothing is edited. An interrupted run may have skipped the reload.
  if (edits.length > 0 || !canSetState(facts)) return editLoadProve(context, name, facts, edits, back);
  const commands = lines.map((line) => runtimeCommand(facts, line, "ready"));
  await loadAndProve(context, name, facts, back, "look", tellScript(facts.socket, commands));
}
