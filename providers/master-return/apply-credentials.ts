/** Puts credentials that were destroyed on a master back, from its archive on this machine. */
import { posix } from "node:path";
import { type StepContext, hostOfChange } from "../change/apply-context.ts";
import type { Step } from "../change/step.ts";
import { putBackFiles } from "../restore/apply.ts";
import { Refusal } from "../text/refusal.ts";
import { packedInTar, readArchivedFiles } from "./look-archives.ts";
import { placeOnHost } from "./look-credentials.ts";

/** Only on the machine that the archive is of, and never in place of a file that is there. */
export async function restoreCredentials(context: StepContext, step: Step<"restore-credentials">): Promise<void> {
  const { session, change } = context;
  const host = hostOfChange(context, step.host);
  const { backup, files: archived } = await readArchivedFiles(step.archive, step.paths, change.settings);
  const { machineId, files, differences } = await placeOnHost(host, archived);
  if (machineId !== backup.machineId)
    throw new Refusal("return-other-machine", `${step.archive} is not of the machine that answers for ${step.host}`);
  await putBackFiles(host, {
    backup,
    opening: {},
    packed: await packedInTar(files),
    differences: differences.filter(({ state }) => state === "new"),
    folder: posix.join(change.settings.backup.directory, step.host),
    run: session.set,
  });
}
