/** Derives a stack's configuration from an inventory and its hosts, and reports what could not be imported. */
import assert from "node:assert/strict";
import { appendFileSync, existsSync, readFileSync } from "node:fs";
import { parse } from "yaml";
import { defaultLoginSettings } from "../../providers/cluster/inventory/collect-default.ts";
import { probeInventory } from "../../providers/cluster/inventory/collect.ts";
import { unreadInventoryNotes } from "../../providers/cluster/inventory/facts.ts";
import { repeatedVariableNotes, unreadVariableNotes } from "../../providers/cluster/inventory/variables/files.ts";
import { isIpLiteral } from "../../providers/formats/addresses.ts";
import { groupBy } from "../../providers/formats/collections.ts";
import { isReachable } from "../../providers/formats/facts.ts";
import type { Environment } from "../../providers/formats/inventory/ansible-cfg.ts";
import { type Explanation, linesOfParagraphs, messageOf } from "../../providers/formats/text/explained-error.ts";
import { escapeAsOneLine, quote, truncatedList } from "../../providers/formats/text/quote.ts";
import { Refusal, orRefusal } from "../../providers/formats/text/refusal.ts";
import type { ScriptRunner } from "../../providers/remote/host/host.ts";
import { localRunner } from "../../providers/remote/machine/local-host.ts";
import { ConnectionPool } from "../../providers/remote/ssh/connections.ts";
import { type SshRoute, SshRoutes, hopsOf } from "../../providers/remote/ssh/route.ts";
import type { SshSettings } from "../../providers/remote/ssh/settings.ts";
import { withProgress } from "../../tools/progress.ts";
import { settingsFromConfig } from "../stack-settings.ts";
import {
  type RemotePath,
  hostOfRemotePath,
  probeAnsibleMachine,
  resolveThere,
  withLocalFiles,
} from "./ansible-machine.ts";
import {
  type RoutedHost,
  collectHostAddresses,
  describeScanFailure,
  findRoutes,
  hasSameRoute,
} from "./collect-addresses.ts";
import { type ProjectSetup, configText, portablePath } from "./files.ts";
import { confirmedKeys } from "./host-keys.ts";
import { type InventoryHost, ansibleSshTarget, declarableName, hostsOfInventory, scaleUpNotes } from "./hosts.ts";
import { machineKey, mergeAliases, renamingNotes, requireDeclarableNames } from "./machines.ts";
import { type LogInChoice, chooseSsh } from "./ssh-settings.ts";

interface SetupOptions extends LogInChoice {
  readonly yes: boolean;
  /** Set if the inventory is on another host. */
  readonly remote?: RemotePath | undefined;
}

type Report = (notes: readonly string[]) => void;

/** The hosts in the inventory, and the host that has it, unless that is this machine. */
interface InventorySource {
  readonly hosts: readonly InventoryHost[];
  readonly path: string;
  readonly host?: InventoryHost;
  readonly resolve?: (name: string) => Promise<string | undefined>;
}

/** Writes no file except known_hosts, which receives the confirmed host keys. May throw a Refusal. */
export async function findProjectSetup(options: SetupOptions): Promise<ProjectSetup> {
  const notes: string[] = [];
  const report: Report = (more) => {
    for (const note of more) console.log(escapeAsOneLine(note));
    notes.push(...more);
  };
  const { inventory: path, remote } = options;
  const setup =
    remote === undefined
      ? await importHosts(
          { path, hosts: await listHosts(localRunner, path, report, () => defaultLoginSettings(path)) },
          options,
          report,
        )
      : await withRemoteInventory(remote, options, report, (source) => importHosts(source, options, report));
  requireValidConfig({ ...setup, notes });
  return { ...setup, notes };
}

/** Has the user confirm the unknown host keys, and returns the settings with the file that has them. */
async function withHostKeys(hosts: readonly RoutedHost[], settings: SshSettings, yes: boolean) {
  const routes = hosts.flatMap(({ route }) => route ?? []);
  const { text, failureOf } = await confirmedKeys(routes, ownKnownHosts, yes);
  addKnownHosts(text);
  return { ssh: { ...settings, ...(text !== "" && { knownHosts: ownKnownHosts }) }, failureOf };
}

