/** Finds the SSH route to each host, and queries the hosts and the cluster for their addresses. */
import { lookup } from "node:dns/promises";
import { isDeepStrictEqual } from "node:util";
import { type ClusterFacts, parseClusterFacts } from "../../providers/cluster/api/facts.ts";
import { clusterProbe } from "../../providers/cluster/api/probe.ts";
import { isIpLiteral } from "../../providers/formats/addresses.ts";
import { isReachable } from "../../providers/formats/facts.ts";
import { joinSentences, messageOf } from "../../providers/formats/text/explained-error.ts";
import { escapeControls } from "../../providers/formats/text/quote.ts";
import { Refusal } from "../../providers/formats/text/refusal.ts";
import { NoConnection } from "../../providers/remote/host/errors.ts";
import { queryHost } from "../../providers/remote/host/host.ts";
import { runConcurrently } from "../../providers/remote/machine/concurrently.ts";
import { ConnectionPool } from "../../providers/remote/ssh/connections.ts";
import { type SshRoute, SshRoutes } from "../../providers/remote/ssh/route.ts";
import type { SshSettings } from "../../providers/remote/ssh/settings.ts";
import { clusterAddress } from "./addresses.ts";
import type { HostLine } from "./files.ts";
import { type InventoryHost, initConcurrency, ansibleSshTarget } from "./hosts.ts";

export interface RoutedHost extends InventoryHost {
  /** Undefined if the route is unknown. A direct connection to the address might then reach another machine. */
  readonly route: SshRoute | undefined;
  /** The address that SSH uses. Behind a bastion, it may be a name that only the bastion can resolve. */
  readonly ssh: string;
}

export const withRoutes = (hosts: readonly InventoryHost[], routes: SshRoutes) =>
  runConcurrently(hosts, initConcurrency, (host) =>
    routes.routeTo(ansibleSshTarget(host)).then((route) => ({ host, route })),
  );

/** @param resolveElsewhere gets the names that this machine cannot resolve @throws Refusal if a name does not resolve */
export async function findRoutes(
  hosts: readonly InventoryHost[],
  settings: SshSettings,
  resolveElsewhere?: (name: string) => Promise<string | undefined>,
): Promise<RoutedHost[]> {
  const routes = new SshRoutes(settings);
  return Promise.all(
    (await withRoutes(hosts, routes)).map(async ({ host, route }) => {
      if ((route.through ?? route.proxyCommand) !== undefined) return { ...host, route, ssh: route.address };
      if (host.isWayUnknown) return { ...host, route: undefined, ssh: route.address };
      const { address: local, failure } = await resolveHost(route.address);
      const ssh = local ?? (await resolveElsewhere?.(route.address)) ?? refuseUnresolved(route.address, host, failure);
      // Keep Ansible's name for the host, because the ssh configuration matches on that name.
      if (settings.config !== undefined && local !== undefined) return { ...host, route, ssh };
      const resolved = { ...host, reached: ssh, ssh };
      return { ...resolved, route: await routes.routeTo(ansibleSshTarget(resolved)) };
    }),
  );
}

const resolveHost = async (name: string): Promise<{ address?: string; failure?: unknown }> =>
  isIpLiteral(name) ? { address: name } : lookup(name).catch((failure: unknown) => ({ failure }));

function refuseUnresolved(name: string, { listedAs, kinds }: InventoryHost, failure: unknown): never {
  const inInventory = `Set ansible_host for ${escapeControls(listedAs)} in the inventory to the host's IP address.`;
  throw new Refusal("usage", {
    summary: `The host name ${escapeControls(name)} does not resolve on this machine.`,
    details: `The resolver answered: ${escapeControls(messageOf(failure))}.`,
    fix: `${kinds.length > 0 ? inInventory : "Check the value of --inventory."} Alternatively, add the host to /etc/hosts, or set its HostName in ~/.ssh/config.`,
  });
}

