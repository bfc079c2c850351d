/** The texts of a new project's files. */
import type { AnsibleLogIn, InventoryGroup } from "./hosts.ts";

/** Pulumi.yaml. @param backend where the state lies, unless pulumi knows that already */
export const projectText = (backend?: string): string =>
  `name: openshift-masters # the configuration's keys and the state are found by this name
description: Retire an OpenShift Container Platform 3.11 master by deleting one line of configuration
runtime:
  name: nodejs
  options:
    typescript: false
options:
  refresh: always # every preview and update begins with what the hosts really hold
${backend === undefined ? "" : `backend:\n  url: ${backend} # a team shares its state elsewhere: \`pulumi login --help\`\n`}`;

export const programText = `module.exports = require("openshift-masters/program");\n`;
export const ignoreText = "node_modules/\nbackups/\nstate/\n*.log\n";

export interface HostLine {
  readonly name: string;
  readonly address: string;
  readonly ssh: string;
  /** Where it differs from the common log-in. */
  readonly logIn?: AnsibleLogIn;
  /** What was guessed, and why. */
  readonly guess?: string | undefined;
}

export interface ProjectSetup {
  readonly inventory: string;
  /** Lines below `openshift-masters:ssh:`, with their comments. */
  readonly ssh: readonly string[];
  readonly hosts: Readonly<Record<InventoryGroup, readonly HostLine[]>>;
}

/** The stack's configuration. */
export function configText({ inventory, ssh, hosts }: ProjectSetup): string {
  const group = (key: string, some: readonly HostLine[], indent = "    "): string =>
    some.length === 0
      ? ""
      : `${indent.slice(2)}${key}:\n${some.map((host) => `${indent}${hostLineText(host)}\n`).join("")}`;
  const { masters, etcd, loadBalancers, nodes } = hosts;
  return `# Delete the line of a master to retire it; then \`npx openshift-masters preview\`.
config:
  openshift-masters:ssh:
${ssh.map((line) => `    ${line}\n`).join("")}${group("openshift-masters:masters", masters)}${
    loadBalancers.length === 0
      ? "  openshift-masters:loadBalancers: {} # the inventory has none in [lb]; one that stands in front of the masters is to be declared\n"
      : group("openshift-masters:loadBalancers", loadBalancers)
  }${etcd.length === 0 ? "" : `  openshift-masters:etcd:\n${group("hosts", etcd, "      ")}`}${group("openshift-masters:nodes", nodes)}  openshift-masters:inventory: { path: ${yamlScalar(inventory)} }
`;
}

function hostLineText({ name, address, ssh, logIn = {}, guess }: HostLine): string {
  const overrides = { ...(ssh !== address && { sshAddress: ssh }), ...logIn };
  const apart = Object.entries(overrides)
    .map(([key, value]) => `, ${key}: ${typeof value === "string" ? yamlScalar(value) : value}`)
    .join("");
  return `${yamlScalar(name)}: { address: ${yamlScalar(address)}${apart} }${guess === undefined ? "" : ` # ${guess.replaceAll(/\s+/g, " ")}`}`;
}

/** Quoted where YAML could take it for anything but a text. */
export const yamlScalar = (text: string): string =>
  !/^(?:y|n|yes|no|on|off|true|false|null|~)$/i.test(text) && /^[A-Za-z~/.][\w./~-]*$|^(?:\d+\.){3}\d+$/.test(text)
    ? text
    : JSON.stringify(text);
