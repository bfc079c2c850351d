/** Saves enough of haproxy's configuration in the Pulumi state to restore a removed server line, but no secrets. */
import type { HostIdentity } from "../addresses.ts";
import { groupBy, mapValues, getOrCreate } from "../collections.ts";
import { maskHaproxyLine } from "../masked-file.ts";
import { showInvalidBytes } from "../text/encoding.ts";
import { joinLines } from "../text/lines.ts";
import { Refusal } from "../text/refusal.ts";
import { sha256Hex } from "../text/sha256.ts";
import type { HaproxyConfig } from "./config.ts";
import { type ServerFileLocation, serverLocationOf, withoutDisabledMark } from "./edit.ts";
import {
  type MissingServer,
  type SectionVersions,
  addMissingLineEnds,
  lineKey,
  mergeRestoredLines,
  placeMissingServers,
} from "./former-positions.ts";
import { type ConfigLine, type ConfigSection, parseLineAt } from "./lines.ts";
import { unusedServerName } from "./new-servers.ts";
import {
  type ServerLine,
  groupBySection,
  lineLocation,
  optionsOf,
  parseServerLines,
  quotedLine,
  sectionKey,
  serversOfHost,
} from "./servers.ts";
import { haproxyWords } from "./tokens.ts";

/**
 * The saved lines of the haproxy sections that list the hosts, joined by newlines and keyed by `<path> <section title>`
 * (plus ` #2` for a repeated title). Server lines are saved as text. A nearby line is saved as `~` and four hex digits
 * of its hash, which is enough to find it but not to guess a secret.
 */
export type RecordedLines = Readonly<Record<string, string>>;

/** The number of neighboring lines that are saved above and below each server line. */
const CONTEXT_LINES = 3;

/** Returns the hosts' server lines and their neighbors. @throws Refusal for an ambiguous line */
export function recordServerLines({ lines, servers }: HaproxyConfig, hosts: readonly HostIdentity[]): RecordedLines {
  const hostSections = new Set(hosts.flatMap((host) => serversOfHost(servers, host)).map(({ section }) => section));
  const hashLine = lineHasher();
  return Object.fromEntries(
    [...sectionsByTitle(lines)]
      .filter(([, [header]]) => header && hostSections.has(header.section))
      .map(([label, section]) => [label, encodeSection(section, hashLine).join("\n")]),
  );
}

/** Options whose values are paths, names and keywords, or are sent to every client. */
const publicOptions = /^(?:cookie|(?:ca|crl)-file|crt|verifyhost|(?:check-)?(?:sni|alpn)|ciphers|resolvers|init-addr)$/;

/** Returns the lines for the state. A server line loses its comment, and is hashed if it has an unknown word. */
export const publicServerLines = (config: HaproxyConfig, hosts: readonly HostIdentity[]): RecordedLines =>
  mapValues(recordServerLines(config, hosts), (text) => text.replace(/^(?!~)[^\n]+/gm, publicPartOf));

function publicPartOf(line: string): string {
  const bare = line.includes("#") ? line.slice(0, haproxyWords(line).words.at(-1)?.end) : line;
  // The state can hold only valid UTF-8.
  return showInvalidBytes(maskHaproxyLine(bare, publicOptions)) === bare ? bare : lineHasher()(line);
}

/**
 * Restores a host's missing server lines at their former positions, unless they were saved only as a hash. If another
 * host took a server's name, the next free name is used. If nothing is missing, `config` itself is returned.
 * @throws Refusal if the section is gone, another server has the line's `id` or `cookie`, or the position is in `.if`
 */
