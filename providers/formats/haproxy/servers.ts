import {
  type HostIdentity,
  addressMatcher,
  hostApiPort,
  isIpLiteral,
  mayBeSameHost,
  withoutReusedAddresses,
} from "../addresses.ts";
import { groupBy } from "../collections.ts";
import { maskHaproxyLine } from "../masked-file.ts";
import { type Explanation, verbatim } from "../text/explained-error.ts";
import type { RefusalCode } from "../text/refusal-codes.ts";
import { Refusal } from "../text/refusal.ts";
import type { ConfigLine, ConfigSection } from "./lines.ts";

export interface ServerLine {
  readonly line: ConfigLine;
  readonly section: ConfigSection;
  readonly name: string;
  /** The address without quotes: `192.168.55.12:8443`, `[fd00::12]:8443`, `ipv4@master-1.example.com:8443`. */
  readonly address: string;
  /** The address without its family prefix, brackets and port. Empty for a Unix socket. */
  readonly bareHost: string;
  /** Whether the server is disabled, by its own `disabled` option or by an earlier `default-server` line. */
  readonly isDisabled: boolean;
}

const FAMILY_PREFIX = /^(?:stream\+|dgram\+)?(?:ipv[46]|(?:mp)?tcp[46]?|udp[46]?|quic[46])@/;
/** Server options that take the next word as their value. In `cookie disabled`, `disabled` is only a cookie value. */
const OPTION_WITH_VALUE =
  /^(?:cookie|track|redir|name|sni|id|observe|on-error|on-marked-down|on-marked-up|agent-send|namespace)$/;
/** Matches the server names that openshift-ansible generates (master0, …). The number does not identify a host. */
const DEFAULT_SERVER_NAME = /^master\d+$/;

/** Parses all `server` lines in file order. @throws Refusal if one has an unclosed quote or no address */
export function parseServerLines(lines: readonly ConfigLine[]): ServerLine[] {
  const disabledBySection = new Map<ConfigSection, boolean>();
  const isOffByDefault = (section: ConfigSection | undefined): boolean =>
    section !== undefined && (disabledBySection.get(section) ?? isOffByDefault(section.defaults));
  return lines.flatMap((line) => {
    const { keyword } = line;
    if (keyword === "default-server") {
      disabledBySection.set(line.section, optionsDisableServer(line.words, isOffByDefault(line.section), 1));
    }
    return keyword === "server" && hasServers(line.section)
      ? [parseServerLine(line, isOffByDefault(line.section))]
      : [];
  });
}

export const hasServers = ({ kind }: ConfigSection): boolean => kind === "backend" || kind === "listen";

function parseServerLine(line: ConfigLine, isOffByDefault: boolean): ServerLine {
  const { words } = line;
  const [, name, address] = words;
  if (line.hasOpenQuote)
    throw lineRefusal("quote-unclosed", line, {
      summary: "A haproxy server line has an unclosed quote.",
      fix: "Add the closing quote.",
    });
  if (!name || !address)
    throw lineRefusal("server-line-incomplete", line, {
      summary: "A haproxy server line has no name or no address.",
      fix: "Write the line as `server <name> <address>:<port>`, or remove it.",
    });
  return {
    line,
    section: line.section,
    name,
    address,
    bareHost: addressPart(address),
    isDisabled: optionsDisableServer(words, isOffByDefault, 3),
  };
}

/** Formats a line's location for a refusal, e.g. `haproxy.cfg line 12 (backend mgmt8443)`. */
export function lineLocation({ file, number, section }: ConfigLine): string {
  return `${file.path} line ${number}${section.title === "" ? "" : ` (${section.title})`}`;
}

/** Creates a refusal about one line. Its details start with the line's location. */
export const lineRefusal = (
  code: RefusalCode,
  line: ConfigLine,
  { details = [], ...explanation }: Explanation,
): Refusal =>
  new Refusal(
    code,
    { ...explanation, details: [`Location: ${lineLocation(line)}.`, details].flat() },
    { about: lineLocation(line) },
  );

/** Formats a line for the details of a refusal, with its secrets masked. */
export const quotedLine = ({ body }: ConfigLine): string => verbatim(maskHaproxyLine(body.trim()));

/** Returns e.g. `line 12`, preceded by the path if the line is not in the same file as `from`. */
export function relativeLocation(from: ConfigLine, { file, number }: ConfigLine): string {
  return file.path === from.file.path ? `line ${number}` : `${file.path} line ${number}`;
}

/** Returns a key that identifies a section uniquely, across all of haproxy's configuration files. */
export function sectionKey(section: ConfigSection): string {
  return `${section.title}\n${section.occurrence}`;
}

export const groupBySection = (servers: readonly ServerLine[]): Map<string, ServerLine[]> =>
  groupBy(servers, ({ section }) => sectionKey(section));

/** Returns a server line's options, which are the words after its name and address. */
export const optionsOf = ({ line }: ServerLine): string[] => line.words.slice(3);

/** Checks whether the words from index `from` on disable a server. The last `enabled` or `disabled` wins. */
function optionsDisableServer(words: readonly string[], isOffByDefault: boolean, from: number): boolean {
  for (let index = words.length - 1; index >= from; index--) {
    if (words[index] === "enabled") return false;
    if (words[index] === "disabled" && !OPTION_WITH_VALUE.test(words[index - 1] ?? "")) return true;
  }
  return isOffByDefault;
}

