/** Restores a master's backup on a reinstalled machine. */
import { type UnpackOptions, unpackFiles } from "../../../backup/new-machine/apply.ts";
import { entriesToRestore } from "../../../backup/restore/compare.ts";
import { readListedFiles } from "../../../backup/store/master-archives.ts";
import { manifestPaths } from "../../../cluster/archive/master-files.ts";
import type { StepContext } from "../../../engine/lifecycle/session.ts";
import { remoteHostOf } from "../../../engine/lifecycle/step-context.ts";
import type { Step } from "../../../engine/model/step.ts";
import type { RemoteHost } from "../../../remote/host/host.ts";

export async function restoreOnNewMachine(context: StepContext, step: Step<"restore-master">): Promise<void> {
  const { session, change } = context;
  await unpackMaster(remoteHostOf(context, step.host), step, {
    settings: change.settings,
    machine: step.machine,
    run: session.set,
  });
}

export async function unpackMaster(
  host: RemoteHost,
  { archive, paths, privateFolders }: Pick<Step<"restore-master">, "archive" | "paths" | "privateFolders">,
  options: UnpackOptions,
): Promise<void> {
  const { backup, files } = await readListedFiles(archive, manifestPaths, options.settings);
  await unpackFiles(host, { backup, files, entries: entriesToRestore(backup.entries, paths, privateFolders) }, options);
}