export function restoreHostServers(
  config: HaproxyConfig,
  savedLines: RecordedLines,
  host: HostIdentity,
): { config: HaproxyConfig; restored: ServerFileLocation[] } {
  const present = sectionsByTitle(config.lines);
  const recorded = Object.entries(savedLines).map(([label, text], at) => parseRecordedSection(label, text, at));
  const recordedServers = groupBySection(serversOfHost(parseServerLines(recorded.flatMap(({ lines }) => lines)), host));
  const sections = recorded.flatMap(({ label, path, lines }): SectionVersions[] => {
    const hostServers = lines[0] && recordedServers.get(sectionKey(lines[0].section));
    return hostServers
      ? [{ path, lines, gaps: findGaps(lines), servers: hostServers, liveLines: present.get(label) ?? [] }]
      : [];
  });
  const hashLine = lineHasher();
  const servers = groupBySection(config.servers);
  const sectionsToRestore = sections
    .map((section) => ({ ...section, missing: findMissingServers(section, servers, host) }))
    .filter(({ missing }) => missing.length > 0);
  for (const { missing } of sectionsToRestore) refuseContinuedLines(missing, host);
  const linesByFile = groupBy(sectionsToRestore.length > 0 ? config.lines : [], (line) => line.file);
  const newLines = sectionsToRestore.flatMap((section) => {
    const [header] = section.liveLines;
    if (!header) return refuseMissingSection(section, host);
    const saved = new Set(section.lines.map(({ body }) => body));
    const keyOf = (line: ConfigLine): string =>
      isServer(line) && !saved.has(hashLine(line.body)) ? lineKey(line) : hashLine(line.body);
    return placeMissingServers(section, section.missing, linesByFile.get(header.file) ?? [], host, keyOf);
  });
  const mergedFiles = new Map(
    [...groupBy(newLines, ({ put }) => put.file)].map(([file, restoredLines]) => [
      file,
      mergeRestoredLines(linesByFile.get(file) ?? [], restoredLines),
    ]),
  );
  const lineNumbers = new Map([...mergedFiles.values()].flatMap((lines) => lines.map((line, at) => [line, at + 1])));
  return {
    config: config.withTexts((file) => {
      const lines = mergedFiles.get(file);
      return lines ? joinLines(addMissingLineEnds(lines)) : file.text;
    }),
    restored: newLines.map(({ server, put }) => ({
      ...serverLocationOf({ ...server, line: put }),
      line: lineNumbers.get(put) ?? 0,
    })),
  };
}

function findMissingServers(
  { servers: recorded, liveLines: [header] }: SectionVersions,
  servers: ReadonlyMap<string, ServerLine[]>,
  host: HostIdentity,
): MissingServer[] {
  const currentServers = (header && servers.get(sectionKey(header.section))) ?? [];
  const present = serversOfHost(currentServers, host);
  if (present.length >= recorded.length) return [];
  const hostServers = new Set(present);
  const otherServers = currentServers.filter((entry) => !hostServers.has(entry));
  const otherServerNames = new Set(otherServers.map(({ name }) => name));
  const usedNames = new Set([...currentServers, ...recorded].map(({ name }) => name));
  return recorded
    .filter((server) => !present.some((entry) => entry.name === server.name || entry.address === server.address))
    .map((server) => {
      const needsNewName = otherServerNames.has(server.name);
      // Servers may share a `cookie` on purpose. But a host that took this server's name needs another cookie.
      for (const option of needsNewName ? ["id", "cookie"] : ["id"]) {
        const value = optionValue(server, option);
        const other =
          value === undefined ? undefined : otherServers.find((each) => optionValue(each, option) === value);
        if (other === undefined) continue;
        throw new Refusal("lines-not-restorable", {
          summary: `Another haproxy server now has the \`${option}\` value that ${host.name} had.`,
          details: `The other server is ${other.name} (${other.address}), in ${lineLocation(other.line)}. Two servers must not have the same \`${option}\` value.`,
          fix: `Add a server line for ${server.address} manually, with a unique name and a unique \`${option}\` value.`,
        });
      }

      const { body } = server.line;
      if (!needsNewName) return { ...server, body };
      const name = unusedServerName(server.name, host, host, usedNames);
      usedNames.add(name);
      const [, oldName] = haproxyWords(body).words;
      return { ...server, name, body: body.slice(0, oldName?.start) + name + body.slice(oldName?.end) };
    });
}

function optionValue(server: ServerLine, option: string): string | undefined {
  const options = optionsOf(server);
  return options.includes(option) ? options[options.indexOf(option) + 1] : undefined;
}

