/** Checks whether a master's API is UP in every pool of every haproxy. */
import type { BalancerFacts } from "../../../cluster/haproxy/facts.ts";
import {
  backendOf,
  isInMaintenance,
  isServerUp,
  isStatsRowOf,
  runtimeCommand,
} from "../../../cluster/haproxy/server-state.ts";
import { filterKeys, groupBy } from "../../../formats/collections.ts";
import { isReachable } from "../../../formats/facts.ts";
import { type ServerFileEntry, apiLines } from "../../../formats/haproxy/edit.ts";
import { pulumiCli } from "../../../formats/text/own-command.ts";
import { escapeAsOneLine } from "../../../formats/text/quote.ts";
import { undefinedIfRefused } from "../../../formats/text/refusal.ts";
import { stayingMasters } from "../change-hosts.ts";
import { identityAtBalancer, isApiBalancer } from "../pools.ts";
import type { Change, World } from "../world.ts";
import type { Finding } from "./findings.ts";

/** A fault in a haproxy pool. It is printed as "<master> <state> on the load balancer <names>". */
interface PoolFault {
  readonly state: string;
  readonly fix: string;
}

export const workingBalancers = ({ balancers }: World): World["balancers"] =>
  filterKeys(balancers, (_name, facts) => isReachable(facts) && facts.active);

/** Finds a master's faults in the haproxy pools. A fault that several load balancers have is reported once. */
export function findPoolFaults(master: string, world: World, change: Change): Finding[] {
  const faults = Object.entries(world.balancers).flatMap(([balancer, facts]) => {
    if (!isApiBalancer(balancer, world, change)) return [];
    const poolFaults = isReachable(facts)
      ? faultsOnBalancer(master, facts, change)
      : [
          {
            state: "has an unknown haproxy status",
            fix: "Make the load balancer reachable over SSH.",
          },
        ];
    return poolFaults.map((fault) => ({ ...fault, balancer }));
  });
  return [...groupBy(faults, ({ state, fix }) => state + fix).values()].map((group) => {
    const balancers = [...new Set(group.map(({ balancer }) => balancer))];
    const noun = balancers.length === 1 ? "load balancer" : "load balancers";
    const variant = `${group[0].state} on the ${noun} ${balancers.join(", ")}`;
    const explanation = { summary: escapeAsOneLine(`${master} ${variant}.`), fix: escapeAsOneLine(group[0].fix) };
    return { code: "pool", part: "pool", host: master, variant, explanation };
  });
}

function faultsOnBalancer(master: string, facts: BalancerFacts, change: Change): PoolFault[] {
  if (!facts.active && facts.unitFault)
    return [{ state: "has an unknown haproxy status", fix: `The unit that \`service\` names ${facts.unitFault}.` }];
  if (!facts.active)
    return [{ state: "gets no traffic, because haproxy is not running", fix: "Start haproxy on the load balancer." }];
  const serverLinesOf = (name: string): ServerFileEntry[] | undefined =>
    undefinedIfRefused(() => apiLines(facts.config, identityAtBalancer(facts, name, change)));
  const lines = serverLinesOf(master);
  if (lines === undefined) return [];
  if (lines.length > 0) return lines.flatMap((line) => faultOfLine(line, facts) ?? []);
  // A pool may list only some masters on purpose, so a master is reported only if it is in no pool.
  const listsOtherMasters = stayingMasters(change).some((name) => (serverLinesOf(name) ?? []).length > 0);
  return listsOtherMasters
    ? [
        {
          state: "has no haproxy server line",
          fix: `Run \`${pulumiCli("preview")}\`. If its plan does not add the server line, add the line manually.`,
        },
      ]
    : [];
}

function faultOfLine(line: ServerFileEntry, facts: BalancerFacts): PoolFault | undefined {
  const { stats } = facts;
  const pool = backendOf(line.section);
  if (stats === undefined ? !line.disabled : isServerUp(stats, line)) return undefined;
  if (line.disabled) {
    const fix = line.marked
      ? `Run \`${pulumiCli("up")}\` to enable the server again.`
      : `Remove \`disabled\` from its server line in ${line.file}, and reload haproxy.`;
    return { state: `is disabled in the backend ${pool}`, fix };
  }
  const row = stats?.find((candidate) => isStatsRowOf(candidate, line));
  if (row === undefined)
    return {
      state: `is in the configuration of the backend ${pool}, but not in the running haproxy`,
      fix: "Reload haproxy.",
    };
  const fix = isInMaintenance([row], line)
    ? `To enable the server, send \`${runtimeCommand(facts, line, "ready")}\` to haproxy's stats socket.`
    : "Check that the load balancer can reach this master's API server.";
  return {
    state: `is ${row.status.startsWith("UP") ? "not reliably UP (health checks are failing or pending)" : row.status} in the backend ${pool}`,
    fix,
  };
}
