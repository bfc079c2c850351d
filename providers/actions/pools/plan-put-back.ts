/** Plans to restore a host's server lines in one haproxy, when a master returns or after a drain was blocked. */
import { identityAtBalancer } from "../../engine/model/pools.ts";
import type { Step } from "../../engine/model/step.ts";
import type { Change, World } from "../../engine/model/world.ts";
import type { HostIdentity } from "../../formats/addresses.ts";
import { filterKeys } from "../../formats/collections.ts";
import { isReachable } from "../../formats/facts.ts";
import type { HaproxyConfig } from "../../formats/haproxy/config.ts";
import { hostServerEntries } from "../../formats/haproxy/edit.ts";
import { type RecordedLines, restoreHostServers } from "../../formats/haproxy/recorded-lines.ts";
import { pulumiCli } from "../../formats/text/own-command.ts";
import { Refusal } from "../../formats/text/refusal.ts";
import { planBalancer } from "./plan.ts";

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
  try {
    const isComplete = restoreHostServers(config, knownLines, host).restored.length === 0;
    if (isComplete && hostServerEntries(config, host).length > 0) return undefined;
  } catch (error) {
    if (error instanceof Refusal) return error.message;
    throw error;
  }
  if (!isReachable(facts))
    return `Could not query ${host.name}. This program restores the lines automatically only if the host is reachable and its API server is ready.`;
  const { ready, asked, seen } = facts.readiness;
  return ready
    ? `This program does not know which server lines ${host.name} had, and cannot restore them automatically.`
    : `The API server on ${host.name} is not ready: a request to ${asked} got ${seen}.`;
}
