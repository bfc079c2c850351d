/** Finds the host that an entry of /etc/hosts belongs to. */
import { addressInChange, loginsOf } from "../../engine/model/change-hosts.ts";
import { identityOf } from "../../engine/model/identity.ts";
import type { Change, World } from "../../engine/model/world.ts";
import { canonicalAddress, isIpLiteral } from "../../formats/addresses.ts";
import { ifReachable } from "../../formats/facts.ts";
import type { HostsEntry } from "../../formats/hosts-file.ts";

/**
 * An entry belongs to a host if all its names belong only to that host, and no other host in the cluster has its
 * address. Names match both with and without their domain.
 */
export function entryOwners({ cluster }: World, change: Change): (entry: HostsEntry) => string | undefined {
  const owners = new Map<string, Set<string>>();
  const addOwner = (host: string, aliases: readonly (string | undefined)[]): void => {
    const known = aliases.flatMap((alias) => (alias ? [canonicalAddress(alias)] : []));
    const short = known.flatMap((alias) => (isIpLiteral(alias) ? [] : alias.split(".", 1)));
    for (const alias of [...known, ...short]) owners.set(alias, (owners.get(alias) ?? new Set()).add(host));
  };
  for (const name of Object.keys(change.hosts))
    if (addressInChange(name, change) !== undefined)
      addOwner(name, [name, ...identityOf(name, change).addresses, loginsOf(change)[name]?.sshAddress]);
  for (const name of Object.keys(change.settings.loadBalancers)) addOwner(name, [name]);
  for (const { name, called, address, addresses = [] } of ifReachable(cluster)?.nodes ?? [])
    addOwner(name, [name, called, address, ...addresses]);
  const ownersOf = (alias: string): string[] => [...(owners.get(canonicalAddress(alias)) ?? [])];
  return ({ address, names }) => {
    const [owner] = ownersOf(names[0] ?? "");
    const isKnown = names.every((name) => ownersOf(name).length > 0);
    return isKnown && [address, ...names].flatMap(ownersOf).every((other) => other === owner) ? owner : undefined;
  };
}
