/** The report of a backup drill, as printed by `drill --json`. */
import { z } from "zod";
import type { ArchivedFiles } from "../../cluster/drill/archived-files.ts";
import { certificateFactsOf, certificatePaths, etcdCertificatePaths } from "../../cluster/master/certificates.ts";
import { imagesOf } from "../../cluster/master/pod-mounts.ts";
import { masterPaths, staticPodManifests } from "../../cluster/paths.ts";
import { escapeControls } from "../../formats/text/quote.ts";
import type { BackupSet } from "../sets.ts";

const stringField = z.string();
const stringList = z.array(stringField);

const bootResultSchema = z.object({
  master: stringField,
  member: stringField,
  seconds: z.number().describe("From the first file that was unpacked until the API was ready"),
  revision: stringField.describe("Of the restored etcd; decimal"),
  takenAt: stringField.describe("ISO 8601: when the snapshot was taken"),
  memory: z.number().describe("Bytes of the booted processes at their greatest, and of their files"),
  versions: stringList,
  programsFrom: stringField,
  objects: z.array(z.object({ kind: stringField, backup: z.number(), today: z.number().optional() })),
  todayUnknown: stringField.optional().describe("Why the cluster of today could not be asked"),
  certificates: z.array(z.object({ host: stringField, path: stringField, ends: stringField.describe("ISO 8601") })),
  lacks: z
    .object({
      packages: stringList.describe("All that the master had installed"),
      images: stringList.describe("Of its static pods"),
      absent: stringList.describe("Paths that it did not have"),
      leftOut: stringList.describe("Paths that its static pods mount, and that are not saved"),
      others: stringList,
    })
    .describe("What a real restore needs besides these backups"),
});

export const drillSchema = z
  .object({
    format: z.literal(1),
    made: stringField,
    result: z.enum(["passed", "failed", "not tried"]).describe("`not tried` says nothing about the backups"),
    set: stringField.describe("Empty if the drill ended before it chose one"),
    passedOver: stringList.describe("Newer sets that are incomplete or dated in the future"),
    files: z
      .array(z.object({ host: stringField, archive: stringField, sha256: stringField, bytes: z.number() }))
      .describe("Those that were proved"),
    cause: stringField.optional().describe("Why it failed, or was not tried"),
    booted: bootResultSchema.optional(),
  })
  .describe("What `openshift-masters drill` found");

export type DrillReport = z.infer<typeof drillSchema>;
export type BootedBackupSet = z.infer<typeof bootResultSchema>;

export const notTriedReport = (made: Date, cause: string): DrillReport => ({
  format: 1,
  made: made.toISOString(),
  result: "not tried",
  set: "",
  passedOver: [],
  files: [],
  cause,
});

/** A short result of a backup drill, for the audit record, the stack's state and `doctor`. */
export const drillSummarySchema = z.object({
  at: z.iso.datetime(),
  set: stringField,
  result: drillSchema.shape.result,
  says: stringField,
});
export type DrillSummary = z.infer<typeof drillSummarySchema>;

export function drillSummaryOf({ made, set, result, cause = "", booted }: DrillReport): DrillSummary {
  const counts = booted?.objects.slice(0, 3).map(({ kind, backup }) => `${backup} ${kind}`) ?? [];
  const message =
    booted === undefined
      ? cause
      : `the API of ${booted.master} was ready after ${booted.seconds} s, at revision ${booted.revision}, with ${counts.join(", ")}`;
  return { at: made, set, result, says: message };
}

/** Lists the expiry dates of the certificates that the API and etcd need to start, earliest first. */
export const certificateExpiries = (master: ArchivedFiles, member: ArchivedFiles): BootedBackupSet["certificates"] =>
  certificatePaths
    .flatMap((path) => {
      const { host, read } = etcdCertificatePaths.includes(path) ? member : master;
      const ends = certificateFactsOf([{ path, text: read(path) ?? "" }])[0]?.ends;
      return ends === undefined ? [] : { host, path, ends: new Date(ends * 1000).toISOString() };
    })
    .sort((a, b) => a.ends.localeCompare(b.ends));

export interface RestoreGapSources {
  readonly master: ArchivedFiles;
  /** The paths that the manifest of the master's archive lists as absent or skipped. */
  readonly manifest: { readonly absent: readonly string[]; readonly leftOut: readonly string[] };
  readonly set: BackupSet;
  /** The paths of the CA serial files in all archives of the backup set. */
  readonly serialPaths: readonly string[];
  readonly masterNames: readonly string[];
}

export function findRestoreGaps({
  master,
  manifest,
  set,
  serialPaths,
  masterNames,
}: RestoreGapSources): BootedBackupSet["lacks"] {
  const sanitize = (lines: readonly string[]): string[] => lines.map((line) => escapeControls(line.slice(0, 400)));
  const notBackedUp = masterNames.filter(
    (name) => !set.files.some(({ kind, host }) => kind === "master" && host === name),
  );
  const hasSerialFile = (suffix: string): boolean => serialPaths.some((path) => path.endsWith(suffix));
  return {
    packages: sanitize((master.read("/packages.txt") ?? "").replaceAll("\t", " ").split("\n").filter(Boolean)),
    images: sanitize(imagesOf(staticPodManifests.map((name) => master.read(`${masterPaths.pods}/${name}`) ?? ""))),
    absent: sanitize(manifest.absent),
    leftOut: sanitize(manifest.leftOut),
    others: [
      ...(notBackedUp.length === 0 ? [] : [`the files of ${notBackedUp.join(", ")}: this set has no archive of them`]),
      ...(hasSerialFile("master/ca.serial.txt")
        ? []
        : ["the serial of OpenShift's authority: no archive of this set has it"]),
      ...(hasSerialFile("etcd/ca/serial") ? [] : ["etcd's authority: no archive of this set has it"]),
      "the data of volumes and of the registry: no backup holds it",
    ],
  };
}
