/** Finds the Pulumi plugin for `@pulumi/command`, which only load balancers of `kind: command` need. */
import { accessSync, constants, statSync } from "node:fs";
import { homedir } from "node:os";
import { delimiter, join } from "node:path";
import { getVersion } from "@pulumi/command/utilities.js";
import type { Settings } from "../../formats/settings.ts";
import { verbatim } from "../../formats/text/explained-error.ts";
import { cliCommand } from "../../formats/text/own-command.ts";

type EngineEnvironment = Readonly<Record<string, string | undefined>>;

export interface MissingPlugin {
  readonly message: string;
  /** True if the Pulumi engine is not allowed to download the plugin automatically. */
  readonly cannotDownload: boolean;
}

/** Describes the missing `command` plugin. Returns undefined if it is installed or no load balancer needs it. */
export function missingCommandPlugin(
  { loadBalancers }: Pick<Settings, "loadBalancers">,
  environment: EngineEnvironment,
): MissingPlugin | undefined {
  const names = Object.keys(loadBalancers).filter((name) => loadBalancers[name]?.kind === "command");
  if (names.length === 0 || findCommandPlugin(environment) !== undefined) return undefined;
  const installCommand = cliCommand("pulumi", "plugin", "install", "resource", "command", getVersion());
  const file = `pulumi-resource-command-v${getVersion()}-linux-${process.arch === "x64" ? "amd64" : process.arch}.tar.gz`;
  const cannotDownload = !willDownloadPlugin(environment);
  return {
    cannotDownload,
    message: [
      `The Pulumi plugin "command" ${getVersion()} is not in ${pluginFolder(environment)} or on PATH.`,
      `The plugin is needed for \`kind: command\` in ${names.map((name) => `\`openshift-masters:loadBalancers.${name}\``).join(" and ")}.`,
      cannotDownload
        ? "To install the plugin, run:"
        : "Pulumi will now download the plugin. Only if the download fails, run:",
      verbatim(installCommand),
      "Without internet access, copy the plugin's archive from the GitHub releases of pulumi/pulumi-command, and run:",
      verbatim(`${installCommand} --file ${file}`),
    ].join("\n"),
  };
}

export const willDownloadPlugin = (environment: EngineEnvironment): boolean =>
  !isTrue(environment["PULUMI_DISABLE_AUTOMATIC_PLUGIN_ACQUISITION"]) && findCommandPlugin(environment) === undefined;

/** Finds the plugin's executable as Pulumi's `GetPluginPath` does: first on PATH, then in Pulumi's plugin folder. */
export function findCommandPlugin(environment: EngineEnvironment): string | undefined {
  const path = isTrue(environment["PULUMI_IGNORE_AMBIENT_PLUGINS"]) ? "" : (environment["PATH"] ?? "");
  return [...path.split(delimiter).filter((folder) => folder !== ""), pluginFolder(environment)]
    .map((folder) => join(folder, "pulumi-resource-command"))
    .find(isExecutableFile);
}

const pluginFolder = ({ PULUMI_HOME: home = "" }: EngineEnvironment): string =>
  join(home === "" ? join(homedir(), ".pulumi") : home, "plugins", `resource-command-v${getVersion()}`);

/** Parses a boolean environment variable in the same way as the Pulumi engine. */
const isTrue = (text = ""): boolean => text === "1" || text.toLowerCase() === "true";

export function isExecutableFile(file: string): boolean {
  try {
    accessSync(file, constants.X_OK);
    return statSync(file).isFile();
  } catch {
    return false;
  }
}
