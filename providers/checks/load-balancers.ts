/** Checks that each load balancer works, and keeps at least one server in service during the whole change. */
import { emptiableSections, withAdoptedServers } from "../actions/pools/changed-pools.ts";
import type { BalancerFacts } from "../cluster/haproxy/facts.ts";
import {
  apiThroughBalancer,
  backendOf,
  isInMaintenance,
  isStatsRowOf,
  sectionsServedOnlyBy,
} from "../cluster/haproxy/server-state.ts";
import { hasOperation, leavingMasters, stayingMasters } from "../engine/model/change-hosts.ts";
import { type PreflightCheck, type PreflightResult, mergeCheckResults } from "../engine/model/check-result.ts";
import { mergeLeavingNodes } from "../engine/model/nodes.ts";
import { hasNoOperations } from "../engine/model/planner.ts";
import { identityAtBalancer } from "../engine/model/pools.ts";
import type { Change, World } from "../engine/model/world.ts";
import type { HostIdentity } from "../formats/addresses.ts";
import { groupBy } from "../formats/collections.ts";
import { ifReachable, isReachable } from "../formats/facts.ts";
import { type Bind, bindsReachingHosts, describeBind, isBoundAt } from "../formats/haproxy/binds.ts";
import { type ServerFileEntry, apiLines } from "../formats/haproxy/edit.ts";
import { loneServerRisk } from "../formats/haproxy/refusals.ts";
import { escapeControls } from "../formats/text/quote.ts";
import type { RefusalCode } from "../formats/text/refusal-codes.ts";
import { Refusal, undefinedIfRefused } from "../formats/text/refusal.ts";
import { findBrokenHosts } from "./broken-hosts.ts";
import { checkSharedBalancer } from "./shared-balancers.ts";

export const checkLoadBalancers: PreflightCheck = (world, change) => {
  const { withApiDown } = findBrokenHosts(world, change);
  const results = Object.entries(world.balancers).map(([name, facts]) => {
    if (isReachable(facts)) return checkLoadBalancer(name, facts, change, withApiDown);
    const text = `the load balancer ${name} cannot be reached: ${facts.unreachable}`;
    return { refusals: [new Refusal("balancer-unreachable", text, { about: name })] };
  });
  const sharedHostResults = Object.keys(world.balancers).map((name) => checkSharedBalancer(name, world, change));
  return mergeCheckResults([...results, ...sharedHostResults, { notes: commandPoolNotes(change) }]);
};

/** Checks `apiPort` of each load balancer of kind `command`. A wrong port would take all masters out of service. */
export const checkCommandPorts: PreflightCheck = ({ hosts }, change) => {
  const ports = new Set(stayingMasters(change).flatMap((name) => ifReachable(hosts[name])?.apiPort ?? []));
  const refusals = Object.entries(change.settings.loadBalancers).flatMap(([name, entry]) => {
    const [port] = ports;
    if (entry.kind !== "command" || port === undefined || ports.has(entry.apiPort)) return [];
    return new Refusal(
      "api-port-wrong",
      `${name}: its command gets servers with port ${entry.apiPort}, and the masters' APIs listen on ${[...ports].join(" and ")}: set \`apiPort: ${port}\` in openshift-masters:loadBalancers.${name}`,
      { about: name },
    );
  });
  return { refusals };
};

/** Warns that a restarting master can be taken out of haproxy pools only, not out of `command` load balancers. */
const commandPoolNotes = (change: Change): string[] =>
  hasNoOperations(change) || hasOperation(change, "return")
    ? []
    : Object.entries(change.settings.loadBalancers)
        .filter(([, entry]) => entry.kind === "command")
        .map(
          ([name]) =>
            `${name}: its own health check must notice when a staying master's API restarts (openshift-masters cannot take a server out of it for that time)`,
        );

