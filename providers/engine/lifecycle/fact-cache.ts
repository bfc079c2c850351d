/** Collects the facts of all hosts, and caches them until they expire or a step invalidates them. */
import type { BalancerFacts } from "../../cluster/haproxy/facts.ts";
import { clockDifference } from "../../cluster/host/facts.ts";
import { hostPatterns } from "../../cluster/host/patterns.ts";
import { locateInventory } from "../../cluster/inventory/collect.ts";
import type { InventoryFacts } from "../../cluster/inventory/facts.ts";
import type { SearchTarget } from "../../cluster/leftovers/host-files.ts";
import type { MasterFacts, NodeFacts } from "../../cluster/master/facts.ts";
import { filterKeys, mapValuesAsync } from "../../formats/collections.ts";
import { type HostAddresses, type Unreachable, isReachable, orUnreachable } from "../../formats/facts.ts";
import type { InventoryTexts } from "../../formats/inventory/texts.ts";
import { addressesOf } from "../../formats/roles.ts";
import { type HaproxySettings, haproxiesIn } from "../../formats/settings.ts";
import type { RemoteHost } from "../../remote/host/host.ts";
import { runConcurrently } from "../../remote/machine/concurrently.ts";
import { localRunner } from "../../remote/machine/local-host.ts";
import { probeBalancerApi } from "../model/api-ports.ts";
import { withLeaving } from "../model/change-edits.ts";
import {
  aliasesByHost,
  allWithRole,
  fullyLeavingHosts,
  leavingAs,
  leavingHosts,
  leavingNodes,
  rejoiningMasters,
  returningHosts,
  returningMasters,
  stayingAs,
  stayingHosts,
} from "../model/change-hosts.ts";
import { withObservedReuse, withoutForeignMachines } from "../model/foreign-machines.ts";
import { withDeclaredNames, withObservedNames } from "../model/host-names.ts";
import { identityOf, nodeNameOf, nodeNamesByHost } from "../model/identity.ts";
import { missingMasters } from "../model/inventory.ts";
import { everyRole, forRoles } from "../model/nodes.ts";
import { hasNoOperations, noHostEverLeft, noHostLeaves, usesFlannel } from "../model/planner.ts";
import { balancerProbeOptions } from "../model/pools.ts";
import { type ResourcePlans, isStillReferenced } from "../model/resource-plans.ts";
import { leavingPatterns } from "../model/search-patterns.ts";
import {
  type Change,
  type CollectFacts,
  type ExtraFacts,
  type KnownIdentities,
  type Observation,
  type World,
  memberDownRisk,
} from "../model/world.ts";
import { queryThroughMasters } from "./cluster-query.ts";
import { type FactCollectors, type FactSource, maxParallelProbes } from "./fact-access.ts";
import type { Probes } from "./probes.ts";

const cacheSeconds = 60;

/** Facts about nodes are cached longer, because there may be hundreds and only a step on a node changes them. */
const nodeCacheSeconds = 600;

/** How long a host that is acknowledged as gone or down is not tried again, because each attempt may take 10 s. */
const goneHostCacheSeconds = 300;

/** The cached facts that a step invalidates. `members` means all masters and etcd hosts. */
export type ChangedFacts = "nothing" | keyof typeof invalidatedOrigins;

/** Where cached facts came from. `several` means from several hosts, or computed from other facts. */
interface FactOrigin {
  readonly of: "member" | "balancer" | "inventory" | "cluster" | "several";
  readonly host?: string;
}

const clusterOrigin: FactOrigin = { of: "cluster" };
const mixedOrigin: FactOrigin = { of: "several" };
const apiOnlyFacts: readonly ExtraFacts[] = ["budgets", "storage", "egress", "sdn", "room"];

/** Maps what a step changes to the origins of the cached facts to drop. The origin `several` is always dropped. */
const invalidatedOrigins = {
  host: ["step's host"],
  cluster: ["cluster"],
  "host and cluster": ["step's host", "cluster"],
  "host, cluster and balancers": ["step's host", "cluster", "balancer"],
  members: ["member"],
  everything: ["member", "balancer", "inventory", "cluster"],
} satisfies Record<string, (FactOrigin["of"] | "step's host")[]>;

const isInvalidatedBy = (origins: readonly string[], stepHost: string, { of, host }: FactOrigin): boolean =>
  of === "several" || origins.includes(of) || (origins.includes("step's host") && host === stepHost);

