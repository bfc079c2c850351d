/** Collects the facts for deleting entries from /etc/hosts, and for putting them back. Nothing here throws. */
import type { HostsCleanupFacts, RestorableHostsFile } from "../../cluster/host/hosts-file.ts";
import type { FileMention, HostLeftovers } from "../../cluster/leftovers/host-files.ts";
import { type FactCollector, type FactSource, probeHosts } from "../../engine/lifecycle/fact-access.ts";
import { asAdopted } from "../../engine/model/additions.ts";
import { returningHosts, stayingHosts, staysAs } from "../../engine/model/change-hosts.ts";
import type { Change, World } from "../../engine/model/world.ts";
import { filterKeys, mapValues, splitIntoChunks } from "../../formats/collections.ts";
import { type Unreachable, ifKnown, isReachable } from "../../formats/facts.ts";
import { hostsFilePath, parseHostsEntries } from "../../formats/hosts-file.ts";
import { addressesOf } from "../../formats/roles.ts";
import { truncatedList } from "../../formats/text/quote.ts";
import type { RemoteHost } from "../../remote/host/host.ts";
import { collectStorage } from "../dependents/collect.ts";
import { findServedVolumes } from "../dependents/data.ts";
import { findCleanupBlocker, findClusterUse, hostsDueForCleanup, withCleanupHostsLeaving } from "./due.ts";
import { entryOwnerFinder, namePatterns } from "./verdicts.ts";

/** The search command includes the name of every retired host, and a command line is limited to 128 KiB. */
const maxNamesPerSearch = 50;

export const collectHostsCleanup: FactCollector = async (session, world, presentChange, collect) => {
  const change = asAdopted(presentChange);
  const names = hostsDueForCleanup(world, change);
  if (names.length === 0) return {};
  const cleanupChange = withCleanupHostsLeaving(change);
  const cleanupBlocker = findCleanupBlocker(world, change);
  const keepReasons = Object.fromEntries(
    names.map((name) => [name, cleanupBlocker ?? findClusterUse(name, world, change, cleanupChange)]),
  );
  const needsVolumes = Object.values(keepReasons).includes(undefined);
  let storage = needsVolumes ? await collect("storage") : {};
  if (needsVolumes && storage.storage === undefined)
    storage = await collectStorage(session, world, cleanupChange, collect);
  return { hostsCleanup: await collectCleanupFacts(session, { ...world, ...storage }, cleanupChange, keepReasons) };
};

/** Requires storage facts in `world`, and a `change` in which the retired hosts (the keys of `keepReasons`) leave. */
export async function collectCleanupFacts(
  session: FactSource,
  world: World,
  change: Change,
  keepReasons: Readonly<Record<string, string | undefined>>,
): Promise<HostsCleanupFacts> {
  const holdReasons = mapValues(keepReasons, (reason, name) => reason ?? storageKeepReason(name, world, change));
  const readyHosts = Object.keys(keepReasons).filter((name) => !(name in holdReasons));
  if (readyHosts.length === 0) return { ready: readyHosts, held: holdReasons, files: {} };
  const { probes } = session.driver;
  const ownerOf = entryOwnerFinder(world, change);
  const files = await probeHosts(session, world, addressesOf(stayingHosts(change)), async (host) => {
    const facts = await probes.hostsFile(host);
    if (!isReachable(facts)) return facts;
    const hostsInFile = new Set(facts.readOnly === undefined ? parseHostsEntries(facts.file.text).map(ownerOf) : []);
    const searchTerms = readyHosts
      .filter((name) => hostsInFile.has(name))
      .map((name) => ({ name, words: namePatterns(name, change) }));
    const references: FileMention[] = [];
    for (const chunk of splitIntoChunks(searchTerms, maxNamesPerSearch)) {
      const found = await probes.hostLeftovers(host, chunk);
      if (!isReachable(found)) return found;
      const gap = found.cut || truncatedList(found.unread, 3);
      if (gap !== "") return { unreachable: `the search of the host's files did not finish (${gap})` };
      references.push(...referencesInUse(found));
    }
    return { ...facts, references };
  });
  return { ready: readyHosts, held: holdReasons, files };
}

function storageKeepReason(name: string, world: World, change: Change): string | undefined {
  const storage = ifKnown(world.storage);
  if (storage === undefined)
    return "this run could not check whether the retired host still serves a persistent volume";
  const [volume] = findServedVolumes(name, storage, world, change).found ?? [];
  return volume && `the retired host ${volume.relation}`;
}

/** Returns the references that depend on /etc/hosts. In a kubeconfig, only the current context's server counts. */
const referencesInUse = ({ named, kubeconfigs = [] }: HostLeftovers): FileMention[] =>
  named.flatMap((mention) => {
    const usedLines = kubeconfigs.find(({ path }) => path === mention.path)?.lines;
    const lines = mention.lines.filter((line) => usedLines?.includes(line) ?? true);
    return mention.path === hostsFilePath || lines.length === 0 ? [] : [{ ...mention, lines }];
  });

/** Reads the backups of /etc/hosts if a master returns. Nodes can be many, so they are skipped if cleanup is not used. */
export const collectRestorableFiles: FactCollector = async (session, world, change) => {
  const pattern = Object.keys(returningHosts(change))
    .map((name) => namePatterns(name, change).short)
    .join("|");
  if (pattern === "") return {};
  const { probes } = session.driver;
  const probe = async (host: RemoteHost): Promise<RestorableHostsFile | Unreachable | undefined> => {
    const backups = await probes.savedCopies(host, [hostsFilePath], pattern);
    if ("unknown" in backups) return { unreachable: backups.unknown };
    const copies = backups.texts[hostsFilePath] ?? [];
    const facts = copies.length === 0 ? undefined : await probes.hostsFile(host);
    return isReachable(facts) ? { ...facts, copies } : facts;
  };
  const hosts = addressesOf(stayingHosts(change));
  const controlPlaneHosts = filterKeys(hosts, (name) => staysAs(name, change, "master", "etcd", "balancer"));
  const files = await probeHosts(session, world, controlPlaneHosts, probe);
  if (change.settings.etcHosts !== "clean" && !Object.values(files).some((facts) => isReachable(facts))) return {};
  const nodes = filterKeys(hosts, (name) => !(name in controlPlaneHosts));
  return { hostsRestore: { ...files, ...(await probeHosts(session, world, nodes, probe)) } };
};
