/** Checks what a backup needs: disk space, a usable encryption key, and Linux namespaces to test-boot the backup. */
import { allWithRole } from "../engine/model/change-hosts.ts";
import type { PreflightCheck } from "../engine/model/check-result.ts";
import { sumOf } from "../formats/collections.ts";
import { isReachable } from "../formats/facts.ts";
import { Refusal } from "../formats/text/refusal.ts";

const formatMebibytes = (bytes: number) => `${Math.ceil(bytes / 2 ** 20)} MiB`;

/** Requires twice the estimated backup size to be free, on each host and on this machine, which stores all backups. */
export const checkBackupSpace: PreflightCheck = (world, change) => {
  const { archive, directory } = change.settings.backup;
  const hostSizes = Object.keys(allWithRole(change, "master", "etcd")).flatMap((name) => {
    const facts = world.hosts[name];
    if (!isReachable(facts)) return [];
    const dbSize = facts.etcd?.status?.dbSize ?? 0;
    return [{ name, free: facts.freeForBackup, files: facts.backupBytes, dbSize }];
  });
  const neededLocalBytes =
    2 * (sumOf(hostSizes, (host) => host.files) + Math.max(0, ...hostSizes.map((host) => host.dbSize)));
  const { freeBackupBytes, keyProblem, drillProblem } = world.local;
  const refusals: Refusal[] = [];
  const requireSpace = (name: string, folder: string, free: number | undefined, need: number, hint = ""): void => {
    if (free === undefined || free >= need) return;
    const explanation = {
      summary: `There is not enough disk space for the backup on ${name}.`,
      details: `${folder} has ${formatMebibytes(free)} free, but the backup needs ${formatMebibytes(need)}.`,
      fix: `Free up disk space on ${name}${hint}.`,
    };
    refusals.push(new Refusal("disk-space", explanation, { about: name }));
  };
  for (const { name, free, files, dbSize } of hostSizes) requireSpace(name, directory, free, 2 * (files + dbSize));
  const archiveHint = ", or set `openshift-masters:backup.archive` to another folder";
  requireSpace("this machine", archive, freeBackupBytes, neededLocalBytes, archiveHint);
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
