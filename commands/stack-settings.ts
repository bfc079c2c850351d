/** The stack's configuration for commands that run without the engine, checked as the program checks it. */
import { existsSync, readFileSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { parse } from "yaml";
import { filterKeys, mapValues } from "../providers/collections.ts";
import {
  type Settings,
  checkSettings,
  configuredValue,
  settingKeys,
  settingsFrom,
  unknownKeys,
} from "../providers/settings.ts";
import { Refusal, messageOf } from "../providers/text/refusal.ts";
import { askPulumi } from "../tools/engine.ts";
import { projectFolder } from "./project.ts";

export interface StackChoice {
  /** Name of the stack. */
  readonly stack?: string | undefined;
  /** Or its file. */
  readonly configFile?: string | undefined;
}

const example = "prod";

/**
 * The file: the one named, or the only one of the checkout besides the example's.
 * @throws Refusal when it is not clear which
 */
export function stackFile(folder: string, choice: StackChoice): string {
  const file =
    choice.configFile ??
    (choice.stack === undefined ? onlyStackFile(folder) : join(folder, `Pulumi.${choice.stack}.yaml`));
  if (!existsSync(file))
    throw new Refusal(
      "settings",
      `there is no configuration ${file}; name the stack with --stack, or its file with --config-file`,
    );
  return file;
}

function onlyStackFile(folder: string): string {
  const stacks = readdirSync(folder).flatMap((name) => /^Pulumi\.(.+)\.yaml$/.exec(name)?.[1] ?? []);
  const others = stacks.filter((stack) => stack !== example);
  const [stack = example, ...more] = others;
  if (more.length > 0)
    throw new Refusal("settings", `there are several stacks (${others.join(", ")}): name one with --stack`);
  return join(folder, `Pulumi.${stack}.yaml`);
}

/** What the file sets. @throws Refusal for a key that nothing reads */
export function readStackConfig(file: string): Record<string, unknown> {
  const { config = {} } = (parse(readFileSync(file, "utf8")) ?? {}) as { config?: Record<string, unknown> };
  const unknown = unknownKeys(Object.keys(config));
  if (unknown.length > 0)
    throw new Refusal("settings", `${file}: there is no key openshift-masters:${unknown.join(", ")}`);
  return config;
}

/**
 * Checks it. A passphrase of the key is a secret that only the engine can open: it is taken from the environment
 * instead. So are the values for the commands of a load balancer; nothing here runs those, and they are left out.
 * @throws Refusal with one line for each thing that is wrong
 */
export function settingsFromConfig(
  config: Readonly<Record<string, unknown>>,
  environment: Readonly<Record<string, string | undefined>>,
): Settings {
  const raw = Object.fromEntries(
    settingKeys.map((key) => {
      const value = config[`openshift-masters:${key}`];
      // where pulumi has written the file, a scalar is in quotes
      return [key, typeof value === "string" ? configuredValue(value) : value];
    }),
  );
  const loadBalancers = withoutEnvironments(raw["loadBalancers"]);
  return checkSettings({ ...raw, loadBalancers, ssh: withPassphrase(raw["ssh"], environment) });
}

export const passphraseVariable = "OPENSHIFT_MASTERS_SSH_PASSPHRASE";

function withPassphrase(ssh: unknown, environment: Readonly<Record<string, string | undefined>>): unknown {
  if (typeof ssh !== "object" || ssh === null || !("sshPassphrase" in ssh)) return ssh;
  const { sshPassphrase, ...rest } = ssh;
  const given = environment[passphraseVariable] ?? (typeof sshPassphrase === "string" ? sshPassphrase : undefined);
  if (given === undefined && !("agent" in rest && rest.agent === true))
    throw new Refusal(
      "settings",
      `ssh.sshPassphrase is a secret that only pulumi can open: put it into ${passphraseVariable}, or use the agent (ssh-add; agent: true)`,
    );
  return given === undefined ? rest : { ...rest, sshPassphrase: given };
}

function withoutEnvironments(loadBalancers: unknown): unknown {
  const isObject = (value: unknown): value is object => typeof value === "object" && value !== null;
  if (!isObject(loadBalancers) || Array.isArray(loadBalancers)) return loadBalancers;
  return mapValues(loadBalancers as Record<string, unknown>, (entry) =>
    isObject(entry) && "kind" in entry && entry.kind === "command"
      ? filterKeys({ ...entry }, (key) => key !== "environment")
      : entry,
  );
}

/** The settings of a stack. */
type EnvironmentVariables = Readonly<Record<string, string | undefined>>;

/** The settings in the stack's file; if a program sets them itself, those in the state. @throws Refusal */
export async function settingsOfStack(choice: StackChoice, environment: EnvironmentVariables): Promise<Settings> {
  const file = stackFile(projectFolder(), choice);
  const config = readStackConfig(file);
  if (config["openshift-masters:masters"] !== undefined) return settingsFromConfig(config, environment);
  const stack = choice.stack ?? /Pulumi\.(.+)\.yaml$/.exec(file)?.[1] ?? "";
  const refusal = (why: string): Refusal => new Refusal("settings", `${file} has no openshift-masters:masters, ${why}`);
  const words = ["stack", "export", "--show-secrets", "--stack", stack];
  const state = await askPulumi(words, projectFolder()).catch((error: unknown) => {
    throw refusal(`and its state cannot be read: ${messageOf(error)}`);
  });
  const settings = settingsInState(state);
  if (settings === undefined) throw refusal("nor does the state have any of a program");
  return settings;
}

/** What the program gave at the last `up`; undefined where it gave nothing. */
export function settingsInState(text: string): Settings | undefined {
  const { deployment } = JSON.parse(text) as {
    deployment?: { resources?: { urn: string; inputs?: Record<string, unknown> }[] };
  };
  const given = deployment?.resources?.find(({ urn }) => urn.endsWith("$pulumi:providers:pulumi-nodejs::settings"));
  if (given === undefined) return undefined;
  return settingsFrom((key) => {
    const value = given.inputs?.[`openshift-masters:${key}`];
    if (typeof value === "string") return value;
    // a secret, opened: JSON in JSON
    const { plaintext } = (value ?? {}) as { plaintext?: string };
    return plaintext === undefined ? undefined : (JSON.parse(plaintext) as string);
  });
}
