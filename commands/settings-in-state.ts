/** The settings of a stack. */
import { type Settings, settingsFrom } from "../providers/settings.ts";
import { Refusal, messageOf } from "../providers/text/refusal.ts";
import { askPulumi } from "../tools/engine.ts";
import { projectFolder } from "./project.ts";
import { type StackChoice, readStackConfig, settingsFromConfig, stackFile } from "./stack-settings.ts";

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
