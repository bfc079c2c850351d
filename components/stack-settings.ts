/** Reads and validates the stack's configuration before any resource is created. */
import { resolve } from "node:path";
import * as pulumi from "@pulumi/pulumi";
import { pulumiIndent, renderError } from "../providers/engine/pages/error-page.ts";
import { readSettings, refuseUnknownKeys, unknownKeys } from "../providers/formats/check-settings.ts";
import { settingsSource } from "../providers/formats/config-yaml.ts";
import { findInlineKeys } from "../providers/formats/inline-keys.ts";
import { type Settings, settingKeys } from "../providers/formats/settings.ts";
import { explanationText } from "../providers/formats/text/explained-error.ts";
import type { ManualLocation } from "../providers/formats/text/own-command.ts";
import { Refusal } from "../providers/formats/text/refusal.ts";
import { missingCommandPlugin } from "../providers/remote/machine/command-plugin.ts";
import { findEngineProcess } from "../providers/remote/machine/engine-command.ts";
import { ignoreProjectSecrets } from "../providers/remote/machine/git-ignore.ts";
import {
  findProjectFolder,
  misplacedSettingsIn,
  readProject,
  rereadConfigText,
  stackFileOf,
} from "../providers/remote/machine/project-files.ts";
import { terminalColumns } from "../providers/remote/machine/terminal.ts";
import { type ControlPlaneSettings, settingsReader } from "./given-settings.ts";

/** Creates an error without a stack trace, because Pulumi would spend seconds and gigabytes inspecting one. */
function asRunError(refusal: Refusal, location?: ManualLocation): Error {
  const page = renderError(refusal, terminalColumns() - pulumiIndent, location);
  return Object.assign(new pulumi.RunError(`The configuration was refused. Nothing was changed.\n\n${page}`), {
    stack: "",
  });
}

/**
 * Reads the `openshift-masters:` keys, whatever the project's name is, and merges them with the program's settings.
 * @throws RunError that explains the problem and its fix
 */
export function stackSettings(given: ControlPlaneSettings): {
  settings: Settings;
  read: (key: string) => string | undefined;
} {
  const folder = findProjectFolder(process.cwd());
  const project = withRunError(() => readProject(folder));
  const { args, cwd = "." } = findEngineProcess() ?? {};
  const verb = args?.verb;
  const configFile = resolve(cwd, args?.value("config-file") || stackFileOf(project, pulumi.getStack()));
  refuseMistakes(
    verb,
    withRunError(() => [project.file, configFile].flatMap(misplacedSettingsIn)),
  );
  withRunError(() => refuseUnknownKeys(Object.keys(pulumi.runtime.allConfig())));
  const unread = unknownKeys(Object.keys(given).map((key) => `openshift-masters:${key}`));
  if (unread.length > 0)
    throw asRunError(
      new Refusal("settings", {
        summary: `Unknown setting passed to ControlPlane: ${unread.join(", ")}.`,
        fix: `Use one of these settings: ${settingKeys.join(", ")}.`,
      }),
    );
  const config = new pulumi.Config("openshift-masters");
  const read = settingsReader(given, (key) => config.get(key));
  const settings = withRunError(() =>
    readSettings(
      read,
      settingsSource(configFile, () => rereadConfigText(configFile)),
    ),
  );
  refuseMistakes(verb, findInlineKeys(settings));
  ignoreProjectSecrets(folder, settings);
  const missing = missingCommandPlugin(settings, process.env);
  if (missing?.cannotDownload === true)
    throw asRunError(
      new Refusal("settings", {
        summary: 'Pulumi is not allowed to download the missing plugin "command".',
        details: "PULUMI_DISABLE_AUTOMATIC_PLUGIN_ACQUISITION is set.",
        fix: missing.message,
      }),
      "docs/how-to/use-another-load-balancer.md#install-the-command-plugin",
    );
  if (missing !== undefined)
    void pulumi.log.warn(
      explanationText({
        summary: missing.message,
        details: "A failed download changes nothing on the hosts.",
      }),
    );
  return { settings, read };
}

/** `refresh` and `destroy` may run the program too. They change no host, so they only get a warning. */
function refuseMistakes(verb: string | undefined, mistakes: readonly Refusal[]): void {
  for (const mistake of mistakes) {
    if (verb !== "refresh" && verb !== "destroy") throw asRunError(mistake);
    void pulumi.log.warn(mistake.message);
  }
}

function withRunError<T>(check: () => T): T {
  try {
    return check();
  } catch (error) {
    if (error instanceof Refusal) throw asRunError(error);
    throw error;
  }
}
