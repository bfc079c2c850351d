/** Queries the cluster's volumes, and finds out which addresses their servers have. */
import { isIpLiteral } from "../../formats/addresses.ts";
import { groupBy } from "../../formats/collections.ts";
import type { Unknown } from "../../formats/facts.ts";
import { sh } from "../../formats/text/quote.ts";
import { withFramedOutput } from "../host/framed-output.ts";
import { parseFramedOutput } from "../host/sections.ts";
import { listFunction, listSetupShell, listUrl } from "./list-script.ts";
import { emptyRows, readRows } from "./rows.ts";
import { type PersistentVolume, type StorageServers, parseVolumeRow, volumeRow } from "./volumes.ts";

export interface ServerAddresses {
  /** The addresses of each Endpoints object, by `namespace/name`. Only read if a GlusterFS volume exists. */
  readonly endpoints: ReadonlyMap<string, readonly string[]>;
  /** The IP addresses of each storage server's host name, resolved on a master. Unresolvable names are omitted. */
  readonly resolved: ReadonlyMap<string, readonly string[]>;
}

export interface StorageFacts extends ServerAddresses {
  readonly volumes: readonly PersistentVolume[];
}

export const volumeProbe = (): string =>
  withFramedOutput(`${listSetupShell}
${listFunction("volumes", volumeRow)}
checked volumes volumes ${listUrl("persistentvolumes")}`);

export function parseVolumes(stdout: string): readonly PersistentVolume[] | Unknown {
  const rows = readRows(parseFramedOutput(stdout), "volumes");
  return "unknown" in rows ? rows : rows("volumes", parseVolumeRow);
}

const endpointsRow = `
put("name", meta.namespace + "/" + meta.name)
for subset in item.subsets:
  for address in list(subset.addresses) + list(subset.notReadyAddresses): put("ip", address.ip)`;

/** The number of DNS lookups is limited, because each may take two seconds if a name server is down. */
const maxLookups = 25;

/** Builds the script that finds the storage servers' IP addresses. Returns undefined if there is nothing to look up. */
export function storageServersProbe(volumes: readonly StorageServers[]): string | undefined {
  const hosts = new Set(volumes.flatMap(({ servers }) => servers.map(({ host }) => host)));
  const names = [...hosts].filter((host) => /^\w[\w.-]{0,253}$/.test(host) && !isIpLiteral(host)).slice(0, maxLookups);
  const hasGluster = volumes.some(({ glusterEndpoints }) => glusterEndpoints.length > 0);
  if (names.length === 0 && !hasGluster) return undefined;
  return withFramedOutput(`${listSetupShell}
resolve() { for name; do
    timeout 2 getent ahosts "$name" 2>/dev/null | while read -r ip _; do echo "row&name=$name&ip=$ip"; done
  done; echo end; }
${sh`checked names resolve ${names}`}
${hasGluster ? `${listFunction("endpoints", endpointsRow)}\nchecked endpoints endpoints ${listUrl("endpoints")}` : `value endpoints ${emptyRows}`}`);
}

export function parseServerAddresses(stdout: string): ServerAddresses | Unknown {
  const rows = readRows(parseFramedOutput(stdout), "names", "endpoints");
  if ("unknown" in rows) return rows;
  const addressesByName = (part: string): Map<string, string[]> => {
    const all = rows(part, (row) => row);
    const byName = groupBy(all, (row) => row.get("name") ?? "");
    return new Map([...byName].map(([name, own]) => [name, [...new Set(own.flatMap((row) => row.getAll("ip")))]]));
  };
  return { endpoints: addressesByName("endpoints"), resolved: addressesByName("names") };
}
