import { type HostIdentity, hostApiPort } from "../addresses.ts";
import { type TextLine, joinLines } from "../text/lines.ts";
import { clientPorts } from "./binds.ts";
import type { HaproxyConfig } from "./config.ts";
import type { ConfigLine } from "./lines.ts";
import { refuseRoutesToHost } from "./other-routes.ts";
import { refuseReferences } from "./references.ts";
import { hasZeroWeight, refuseDisablingPool, refuseEmptyPool, refuseUneditableLines } from "./refusals.ts";
import { type ServerLine, portPart, serversOfHost } from "./servers.ts";
import { haproxyWords } from "./tokens.ts";

/** The location of a server line, e.g. `{ file, section: "backend mgmt8443", server: "master0", line: 42 }` (1-based). */
export interface ServerFileLocation {
  readonly file: string;
  readonly section: string;
  readonly server: string;
  readonly line: number;
}

/** A server of a backend or listen section. */
export interface ServerFileEntry extends ServerFileLocation {
  /** `host:port` as written, without quotes. */
  readonly address: string;
  readonly disabled: boolean;
  /** Undefined if the port is missing, relative (`+1000`) or not a number. */
  readonly port: number | undefined;
  /** The frontend ports that clients connect to. A server without a port is contacted on these. Empty if unknown. */
  readonly clientPorts: readonly number[];
  /** Whether this program disabled the server. A server that an administrator disabled must never be enabled. */
  readonly marked: boolean;
  /** Whether the server has `weight 0`. haproxy always reports such a server as drained. */
  readonly weightless: boolean;
}

/**
 * Removes a host's `server` lines from every backend and listen section, and preserves everything else. Unchanged files
 * stay the same objects. Source: OpenShift 3.11 Day Two Operations Guide, "Decommissioning a master host".
 * @param acceptedRisks the risk `lone-server:<section name>` allows that section to be left without a server
 * @param emptiablePools the titles of the sections that may be emptied; by default, those that only this host serves
 * @throws Refusal if a section would have no active server, another line refers to the host, or a line is ambiguous
 */
export function dropHostServers(
  config: HaproxyConfig,
  host: HostIdentity,
  acceptedRisks: readonly string[] = [],
  emptiablePools?: readonly string[],
): { config: HaproxyConfig; dropped: ServerFileLocation[] } {
  const { lines, servers } = config;
  const hostServers = serversOfHost(servers, host);
  refuseUneditableLines(hostServers, host);
  refuseEmptyPool(servers, hostServers, host, acceptedRisks, emptiablePools);
  refuseReferences(lines, servers, hostServers, host);
  refuseRoutesToHost(lines, hostServers, host);
  const edits = new Map(hostServers.map(({ line }) => [line, undefined]));
  return { config: applyLineEdits(config, edits), dropped: hostServers.map(serverLocationOf) };
}

/** Returns the servers of all backend and listen sections, in file order. @throws Refusal for an invalid line */
export function serverEntries({ lines, servers }: HaproxyConfig): ServerFileEntry[] {
  return servers.map(serverEntryFactory(lines));
}

/** Returns the haproxy servers that point to one host, in file order. @throws Refusal for an ambiguous line */
export function hostServerEntries({ lines, servers }: HaproxyConfig, host: HostIdentity): ServerFileEntry[] {
  return serversOfHost(servers, host).map(serverEntryFactory(lines));
}

/** The text that is appended to a server line to disable it. The comment shows that this program added it. */
const disabledMark = " disabled #openshift-masters";
const isDisabledByUs = ({ line }: ServerLine): boolean => line.body.includes(disabledMark);

export const withoutDisabledMark = (body: string): string => body.replace(disabledMark, "");

/**
 * Adds or removes this program's `disabled` mark on a host's server lines, to drain them by a reload if the stats
 * socket has no admin level. Removing the mark restores the original bytes. An administrator's `disabled` is kept.
 * @param isSelected selects some of the host's server lines, e.g. those of one port
 * @throws Refusal if a section would have no enabled server, or a line is ambiguous
 */
export function disableHostServers(
  config: HaproxyConfig,
  host: HostIdentity,
  shouldDisable: boolean,
  isSelected: (entry: ServerFileEntry) => boolean = () => true,
): { config: HaproxyConfig; changed: ServerFileLocation[] } {
  const { lines, servers } = config;
  const hostServers = serversOfHost(servers, host);
  const toEntry = serverEntryFactory(lines);
  const targets = hostServers.filter(
    (server) => isSelected(toEntry(server)) && (shouldDisable ? !server.isDisabled : isDisabledByUs(server)),
  );
  refuseUneditableLines(targets, host);
  if (shouldDisable) refuseDisablingPool(servers, targets, host);
  const edits = new Map(
    targets.map(({ line }) => [line, shouldDisable ? addDisabledMark(line.body) : withoutDisabledMark(line.body)]),
  );
  return { config: applyLineEdits(config, edits), changed: targets.map(serverLocationOf) };
}

export const serverLocationOf = ({ line, name }: ServerLine): ServerFileLocation => ({
  file: line.file.path,
  section: line.section.title,
  server: name,
  line: line.number,
});

function serverEntryFactory(lines: readonly ConfigLine[]): (server: ServerLine) => ServerFileEntry {
  const clientPortsOf = clientPorts(lines);
  return (server) => {
    const port = portPart(server.address);
    return {
      ...serverLocationOf(server),
      address: server.address,
      port,
      clientPorts: port === undefined ? clientPortsOf(server.section) : [],
      disabled: server.isDisabled,
      marked: isDisabledByUs(server),
      weightless: hasZeroWeight(server),
    };
  };
}

/** Replaces the text of the given lines. A line that is mapped to undefined is deleted. */
function applyLineEdits(config: HaproxyConfig, edits: ReadonlyMap<ConfigLine, string | undefined>): HaproxyConfig {
  const editedFiles = new Set([...edits.keys()].map((line) => line.file));
  const editedLine = (line: ConfigLine): TextLine[] => {
    const body = edits.has(line) ? edits.get(line) : line.body;
    return body === undefined ? [] : [{ body, eol: line.eol }];
  };
  return config.withTexts((file) =>
    editedFiles.has(file)
      ? joinLines(config.lines.filter((line) => line.file === file).flatMap(editedLine))
      : file.text,
  );
}

/** Inserts `disabledMark` after the last word of a server line, and before any comment. */
function addDisabledMark(body: string): string {
  const wordsEnd = haproxyWords(body).words.at(-1)?.end ?? body.length;
  return `${body.slice(0, wordsEnd)}${disabledMark}${body.slice(wordsEnd)}`;
}

/** Returns the host's server lines for its API port. Its other server lines stay enabled during API restarts. */
export const apiLines = (config: HaproxyConfig, node: HostIdentity): ServerFileEntry[] =>
  hostServerEntries(config, node).filter((entry) => isApiLine(entry, node));

/** Checks whether a server line points to the API port. A line without a port uses the port the client connected to. */
export const isApiLine = ({ port, clientPorts }: ServerFileEntry, node: HostIdentity): boolean =>
  port === undefined ? clientPorts.length === 0 || clientPorts.includes(hostApiPort(node)) : port === hostApiPort(node);
