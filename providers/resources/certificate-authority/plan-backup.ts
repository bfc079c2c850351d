/** Plans a second backup of each host that takes over a CA, because the run's first backup does not contain that CA. */
import { findCaHolders, serialNumberOf } from "../../actions/ca-holders.ts";
import { etcdConfigBackupStep, masterBackupStep } from "../../backup/plan.ts";
import { backupFilesIn } from "../../backup/sets.ts";
import type { ArchivedCa } from "../../cluster/archive/archived-ca.ts";
import { leavingMasters, staysAs } from "../../engine/model/change-hosts.ts";
import { noHostLeaves } from "../../engine/model/planner.ts";
import type { Step } from "../../engine/model/step.ts";
import type { Change, World } from "../../engine/model/world.ts";
import { ifReachable } from "../../formats/facts.ts";

/** Returns the remaining hosts that take over any CA from a leaving host, even if the CA has already been copied. */
export function newCaHoldersOf(world: World, change: Change): string[] {
  if (noHostLeaves(change)) return [];
  const [openshift, etcd] = [findCaHolders(world, change, "openshift"), findCaHolders(world, change, "etcd")];
  const hasAdditionalCas = leavingMasters(change).some(
    (name) => (ifReachable(world.hosts[name]) ?? world.archives?.[name]?.[0])?.signers?.[0] !== undefined,
  );
  const extraCaHolder = hasAdditionalCas
    ? openshift.hostOrder.find((host) => staysAs(host, change, "master"))
    : undefined;
  return [...new Set([openshift.newHolder, etcd.newHolder, extraCaHolder])].filter((host) => host !== undefined);
}

export const planCaHolderBackups = (world: World, change: Change, handOvers: readonly Step[]): Step<"backup">[] =>
  newCaHoldersOf(world, change)
    .filter((host) => handOvers.some((step) => step.host === host) || isArchiveOutdated(host, world, change))
    .map((host) => {
      const isMaster = staysAs(host, change, "master");
      const step = isMaster ? masterBackupStep(host, world, change) : etcdConfigBackupStep(host, world, change);
      return { ...step, afterHandOver: true, title: `now that this host has the CA, ${step.title}` };
    });

/** Checks whether the host has a CA that its newest backup lacks. False if the host's archives were not read. */
function isArchiveOutdated(host: string, world: World, change: Change): boolean {
  const [facts, archives] = [ifReachable(world.hosts[host]), world.archives?.[host]];
  if (facts === undefined || archives === undefined) return false;
  // A master is restored from its master archive, never from its /etc/etcd archive.
  const isMaster = staysAs(host, change, "master");
  const newestArchive = archives.find((archive) => !isMaster || isMasterArchive(host, archive));
  const isCaUnsaved = facts.authority.some(
    (liveCa) =>
      !newestArchive?.places.some(
        (savedCa) => savedCa.path === liveCa.path && serialNumberOf(savedCa) === serialNumberOf(liveCa),
      ),
  );
  return isCaUnsaved || (isMaster && facts.signers.some((folder) => newestArchive?.signers?.includes(folder) !== true));
}

const isMasterArchive = (host: string, { archive }: ArchivedCa): boolean =>
  backupFilesIn(archive.split("/").slice(-1), "", host).some(({ kind }) => kind === "master");