export const describeScanFailure = (error: unknown): string =>
  joinSentences([
    `Could not get the SSH host key: ${messageOf(error)}`,
    (error instanceof NoConnection && error.remedy) || "",
  ]);

interface HostWithAddresses extends RoutedHost {
  readonly addresses: readonly string[];
  readonly unreachable?: string;
}

/** Finds each host's cluster address. An unreachable host keeps the inventory's address, and gets a comment. */
export async function collectHostAddresses(
  routed: readonly RoutedHost[],
  settings: SshSettings,
  failureOf: (route: SshRoute) => unknown,
): Promise<HostLine[]> {
  const connections = new ConnectionPool(settings);
  const routes = new SshRoutes(settings);
  try {
    const hosts = await runConcurrently(routed, initConcurrency, (host) =>
      queryAddresses(host, connections, host.route && failureOf(host.route)),
    );
    const masters = hosts.filter(({ kinds }) => kinds.includes("masters"));
    const cluster = await queryClusterFacts(masters, connections);
    const firstMasterIp = masters[0] && clusterAddress(masters[0], cluster, undefined).address;
    const lines = await runConcurrently(hosts, initConcurrency, async (host) => {
      const { kinds, name, logIn, reached, unreachable } = host;
      const { address, guess } = clusterAddress(host, cluster, firstMasterIp);
      const isSameRoute = await hasSameRoute(host, address, routes);
      return kinds.map((kind): HostLine => ({
        kind,
        name,
        address: address.toLowerCase(),
        logIn: { ...(!isSameRoute && { sshAddress: reached }), ...logIn },
        guess: unreachable === undefined ? guess : "Verify this address, because the host could not be reached.",
        unreachable,
      }));
    });
    return lines.flat();
  } finally {
    await connections.close();
  }
}

/** Checks that the host's name and cluster address give the same route as Ansible's, so `sshAddress` is not needed. */
export async function hasSameRoute(host: RoutedHost, address: string, routes: SshRoutes): Promise<boolean> {
  const plain = await routes.routeTo({ name: host.name, address, logIn: host.logIn });
  const ansibleRoute = await routes.routeTo(ansibleSshTarget(host));
  if (isDeepStrictEqual(plain, ansibleRoute)) return true;
  const isResolvedName = ansibleRoute.address === host.name && plain.address === host.ssh;
  return (
    isResolvedName && isDeepStrictEqual(plain, { ...ansibleRoute, address: plain.address, hostKey: plain.hostKey })
  );
}

/** @param failure why the host's key could not be scanned. A login would then blame only the missing key. */
async function queryAddresses(
  host: RoutedHost,
  connections: ConnectionPool,
  failure: unknown,
): Promise<HostWithAddresses> {
  if (failure !== undefined) return { ...host, addresses: [], unreachable: describeScanFailure(failure) };
  if (host.route === undefined)
    return { ...host, addresses: [], unreachable: "The host's SSH proxy settings were not imported from Ansible." };
  const options = { what: "listing the IP addresses", deadline: 30, limit: 2 ** 22 };
  const parse = (stdout: string) => ({ addresses: stdout.split(/\s+/).filter(isIpLiteral) });
  const answer = await queryHost(connections.host(ansibleSshTarget(host)), "hostname -I", options, parse);
  return { ...host, addresses: [], ...answer };
}

async function queryClusterFacts(
  masters: readonly HostWithAddresses[],
  connections: ConnectionPool,
): Promise<ClusterFacts | undefined> {
  const options = { what: "listing the Nodes", deadline: 60, limit: 2 ** 26 };
  for (const master of masters.filter(({ addresses }) => addresses.length > 0)) {
    const cluster = await queryHost(
      connections.host(ansibleSshTarget(master)),
      clusterProbe([]),
      options,
      parseClusterFacts,
    );
    if (isReachable(cluster) && cluster.nodes.length > 0) return cluster;
  }
  return undefined;
}