async function importHosts(source: InventorySource, options: SetupOptions, report: Report) {
  const withInventoryHost = [...source.hosts, ...(source.host ? [source.host] : [])];
  const { settings, comments, hosts: listed } = await chooseSsh(withInventoryHost, options);
  report(notesOnHosts(listed, ({ notTaken }) => notTaken));
  const all = await findRoutes(listed, settings, source.resolve);
  const [withAliases, [admin]] = [all.slice(0, source.hosts.length), all.slice(source.hosts.length)];
  const routed = mergeAliases(withAliases);
  requireDeclarableNames(routed);
  report(notesOnHosts(routed, ({ route }) => (route === undefined ? [] : ignoredOnRoute(route))));
  const declared = admin && routed.find((host) => machineKey(host) === machineKey(admin) || host.name === admin.name);
  const scanned = admin && !declared ? [...routed, admin] : routed;
  const { ssh, failureOf } = await withHostKeys(scanned, settings, options.yes);
  const hosts = await withProgress("querying the hosts for their IP addresses", () =>
    collectHostAddresses(routed, ssh, failureOf),
  );
  const isAnyReached = hosts.some(({ unreachable }) => unreachable === undefined);
  for (const note of notesOnHosts(hosts, ({ guess = "", unreachable = "" }) =>
    guess !== "" && isAnyReached ? [`${guess} ${unreachable}`.trim()] : [],
  ))
    console.log(escapeAsOneLine(note));
  report(renamingNotes(withAliases, hosts));
  const line = hosts.find(({ name }) => name === declared?.name);
  const location = line ? { host: line.name, address: line.address } : admin && (await locationOf(admin, ssh));
  const inventory = { ...location, path: admin ? source.path : portablePath(source.path) };
  return { inventory, ssh, comments, hosts };
}

/** Returns the settings for a host that has the inventory, and is not part of the cluster. */
async function locationOf(host: RoutedHost, ssh: SshSettings) {
  const address = declarableAddress(host.ssh);
  const isSameRoute = await hasSameRoute(host, address, new SshRoutes(ssh));
  return { host: host.name, address, ...(!isSameRoute && { sshAddress: host.reached }), ...host.logIn };
}

const declarableAddress = (address: string): string => (isIpLiteral(address) ? address : declarableName(address));

/** Logs in to the inventory's host as `ssh` would, and keeps the connection while `use` runs. */
async function withRemoteInventory<T>(
  remote: RemotePath,
  options: SetupOptions,
  report: Report,
  use: (source: InventorySource) => Promise<T>,
): Promise<T> {
  const host = await hostOfRemotePath(remote, options);
  const { settings, hosts } = await chooseSsh([host], options);
  const [routed = assert.fail()] = await findRoutes(hosts, settings);
  const { ssh, failureOf } = await withHostKeys([routed], settings, options.yes);
  const failure = routed.route && failureOf(routed.route);
  if (failure !== undefined)
    throw new Refusal("inventory-unreadable", {
      summary: `Could not reach ${remote.host}, which has the inventory.`,
      details: describeScanFailure(failure),
      fix: `Run this command again when \`ssh ${quote(remote.host)}\` works.`,
    });
  const connections = new ConnectionPool(ssh);
  const logIn = (become: boolean) =>
    connections.host(ansibleSshTarget({ ...routed, logIn: { ...routed.logIn, become } }));
  try {
    const machine = await probeAnsibleMachine(logIn(false), remote.path);
    const { path, home, access } = machine;
    const become = access === "sudo";
    if (access === "none")
      report([
        `Your login cannot edit ${path} on ${remote.host}, which a retirement must do. Allow it to run sudo without a password and set \`inventory.become\` to true, or set \`inventory.user\` to the file's owner.`,
      ]);
    const listed = await listHosts(logIn(become), path, report, machine.loginSettings, { HOME: home });
    return await use({
      path,
      hosts: await withLocalFiles(listed, logIn(become), machine, options.key !== undefined),
      host: { ...host, logIn: { ...host.logIn, become } },
      resolve: (name) => resolveThere(logIn(false), name),
    });
  } finally {
    await connections.close();
  }
}

