/** Loads and validates a stack's settings for commands that run without the engine. */
import { renderExplanation } from "../providers/engine/pages/error-page.ts";
import {
  type SettingsSource,
  checkSettings,
  parseConfigValue,
  readSettings,
} from "../providers/formats/check-settings.ts";
import { mapValues } from "../providers/formats/collections.ts";
import { isYamlMapping, settingsSource } from "../providers/formats/config-yaml.ts";
import { findInlineKeys } from "../providers/formats/inline-keys.ts";
import { findMisplacedSettings } from "../providers/formats/misplaced-settings.ts";
import { envVariableName, settingKeys, type Settings } from "../providers/formats/settings.ts";
import { messageOf } from "../providers/formats/text/explained-error.ts";
import { pulumiCli } from "../providers/formats/text/own-command.ts";
import { escapeControls } from "../providers/formats/text/quote.ts";
import { Refusal } from "../providers/formats/text/refusal.ts";
import { ignoreProjectSecrets } from "../providers/remote/machine/git-ignore.ts";
import { misplacedSettingsIn, readConfigText, readProject } from "../providers/remote/machine/project-files.ts";
import { reportWaitsTo } from "../providers/remote/machine/slow-queries.ts";
import { terminalColumns } from "../providers/remote/machine/terminal.ts";
import { setStackFile } from "../providers/remote/record/origin.ts";
import { queryPulumi } from "../tools/engine.ts";
import { showProgress } from "../tools/progress.ts";
import { projectFolder, suggestRun } from "./project.ts";
import { type StackChoice, chooseStack, readStackConfig } from "./stack-file.ts";

export interface StackOptions extends StackChoice {
  /** Whether to omit the line on stderr that shows the chosen stack. */
  readonly quiet: boolean;
  /** Called if a `backup` setting is misplaced. The defaults would store plain text, upload nothing and delete sets. */
  readonly onMisplacedBackup?: (refusal: Refusal) => void;
}

export const needingBackupSettings = (options: StackOptions): StackOptions => ({
  ...options,
  onMisplacedBackup: (refusal) => {
    throw refusal;
  },
});

/**
 * Validates the configuration. Only the engine can decrypt secrets, so the SSH key's passphrase is taken from the
 * environment instead. The `environment` of a `command` load balancer keeps only its names, because nothing here runs
 * its commands.
 * @throws Refusal with one line for each problem
 */
export function settingsFromConfig(
  config: Readonly<Record<string, unknown>>,
  environment: Readonly<Record<string, string | undefined>>,
  source?: SettingsSource,
): Settings {
  const raw = Object.fromEntries(
    settingKeys.map((key) => {
      const value = config[`openshift-masters:${key}`];
      // Pulumi quotes scalars when it writes the file, so strings have to be parsed.
      return [key, typeof value === "string" ? parseConfigValue(value) : value];
    }),
  );
  const loadBalancers = withEmptyEnvironments(raw["loadBalancers"]);
  return checkSettings({ ...raw, loadBalancers, ssh: withPassphrase(raw["ssh"], environment) }, source);
}

export const passphraseVariable = "OPENSHIFT_MASTERS_SSH_PASSPHRASE";

function withPassphrase(ssh: unknown, environment: Readonly<Record<string, string | undefined>>): unknown {
  if (typeof ssh !== "object" || ssh === null || !("sshPassphrase" in ssh)) return ssh;
  const { sshPassphrase, ...rest } = ssh;
  // A value that is not encrypted, such as a number, is left for the schema to check.
  const isEncrypted = isYamlMapping(sshPassphrase) && "secure" in sshPassphrase;
  const given = environment[passphraseVariable] ?? (isEncrypted ? undefined : sshPassphrase);
  if (given === undefined && !("agent" in rest && rest.agent === true))
    throw new Refusal("settings", {
      summary: "This command cannot decrypt the passphrase of the SSH key.",
      details: "`ssh.sshPassphrase` is a Pulumi secret, and this command reads the stack configuration without Pulumi.",
      fix: `Put the passphrase in the environment variable ${passphraseVariable}. Alternatively, load the key with \`ssh-add\` and set \`ssh.agent\` to true.`,
    });
  return given === undefined ? rest : { ...rest, sshPassphrase: given };
}

function withEmptyEnvironments(loadBalancers: unknown): unknown {
  if (!isYamlMapping(loadBalancers)) return loadBalancers;
  return mapValues(loadBalancers, (entry) => {
    if (!isYamlMapping(entry) || entry["kind"] !== "command") return entry;
    // `secure` is Pulumi's key for an encrypted value. A wrong name is left for `up` to refuse.
    const names = Object.keys(entry["environment"] ?? {}).filter(
      (name) => name !== "secure" && envVariableName.safeParse(name).success,
    );
    return { ...entry, environment: Object.fromEntries(names.map((name) => [name, ""])) };
  });
}

