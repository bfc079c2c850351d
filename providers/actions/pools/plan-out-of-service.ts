/**
 * Plans to take a master out of the load balancer pools for a while, and to put a host back: after a restart, when a
 * master returns, or after a drain was blocked.
 */
import type { BalancerFacts } from "../../cluster/haproxy/facts.ts";
import {
  type PoolServer,
  canSetServerState,
  isServerUp,
  isStatsRowOf,
  runtimeCommand,
  toggleableApiLines,
  withServerState,
} from "../../cluster/haproxy/server-state.ts";
import { apiPod } from "../../cluster/paths.ts";
import { returningHosts, stayingMasters } from "../../engine/model/change-hosts.ts";
import { identityOf } from "../../engine/model/identity.ts";
import { requireBalancerFacts } from "../../engine/model/planner.ts";
import { identityAtBalancer, isOutOfPool, loneServerSections } from "../../engine/model/pools.ts";
import { afterReturn } from "../../engine/model/returns.ts";
import type { Step } from "../../engine/model/step.ts";
import type { Change, World } from "../../engine/model/world.ts";
import type { HostIdentity } from "../../formats/addresses.ts";
import { filterKeys } from "../../formats/collections.ts";
import { ifReachable, isReachable } from "../../formats/facts.ts";
import type { HaproxyConfig } from "../../formats/haproxy/config.ts";
import { hostServerEntries, serverEntries } from "../../formats/haproxy/edit.ts";
import { type RecordedLines, restoreHostServers } from "../../formats/haproxy/recorded-lines.ts";
import { haproxiesIn } from "../../formats/settings.ts";
import { pulumiCli } from "../../formats/text/own-command.ts";
import { Refusal, orRefusal, withRefusalContext } from "../../formats/text/refusal.ts";
import { planBalancer } from "./plan.ts";

export const putBackStep = (master: string, balancer: string, change: Change): Step => ({
  do: "put-back",
  host: balancer,
  balancer,
  node: identityOf(master, change),
  title: `put ${master} back into the load balancer pools`,
});

/** Returns the server lines to disable for a master. It stays in each pool in which it is the only master. */
export function linesToTakeOut(facts: BalancerFacts, master: string, change: Change) {
  const identity = identityAtBalancer(facts, master, change);
  const loneSections = loneServerSections(facts, identity, change);
  const lines = toggleableApiLines(facts.config, identity).filter(({ section }) => !loneSections.includes(section));
  return { identity, loneSections, lines };
}

/** Returns the servers that are UP in the pools of the leaving servers, and can take over their traffic. */
export const otherServersUp = ({ config, stats = [] }: BalancerFacts, leaving: readonly PoolServer[]): PoolServer[] =>
  serverEntries(config).filter((other) => {
    const names = leaving.flatMap(({ section, server }) => (section === other.section ? server : []));
    return names.length > 0 && !names.includes(other.server) && !other.disabled && isServerUp(stats, other);
  });

/** Refuses to take out a server that is not DOWN, if haproxy's statistics show no other server of its pool as UP. */
export function lastServerRefusals(balancer: string, facts: BalancerFacts, leaving: readonly PoolServer[]): Refusal[] {
  const servedSections = otherServersUp(facts, leaving).map(({ section }) => section);
  return leaving.flatMap((target) => {
    const isDown = facts.stats?.some((row) => isStatsRowOf(row, target) && row.status.startsWith("DOWN"));
    if (facts.stats === undefined || isDown || servedSections.includes(target.section)) return [];
    return new Refusal("server-down", {
      summary: `On ${balancer}, no server other than ${target.server} is UP in ${target.section}.`,
      fix: `Find out why haproxy on ${balancer} does not report the other servers of the backend as UP. Fix that, then try again.`,
    });
  });
}

/** Describes how this load balancer takes a master out of service for a restart. Throws a Refusal if it cannot. */
export function describePoolRemoval(world: World, balancer: string, name: string, change: Change): string {
  const facts = requireBalancerFacts(world, change, balancer);
  const { identity, loneSections, lines } = linesToTakeOut(facts, name, change);
  if (!canSetServerState(facts)) {
    withRefusalContext(balancer, () => {
      // A master that a failed restart left disabled is back in service before this one is taken out.
      const enabled = stayingMasters(change).reduce<HaproxyConfig>(
        (config, other) => withServerState(config, identityAtBalancer(facts, other, change), false),
        facts.config,
      );
      withServerState(enabled, identity, true, loneSections);
    });
    // The caller prefixes "<load balancer>: ", and a comment in a step's commands must follow two spaces.
    return " # add `disabled` to the master's server lines, then reload haproxy";
  }
  return lines.map((entry) => runtimeCommand(facts, entry, "drain")).join("; ");
}

