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
  seconds: z.number().describe("The time from the start of unpacking until the API server was ready"),
  revision: stringField.describe("The revision of the restored etcd, as a decimal number"),
  takenAt: stringField.describe("When the snapshot was taken, in ISO 8601"),
  memory: z.number().describe("The peak memory of the booted processes plus the size of their files, in bytes"),
  versions: stringList,
  programsFrom: stringField,
  objects: z.array(z.object({ kind: stringField, backup: z.number(), today: z.number().optional() })),
  todayUnknown: stringField.optional().describe("Why the live cluster could not be queried"),
  certificates: z.array(
    z.object({ host: stringField, path: stringField, ends: stringField.describe("The expiry time, in ISO 8601") }),
  ),
  lacks: z
    .object({
      packages: stringList.describe("All packages that were installed on the master"),
      images: stringList.describe("The images of the master's static pods"),
      absent: stringList.describe("Paths that did not exist on the master"),
      leftOut: stringList.describe("Paths that the master's static pods mount, but that are not backed up"),
      others: stringList,
    })
    .describe("What a real restore needs in addition to these backups"),
});

export const drillSchema = z
  .object({
    format: z.literal(1),
    made: stringField,
    result: z
      .enum(["passed", "failed", "not tried"])
      .describe("`not tried` means that the drill could not run, so the backups were not tested"),
    set: stringField.describe("The backup set. Empty if the drill stopped before it chose one"),
    passedOver: stringList.describe(
      "Newer backup sets that were skipped, because they are incomplete or dated in the future",
    ),
    files: z
      .array(z.object({ host: stringField, archive: stringField, sha256: stringField, bytes: z.number() }))
      .describe("The backup files that were verified"),
    cause: stringField.optional().describe("Why the drill failed or could not run"),
    booted: bootResultSchema.optional(),
  })
  .describe("The result of `openshift-masters drill`");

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

/** A set's last drill. */
export const setDrillSchema = z.object({ at: z.iso.datetime(), result: z.enum(["passed", "failed"]) });
export type SetDrill = z.infer<typeof setDrillSchema>;

export function drillSummaryOf({ made, set, result, cause = "", booted }: DrillReport): DrillSummary {
  const counts = booted?.objects.slice(0, 3).map(({ kind, backup }) => `${backup} ${kind}`) ?? [];
  const message =
    booted === undefined
      ? cause
      : `the API server from the backup of ${booted.master} was ready after ${booted.seconds} s, at etcd revision ${booted.revision}, with ${counts.join(", ")}`;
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
      ...(notBackedUp.length === 0 ? [] : [`the files of ${notBackedUp.join(", ")} (not in this backup set)`]),
      ...(hasSerialFile("master/ca.serial.txt")
        ? []
        : ["the serial file of the OpenShift CA (not in this backup set)"]),
      ...(hasSerialFile("etcd/ca/serial") ? [] : ["the etcd CA (not in this backup set)"]),
      "the data in volumes and in the registry (never included in these backups)",
    ],
  };
}