function refuseContinuedLines(savedServers: readonly ServerLine[], host: HostIdentity): void {
  const server = savedServers.find(({ line }) => line.body.trimEnd().endsWith("\\"));
  if (server === undefined) return;
  throw new Refusal(
    "line-continued",
    {
      summary: `The former haproxy server line of ${host.name} ended with a backslash.`,
      details: "haproxy does not support continuation lines.",
      fix: `Manually add a server line for ${server.address} to \`${server.section.title}\` in haproxy's configuration. Write it on one line, without a backslash.`,
    },
    { about: lineLocation(server.line) },
  );
}

function refuseMissingSection({ path, servers: [firstServer] }: SectionVersions, host: HostIdentity): never {
  throw new Refusal("lines-not-restorable", {
    summary: `The former haproxy backend of ${host.name} no longer exists.`,
    details: `The section \`${firstServer?.section.title ?? ""}\` is no longer in ${path}.`,
    fix: [
      `Manually add this line to the backend that should send traffic to ${host.name}. A \`.before-*\` copy has any masked words:`,
      firstServer ? quotedLine(firstServer.line) : "",
    ],
  });
}

/** Groups the lines by section. The keys have the form `<path> <section title>`, as in `RecordedLines`. */
function sectionsByTitle(lines: readonly ConfigLine[]): Map<string, ConfigLine[]> {
  const titleCounts = new Map<string, number>();
  const sections = [...groupBy(lines, (line) => line.section).values()];
  return new Map(
    sections.map((section) => {
      const label = `${section[0].file.path} ${section[0].section.title}`;
      const ordinal = (titleCounts.get(label) ?? 0) + 1;
      titleCounts.set(label, ordinal);
      return [ordinal > 1 ? `${label} #${ordinal}` : label, section];
    }),
  );
}

/** Converts a section's lines to the form that is saved. A server that this program disabled is saved as enabled. */
function encodeSection(section: readonly ConfigLine[], hashLine: (body: string) => string): string[] {
  const isNearServer = new Uint8Array(section.length);
  section.forEach((line, at) => {
    if (isServer(line)) isNearServer.fill(1, Math.max(0, at - CONTEXT_LINES), at + CONTEXT_LINES + 1);
  });
  return section
    .filter((_, at) => isNearServer[at] === 1)
    .map((line) => (isServer(line) ? withoutDisabledMark(line.body) : hashLine(line.body)));
}

const isServer = (line: ConfigLine): boolean => line.keyword === "server";

/** Returns a function that hashes a line, e.g. to `~3f0a`. Hashes are cached, as lines repeat thousands of times. */
function lineHasher(): (body: string) => string {
  const cache = new Map<string, string>();
  return (body) => getOrCreate(cache, body, () => `~${sha256Hex(body).slice(0, 4)}`);
}

/** Parses a saved section. Its real line numbers are unknown, so messages say that the line is from a saved copy. */
function parseRecordedSection(
  label: string,
  text: string,
  occurrence: number,
): { label: string; path: string; lines: ConfigLine[] } {
  const [, path = label, kind = "", name = ""] = /^(.+?) (backend|listen) (.*?)(?: #\d+)?$/.exec(label) ?? [];
  const file = { path: `the saved copy of ${path},`, text: "" };
  const section: ConfigSection = { kind, name, title: `${kind} ${name}`, occurrence, defaults: undefined };
  const lines = text.split("\n").map((body, at) => parseLineAt({ body, eol: "" }, { file, number: at + 1, section }));
  return { label, path, lines };
}

/**
 * Finds the saved lines that may be followed by unsaved lines, since only three lines are saved on each side of a
 * server. A server line with a secret is saved as a hash too, so more than six hashes may appear in a row.
 */
function findGaps(lines: readonly ConfigLine[]): Set<ConfigLine> {
  const gaps = new Set<ConfigLine>();
  let linesSinceServer = 0;
  lines.forEach((line, at) => {
    linesSinceServer = isServer(line) ? 0 : linesSinceServer + 1;
    const nextServerIndex = lines.slice(at + 1, at + 1 + CONTEXT_LINES).findIndex(isServer);
    if (linesSinceServer >= CONTEXT_LINES && nextServerIndex < 0) gaps.add(line);
  });
  return gaps;
}
