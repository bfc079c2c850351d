/** Destroys a retired host's credentials if they are saved in a verified archive, and checks that they are gone. */
import { join } from "node:path";
import { z } from "zod";
import { hashFile, readManifest, tarArchivesIn } from "../../backup/store/local-archive.ts";
import { verifiableManifestSchema } from "../../backup/store/own-backups.ts";
import { findReasonNotToDestroy, retiredAs } from "../../checks/destroying-credentials.ts";
import { probeDestroyableFiles } from "../../cluster/credentials/collect.ts";
import { destroyFilesScript, shredFileCommands } from "../../cluster/credentials/destroy-script.ts";
import type { HashedFile } from "../../cluster/credentials/facts.ts";
import { isHomeKubeconfig, isRestorable } from "../../cluster/credentials/paths.ts";
import { destroyableCredentials } from "../../cluster/credentials/table.ts";
import { masterPaths } from "../../cluster/paths.ts";
import type { StepContext } from "../../engine/lifecycle/session.ts";
import { remoteHostOf } from "../../engine/lifecycle/step-context.ts";
import type { Step } from "../../engine/model/step.ts";
import { pluralize } from "../../engine/pages/layout.ts";
import { contentEntrySchema, sha256Schema, type ManifestEntry } from "../../formats/archive-entries.ts";
import { splitIntoChunks } from "../../formats/collections.ts";
import { ifReachable } from "../../formats/facts.ts";
import { type MachineIdentity, isSameMachine, machineSchema } from "../../formats/machines.ts";
import { ExplainedError, verbatim } from "../../formats/text/explained-error.ts";
import { pulumiCli } from "../../formats/text/own-command.ts";
import { escapeControls, lastLines, truncatedList } from "../../formats/text/quote.ts";
import { Refusal } from "../../formats/text/refusal.ts";
import { readLocalMachine } from "../../remote/machine/local-host.ts";

/** The maximum number of files that one command destroys. Files with identical contents count as one. */
const filesPerCommand = 50;

/** The time allowed per file. `shred` overwrites it three times and renames it repeatedly, with a sync each time. */
const secondsPerFile = 6;

/**
 * Shreds the retired host's credential files. A second run skips files that are gone. `root` is a prefix for tests.
 * @throws Refusal if destroying is not allowed; ExplainedError if files remain. Both explain how to continue.
 */
export async function destroyCredentials(
  context: StepContext,
  { host: name }: Pick<Step<"destroy-credentials">, "host">,
  root = "",
): Promise<void> {
  const { session, change, log } = context;
  const credentialKinds = destroyableCredentials(
    name,
    change.settings.backup.directory,
    retiredAs(name, change),
    change.hosts[name]?.credentialPaths,
  );
  const host = remoteHostOf(context, name);
  const foundFiles = await probeDestroyableFiles(host, credentialKinds, root);
  if (foundFiles.length === 0) {
    log(`${name}: found no credentials to destroy`);
    return;
  }
  const machine = await requireSafeToDestroy(context, name);
  const folder = join(session.archive, name);
  const savedIds = await findArchivedFiles(folder, { name, machine }, new Set(foundFiles.flatMap(archivedFileIdsOf)));
  if (savedIds === undefined) throw shredRefusal(name, `${folder} has no intact backup archive of these credentials`);
  const savedFiles = foundFiles
    .filter((file) => archivedFileIdsOf(file).some((key) => savedIds.has(key)))
    .toSorted((a, b) => shredOrderOf(a) - shredOrderOf(b));
  const hashes = [...new Set(savedFiles.map(({ sha256 }) => sha256))];
  const errors: string[] = [];
  for (const batch of splitIntoChunks(hashes, filesPerCommand)) {
    const files = savedFiles.filter(({ sha256 }) => batch.includes(sha256));
    const { stderr } = await host.run(destroyFilesScript(machine, files, root), {
      what: "destroying credentials",
      deadline: 30 + secondsPerFile * files.length,
    });
    errors.push(...lastLines(stderr, 3));
  }
  const remainingPaths = new Set((await probeDestroyableFiles(host, credentialKinds, root)).map(({ path }) => path));
  const filesLeft = savedFiles.filter(({ path }) => remainingPaths.has(path));
  if (filesLeft.length > 0)
    throw new ExplainedError({
      summary: `Could not destroy ${pluralize(filesLeft.length, "credential file")} on ${name}.`,
      output: errors.slice(0, 3).map((line) => escapeControls(line)),
      fix: [
        `Destroy the files manually, as root on ${name}${filesLeft.length > 12 ? ` (only the first 12 of ${filesLeft.length} are listed)` : ""}:`,
        ...shredFileCommands(filesLeft.slice(0, 12)).map(verbatim),
        `Then run \`${pulumiCli("up")}\` again.`,
        `Alternatively, ${keepCredentialsAdvice()}`,
      ],
    });
  log(
    `${name}: destroyed ${pluralize(savedFiles.length, "credential file")}; the backup archives in ${folder} contain copies`,
  );
  const unsavedPaths = foundFiles.filter((file) => !savedFiles.includes(file)).map(({ path }) => path);
  if (unsavedPaths.length > 0)
    log(
      `${name}: did not destroy these credential files, because no backup archive has a copy: ${truncatedList(unsavedPaths, 12)}`,
    );
}