/** Parses the generated configuration as the next command will. Throws a Refusal that lists each problem. */
function requireValidConfig(setup: ProjectSetup): void {
  const { config } = parse(configText(setup)) as { config: Record<string, unknown> };
  const result = orRefusal(() => settingsFromConfig(config, {}));
  if (result instanceof Refusal)
    throw new Refusal("settings", {
      summary: "The Ansible inventory results in an invalid stack configuration.",
      details: [...linesOfParagraphs(result.explanation.details), "The project was not created."],
      fix: "Correct these hosts in the inventory (check ansible_host and openshift_ip), then run this command again.",
    });
}

/** @throws Refusal if the inventory cannot be read, or has no master */
async function listHosts(
  machine: ScriptRunner,
  path: string,
  report: Report,
  loginSettings: () => ReadonlyMap<string, string>,
  environment?: Environment,
): Promise<InventoryHost[]> {
  const facts = await probeInventory(machine, path);
  if (!isReachable(facts))
    throw new Refusal("inventory-unreadable", {
      summary: "Could not read the Ansible inventory.",
      details: facts.unreachable,
      fix: "Fix that error, or pass another inventory with --inventory.",
    });
  const all = facts.texts.read();
  report([...repeatedVariableNotes(all), ...unreadVariableNotes(all.varsFiles), ...scaleUpNotes(all)]);
  let defaults: ReadonlyMap<string, string> | undefined;
  try {
    defaults = loginSettings();
  } catch (error) {
    report([
      `Could not import the SSH settings from ansible.cfg. Review \`openshift-masters:ssh\` in the stack configuration. Cause: ${messageOf(error)}`,
    ]);
  }
  const hosts = hostsOfInventory(all, defaults, environment);
  if (!hosts.some(({ kinds }) => kinds.includes("masters")))
    throw new Refusal("usage", {
      summary: `The Ansible inventory ${path} has no hosts in the group [masters].`,
      details: unreadInventoryNotes(facts).map((note) => escapeAsOneLine(note)),
      fix: `Pass the cluster's ${facts.scripts?.length ? "static " : ""}inventory with --inventory.`,
    });
  report(unreadInventoryNotes(facts));
  return hosts;
}

/** Returns a warning with the first two causes, if no host could be reached. */
export function describeNoHostReached({ hosts }: ProjectSetup, config: string): Explanation | undefined {
  if (hosts.some(({ unreachable }) => unreachable === undefined)) return undefined;
  return {
    summary: `Created ${config}, but no host could be reached.`,
    details: notesOnHosts(hosts, ({ unreachable = "" }) => [unreachable]).slice(0, 2),
    fix: `Fix that, or correct the login in the inventory, in ~/.ssh/config or with --user and --key. Then delete ${config}, and run this command again.`,
  };
}

/** Returns each distinct note once, prefixed with the hosts that it concerns. */
function notesOnHosts<Host extends { readonly name: string }>(
  hosts: readonly Host[],
  notesOf: (host: Host) => readonly string[],
): string[] {
  const all = hosts.flatMap((host) => notesOf(host).map((note) => ({ note, name: host.name })));
  return [...groupBy(all, ({ note }) => note)].map(([note, about]) => {
    const names = [...new Set(about.map(({ name }) => name))];
    return `${truncatedList(names, 3)}: ${note}`;
  });
}

function ignoredOnRoute(route: SshRoute): string[] {
  const options = [...new Set(hopsOf(route).flatMap(({ ignoredOptions }) => ignoredOptions))];
  if (options.length === 0) return [];
  return [
    `This program does not support ${options.join(", ")} in your SSH configuration, and will connect without ${options.length === 1 ? "that option" : "those options"}.`,
  ];
}

export const ownKnownHosts = "./known_hosts";

/** Appends the new entries, and keeps those from an earlier run. */
function addKnownHosts(text: string): void {
  const before = existsSync(ownKnownHosts) ? readFileSync(ownKnownHosts, "utf8").split("\n") : [""];
  const lines = text.split("\n").filter((line) => line !== "" && !before.includes(line));
  if (lines.length === 0) return;
  appendFileSync(ownKnownHosts, `${before.at(-1) === "" ? "" : "\n"}${lines.join("\n")}\n`, { mode: 0o644 });
  console.log(`Saved the host keys in ${ownKnownHosts}.`);
}
