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
import { forgottenBalancerRisk } from "../engine/ledger/shared-balancers.ts";
import { hasOperation, leavingMasters, stayingMasters } from "../engine/model/change-hosts.ts";
import {
  type PreflightCheck,
  type PreflightResult,
  capitalizeReason,
  mergeCheckResults,
} from "../engine/model/check-result.ts";
import { everyRole, forRoles } from "../engine/model/nodes.ts";
import { hasNoOperations } from "../engine/model/planner.ts";
import { identityAtBalancer, isApiBalancer } from "../engine/model/pools.ts";
import type { Change, World } from "../engine/model/world.ts";
import type { HostIdentity } from "../formats/addresses.ts";
import { groupBy } from "../formats/collections.ts";
import { type Unreachable, adviceToReach, describeUnreachable, ifReachable, isReachable } from "../formats/facts.ts";
import { type Bind, bindsReachingHosts, describeBind, isBoundAt } from "../formats/haproxy/binds.ts";
import { apiLines } from "../formats/haproxy/edit.ts";
import { loneServerRisk } from "../formats/haproxy/refusals.ts";
import type { Explanation } from "../formats/text/explained-error.ts";
import { manualPathInProject } from "../formats/text/own-command.ts";
import { escapeControls } from "../formats/text/quote.ts";
import type { RefusalCode } from "../formats/text/refusal-codes.ts";
import { Refusal, undefinedIfRefused } from "../formats/text/refusal.ts";
import { mastersWithApiDown } from "./broken-hosts.ts";

/** haproxy's TCP check keeps such a master UP, so a request through a sound load balancer may fail. */
export const isFailingServer = (facts: World["hosts"][string]): boolean =>
  isReachable(facts) && !facts.readiness.ready && facts.listeners.some(({ port }) => port === facts.apiPort);

export const checkLoadBalancers = (world: World, change: Change): Partial<PreflightResult> => {
  const withApiDown = new Set(mastersWithApiDown(world, change));
  const hasFailingServer = Object.values(world.hosts).some(isFailingServer);
  const results = Object.entries(world.balancers).map(([name, facts]) => {
    const failure = refuseFailedBalancer(name, world, change);
    if (failure) return { refusals: [failure] };
    return isReachable(facts) ? checkLoadBalancer(name, facts, change, withApiDown, hasFailingServer) : {};
  });
  return mergeCheckResults([...results, { notes: commandPoolNotes(change) }]);
};

export function refuseFailedBalancer(name: string, world: World, change: Change): Refusal | undefined {
  const [facts, entry] = [world.balancers[name], change.settings.loadBalancers[name]];
  if (!isReachable(facts)) return facts && refuseUnreachableBalancer(name, facts, world, change);
  if (facts.active || entry?.kind !== "haproxy") return undefined;
  if (facts.unitFault !== undefined) {
    const summary = `The systemd unit ${entry.service}.service ${facts.unitFault} on the load balancer ${name}.`;
    const fix = `If haproxy runs as another unit, such as rh-haproxy18-haproxy, set \`service\` and \`config\` in \`openshift-masters:loadBalancers.${name}\`. Otherwise, install or unmask this unit, and start it.`;
    return new Refusal("balancer-stopped", { summary, fix }, { about: name });
  }
  const summary = `haproxy is not running on the load balancer ${name}.`;
  const fix = `Start the service ${entry.service} on ${name}, then try again.`;
  return new Refusal("balancer-stopped", { summary, fix }, { about: name });
}

