/** The looks of a run at all hosts: what was seen a moment ago counts, until something was changed. */
import { resolve } from "node:path";
import { askAnsible } from "../ansible-inventory/look-ansible-check.ts";
import { defaultInventory } from "../ansible-inventory/look-default.ts";
import { askWorkTree, readKeptCopies } from "../ansible-inventory/look-git.ts";
import { missingMasters } from "../ansible-inventory/plan-return.ts";
import { archivedAuthorities } from "../archive/remote/archived-authority.ts";
import { freeBytesFor } from "../archive/remote/local-archive.ts";
import { withDeclaredNames, withSeenNames } from "../change/host-names.ts";
import type { LookAccess } from "../change/look-access.ts";
import { isLeftInCluster } from "../change/planner.ts";
import type { Change, ExtraFacts, LocalFacts, World } from "../change/world.ts";
import { surveyMembers } from "../etcd-membership/look.ts";
import { lookAtBudgets, lookAtVolumes } from "../node-drain/look.ts";
import { type ClusterFacts, clusterFacts } from "../openshift/cluster/facts.ts";
import { clusterProbe } from "../openshift/cluster/probe.ts";
import { askAtApiPort } from "../openshift/haproxy/api-ports.ts";
import { type BalancerFacts, balancerFacts } from "../openshift/haproxy/facts.ts";
import { balancerProbe, balancerProbeOptions } from "../openshift/haproxy/probe.ts";
import {
  type HostAddresses,
  type Unreachable,
  clockDifference,
  isReachable,
  typedEntries,
} from "../openshift/host/facts.ts";
import { largestFile } from "../openshift/host/framed-answers.ts";
import { identityOf, nodeNameOf, nodeNames } from "../openshift/host/identity.ts";
import { type ClusterHosts, addressesOf, allWithRole, withRole } from "../openshift/host/roles.ts";
import { type InventoryFacts, inventoryFacts, inventoryProbe } from "../openshift/inventory/facts.ts";
import type { InventoryTexts } from "../openshift/inventory/texts.ts";
import { type MasterFacts, type NodeFacts, masterFacts, nodeFacts } from "../openshift/master/facts.ts";
import { masterProbe, nodeProbe } from "../openshift/master/probe.ts";
import { lookAtUndeclared } from "../preflight/look.ts";
import { askHost } from "../remote/host/host.ts";
import { runConcurrently } from "../remote/machine/concurrently.ts";
import { expandHome } from "../remote/machine/home.ts";
import { thisMachine } from "../remote/machine/local-host.ts";
import { hostPatterns } from "../retirement-report/leftovers/words.ts";
import { lookForLeftovers } from "../retirement-report/look.ts";
import { messageOf } from "../text/refusal.ts";

/** Each adds its part of the world; never throws. */
const extras: Readonly<
  Record<ExtraFacts, (session: LookAccess, world: World, change: Change) => Promise<Partial<World>>>
> = {
  leftovers: lookForLeftovers,
  budgets: lookAtBudgets,
  volumes: lookAtVolumes,
  survey: surveyMembers,
  ansible: askAnsible,
  git: (_session, world, change) => askWorkTree(world, change),
  undeclared: lookAtUndeclared,
  // they are part of every look; whoever asks for them wants to know how they are now
  nodes: () => Promise.resolve({}),
};

/** Seconds that what was seen is still taken for true, as long as this process changed nothing. */
const freshness = 60;

/** Seconds that one host's answer serves several looks: resources that know different masters of before ask the same of it, often at the same moment. */
const hostFreshness = 30;

/** Seconds that it is of a node, where nobody asks for `nodes`: there may be hundreds, and only a step on a node changes what is asked of it. */
const nodeFreshness = 600;

/** Seconds that a host which is acknowledged as gone, and was, is not asked again: each try may take 10, and nothing is done on it. */
const goneFreshness = 300;

/** Nodes that are looked at at the same time. */
const nodesAtOnce = 20;

