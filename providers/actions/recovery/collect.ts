/** Surveys a cluster whose API may hang. The answers are cached like all facts. */
import { etcdFoldersOf } from "../../cluster/etcd/folders.ts";
import { changeOf } from "../../engine/ledger/change.ts";
import { emptyLedger } from "../../engine/ledger/ledger.ts";
import type { Session } from "../../engine/lifecycle/session.ts";
import { remoteHostOf } from "../../engine/lifecycle/step-context.ts";
import { withObservedNames } from "../../engine/model/host-names.ts";
import type { Observation } from "../../engine/model/world.ts";
import { filterKeys, mapValues, mapValuesAsync } from "../../formats/collections.ts";
import { ifReachable, isReachable, orUnreachable } from "../../formats/facts.ts";
import type { RemoteHost } from "../../remote/host/host.ts";
import {
  controlPlanePorts,
  etcdCaHashes,
  mastersToRestore,
  missingHosts,
  survivingHosts,
  type RecoverySurvey,
} from "./survey.ts";

/** Describes each empty master as it will be once its archive is restored. */
async function withRestoredMasters(session: Session, { world, change }: Observation): Promise<Observation> {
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
  const endpoints = Object.values(missingHosts(observed)).flatMap((address) => controlPlanePorts(address, world));
  const observers = { ...mapValues(world.balancers, ifReachable), ...survivingHosts(world) };
  const [disks, ports, sets] = await Promise.all([
    mapValuesAsync(
      filterKeys(survivingHosts(world), (_name, { etcdData }) => etcdData),
      async (facts, name) => {
        const folders = orUnreachable(() => etcdFoldersOf(facts));
        if (!isReachable(folders)) return { unknown: folders.unreachable };
        return session.facts.once(`disk ${name}`, () => probes.memberDisk(hostOf(name), folders));
      },
    ),
    mapValuesAsync(endpoints.length === 0 ? {} : observers, (_facts, name) =>
      session.facts.once(`ports ${name} ${endpoints.join()}`, () => probes.openPorts(hostOf(name), endpoints)),
    ),
    probes.snapshotSets(session, etcdCaHashes(world)),
  ]);
  return { ...observed, disks, ports, ...sets };
}
