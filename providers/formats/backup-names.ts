/** Builds the file names of backups. No part of a name is taken from a host's output. */
import { Refusal } from "./text/refusal.ts";

/** Identifies the backups that one run of this program takes. */
export interface BackupRun {
  /** An absolute path on the host, e.g. `/backup`. As in Red Hat's guide, backups go into `<directory>/<host>`. */
  readonly directory: string;
  /** The id of the run (`[a-z0-9-]+`). It makes the file names of two runs on the same day differ. */
  readonly run: string;
  /** The date as YYYYMMDD. */
  readonly date: string;
}

/** `etcd-data` is a copy of a member's own folders. It belongs to no set, so it is neither counted nor pruned. */
export type BackupKind = "master" | "etcd-config" | "etcd-data" | "etcd-snapshot" | "etcd-v2" | "project";
export type BackupExtension = "tar.gz" | "tar" | "db" | "json.gz";

/** The paths of one backup on the host. `folder` has mode 0700, but its parent (e.g. /backup) may be less strict. */
export interface BackupLocation {
  readonly folder: string;
  readonly file: string;
  readonly path: string;
  /** The temporary path under which the backup is written. It is renamed once it is complete and verified. */
  readonly part: string;
  /** The folder for temporary files. It is removed when the run finishes. */
  readonly work: string;
  /** `<date>-<run>`, which is part of every file name of this run. */
  readonly stamp: string;
}

/** Returns the prefix of a backup's file name. A master's archive has none, as in Red Hat's guide. */
const filePrefixOf = (kind: BackupKind): string => (kind === "master" ? "" : `${kind}-`);

/** @throws Refusal if a name could lead outside the backup folder, or is unsafe for a shell or a terminal */
export function backupLocation(
  kind: BackupKind,
  hostName: string,
  run: BackupRun,
  extension = defaultExtension(kind),
): BackupLocation {
  requireMatch("host name", hostName);
  requireMatch("run id", run.run);
  requireMatch("date", run.date);
  requireMatch("backup directory", run.directory);
  const folder = `${run.directory.replace(/\/$/, "")}/${hostName}`;
  const dateAndRunId = `${run.date}-${run.run}`;
  const baseName = `${filePrefixOf(kind)}${hostName}-${dateAndRunId}`;
  const file = `${baseName}.${extension}`;
  return {
    folder,
    file,
    path: `${folder}/${file}`,
    part: `${folder}/${file}.part`,
    work: `${folder}/${baseName}.work`,
    stamp: dateAndRunId,
  };
}

const defaultExtension = (kind: BackupKind): BackupExtension =>
  kind === "etcd-snapshot" ? "db" : kind === "project" ? "json.gz" : "tar.gz";

/** Returns a regex for the names of this program's finished backups. Other files are never counted or removed. */
export function backupNamePattern(kind: BackupKind, hostName: string): string {
  const extension = defaultExtension(kind).replace(".gz", kind === "project" ? "\\.gz" : "(\\.gz)?");
  return `${filePrefixOf(kind)}${hostName.replaceAll(".", "\\.")}-[0-9]{8}-[0-9]{6}-[0-9a-f]{6}\\.${extension}`;
}

const reportBug = "This is a bug in openshift-masters. Please report it.";

const pathFields = {
  "host name": {
    pattern: /^[A-Za-z0-9][A-Za-z0-9._-]{0,252}$/,
    details:
      "A host name must start with a letter or a digit. It may have up to 253 letters, digits, dots, hyphens and underscores.",
    fix: "Correct the host name in the stack configuration.",
  },
  "run id": {
    pattern: /^[a-z0-9][a-z0-9-]{0,99}$/,
    details: "A run id may have up to 100 lower-case letters, digits and hyphens, and must not start with a hyphen.",
    fix: reportBug,
  },
  date: { pattern: /^\d{8}$/, details: "The date must have the form YYYYMMDD.", fix: reportBug },
  "backup directory": {
    pattern: /^(\/(?!\.{1,2}(\/|$))[^/\0-\x1f]+)+\/?$/,
    details:
      "The directory must be an absolute path other than `/`. It must not contain `//`, control characters, or a folder named `.` or `..`.",
    fix: "Correct `openshift-masters:backup.directory` in the stack configuration.",
  },
};

function requireMatch(fieldName: keyof typeof pathFields, value: string): void {
  const { pattern, ...explanation } = pathFields[fieldName];
  if (!pattern.test(value))
    throw new Refusal("backup-name-invalid", {
      summary: `The ${fieldName} ${JSON.stringify(value)} cannot be used in the path of a backup.`,
      ...explanation,
    });
}

/** Extracts the date and run id (`20261124-213301-a1b2c3`) from a backup's file name. Other names give "". */
export const parseBackupSetId = (name: string): string => /-(\d{8}-\d{6}-[0-9a-f]{6})\.[^/]*$/.exec(name)?.[1] ?? "";

/** Marks an archive that lacks unreadable files. It then belongs to no set, so it is neither counted nor pruned. */
export const incompleteFileName = (file: string): string => file.replace(/\.tar(?:\.gz)?$/, "-incomplete$&");

export const isIncompleteArchive = (path: string): boolean => /-incomplete\.tar[^/]*$/.test(path);
