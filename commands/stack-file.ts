/** Chooses the stack for a command that runs without the engine, and reads its configuration as the engine would. */
import { existsSync } from "node:fs";
import { refuseUnknownKeys } from "../providers/formats/check-settings.ts";
import { isYamlMapping } from "../providers/formats/config-yaml.ts";
import { cliCommand } from "../providers/formats/text/own-command.ts";
import { Refusal, withRefusalContext } from "../providers/formats/text/refusal.ts";
import {
  type PulumiProject,
  readYamlMapping,
  stackFileOf,
  stackNameOf,
  stackNamesOf,
} from "../providers/remote/machine/project-files.ts";
import { noProjectRefusal } from "./project.ts";

export interface StackChoice {
  /** The stack's name. */
  readonly stack?: string | undefined;
  /** The stack's configuration file, as an alternative to its name. */
  readonly configFile?: string | undefined;
}

/**
 * Chooses the stack from the options, then from `PULUMI_STACK`, and otherwise takes the only stack. `pulumi stack
 * select` is ignored, because a cron job would then act on the stack that someone selected last.
 * @throws Refusal if the stack is ambiguous or does not exist
 */
export function chooseStack(
  project: PulumiProject,
  { stack, configFile }: StackChoice,
  fromEnvironment: string | undefined,
): { name: string | undefined; file: string } {
  const existing = (file: string): string => {
    if (existsSync(file)) return file;
    if (project.file === undefined && configFile === undefined) throw noProjectRefusal();
    throw new Refusal("stack-unknown", {
      summary: `The stack configuration ${file} does not exist.`,
      fix: "Select an existing stack with --stack, or pass its configuration file with --config-file.",
    });
  };
  if (configFile !== undefined) return { name: stack ?? stackNameOf(configFile), file: existing(configFile) };
  const name = stack ?? (fromEnvironment || onlyStack(project));
  return { name, file: existing(stackFileOf(project, name)) };
}

function onlyStack(project: PulumiProject): string {
  const { file: projectFile, stackFolder, ending, exampleStack } = project;
  const all = stackNamesOf(project);
  const stacks = all.length > 1 ? all.filter((name) => name !== exampleStack) : all;
  const [stack, ...more] = stacks;
  if (stack === undefined && projectFile === undefined) throw noProjectRefusal();
  if (stack === undefined)
    throw new Refusal("stack-unknown", {
      summary: `No stack configuration (Pulumi.<stack>${ending}) was found in ${stackFolder}.`,
      fix: `To create one, run \`${cliCommand("init")}\`. Or pass another project's folder with --cwd.`,
    });
  if (more.length > 0)
    throw new Refusal("stack-unknown", {
      summary: `The project has several stacks: ${stacks.join(", ")}.`,
      fix: "Select a stack with --stack, or set the environment variable PULUMI_STACK.",
    });
  return stack;
}

/** Returns the configuration as the program would see it, with namespaced keys and the project's defaults. */
export function readStackConfig(
  file: string,
  { name, defaults }: Pick<PulumiProject, "name" | "defaults"> = { name: "openshift-masters", defaults: {} },
  text?: string,
): Record<string, unknown> {
  const config = readYamlMapping(file, text)["config"] ?? {};
  if (!isYamlMapping(config))
    throw new Refusal("settings", {
      summary: `\`config:\` in ${file} is not a YAML mapping.`,
      fix: "Write the settings under `config:` as indented `key: value` lines.",
    });
  const fullKey = (key: string): string => (key.includes(":") ? key.replace(":config:", ":") : `${name}:${key}`);
  const all = Object.fromEntries(
    [...Object.entries(defaults), ...Object.entries(config)].map(([key, value]) => [fullKey(key), value]),
  );
  withRefusalContext(file, () => refuseUnknownKeys(Object.keys(all)));
  return all;
}
