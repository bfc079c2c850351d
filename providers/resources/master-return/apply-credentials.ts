import { posix } from "node:path";
import { isHomeFolderFile, locateOnHost } from "../../backup/collect-credentials.ts";
import { restoreFiles, readBackup } from "../../backup/restore/apply.ts";
import { packAsTar, readVerifiedFiles } from "../../backup/store/master-archives.ts";
import { decryptionOptionsFor } from "../../backup/store/open-archive.ts";
import { maxCredentialBytes } from "../../cluster/credentials/paths.ts";
import { restoreInHomeScript } from "../../cluster/credentials/restore-scripts.ts";
import type { StepContext } from "../../engine/lifecycle/session.ts";
import { remoteHostOf } from "../../engine/lifecycle/step-context.ts";
import { returningHosts } from "../../engine/model/change-hosts.ts";
import type { Step } from "../../engine/model/step.ts";
import { whyNotSameMachine } from "../../formats/machines.ts";
import { escapeControls } from "../../formats/text/quote.ts";
import { Refusal } from "../../formats/text/refusal.ts";
import { formatSkippedKubeconfigs } from "./plan-host.ts";

/** Restores missing credentials from a backup, only on the machine that it came from. `root` is a prefix for tests. */
export async function restoreCredentials(
  context: StepContext,
  step: Pick<Step<"restore-credentials">, "host" | "archive" | "paths">,
  root = "",
): Promise<void> {
  const { session, change, log } = context;
  const host = remoteHostOf(context, step.host);
  const backup = await readBackup(step.archive, decryptionOptionsFor(change.settings.backup.identity));
  const archivedFiles = await readVerifiedFiles(backup, step.paths, change.settings, maxCredentialBytes);
  const systemFiles = archivedFiles.filter((file) => !isHomeFolderFile(file));
  const { machine, files, differences } = await locateOnHost(host, systemFiles, root);
  const doubt = whyNotSameMachine(machine, returningHosts(change)[step.host]?.machine ?? backup.machine);
  if (doubt !== undefined)
    throw new Refusal("restore-other-machine", {
      summary: `The backup of ${step.host} was taken on a different machine.`,
      details: `The machine that now answers as ${step.host} is not the expected one: ${doubt}. No credentials were restored.`,
      fix: `Check that the address of ${step.host} leads to the right machine.`,
    });
  await restoreFiles(host, {
    backup,
    decryption: {},
    tarBuffer: await packAsTar(files),
    differences: differences.filter(({ state }) => state === "new"),
    folder: root + posix.join(change.settings.backup.directory, step.host),
    run: session.set,
    root,
  });
  for (const { entry, bytes } of archivedFiles.filter(isHomeFolderFile)) {
    const options = { what: `restoring /${escapeControls(entry.path)}`, deadline: 120, stdin: bytes };
    const { stdout } = await host.run(restoreInHomeScript(entry, root), options);
    if (!/^restored$/m.test(stdout)) log(`${step.host}: ${formatSkippedKubeconfigs([`/${entry.path}`])}`);
  }
}
