/** Writes a master's files to an empty machine. */
import { posix } from "node:path";
import { hasApiManifest, manifestPaths } from "../../cluster/archive/master-files.ts";
import { masterPaths } from "../../cluster/paths.ts";
import { pluralize } from "../../engine/pages/layout.ts";
import { type MachineIdentity, whyNotSameMachine } from "../../formats/machines.ts";
import type { Settings } from "../../formats/settings.ts";
import { Refusal } from "../../formats/text/refusal.ts";
import type { RemoteHost } from "../../remote/host/host.ts";
import { type RestoreRequest, restoreFiles } from "../restore/apply.ts";
import type { EntriesToRestore } from "../restore/compare.ts";
import { linksInput, linksScript } from "../restore/script.ts";
import { type ArchivedFile, packAsTar } from "../store/master-archives.ts";
import { decryptionOptionsFor } from "../store/open-archive.ts";
import { diffAgainstHost } from "./collect.ts";

export interface UnpackOptions extends Pick<RestoreRequest, "run" | "root"> {
  readonly settings: Settings;
  /** The machine that the host must be. No files are written to any other machine. */
  readonly machine: MachineIdentity | undefined;
}

interface UnpackedArchive extends Pick<RestoreRequest, "backup" | "tarBuffer"> {
  readonly entries: EntriesToRestore;
  /** Includes the static pod manifests. */
  readonly files: readonly ArchivedFile[];
}

/** The API's manifest is written last, so that the next run repeats a partial restore. */
export async function unpackFiles(
  host: RemoteHost,
  { backup, tarBuffer, entries, files }: UnpackedArchive,
  { settings, machine, run, root = "" }: UnpackOptions,
): Promise<void> {
  const { machine: seen, differences } = await diffAgainstHost(host, entries, root);
  const doubt = whyNotSameMachine(seen, machine);
  if (doubt !== undefined)
    throw new Refusal("restore-other-machine", {
      summary: `${host.name} is not the machine that this restore was planned for.`,
      details: `No files were restored, because ${doubt}.`,
      fix: `Check that the address of ${host.name} leads to the right machine.`,
    });
  const commonOptions = { backup, folder: posix.join(settings.backup.directory, host.name), run, root };
  await restoreFiles(host, {
    ...commonOptions,
    decryption: decryptionOptionsFor(settings.backup.identity),
    differences,
    ...(tarBuffer && { tarBuffer }),
  });
  const folders = [...entries.files, ...differences.map(({ entry }) => entry)].filter(({ type }) => type === "folder");
  const stdin = linksInput([...new Set(folders), ...entries.links], run);
  await host.run(linksScript(root), {
    what: `restoring ${pluralize(entries.links.length, "link")} from the backup`,
    deadline: 300,
    stdin,
  });
  // If the archive has both an enabled and a disabled copy of a manifest, use the enabled copy.
  const filesByName = new Map(
    files
      .filter(({ entry }) => manifestPaths.includes(`/${entry.path}`))
      .toReversed()
      .map((file) => [posix.basename(file.entry.path), file]),
  );
  const manifests = [...filesByName]
    .toSorted(([a], [b]) => Number(hasApiManifest([a])) - Number(hasApiManifest([b])))
    .map(([name, { entry, bytes }]) => ({
      entry: { ...entry, path: `${masterPaths.disabled.slice(1)}/${name}` },
      bytes,
    }));
  for (const manifest of manifests) {
    const { differences } = await diffAgainstHost(host, { folders: [], files: [manifest.entry] }, root);
    await restoreFiles(host, { ...commonOptions, decryption: {}, tarBuffer: await packAsTar([manifest]), differences });
  }
}
