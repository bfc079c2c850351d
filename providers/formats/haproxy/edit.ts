import { type HostIdentity, hostApiPort } from "../addresses.ts";
import { clientPorts } from "./binds.ts";
import { type ConfigFile, type ConfigLine, readConfigLines } from "./lines.ts";
import { refuseOtherRoutes } from "./other-routes.ts";
import { refuseReferences } from "./references.ts";
import { isWeightless, refuseAllDisabled, refuseEmptied, refuseUneditable } from "./refusals.ts";
import { type ServerLine, portPart, serverLines, serversOfHost } from "./servers.ts";
import { haproxyWords } from "./tokens.ts";

/** Where a server line of a host stands: `{ section: "backend mgmt8443", server: "master0", line: 42 }` (1-based). */
export interface ServerPlace {
  readonly section: string;
  readonly server: string;
  readonly line: number;
}

/** A server of a backend or listen section; `address` is `host:port` as written, without quotes. */
export interface ServerEntry extends ServerPlace {
  readonly address: string;
  readonly disabled: boolean;
}

/** `file` is a path; `line` counts within that file. */
export interface FilePlace extends ServerPlace {
  readonly file: string;
}

/** `file` is a path; `port` is undefined when it is missing, relative (`+1000`) or no number. */
export interface FileEntry extends ServerEntry {
  readonly file: string;
  readonly port: number | undefined;
  /** A server without a port takes the client's: these, or none if they are not known. */
  readonly clientPorts: readonly number[];
  /** Disabled by `disableHostServers`; what an administrator disabled is not ours to enable. */
  readonly marked: boolean;
  /** `weight 0`: haproxy calls it drained, always. */
  readonly weightless: boolean;
}

/**
 * Takes a host's `server` lines out of every backend and listen section of the files; every other byte stays, and a
 * file without such a line is the object given, as is a configuration without any. Source: OpenShift 3.11 Day Two
 * Operations Guide, "Decommissioning a master host".
 * @param accepted risks: a section that `lone-server:<its name>` is for may be left without a server
 * @param dispensable titles of the sections for which that risk counts; default: all that only this host serves
 * @throws Refusal naming file, line and section, when a section would keep no server that takes traffic, when another
 *   line needs the server by name or leads to the host, or when the meaning of a line is not certain.
 */
export function dropHostServers(
  config: HaproxyConfig,
  host: HostIdentity,
  accepted: readonly string[] = [],
  dispensable?: readonly string[],
): { config: HaproxyConfig; dropped: FilePlace[] } {
  const { lines, servers } = config;
  const ofHost = serversOfHost(servers, host);
  refuseUneditable(ofHost, host);
  refuseEmptied(servers, ofHost, host, accepted, dispensable);
  refuseReferences(lines, servers, ofHost, host);
  refuseOtherRoutes(lines, ofHost, host);
  const edits = new Map(ofHost.map(({ line }) => [line, undefined]));
  return { config: withEditedLines(config, edits), dropped: ofHost.map(serverPlaceOf) };
}

/**
 * Every server of the backends and listens, in file order.
 * @throws Refusal naming a server line that cannot be read.
 */
export function serverEntries({ lines, servers }: HaproxyConfig): FileEntry[] {
  return servers.map(entryReader(lines));
}

/**
 * The servers that stand for one host, in file order.
 * @throws Refusal as `dropHostServers`, when that cannot be told.
 */
export function hostServerEntries({ lines, servers }: HaproxyConfig, host: HostIdentity): FileEntry[] {
  return serversOfHost(servers, host).map(entryReader(lines));
}

/** What `disableHostServers` writes; the comment tells it from an administrator's `disabled`. */
const ourMark = " disabled #openshift-masters";
const isDisabledByUs = ({ line }: ServerLine): boolean => line.body.includes(ourMark);

export const withoutOurMark = (body: string): string => body.replace(ourMark, "");

/**
 * Marks a host's server lines `disabled`, or takes that very mark off again: what a reload uses for a drain where the
 * stats socket is not admin-level. On and off again gives the same bytes; a line that somebody else disabled stays so.
 * @param only which of the host's server lines are meant, e.g. those of one port; default all.
 * @throws Refusal naming file, line and section, when a section would keep no enabled server, or when it cannot be told
 *   what a line means.
 */
