/** Test helpers that apply the haproxy editors to a configuration with a single file. */
import type { HostIdentity } from "../../../providers/formats/addresses.ts";
import { HaproxyConfig } from "../../../providers/formats/haproxy/config.ts";
import {
  type ServerFileEntry,
  type ServerFileLocation,
  disableHostServers,
  dropHostServers,
  hostServerEntries,
  serverEntries,
} from "../../../providers/formats/haproxy/edit.ts";
import { recordServerLines, restoreHostServers } from "../../../providers/formats/haproxy/recorded-lines.ts";

const configOf = (text: string): HaproxyConfig => new HaproxyConfig([{ path: "haproxy.cfg", text }]);

/** Calls `dropHostServers` on a single file. If nothing is removed, the text is returned unchanged. */
export function dropServers(config: string, host: HostIdentity): { text: string; dropped: ServerLocation[] } {
  const { config: after, dropped } = dropHostServers(configOf(config), host);
  return { text: textOfOnlyFile(after), dropped: dropped.map(placeIn) };
}

/** Calls `serverEntries` on a single file. */
export function serversOf(config: string): ServerEntry[] {
  return serverEntries(configOf(config)).map(entryIn);
}

/** Calls `hostServerEntries` on a single file. */
export function serversFor(config: string, host: HostIdentity): ServerEntry[] {
  return hostServerEntries(configOf(config), host).map(entryIn);
}

/** Checks whether any backend or listen section still has the host. @throws Refusal as `serversOfHost` does */
export function hasHost(config: string, host: HostIdentity): boolean {
  return serversFor(config, host).length > 0;
}

/** Calls `disableHostServers` on a single file. */
export function setDisabled(
  config: string,
  host: HostIdentity,
  disabled: boolean,
): { text: string; changed: ServerLocation[] } {
  const { config: after, changed } = disableHostServers(configOf(config), host, disabled);
  return { text: textOfOnlyFile(after), changed: changed.map(placeIn) };
}

/** Calls `restoreHostServers` on a single file, with the lines that `recordServerLines` records from the previous text. */
export function restoreServers(
  config: string,
  previous: string,
  host: HostIdentity,
): { text: string; restored: ServerLocation[] } {
  const { config: after, restored } = restoreHostServers(
    configOf(config),
    recordServerLines(configOf(previous), [host]),
    host,
  );
  return { text: textOfOnlyFile(after), restored: restored.map(placeIn) };
}

/** Returns the text expected after a restore. A restored last line that had no line ending gets that of the line above. */
export const expectedAfterRestore = (left: string, previous: string): string =>
  previous.endsWith("\n") ? previous : previous + (/\r?\n$/.exec(left)?.[0] ?? "");

const textOfOnlyFile = ({ files: [file] }: HaproxyConfig): string => file?.text ?? "";

type ServerLocation = Omit<ServerFileLocation, "file">;
type ServerEntry = ServerLocation & Pick<ServerFileEntry, "address" | "disabled">;

const placeIn = ({ section, server, line }: ServerFileLocation): ServerLocation => ({ section, server, line });

const entryIn = (entry: ServerFileEntry): ServerEntry => ({
  ...placeIn(entry),
  address: entry.address,
  disabled: entry.disabled,
});
