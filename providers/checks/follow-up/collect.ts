/** Checks the retired hosts again, and searches the declared hosts and the cluster for references to them. */
import { mastersAwaitingRestart } from "../../actions/plan-master-config.ts";
import { findCredentialPaths } from "../../cluster/credentials/configured.ts";
import type { FoundCredential } from "../../cluster/credentials/facts.ts";
import { credentialsOf, isUsedInNewRole } from "../../cluster/credentials/table.ts";
import { claimedAddresses } from "../../cluster/host/keepalived.ts";
import { changeOf, withoutOpenOperations } from "../../engine/ledger/change.ts";
import { closeFinishedOperations } from "../../engine/ledger/finished-operations.ts";
import { type Ledger, type Removal, fieldByHost } from "../../engine/ledger/ledger.ts";
import type { Session } from "../../engine/lifecycle/session.ts";
import { withLogIns } from "../../engine/model/change-edits.ts";
import { loginsOf, stayingHosts } from "../../engine/model/change-hosts.ts";
import { successorOf } from "../../engine/model/declared-hosts.ts";
import { withObservedNames } from "../../engine/model/host-names.ts";
import type { Change, World } from "../../engine/model/world.ts";
import { type RetirementRecord, credentialsToHandle } from "../../engine/pages/follow-up.ts";
import { ownValue, splitIntoChunks } from "../../formats/collections.ts";
import { hasAnswered, ifReachable, isReachable } from "../../formats/facts.ts";
import { hostsFilePath } from "../../formats/hosts-file.ts";
import { whyNotSameMachine } from "../../formats/machines.ts";
import { addressesOf } from "../../formats/roles.ts";
import type { Settings } from "../../formats/settings.ts";
import { undefinedIfRefused } from "../../formats/text/refusal.ts";
import { runConcurrently } from "../../remote/machine/concurrently.ts";
import { auditLogPathsOf } from "../credential-paths.ts";
import { collectStorage } from "../dependents/collect.ts";
import { findStoredData } from "../dependents/data.ts";
import { findReasonNotToDestroy, retiredAs } from "../destroying-credentials.ts";
import { collectCleanupFacts } from "../hosts-file/collect.ts";
import { findCleanupBlocker, findClusterUse } from "../hosts-file/due.ts";
import { classifyHostsEntries } from "../hosts-file/verdicts.ts";
import { searchForLeftovers } from "../leftovers/collect.ts";
import { leftoverFindings } from "../leftovers/findings.ts";
import { unsearchedPlaces } from "../leftovers/format.ts";
import { mayBeOfOtherCluster, refuseForeignState } from "../list-of-masters/foreign-state.ts";
import { isApiDisabled } from "../list-of-masters/undeclared/half-retired.ts";
import type { FollowUpFacts, FormerHost, FormerHostState, ReferenceSearch, RetiredHostsObservation } from "./facts.ts";
import { changeThatRetires, retirementsByHost, stateInCluster, storedMachineOf } from "./former-hosts.ts";

export interface StoredRetirements {
  readonly ledger: Ledger;
  /** The report that was saved when each host was retired. */
  readonly reports: Readonly<Record<string, RetirementRecord>>;
}

const maxConcurrentHosts = 20;

/** The search command includes the name of every retired host, and a command line is limited to 128 KiB. */
const maxHostsPerSearch = 100;

interface CheckContext extends StoredRetirements, Omit<RetiredHostsObservation, "change"> {
  readonly session: Session;
}

/** Queries the remaining hosts, the cluster and its volumes about the retired hosts in `names`. */
export async function observeRetiredHosts(
  session: Session,
  storedLedger: Ledger,
  names: readonly string[],
): Promise<RetiredHostsObservation> {
  const { settings } = session;
  const retiringChange = changeThatRetires(names, storedLedger, settings);
  // Retired hosts are no longer in the configuration, so their SSH settings are taken from the stored state.
  const queryChange = withLogIns(changeOf(withoutOpenOperations(storedLedger), settings), loginsOf(retiringChange));
  const { world: observed, change: idleChange } = await session.collectFacts(queryChange, undefined, ["allNodes"]);
  const change = withObservedNames(observed, retiringChange);
  const world = { ...observed, ...(await collectStorage(session, observed, change, () => Promise.resolve({}))) };
  return { world, change, idleChange, ledger: closeFinishedOperations(storedLedger, observed, idleChange) };
}

