/** Finds every place in the cluster that refers to an undeclared host, by name or by address. */
import type { BalancerFacts } from "../../../cluster/haproxy/facts.ts";
import type { MasterFacts } from "../../../cluster/master/facts.ts";
import { stayingMasters } from "../../../engine/model/change-hosts.ts";
import { stayingEtcdHosts, identityOf } from "../../../engine/model/identity.ts";
import { stayingEtcd } from "../../../engine/model/members.ts";
import { identityAtBalancer } from "../../../engine/model/pools.ts";
import type { Change, World } from "../../../engine/model/world.ts";
import { canonicalAddress, isIpLiteral } from "../../../formats/addresses.ts";
import { hostOfUrl, parseInitialCluster } from "../../../formats/etcd/conf.ts";
import { type HostAddresses, isReachable } from "../../../formats/facts.ts";
import { apiLines, serverEntries } from "../../../formats/haproxy/edit.ts";
import { addressPart } from "../../../formats/haproxy/servers.ts";
import type { Inventories } from "../../../formats/inventory/files.ts";
import { unquotePython } from "../../../formats/inventory/model/host-names.ts";
import { variableOf } from "../../../formats/inventory/model/resolve.ts";
import { clientUrls } from "../../../formats/master-config.ts";
import { undefinedIfRefused } from "../../../formats/text/refusal.ts";

/**
 * Where a reference to a host was found: an etcd `member`, a `node` with a master label, a haproxy `server` line in the
 * API's pool, an `endpoint` of the kubernetes service, an inventory group (`masters`, `etcd`, or `new` for the scale-up
 * groups), or the `client-url` or `initial-cluster` setting in the files of a remaining master.
 */
export type SightingPlace =
  "member" | "node" | "server" | "endpoint" | "masters" | "etcd" | "new" | "client-url" | "initial-cluster";

export interface Sighting {
  readonly place: SightingPlace;
  /** The load balancer, master or inventory group where the reference was found. */
  readonly source: string;
  /** The host's name in lower case. Undefined if the reference has only an address. */
  readonly name: string | undefined;
  /** The IP address in canonical form. Undefined if the reference has only a name. */
  readonly address: string | undefined;
  /** Extra text for messages, such as a member id or a line number. */
  readonly detail: string;
}

const newSighting = (
  place: SightingPlace,
  source: string,
  fields: { name?: string; host?: string; detail?: string },
): Sighting => {
  const { name = "", host = "", detail = "" } = fields;
  const isIp = isIpLiteral(host);
  const hostName = name !== "" ? name : isIp ? "" : host;
  return {
    place,
    source,
    name: hostName === "" ? undefined : canonicalAddress(hostName),
    address: isIp ? canonicalAddress(host) : undefined,
    detail,
  };
};

export function undeclaredSightings(world: World, change: Change, knownHosts: HostAddresses): Sighting[] {
  const all = { ...knownHosts, ...stayingEtcdHosts(change) };
  const knownAliases = new Set(
    Object.entries(all).flatMap(([name, address]) =>
      [name, address, ...identityOf(name, change).addresses].map(canonicalAddress),
    ),
  );
  const isKnown = ({ name, address }: Sighting) =>
    [name, address].some((alias) => alias !== undefined && knownAliases.has(alias));
  return [
    ...etcdSightings(world, change),
    ...clusterSightings(world),
    ...Object.entries(world.balancers).flatMap(([name, facts]) =>
      isReachable<BalancerFacts>(facts) ? emptyIfRefused(() => balancerSightings(name, facts, change)) : [],
    ),
    ...emptyIfRefused(() => inventorySightings(world)),
    ...stayingMasters(change).flatMap((host) => {
      const facts = world.hosts[host];
      return isReachable(facts) ? fileSightings(host, facts) : [];
    }),
  ].filter((sighting) => (sighting.name !== undefined || sighting.address !== undefined) && !isKnown(sighting));
}

/** Returns no references if the file cannot be parsed. Another check refuses such a file. */
const emptyIfRefused = (find: () => Sighting[]): Sighting[] => undefinedIfRefused(find) ?? [];

function etcdSightings(world: World, change: Change): Sighting[] {
  return (stayingEtcd(world, change)?.etcd.members ?? []).map(({ id, name, peerURLs }) => {
    const hosts = peerURLs.map(hostOfUrl);
    return newSighting("member", "etcd", { name, host: hosts.find(isIpLiteral) ?? hosts[0] ?? "", detail: id });
  });
}

function clusterSightings({ cluster }: World): Sighting[] {
  if (!isReachable(cluster)) return [];
  return [
    ...cluster.nodes
      .filter(({ master }) => master === true)
      .map(({ name, address = "" }) => newSighting("node", "the cluster", { name, host: address })),
    ...cluster.endpoints.addresses.map((host) => newSighting("endpoint", "the kubernetes service", { host })),
  ];
}

function balancerSightings(name: string, facts: BalancerFacts, change: Change): Sighting[] {
  const lines = stayingMasters(change).flatMap((host) =>
    apiLines(facts.config, identityAtBalancer(facts, host, change)),
  );
  const ports = new Map(lines.map(({ section, port }) => [section, port]));
  return serverEntries(facts.config)
    .filter(({ section, port }) => ports.has(section) && ports.get(section) === port)
    .map(({ address, disabled, server, line }) => {
      const hostInFile = addressPart(address);
      const resolved = facts.aliases[hostInFile.toLowerCase()] ?? [];
      const host = resolved.length === 1 ? (resolved[0] ?? "") : hostInFile;
      const detail = `${server}, line ${line}${disabled ? ", disabled" : ""}`;
      return newSighting(
        "server",
        name,
        isIpLiteral(hostInFile) ? { host, detail } : { name: hostInFile, host, detail },
      );
    });
}

const placeByGroup = { masters: "masters", etcd: "etcd", new_masters: "new", new_etcd: "new" } as const;

function inventorySightings({ inventory }: World): Sighting[] {
  if (!isReachable(inventory)) return [];
  const all = inventory.texts.read();
  return Object.entries(placeByGroup).flatMap(([group, place]) =>
    (all.resolved.groups.get(group)?.hosts ?? []).map((name) => {
      const host = inventoryAddressOf(all, name);
      return isIpLiteral(name) ? newSighting(place, group, { host: name }) : newSighting(place, group, { name, host });
    }),
  );
}

/** Returns the host's IP address from the inventory. `openshift_ip` is preferred, because the cluster uses it. */
function inventoryAddressOf({ resolved }: Inventories, name: string): string {
  const host = resolved.hosts.get(name);
  const values = ["openshift_ip", "ansible_host", "ansible_ssh_host"].map((key) =>
    unquotePython((host && variableOf(host, key))?.text ?? ""),
  );
  return values.find(isIpLiteral) ?? "";
}

function fileSightings(host: string, { files }: MasterFacts): Sighting[] {
  const { masterConfig, etcdConf } = files;
  return [
    ...emptyIfRefused(() =>
      (masterConfig === undefined ? [] : clientUrls(masterConfig.text)).map((url) =>
        newSighting("client-url", host, { host: hostOfUrl(url) }),
      ),
    ),
    ...emptyIfRefused(() =>
      (etcdConf === undefined ? [] : parseInitialCluster(etcdConf.text)).map(({ name, url }) =>
        newSighting("initial-cluster", host, { name, host: hostOfUrl(url) }),
      ),
    ),
  ];
}
