/** Plans the edits of one haproxy: adds adopted masters, removes leaving hosts, and restores lost server lines. */
import type { BalancerFacts } from "../../cluster/haproxy/facts.ts";
import {
  type PoolServer,
  addressesAtBalancer,
  backendOf,
  canSetServerState,
  configCheckCommand,
  drainLimits,
  configFileEdits,
  isServerUp,
  serverAddressesOf,
  runtimeCommand,
} from "../../cluster/haproxy/server-state.ts";
import { withLeaving } from "../../engine/model/change-edits.ts";
import {
  adoptedMasters,
  allWithRole,
  leavingAs,
  leavingMasters,
  stayingMasters,
} from "../../engine/model/change-hosts.ts";
import { describeListEdit, noHostLeaves, requireBalancerFacts } from "../../engine/model/planner.ts";
import { identityAtBalancer, serverOf, poolsOfLeavingNodes } from "../../engine/model/pools.ts";
import type { Step } from "../../engine/model/step.ts";
import type { Change, Planner, World } from "../../engine/model/world.ts";
import { type HostIdentity, canonicalAddress, isAddressOf, isIpLiteral } from "../../formats/addresses.ts";
import { type FileReplacement, ifReachable, isReachable } from "../../formats/facts.ts";
import type { HaproxyConfig } from "../../formats/haproxy/config.ts";
import { apiLines, dropHostServers, hostServerEntries, isApiLine, serverEntries } from "../../formats/haproxy/edit.ts";
import { findServerTemplates } from "../../formats/haproxy/other-routes.ts";
import { type RecordedLines, restoreHostServers } from "../../formats/haproxy/recorded-lines.ts";
import { addressPart } from "../../formats/haproxy/servers.ts";
import type { HaproxySettings } from "../../formats/settings.ts";
import { sh } from "../../formats/text/quote.ts";
import { Refusal, undefinedIfRefused, withRefusalContext } from "../../formats/text/refusal.ts";
import { addAdoptedServers, emptiableSections, factsAfterReload } from "./changed-pools.ts";

declare module "../../engine/model/step.ts" {
  interface Steps {
    balance: {
      /** The facts about the load balancer at the time of planning. */
      readonly on: BalancerFacts;
      readonly edits: readonly FileReplacement[];
      /** The adopted masters that this step adds to the pools. */
      readonly added?: readonly string[];
      /** The servers to drain through the runtime socket before the edit. */
      readonly drain: readonly PoolServer[];
      /** The `address:port` of each removed server. The step waits for their open connections to close. */
      readonly peers: readonly string[];
      /** After the step, the servers in `gone` must be absent, and the servers in `up` must be UP. */
      readonly gone: readonly PoolServer[];
      readonly up: readonly PoolServer[];
      /** The haproxy sections that lose their last server, which requires the `lone-server` acknowledgement. */
      readonly emptied?: readonly string[];
    };
    "put-back": { readonly node: HostIdentity; readonly balancer: string };
  }
}

/** Describes the servers that should be UP after the step but are not. Returns undefined if all are UP. */
export function describeServersNotUp(step: Step<"balance">, world: World): string | undefined {
  const facts = world.balancers[step.host];
  const rows = isReachable(facts) ? (facts.stats ?? []) : [];
  const downServers = step.up.filter((server) => !isServerUp(rows, server));
  return downServers.length === 0
    ? undefined
    : `haproxy does not report these servers as UP: ${downServers.map(({ server }) => server).join(", ")}`;
}

/** Refuses an unresolvable `server` name if the pool has no line for the leaving master, as it may be that master. */
function refuseUnresolvedNames(facts: BalancerFacts, change: Change): void {
  const masters = allWithRole(change, "master");
  const names = Object.keys(masters).map((name) => identityAtBalancer(facts, name, change));
  const unresolvedServers = serverEntries(facts.config).filter((entry) => {
    const address = addressPart(entry.address);
    const isHostName = address !== "" && !isIpLiteral(address) && !address.includes("$");
    return (
      isHostName &&
      names.some((host) => isApiLine(entry, host)) &&
      (facts.aliases[address.toLowerCase()] ?? []).length === 0
    );
  });
  for (const entry of unresolvedServers.filter(
    ({ address }) => !names.some((host) => isAddressOf(host, addressPart(address))),
  ))
    for (const name of leavingMasters(change)) {
      const ownEntries = hostServerEntries(facts.config, identityAtBalancer(facts, name, change));
      if (ownEntries.some(({ section }) => section === entry.section)) continue;
      throw new Refusal(
        "server-name-unresolved",
        {
          summary: `The haproxy server address ${entry.address} does not resolve on the load balancer.`,
          details: `Line ${entry.line} of ${entry.file} uses this address in ${entry.section}. This run must remove the server lines of ${name}, and cannot tell whether this line is one of them.`,
          fix: "Make the host name resolve on the load balancer, or replace it with an IP address in that line.",
        },
        { about: `${entry.file} line ${entry.line}` },
      );
    }
}