/** Returns the host's machine. @throws Refusal if its credentials must not be destroyed */
async function requireSafeToDestroy(
  { session, sharedFacts, change: wanted }: StepContext,
  name: string,
): Promise<MachineIdentity> {
  session.forget();
  const { world, change } = await session.collectFacts(wanted);
  const localMachine = await readLocalMachine();
  const reason = findReasonNotToDestroy(name, {
    world,
    change,
    lastUpIdentities: sharedFacts.identities,
    localMachine,
  });
  const machine = ifReachable(world.hosts[name])?.identity;
  if (reason !== undefined || machine === undefined) throw shredRefusal(name, reason ?? "the host is unreachable");
  return machine;
}

/**
 * Users' kubeconfigs are destroyed first, because the master's own files are needed to recognize them. Next comes
 * master-config.yaml, because its absence keeps later runs from backing up the partly emptied host.
 */
const shredOrderOf = ({ path }: HashedFile): number =>
  isHomeKubeconfig(path) ? 0 : path === masterPaths.masterConfig ? 1 : 2;

/** Identifies a file by content and path, because a file can only be restored if it is archived under its own path. */
export const archivedFileId = (path: string, sha256: string): string => `${sha256} ${path}`;
const archivedFileIdsOf = ({ path, listedAs = path, sha256 }: HashedFile): string[] =>
  [path, listedAs].map((name) => archivedFileId(name, sha256));

const keepCredentialsAdvice = (): string =>
  `set \`openshift-masters:credentials\` to \`keep\` and run \`${pulumiCli("up")}\`. That run leaves the credentials on the host, and prints commands for destroying them manually. Run those commands only on the retired machine.`;

const shredRefusal = (name: string, reason: string): Refusal =>
  new Refusal("credentials-kept", {
    summary: `The credentials on ${name} were not destroyed.`,
    details: `This program cannot destroy the credentials safely. Cause: ${reason}`,
    fix: [
      `To let this program try again, fix the cause and run \`${pulumiCli("up")}\`.`,
      `To finish the retirement without this step, ${keepCredentialsAdvice()}`,
    ],
  });

const archiveManifestSchema = verifiableManifestSchema.extend({
  ...machineSchema.shape,
  entries: z.array(contentEntrySchema.extend({ sha256: sha256Schema.exactOptional() })),
});

interface CandidateArchive {
  readonly archive: string;
  readonly takenAt: string;
  /** The hash of the archive file as it is stored, whether encrypted or not. */
  readonly sha256: string;
  readonly fileIds: readonly string[];
}

/**
 * Returns the wanted file ids (see `archivedFileId`) that are saved in a machine's archives, searching the newest
 * first. An archive is ignored unless its hash matches its manifest. Returns undefined if no archive is intact.
 */
export async function findArchivedFiles(
  folder: string,
  { name, machine }: { readonly name: string; readonly machine: MachineIdentity },
  wanted: ReadonlySet<string>,
): Promise<ReadonlySet<string> | undefined> {
  const candidates: CandidateArchive[] = [];
  for (const archive of await tarArchivesIn(folder)) {
    const { data } = archiveManifestSchema.safeParse(await readManifest(archive));
    if (data?.host !== name || !isSameMachine(machine, data)) continue;
    // Skip an encrypted archive if its manifest lacks the encrypted file's hash, which is needed to check the archive.
    if (data.encrypted !== undefined && data.stored === undefined) continue;
    const fileIds = restorableFileIds(data.entries).filter((key) => wanted.has(key));
    candidates.push({ archive, takenAt: data.takenAt, sha256: (data.stored ?? data).sha256, fileIds });
  }
  let savedIds: Set<string> | undefined;
  for (const candidate of candidates.toSorted((a, b) => (a.takenAt > b.takenAt ? -1 : 1))) {
    const idsSoFar = savedIds;
    if (idsSoFar !== undefined && candidate.fileIds.every((key) => idsSoFar.has(key))) continue;
    if ((await hashFile(candidate.archive).catch(() => "")) !== candidate.sha256) continue;
    savedIds = new Set([...(savedIds ?? []), ...candidate.fileIds]);
  }
  return savedIds;
}

/** Returns an `archivedFileId` for each restorable file in an archive. A hard link counts as a copy of its target. */
function restorableFileIds(entries: readonly ManifestEntry[]): string[] {
  const files = new Map(entries.filter(({ type }) => type === "file").map((entry) => [entry.path, entry]));
  return entries.flatMap(({ path, type, target = "" }) => {
    const { sha256: hash, size = 0 } = files.get(type === "link" ? target : path) ?? {};
    return hash !== undefined && isRestorable(path, size) ? archivedFileId(`/${path}`, hash) : [];
  });
}