export class FactCache {
  readonly #session: FactSource;
  readonly #collectors: FactCollectors;
  readonly #plans: ResourcePlans;
  readonly #entries = new Map<string, { at: number; result: Promise<unknown>; source: FactOrigin }>();
  readonly #nodeEntries = new Map<string, { at: number; facts: NodeFacts | Unreachable }>();
  readonly #goneHostEntries = new Map<string, { at: number; facts: Unreachable }>();
  /** The inventory files as last read, kept so that unchanged files are not parsed again. */
  #inventoryTexts: InventoryTexts | undefined;
  #nodeQueue: Promise<unknown> = Promise.resolve();
  #invalidationCount = 0;

  constructor(session: FactSource, collectors: FactCollectors, plans: ResourcePlans) {
    this.#plans = plans;
    this.#session = session;
    this.#collectors = collectors;
  }

  get #probes(): Probes {
    return this.#session.driver.probes;
  }

  #now(): number {
    return this.#session.driver.clock.now();
  }

  forget(changes: ChangedFacts = "everything", host = ""): void {
    if (changes === "nothing") return;
    this.#invalidationCount += 1;
    this.#nodeEntries.delete(host);
    for (const [key, { source }] of this.#entries)
      if (isInvalidatedBy(invalidatedOrigins[changes], host, source)) this.#entries.delete(key);
  }

  /**
   * Collects the facts of every host in the change. A host that cannot be queried is reported as `unreachable`.
   * @param halfRetired hosts whose retirement began in an earlier run. They may be off, so to avoid a timeout they are
   * queried only if the cluster still refers to them. Otherwise they are removed from the change.
   * @param knownIds if given, a leaving host counts as unreachable when a different machine has its address
   */
  async at(
    change: Change,
    halfRetired: ReadonlySet<string> = new Set(),
    extras: readonly ExtraFacts[] = [],
    knownIds?: KnownIdentities,
  ): Promise<Observation> {
    const key = `${hostsCacheKey(change, {})} ${[...halfRetired].join()}`;
    const countAtStart = this.#invalidationCount;
    // If a parallel step finishes meanwhile, results derived from these facts are outdated and must not be cached.
    const cacheIfFresh = <T>(name: string, compute: () => Promise<T>, source?: FactOrigin): Promise<T> =>
      countAtStart === this.#invalidationCount ? this.#cached(`${name} ${key}`, compute, source) : compute();
    const pendingFacts = this.#cached(key, () => this.#collectBaseFacts(change, halfRetired));
    const [observedFacts, nodes] = await Promise.all([pendingFacts, this.#nodesIfNeeded(change, extras, pendingFacts)]);
    const initialWorld = { ...observedFacts, nodes };
    const namedChange = withObservedNames(initialWorld, change);
    const referenced = filterKeys(
      leavingHosts(change),
      (name, host) =>
        halfRetired.has(name) &&
        isStillReferenced(initialWorld, withLeaving(namedChange, { [name]: host }), this.#plans),
    );
    const answered = {
      ...initialWorld,
      hosts: { ...initialWorld.hosts, ...(await this.hosts(addressesOf(referenced))) },
    };
    const named = withObservedNames(answered, change);
    const { hosts } = knownIds === undefined ? answered : withoutForeignMachines(answered, named, knownIds);
    const known = knownIds === undefined ? named : withObservedReuse({ ...answered, hosts }, named);
    const goneHosts = filterKeys(leavingHosts(change), (name) => name in hosts && !isReachable(hosts[name]));
    const unreachableNames = Object.keys(hosts)
      .filter((name) => !isReachable(hosts[name]))
      .join();
    const archives = await cacheIfFresh(`archives ${unreachableNames}`, () =>
      mapValuesAsync(goneHosts, async ({ roles }, name) => {
        if (roles.includes("master") || roles.includes("etcd"))
          for (const problem of await this.#probes.fetchArchives(this.#session, name))
            this.#session.pages.log.warn(
              `The newest archive of ${name} may be off-site, but could not be fetched. ${problem}`,
            );
        return this.#probes.archivedCas(this.#session, name);
      }),
    );
    const baseWorld = { ...answered, hosts, archives };
    const collect: CollectFacts = (extra) =>
      cacheIfFresh(
        `${extra} ${unreachableNames}`,
        () => this.#collectors[extra](this.#session, baseWorld, forRoles(everyRole, known), collect),
        apiOnlyFacts.includes(extra) ? clusterOrigin : mixedOrigin,
      );
    const extraResults = await Promise.all(extras.map(collect));
    const world = Object.assign({ ...baseWorld }, ...extraResults) as World;
    const hostsToRemove = filterKeys(
      leavingHosts(change),
      (name, { roles }) => name in world.hosts || roles.length === 0,
    );
    return { world, change: withLeaving(known, hostsToRemove) };
  }

  /** Caches an answer until a step invalidates it. */
  once<T extends object>(key: string, query: () => Promise<T>): Promise<T> {
    return this.#cached(`once ${key}`, query, mixedOrigin, Infinity);
  }

  #cached<T>(key: string, query: () => Promise<T>, source = mixedOrigin, seconds = cacheSeconds): Promise<T> {
    const known = this.#entries.get(key);
    if (known !== undefined && this.#now() - known.at < seconds * 1000) return known.result as Promise<T>;
    const result = query();
    const entry = { at: this.#now(), result, source };
    this.#entries.set(key, entry);
    // A cache entry's age is counted from when the query finished, not from when it started.
    void result.then(
      () => (entry.at = this.#now()),
      () => undefined,
    );
    return result;
  }

  async #collectBaseFacts(change: Change, halfRetired: ReadonlySet<string>): Promise<Omit<World, "nodes">> {
    const leavingNow = filterKeys(leavingAs(change, "master", "etcd"), (name) => !halfRetired.has(name));
    const changeWithNodes = forRoles(everyRole, change);
    const nodes = addressesOf(leavingNodes(change));
    const staying = stayingAs(change, "master", "etcd");
    const pendingHosts = this.hosts({ ...staying, ...returningMasters(change), ...leavingNow, ...nodes });
    const [hosts, balancers, inventory, initialCluster, local] = await Promise.all([
      pendingHosts,
      mapValuesAsync(haproxiesIn(this.#session.settings), (entry, name) => this.balancer(name, entry, change)),
      this.#cachedInventory(changeWithNodes),
      this.#cluster(change, pendingHosts),
      this.#probes.local(this.#session),
    ]);
    const known = withObservedNames({ hosts, cluster: initialCluster }, change);
    const hasNewNodeName = Object.keys(leavingNow).some((name) => nodeNameOf(name, known) !== nodeNameOf(name, change));
    // Pods are listed by Node name, so the query is repeated if a leaving host's Node has a different name.
    const cluster = withDeclaredNames(
      hasNewNodeName ? await this.#cluster(known, pendingHosts) : initialCluster,
      known,
    );
    return { hosts, balancers, inventory, cluster, local };
  }

  /** Collects the facts of masters, etcd hosts and leaving nodes. */
  hosts(hosts: HostAddresses): Promise<Record<string, MasterFacts | Unreachable>> {
    return mapValuesAsync(hosts, (address, name) =>
      this.#cached(`master ${name} ${address}`, () => this.#master(name, address), { of: "member", host: name }),
    );
  }

  async #master(name: string, address: string): Promise<MasterFacts | Unreachable> {
    const { directory } = this.#session.settings.backup;
    const queriedAt = this.#now();
    const cachedFailure = this.#goneHostEntries.get(name);
    if (cachedFailure !== undefined && queriedAt - cachedFailure.at < goneHostCacheSeconds * 1000)
      return cachedFailure.facts;
    const facts = await this.#probes.master(this.#session.host(name, address), directory);
    const { acknowledge } = this.#session.settings;
    if (!isReachable(facts) && [`host-gone:${name}`, memberDownRisk(name)].some((risk) => acknowledge.includes(risk)))
      this.#goneHostEntries.set(name, { at: this.#now(), facts });
    const clockOffset = isReachable(facts) ? clockDifference(facts.identity.time, queriedAt, this.#now()) : undefined;
    return isReachable(facts) && clockOffset ? { ...facts, identity: { ...facts.identity, clockOffset } } : facts;
  }

  balancer(name: string, entry: HaproxySettings, change: Change): Promise<BalancerFacts | Unreachable> {
    return probeBalancerApi(entry, change, (api) => {
      const probe = balancerProbeOptions(entry, change, api);
      const query = () => this.#probes.balancer(this.#session.host(name, entry.address), probe, api);
      return this.#cached(`${name} ${JSON.stringify(probe)}`, query, { of: "balancer", host: name });
    });
  }

  /** Nodes may be many, so they are probed only on request, while hosts change, or if flanneld may need a restart. */
  async #nodesIfNeeded(
    change: Change,
    extras: readonly ExtraFacts[],
    pendingFacts: Promise<Omit<World, "nodes">>,
  ): Promise<World["nodes"]> {
    const needsNodes =
      extras.includes("allNodes") ||
      extras.includes("undeclared") ||
      !hasNoOperations(change) ||
      (!noHostEverLeft(change) && usesFlannel(await pendingFacts));
    if (!needsNodes) return {};
    // The probe also searches each node for references to the leaving hosts, so it needs those hosts' aliases.
    const world = noHostLeaves(change) ? undefined : { ...(await pendingFacts), nodes: {} };
    const targets = world ? leavingPatterns(world, forRoles(everyRole, withObservedNames(world, change))) : [];
    return this.#queueNodeProbe(extras.includes("nodes") ? cacheSeconds : nodeCacheSeconds, targets);
  }

  /** Probes the nodes. Calls are queued, so that each call can reuse the facts that the previous one cached. */
  #queueNodeProbe(maxAgeSeconds: number, targets: readonly SearchTarget[]): Promise<World["nodes"]> {
    const queuedProbe = this.#nodeQueue.then(() => this.#probeNodes(maxAgeSeconds, targets));
    this.#nodeQueue = queuedProbe;
    return queuedProbe;
  }

  async #probeNodes(maxAgeSeconds: number, targets: readonly SearchTarget[]): Promise<World["nodes"]> {
    const expiryTime = this.#now() - maxAgeSeconds * 1000;
    const hosts = Object.entries(this.#session.settings.nodes);
    const expiredNodes = hosts.filter(([name]) => (this.#nodeEntries.get(name)?.at ?? -Infinity) <= expiryTime);
    await runConcurrently(expiredNodes, maxParallelProbes, async ([name, { address }]) => {
      const at = this.#now();
      const host = this.#session.host(name, address);
      const facts = await (targets.length === 0 ? this.#probes.node(host) : this.#probes.searchNode(host, targets));
      this.#nodeEntries.set(name, { at, facts });
    });
    const outdated = {
      unreachable:
        "this run got no result from its check of the host. Report a bug if the next run shows this message too",
    };
    return Object.fromEntries(hosts.map(([name]) => [name, this.#nodeEntries.get(name)?.facts ?? outdated]));
  }

  #cachedInventory(change: Change): Promise<InventoryFacts | Unreachable> {
    const { host = localRunner.name } = this.#session.settings.inventory;
    return this.#cached(`inventory ${hostsCacheKey(change)}`, () => this.#probeInventory(change), {
      of: "inventory",
      host,
    });
  }

  async #probeInventory(change: Change): Promise<InventoryFacts | Unreachable> {
    const location = orUnreachable(() => locateInventory(this.#session));
    if ("unreachable" in location) return location;
    const { machine, path, through } = location;
    const patterns = [...fullyLeavingHosts(change), ...Object.keys(returningMasters(change))].map(
      (name) => hostPatterns(name, identityOf(name, change).addresses, allWithRole(change, "master")).whole,
    );
    const facts = await this.#probes.inventory(machine, path, patterns.join("|"), this.#inventoryTexts);
    if ("unreachable" in facts) return facts;
    this.#inventoryTexts = facts.texts;
    const fullFacts =
      missingMasters(facts, change).length > 0 ? await this.#probes.inventoryCopies(machine, facts) : facts;
    return { ...fullFacts, ...(through !== undefined && { through }) };
  }

  #cluster(change: Change, pendingHosts: Promise<World["hosts"]>): Promise<World["cluster"]> {
    const leavingNames = Object.keys(leavingAs(forRoles(everyRole, change), "node"));
    const nodeNames = JSON.stringify(nodeNamesByHost(leavingNames, change));
    const cached =
      <T>(key: string, probe: (host: RemoteHost) => Promise<T>) =>
      (name: string, address: string): Promise<T> =>
        this.#cached(`${key} through ${name}`, () => probe(this.#session.host(name, address)), clusterOrigin);
    return queryThroughMasters(change, pendingHosts, {
      query: cached(`cluster ${nodeNames}`, (host) => this.#probes.cluster(host, leavingNames, change)),
      tryRead: cached("read", (host) => this.#probes.apiRead(host)),
    });
  }
}

const hostSelectors = [stayingHosts, leavingHosts, rejoiningMasters, returningHosts, leavingNodes];
const hostsCacheKey = (change: Change, aliases = aliasesByHost(change)): string =>
  JSON.stringify([aliases, ...hostSelectors.map((select) => select(change))]);