/** A change can go on without a load balancer only if its clients, which include the kubelets, have another one. */
function refuseUnreachableBalancer(name: string, facts: Unreachable, world: World, change: Change): Refusal {
  const others = Object.entries(change.settings.loadBalancers)
    .filter(([other, { kind }]) => kind === "command" || ifReachable(world.balancers[other])?.active === true)
    .flatMap(([other]) => (isApiBalancer(other, world, change) ? other : []));
  const risk = forgottenBalancerRisk(name);
  const explanation = {
    summary: `The load balancer ${name} ${describeUnreachable(facts)}.`,
    details: capitalizeReason(facts.unreachable),
    fix: [
      `${adviceToReach(name, facts)}, or correct its entry in \`openshift-masters:loadBalancers\`.`,
      "To continue without it instead:",
      others.length > 0
        ? `- Make sure that its clients, including the nodes, reach the API through ${others.join(" or ")}.`
        : "- No other load balancer works, and the nodes need one to reach the API. Set up a new one, point the cluster's API name or virtual IP to it, and add its entry.",
      `- Delete the entry of ${name} from \`openshift-masters:loadBalancers\`. To retire a master, you will then be asked to accept the risk \`${risk}\`.`,
      `- Keep clients away from ${name} until its pools are updated. See ${manualPathInProject("docs/stopped-run.md#a-load-balancer-is-dead")}.`,
    ],
  };
  const remedies = ["repair", others.length > 0 ? "delete-balancer" : { do: "manual" as const }] as const;
  return new Refusal("balancer-unreachable", explanation, { about: name, remedies });
}

