/** The probes that only `recover` needs. They never throw. */
import { parseBackupSetId } from "../../formats/backup-names.ts";
import type { Unknown } from "../../formats/facts.ts";
import { queryOrUnknown, type ScriptRunner } from "../../remote/host/host.ts";
import type { EtcdFolders } from "../etcd/folders.ts";
import {
  copyListProbe,
  databasePath,
  diskProbe,
  foldersOfCopy,
  openPortsProbe,
  parseCopyList,
  parseMemberDisk,
  parseOpenPorts,
  snapshotPathPattern,
  upgradeBackupPattern,
  walFolder,
  type MemberDisk,
  type OtherCopies,
} from "./survey-scripts.ts";

const readOptions = { what: "reading etcd's data", deadline: 60 };

export const probeMemberDisk = (host: ScriptRunner, folders: EtcdFolders): Promise<MemberDisk | Unknown> =>
  queryOrUnknown(host, diskProbe(databasePath(folders), walFolder(folders)), readOptions, parseMemberDisk);

const maxCopiesRead = 20;

/** @param knownSets the sets whose snapshots need not be read on the host */
export async function probeOtherCopies(
  host: ScriptRunner,
  folders: EtcdFolders,
  backupDirectory: string,
  knownSets: readonly string[],
): Promise<OtherCopies | Unknown> {
  const listOptions = { ...readOptions, what: "listing the copies of etcd's data" };
  const list = await queryOrUnknown(host, copyListProbe(folders, backupDirectory), listOptions, parseCopyList);
  if ("unknown" in list) return list;
  const byPath: Record<string, MemberDisk | Unknown> = {};
  const paths = list.paths
    .filter((path) => !knownSets.includes(parseBackupSetId(path)))
    .toSorted((a, b) => Number(upgradeBackupPattern.test(a)) - Number(upgradeBackupPattern.test(b)));
  for (const [at, path] of paths.slice(0, 10 * maxCopiesRead).entries())
    if (at >= maxCopiesRead) byPath[path] = { unknown: `only ${maxCopiesRead} copies on each host are read` };
    else if (!snapshotPathPattern.test(path)) byPath[path] = await probeMemberDisk(host, foldersOfCopy(folders, path));
    else byPath[path] = await queryOrUnknown(host, diskProbe(path), readOptions, parseMemberDisk);
  return { byPath };
}

export function probeOpenPorts(
  host: ScriptRunner,
  endpoints: readonly string[],
): Promise<{ open: string[] } | Unknown> {
  const options = { what: "checking the ports of the unreachable hosts", deadline: 60 };
  return queryOrUnknown(host, openPortsProbe(endpoints), options, (stdout) => parseOpenPorts(stdout, endpoints));
}