export function disableHostServers(
  config: HaproxyConfig,
  host: HostIdentity,
  disabled: boolean,
  only: (entry: FileEntry) => boolean = () => true,
): { config: HaproxyConfig; changed: FilePlace[] } {
  const { lines, servers } = config;
  const ofHost = serversOfHost(servers, host);
  const entryOf = entryReader(lines);
  const meant = ofHost.filter(
    (server) => only(entryOf(server)) && (disabled ? !server.disabled : isDisabledByUs(server)),
  );
  refuseUneditable(meant, host);
  if (disabled) refuseAllDisabled(servers, meant, host);
  const edits = new Map(
    meant.map(({ line }) => [line, disabled ? withDisabledMark(line.body) : withoutOurMark(line.body)]),
  );
  return { config: withEditedLines(config, edits), changed: meant.map(serverPlaceOf) };
}

export const serverPlaceOf = ({ line, name }: ServerLine): FilePlace => ({
  file: line.file.path,
  section: line.section.title,
  server: name,
  line: line.number,
});

function entryReader(lines: readonly ConfigLine[]): (server: ServerLine) => FileEntry {
  const portsInto = clientPorts(lines);
  return (server) => {
    const port = portPart(server.address);
    return {
      ...serverPlaceOf(server),
      address: server.address,
      port,
      clientPorts: port === undefined ? portsInto(server.section) : [],
      disabled: server.disabled,
      marked: isDisabledByUs(server),
      weightless: isWeightless(server),
    };
  };
}

/** The files with other bodies for some lines, or without them. */
function withEditedLines(config: HaproxyConfig, edits: ReadonlyMap<ConfigLine, string | undefined>): HaproxyConfig {
  const edited = new Set([...edits.keys()].map((line) => line.file));
  return config.withTexts((file) =>
    edited.has(file)
      ? editedText(
          file,
          config.lines.filter((line) => line.file === file),
          edits,
        )
      : file.text,
  );
}

/** What is not edited is cut from the text as it is. */
function editedText(
  { text }: ConfigFile,
  lines: readonly ConfigLine[],
  edits: ReadonlyMap<ConfigLine, string | undefined>,
): string {
  let [result, from, to] = ["", 0, 0];
  for (const line of lines) {
    const next = to + line.body.length + line.eol.length;
    if (edits.has(line)) {
      const body = edits.get(line);
      result += text.slice(from, to) + (body === undefined ? "" : body + line.eol);
      from = next;
    }
    to = next;
  }
  return result + text.slice(from);
}

/** The mark stands behind the last word, in front of a comment. */
function withDisabledMark(body: string): string {
  const end = haproxyWords(body).words.at(-1)?.end ?? body.length;
  return `${body.slice(0, end)}${ourMark}${body.slice(end)}`;
}

/** The files that haproxy reads, in the order of its command line; each is parsed once, when first needed. */
export class HaproxyConfig<T extends ConfigFile = ConfigFile> {
  readonly files: readonly T[];
  #lines: readonly ConfigLine[] | undefined;
  #servers: readonly ServerLine[] | undefined;

  constructor(files: readonly T[]) {
    this.files = files;
  }

  get lines(): readonly ConfigLine[] {
    return (this.#lines ??= readConfigLines(this.files));
  }

  /**
   * Every `server` line of the backends and listens, in file order.
   * @throws Refusal each time, when such a line has an open quote or lacks its address.
   */
  get servers(): readonly ServerLine[] {
    return (this.#servers ??= serverLines(this.lines));
  }

  /** The configuration with other texts. Unchanged files, and an unchanged configuration, keep their identity. */
  withTexts(textOf: (file: ConfigFile) => string): HaproxyConfig {
    const files = this.files.map((file): ConfigFile => {
      const text = textOf(file);
      return text === file.text ? file : { ...file, text };
    });
    return files.every((file, at) => file === this.files[at]) ? this : new HaproxyConfig(files);
  }
}

/** The host's server lines for its API: when that restarts, its other services stay in the pool. */
export const apiLines = (config: HaproxyConfig, node: HostIdentity): FileEntry[] =>
  hostServerEntries(config, node).filter((entry) => isApiLine(entry, node));

/** A line without a port takes the client's. */
export const isApiLine = ({ port, clientPorts }: FileEntry, node: HostIdentity): boolean =>
  port === undefined ? clientPorts.length === 0 || clientPorts.includes(hostApiPort(node)) : port === hostApiPort(node);
