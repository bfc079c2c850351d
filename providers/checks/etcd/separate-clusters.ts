/** Finds the hosts that run separate etcd clusters, as after a manual restore on each. Each has writes of its own. */
import { leavesAs, rejoiningMasters, returningHosts, stayingHosts } from "../../engine/model/change-hosts.ts";
import type { PreflightResult } from "../../engine/model/check-result.ts";
import { allEtcdHosts, stayingEtcdHosts } from "../../engine/model/identity.ts";
import { areApart, hasMember, separateClusters, stayingEtcd } from "../../engine/model/members.ts";
import type { Change, World } from "../../engine/model/world.ts";
import { ifReachable } from "../../formats/facts.ts";
import { cliCommand } from "../../formats/text/own-command.ts";
import { escapeAsOneLine } from "../../formats/text/quote.ts";
import { Refusal } from "../../formats/text/refusal.ts";

export function describeCluster(names: readonly string[], { hosts }: World): string {
  const { clusterId = "", revision = "" } = ifReachable(hosts[names[0] ?? ""])?.etcd?.status ?? {};
  return escapeAsOneLine(`${names.join(", ")}: cluster ID ${clusterId}, revision ${revision}`);
}

const chooseAdvice = (): string =>
  `Run \`${cliCommand("recover")}\`, which shows each cluster's data, and how to keep it.`;

const isJoining = (name: string, change: Change): boolean =>
  rejoiningMasters(change).includes(name) || name in returningHosts(change);

/** Lists the hosts whose etcd this change stops: those that leave, and those that get a new member. */
const stoppedHosts = (world: World, change: Change): string[] =>
  Object.keys(allEtcdHosts(change)).filter(
    (name) => leavesAs(name, change, "etcd") || (isJoining(name, change) && hasMember(name, world, change) === false),
  );

/** While this holds, no single member list describes the cluster. */
export function refuseSeparateClusters(world: World, change: Change): Refusal[] {
  const stopped = stoppedHosts(world, change);
  const names = Object.keys({ ...stayingHosts(change), ...stayingEtcdHosts(change) });
  const kept = names.filter((name) => !stopped.includes(name));
  const clusters = separateClusters(world, kept);
  if (clusters.length === 0) return [];
  const explanation = {
    summary: `The hosts run ${clusters.length} separate etcd clusters, and each may have writes that the others lack.`,
    details: clusters.map((hosts) => `- ${describeCluster(hosts, world)}`),
    fix: [`Wipe none of them. ${chooseAdvice()}`, "If an address leads to a host of another site, correct it instead."],
  };
  return [new Refusal("clusters-separate", explanation, { remedies: [{ do: "manual" }] })];
}

/** @param resumed the hosts whose retirement has begun, and is not held up */
export function checkAbandonedWrites(
  world: World,
  change: Change,
  resumed: readonly string[],
): Partial<PreflightResult> {
  const kept = stayingEtcd(world, change);
  const [refusals, notes]: [Refusal[], string[]] = [[], []];
  for (const name of stoppedHosts(world, change)) {
    if (!kept || !areApart(kept.etcd, ifReachable(world.hosts[name])?.etcd)) continue;
    const [risk, isLeaving] = [`writes-lost:${name}`, leavesAs(name, change, "etcd")];
    const summary = `${name} runs a separate etcd cluster. This change stops it, and abandons its writes.`;
    const details = [`Stopped: ${describeCluster([name], world)}.`, `Kept: ${describeCluster([kept.host], world)}.`];
    const fix = [`To keep its data instead, undo the change. ${chooseAdvice()}`, `To go on, acknowledge \`${risk}\`.`];
    if (change.settings.acknowledge.includes(risk) || (isLeaving && resumed.includes(name)))
      notes.push([summary, ...details, "Its data stays on its disk."].join(" "));
    else refusals.push(new Refusal("clusters-separate", { summary, details, fix }, { about: name, risks: [risk] }));
  }
  return { refusals, notes };
}
