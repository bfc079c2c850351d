/** Gives each machine one declared name, even if the inventory has several names for it. */
import { canonicalAddress, isAddressOf } from "../../providers/formats/addresses.ts";
import { groupBy } from "../../providers/formats/collections.ts";
import { isHostName } from "../../providers/formats/settings.ts";
import { escapeControls } from "../../providers/formats/text/quote.ts";
import { Refusal } from "../../providers/formats/text/refusal.ts";
import { hopsOf } from "../../providers/remote/ssh/route.ts";
import type { RoutedHost } from "./collect-addresses.ts";
import type { HostLine } from "./files.ts";
import { type InventoryHost, kindsToDeclare } from "./hosts.ts";

/** Two names are the same machine if SSH reaches the same address and port by the same route. */
export function machineKey({ route, ssh, logIn }: RoutedHost): string {
  const hops = route && hopsOf(route).map((hop) => [hop === route ? "" : hop.address, hop.port, hop.proxyCommand]);
  return JSON.stringify([canonicalAddress(ssh), hops ?? logIn.port]);
}

/** Merges the names of each machine. The name of a master or node wins, since its Node usually has that name. */
export function mergeAliases(hosts: readonly RoutedHost[]): RoutedHost[] {
  return [...groupBy(hosts, machineKey).values()].map((all) => {
    const main = all.find(({ kinds }) => kinds.includes("masters") || kinds.includes("nodes")) ?? all[0];
    const own = main.own ?? all.find((host) => host.own !== undefined)?.own;
    return { ...main, own, kinds: kindsToDeclare(all.flatMap(({ kinds }) => kinds)) };
  });
}

/** @throws Refusal if a name cannot be made valid, or two machines would get the same name */
export function requireDeclarableNames(machines: readonly InventoryHost[]): void {
  for (const [name, sameName] of groupBy(machines, (host) => host.name)) {
    const listed = escapeControls(sameName.map(({ listedAs }) => listedAs).join(" and "));
    if (!isHostName(name))
      throw new Refusal("usage", {
        summary: `${listed} is not a valid host name (RFC 1123).`,
        details:
          "Each part between dots must have 1 to 63 characters: letters, digits or hyphens. The whole name may have at most 253 characters.",
        fix: "Rename the host in the Ansible inventory.",
      });
    if (sameName.length > 1)
      throw new Refusal("usage", {
        summary: `Different machines would get the same name, ${name}.`,
        details: `${listed} are different machines. In the stack configuration, names are converted to lower case and special characters become hyphens, which makes these names identical.`,
        fix: "Rename one of them in the Ansible inventory.",
      });
  }
}

/**
 * Returns notes about hosts that are declared under a different name than in the inventory. A retirement finds such
 * hosts in the inventory by their address.
 * @param listed the hosts before their aliases were merged
 * @throws Refusal if a retirement could not find a host under any of its names
 */
export function renamingNotes(listed: readonly RoutedHost[], lines: readonly HostLine[]): string[] {
  const byName = new Map(lines.map((line) => [line.name, line]));
  return [...groupBy(listed, machineKey).values()].flatMap((all) => {
    const [main] = mergeAliases(all);
    const line = main && byName.get(main.name);
    if (main === undefined || line === undefined) return [];
    const identity = { name: line.name, addresses: [line.address] };
    const canLeave = main.kinds.some((kind) => kind !== "loadBalancers");
    return all
      .filter(({ listedAs }) => listedAs !== line.name)
      .map(({ listedAs, ansibleHost }) => {
        const isMain = listedAs === main.listedAs;
        const reason = isMain
          ? "a name may contain only lower-case letters, digits, hyphens and dots"
          : "both names refer to the same machine";
        const note = `${listedAs} is called ${line.name} in the stack configuration, because ${reason}.`;
        if (!canLeave || [listedAs, ansibleHost].some((word) => isAddressOf(identity, word))) return note;
        const problem = `When you retire ${line.name}, this program searches the inventory for ${line.name} or ${line.address}. The search might miss the entry ${listedAs} and leave it in the inventory.`;
        const fix = `In the inventory, set ansible_host of ${listedAs} to ${line.address}, or rename the host to ${line.name}.`;
        if (!isMain) return `${note} ${problem} ${fix}`;
        throw new Refusal("usage", {
          summary: escapeControls(`The inventory entry ${listedAs} needs a different name or an IP address.`),
          details: [note, problem].map((text) => escapeControls(text)),
          fix: [escapeControls(fix), "Then run this command again."],
        });
      });
  });
}
