/** Taking a host's servers out of service and back: which server lines are the host's, and what haproxy is told. */
import {
  type HostIdentity,
  bracketIpv6,
  canonicalAddress,
  hostApiPort,
  isIpLiteral,
  usualApiPort,
} from "../../formats/addresses.ts";
import type { FileReplacement } from "../../formats/facts.ts";
import {
  type FileEntry,
  type HaproxyConfig,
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

/** One server line of a load balancer. */
export interface PoolServer {
  readonly section: string;
  readonly server: string;
}

/** Each process has its own state of the servers, and the socket reaches only one of them. */
const hasSeveralProcesses = (facts: BalancerFacts): boolean =>
  facts.config.files.some(({ text }) => /^\s*nbproc\s+(?:[2-9]|\d{2,})/m.test(text));

/** Servers can be taken out at run time: an admin-level stats socket answers, with one process behind it. */
export const canSetState = (facts: BalancerFacts): boolean =>
  facts.stats !== undefined && facts.admin && !hasSeveralProcesses(facts);

/** RHEL 7.0's haproxy 1.5-dev22 has no `set server … state`; its `disable` lets open sessions finish too. */
export function runtimeCommand(facts: BalancerFacts, entry: PoolServer, state: "drain" | "maint" | "ready"): string {
  const server = `${backendOf(entry.section)}/${entry.server}`;
  if (/^1\.(?:[0-4]\b|5-dev)/.test(facts.version))
    return `${state === "ready" ? "enable" : "disable"} server ${server}`;
  return `set server ${server} state ${state}`;
}

/**
 * Checks the files as the unit would load them.
 * @param replaced path of a file → that of its new text beside it, which is checked in its place
 */
export const checkCommand = (facts: BalancerFacts, replaced: Readonly<Record<string, string>> = {}): string => {
  const files = facts.config.files.flatMap(({ path }) => ["-f", replaced[path] ?? path]);
  return sh`${[facts.program, "-c", ...facts.options, ...files]}`;
};

export const editsBetween = (facts: BalancerFacts, { files }: HaproxyConfig): FileReplacement[] =>
  facts.config.files.flatMap((before, n) => {
    const after = files[n]?.text ?? before.text;
    return after === before.text ? [] : [{ before, after }];
  });

/** Is this row of the statistics about that server line? */
export const isRowOf = (row: ServerStats, line: PoolServer): boolean =>
  row.backend === backendOf(line.section) && row.server === line.server;

/** `address:port` of server lines, to count their connections; none if the host has no known IP address. */
export const peersOf = (lines: readonly { readonly port: number | undefined }[], node: HostIdentity): string[] => {
  const addresses = node.addresses.filter(isIpLiteral);
  const ports = new Set(lines.map(({ port }) => port ?? hostApiPort(node)));
  return addresses.flatMap((address) => [...ports].map((port) => `${bracketIpv6(address)}:${port}`));
};

/** Its row says that it is in service. */
export const isServerUp = (rows: readonly ServerStats[], line: PoolServer): boolean =>
  rows.some((row) => isRowOf(row, line) && isServing(row));

/** haproxy has it in maintenance or draining, whatever the files say. */
export const isMaintained = (rows: readonly ServerStats[], line: PoolServer): boolean =>
  rows.some((row) => isRowOf(row, line) && /^(?:MAINT(?! \(resolution)|DRAIN)/.test(row.status));

/**
 * The edits of haproxy's files that take the host's API out of service, or bring it back.
 * @param except sections in which it stays
 */
export const serviceEdits = (
  host: string,
  facts: BalancerFacts,
  node: HostIdentity,
  disabled: boolean,
  except: readonly string[] = [],
): FileReplacement[] => {
  const isMeant = (entry: FileEntry) => isApiLine(entry, node) && !except.includes(entry.section);
  return withRefusalContext(host, () =>
    editsBetween(facts, disableHostServers(facts.config, node, disabled, isMeant).config),
  );
};

/** Seconds to wait for open sessions. By default the wait ends once none has ended for a while: watches never do. */
export const drainLimits = ({ drain }: HaproxySettings): { readonly seconds: number; readonly still: number } =>
  drain === undefined ? { seconds: 60, still: 5 } : { seconds: drain, still: drain };

/** `host:port` where the API answers through a haproxy: as configured, as it was found, or at the usual port. */
export const apiThroughBalancer = ({ api, address }: HaproxySettings, facts?: Pick<BalancerFacts, "api">): string =>
  api ?? facts?.api ?? `${bracketIpv6(address)}:${usualApiPort}`;

export const addressesAtBalancer = (facts: BalancerFacts, address: string): Set<string> =>
  new Set([address, ...(facts.aliases[address.toLowerCase()] ?? [])].map(canonicalAddress));

/** `backend atomic-openshift-api` → `atomic-openshift-api`, as the statistics name it. */
export const backendOf = (section: string): string => section.split(/\s+/)[1] ?? section;

/** The host's API lines that are in service, or that we disabled; an administrator's `disabled` is left alone. */
export const switchableLines = (config: HaproxyConfig, node: HostIdentity): FileEntry[] =>
  apiLines(config, node).filter((entry) => !entry.disabled || entry.marked);

/** The sections that only this host serves once the leaving ones are out: its restart silences them. */
export function servedAlone(config: HaproxyConfig, node: HostIdentity, leaving: readonly HostIdentity[]): string[] {
  const lines = switchableLines(config, node);
  const others = [...lines, ...leaving.flatMap((host) => hostServerEntries(config, host))];
  const isOther = (entry: FileEntry) =>
    !entry.disabled && !others.some(({ file, line }) => file === entry.file && line === entry.line);
  const served = new Set(
    serverEntries(config)
      .filter(isOther)
      .map(({ section }) => section),
  );
  return [...new Set(lines.map(({ section }) => section))].filter((section) => !served.has(section));
}
