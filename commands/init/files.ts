/** Generates the contents of a new project's files. */
import { homedir } from "node:os";
import { isAbsolute, relative } from "node:path";
import { checkSettings } from "../../providers/formats/check-settings.ts";
import { ownValue, sortedKeysJson } from "../../providers/formats/collections.ts";
import { isYamlMapping } from "../../providers/formats/config-yaml.ts";
import { settingKeys, type Settings } from "../../providers/formats/settings.ts";
import { stackSchemaPath } from "../../providers/formats/text/own-command.ts";
import { escapeControls } from "../../providers/formats/text/quote.ts";
import type { HostLogIn, SshSettings } from "../../providers/remote/ssh/settings.ts";
import type { InventoryGroup } from "./hosts.ts";

/** Renders Pulumi.yaml. `backend` is the URL of the state backend, and is omitted if pulumi already has one. */
export const projectText = (backend?: string, name = "openshift-masters"): string =>
  `name: ${name} # Do not rename: the configuration keys and the Pulumi state depend on this name.
description: Retire an OpenShift Container Platform 3.11 master by deleting one line of configuration
runtime:
  name: nodejs
  options:
    typescript: false
options:
  refresh: always # Every preview and update starts by reading the current state of the hosts.
${backend === undefined ? "" : `backend:\n  url: ${backend} # To share the state with a team, use another backend. See \`login --help\`\n`}`;

export const programText = `module.exports = require("openshift-masters/program");\n`;
export const ignoreText = "node_modules/\nbackups/\nstate/\n*.log\n";

export interface HostLine {
  readonly kind: InventoryGroup;
  readonly name: string;
  readonly address: string;
  /** The login settings that differ from the common ones. */
  readonly logIn?: HostLogIn;
  /** A comment that explains why the address is only a guess. */
  readonly guess?: string | undefined;
  /** Why the host could not be queried. */
  readonly unreachable?: string | undefined;
}

export interface ProjectSetup {
  readonly inventory: HostLogIn & { readonly path: string; readonly host?: string; readonly address?: string };
  readonly ssh: SshSettings;
  /** Comments to write next to the keys of `ssh`. */
  readonly comments: Readonly<Record<string, string>>;
  readonly hosts: readonly HostLine[];
  /** Notes about what could not be imported from the inventory. */
  readonly notes: readonly string[];
}

const retireNodesHint =
  "  # To retire a node when you delete its entry, uncomment the next line. Otherwise, deleting the entry leaves the node in the cluster.\n  # openshift-masters:retireNodes: true\n";

const configHeader = `# yaml-language-server: $schema=./node_modules/openshift-masters/${stackSchemaPath}
# To retire a master, delete its entry from openshift-masters:masters, then run \`preview\`.
`;

/** Renders Pulumi.<stack>.yaml for complete settings, without their defaults, and with one line for each host. */
export function configTextOf(settings: Settings): string {
  const linesOf = (key: string, value: unknown, standard: unknown, depth: number): string[] => {
    if (value === undefined || sortedKeysJson(value) === sortedKeysJson(standard)) return [];
    const label = `${"  ".repeat(depth)}${key}:`;
    if (!isYamlMapping(value) || (depth > 1 && standard === undefined)) return [`${label} ${yamlFlow(value)}\n`];
    const inner = Object.entries(value).flatMap(([name, each]) =>
      linesOf(yamlScalar(name), each, isYamlMapping(standard) ? ownValue(standard, name) : undefined, depth + 1),
    );
    return [`${label}\n`, ...inner];
  };
  // The two required keys are written even if they have only defaults.
  const defaults = { ...checkSettings({ masters: settings.masters, inventory: {} }), masters: {}, inventory: {} };
  return `${configHeader}config:\n${settingKeys.flatMap((key) => linesOf(`openshift-masters:${key}`, settings[key], defaults[key], 1)).join("")}`;
}

/** Renders Pulumi.<stack>.yaml. */
export function configText({ inventory, ssh, comments, hosts, notes }: ProjectSetup): string {
  const group = (key: string, members: readonly HostLine[], indent = "    "): string =>
    members.length === 0
      ? ""
      : `${indent.slice(2)}${key}:\n${members.map((host) => `${indent}${hostLineText(host)}\n`).join("")}`;
  const ofKind = (wanted: InventoryGroup): HostLine[] => hosts.filter(({ kind }) => kind === wanted);
  const [etcd, loadBalancers, nodes] = [ofKind("etcd"), ofKind("loadBalancers"), ofKind("nodes")];
  const sshLines = Object.entries(ssh)
    .filter(([, value]) => value !== false)
    .map(([key, value]) => `    ${key}: ${yamlFlow(value)}${yamlComment(comments[key])}\n`);
  return `${configHeader}${notes.map((note) => `${yamlComment(note).trim()}\n`).join("")}config:
  openshift-masters:ssh:
${sshLines.join("")}${group("openshift-masters:masters", ofKind("masters"))}${
    loadBalancers.length === 0
      ? "  openshift-masters:loadBalancers: {} # The inventory has no hosts in [lb]. If the masters are behind a load balancer, add it here.\n"
      : group("openshift-masters:loadBalancers", loadBalancers)
  }${etcd.length === 0 ? "" : `  openshift-masters:etcd:\n${group("hosts", etcd, "      ")}`}${group("openshift-masters:nodes", nodes)}${nodes.length === 0 ? "" : retireNodesHint}  openshift-masters:inventory: ${yamlFlow(inventory)}
  # To delete retired hosts from /etc/hosts on the hosts above, uncomment the next line.
  # openshift-masters:etcHosts: clean
`;
}

const hostLineText = ({ name, address, logIn, guess }: HostLine): string =>
  `${yamlScalar(name)}: ${yamlFlow({ address, ...logIn })}${yamlComment(guess)}`;

const yamlComment = (text: string | undefined): string =>
  text === undefined ? "" : ` # ${escapeControls(text.replaceAll(/\s+/g, " "))}`;

function yamlFlow(value: unknown): string {
  if (typeof value === "string") return yamlScalar(value);
  if (typeof value !== "object" || value === null) return String(value);
  if (Array.isArray(value)) return `[${value.map(yamlFlow).join(", ")}]`;
  const pairs = Object.entries(value).map(([key, inner]) => `${key}: ${yamlFlow(inner)}`);
  return `{ ${pairs.join(", ")} }`;
}

/** Makes a path relative to the project or the home directory if possible, so that it also works for colleagues. */
export function portablePath(path: string): string {
  const from = (folder: string, as: string): string | undefined => {
    const relativePath = relative(folder, path);
    return relativePath === "" || relativePath.startsWith("..") || isAbsolute(relativePath)
      ? undefined
      : `${as}/${relativePath}`;
  };
  return from(process.cwd(), ".") ?? from(homedir(), "~") ?? path;
}

/** Quotes the text if YAML could parse it as anything other than a string. */
const yamlScalar = (text: string): string =>
  !/^(?:y|n|yes|no|on|off|true|false|null|~)$/i.test(text) &&
  /^(?:[A-Za-z~/]|\.\.?\/)[\w./~-]*$|^(?:\d+\.){3}\d+$/.test(text)
    ? text
    : JSON.stringify(text);