/** Refuses a `server` host name that resolves to both a leaving host and other hosts, as no edit would be correct. */
function refuseSharedNames(facts: BalancerFacts, change: Change): void {
  const lines = [...serverEntries(facts.config), ...findServerTemplates(facts.config)];
  for (const [name, address] of Object.entries(leavingAs(change, "master", "node"))) {
    const addresses = addressesAtBalancer(facts, address);
    for (const { file, line, section, address: written } of lines) {
      const ips = facts.aliases[addressPart(written).toLowerCase()] ?? [];
      const isLeavingAddress = (candidate: string) => addresses.has(canonicalAddress(candidate));
      if (!ips.some(isLeavingAddress) || ips.every(isLeavingAddress)) continue;
      throw new Refusal(
        "server-name-shared",
        {
          summary: `The haproxy server address ${written} refers to ${name} and to other hosts.`,
          details: [
            `Line ${line} of ${file} uses this address in ${section}. The address resolves to ${ips.join(" and ")}.`,
            `This run must remove ${name} from the pool. Removing the line would remove the other hosts too.`,
          ],
          fix: [
            "Replace the line with one server line for each IP address.",
            `Or remove the IP address of ${name} from the DNS record of ${addressPart(written)}.`,
          ],
        },
        { about: `${file} line ${line}` },
      );
    }
  }
}

/**
 * Plans one haproxy's edits, and any reload that an interrupted run missed. A master that still serves traffic is
 * removed only after the adopted masters are verified to be UP.
 * @param knownLines the last known positions of the remaining masters' server lines
 */
export const planBalancer =
  (balancer: string, knownLines: RecordedLines = {}): Planner =>
  (world, change): Step[] => {
    const settings = change.settings.loadBalancers[balancer];
    if (settings?.kind !== "haproxy") return [];
    const back = mastersWithLostLines(world, change, balancer, knownLines);
    const isAdopting = adoptedMasters(change).length > 0;
    const hasUnloadedEdit = ifReachable(world.balancers[balancer])?.needsReload === true;
    const hasNothingToDo = noHostLeaves(change) && back.length === 0 && !hasUnloadedEdit;
    if (hasNothingToDo && !isAdopting) return [];
    const facts = requireBalancerFacts(world, change, balancer);
    const { config, added } = withRefusalContext(balancer, () => addAdoptedServers(balancer, facts, change));
    const planInput = { balancer, settings, knownLines, back, withAdopted: config, added };
    if (hasNothingToDo && added.length === 0) return [];
    const isLeavingApiUp = leavingMasters(change).some((name) => ifReachable(world.hosts[name])?.readiness.ready);
    if (!isLeavingApiUp || (added.length === 0 && !(isAdopting && facts.needsReload)))
      return balanceSteps(planInput, facts, change);
    return [
      ...balanceSteps({ ...planInput, back: [] }, facts, withLeaving(change, {})),
      ...balanceSteps({ ...planInput, added: [] }, factsAfterReload(facts, config), change),
    ];
  };

interface PoolPlanInput {
  readonly balancer: string;
  readonly settings: HaproxySettings;
  readonly knownLines: RecordedLines;
  /** The masters whose missing haproxy server lines are restored. */
  readonly back: readonly string[];
  /** The haproxy configuration after adding the adopted masters, which are listed in `added`. */
  readonly withAdopted: HaproxyConfig;
  readonly added: readonly string[];
}

/** Returns one step that edits and reloads haproxy, or no step if nothing has to change. */
function balanceSteps(
  { balancer, settings, knownLines, back, withAdopted, added }: PoolPlanInput,
  facts: BalancerFacts,
  change: Change,
): Step[] {
  const { config, dropped, peers, takesOut, emptied } = withRefusalContext(balancer, () =>
    withoutLeavingServers(withAdopted, facts, settings, change),
  );
  const newConfig = back.reduce((current, name) => restoreLostLines(current, facts, knownLines, name, change), config);
  const edits = configFileEdits(facts, newConfig);
  if (edits.length === 0 && !hasStaleServers(facts)) return [];
  const waitComment = `# wait up to ${drainLimits(settings).seconds} s for the connections to ${peers.join(", ")} to close; connections that stay open are closed when the API server stops`;
  const waitComments = peers.length === 0 ? [] : [waitComment];
  return [
    {
      do: "balance",
      host: balancer,
      on: facts,
      edits,
      title: balanceTitle(settings, edits.length > 0, { added, takesOut, back }),
      takesOut,
      ...(added.length > 0 && { added }),
      drain: canSetServerState(facts) ? dropped.map(serverOf) : [],
      peers,
      gone: dropped.map(serverOf),
      ...(emptied.length > 0 && { emptied }),
      up: [
        ...expectedUp(newConfig, facts, change),
        ...poolsOfLeavingNodes(facts, change).flatMap(({ others }) => others),
      ],
      commands: [
        ...(canSetServerState(facts)
          ? [...dropped.map((entry) => runtimeCommand(facts, entry, "drain")), ...waitComments]
          : []),
        configCheckCommand(facts),
        sh`systemctl ${facts.canReload && !settings.restart ? "reload" : "restart"} ${settings.service}`,
        ...(canSetServerState(facts) ? [] : waitComments),
      ],
    },
  ];
}

