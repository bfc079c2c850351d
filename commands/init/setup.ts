/** Derives a stack's configuration from an inventory and its hosts, and reports what could not be imported. */
import { appendFileSync, existsSync, readFileSync } from "node:fs";
import { parse } from "yaml";
import { defaultLoginSettings } from "../../providers/cluster/inventory/collect-default.ts";
import { probeInventory } from "../../providers/cluster/inventory/collect.ts";
import { repeatedVariableNotes, unreadVariableNotes } from "../../providers/cluster/inventory/variables/files.ts";
import { groupBy } from "../../providers/formats/collections.ts";
import { isReachable } from "../../providers/formats/facts.ts";
import { linesOfParagraphs, messageOf } from "../../providers/formats/text/explained-error.ts";
import { escapeAsOneLine, truncatedList } from "../../providers/formats/text/quote.ts";
import { Refusal } from "../../providers/formats/text/refusal.ts";
import { localRunner } from "../../providers/remote/machine/local-host.ts";
import { type SshRoute, hopsOf } from "../../providers/remote/ssh/route.ts";
import { withProgress } from "../../tools/progress.ts";
import { settingsFromConfig } from "../stack-settings.ts";
import { collectHostAddresses, findRoutes } from "./collect-addresses.ts";
import { type ProjectSetup, configText, portablePath } from "./files.ts";
import { confirmedKeys } from "./host-keys.ts";
import { type InventoryHost, hostsOfInventory, scaleUpNotes } from "./hosts.ts";
import { mergeAliases, renamingNotes, requireDeclarableNames } from "./machines.ts";
import { type LogInChoice, chooseSsh } from "./ssh-settings.ts";

/** Writes no file except known_hosts, which receives the confirmed host keys. May throw a Refusal. */
export async function findProjectSetup(options: LogInChoice & { readonly yes: boolean }): Promise<ProjectSetup> {
  const notes: string[] = [];
  const report = (more: readonly string[]): void => {
    for (const note of more) console.log(escapeAsOneLine(note));
    notes.push(...more);
  };
  const { settings, comments, hosts: listed } = await chooseSsh(await listHosts(options.inventory, report), options);
  report(notesOnHosts(listed, ({ notTaken }) => notTaken));
  const withAliases = await findRoutes(listed, settings);
  const routed = mergeAliases(withAliases);
  requireDeclarableNames(routed);
  report(notesOnHosts(routed, ({ route }) => (route === undefined ? [] : ignoredOnRoute(route))));
  const keys = await confirmedKeys(
    routed.flatMap(({ route }) => route ?? []),
    ownKnownHosts,
    options.yes,
  );
  if (keys !== undefined) addKnownHosts(keys);
  const ssh = { ...settings, ...(keys !== undefined && { knownHosts: ownKnownHosts }) };
  const hosts = await withProgress("querying the hosts for their IP addresses", () =>
    collectHostAddresses(routed, ssh),
  );
  for (const note of notesOnHosts(hosts, ({ guess }) => (guess === undefined ? [] : [guess]))) console.log(note);
  report(renamingNotes(withAliases, hosts));
  const setup = { inventory: portablePath(options.inventory), ssh, comments, hosts, notes };
  requireValidConfig(setup);
  return setup;
}

/** Parses the generated configuration as the next command will. Throws a Refusal that lists each problem. */
function requireValidConfig(setup: ProjectSetup): void {
  const { config } = parse(configText(setup)) as { config: Record<string, unknown> };
  try {
    settingsFromConfig(config, {});
  } catch (error) {
    if (!(error instanceof Refusal)) throw error;
    throw new Refusal("settings", {
      summary: "The Ansible inventory results in an invalid stack configuration.",
      details: [...linesOfParagraphs(error.explanation.details), "The project was not created."],
      fix: "Correct these hosts in the inventory (check ansible_host and openshift_ip), then run this command again.",
    });
  }
}

/** @throws Refusal if the inventory cannot be read, or has no master */
async function listHosts(path: string, report: (notes: readonly string[]) => void): Promise<InventoryHost[]> {
  const facts = await probeInventory(localRunner, path);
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
    defaults = defaultLoginSettings(path);
  } catch (error) {
    report([
      `Could not import the SSH settings from ansible.cfg. Review \`openshift-masters:ssh\` in the stack configuration. Cause: ${messageOf(error)}`,
    ]);
  }
  const hosts = hostsOfInventory(all, defaults);
  if (hosts.some(({ kinds }) => kinds.includes("masters"))) return hosts;
  throw new Refusal("usage", {
    summary: `The Ansible inventory ${path} has no hosts in the group [masters].`,
    fix: "Pass the cluster's inventory with --inventory.",
  });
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
  return options.length === 0
    ? []
    : [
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