/** Collects the current state of the retired hosts in `names`. It changes nothing, and throws only for a foreign state. */
export async function collectFollowUp(
  session: Session,
  storedState: StoredRetirements,
  names: readonly string[],
): Promise<FollowUpFacts> {
  if (names.length === 0) return { hosts: [], searches: [], mastersToRestart: [] };
  const { change, ...facts } = await observeRetiredHosts(session, storedState.ledger, names);
  const { world, ledger, idleChange } = facts;
  const foreign = refuseForeignState(ledger, { world, change: idleChange });
  if (foreign) throw foreign;
  const context = { session, ...facts, reports: storedState.reports };
  const retirements = Object.entries(retirementsByHost(ledger)).filter(([name]) => names.includes(name));
  const hosts = await runConcurrently(retirements, maxConcurrentHosts, ([name, removal]) =>
    checkFormerHost(name, removal, context, change),
  );
  const hostsToSearch = hosts.filter(
    ({ state, isReused }) => !isReused && !["unfinished", "rejoined", "foreign"].includes(state.is),
  );
  const searches: ReferenceSearch[] = [];
  for (const chunk of splitIntoChunks(hostsToSearch, maxHostsPerSearch))
    searches.push(await searchReferences(chunk, context));
  return {
    hosts,
    searches,
    mastersToRestart: undefinedIfRefused(() => mastersAwaitingRestart(world, idleChange)) ?? [],
  };
}

async function checkFormerHost(
  name: string,
  removal: Removal,
  context: CheckContext,
  change: Change,
): Promise<FormerHost> {
  const { session, world, idleChange, ledger } = context;
  const clusterState = stateInCluster(name, { removal, machine: storedMachineOf(ledger.hosts[name]) }, world, change);
  const keepsRole = name in stayingHosts(change) || findClusterUse(name, world, idleChange, change) !== undefined;
  const storedData = clusterState !== undefined || keepsRole ? [] : findStoredData(name, world, change).found;
  const isReused = clusterState?.is === "reused";
  const isAddressDeclared = Object.values(stayingHosts(idleChange)).some(({ address }) => address === removal.address);
  const probe = () => probeFormerHost(name, removal, context, change);
  const state = isReused
    ? stateOfReusedHost(
        await probe(),
        clusterState.why,
        isAddressDeclared ? successorOf(name, change)?.role : undefined,
      )
    : (clusterState ?? (await probe()));
  const isIdleMaster = state.is === "checked" && !isReused && !keepsRole && retiredAs(name, change) === "master";
  const own = isIdleMaster ? await session.hosts({ [name]: removal.address }) : {};
  const facts = own[name];
  const isGone = state.is === "off" && session.settings.acknowledge.includes(`host-gone:${name}`);
  const isSuspect = ["checked", "off", "unchecked"].includes(state.is) && !isGone && mayBeOfOtherCluster(name, ledger);
  const isServing = isReachable(facts) && (facts.etcd?.healthy === true || facts.readiness.ready);
  const isForeign = isServing || (isSuspect && !(isReachable(facts) && isApiDisabled(facts)));
  const auditLogPaths =
    removal.kind === "retirement" ? auditLogPathsOf(name, { ...world.hosts, ...own }, removal.auditLogs) : [];
  const auditLogs =
    isIdleMaster && auditLogPaths.length > 0
      ? await session.driver.probes.auditLogs(session.host(name, removal.address), auditLogPaths)
      : undefined;
  return {
    name,
    retiredRole: retiredAs(name, change),
    removal,
    state: isForeign ? { is: "foreign" } : state,
    keepsRole: isReused ? state.is === "checked" : keepsRole,
    isReused,
    dataDescriptions: storedData.map(({ relation }) => relation),
    auditLogPaths,
    auditLogs,
    floatingAddresses: isReachable(facts) ? claimedAddresses(facts.keepalived) : (facts ?? []),
  };
}

/** A machine that is in service again still has its old credentials. They are listed, but with no command to shred them. */
function stateOfReusedHost(probed: FormerHostState, why: string, list = ""): FormerHostState {
  if (probed.is === "replaced" || probed.is === "off") return { is: "reused", why };
  if (probed.is !== "checked") return probed;
  const found = probed.credentials.found
    .filter(({ path, of }) => !isUsedInNewRole(path, of, list))
    .map((credential): FoundCredential => ({ ...credential, handling: "review", reason: why }));
  return { is: "checked", credentials: { ...probed.credentials, found } };
}

/** Checks whether a retired host needs no check, because it is known to be gone or had no credentials left. */
export function needsNoCheck(name: string, { reports }: StoredRetirements, { acknowledge }: Settings): boolean {
  const last = ownValue(reports, name);
  const hadNoCredentials = last !== undefined && last.seen === undefined && credentialsToHandle(last).length === 0;
  return acknowledge.includes(`host-gone:${name}`) || last?.reachable === false || hadNoCredentials;
}

