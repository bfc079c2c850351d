/** Checks what a backup needs: disk space, a usable encryption key, and Linux namespaces to test-boot the backup. */
import { bytesForSnapshot, canStoreSnapshot, changesMembers } from "../backup/plan.ts";
import { rootSquashFix, rootSquashProblem } from "../cluster/archive/shell.ts";
import { allWithRole, staysAs } from "../engine/model/change-hosts.ts";
import type { PreflightCheck } from "../engine/model/check-result.ts";
import type { Change, World } from "../engine/model/world.ts";
import { mapValues, sortedKeysJson, sumOf } from "../formats/collections.ts";
import { isReachable } from "../formats/facts.ts";
import { Refusal } from "../formats/text/refusal.ts";

const formatMebibytes = (bytes: number) => `${Math.ceil(bytes / 2 ** 20)} MiB`;

export const describeSpace = (folder: string, free: number, need: number): string =>
  `${folder} has ${formatMebibytes(free)} free, but the backup needs ${formatMebibytes(need)}.`;

/** The snapshot needs space on one remaining member, and all backups need space on this machine. */
function refuseFullDisks(world: World, change: Change): Refusal[] {
  const { archive, directory } = change.settings.backup;
  const hosts = Object.keys(allWithRole(change, "master", "etcd")).flatMap((name) => {
    const facts = world.hosts[name];
    return isReachable(facts) ? [{ name, facts }] : [];
  });
  const sources = hosts.filter(({ name, facts }) => staysAs(name, change, "etcd") && facts.etcd?.healthy === true);
  const [first] = sources;
  const refusals: Refusal[] = [];
  if (first !== undefined && !sources.some(({ facts }) => canStoreSnapshot(facts))) {
    const isSquashed = sources.every(({ facts }) => facts.isRootSquashed);
    const explanation = {
      summary: `No remaining etcd member has ${isSquashed ? "a private folder" : "enough disk space"} for the snapshot.`,
      details: sources.map(
        ({ name, facts }) =>
          `- ${name}: ${facts.isRootSquashed ? `${directory} ${rootSquashProblem}.` : describeSpace(directory, facts.freeForBackup ?? 0, bytesForSnapshot(facts))}`,
      ),
      fix: isSquashed
        ? rootSquashFix
        : "Free up disk space on one of these hosts, or set `openshift-masters:backup.directory` to a writable folder on another disk.",
    };
    refusals.push(new Refusal("disk-space", explanation, { about: first.name, remedies: ["repair"] }));
  }
  const dbSize = Math.max(0, ...hosts.map(({ facts }) => facts.etcd?.status?.dbSize ?? 0));
  const neededBytes = 2 * (sumOf(hosts, ({ facts }) => facts.backupBytes) + dbSize);
  const { freeBackupBytes = Infinity } = world.local;
  if (freeBackupBytes < neededBytes) {
    const explanation = {
      summary: "There is not enough disk space for the backup on this machine.",
      details: describeSpace(archive, freeBackupBytes, neededBytes),
      fix: "Free up disk space on this machine, or set `openshift-masters:backup.archive` to another folder.",
    };
    refusals.push(new Refusal("disk-space", explanation, { about: "this machine" }));
  }
  return refusals;
}

/** Disk space is checked only for a change that begins with backups. Any other backup checks it when it starts. */
export const checkBackupSpace: PreflightCheck = (world, change, before) => {
  const { keyProblem, drillProblem } = world.local;
  const hasListChanged =
    sortedKeysJson(before) !== sortedKeysJson(mapValues(change.settings.masters, ({ address }) => address));
  const refusals = hasListChanged || changesMembers(world, change) ? refuseFullDisks(world, change) : [];
  if (keyProblem !== undefined)
    refusals.push(
      new Refusal("backup-encrypt", {
        summary: "The key for encrypting backups cannot be used.",
        fix: keyProblem,
      }),
    );
  if (drillProblem !== undefined)
    refusals.push(
      new Refusal("drill-impossible", {
        summary: "The test boot of the backup cannot run on this machine.",
        details: [
          "`openshift-masters:backup.drill` is true, so each new backup is tested by booting it in a sandbox.",
          drillProblem,
        ],
        fix: "Fix this problem, or set `openshift-masters:backup.drill` to false to skip the test boot.",
      }),
    );
  return { refusals };
};
