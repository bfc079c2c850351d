/** Checks the retired hosts again, and searches the declared hosts and the cluster for references to them. */
import { credentialsOf } from "../../cluster/credentials/table.ts";
import { changeOf, withoutOpenOperations } from "../../engine/ledger/change.ts";
import { closeFinishedOperations } from "../../engine/ledger/finished-operations.ts";
import { type Ledger, type Removal, fieldOf } from "../../engine/ledger/ledger.ts";
import type { Session } from "../../engine/lifecycle/session.ts";
import { withLogIns } from "../../engine/model/change-edits.ts";
import { loginsOf, stayingHosts } from "../../engine/model/change-hosts.ts";
import { withObservedNames } from "../../engine/model/host-names.ts";
import { describeMachineChange } from "../../engine/model/identity.ts";
import { mastersAwaitingRestart } from "../../engine/model/restart-reasons.ts";
import type { Change, World } from "../../engine/model/world.ts";
import { type RetirementRecord, credentialsToHandle } from "../../engine/pages/follow-up.ts";
import { inChunks, ownValue } from "../../formats/collections.ts";
import { isReachable } from "../../formats/facts.ts";
import { addressesOf } from "../../formats/roles.ts";
import { undefinedIfRefused } from "../../formats/text/refusal.ts";
import { runConcurrently } from "../../remote/machine/concurrently.ts";
import { collectStorage } from "../dependents/collect.ts";
import { findStoredData } from "../dependents/data.ts";
import { findReasonNotToDestroy, retiredAs } from "../destroying-credentials.ts";
import { collectCleanupFacts } from "../hosts-file/collect.ts";
import { findClusterUse, findCleanupBlocker } from "../hosts-file/due.ts";
import { classifyHostsEntries } from "../hosts-file/verdicts.ts";
import { searchForLeftovers } from "../leftovers/collect.ts";
import { leftoverFindings } from "../leftovers/findings.ts";
import { unsearchedPlaces } from "../leftovers/format.ts";
import type { FollowUpFacts, FormerHost, FormerHostState, ReferenceSearch } from "./facts.ts";
import { changeRetiring, knownMachineIn, retiringOperations, stateInCluster } from "./former-hosts.ts";

export interface StoredRetirements {
  readonly ledger: Ledger;
  /** The report that was saved when each host was retired. */
  readonly reports: Readonly<Record<string, RetirementRecord>>;
}

const maxConcurrentHosts = 20;

/** The search command includes the name of every retired host, and a command line is limited to 128 KiB. */
const hostsPerSearch = 100;

interface CheckContext extends StoredRetirements {
  readonly session: Session;
  readonly world: World;
  /** The configured hosts as a `Change` in which no host leaves or returns. */
  readonly atRest: Change;
}

/** Checks the retired hosts in `names`. It changes nothing, and does not throw if a host fails. */
export async function collectFollowUp(
  session: Session,
  stored: StoredRetirements,
  names: readonly string[],
): Promise<FollowUpFacts> {
  if (names.length === 0) return { hosts: [], searches: [], awaitingRestart: [] };
  const basis = session.chain.basis(session.settings);
  const retiring = changeRetiring(names, stored.ledger, basis);
  // Retired hosts are no longer in the configuration, so add their stored SSH settings to the change.
  const wanted = withLogIns(changeOf(withoutOpenOperations(stored.ledger), basis), loginsOf(retiring));
  const { world: observed, change: atRest } = await session.collectFacts(wanted, undefined, ["allNodes"]);
  const ledger = closeFinishedOperations(stored.ledger, observed, atRest);
  const change = withObservedNames(observed, retiring);
  const world = { ...observed, ...(await collectStorage(session, observed, change, () => Promise.resolve({}))) };
  const check = { session, world, atRest, ledger, reports: stored.reports };
  const retirements = Object.entries(retiringOperations(ledger)).filter(([name]) => names.includes(name));
  const hosts = await runConcurrently(retirements, maxConcurrentHosts, ([name, removal]) =>
    checkFormerHost(name, removal, check, change),
  );
  const searched = hosts.filter(({ state }) => !["unfinished", "rejoined", "reused"].includes(state.is));
  const searches: ReferenceSearch[] = [];
  for (const chunk of inChunks(searched, hostsPerSearch)) searches.push(await searchReferences(chunk, check));
  return { hosts, searches, awaitingRestart: undefinedIfRefused(() => mastersAwaitingRestart(observed, atRest)) ?? [] };
}