/** Checks one haproxy. DOWN servers of `brokenMasters` are not reported, since their API is known to be down. */
function checkLoadBalancer(
  name: string,
  facts: BalancerFacts,
  change: Change,
  brokenMasters: ReadonlySet<string>,
): Partial<PreflightResult> {
  const settings = change.settings.loadBalancers[name];
  if (settings?.kind !== "haproxy") return {};
  const { config, service } = settings;
  const refusal = (code: RefusalCode, reason: string) => ({
    refusals: [new Refusal(code, `${name}: ${reason}`, { about: name })],
  });
  if (!facts.active) return refusal("balancer-stopped", "the service is not running; start it first");
  if (!/(?:^|\/)haproxy$/.test(facts.program))
    return refusal(
      "not-haproxy",
      `the unit ${service} runs ${escapeControls(facts.program)}, not haproxy itself: name the right unit, or declare it as \`kind: command\``,
    );
  if (facts.config.files.length === 0)
    return refusal(
      "haproxy-config-unreadable",
      `${config} cannot be read (${facts.filesOutput}): correct the path in openshift-masters:loadBalancers`,
    );
  const identities = stayingMasters(change).map((host) => identityAtBalancer(facts, host, change));
  const serverLinesOf = (hosts: readonly HostIdentity[]) =>
    hosts.flatMap((host) => undefinedIfRefused(() => apiLines(facts.config, host)) ?? []);
  const entries = serverLinesOf(identities);
  const healthyServerLines = serverLinesOf(identities.filter((host) => !brokenMasters.has(host.name)));
  const downServers = (facts.stats ?? []).filter(
    (row) => /^DOWN/.test(row.status) && healthyServerLines.some((entry) => isStatsRowOf(row, entry)),
  );
  const apiAddress = apiThroughBalancer(settings, facts);
  const refusals: Refusal[] = [];
  if (!facts.valid) {
    const text = `${name}: haproxy does not accept its own configuration ${facts.config.files.map(({ path }) => path).join(", ")} as it is now: ${facts.checkOutput}; repair it first`;
    refusals.push(new Refusal("haproxy-invalid", text, { about: name }));
  }
  const transient = downServers.map(
    (row) =>
      new Refusal(
        "server-down",
        `${name}: the server ${row.backend}/${row.server} of a master that stays is ${row.status}; repair it first`,
        { about: `${name} ${row.backend}/${row.server}` },
      ),
  );
  const binds = (undefinedIfRefused(() => bindsReachingHosts(facts.config, identities)) ?? []).filter(
    ({ port }) => port !== undefined,
  );
  if (!facts.listening || (!facts.through.ready && brokenMasters.size !== identities.length))
    transient.push(
      new Refusal("api-unreachable-via-balancer", describeNoResponse(name, facts, binds, apiAddress), { about: name }),
    );
  const notes = [
    ...standbyNotes(name, facts),
    ...disabledServerNotes(name, facts, entries),
    ...reloadNotes(name, facts),
  ];
  return { refusals, transient, notes };
}

function describeNoResponse(name: string, facts: BalancerFacts, binds: readonly Bind[], withApiDown: string): string {
  const answer = facts.listening ? `${facts.through.asked}: ${facts.through.seen}` : "nothing listens on that port";
  const hasOtherBind = binds.length > 0 && !binds.some((bind) => isBoundAt(bind, withApiDown));
  const bindsText = hasOtherBind || facts.api !== undefined ? `; it binds ${binds.map(describeBind).join(", ")}` : "";
  const summary = `${name}: the API does not answer through it at ${withApiDown} (${answer}${bindsText})`;
  if (facts.standbyFor !== undefined)
    return `${summary}: this host does not hold ${facts.standbyFor}; look at keepalived, and at the load balancer that should hold it`;
  const settingAdvice = `name where it does in openshift-masters:loadBalancers.${name}.api`;
  return hasOtherBind && facts.listening
    ? `${summary}: ${settingAdvice}, or repair it if it answers nowhere`
    : `${summary}: repair it first, or ${settingAdvice}`;
}

function standbyNotes(name: string, { standbyFor, stats }: BalancerFacts): string[] {
  if (standbyFor === undefined) return [];
  const verificationText =
    stats === undefined
      ? "without a stats socket that answers, it is only proved to run and listen"
      : "it is proved by its statistics";
  return [`${name} is the standby for ${standbyFor}, so the API cannot be asked through it: ${verificationText}`];
}

/** A reload puts servers that were disabled at runtime back into service, unless the file also marks them `disabled`. */
const disabledServerNotes = (
  name: string,
  { stats = [] }: BalancerFacts,
  entries: readonly ServerFileEntry[],
): string[] =>
  entries
    .filter((entry) => !entry.disabled && isInMaintenance(stats, entry))
    .map(
      (entry) =>
        `${name}: ${entry.server} of ${entry.section} was taken out of service at run time; a reload puts it back: mark it \`disabled\` in ${entry.file} if it is to stay out`,
    );

function* reloadNotes(name: string, facts: BalancerFacts): Generator<string> {
  // In haproxy 2.6, workers keep the sockets on reload without `expose-fd listeners`. Older versions are untested.
  const hasLine = (line: RegExp) => facts.config.files.some(({ text }) => line.test(text));
  const hasWorkers = facts.isMasterWorker || hasLine(/^\s*master-worker\b/m);
  const canWorkersKeepSockets = hasWorkers && /^(?:2\.(?:[6-9]|\d\d)|[3-9]|\d\d)\b/.test(facts.version);
  const keepsSockets = canWorkersKeepSockets || hasLine(/^\s*stats\s+socket\s.*\bexpose-fd\s+listeners\b/m);
  if (facts.stats === undefined && facts.standbyFor === undefined)
    yield `${name}: haproxy's statistics cannot be read (no stats socket that answers), so UP is proved by the API through it alone`;
  if (/^1\.[0-7]\b/.test(facts.version))
    yield `${name}: haproxy ${facts.version} cannot reload without dropping connections; some requests may fail`;
  else if (!keepsSockets)
    yield `${name}: a reload may drop connections, since no stats socket has \`expose-fd listeners\`, and haproxy ${facts.version} ${hasWorkers ? "is older than 2.6, from which on workers are known to hand the sockets over" : "runs without workers (-W, -Ws)"}`;
}

