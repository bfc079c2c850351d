/** haproxy's configuration as one text. */
import type { HostIdentity } from "../../../providers/formats/addresses.ts";
import {
  type FileEntry,
  type FilePlace,
  HaproxyConfig,
  type ServerEntry,
  type ServerPlace,
  disableHostServers,
  dropHostServers,
  hostServerEntries,
  serverEntries,
} from "../../../providers/formats/haproxy/edit.ts";
import { knownLinesOf, restoreHostServers } from "../../../providers/formats/haproxy/remembered-lines.ts";

const configOf = (text: string): HaproxyConfig => new HaproxyConfig([{ path: "haproxy.cfg", text }]);

/** `dropHostServers` for the only file there is. Nothing dropped: the text is the one given. */
export function dropServers(config: string, host: HostIdentity): { text: string; dropped: ServerPlace[] } {
  const { config: after, dropped } = dropHostServers(configOf(config), host);
  return { text: textOfOnlyFile(after), dropped: dropped.map(placeIn) };
}

/** `serverEntries` for the only file there is. */
export function serversOf(config: string): ServerEntry[] {
  return serverEntries(configOf(config)).map(entryIn);
}

/** `hostServerEntries` for the only file there is. */
export function serversFor(config: string, host: HostIdentity): ServerEntry[] {
  return hostServerEntries(configOf(config), host).map(entryIn);
}

/**
 * Whether any backend or listen section still has the host.
 * @throws Refusal as `dropHostServers`, when that cannot be told.
 */
export function hasHost(config: string, host: HostIdentity): boolean {
  return serversFor(config, host).length > 0;
}

/** `disableHostServers` for the only file there is. */
export function setDisabled(
  config: string,
  host: HostIdentity,
  disabled: boolean,
): { text: string; changed: ServerPlace[] } {
  const { config: after, changed } = disableHostServers(configOf(config), host, disabled);
  return { text: textOfOnlyFile(after), changed: changed.map(placeIn) };
}

/** `restoreHostServers` for the only file there is, by what `knownLinesOf` kept of the previous text. */
export function restoreServers(
  config: string,
  previous: string,
  host: HostIdentity,
): { text: string; restored: ServerPlace[] } {
  const { config: after, restored } = restoreHostServers(
    configOf(config),
    knownLinesOf(configOf(previous), [host]),
    host,
  );
  return { text: textOfOnlyFile(after), restored: restored.map(placeIn) };
}

/**
 * `previous` as it comes back into what was left of it: if its last line had no end, it has that of the line above now.
 */
export const endedAs = (left: string, previous: string): string =>
  previous.endsWith("\n") ? previous : previous + (/\r?\n$/.exec(left)?.[0] ?? "");

const textOfOnlyFile = ({ files: [file] }: HaproxyConfig): string => file?.text ?? "";

const placeIn = ({ section, server, line }: FilePlace): ServerPlace => ({ section, server, line });

const entryIn = (entry: FileEntry): ServerEntry => ({
  ...placeIn(entry),
  address: entry.address,
  disabled: entry.disabled,
});