function balanceTitle(
  { service, restart }: HaproxySettings,
  edits: boolean,
  { added, takesOut, back }: Readonly<Record<"added" | "takesOut" | "back", readonly string[]>>,
): string {
  const reloadText = `${restart ? "restart" : "reload"} ${service}`;
  if (!edits) return `${reloadText}, because it is still running with an older version of its configuration`;
  const lines = describeListEdit({ added, dropped: takesOut }, "the pools");
  const restoreText = back.length > 0 ? `restore the missing server lines of ${back.join(", ")}` : "";
  const servers = takesOut.length > 0 ? "the remaining servers" : "the masters' servers";
  const verification = `verify that ${added.length > 0 ? "the new and existing servers" : servers} are UP`;
  return [lines, restoreText, reloadText, verification].filter((part) => part !== "").join(", ");
}

function withoutLeavingServers(
  oldConfig: HaproxyConfig,
  facts: BalancerFacts,
  settings: HaproxySettings,
  change: Change,
): { config: HaproxyConfig; dropped: PoolServer[]; peers: string[]; takesOut: string[]; emptied: readonly string[] } {
  refuseSharedNames(facts, change);
  refuseUnresolvedNames(facts, change);
  const emptied = emptiableSections(oldConfig, facts, settings, change);
  let config = oldConfig;
  const dropped: PoolServer[] = [];
  const peers: string[] = [];
  const takesOut: string[] = [];
  for (const name of Object.keys(leavingAs(change, "master", "node"))) {
    const identity = identityAtBalancer(facts, name, change);
    peers.push(...serverAddressesOf(hostServerEntries(config, identity), identity));
    const result = dropHostServers(config, identity, change.settings.acknowledge, emptied);
    config = result.config;
    dropped.push(...result.dropped);
    if (result.dropped.length > 0) takesOut.push(name);
  }
  return { config, dropped, peers, takesOut, emptied };
}

/** Returns the remaining, ready masters whose haproxy server line is missing and can be restored. */
function mastersWithLostLines(world: World, change: Change, balancer: string, knownLines: RecordedLines): string[] {
  const facts = world.balancers[balancer];
  if (Object.entries(knownLines).length === 0 || !isReachable(facts) || facts.config.files.length === 0) return [];
  return stayingMasters(change).filter((name) => {
    const master = world.hosts[name];
    if (!isReachable(master) || !master.readiness.ready) return false;
    return restoreLostLines(facts.config, facts, knownLines, name, change) !== facts.config;
  });
}

/** Returns the haproxy servers for the remaining masters' APIs, except servers that are disabled or have weight 0. */
const expectedUp = (config: HaproxyConfig, facts: BalancerFacts, change: Change): PoolServer[] =>
  stayingMasters(change).flatMap((name) =>
    apiLines(config, identityAtBalancer(facts, name, change))
      .filter((entry) => !entry.disabled && !entry.weightless)
      .map(serverOf),
  );

/** Checks whether haproxy needs a reload, because an edit is not loaded or it still runs a server that was removed. */
export function hasStaleServers(facts: BalancerFacts): boolean {
  if (facts.needsReload) return true;
  if (facts.config.files.some(({ text }) => /^\s*server-template\s/m.test(text))) return false;
  const servers = serverEntries(facts.config);
  const backends = new Set(servers.map((entry) => backendOf(entry.section)));
  const configuredServers = new Set(servers.map((entry) => `${backendOf(entry.section)}/${entry.server}`));
  return (facts.stats ?? []).some(
    (row) => backends.has(row.backend) && !configuredServers.has(`${row.backend}/${row.server}`),
  );
}

/** Restores the master's missing haproxy server lines. Returns `config` itself if there is nothing it can restore. */
export function restoreLostLines(
  config: HaproxyConfig,
  facts: BalancerFacts,
  knownLines: RecordedLines,
  name: string,
  change: Change,
): HaproxyConfig {
  const restore = () => restoreHostServers(config, knownLines, identityAtBalancer(facts, name, change));
  return undefinedIfRefused(restore)?.config ?? config;
}
