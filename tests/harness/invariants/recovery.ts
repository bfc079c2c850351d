/** Checks the invariants of `recover`, from the request and the model alone. */
import { masterPaths } from "../../../providers/cluster/paths.ts";
import type { RecoveryRequest } from "../../../providers/formats/recovery-record.ts";
import { etcdClusterId, type Cluster } from "../../../simulator/model/cluster.ts";
import { isActive, isStarted, textOf } from "../../../simulator/model/machine.ts";

const dataFolders = ({ machines }: Cluster): string[] =>
  machines.flatMap(({ name, etcdData, keptData = [] }) =>
    [...(etcdData ? [etcdData] : []), ...keptData].map(({ member, created = 0 }) => `${name} ${member} ${created}`),
  );

/** Lists the ways from the recovered cluster to old data, as they would be if every machine were powered on. */
function routesToOldData(cluster: Cluster): string[] {
  const old = cluster.machines.filter(
    ({ etcdData }) => etcdData && !etcdData.built && etcdData.cluster !== etcdClusterId,
  );
  const listsOld = (text: string): boolean =>
    old.some(({ name, address }) => [name, address].some((each) => text.includes(`//${each}:`)));
  const oldApis = cluster.machines.filter(
    (machine) =>
      machine.manifests["apiserver.yaml"] === "enabled" && listsOld(textOf(machine, masterPaths.masterConfig)),
  );
  return cluster.machines
    .filter(({ powered }) => powered)
    .flatMap((machine) => {
      const { name, haproxy, apiEndpoints, keptCopies, services } = machine;
      const since = services.flanneld?.since ?? 0;
      const loaded = keptCopies.findLast(({ path, at }) => path === masterPaths.flanneld && at > since);
      const routes = {
        API: isStarted(machine, "apiserver.yaml") && apiEndpoints.some((host) => listsOld(`//${host}:`)),
        haproxy: oldApis.some(({ address }) => haproxy?.loaded.includes(` ${address}:8443`)),
        flanneld:
          isActive(machine, "flanneld") && listsOld(textOf(machine, masterPaths.flanneld) + (loaded?.text ?? "")),
      };
      return Object.entries(routes).flatMap(([what, isOpen]) => (isOpen ? `${what} on ${name}` : []));
    });
}

/** Returns a function that lists the violations since this call. @param ignored hosts that the run cannot change */
export function watchRecovery(
  cluster: Cluster,
  { rollBack }: RecoveryRequest,
  ignored: readonly string[],
): () => string[] {
  const folders = new Set(dataFolders(cluster));
  const allowedRestores = cluster.hasQuorum && !rollBack ? cluster.restores.length : Infinity;
  const isServing = (): boolean => cluster.servingMasters.some(({ name }) => !ignored.includes(name));
  // If there are two clusters already, the recovery answers only for what it starts.
  let isInherited = routesToOldData(cluster).length > 0;
  return () => {
    isInherited &&= cluster.machines.some((each) => !ignored.includes(each.name) && isStarted(each, "apiserver.yaml"));
    const current = dataFolders(cluster);
    for (const folder of current) folders.add(folder);
    const routes = isServing() && !isInherited ? routesToOldData(cluster) : [];
    return [
      ...routes
        .filter((route) => !ignored.some((name) => route.endsWith(name)))
        .map((route) => `${route} can reach two clusters`),
      ...(new Set(cluster.restores).size < cluster.restores.length ? ["a recovery restored its data twice"] : []),
      ...[...folders].filter((folder) => !current.includes(folder)).map((folder) => `the data ${folder} was deleted`),
      ...(cluster.restores.length > allowedRestores ? ["a cluster with a quorum was restored"] : []),
    ];
  };
}
