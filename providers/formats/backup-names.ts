/** The names of a run's backups. No part of them comes from the host. */
import { Refusal } from "./text/refusal.ts";

/** What names a set: one run on one day. */
export interface BackupRun {
  /** Absolute folder on the host, `/backup`; as the vendor has it, backups go into `<directory>/<host name>`. */
  readonly directory: string;
  /** Run id, `[a-z0-9-]+`: two runs on a day never mix. */
  readonly run: string;
  /** YYYYMMDD. */
  readonly date: string;
}

export type BackupKind = "master" | "etcd-config" | "etcd-snapshot" | "etcd-v2";
export type BackupEnding = "tar.gz" | "tar" | "db";

/** On the host: the folder, made 0700 (a /backup that others share may be wider), and the file in it. */
export interface BackupPlace {
  readonly folder: string;
  readonly file: string;
  readonly path: string;
  /** The file's path until it is complete and verified. */
  readonly part: string;
  /** Folder of this run's scratch files, removed at its end. */
  readonly work: string;
  /** `<date>-<run>`, which all files of this run have in their names. */
  readonly stamp: string;
}

/** The vendor's name for a master's archive has no prefix. */
const prefixOf = (kind: BackupKind): string => (kind === "master" ? "" : `${kind}-`);

/** @throws Refusal when a part could leave the folder or mean something to a shell or a terminal */
export function backupPlace(kind: BackupKind, hostName: string, run: BackupRun, ending = endingOf(kind)): BackupPlace {
  mustMatch("host name", hostName, /^[A-Za-z0-9][A-Za-z0-9._-]{0,252}$/);
  mustMatch("run id", run.run, /^[a-z0-9][a-z0-9-]{0,99}$/);
  mustMatch("date", run.date, /^\d{8}$/);
  mustMatch("backup directory", run.directory, /^(\/(?!\.{1,2}(\/|$))[^/\0-\x1f]+)+\/?$/);
  const folder = `${run.directory.replace(/\/$/, "")}/${hostName}`;
  const stamp = `${run.date}-${run.run}`;
  const stem = `${prefixOf(kind)}${hostName}-${stamp}`;
  const file = `${stem}.${ending}`;
  return {
    folder,
    file,
    path: `${folder}/${file}`,
    part: `${folder}/${file}.part`,
    work: `${folder}/${stem}.work`,
    stamp,
  };
}

const endingOf = (kind: BackupKind): BackupEnding => (kind === "etcd-snapshot" ? "db" : "tar.gz");

/**
 * A regular expression for the names of finished backups of a kind and host, as this program makes them. A file with
 * another name is somebody else's, and is never counted or removed.
 */
export function namePattern(kind: BackupKind, hostName: string): string {
  const ending = kind === "etcd-snapshot" ? "db" : "tar(\\.gz)?";
  return `${prefixOf(kind)}${hostName.replaceAll(".", "\\.")}-[0-9]{8}-[0-9]{6}-[0-9a-f]{6}\\.${ending}`;
}

function mustMatch(what: string, value: string, pattern: RegExp): void {
  if (!pattern.test(value))
    throw new Refusal(
      "backup-misnamed",
      `refusing to take a backup: ${what} ${JSON.stringify(value)} does not match ${pattern.source}`,
    );
}

/** Of a backup's file: `20261124-213301-a1b2c3`, when and by which run; empty for any other name. */
export const backupRunIn = (name: string): string => /-(\d{8}-\d{6}-[0-9a-f]{6})\.[^/]*$/.exec(name)?.[1] ?? "";
