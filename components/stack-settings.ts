/** Reads and validates the stack's configuration before any resource is created. */
import { resolve } from "node:path";
import * as pulumi from "@pulumi/pulumi";
import { pulumiIndent, renderError } from "../providers/engine/pages/error-page.ts";
import { readSettings, refuseUnknownKeys, unknownKeys } from "../providers/formats/check-settings.ts";
import { settingsSource } from "../providers/formats/config-yaml.ts";
import { findInlineKeys } from "../providers/formats/inline-keys.ts";
import { type Settings, settingKeys } from "../providers/formats/settings.ts";
import { type Explanation, explanationText } from "../providers/formats/text/explained-error.ts";
import type { ManualLocation } from "../providers/formats/text/refusal-codes.ts";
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
import { type ControlPlaneSettings, type KnownValues, settingsReader } from "./given-settings.ts";

/** Turns a refusal into an error without a stack trace, because Pulumi would spend seconds and gigabytes inspecting one. */
export function asRunError(refusal: unknown, location?: ManualLocation): unknown {
  if (!(refusal instanceof Refusal)) return refusal;
  const page = renderError(refusal, terminalColumns() - pulumiIndent, location);
  const message = `The configuration was refused. Nothing was changed.\n\n${page}`;
  // The message is fixed, because Pulumi would put a prefix before it for each input that waited for the settings.
  return Object.defineProperties(new pulumi.RunError(message), {
    message: { get: () => message, set: () => undefined },
    stack: { value: "", writable: true },
  });
}

export const settingsError = (explanation: Explanation, location?: ManualLocation): unknown =>
  asRunError(new Refusal("settings", explanation), location);

export interface StackSettings {
  readonly settings: Settings;
  /** Returns the value of an `openshift-masters:` key as JSON text. */
  readonly read: (key: string) => string | undefined;
  /** Validates the settings again, with the values of the program's Inputs. @throws RunError */
  readonly withValues: (known: KnownValues, hasPlaceholders: boolean) => StackSettings;
}

/**
 * Reads the `openshift-masters:` keys, whatever the project's name is, and merges them with the program's settings.
 * @throws RunError that explains the problem and its fix
 */
export function stackSettings(
  given: ControlPlaneSettings,
  defaults: Readonly<Record<string, string>> = {},
  hasInputs = false,
): StackSettings {
  const folder = findProjectFolder(process.cwd());
  const project = withRunError(() => readProject(folder));
  const { args, cwd = "." } = findEngineProcess() ?? {};
  const verb = args?.verb;
  const configFile = resolve(cwd, args?.value("config-file") || stackFileOf(project, pulumi.getStack()));
  const misplaced = withRunError(() => [project.file, configFile].flatMap((file) => misplacedSettingsIn(file)));
  refuseMistakes(verb, misplaced);
  withRunError(() => refuseUnknownKeys(Object.keys(pulumi.runtime.allConfig())));
  const unread = unknownKeys(Object.keys(given).map((key) => `openshift-masters:${key}`));
  if (unread.length > 0)
    throw settingsError({
      summary: `Unknown setting in the Pulumi program: ${unread.join(", ")}.`,
      fix: `Use one of these settings: ${settingKeys.join(", ")}.`,
    });
  const config = new pulumi.Config("openshift-masters");
  const source = { ...settingsSource(configFile, () => rereadConfigText(configFile)), programKeys: Object.keys(given) };
  const withValues: StackSettings["withValues"] = (known, hasPlaceholders) => {
    const read = settingsReader(given, known, (key) => config.get(key) ?? defaults[key]);
    return { read, withValues, settings: withRunError(() => readSettings(read, { ...source, hasPlaceholders })) };
  };
  const { settings, read } = withValues(new Map(), hasInputs);
  refuseMistakes(verb, findInlineKeys(settings));
  ignoreProjectSecrets(folder, settings);
  const missing = missingCommandPlugin(settings, process.env);
  if (missing?.cannotDownload === true)
    throw settingsError(
      {
        summary: 'Pulumi is not allowed to download the missing plugin "command".',
        details: "PULUMI_DISABLE_AUTOMATIC_PLUGIN_ACQUISITION is set.",
        fix: missing.message,
      },
      "docs/load-balancers.md#install-the-command-plugin",
    );
  if (missing !== undefined) {
    const details = "A failed download changes nothing on the hosts.";
    void pulumi.log.warn(explanationText({ summary: missing.message, details }));
  }
  return { settings, read, withValues };
}

/** `refresh` and `destroy` may run the program too. They change no host, so they only get a warning. */
function refuseMistakes(verb: string | undefined, mistakes: readonly Refusal[]): void {
  for (const mistake of mistakes) {
    if (verb !== "refresh" && verb !== "destroy") throw asRunError(mistake);
    void pulumi.log.warn(mistake.message);
  }
}

export function withRunError<T>(check: () => T): T {
  try {
    return check();
  } catch (error) {
    throw asRunError(error);
  }
}