/** Returns the haproxies in which a reinstalled master must be disabled, as its port opens before its API is ready. */
export function balancersToDisableIn(name: string, world: World, change: Change): string[] {
  const isApiOff = ifReachable(world.hosts[name])?.pods.includes(apiPod.manifest) === false;
  if (returningHosts(change)[name]?.isReinstalled !== true || !isApiOff) return [];
  const changeAfterReturn = afterReturn(change);
  return Object.keys(haproxiesIn(change.settings)).filter((balancer) => {
    const facts = requireBalancerFacts(world, change, balancer);
    const lines = toggleableApiLines(facts.config, identityAtBalancer(facts, name, change));
    // If haproxy needs a reload, that reload runs first and undoes any drain made through the runtime socket.
    return lines.length > 0 && !isOutOfPool(world, changeAfterReturn, balancer, name, facts.needsReload);
  });
}

export interface BalancerReturn {
  /** The step that restores the haproxy server lines. Undefined if that is unnecessary or impossible. */
  readonly step: Step<"balance"> | undefined;
  /** The hosts that will still be missing from the pools, each with the reason. */
  readonly missingHosts: Readonly<Record<string, string>>;
}

/** Plans to restore the server lines of the given hosts in one haproxy. `change` must list these hosts as staying. */
export function planBalancerReturn(
  world: World,
  change: Change,
  balancer: string,
  knownLines: RecordedLines,
  names: readonly string[],
): BalancerReturn {
  const cannotRestore = (reason: string): BalancerReturn => ({
    step: undefined,
    missingHosts: Object.fromEntries(names.map((name) => [name, reason])),
  });
  const facts = world.balancers[balancer];
  if (!isReachable(facts))
    return cannotRestore(
      facts?.unreachable ??
        `This run unexpectedly skipped ${balancer}. Before you edit haproxy manually, run \`${pulumiCli("up")}\` again. Report a bug if this repeats.`,
    );
  if (facts.config.files.length === 0)
    return cannotRestore(`Could not read the haproxy configuration on ${balancer}: ${facts.filesOutput}`);
  // Restore only the lines of these hosts. The step still verifies that the other masters' servers are UP.
  const masters = filterKeys(world.hosts, (name) => names.includes(name));
  try {
    const [step] = planBalancer(balancer, knownLines)({ ...world, hosts: masters }, change);
    const balanceStep = step?.do === "balance" ? step : undefined;
    const texts = new Map(balanceStep?.edits.map((edit) => [edit.before.path, edit.after]));
    const config = facts.config.withTexts(({ path, text }) => texts.get(path) ?? text);
    const missingHosts = names.flatMap((name): [string, string][] => {
      const reason = reasonLinesMissing(config, knownLines, identityAtBalancer(facts, name, change), world.hosts[name]);
      return reason === undefined ? [] : [[name, reason]];
    });
    return { step: balanceStep, missingHosts: Object.fromEntries(missingHosts) };
  } catch (error) {
    if (error instanceof Refusal) return cannotRestore(error.message);
    throw error;
  }
}

/** Returns why the host's haproxy server lines are still missing, or undefined if it has them all. */
function reasonLinesMissing(
  config: HaproxyConfig,
  knownLines: RecordedLines,
  host: HostIdentity,
  facts: World["hosts"][string] | undefined,
): string | undefined {
  const isComplete = orRefusal(
    () =>
      restoreHostServers(config, knownLines, host).restored.length === 0 && hostServerEntries(config, host).length > 0,
  );
  if (isComplete instanceof Refusal) return isComplete.message;
  if (isComplete) return undefined;
  if (!isReachable(facts))
    return `Could not query ${host.name}. This program restores the lines automatically only if the host is reachable and its API server is ready.`;
  const { ready, asked, seen } = facts.readiness;
  return ready
    ? `This program does not know which server lines ${host.name} had, and cannot restore them automatically.`
    : `The API server on ${host.name} is not ready: a request to ${asked} got ${seen}.`;
}