/** Checks `apiPort` of each load balancer of kind `command`. A wrong port would take all masters out of service. */
export const checkCommandPorts: PreflightCheck = ({ hosts }, change) => {
  const ports = new Set(stayingMasters(change).flatMap((name) => ifReachable(hosts[name])?.apiPort ?? []));
  const refusals = Object.entries(change.settings.loadBalancers).flatMap(([name, entry]) => {
    const [port] = ports;
    if (entry.kind !== "command" || port === undefined || ports.has(entry.apiPort)) return [];
    return new Refusal(
      "api-port-wrong",
      {
        summary: `The load balancer ${name} is configured with the wrong API port.`,
        details: `Its \`apiPort\` setting is ${entry.apiPort}, but the masters' API servers listen on port ${[...ports].join(" and ")}.`,
        fix: `Set \`apiPort: ${port}\` in \`openshift-masters:loadBalancers.${name}\`.`,
      },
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
            `Make sure that the load balancer ${name} has its own health check for the API servers. With \`kind: command\`, a master stays in the pool while its API server restarts.`,
        );

/** Checks one haproxy. DOWN servers of `brokenMasters` are not reported, since their API is known to be down. */
function checkLoadBalancer(
  name: string,
  facts: BalancerFacts,
  change: Change,
  brokenMasters: ReadonlySet<string>,
  hasFailingServer: boolean,
): Partial<PreflightResult> {
  const settings = change.settings.loadBalancers[name];
  if (settings?.kind !== "haproxy") return {};
  const { config, service } = settings;
  const refusal = (code: RefusalCode, explanation: Explanation) => ({
    refusals: [new Refusal(code, explanation, { about: name })],
  });
  if (!/(?:^|\/)haproxy$/.test(facts.program))
    return refusal("not-haproxy", {
      summary: `The service ${service} on the load balancer ${name} does not run haproxy directly.`,
      details: `The systemd unit runs ${escapeControls(facts.program)}. This program can only manage a haproxy that the unit runs directly.`,
      fix: [
        `If another unit runs haproxy directly, set \`service\` to that unit in \`openshift-masters:loadBalancers.${name}\`.`,
        `If haproxy runs in a container, use \`kind: command\` in that entry. You then provide the commands that add and remove a master. See ${manualPathInProject("docs/load-balancers.md#another-load-balancer")}.`,
      ],
    });
  if (facts.config.files.length === 0)
    return refusal("haproxy-config-unreadable", {
      summary: `Could not use the haproxy configuration on the load balancer ${name}.`,
      details: `Cause: ${facts.filesOutput}`,
      fix: [
        "Check the following, then try again:",
        `- \`config\` in \`openshift-masters:loadBalancers.${name}\` must be a file that haproxy loads. It is now ${config}.`,
        "- Every file that haproxy loads must be readable.",
        "- haproxy must load at most 64 files, of at most 4 MiB each.",
      ],
    });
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
    const explanation = {
      summary: `The current haproxy configuration on ${name} is invalid.`,
      details: `haproxy rejects ${facts.config.files.map(({ path }) => path).join(", ")}: ${facts.checkOutput}`,
      fix: "Fix the haproxy configuration, then try again.",
    };
    refusals.push(new Refusal("haproxy-invalid", explanation, { about: name }));
  }
  if (!isApiBalancer(name, { balancers: { [name]: facts } }, change))
    return { refusals, notes: [`The load balancer ${name} serves only nodes, so it gets no master and no API check.`] };
  const transient = downServers.map(
    (row) =>
      new Refusal(
        "server-down",
        {
          summary: `The load balancer ${name} reports a remaining master as DOWN.`,
          details: `The haproxy server ${row.backend}/${row.server} has the status ${row.status}.`,
          fix: `Check that ${name} can reach the API server of the master behind ${row.server}. Try again when haproxy shows ${row.server} as UP. If that master is still to be built, delete its server line and reload haproxy instead. The run adds the line when the master is ready.`,
        },
        { about: `${name} ${row.backend}/${row.server}` },
      ),
  );
  const binds = (undefinedIfRefused(() => bindsReachingHosts(facts.config, identities)) ?? []).filter(
    ({ port }) => port !== undefined,
  );
  if (!facts.listening || (!facts.through.ready && !hasFailingServer && brokenMasters.size !== identities.length))
    transient.push(
      new Refusal("api-unreachable-via-balancer", explainNoResponse(name, facts, binds, apiAddress), { about: name }),
    );
  // A reload puts servers that were disabled at runtime back into service, unless the file marks them `disabled`.
  const disabledNotes = entries
    .filter((entry) => !entry.disabled && isInMaintenance(facts.stats ?? [], entry))
    .map(
      (entry) =>
        `On ${name}, the server ${entry.server} in ${entry.section} was disabled at runtime only, so the next reload of haproxy enables it again. To keep the server disabled, add \`disabled\` to its line in ${entry.file}.`,
    );
  const notes = [...standbyNotes(name, facts), ...disabledNotes, ...reloadNotes(name, facts)];
  return { refusals, transient, notes };
}

function explainNoResponse(
  name: string,
  facts: BalancerFacts,
  binds: readonly Bind[],
  apiAddress: string,
): Explanation {
  const answer = facts.listening
    ? `The check of ${facts.through.asked} at ${apiAddress} failed: ${facts.through.seen}`
    : `This program looked for the API at ${apiAddress}, but nothing is listening there.`;
  const hasOtherBind = binds.length > 0 && !binds.some((bind) => isBoundAt(bind, apiAddress));
  const showsBinds = hasOtherBind || (facts.api !== undefined && binds.length > 0);
  const summary = `The API does not respond through the load balancer ${name}.`;
  const serverHint =
    "That answer comes from a master that haproxy counts as UP. Repair that master, or disable its server line.";
  const details = [
    answer,
    ...(showsBinds ? [`haproxy binds ${binds.map(describeBind).join(", ")}.`] : []),
    ...(facts.listening && facts.through.seen === "HTTP 500" ? [serverHint] : []),
  ];
  if (facts.standbyFor !== undefined)
    return {
      summary,
      details: [...details, `${name} does not currently hold the virtual IP ${facts.standbyFor}.`],
      fix: "Check keepalived, and check the load balancer that should hold this IP.",
    };
  const setting = `\`openshift-masters:loadBalancers.${name}.api\``;
  const fix =
    hasOtherBind && facts.listening
      ? `Set ${setting} to the host:port at which haproxy serves the API. If the API responds at none of the addresses that haproxy binds, repair the load balancer.`
      : `Repair the load balancer. If it serves the API at another address, set ${setting} to that host:port.`;
  return { summary, details, fix };
}

function standbyNotes(name: string, { standbyFor, stats }: BalancerFacts): string[] {
  if (standbyFor === undefined) return [];
  const verificationText =
    stats === undefined
      ? "haproxy's stats socket does not respond, so the run only verifies that haproxy is running and listening."
      : "The run checks haproxy's statistics instead.";
  return [
    `${name} is a standby load balancer that does not hold the virtual IP ${standbyFor}, so the API cannot be tested through ${name}. ${verificationText}`,
  ];
}

function* reloadNotes(name: string, facts: BalancerFacts): Generator<string> {
  // In haproxy 2.6, workers keep the sockets on reload without `expose-fd listeners`. Older versions are untested.
  const hasLine = (line: RegExp) => facts.config.files.some(({ text }) => line.test(text));
  const hasWorkers = facts.isMasterWorker || hasLine(/^\s*master-worker\b/m);
  const canWorkersKeepSockets = hasWorkers && /^(?:2\.(?:[6-9]|\d\d)|[3-9]|\d\d)\b/.test(facts.version);
  const keepsSockets = canWorkersKeepSockets || hasLine(/^\s*stats\s+socket\s.*\bexpose-fd\s+listeners\b/m);
  if (facts.stats === undefined && facts.standbyFor === undefined)
    yield `No haproxy stats socket responds on ${name}, so the run cannot see whether each server is UP. The run only verifies that the API responds through this load balancer.`;
  if (/^1\.[0-7]\b/.test(facts.version))
    yield `haproxy ${facts.version} on ${name} drops connections when it reloads, so some requests may fail.`;
  else if (!keepsSockets)
    yield `Reloading haproxy on ${name} may drop connections. To prevent that, add \`expose-fd listeners\` to its \`stats socket\` line. haproxy ${facts.version} may need this option because it ${hasWorkers ? "is older than 2.6" : "does not run in master-worker mode (-W or -Ws)"}.`;
}

interface PoolAtRisk {
  readonly balancer: string;
  readonly section: string;
  readonly risk: string;
}

/** Finds the pools that only one remaining master would serve. Each is down while that master's API restarts. */
function loneServersIn(world: World, change: Change): (PoolAtRisk & { readonly name: string })[] {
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
      emptiableSections(facts.config, facts, settings, forRoles(everyRole, change)),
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
            {
              summary: `${name} would be the only master in ${section} on ${balancer}.`,
              details: `This change restarts the API server of ${name}. During the restart, that haproxy backend could not serve any requests.`,
              fix: `Add a server line for another master to the backend. To accept the outage instead, acknowledge \`${risk}\`.`,
            },
            { about: `${balancer} ${name} ${section}`, risks: [risk] },
          ),
      ),
    notes: servers
      .filter(isAccepted)
      .map(
        ({ balancer, name, section }) =>
          `As you acknowledged, ${section} on ${balancer} cannot serve requests while the API server of ${name}, its only server, restarts.`,
      ),
  };
};

/** Refuses to leave a haproxy pool empty unless acknowledged. Unlike planning, this reports all such pools at once. */
export function checkEmptiedPools(pools: readonly PoolAtRisk[], change: Change): PreflightResult {
  return mergeCheckResults(
    [...groupBy(pools, ({ section }) => section)].map(([section, group]) => {
      const [{ risk }] = group;
      const place = `${escapeControls(section)} on ${group.map(({ balancer }) => balancer).join(", ")}`;
      if (change.settings.acknowledge.includes(risk))
        return { notes: [`This change leaves ${place} without a server, as you acknowledged.`] };
      const explanation = {
        summary: `This change would leave ${place} without a server.`,
        details:
          "All active servers of this haproxy backend are hosts being retired, so it could no longer serve any traffic.",
        fix: `Add another server to the backend first. If the backend is no longer needed, acknowledge \`${risk}\`.`,
      };
      return { refusals: [new Refusal("pool-emptied", explanation, { about: section, risks: [risk] })] };
    }),
  );
}