async function probeFormerHost(
  name: string,
  { address, credentialPaths }: Removal,
  context: CheckContext,
  change: Change,
): Promise<FormerHostState> {
  const { session, world, ledger } = context;
  const { probes } = session.driver;
  const host = session.host(name, address);
  const machineFacts = await probes.machine(host);
  if ("isOtherMachine" in machineFacts) return { is: "replaced", why: "the SSH host key at this address has changed" };
  if (!isReachable(machineFacts))
    return !hasAnswered(machineFacts) && needsNoCheck(name, context, session.settings)
      ? { is: "off" }
      : { is: "unchecked", why: machineFacts.unreachable };
  const machine = storedMachineOf(ledger.hosts[name]);
  const doubt = machine && whyNotSameMachine(machineFacts, machine);
  if (doubt !== undefined && machineFacts.machineId !== machine?.machineId) return { is: "replaced", why: doubt };
  const role = retiredAs(name, change);
  const hosts = { ...world.hosts, ...(role !== "node" && (await session.hosts({ [name]: address }))) };
  const paths = findCredentialPaths(ifReachable(hosts[name]), credentialPaths);
  const credentials = await probes.credentials(
    host,
    credentialsOf(name, session.settings.backup.directory, role, paths),
  );
  if (!isReachable(credentials)) return { is: "unchecked", why: credentials.unreachable };
  // The same SSH host key and machine id mean a clone, or the retired host's disk with new hardware or a new name.
  if (doubt !== undefined)
    return stateOfReusedHost({ is: "checked", credentials }, `this may be another machine: ${doubt}`);
  if (role !== "master" || !credentials.found.some(({ handling }) => handling === "destroy"))
    return { is: "checked", credentials };
  // If no machine id was ever stored for the host, only its SSH host key confirms its identity.
  const identities = { ...fieldByHost(ledger, "identity"), [name]: { machine: machineFacts } };
  const keepReason = findReasonNotToDestroy(name, {
    world: { ...world, hosts },
    change,
    lastUpIdentities: identities,
  });
  return { is: "checked", credentials, ...(keepReason !== undefined && { keepReason }) };
}

async function searchReferences(hosts: readonly FormerHost[], context: CheckContext): Promise<ReferenceSearch> {
  const { session, idleChange, ledger } = context;
  const names = hosts.map(({ name }) => name);
  const change = withObservedNames(context.world, changeThatRetires(names, ledger, session.settings));
  const retiredHostFacts = Object.fromEntries(
    names.map((name) => [name, { unreachable: "this program never searches a retired host" }]),
  );
  const declaredHosts = addressesOf(stayingHosts(change));
  const worldWithRetired: World = { ...context.world, hosts: { ...retiredHostFacts, ...context.world.hosts } };
  const cleanupBlocker = findCleanupBlocker(context.world, idleChange);
  const keepReasons = Object.fromEntries(
    hosts.map(({ name, keepsRole }) => [
      name,
      keepsRole ? "the retired host still has another role in the cluster" : cleanupBlocker,
    ]),
  );
  const [leftovers, hostsCleanup] = await Promise.all([
    searchForLeftovers(session, worldWithRetired, change, declaredHosts),
    collectCleanupFacts(session, context.world, change, keepReasons),
  ]);
  const world = { ...worldWithRetired, ...leftovers };
  // If a retirement skipped unreachable hosts, the next `up` removes the references there, so no manual fix is needed.
  const unfinishedHosts = new Set(hosts.flatMap(({ name, removal }) => (removal.state === "ended" ? [] : [name])));
  const findings = [
    ...leftoverFindings(world, change, []).filter(({ leaving }) => !unfinishedHosts.has(leaving)),
    ...(unfinishedHosts.size === 0 ? [] : leftoverFindings(world, change, session.chain.plans)).filter(({ leaving }) =>
      unfinishedHosts.has(leaving),
    ),
  ];
  return {
    findings,
    keepReasons: hostsCleanup.held,
    hostsFiles: classifyHostsEntries({ ...world, hostsCleanup }, change, []),
    uncheckedPlaces: [
      ...unsearchedPlaces(world),
      ...Object.entries(hostsCleanup.files).flatMap(([name, facts]) =>
        isReachable(facts) || !isReachable(world.leftovers?.hosts[name])
          ? []
          : `${hostsFilePath} on ${name}. Cause: ${facts.unreachable}`,
      ),
      ...[world.storage, world.room].flatMap((facts) =>
        facts && "unknown" in facts ? `the volumes. Cause: ${facts.unknown}` : [],
      ),
    ],
  };
}