/** Of what was seen, what a step may change: nothing, what its own host shows, or everything. */
export type ChangedFacts = "nothing" | "host" | "everything";

/** What was put together from the answers of several hosts. */
const severalHosts = "";

export class CachedLooks {
  readonly #session: LookAccess;
  readonly #seen = new Map<string, { at: number; seen: Promise<object>; of: string }>();
  readonly #nodesSeen = new Map<string, { at: number; facts: NodeFacts | Unreachable }>();
  /** Hosts that are acknowledged as gone, and did not answer. */
  readonly #gone = new Map<string, { at: number; facts: Unreachable }>();
  /** What the last look read of the inventory: the next one does not parse the same texts again. */
  #texts: InventoryTexts | undefined;
  /** The last look at nodes. */
  #lookAtNodes: Promise<unknown> = Promise.resolve();

  constructor(session: LookAccess) {
    this.#session = session;
  }

  /**
   * Forgets what was seen: something is about to change, or has.
   * @param than seconds; what was asked for since then stays
   */
  forget(than = 0): void {
    for (const [key, { at }] of this.#seen) if (Date.now() - at >= than * 1000) this.#seen.delete(key);
  }

  /** A step on this host begins, or is over: what was seen before it is no longer so, as far as such a step may change it. */
  stepped(host: string, changes: ChangedFacts): void {
    if (changes === "nothing") return;
    this.#nodesSeen.delete(host);
    if (changes === "everything") this.forget();
    else for (const [key, { of }] of this.#seen) if (of === host || of === severalHosts) this.#seen.delete(key);
  }

  /**
   * Looks at every host the change is about. Never throws for a host: one that cannot be asked is `unreachable`.
   * @param begun leaving hosts that may be gone for good: visited only while something of them is left, so that a machine that was
   *   switched off costs nobody a time-out; otherwise they are taken out of the change
   * @param asks what is wanted besides
   */
  async at(
    change: Change,
    begun: ReadonlySet<string> = new Set(),
    asks: readonly ExtraFacts[] = [],
  ): Promise<{ world: World; change: Change }> {
    const key = JSON.stringify([change.stays, change.leaves, [...begun]]);
    const [seenBefore, nodes] = await Promise.all([
      this.#fresh(key, () => this.#observe(change, begun)),
      this.#nodes(asks.includes("nodes") ? freshness : nodeFreshness),
    ]);
    const first = { ...seenBefore, nodes };
    const named = withSeenNames(first, change);
    const left = Object.fromEntries(
      Object.entries(change.leaves).filter(
        ([name, host]) => begun.has(name) && isLeftInCluster(first, { ...named, leaves: { [name]: host } }),
      ),
    );
    const base = {
      ...first,
      ...(await this.#fresh(`${JSON.stringify(left)} ${key}`, () => this.#withLeft(change, first, left))),
    };
    const known = withSeenNames(base, change);
    const more = await Promise.all(
      asks.map((extra) => this.#fresh(`${extra} ${key}`, () => extras[extra](this.#session, base, known))),
    );
    const seen = Object.assign({ ...base }, ...more) as World;
    const leaves = Object.fromEntries(Object.entries(change.leaves).filter(([name]) => name in seen.hosts));
    return { world: seen, change: { ...known, leaves } };
  }

  /** What was seen a moment ago counts, until somebody forgets it. */
  #fresh<T extends object>(key: string, ask: () => Promise<T>, within = freshness, of = severalHosts): Promise<T> {
    const known = this.#seen.get(key);
    if (known !== undefined && Date.now() - known.at < within * 1000) return known.seen as Promise<T>;
    const seen = ask();
    const asked = { at: Date.now(), seen, of };
    this.#seen.set(key, asked);
    // what took long to ask is as new as its last answer
    void seen.then(
      () => (asked.at = Date.now()),
      () => undefined,
    );
    return seen;
  }

  async #observe(change: Change, begun: ReadonlySet<string>): Promise<Omit<World, "nodes">> {
    const now = Object.fromEntries(typedEntries(addressesOf(change.leaves)).filter(([name]) => !begun.has(name)));
    const [hosts, balancers, inventory, seen, local] = await Promise.all([
      this.hosts({ ...withRole(change.stays, "master", "etcd"), ...now }),
      this.#balancers(change),
      this.#inventory(change),
      this.#cluster(change),
      this.#local(),
    ]);
    const known = withSeenNames({ hosts, cluster: seen }, change);
    const isNew = Object.keys(now).some((name) => nodeNameOf(name, known) !== nodeNameOf(name, change));
    // its pods are listed by the name of its Node
    const cluster = withDeclaredNames(isNew ? await this.#cluster(known) : seen, known);
    return { hosts, balancers, inventory, cluster, local };
  }

  /** With those whose retirement was begun earlier and of whom something is left. */
  async #withLeft(change: Change, { hosts }: World, left: ClusterHosts): Promise<Pick<World, "hosts" | "archives">> {
    const all = Object.keys(left).length === 0 ? hosts : { ...hosts, ...(await this.hosts(addressesOf(left))) };
    return { hosts: all, archives: await this.#archives(change, all) };
  }

  /** Of those that leave and cannot be asked: what was saved of their certificate authorities. */
  async #archives(change: Change, hosts: World["hosts"]): Promise<NonNullable<World["archives"]>> {
    const gone = Object.keys(change.leaves).filter((name) => name in hosts && !isReachable(hosts[name]));
    return Object.fromEntries(
      await Promise.all(
        gone.map(async (name) => [name, await archivedAuthorities(this.#session.archive, name)] as const),
      ),
    );
  }

  #probe<T>(name: string, address: string, script: string, read: (stdout: string) => T): Promise<T | Unreachable> {
    const asked = { what: "asking for the state of things", deadline: 60, limit: 8 * largestFile };
    return askHost(this.#session.host(name, address), script, asked, read);
  }

  async #all<H, T>(
    hosts: Readonly<Record<string, H>>,
    ask: (name: string, host: H) => Promise<T>,
  ): Promise<Record<string, T>> {
    return Object.fromEntries(
      await Promise.all(Object.entries(hosts).map(async ([name, host]) => [name, await ask(name, host)] as const)),
    );
  }

  /** Looks at masters and hosts of etcd; at one that is acknowledged as gone, and was, not for a while. */
  hosts(hosts: HostAddresses): Promise<Record<string, MasterFacts | Unreachable>> {
    return this.#all(hosts, (name, address) =>
      this.#fresh(`master ${name} ${address}`, () => this.#master(name, address), hostFreshness, name),
    );
  }

  async #master(name: string, address: string): Promise<MasterFacts | Unreachable> {
    const { directory } = this.#session.settings.backup;
    const asked = Date.now();
    const dead = this.#gone.get(name);
    if (dead !== undefined && asked - dead.at < goneFreshness * 1000) return dead.facts;
    const facts = await this.#probe(name, address, masterProbe({ address, backupDirectory: directory }), masterFacts);
    if (!isReachable(facts) && this.#session.settings.acknowledge.includes(`host-gone:${name}`))
      this.#gone.set(name, { at: Date.now(), facts });
    const ahead = isReachable(facts) ? clockDifference(facts.identity.time, asked, Date.now()) : undefined;
    return isReachable(facts) && ahead ? { ...facts, identity: { ...facts.identity, ahead } } : facts;
  }

  #balancers(change: Change): Promise<Record<string, BalancerFacts | Unreachable>> {
    const haproxies = Object.entries(this.#session.settings.loadBalancers).flatMap(([name, entry]) =>
      entry.kind === "haproxy" ? [[name, entry] as const] : [],
    );
    return this.#all(Object.fromEntries(haproxies), (name, entry) =>
      askAtApiPort(entry, change, (api) => {
        const script = balancerProbe(balancerProbeOptions(entry, change, api));
        const ask = () =>
          this.#probe(name, entry.address, script, (stdout) => balancerFacts(stdout, entry.config, api));
        return this.#fresh(`${name} ${script}`, ask, hostFreshness, name);
      }),
    );
  }

  /** One look after the other: the next finds what the one before has seen. */
  #nodes(within: number): Promise<World["nodes"]> {
    const looked = this.#lookAtNodes.then(() => this.#askNodes(within));
    this.#lookAtNodes = looked;
    return looked;
  }