async function checkFormerHost(
  name: string,
  removal: Removal,
  check: CheckContext,
  change: Change,
): Promise<FormerHost> {
  const { world, atRest, ledger } = check;
  const inCluster = stateInCluster(name, { removal, machine: knownMachineIn(ledger.hosts[name]) }, world, change);
  const keepsRole = name in stayingHosts(change) || findClusterUse(name, world, atRest, change) !== undefined;
  const data = inCluster !== undefined || keepsRole ? [] : findStoredData(name, world, change).found;
  return {
    name,
    as: retiredAs(name, change),
    removal,
    state: inCluster ?? (await probeFormerHost(name, removal, check, change)),
    keepsRole,
    data: data.map(({ relation }) => relation),
  };
}

async function probeFormerHost(
  name: string,
  { address }: Removal,
  check: CheckContext,
  change: Change,
): Promise<FormerHostState> {
  const { session, world, ledger, reports } = check;
  const { probes } = session.driver;
  const host = session.host(name, address);
  const probed = await probes.machine(host);
  if ("hasOtherHostKey" in probed) return { is: "replaced", why: "its host key has changed" };
  if (!isReachable(probed)) {
    const last = ownValue(reports, name);
    const isExpected = session.settings.acknowledge.includes(`host-gone:${name}`) || last?.reachable === false;
    const wasClean = last !== undefined && last.seen === undefined && credentialsToHandle(last).length === 0;
    return isExpected || wasClean ? { is: "off" } : { is: "unchecked", why: probed.unreachable };
  }
  const machine = knownMachineIn(ledger.hosts[name]);
  if (machine !== undefined && probed.machineId !== machine)
    return { is: "replaced", why: describeMachineChange(probed.machineId, machine) ?? "it has no machine id" };
  const as = retiredAs(name, change);
  const credentials = await probes.credentials(host, credentialsOf(name, session.settings.backup.directory, as));
  if (!isReachable(credentials)) return { is: "unchecked", why: credentials.unreachable };
  if (as !== "master" || !credentials.found.some(({ handling }) => handling === "destroy"))
    return { is: "checked", credentials };
  const hosts = { ...world.hosts, ...(await session.hosts({ [name]: address })) };
  // If no machine id was ever stored for the host, only its SSH host key confirms its identity.
  const known = { ...fieldOf(ledger, "identity"), [name]: { machine: probed.machineId } };
  const objection = findReasonNotToDestroy(name, { world: { ...world, hosts }, change, known, here: "" });
  return { is: "checked", credentials, ...(objection !== undefined && { objection }) };
}

async function searchReferences(hosts: readonly FormerHost[], check: CheckContext): Promise<ReferenceSearch> {
  const { session, atRest, ledger } = check;
  const names = hosts.map(({ name }) => name);
  const change = withObservedNames(check.world, changeRetiring(names, ledger, { ...atRest, removals: [] }));
  const notVisited = Object.fromEntries(names.map((name) => [name, { unreachable: "it is retired" }]));
  const declared = addressesOf(stayingHosts(change));
  const base: World = { ...check.world, hosts: { ...notVisited, ...check.world.hosts } };
  const runBlocker = findCleanupBlocker(check.world, atRest);
  const holds = Object.fromEntries(
    hosts.map(({ name, keepsRole }) => [name, keepsRole ? "that host is still in use" : runBlocker]),
  );
  const [leftovers, hostsCleanup] = await Promise.all([
    searchForLeftovers(session, base, change, declared),
    collectCleanupFacts(session, check.world, change, holds),
  ]);
  const world = { ...base, ...leftovers };
  // If a retirement skipped unreachable hosts, the next `up` removes the references there, so no manual fix is needed.
  const unfinished = new Set(hosts.flatMap(({ name, removal }) => (removal.state === "ended" ? [] : [name])));
  const findings = [
    ...leftoverFindings(world, change).filter(({ leaving }) => !unfinished.has(leaving)),
    ...(unfinished.size === 0 ? [] : leftoverFindings(world, { ...change, removals: atRest.removals })).filter(
      ({ leaving }) => unfinished.has(leaving),
    ),
  ];
  return {
    findings,
    held: hostsCleanup.held,
    hostsFiles: classifyHostsEntries({ ...world, hostsCleanup }, change),
    unchecked: unsearchedPlaces(world),
  };
}
