/** Finds the archive to restore on a freshly installed machine, and checks that the required software is there. */
import { basename, join } from "node:path";
import {
  findArchiveProblem,
  hasApiManifest,
  manifestPaths,
  manifestsIn,
  packageListPath,
  pathsToInspect,
  pathsToRestore,
  predictRestoredFacts,
  settingsNotBackedUp,
} from "../../cluster/archive/master-files.ts";
import { linkResolver } from "../../cluster/drill/archived-files.ts";
import { expiryOf, parsePemCertificates, type CertificateFacts } from "../../cluster/master/certificates.ts";
import { probeConfiguredPaths } from "../../cluster/master/collect.ts";
import type { MasterFacts } from "../../cluster/master/facts.ts";
import { imagesOf } from "../../cluster/master/pod-mounts.ts";
import type { NewMachineFacts, SiblingModel } from "../../cluster/master/return-facts.ts";
import { masterPaths } from "../../cluster/paths.ts";
import type { ProbeContext } from "../../engine/lifecycle/probes.ts";
import { filePathsIn, type ArchiveEntry } from "../../formats/archive-entries.ts";
import { parseBackupSetId } from "../../formats/backup-names.ts";
import { parentFolder, resolveHostPath } from "../../formats/host-paths.ts";
import type { MachineIdentity } from "../../formats/machines.ts";
import { explanationText, linesOfParagraphs, messageOf } from "../../formats/text/explained-error.ts";
import { pulumiCli } from "../../formats/text/own-command.ts";
import { Refusal } from "../../formats/text/refusal.ts";
import type { RemoteHost } from "../../remote/host/host.ts";
import { fetchLastArchives, offSiteOf } from "../off-site/apply-fetch.ts";
import { newestSavedProject } from "../project/apply.ts";
import type { SavedImages } from "../project/format.ts";
import { probeFiles, type VerifiedBackup } from "../restore/apply.ts";
import { type EntriesToRestore, type FileDifference, compareFiles, entriesToRestore } from "../restore/compare.ts";
import { namedSetFirst } from "../sets.ts";
import { Catalogue } from "../store/catalogue.ts";
import { readManifest } from "../store/local-archive.ts";
import { archivesOfMaster, readArchivedFiles, readVerifiedFiles, skippedArchives } from "../store/master-archives.ts";
import { decryptionOptionsFor } from "../store/open-archive.ts";
import { storedFileSchema } from "../store/stored-sets.ts";
import { collectPrerequisites } from "./collect-prerequisites.ts";
import { readDerivedArchive, textsOf } from "./collect-sibling.ts";

/** A restore keeps the machine's own multipath.conf, as openshift-ansible does. It may be needed to boot from a SAN. */
const multipathConf = "/etc/multipath.conf";

/** Chooses the archive to restore on a new machine, and predicts the host's state after the restore. Never throws. */
export async function collectNewMachine(
  session: ProbeContext,
  host: RemoteHost,
  facts: MasterFacts,
  otherMasters: readonly RemoteHost[],
  model?: SiblingModel,
): Promise<NewMachineFacts> {
  try {
    const owner = model?.derivation.sibling ?? host.name;
    const { backup, files, passedOver: skipReasons } = await newestIntactArchive(session, owner);
    const { archive, takenAt = "" } = backup;
    const archived = textsOf(files);
    const problem = findArchiveProblem(backup.entries, archived);
    if (problem !== undefined)
      return { archive: { unknown: `The newest backup archive of ${owner}, ${archive}, ${problem}.` }, facts };
    const derived =
      model && (await readDerivedArchive(backup, archived, model.derivation, session.settings, model.live));
    const [entries, texts] = derived ? [derived.entries, textsOf(derived.files)] : [backup.entries, archived];
    // etcd's own disk may have survived the reinstallation.
    const restoredFacts = await probeConfiguredPaths(host, predictRestoredFacts(facts, entries, texts));
    if ("unreachable" in restoredFacts) return { archive: { unknown: restoredFacts.unreachable }, facts };
    const all = derived?.paths ?? pathsToRestore(entries, texts);
    const { differences } = await diffAgainstHost(host, entriesToRestore(entries, all));
    const keepsMultipath = differences.some(
      ({ entry, state }) => `/${entry.path}` === multipathConf && state === "differs",
    );
    const paths = all.filter((path) => path !== multipathConf || !keepsMultipath);
    const software = { packages: archived.get(packageListPath)?.text ?? "", images: imagesOf(manifestsIn(texts)) };
    const isAlone = otherMasters.length === 0;
    const saved = isAlone ? await savedImagesOf(session) : undefined;
    const { lacks, notes } = await collectPrerequisites(host, otherMasters, software, saved?.images);
    const unreadDigests = (saved?.unread ?? [])
      .slice(0, 3)
      .map((reason) => `Saved image digests could not be read: ${reason}`);
    notes.push(...unreadDigests);
    const certificates = [
      ...restoredFacts.certificates,
      ...(isAlone ? await kubeletCertificateIn(backup, session) : []),
    ];
    const missingSettings = derived ? [] : settingsNotBackedUp(entries, texts);
    if (missingSettings.length > 0)
      notes.push(
        isAlone
          ? `The archive of ${host.name} is from an older release, and lacks ${missingSettings.join(", ")}. Set these up manually, if the master had them.`
          : `Before you run \`${pulumiCli("up")}\`, copy ${missingSettings.join(", ")} from another master to ${host.name}. Skip any path that the other master does not have. The older openshift-masters release that backed up ${host.name} did not save these settings.`,
      );
    if (keepsMultipath)
      notes.push(
        `${multipathConf} will not be restored on ${host.name}. The new machine has its own settings in this file, and may need them to boot. No action is needed.`,
      );
    return {
      archive: {
        archive,
        takenAt,
        paths,
        passedOver: skipReasons,
        lacks,
        notes,
        unreadDigests,
        problems: derived?.problems,
      },
      facts: { ...restoredFacts, certificates },
    };
  } catch (error) {
    return { archive: { unknown: messageOf(error) }, facts };
  }
}

