/** The backups need room on the hosts and on this machine, and a usable key if they are encrypted. */
import { type PreflightCheck, hostNamesIn } from "../change/judgement.ts";
import { isReachable } from "../openshift/host/facts.ts";
import { allWithRole } from "../openshift/host/roles.ts";
import { Refusal } from "../text/refusal.ts";

const inMebibytes = (bytes: number) => `${Math.ceil(bytes / 2 ** 20)} MiB`;

/** Asks for twice the room needed: on each host that is backed up, and here for the copies of all. */
export const checkBackupRoom: PreflightCheck = (world, change) => {
  const { archive, directory } = change.settings.backup;
  const needs = hostNamesIn(allWithRole(change, "master", "etcd")).flatMap((name) => {
    const facts = world.hosts[name];
    if (!isReachable(facts)) return [];
    const data = facts.etcd?.status?.dbSize ?? 0;
    return [{ name, free: facts.freeForBackup, need: 2 * facts.backupNeed + 2 * data, files: facts.backupNeed, data }];
  });
  const here = 2 * (needs.reduce((sum, host) => sum + host.files, 0) + Math.max(0, ...needs.map((host) => host.data)));
  const { freeForArchive, keyFlaw } = world.local;
  return {
    refusals: [
      ...needs.flatMap(({ name, free, need }) =>
        free !== undefined && free < need
          ? [
              new Refusal(
                "no-room",
                `${name}: ${inMebibytes(free)} are free for backups below ${directory} and ${inMebibytes(need)} are needed: make room first`,
                { about: name },
              ),
            ]
          : [],
      ),
      ...(freeForArchive !== undefined && freeForArchive < here
        ? [
            new Refusal(
              "no-room",
              `this machine: ${inMebibytes(freeForArchive)} are free for backups below ${archive} and ${inMebibytes(here)} are needed: make room first, or name another backup.archive`,
              { about: "this machine" },
            ),
          ]
        : []),
      ...(keyFlaw === undefined ? [] : [new Refusal("backup-encrypt", keyFlaw)]),
    ],
  };
};
