/** Whether the server of a volume is a given host, by any of its names or addresses. */
import type { ServerAddresses } from "../../cluster/api/storage.ts";
import { loginsOf } from "../../engine/model/change-hosts.ts";
import { isDistinctive } from "../../engine/model/host-names.ts";
import { identityOf } from "../../engine/model/identity.ts";
import type { Change, World } from "../../engine/model/world.ts";
import { canonicalAddress, isIpLiteral, mayBeSameHost } from "../../formats/addresses.ts";
import { ifReachable } from "../../formats/facts.ts";

/** Every name and address of a host. */
function aliasesOf(name: string, { cluster, hosts }: World, change: Change): string[] {
  const node = ifReachable(cluster)?.nodes.find((candidate) => candidate.name === name);
  const { hostname = "", fullName = "", addresses = [] } = ifReachable(hosts[name])?.identity ?? {};
  // every host has the address of docker's bridge
  const isShared = (address: string): boolean =>
    Object.entries(hosts).some(
      ([other, facts]) => other !== name && ifReachable(facts)?.identity.addresses?.includes(address),
    );
  return [
    name,
    ...identityOf(name, change).addresses,
    loginsOf(change)[name]?.sshAddress ?? "",
    ...(node?.addresses ?? []),
    hostname,
    fullName,
    ...addresses.filter((address) => !isShared(address)),
  ]
    .filter(isDistinctive)
    .map(canonicalAddress);
}

/** The function answers undefined for a name that does not resolve and is not like one of the host's. */
export function serverMatcher(
  name: string,
  { resolved }: ServerAddresses,
  world: World,
  change: Change,
): (server: string) => boolean | undefined {
  const aliases = new Set(aliasesOf(name, world, change));
  const names = [...aliases].filter((alias) => !isIpLiteral(alias));
  // a short name is only compared if the domain is unknown: the same short name in another domain is another host
  const qualified = names.filter((alias) => alias.includes("."));
  const comparable = qualified.length > 0 ? qualified : names;
  return (server) => {
    const addresses = isIpLiteral(server) ? [] : resolved.get(server);
    if ([server, ...(addresses ?? [])].some((word) => aliases.has(canonicalAddress(word)))) return true;
    if (addresses !== undefined) return false;
    return comparable.some((alias) => mayBeSameHost(canonicalAddress(server), alias)) || undefined;
  };
}
