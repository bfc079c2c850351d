import { type HostIdentity, addressMatcher, canonicalAddress, withoutReusedAddresses } from "../../addresses.ts";
import { groupBy, getOrCreate } from "../../collections.ts";
import { Refusal } from "../../text/refusal.ts";
import type { HostDeclaration, Inventory, Variables } from "./inventory.ts";
import { type ResolvedHost, type ResolvedInventory, variableOf } from "./resolve.ts";

/**
 * Returns the host's names in the inventory: its name or address, and every alias whose `ansible_host` is one of these.
 * Templates (`{{ … }}`) never match. @throws Refusal if two aliases share the address but differ in port, or get the
 * address from the same range or group. They are then different machines behind one address.
 */
export function namesOfHost(
  inventory: Pick<Inventory, "hosts">,
  resolved: ResolvedInventory,
  host: HostIdentity,
): Set<string> {
  const aliases: { name: string; address: string; port: string; line: number; file: string | undefined }[] = [];
  const exactNames: string[] = [];
  const isHost = addressMatcher(host);
  for (const { name, each } of findMatchingHosts(resolved, host)) {
    if (isHost(name)) exactNames.push(name);
    const address = addressTexts(each)
      .map(unquotePython)
      .find((text) => isHost(text));
    if (address === undefined) continue;
    const declaration = declarationsOfName(inventory, name).findLast(({ variables }) => setsAddress(variables));
    const isFromHostVars = declaration === undefined && !isHost(ansibleHostValue(each.inherited));
    aliases.push({
      name,
      address,
      port: unquotePython((variableOf(each, "ansible_port") ?? variableOf(each, "ansible_ssh_port"))?.text ?? "22"),
      line: declaration?.line ?? 0,
      file: isFromHostVars ? `host_vars/${name}` : declaration?.file,
    });
  }
  const [first] = aliases;
  const conflictingAlias = aliases
    .slice(1)
    .find(({ line, file, port }) => (line === first?.line && file === first.file) || port !== first?.port);
  if (first && conflictingAlias) {
    const locationOf = ({ line, file }: { line: number; file: string | undefined }) =>
      line > 0 ? `line ${line}${file === undefined ? "" : ` of ${file}`}` : (file ?? "a group's variables");
    throw new Refusal(
      "host-address-shared",
      {
        summary: `Could not determine which inventory host is ${host.name}.`,
        details: [
          `Two inventory hosts point to ${host.name}:`,
          ...[first, conflictingAlias].map(
            (alias) => `- ${alias.name} (address ${alias.address}, set in ${locationOf(alias)})`,
          ),
          first.port === conflictingAlias.port
            ? "Both get the address from the same `ansible_host` setting. They may be two machines behind one address."
            : "They use different SSH ports. They may be two machines behind one address.",
        ],
        fix: `Decide which of the two is ${host.name}. Manually give the other inventory host a different \`ansible_host\`, such as its own DNS name.`,
      },
      { about: locationOf(conflictingAlias) },
    );
  }
  return new Set([...exactNames, ...aliases.map(({ name }) => name)]);
}

interface IndexedHost {
  readonly name: string;
  readonly each: ResolvedHost;
  /** The host's index among all hosts of the inventory. */
  readonly at: number;
}

// These lookup tables are built once per inventory, no matter how many hosts are looked up.
const hostIndexes = new WeakMap<ResolvedInventory, ReadonlyMap<string, readonly { listed: IndexedHost }[]>>();
const declarationsByName = new WeakMap<Inventory["hosts"], ReadonlyMap<string, readonly HostDeclaration[]>>();

/** Returns the inventory's hosts whose name or `ansible_host` matches this host, in inventory order. */
function findMatchingHosts(resolved: ResolvedInventory, host: HostIdentity): IndexedHost[] {
  const index = getOrCreate(hostIndexes, resolved, () =>
    groupBy(
      [...resolved.hosts].flatMap(([name, each], at) => {
        const listed = { name, each, at };
        return [name, ...addressTexts(each).map(unquotePython)].map((word) => ({ word, listed }));
      }),
      ({ word }) => canonicalAddress(word),
    ),
  );
  const lookUp = ({ name, addresses }: HostIdentity) =>
    [name, ...addresses].flatMap((word) => index.get(canonicalAddress(word)) ?? []);
  const matches = [
    ...lookUp(withoutReusedAddresses(host)),
    ...lookUp(host).filter(({ listed }) => listed.each.groups.includes(host.reused?.group ?? "")),
  ];
  return [...new Set(matches.map(({ listed }) => listed))].sort((a, b) => a.at - b.at);
}

/** Returns every place where the inventory lists a host name, in inventory order. */
export function declarationsOfName({ hosts }: Pick<Inventory, "hosts">, name: string): readonly HostDeclaration[] {
  return getOrCreate(declarationsByName, hosts, () => groupBy(hosts, (entry) => entry.name)).get(name) ?? [];
}

/** Returns a function that checks whether an address belongs to any of the hosts. */
export const anyHostMatcher = (hosts: readonly HostIdentity[]): ((address: string) => boolean) =>
  addressMatcher({
    name: "",
    addresses: hosts.map(withoutReusedAddresses).flatMap(({ name, addresses }) => [name, ...addresses]),
  });

export const setsAddress = (variables: Variables): boolean =>
  variables.has("ansible_host") || variables.has("ansible_ssh_host");

/** Returns the value of `ansible_host` or `ansible_ssh_host`, or "" if neither is set. */
export const ansibleHostValue = (variables: Variables): string =>
  unquotePython((variables.get("ansible_host") ?? variables.get("ansible_ssh_host"))?.text ?? "");

/** Returns the hosts whose `ansible_host` is a template or encrypted, so that only Ansible can resolve it. */
export const hostsWithTemplatedAddress = ({ hosts }: ResolvedInventory): string[] =>
  [...hosts].flatMap(([name, host]) =>
    addressTexts(host).some((address) => /\{[{%]|^!vault/.test(address)) ? [name] : [],
  );

const addressTexts = (host: ResolvedHost): string[] =>
  ["ansible_host", "ansible_ssh_host"].flatMap((key) => variableOf(host, key)?.text ?? []);

/** Strips Python quotes. Ansible reads values as Python literals, so `"'10.0.0.1'"` has two layers of quotes. */
export function unquotePython(text: string): string {
  return /^\s*(["'])(.*)\1\s*(?:#.*)?$/.exec(text)?.[2] ?? text;
}