  /** @param within seconds; what was seen since then is not asked again */
  async #askNodes(within: number): Promise<World["nodes"]> {
    const since = Date.now() - within * 1000;
    const hosts = Object.entries(this.#session.settings.nodes);
    const old = hosts.filter(([name]) => (this.#nodesSeen.get(name)?.at ?? -Infinity) <= since);
    await runConcurrently(old, nodesAtOnce, async ([name, { address }]) => {
      const at = Date.now();
      this.#nodesSeen.set(name, { at, facts: await this.#probe(name, address, nodeProbe(), nodeFacts) });
    });
    return Object.fromEntries(
      hosts.map(([name]) => [name, this.#nodesSeen.get(name)?.facts ?? { unreachable: "it was not looked at" }]),
    );
  }

  async #local(): Promise<LocalFacts> {
    const keyFlaw = await this.#session.encryption().then(() => undefined, messageOf);
    return { keyFlaw, freeForArchive: await freeBytesFor(this.#session.archive) };
  }

  #inventory(change: Change): Promise<InventoryFacts | Unreachable> {
    const { host = thisMachine.name } = this.#session.settings.inventory;
    return this.#fresh(`inventory ${hostsAsKey(change)}`, () => this.#askInventory(change), hostFreshness, host);
  }

  async #askInventory(change: Change): Promise<InventoryFacts | Unreachable> {
    const { path, host, address } = this.#session.settings.inventory;
    const found = path === undefined ? orUnreachable(defaultInventory) : { path };
    if ("unreachable" in found) return found;
    const there = host === undefined ? resolve(expandHome(found.path)) : found.path;
    const machine = host === undefined ? thisMachine : this.#session.host(host, address ?? host);
    const asked = { what: "reading the inventory", deadline: 60, limit: 8 * largestFile };
    const words = Object.keys(change.leaves).map(
      (name) => hostPatterns(name, identityOf(name, change).addresses, allWithRole(change, "master")).whole,
    );
    const facts = await askHost(machine, inventoryProbe(there, words.join("|")), asked, (stdout) =>
      inventoryFacts(stdout, there, this.#texts),
    );
    if ("unreachable" in facts) return facts;
    this.#texts = facts.texts;
    const seen = missingMasters(facts, change).length > 0 ? await readKeptCopies(machine, facts) : facts;
    return { ...seen, ...("through" in found && { through: found.through }) };
  }

  #cluster(change: Change): Promise<ClusterFacts | Unreachable> {
    return this.#fresh(`cluster ${hostsAsKey(change)}`, () => this.#askCluster(change), hostFreshness, "the cluster");
  }

  /** On the first master that stays and can answer. */
  async #askCluster(change: Change): Promise<ClusterFacts | Unreachable> {
    let last: ClusterFacts | Unreachable = { unreachable: "no master to ask" };
    const leaving = Object.keys(change.leaves);
    const probe = clusterProbe(leaving, nodeNames(leaving, change));
    for (const [name, address] of Object.entries(withRole(change.stays, "master"))) {
      last = await this.#probe(name, address, probe, clusterFacts);
      if (isReachable(last) && last.unknown.length === 0) return last;
    }
    return last;
  }
}

const hostsAsKey = ({ stays, leaves, called }: Change): string => JSON.stringify([stays, leaves, called]);

function orUnreachable<T extends object>(ask: () => T): T | Unreachable {
  try {
    return ask();
  } catch (error) {
    return { unreachable: messageOf(error) };
  }
}
