/** Parses the model's files with the product's parsers. Results are cached, as each text is read thousands of times. */
import { memoizeRecent } from "../../providers/formats/collections.ts";
import { type FileFacts, fileFromBytes } from "../../providers/formats/facts.ts";
import { HaproxyConfig } from "../../providers/formats/haproxy/config.ts";
import { type ServerFileEntry, serverEntries } from "../../providers/formats/haproxy/edit.ts";
import { inventoryGroups, readInventories } from "../../providers/formats/inventory/files.ts";
import { haproxyPath } from "./texts.ts";

const cacheSize = 512;

const hashed = memoizeRecent(cacheSize, (text) => fileFromBytes("", Buffer.from(text)));

export const fileFacts = (path: string, text: string): FileFacts => ({ ...hashed(text), path });

export const parseHaproxy = memoizeRecent(cacheSize, (text) => new HaproxyConfig([fileFacts(haproxyPath, text)]));

export interface PoolEntry extends ServerFileEntry {
  /** The server's address without the port. */
  readonly host: string;
}

export const parseServers = memoizeRecent(cacheSize, (text): readonly PoolEntry[] =>
  serverEntries(parseHaproxy(text)).map((entry) => ({ ...entry, host: entry.address.replace(/:\d+$/, "") })),
);

/** Returns the hosts of each inventory group. */
export const parseGroups = memoizeRecent(cacheSize, (text) =>
  inventoryGroups(readInventories([{ path: "hosts", text }])),
);
