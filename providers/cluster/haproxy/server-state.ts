/** Finds a host's server lines in haproxy, and builds the commands and edits that disable or enable them. */
import {
  type HostIdentity,
  bracketIpv6,
  canonicalAddress,
  hostApiPort,
  isIpLiteral,
  defaultApiPort,
} from "../../formats/addresses.ts";
import type { FileReplacement } from "../../formats/facts.ts";
import type { HaproxyConfig } from "../../formats/haproxy/config.ts";
import {
  type ServerFileEntry,
  apiLines,
  disableHostServers,
  hostServerEntries,
  isApiLine,
  serverEntries,
} from "../../formats/haproxy/edit.ts";
import { type ServerStats, isServing } from "../../formats/haproxy/stats.ts";
import type { HaproxySettings } from "../../formats/settings.ts";
import { sh } from "../../formats/text/quote.ts";
import { withRefusalContext } from "../../formats/text/refusal.ts";
import type { BalancerFacts } from "./facts.ts";

export interface PoolServer {
  readonly section: string;
  readonly server: string;
}

/** With `nbproc` above 1, each process has its own server states, and the admin socket reaches only one of them. */
const hasSeveralProcesses = (facts: BalancerFacts): boolean =>
  facts.config.files.some(({ text }) => /^\s*nbproc\s+(?:[2-9]|\d{2,})/m.test(text));

/** Checks whether servers can be disabled at runtime, which needs an admin-level socket and a single process. */
export const canSetServerState = (facts: BalancerFacts): boolean =>
  facts.stats !== undefined && facts.admin && !hasSeveralProcesses(facts);

/** Builds the command that sets a server's state. haproxy up to 1.5-dev (RHEL 7.0) only has `enable` and `disable`. */
export function runtimeCommand(facts: BalancerFacts, entry: PoolServer, state: "drain" | "maint" | "ready"): string {
  const server = `${backendOf(entry.section)}/${entry.server}`;
  if (/^1\.(?:[0-4]\b|5-dev)/.test(facts.version))
    return `${state === "ready" ? "enable" : "disable"} server ${server}`;
  return `set server ${server} state ${state}`;
}

/** Builds the `haproxy -c` command. `replacements` maps a configuration file to the edited copy to check instead. */
export const configCheckCommand = (
  facts: BalancerFacts,
  replacements: Readonly<Record<string, string>> = {},
): string => {
  const files = facts.config.files.flatMap(({ path }) => ["-f", replacements[path] ?? path]);
  return sh`${[facts.program, "-c", ...facts.options, ...files]}`;
};

export const configFileEdits = (facts: BalancerFacts, { files }: HaproxyConfig): FileReplacement[] =>
  facts.config.files.flatMap((before, n) => {
    const after = files[n]?.text ?? before.text;
    return after === before.text ? [] : [{ before, after }];
  });

export const isStatsRowOf = (row: ServerStats, line: PoolServer): boolean =>
  row.backend === backendOf(line.section) && row.server === line.server;

/** Returns `address:port` for each server line, to count connections. Empty if the host has no known IP address. */
export const serverAddressesOf = (
  lines: readonly { readonly port: number | undefined }[],
  node: HostIdentity,
): string[] => {
  const addresses = node.addresses.filter(isIpLiteral);
  const ports = new Set(lines.map(({ port }) => port ?? hostApiPort(node)));
  return addresses.flatMap((address) => [...ports].map((port) => `${bracketIpv6(address)}:${port}`));
};

export const isServerUp = (stats: readonly ServerStats[], line: PoolServer): boolean =>
  stats.some((row) => isStatsRowOf(row, line) && isServing(row));

/** Checks whether the server is in maintenance or draining at runtime, regardless of the configuration files. */
export const isInMaintenance = (stats: readonly ServerStats[], line: PoolServer): boolean =>
  stats.some((row) => isStatsRowOf(row, line) && /^(?:MAINT(?! \(resolution)|DRAIN)/.test(row.status));

/** Disables or enables a host's API server lines, except in the sections `except`. */
export function withServerState(
  config: HaproxyConfig,
  node: HostIdentity,
  disabled: boolean,
  except: readonly string[] = [],
): HaproxyConfig {
  const shouldEdit = (entry: ServerFileEntry) => isApiLine(entry, node) && !except.includes(entry.section);
  return disableHostServers(config, node, disabled, shouldEdit).config;
}

export const serverStateEdits = (
  host: string,
  facts: BalancerFacts,
  node: HostIdentity,
  disabled: boolean,
  except: readonly string[] = [],
): FileReplacement[] =>
  withRefusalContext(host, () => configFileEdits(facts, withServerState(facts.config, node, disabled, except)));

/** Returns the drain timeouts. API watches never close, so by default the wait ends if no session closes for 5 s. */
export const drainLimits = ({ drain }: HaproxySettings): { readonly seconds: number; readonly still: number } =>
  drain === undefined ? { seconds: 60, still: 5 } : { seconds: drain, still: drain };

/** Returns the API's `host:port` on a load balancer: the configured value, the discovered one, or the default port. */
export const apiThroughBalancer = ({ api, address }: HaproxySettings, facts?: Pick<BalancerFacts, "api">): string =>
  api ?? facts?.api ?? `${bracketIpv6(address)}:${defaultApiPort}`;

export const addressesAtBalancer = (facts: BalancerFacts, address: string): Set<string> =>
  new Set([address, ...(facts.aliases[address.toLowerCase()] ?? [])].map(canonicalAddress));

/** Converts `backend atomic-openshift-api` to `atomic-openshift-api`, the name that the statistics use. */
export const backendOf = (section: string): string => section.split(/\s+/)[1] ?? section;

/** Lists the host's API server lines in haproxy, except lines that an administrator disabled manually. */
export const toggleableApiLines = (config: HaproxyConfig, node: HostIdentity): ServerFileEntry[] =>
  apiLines(config, node).filter((entry) => !entry.disabled || entry.marked);

/** Lists the haproxy backends that will have no server but this host. They are unavailable while its API restarts. */
export function sectionsServedOnlyBy(
  config: HaproxyConfig,
  node: HostIdentity,
  leaving: readonly HostIdentity[],
): string[] {
  const lines = toggleableApiLines(config, node);
  const excludedLines = [...lines, ...leaving.flatMap((host) => hostServerEntries(config, host))];
  const isOtherServer = (entry: ServerFileEntry) =>
    (!entry.disabled || entry.marked) &&
    !excludedLines.some(({ file, line }) => file === entry.file && line === entry.line);
  const sharedSections = new Set(
    serverEntries(config)
      .filter(isOtherServer)
      .map(({ section }) => section),
  );
  return [...new Set(lines.map(({ section }) => section))].filter((section) => !sharedSections.has(section));
}
