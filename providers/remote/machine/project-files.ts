/** Finds a project's files as pulumi does, and reads them within limits, for the commands and for the program. */
import { closeSync, existsSync, openSync, readdirSync, readSync, statSync } from "node:fs";
import { basename, dirname, extname, join, resolve } from "node:path";
import { mapValues } from "../../formats/collections.ts";
import { isYamlMapping, parseYamlMapping, refuseDeepNesting } from "../../formats/config-yaml.ts";
import { findMisplacedSettings } from "../../formats/misplaced-settings.ts";
import { decodeText } from "../../formats/text/encoding.ts";
import { isCheckout, programRoot } from "../../formats/text/own-command.ts";
import { Refusal } from "../../formats/text/refusal.ts";
import { errorCode } from "../host/errors.ts";
import { expandHome } from "./home.ts";

/** Tries the file extensions in the same order as pulumi. */
const projectFileIn = (folder: string): string | undefined =>
  ["json", "yaml", "yml"].map((extension) => join(folder, `Pulumi.${extension}`)).find((path) => existsSync(path));

export function findUpwards(folder: string, isWanted: (folder: string) => boolean): string | undefined {
  if (isWanted(folder)) return folder;
  return dirname(folder) === folder ? undefined : findUpwards(dirname(folder), isWanted);
}

/** Searches upwards for a folder with a project file. Falls back to `start`. */
export const findProjectFolder = (start: string): string =>
  findUpwards(start, (folder) => projectFileIn(folder) !== undefined) ?? start;

export interface PulumiProject {
  readonly name: string;
  readonly file: string | undefined;
  readonly backendUrl: string | undefined;
  readonly alwaysRefreshes: boolean;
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
  const { name, stackConfigDir, config, backend, options } = file === undefined ? {} : readYamlMapping(file);
  return {
    name: typeof name === "string" ? name : "openshift-masters",
    file,
    backendUrl: isYamlMapping(backend) && typeof backend["url"] === "string" ? backend["url"] : undefined,
    alwaysRefreshes: isYamlMapping(options) && options["refresh"] === "always",
    stackFolder: resolve(folder, typeof stackConfigDir === "string" ? stackConfigDir : "."),
    ending: file === undefined ? ".yaml" : extname(file),
    exampleStack: isCheckout && folder === programRoot ? "prod" : undefined,
    defaults: mapValues(isYamlMapping(config) ? config : {}, (entry) =>
      isYamlMapping(entry) ? (entry["default"] ?? entry["value"]) : entry,
    ),
  };
}

/** Returns the folder of a `file://` backend. */
export function backendFolderOf(projectFolder: string, url = ""): string | undefined {
  const [, path] = /^file:\/\/([^?]*)/.exec(url) ?? [];
  return path === undefined ? undefined : resolve(projectFolder, expandHome(path));
}

/** Returns undefined if the file is not named `Pulumi.<stack>.yaml`, `.yml` or `.json`. */
export const stackNameOf = (file: string): string | undefined =>
  /^Pulumi\.(.+)\.(?:ya?ml|json)$/.exec(basename(file))?.[1];

export function stackNamesOf({ stackFolder, ending }: PulumiProject): string[] {
  const files = existsSync(stackFolder) ? readdirSync(stackFolder).filter((name) => name.endsWith(ending)) : [];
  return files.flatMap((file) => stackNameOf(file) ?? []).sort();
}

/** @param stack a name, or a full name such as organization/project/stack */
export const stackFileOf = ({ stackFolder, ending }: PulumiProject, stack: string): string =>
  join(stackFolder, `Pulumi.${stack.replace(/^.*\//, "")}${ending}`);

/** Reads a file that has already been read. A pipe counts as empty, because it can be read only once. */
export const rereadConfigText = (file: string): string =>
  existsSync(file) && statSync(file).isFile() ? readConfigText(file) : "";

export const misplacedSettingsIn = (file: string | undefined, only?: "backup"): Refusal[] =>
  file === undefined ? [] : findMisplacedSettings(file, rereadConfigText(file), only);

/** For comparison, a stack with a thousand nodes takes 100 KiB. */
const maxConfigBytes = 4 * 2 ** 20;

export const readYamlMapping = (file: string, text = readConfigText(file)): Record<string, unknown> =>
  parseYamlMapping(file, text);

/** As in YAML's specification, a carriage return alone is a line break. */
export function readConfigText(file: string): string {
  const text = decodeText(readConfigBytes(file)).replaceAll(/\r\n?/g, "\n");
  if (text.includes("\0"))
    throw new Refusal("settings", {
      summary: `${file} contains NUL bytes. It may have been saved as UTF-16 on Windows.`,
      fix: "Save the file as UTF-8.",
    });
  refuseDeepNesting(file, text);
  return text;
}

function readConfigBytes(file: string): Buffer {
  const limit = `${maxConfigBytes / 2 ** 20} MiB`;
  let reason: string;
  try {
    const stats = statSync(file);
    // A pipe is accepted, for `--config-file <(…)`. Its size is known only once it has been read.
    const bytes = stats.isFile() || stats.isFIFO() ? readAtMost(file, maxConfigBytes + 1) : undefined;
    if (bytes !== undefined && bytes.length <= maxConfigBytes) return bytes;
    reason = bytes ? `larger than the limit of ${limit}` : "not a regular file";
  } catch (error) {
    reason = errorCode(error);
  }
  throw new Refusal("settings", {
    summary: `Could not read the configuration file ${file} (${reason}).`,
    fix: `Check that the path is correct. It must be a readable file of at most ${limit}.`,
  });
}

function readAtMost(file: string, maxBytes: number): Buffer {
  const [descriptor, buffer] = [openSync(file, "r"), Buffer.alloc(maxBytes)];
  try {
    let length = 0;
    for (let count = 1; count > 0 && length < maxBytes; length += count)
      count = readSync(descriptor, buffer.subarray(length));
    return buffer.subarray(0, length);
  } finally {
    closeSync(descriptor);
  }
}