interface PoolAtRisk {
  readonly balancer: string;
  readonly section: string;
  readonly risk: string;
}

/** A pool that only one remaining master would serve. The pool is down while that master's API restarts. */
interface LoneServer extends PoolAtRisk {
  readonly name: string;
}

function loneServersIn(world: World, change: Change): LoneServer[] {
  // With a single master, every pool is down during its restart. The quorum check adds a note about that.
  if (
    hasNoOperations(change) ||
    hasOperation(change, "return") ||
    stayingMasters(change).length === 1 ||
    change.settings.restart === "later"
  )
    return [];
  return Object.entries(withAdoptedServers(world, change).balancers).flatMap(([balancer, facts]) => {
    if (!isReachable(facts)) return [];
    const leavingIdentities = leavingMasters(change).map((name) => identityAtBalancer(facts, name, change));
    return stayingMasters(change).flatMap((name) => {
      const node = identityAtBalancer(facts, name, change);
      const sections = undefinedIfRefused(() => sectionsServedOnlyBy(facts.config, node, leavingIdentities)) ?? [];
      return sections.map((section) => ({ balancer, name, section, risk: loneServerRisk(backendOf(section)) }));
    });
  });
}

/** Finds the pools in which all servers are leaving hosts. They may be left empty if `lone-server` is acknowledged. */
export const poolsLeftEmpty = (world: World, change: Change): PoolAtRisk[] =>
  Object.entries(withAdoptedServers(world, change).balancers).flatMap(([balancer, facts]) => {
    const settings = change.settings.loadBalancers[balancer];
    if (!isReachable(facts) || settings?.kind !== "haproxy") return [];
    const sections = undefinedIfRefused(() =>
      emptiableSections(facts.config, facts, settings, mergeLeavingNodes(change)),
    );
    return (sections ?? []).map((section) => ({ balancer, section, risk: loneServerRisk(backendOf(section)) }));
  });

/** Returns the change with every `lone-server` risk acknowledged, so that it does not hide problems from other checks. */
export const withLoneServersAccepted = (world: World, change: Change): Change => ({
  ...change,
  settings: {
    ...change.settings,
    acknowledge: [
      ...change.settings.acknowledge,
      ...[...loneServersIn(world, change), ...poolsLeftEmpty(world, change)].map(({ risk }) => risk),
    ],
  },
});

/** Refuses up front if a pool would have a single master. Otherwise the run would fail halfway, at the API restart. */
export const checkLoneServers: PreflightCheck = (world, change) => {
  const servers = loneServersIn(world, change);
  const isAccepted = ({ risk }: { readonly risk: string }) => change.settings.acknowledge.includes(risk);
  return {
    refusals: servers
      .filter((server) => !isAccepted(server))
      .map(
        ({ balancer, name, section, risk }) =>
          new Refusal(
            "server-line-needed",
            `${balancer}: ${name} would be the only master that serves ${section}, which answers nobody while its API restarts: add the line of another master there, or acknowledge \`${risk}\``,
            { about: `${balancer} ${name} ${section}`, risks: [risk] },
          ),
      ),
    notes: servers
      .filter(isAccepted)
      .map(({ balancer, name, section }) => `${balancer}: ${section} answers nobody while the API of ${name} restarts`),
  };
};

/** Refuses to leave a haproxy pool empty unless acknowledged. Unlike planning, this reports all such pools at once. */
export function checkEmptiedPools(pools: readonly PoolAtRisk[], change: Change): PreflightResult {
  return mergeCheckResults(
    [...groupBy(pools, ({ section }) => section)].map(([section, group]) => {
      const [{ risk }] = group;
      const place = `${group.map(({ balancer }) => balancer).join(", ")}: ${escapeControls(section)}`;
      if (change.settings.acknowledge.includes(risk))
        return { notes: [`${place} is left without a server, as acknowledged`] };
      const text = `${place} has only hosts that leave, and would have no server that takes traffic: add another server there first, or acknowledge \`${risk}\` if nobody needs it any more`;
      return { refusals: [new Refusal("pool-emptied", text, { about: section, risks: [risk] })] };
    }),
  );
}
