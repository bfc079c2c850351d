/**
 * The types of the formats that have no zod schema. They are composed of the product's types. Fields that the product
 * writes without a type are declared here, and tests/scripts/json-schemas.lab.test.ts compares them with real output.
 */
import type { Unwrap } from "@pulumi/pulumi";
import type { ControlPlane } from "../../../components/control-plane.ts";
import type * as program from "../../../index.ts";
import type { ArchiveOptions, BackupRecord } from "../../../providers/backup/apply-archive.ts";
import type { CheckedPlace, SetStatus } from "../../../providers/backup/collect-status.ts";
import type { UploadResult } from "../../../providers/backup/off-site/apply-upload.ts";
import type { SetOwner } from "../../../providers/backup/owner.ts";
import type { ListedBackup } from "../../../providers/backup/sets.ts";
import type { SnapshotRecord, TestRestore } from "../../../providers/backup/snapshot-record.ts";
import type { FollowUpReport } from "../../../providers/checks/follow-up/report.ts";
import type { RetirementRecord } from "../../../providers/engine/pages/follow-up.ts";
import type { ArchiveEntry } from "../../../providers/formats/archive-entries.ts";
import type * as entries from "../../../providers/remote/record/entries.ts";
import type { NamedOperation } from "../../../providers/remote/record/operations.ts";

type WithOptional<T, Key extends keyof T> = Omit<T, Key> & Partial<Pick<T, Key>>;

/** A step or command of `record --json` has the fields of its first line, and those of its last line if there is one. */
type MergedLines<Begin, End> = Omit<{ at: string } & Begin & Partial<Omit<End, keyof Begin>>, "kind" | "state">;

type RunOrigin = Omit<entries.RunBeginEntry, keyof entries.RunHosts | "kind" | "state" | "pid">;

interface RunInJson extends Partial<Omit<RunOrigin, "adoption" | "preliminary" | "only">> {
  run: string;
  started?: string;
  ended?: string;
  result: string;
  operations: NamedOperation[];
  privateKeysSentTo: string[];
  steps?: MergedLines<entries.StepBeginEntry, entries.StepEndEntry>[];
  commands?: MergedLines<entries.CommandBeginEntry, entries.CommandEndEntry>[];
  events?: (FormatTypes["auditLineHeader"] & (entries.HostEventEntry | entries.ResourceEndEntry))[];
}

interface StoredSteps {
  at: string;
  steps: { step: string; host: string; took: string; result: string }[];
}

type ManifestOfSnapshot = Pick<SnapshotRecord, "revision" | "keys" | "liveKeys" | "rehearsal">;

export interface FormatTypes {
  report: WithOptional<FollowUpReport, "hosts" | "actions"> & {
    stack?: string;
    error?: string;
    stored: { retired: Record<string, StoredSteps>; report: Record<string, RetirementRecord> };
  };
  record: { format: 1; ok: boolean; notes: string[]; runs: RunInJson[] };
  auditLineHeader: Pick<entries.RecordEntry, "at" | "run" | "after">;
  auditLineContent: entries.EntryContent;
  backup: {
    format: 1;
    ok: boolean;
    set?: string;
    complete: boolean;
    files: ListedBackup[];
    rehearsal?: TestRestore;
    offSite?: UploadResult;
    errors: string[];
  };
  backupList: { format: 1; sets: SetStatus[]; errors: string[] };
  backupCheck: {
    format: 1;
    ok: boolean;
    stack?: string;
    message: string;
    maxAgeSeconds: number;
    local: CheckedPlace;
    offSite?: CheckedPlace;
  };
  backupManifest: { format: 1; kind: ListedBackup["kind"]; host?: string; owner?: SetOwner } & WithOptional<
    BackupRecord,
    "archive" | "files"
  > &
    Pick<ArchiveOptions, "leftOut"> &
    Partial<ManifestOfSnapshot> & { restore?: string[]; entries?: ArchiveEntry[] | number };
  stackOutputs: { [Name in keyof typeof program]: Unwrap<(typeof program)[Name]> };
  componentBackups: Unwrap<ControlPlane["backups"]>;
  loadBalancerPool: { loadBalancer: string; servers: Record<string, string> };
}