/** Strips the family prefix, brackets and port from `address[:port]`. Returns "" for a socket path. */
export function addressPart(addressText: string): string {
  const plainAddress = addressText.replace(FAMILY_PREFIX, "");
  if (plainAddress.includes("/") || plainAddress.includes("@")) return "";
  const bracketMatch = /^\[([^\]]*)\](?::[^:]*)?$/.exec(plainAddress);
  return bracketMatch?.[1] ?? plainAddress.replace(/:[^:]*$/, "");
}

/** Returns the port of `address:port`, or the first port of a range. Undefined unless it is written as a number. */
export function portPart(addressText: string): number | undefined {
  const plainAddress = addressText.replace(FAMILY_PREFIX, "");
  const port =
    plainAddress.includes("/") || plainAddress.includes("@") ? undefined : /:(\d+)(?:-\d+)?$/.exec(plainAddress)?.[1];
  return port === undefined ? undefined : Number(port);
}

/**
 * Finds the host's server lines by address. A line with the host's name counts too, unless it has another IP address.
 * @throws Refusal if name and address contradict each other, or an address comes from an environment variable
 */
export function serversOfHost(servers: readonly ServerLine[], host: HostIdentity): ServerLine[] {
  const isHost = addressMatcher(host);
  const addressMatches = withoutForeignServers(
    servers.filter(({ bareHost }) => isHost(bareHost)),
    servers,
    host,
  );
  const nameMatches = servers.filter((server) => server.name === host.name && !isHost(server.bareHost));
  const misnamedServers = new Set(
    nameMatches.filter(({ bareHost }) => isIpLiteral(bareHost) && host.addresses.some(isIpLiteral)),
  );
  refuseContradictions([...misnamedServers], addressMatches, host);
  const nameOnlyMatches = nameMatches.filter((server) => !misnamedServers.has(server));
  const hostServers = new Set([...addressMatches, ...nameOnlyMatches]);
  refuseEnvAddresses(servers, hostServers, host);
  return servers.filter((server) => hostServers.has(server));
}

/** A line with a reused address is the host's only if it has the host's name, or is in a pool of the masters' APIs. */
function withoutForeignServers(
  matches: ServerLine[],
  servers: readonly ServerLine[],
  host: HostIdentity,
): ServerLine[] {
  if (host.reused === undefined) return matches;
  const isOwn = addressMatcher(withoutReusedAddresses(host));
  const isPeer = addressMatcher({ name: "", addresses: host.reused.peers ?? [] });
  const isApi = ({ address }: ServerLine): boolean => (portPart(address) ?? hostApiPort(host)) === hostApiPort(host);
  const apiPools = groupBySection(servers.filter((server) => isPeer(server.bareHost) && isApi(server)));
  return matches.filter(
    (server) =>
      isOwn(server.bareHost) ||
      mayBeSameHost(server.name, host.name) ||
      (isApi(server) && apiPools.has(sectionKey(server.section))),
  );
}

function refuseContradictions(
  misnamedServers: readonly ServerLine[],
  addressMatches: readonly ServerLine[],
  host: HostIdentity,
): void {
  if (misnamedServers.length === 0 || DEFAULT_SERVER_NAME.test(host.name)) return;
  const sections = groupBySection(addressMatches);
  for (const { line, section, address } of misnamedServers) {
    const otherServer = sections.get(sectionKey(section))?.find((server) => server.name !== host.name);
    const refusal = (code: RefusalCode, fix: string): Refusal =>
      lineRefusal(code, line, {
        summary: `The haproxy server named ${host.name} does not have that host's address.`,
        details: `This server line has the address ${address}, but the address of ${host.name} is ${otherServer?.address ?? host.addresses.join(", ")}.`,
        fix,
      });
    if (!otherServer && portPart(address) === hostApiPort(host) && !sections.has(sectionKey(section)))
      throw refusal(
        "server-misnamed",
        `If this line is for ${host.name}, correct its address. If it is for another host, rename the server.`,
      );
    if (!otherServer) continue;
    throw refusal(
      "server-name-duplicate",
      `Line ${otherServer.line.number} (server ${otherServer.name}) already points to ${host.name}. If line ${line.number} is also meant for ${host.name}, remove line ${line.number} or correct its address. If line ${line.number} is for another host, rename its server.`,
    );
  }
}

/** Refuses if an API pool seems to lack the host but has a `$VARIABLE` as an address, which may be the host's. */
function refuseEnvAddresses(
  servers: readonly ServerLine[],
  hostServers: ReadonlySet<ServerLine>,
  host: HostIdentity,
): void {
  const envServers = servers.filter(
    ({ bareHost, address }) => bareHost.includes("$") && (portPart(address) ?? hostApiPort(host)) === hostApiPort(host),
  );
  if (envServers.length === 0) return;
  const hostSections = new Set([...hostServers].map((server) => sectionKey(server.section)));
  const unclearServer = envServers.find((server) => !hostSections.has(sectionKey(server.section)));
  if (!unclearServer) return;
  throw new Refusal(
    "server-address-hidden",
    {
      summary: `Could not determine whether a haproxy server points to ${host.name}.`,
      details: `The address in ${lineLocation(unclearServer.line)} is ${unclearServer.address}, which depends on an environment variable of haproxy.`,
      fix: "Replace the variable with the literal address.",
    },
    { about: `${lineLocation(unclearServer.line)} ${host.name}` },
  );
}