/** Reports mistakes that `preview` and `up` refuse, even with `--quiet`. They must not stop a restore. */
function warnAbout(mistakes: readonly Refusal[]): void {
  for (const { explanation } of mistakes)
    console.error(`${renderExplanation(explanation, { columns: terminalColumns(), label: "Warning" })}\n`);
}

/**
 * Chooses the stack, prints its name on stderr, and changes to the project's folder, which is the base of the relative
 * paths in the settings. Resolve paths from the command line before calling this. May throw a Refusal.
 * @returns the settings in the stack's file, or those in the state if a program sets them itself
 */
export async function openStack(options: StackOptions, environment = process.env): Promise<Settings> {
  const settings = await loadSettings(options, environment);
  if (!options.quiet) reportWaitsTo((text, isNews) => (isNews ? showProgress(text) : undefined));
  warnAbout(findInlineKeys(settings));
  ignoreProjectSecrets(projectFolder(), settings);
  return settings;
}

async function loadSettings(options: StackOptions, environment: NodeJS.ProcessEnv): Promise<Settings> {
  const folder = projectFolder();
  const project = readProject(folder);
  const { name = "", file } = chooseStack(project, options, process.env["PULUMI_STACK"]);
  if (!options.quiet) console.error(escapeControls(name === "" ? `Stack: ${file}` : `Stack: ${name} (${file})`));
  const text = readConfigText(file);
  const config = readStackConfig(file, project, text);
  const misplaced = (only?: "backup"): Refusal[] => [
    ...misplacedSettingsIn(project.file, only),
    ...findMisplacedSettings(file, text, only),
  ];
  for (const refusal of misplaced("backup")) options.onMisplacedBackup?.(refusal);
  warnAbout(misplaced());
  process.chdir(folder);
  // The audit record reads the names from these variables, as it does under the engine.
  Object.assign(process.env, { PULUMI_STACK: name, PULUMI_NODEJS_PROJECT: project.name });
  setStackFile(file);
  suggestRun(options);
  if (config["openshift-masters:masters"] !== undefined)
    return settingsFromConfig(
      config,
      environment,
      settingsSource(file, () => text),
    );
  const refusal = (details: string, fixIfSetInCode: string): Refusal =>
    new Refusal("settings", {
      summary: `\`openshift-masters:masters\` is not set in ${file}.`,
      details,
      fix: [
        "Add `openshift-masters:masters` to that file, with an entry for each master.",
        `If your Pulumi program sets the masters in code, ${fixIfSetInCode} instead.`,
      ],
    });
  // Without a name, pulumi would export the selected stack.
  if (name === "")
    throw refusal(
      "The masters cannot be read from the Pulumi state either, because no stack name was given.",
      "add --stack <name>",
    );
  const args = ["stack", "export", "--show-secrets", "--stack", name];
  const state = await queryPulumi(args).catch((error: unknown) => {
    throw refusal(
      `The masters could not be read from the Pulumi state either. Cause: ${messageOf(error)}`,
      "fix the access to the Pulumi state",
    );
  });
  const settings = settingsInState(state);
  if (settings === undefined)
    throw refusal("The masters are not stored in the Pulumi state either.", `run \`${pulumiCli("up")}\` once`);
  return settings;
}

/** Returns the settings that the program passed at the last `up`, or undefined if it passed none. */
export function settingsInState(text: string): Settings | undefined {
  const { deployment } = JSON.parse(text) as {
    deployment?: { resources?: { urn: string; inputs?: Record<string, unknown> }[] };
  };
  const providerOf = (name: RegExp) =>
    deployment?.resources?.find(({ urn }) => name.test(urn.split("pulumi:providers:pulumi-nodejs::")[1] ?? ""));
  // Without a ControlPlane, a standalone backup resource may have the settings.
  const given = providerOf(/^settings$/) ?? providerOf(/-(?:backup|snapshot)-settings$/);
  if (given === undefined) return undefined;
  return readSettings((key) => {
    const value = given.inputs?.[`openshift-masters:${key}`];
    if (typeof value === "string") return value;
    // A decrypted secret holds its value as a JSON string.
    const { plaintext } = (value ?? {}) as { plaintext?: string };
    return plaintext === undefined ? undefined : (JSON.parse(plaintext) as string);
  });
}
