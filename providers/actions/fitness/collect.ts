/** Asks each host whether it can do what the planned steps need of it. */
import { canSetServerState } from "../../cluster/haproxy/server-state.ts";
import type { FactCollector, FactSource } from "../../engine/lifecycle/fact-access.ts";
import { type Chain, type StepContext, actionOf } from "../../engine/lifecycle/session.ts";
import { remoteHostOf } from "../../engine/lifecycle/step-context.ts";
import { stayingAs } from "../../engine/model/change-hosts.ts";
import { faultsOfHost } from "../../engine/model/health/health.ts";
import { stayingEtcdHosts } from "../../engine/model/identity.ts";
import { type HostNeed, type Need, type NeedVerdict, isHostNeed, writeNeeds } from "../../engine/model/need.ts";
import type { Step } from "../../engine/model/step.ts";
import type { Observation, World } from "../../engine/model/world.ts";
import { groupBy, mapValues, mapValuesAsync } from "../../formats/collections.ts";
import { ifReachable, isReachable } from "../../formats/facts.ts";
import { serverEntries } from "../../formats/haproxy/edit.ts";
import { Refusal, undefinedIfRefused } from "../../formats/text/refusal.ts";
import { localRunner } from "../../remote/machine/local-host.ts";
import { findHostProblems, fitnessQuery, needsOfRoles } from "./problems.ts";

/** The optional facts without which a plan would lack steps. */
const factsForPlans = ["budgets", "room", "returnFacts", "hostsRestore"] as const;

export async function collectFitness(
  chain: Chain,
  ...[session, baseWorld, change, collect]: Parameters<FactCollector>
): Promise<Partial<World>> {
  const world = Object.assign({ ...baseWorld }, ...(await Promise.all(factsForPlans.map(collect)))) as World;
  return collectFitnessForSteps(chain, session, { world, change }, chain.planAll(world, change));
}

function withToggleAsWrites(need: HostNeed, { balancers }: World): HostNeed[] {
  if (need.is !== "server can be toggled") return [need];
  const facts = ifReachable(balancers[need.host]);
  if (facts === undefined || canSetServerState(facts)) return [];
  const servers = undefinedIfRefused(() => serverEntries(facts.config)) ?? [];
  return writeNeeds(need.host, ...new Set(servers.map(({ file }) => file)));
}

export async function collectFitnessForSteps(
  chain: Chain,
  session: FactSource,
  { world, change }: Observation,
  steps: readonly Step[],
): Promise<Partial<World>> {
  const planned = steps
    // If such a step fails, its host is left for the next run, and this run still finishes.
    .filter((step) => step.apart !== true)
    .flatMap((step) =>
      (actionOf(step, chain).needs?.(step) ?? [])
        .filter(isHostNeed)
        .flatMap((need) => withToggleAsWrites(need, world))
        .map((need) => ({ step, need })),
    )
    .filter(({ need: { host } }) => !(host in world.hosts) || isReachable(world.hosts[host]));
  const byHost = Object.fromEntries(groupBy(planned, ({ need }) => need.host));
  const fitness = await mapValuesAsync(byHost, async (entries, name) => {
    const work = { needs: entries.map(({ need }) => need), steps: [...new Set(entries.map(({ step }) => step))] };
    const host = name === localRunner.name ? localRunner : remoteHostOf({ session, change }, name);
    const query = fitnessQuery(work, ifReachable(world.hosts[name]));
    return { ...work, facts: await session.driver.probes.fitness(host, query) };
  });
  return { fitness };
}

/** Asks remaining masters and etcd hosts for everything that their roles need, whatever the plan. */
export async function examineHosts(
  session: FactSource,
  { world, change }: Observation,
  which: "all" | "with faults",
): Promise<Partial<World>> {
  const hosts = mapValues({ ...stayingAs(change, "master"), ...stayingEtcdHosts(change) }, (address, name) => {
    const host = ifReachable(world.hosts[name]);
    return host && (which === "all" || faultsOfHost(name, world, change).length > 0) ? { address, host } : undefined;
  });
  const examined = await mapValuesAsync(hosts, async ({ address, host }, name) => {
    const work = { needs: needsOfRoles(name, host, { world, change }), steps: [] };
    return {
      ...work,
      facts: await session.driver.probes.fitness(session.host(name, address), fitnessQuery(work, host)),
    };
  });
  return { examined };
}

/** Repeats Preflight's check of one pod, because a pod that does not start leaves the cluster worse off. */
export async function checkPodStart(context: StepContext, need: Need<"pod can start">): Promise<NeedVerdict> {
  const { session } = context;
  const host = remoteHostOf(context, need.host);
  const found = (await session.hosts({ [host.name]: host.address }))[host.name];
  const work = { needs: [need], steps: [] };
  const facts = isReachable(found)
    ? await session.driver.probes.fitness(host, fitnessQuery(work, found))
    : { unknown: found?.unreachable ?? "no response" };
  const problems = findHostProblems(host.name, { ...work, facts }, ifReachable(found));
  return { reasons: problems.map(({ code, explanation }) => new Refusal(code, explanation)), waitSeconds: 60 };
}
