/** Finds which of haproxy's `bind` addresses send clients to which backend and listen sections. */
import { type HostIdentity, bracketIpv6, canonicalAddress } from "../addresses.ts";
import { groupBy } from "../collections.ts";
import { escapeControls } from "../text/quote.ts";
import type { HaproxyConfig } from "./config.ts";
import type { ConfigLine, ConfigSection } from "./lines.ts";
import { addressPart, portPart, serversOfHost } from "./servers.ts";

/** One address that haproxy listens on. */
export interface Bind {
  readonly file: string;
  readonly section: string;
  /** The 1-based line number. */
  readonly line: number;
  /** The address as written, without brackets: an IP address, a name, `*`, `::`, or "" for any address. */
  readonly address: string;
  /** The port, or the first port of a range. Undefined unless it is written as a number. */
  readonly port: number | undefined;
}

/**
 * Returns the TCP addresses at which haproxy accepts clients for the hosts, in file order. It follows listen sections,
 * `default_backend` (also from `defaults`) and literal `use_backend`. @throws Refusal for an ambiguous server line
 */
export const bindsReachingHosts = (config: HaproxyConfig, hosts: readonly HostIdentity[]): Bind[] =>
  frontendLinesOfHosts(config, hosts).flatMap(parseBinds);

export const allBinds = ({ lines }: HaproxyConfig): Bind[] => lines.flatMap(parseBinds);

export const bindsEveryAddress = ({ address }: Pick<Bind, "address">): boolean => /^(?:\*|[0.:]*)$/.test(address);

/** Checks whether a request to the endpoint (`host:port`) arrives at this bind address. DNS is not consulted. */
export const isBoundAt = (bind: Bind, endpoint: string): boolean =>
  bind.port === portPart(endpoint) &&
  (bindsEveryAddress(bind) || canonicalAddress(bind.address) === canonicalAddress(addressPart(endpoint)));

/** Returns text such as `192.168.55.7:8443 in /etc/haproxy/haproxy.cfg line 9`. */
export const describeBind = ({ address, port, file, line }: Bind): string =>
  `${escapeControls(bracketIpv6(address))}:${port ?? ""} in ${file} line ${line}`;

/** Returns the TLS server names (SNI) that haproxy tests for in the frontends that send clients to the hosts. */
export function sniNamesOfHosts(config: HaproxyConfig, hosts: readonly HostIdentity[]): string[] {
  const lines = frontendLinesOfHosts(config, hosts);
  const sectionsWithBinds = new Set(lines.filter((line) => parseBinds(line).length > 0).map(({ section }) => section));
  const names = lines.flatMap(({ section, words }) => {
    const sniIndex = words.findIndex((word) => /^(?:req[._]|ssl_fc_)(?:ssl_)?sni$/.test(word));
    if (sniIndex < 0 || !sectionsWithBinds.has(section)) return [];
    return words.slice(sniIndex + 1).filter((word) => /^[a-z\d](?:[a-z\d-]*\.)+[a-z\d-]+$/i.test(word));
  });
  return [...new Set(names)];
}

function frontendLinesOfHosts({ lines, servers }: HaproxyConfig, hosts: readonly HostIdentity[]): ConfigLine[] {
  const hostSections = new Set(hosts.flatMap((host) => serversOfHost(servers, host)).map(({ section }) => section));
  const names = new Set([...hostSections].map(({ name }) => name));
  const frontendSections = new Set(
    [...targetsBySection(lines)]
      .filter(([section, targets]) => hostSections.has(section) || targets.some((name) => names.has(name)))
      .map(([section]) => section),
  );
  return lines.filter(({ section }) => frontendSections.has(section));
}

/** Returns a function that lists the ports at which clients reach a haproxy section. Only literal values count. */
export function clientPorts(lines: readonly ConfigLine[]): (section: ConfigSection) => number[] {
  let ports: Map<ConfigSection | string, Set<number | undefined>> | undefined;
  return (section) => {
    ports ??= portsBySection(lines);
    const sectionPorts = [...(ports.get(section) ?? []), ...(ports.get(section.name) ?? [])];
    return sectionPorts.includes(undefined) ? [] : sectionPorts.flatMap((port) => port ?? []);
  };
}

/** Maps each haproxy section to the ports that it binds, and each backend name to the ports of its frontends. */
function portsBySection(lines: readonly ConfigLine[]): Map<ConfigSection | string, Set<number | undefined>> {
  const bindLines = groupBy(
    lines.filter((line) => parseBinds(line).length > 0),
    ({ section }) => section,
  );
  const ports = new Map<ConfigSection | string, Set<number | undefined>>();
  for (const [section, targets] of targetsBySection(lines)) {
    const boundPorts = new Set(
      (bindLines.get(section) ?? []).flatMap((line) => parseBinds(line).map(({ port }) => port)),
    );
    for (const key of new Set([section, ...targets]))
      ports.set(key, new Set([...(ports.get(key) ?? []), ...boundPorts]));
  }
  return ports;
}

/** Maps each frontend and listen section to the names of the sections to which it sends clients. */
function targetsBySection(lines: readonly ConfigLine[]): Map<ConfigSection, string[]> {
  const usedBackends = new Map<ConfigSection, string[]>();
  const defaultBackends = new Map<ConfigSection, string>();
  for (const { section, keyword, words } of lines) {
    if (/^(?:frontend|listen)$/.test(section.kind) && !usedBackends.has(section)) usedBackends.set(section, []);
    if (keyword === "use_backend") usedBackends.get(section)?.push(words[1] ?? "");
    if (keyword === "default_backend") defaultBackends.set(section, words[1] ?? "");
  }
  const defaultBackendOf = (section: ConfigSection | undefined): string =>
    section ? (defaultBackends.get(section) ?? defaultBackendOf(section.defaults)) : "";
  return new Map([...usedBackends].map(([section, names]) => [section, [...names, defaultBackendOf(section)]]));
}

/** Returns the addresses of a `bind` line, or of a haproxy 1.5 section header such as `listen api *:8443`. */
function parseBinds({ file, number, section, keyword, words }: ConfigLine): Bind[] {
  const [, first = "", second = ""] = words;
  const addressText = keyword === "bind" ? first : keyword === section.kind && second.includes(":") ? second : "";
  return addressText
    .split(",")
    .filter(isTcp)
    .map((address) => ({
      file: file.path,
      section: section.title,
      line: number,
      address: addressPart(address),
      port: portPart(address),
    }));
}

const isTcp = (addressText: string): boolean =>
  addressText !== "" &&
  !addressText.includes("/") &&
  !/^(?!(?:stream\+)?(?:ipv[46]|(?:mp)?tcp[46]?)@)[^[]*@/.test(addressText);
