/** Backs up etcd's v2 store, which is used by flannel and by clusters that were upgraded from older releases. */
import type { BackupOptions } from "../../backup/apply-archive.ts";
import type { StoredCopy } from "../../backup/snapshot-record.ts";
import { type BackupToFetch, fetchBackup } from "../../backup/store/fetch.ts";
import { gunzipStream } from "../../backup/store/open-archive.ts";
import { readEntries } from "../../backup/store/tar-entries.ts";
import { checkCounts, discardOnFailure, parseHostOutput } from "../../backup/store/verify-copy.ts";
import { parseArchiveCounts, parseBackupSize } from "../../cluster/archive/script.ts";
import { type MemberAccess, v2BackupScript } from "../../cluster/etcd/snapshot-script.ts";
import { backupLocation } from "../../formats/backup-names.ts";
import { manualPathInProject } from "../../formats/text/own-command.ts";
import type { RemoteHost } from "../../remote/host/host.ts";

export type V2BackupOptions = BackupOptions & Omit<MemberAccess, "endpoint">;

/** Instructions for reading the keys of a v2 backup without this program. */
const v2RestoreCommands = [
  "tar -xzf <file> -C <folder>   # <file> is this v2 backup; <folder> is a new, empty folder",
  '[ -f "<folder>/member/snap/db" ] || head -c -32 "<etcd-snapshot of the same run>" > "<folder>/member/snap/db"   # if the db file is missing, create it from the snapshot',
  "etcd --force-new-cluster --enable-v2 --data-dir <folder>   # a temporary etcd; give it ports that the cluster's etcd does not use",
  `# Copy the v2 keys from the temporary etcd into the cluster, then stop the temporary etcd. For the etcdctl commands, see "Restore the v2 store" in ${manualPathInProject("docs/how-to/restore-a-cluster.md")}.`,
];

/** Backs up the v2 store. Call it before the v3 snapshot, which must not be the older one. `deadline` is in seconds. */
export async function takeV2Backup(host: RemoteHost, options: V2BackupOptions, deadline: number): Promise<StoredCopy> {
  const location = backupLocation("etcd-v2", host.name, options);
  options.log(`${host.name}: backing up etcd's v2 store`);
  const what = `backing up etcd's v2 store as ${location.path}`;
  return discardOnFailure(host, location, async () => {
    const { stdout } = await host.run(v2BackupScript(location, options), { what, deadline });
    const bytes = parseHostOutput(host, what, () => parseBackupSize(stdout));
    const countsOnHost = parseHostOutput(host, what, () => parseArchiveCounts(stdout));
    const verify: BackupToFetch["verify"] = async (receivedFile, compare) => {
      await compare();
      const localCounts = { entries: 0, files: 0 };
      await readEntries(gunzipStream(await receivedFile.open()), {
        each: ({ type }) => {
          localCounts.entries += 1;
          if (type !== "folder") localCounts.files += 1;
        },
      });
      checkCounts(host, location, localCounts, countsOnHost);
      return { entries: localCounts.entries, restore: v2RestoreCommands };
    };
    return fetchBackup(host, options, { kind: "etcd-v2", location, bytes, verify });
  });
}
