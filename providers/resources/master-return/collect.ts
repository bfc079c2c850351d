/** Collects the facts for a master's return: the backup copies of edited files, and the files that the master lacks. */
import { hasApiManifest } from "../../cluster/archive/master-files.ts";
import { hostPatterns } from "../../cluster/host/patterns.ts";
import { type MasterFacts, isFreshInstall } from "../../cluster/master/facts.ts";
import type { ReturnFacts } from "../../cluster/master/return-facts.ts";
import { masterPaths } from "../../cluster/paths.ts";
import { type FactSource, reachableMasters, maxParallelProbes } from "../../engine/lifecycle/fact-access.ts";
import { derivationOf } from "../../engine/model/additions.ts";
import { hasOperation, returningHosts, stayingAs } from "../../engine/model/change-hosts.ts";
import { identityOf } from "../../engine/model/identity.ts";
import { isNodeRestored } from "../../engine/model/joining.ts";
import type { Change, World } from "../../engine/model/world.ts";
import { mapValuesAsync, filterKeys, mapValues } from "../../formats/collections.ts";
import { ifReachable, isReachable } from "../../formats/facts.ts";
import { addressesOf } from "../../formats/roles.ts";
import { haproxiesIn } from "../../formats/settings.ts";
import { runConcurrently } from "../../remote/machine/concurrently.ts";

/** Collects `World.returnFacts`. Never throws. A reinstalled host is described as if its backup were restored. */
export async function collectReturnFacts(session: FactSource, world: World, change: Change): Promise<Partial<World>> {
  if (!hasOperation(change, "return")) return {};
  const isStillReturning = (name: string): boolean => !isNodeRestored(name, world, change);
  const newMachines = mapValues(returningHosts(change), ({ address, isReinstalled, isNew }, name) => {
    const facts = ifReachable<MasterFacts>(world.hosts[name]);
    if (facts === undefined) return undefined;
    const isPartlyRestored =
      isReinstalled === true && isStillReturning(name) && !hasApiManifest([...facts.pods, ...facts.disabledPods]);
    if (!isFreshInstall(facts) && !isPartlyRestored) return undefined;
    const derivation = isNew && derivationOf(name, world, change);
    const live = Object.values(ifReachable(world.hosts[derivation?.sibling ?? ""])?.files ?? {});
    return isNew && !derivation
      ? undefined
      : { host: session.host(name, address), facts, model: derivation && { derivation, live } };
  });
  const retiredHosts = filterKeys(
    returningHosts(change),
    (name, { wasOut }) => wasOut && isReachable(world.hosts[name]) && isStillReturning(name) && !(name in newMachines),
  );
  const { probes } = session.driver;
  const otherMasters = reachableMasters(world, change).map((master) => session.host(...master));
  const [savedCopies, credentials, machines] = await Promise.all([
    collectBackupTexts(session, world, change),
    mapValuesAsync(retiredHosts, (master, name) =>
      probes.missingCredentials(session, name, { ...master, facts: ifReachable(world.hosts[name]) }),
    ),
    mapValuesAsync(newMachines, ({ host, facts, model }) =>
      probes.newMachine(session, host, facts, otherMasters, model),
    ),
  ]);
  return {
    hosts: { ...world.hosts, ...mapValues(machines, ({ facts }) => facts) },
    returnFacts: {
      kept: savedCopies,
      credentials: mapValues(credentials, (missingFiles) => missingFiles),
      archives: mapValues(machines, ({ archive }) => archive),
    },
  };
}

async function collectBackupTexts(session: FactSource, world: World, change: Change): Promise<ReturnFacts["kept"]> {
  const { settings } = change;
  const hostNamePattern = Object.keys(returningHosts(change))
    .map((name) => hostPatterns(name, identityOf(name, change).addresses).short)
    .join("|");
  const hosts = { ...addressesOf(haproxiesIn(settings)), ...stayingAs(change, "master", "etcd", "node") };
  const savedCopies: Record<string, ReturnFacts["kept"][string]> = {};
  await runConcurrently(Object.entries(hosts), maxParallelProbes, async ([name, address]) => {
    const paths = editedPaths(name, world);
    if (paths.length > 0)
      savedCopies[name] = await session.driver.probes.savedCopies(session.host(name, address), paths, hostNamePattern);
  });
  return savedCopies;
}

function editedPaths(name: string, { hosts, balancers, nodes }: World): string[] {
  const { etcdConf, masterConfig, masterEnv, flanneld } = masterPaths;
  const paths = [
    ...(isReachable(hosts[name]) ? [etcdConf, masterConfig, masterEnv, flanneld] : []),
    ...(ifReachable(nodes[name])?.flanneldFile ? [flanneld] : []),
    ...(ifReachable(balancers[name])?.config.files ?? []).map(({ path }) => path),
  ];
  return [...new Set(paths)];
}
