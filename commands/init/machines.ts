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
function machineKey({ route, ssh, logIn }: RoutedHost): string {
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

const nameRefusal = (text: string): Refusal => new Refusal("usage", escapeControls(text));

/** @throws Refusal if a name cannot be made valid, or two machines would get the same name */
export function requireDeclarableNames(machines: readonly InventoryHost[]): void {
  for (const [name, sameName] of groupBy(machines, (host) => host.name)) {
    const listed = sameName.map(({ listedAs }) => listedAs).join(" and ");
    if (!isHostName(name)) throw nameRefusal(`${listed} is not a host name as of RFC 1123: rename it in the inventory`);
    if (sameName.length > 1)
      throw nameRefusal(
        `${listed} are different machines, and would both be declared as ${name}: rename one in the inventory`,
      );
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
        const note = `${listedAs}: declared as ${line.name}, ${isMain ? "because a name has only lower-case letters, digits, - and dots" : "which is the same machine"}`;
        if (!canLeave || [listedAs, ansibleHost].some((word) => isAddressOf(identity, word))) return note;
        const problem = `${note}. A retirement may not find ${listedAs} in the inventory: set its ansible_host to ${line.address}, or rename it to ${line.name}`;
        if (isMain) throw nameRefusal(problem);
        return problem;
      });
  });
}
