/** Chooses the stack for a command that runs without the engine, and reads its configuration as the engine would. */
import { existsSync, readdirSync } from "node:fs";
import { basename, extname, join, resolve } from "node:path";
import { refuseUnknownKeys } from "../providers/formats/check-settings.ts";
import { mapValues } from "../providers/formats/collections.ts";
import { isCheckout, programRoot } from "../providers/formats/text/own-command.ts";
import { Refusal, withRefusalContext } from "../providers/formats/text/refusal.ts";
import { projectFileIn } from "./project.ts";
import { isYamlMapping, readYamlMapping } from "./yaml-file.ts";

export interface StackChoice {
  /** The stack's name. */
  readonly stack?: string | undefined;
  /** The stack's configuration file, as an alternative to its name. */
  readonly configFile?: string | undefined;
}

export interface PulumiProject {
  readonly name: string;
  /** The folder that contains the stack configuration files. */
  readonly stackFolder: string;
  /** The extension of those files, including the dot. It is the same as that of the project file. */
  readonly ending: string;
  /** Values for the keys that a stack does not set. */
  readonly defaults: Readonly<Record<string, unknown>>;
  /** The example stack that comes with a checkout. It is chosen only if no other stack exists. */
  readonly exampleStack: string | undefined;
}

/** @throws Refusal if the project file cannot be read */
export function readProject(folder: string): PulumiProject {
  const file = projectFileIn(folder);
  const { name, stackConfigDir, config } = file === undefined ? {} : readYamlMapping(file);
  return {
    name: typeof name === "string" ? name : "openshift-masters",
    stackFolder: resolve(folder, typeof stackConfigDir === "string" ? stackConfigDir : "."),
    ending: file === undefined ? ".yaml" : extname(file),
    exampleStack: isCheckout && folder === programRoot ? "prod" : undefined,
    defaults: mapValues(isYamlMapping(config) ? config : {}, (entry) =>
      isYamlMapping(entry) ? (entry["default"] ?? entry["value"]) : entry,
    ),
  };
}

/** Returns undefined if the file is not named `Pulumi.<stack>.yaml`, `.yml` or `.json`. */
const stackNameOf = (file: string): string | undefined => /^Pulumi\.(.+)\.(?:ya?ml|json)$/.exec(basename(file))?.[1];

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
    throw new Refusal("settings", {
      summary: `The stack configuration ${file} does not exist.`,
      fix: "Select an existing stack with --stack, or pass its configuration file with --config-file.",
    });
  };
  if (configFile !== undefined) return { name: stack ?? stackNameOf(configFile), file: existing(configFile) };
  const name = stack ?? (fromEnvironment || onlyStack(project));
  // A full name is organization/project/stack.
  const file = join(project.stackFolder, `Pulumi.${name.replace(/^.*\//, "")}${project.ending}`);
  return { name, file: existing(file) };
}

function onlyStack({ stackFolder, ending, exampleStack }: PulumiProject): string {
  const files = existsSync(stackFolder) ? readdirSync(stackFolder).filter((name) => name.endsWith(ending)) : [];
  const all = files.flatMap((file) => stackNameOf(file) ?? []).sort();
  const stacks = all.length > 1 ? all.filter((name) => name !== exampleStack) : all;
  const [stack, ...more] = stacks;
  if (stack === undefined)
    throw new Refusal("settings", {
      summary: `No stack configuration (Pulumi.<stack>${ending}) was found in ${stackFolder}.`,
      fix: "Run the command in the project's folder, or pass that folder with --cwd.",
    });
  if (more.length > 0)
    throw new Refusal("settings", {
      summary: `The project has several stacks: ${stacks.join(", ")}.`,
      fix: "Select a stack with --stack, or set the environment variable PULUMI_STACK.",
    });
  return stack;
}

/** Returns the configuration as the program would see it, with namespaced keys and the project's defaults. */
export function readStackConfig(
  file: string,
  { name, defaults }: Pick<PulumiProject, "name" | "defaults"> = { name: "openshift-masters", defaults: {} },
): Record<string, unknown> {
  const config = readYamlMapping(file)["config"] ?? {};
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
