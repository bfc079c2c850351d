/** Surveys a cluster whose API may hang. The answers are cached like all facts. */
import { etcdFoldersOf, type EtcdFolders } from "../../cluster/etcd/folders.ts";
import type { MasterFacts } from "../../cluster/master/facts.ts";
import { changeOf } from "../../engine/ledger/change.ts";
import { emptyLedger } from "../../engine/ledger/ledger.ts";
import type { Session, StepContext } from "../../engine/lifecycle/session.ts";
import { remoteHostOf } from "../../engine/lifecycle/step-context.ts";
import { withObservedNames } from "../../engine/model/host-names.ts";
import { unfinishedRecovery } from "../../engine/model/recovered-cluster.ts";
import type { Observation } from "../../engine/model/world.ts";
import { filterKeys, mapValues, mapValuesAsync } from "../../formats/collections.ts";
import { isReachable, orUnreachable, type Unknown } from "../../formats/facts.ts";
import type { RemoteHost } from "../../remote/host/host.ts";
import {
  controlPlanePorts,
  doubtfulHosts,
  etcdCaHashes,
  etcdPorts,
  mastersToRestore,
  missingHosts,
  portObservers,
  survivingHosts,
  type RecoverySurvey,
} from "./survey.ts";

/** Describes each empty master as it will be once its archive is restored. */
async function withRestoredMasters(session: Session, { world, change }: Observation): Promise<Observation> {
  const source = unfinishedRecovery(world)?.request.source;
  if (source && "set" in source) session.namedSet ??= source.set;
  const machines = await mapValuesAsync(mastersToRestore({ world, change }), (facts, name) =>
    session.facts.once(`new machine ${name}`, () =>
      session.driver.probes.newMachine(session, remoteHostOf({ session, change }, name), facts, []),
    ),
  );
  if (Object.keys(machines).length === 0) return { world, change };
  const restored = {
    ...world,
    hosts: { ...world.hosts, ...mapValues(machines, ({ facts }) => facts) },
    returnFacts: { kept: {}, credentials: {}, archives: mapValues(machines, ({ archive }) => archive) },
  };
  return { world: restored, change: withObservedNames(restored, change) };
}

export async function surveyCluster(session: Session): Promise<RecoverySurvey> {
  const notNeeded = () => Promise.resolve({ unreachable: "a recovery does not query it" });
  session.replaceProbes({ cluster: notNeeded, inventory: notNeeded });
  const { probes } = session.driver;
  const found = await session.collectFacts(changeOf(emptyLedger, session.settings), undefined, ["allNodes"]);
  const observed = await withRestoredMasters(session, found);
  const { world, change } = observed;
  const hostOf = (name: string): RemoteHost => remoteHostOf({ session, change }, name);
  const readData = <T extends object>(
    what: string,
    hosts: Record<string, MasterFacts>,
    read: (host: RemoteHost, folders: EtcdFolders) => Promise<T | Unknown>,
  ): Promise<Record<string, T | Unknown>> =>
    mapValuesAsync(hosts, async (facts, name) => {
      const folders = orUnreachable(() => etcdFoldersOf(facts));
      if (!isReachable(folders)) return { unknown: folders.unreachable };
      return session.facts.once(`${what} ${name}`, () => read(hostOf(name), folders));
    });
  const hosts = survivingHosts(world);
  const listing = probes.snapshotSets(session, etcdCaHashes(world));
  const [disks, copies, ports, sets] = await Promise.all([
    readData(
      "disk",
      filterKeys(hosts, (_name, { etcdData }) => etcdData),
      probes.memberDisk.bind(probes),
    ),
    readData("copies", hosts, async (host, folders) => {
      const known = (await listing).sets.map(({ name }) => name);
      return probes.otherCopies(host, folders, change.settings.backup.directory, known);
    }),
    surveyPorts(session, observed),
    listing,
  ]);
  return { ...observed, disks, copies, ports, ...sets };
}

/** Checks whether the missing and doubtful hosts answer. For a host that is off, that takes seconds. */
export function surveyPorts(session: Session, observed: Observation): Promise<RecoverySurvey["ports"]> {
  const { world, change } = observed;
  const endpoints = [
    ...Object.values(missingHosts(observed)).flatMap((address) => controlPlanePorts(address, world)),
    ...Object.values(doubtfulHosts(observed)).flatMap(etcdPorts),
  ];
  return probePorts({ session, change }, portObservers(world), [...new Set(endpoints)]);
}

export const probePorts = (
  context: Pick<StepContext, "session" | "change">,
  observers: readonly string[],
  endpoints: readonly string[],
): Promise<RecoverySurvey["ports"]> =>
  mapValuesAsync(Object.fromEntries(endpoints.length === 0 ? [] : observers.map((name) => [name, name])), (name) =>
    context.session.facts.once(`ports ${name} ${endpoints.join()}`, () =>
      context.session.driver.probes.openPorts(remoteHostOf(context, name), endpoints),
    ),
  );