/** A project that cannot be read does not stop a rebuild. `unread` has the reasons. */
const savedImagesOf = (context: ProbeContext): Promise<{ images: SavedImages | undefined; unread: string[] }> =>
  context.once("saved images", async () => {
    const { store, failure } = await offSiteOf(context);
    const decryption = decryptionOptionsFor(context.settings.backup.identity);
    const { found, skipped } = await Catalogue.open(context, { store })
      .then((catalogue) => newestSavedProject({ catalogue, decryption }, { needsImages: true }))
      .catch((error: unknown) => ({ found: undefined, skipped: [messageOf(error)] }));
    return { images: found?.project.images, unread: skipped.concat(failure?.message ?? []) };
  });

/** Without an API, a kubelet starts only with a valid certificate in node.kubeconfig. admin.kubeconfig can replace that. */
async function kubeletCertificateIn(backup: VerifiedBackup, { settings }: ProbeContext): Promise<CertificateFacts[]> {
  const read = async (path: string): Promise<string> => {
    const target = linkResolver(backup.entries)(path) ?? path;
    const isSaved = filePathsIn(backup.entries).has(target);
    return isSaved ? ((await readVerifiedFiles(backup, [target], settings))[0]?.bytes.toString() ?? "") : "";
  };
  const endOf = async (path: string): Promise<number | undefined> => {
    const [, data, value = ""] = /^ *client-certificate(-data)?: *["']?([^\s"']+)/m.exec(await read(path)) ?? [];
    const pem = data ? Buffer.from(value, "base64").toString() : await read(resolveHostPath(value, parentFolder(path)));
    const [certificate] = parsePemCertificates(pem);
    return certificate && expiryOf(certificate);
  };
  const [own, admin = 0] = [await endOf(masterPaths.nodeKubeconfig), await endOf(masterPaths.adminKubeconfig)];
  return own === undefined ? [] : [{ path: masterPaths.nodeKubeconfig, ends: Math.max(own, admin) }];
}

/**
 * Finds a master's intact archive in the named set, or else its newest. It searches by host name, as the machine id
 * changes with each replacement.
 * @throws Refusal if there is no intact archive, or if the newest is encrypted and cannot be decrypted
 */
async function newestIntactArchive(context: ProbeContext, name: string) {
  const { archive: all, settings } = context;
  const folder = join(all, name);
  const skipReasons = [...(await fetchLastArchives(context, name))];
  const catalogue = await Catalogue.open(context, { host: name });
  const archives = await archivesOfMaster(await catalogue.archivesOf(name));
  for (const { archive, listed } of namedSetFirst(archives, context, (each) => parseBackupSetId(each.archive))) {
    if (!hasApiManifest(manifestPaths.filter((path) => listed.includes(path)))) continue;
    try {
      const paths = pathsToInspect.filter((path) => listed.includes(path));
      const contents = await readArchivedFiles(archive, paths, settings);
      return { ...contents, passedOver: [...(await skippedArchives(catalogue, name, archive)), ...skipReasons] };
    } catch (error) {
      if (error instanceof Refusal && error.code === "backup-identity") {
        const { path } = storedFileSchema.safeParse(await readManifest(archive)).data ?? {};
        if (path === "") throw error;
        const copy = `Or copy the unencrypted ${basename(archive, ".age")} from ${settings.backup.directory}/${name} on the old machine to ${folder}.`;
        throw new Refusal(error.code, {
          ...error.explanation,
          fix: [...linesOfParagraphs(error.explanation.fix), copy],
        });
      }
      // A refusal's fix is left out, because it says to use another archive, which this loop already does.
      skipReasons.push(
        error instanceof Refusal
          ? explanationText({ ...error.explanation, fix: undefined })
          : `${archive}: ${messageOf(error)}`,
      );
    }
  }
  const [firstReason] = skipReasons;
  throw new Refusal("restore-no-archive", {
    summary: `There is no intact backup archive of ${name} in ${folder}.`,
    details:
      firstReason ??
      (catalogue.localSets("all").length > catalogue.localSets("possible").length
        ? "The sets of other clusters were not considered."
        : undefined),
    fix: `If you have an intact archive elsewhere, copy it and its .json manifest to ${folder}.`,
  });
}

/** Lists what a restore would change on the host, parents first. @throws Refusal if a path has another file type */
export async function diffAgainstHost(
  host: RemoteHost,
  { folders, files }: Pick<EntriesToRestore, "folders" | "files">,
  root = "",
): Promise<{ machine: MachineIdentity; differences: FileDifference[] }> {
  const all = [...folders, ...files].toSorted((a, b) => (a.path < b.path ? -1 : 1));
  const { machine, seen } = await probeFiles(host, all, root);
  const needsComparison = (entry: ArchiveEntry | undefined, index: number): boolean =>
    entry !== undefined && (!folders.includes(entry) || seen[index]?.is === "absent");
  return {
    machine,
    differences: compareFiles(
      all.filter(needsComparison),
      seen.filter((_seen, index) => needsComparison(all[index], index)),
    ),
  };
}
