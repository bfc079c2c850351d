/** Checks whether the server of a volume is a given host, by any of the host's names or addresses. */
import type { ServerAddresses } from "../../cluster/api/storage.ts";
import { loginsOf } from "../../engine/model/change-hosts.ts";
import { isIdentifyingName } from "../../engine/model/host-names.ts";
import { identityOf } from "../../engine/model/identity.ts";
import type { Change, World } from "../../engine/model/world.ts";
import { canonicalAddress, isIpLiteral, mayBeSameHost } from "../../formats/addresses.ts";
import { ifReachable } from "../../formats/facts.ts";

function aliasesOf(name: string, { cluster, hosts }: World, change: Change): string[] {
  const node = ifReachable(cluster)?.nodes.find((candidate) => candidate.name === name);
  const { hostname = "", fullName = "", addresses = [] } = ifReachable(hosts[name])?.identity ?? {};
  // Some addresses, such as that of the docker bridge, are the same on every host.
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
    .filter(isIdentifyingName)
    .map(canonicalAddress);
}

/** The returned function gives undefined if a server name neither resolves nor resembles a name of the host. */
export function serverMatcher(
  name: string,
  { resolved }: ServerAddresses,
  world: World,
  change: Change,
): (server: string) => boolean | undefined {
  const aliases = new Set(aliasesOf(name, world, change));
  const names = [...aliases].filter((alias) => !isIpLiteral(alias));
  // Compare short names only if the domain is unknown. The same short name in another domain is a different host.
  const qualified = names.filter((alias) => alias.includes("."));
  const comparable = qualified.length > 0 ? qualified : names;
  return (server) => {
    const addresses = isIpLiteral(server) ? [] : resolved.get(server);
    if ([server, ...(addresses ?? [])].some((word) => aliases.has(canonicalAddress(word)))) return true;
    if (addresses !== undefined) return false;
    return comparable.some((alias) => mayBeSameHost(canonicalAddress(server), alias)) || undefined;
  };
}
