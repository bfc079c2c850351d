/** Copies this machine's records to the remote, where they survive the loss of this machine. */
import { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import type { BackupFolder } from "../../engine/lifecycle/probes.ts";
import { encryptBytes, loadEncryptionKeys, type EncryptionKeys } from "../../remote/machine/encryption.ts";
import { Catalogue } from "../store/catalogue.ts";
import { OffSiteStore } from "./collect.ts";
import { drillMarker, keptMarker, uploadOf } from "./objects.ts";

export const markerContent = (path: string, keys: EncryptionKeys): Promise<Buffer> =>
  buffer(encryptBytes(Readable.from([Buffer.from(path)]), keys));

export async function writeMarker(store: OffSiteStore, path: string, keys: EncryptionKeys): Promise<void> {
  const stdin = await markerContent(path, keys);
  const target = `${store.location}/${path}`;
  await store.rclone(["rcat", "--ignore-checksum", target], { what: `write ${target}`, stdin, bytes: stdin.length });
}

/** Marks each of the cluster's off-site sets with its last drill, and the recoveries that keep it. */
export async function writeMissingMarkers(catalogue: Catalogue, keys: EncryptionKeys): Promise<void> {
  const { store } = catalogue;
  if (store === undefined) return;
  const recoveries = [...(await catalogue.recoveries())];
  const paths = store.projectSets.flatMap(({ name, files: [file], drill, keptBy }) => {
    if (file === undefined || catalogue.claimedOwnerOf(name) !== "own") return [];
    const last = catalogue.drillOf(name);
    const markers = [
      ...(last !== undefined && last.at > (drill?.at ?? "") ? [drillMarker(last)] : []),
      ...recoveries.flatMap(([by, sets]) => (sets.includes(name) && !keptBy.includes(by) ? keptMarker(by) : [])),
    ];
    return markers.map((marker) => `${uploadOf(file.data)}/${marker}`);
  });
  for (const path of paths) await writeMarker(store, path, keys);
  if (paths.length > 0) await store.list();
}

/** The nightly backup may run on another machine, so `recover` does not leave the markers to the next upload. */
export async function markSetsOffSite(folder: BackupFolder): Promise<void> {
  const store = await OffSiteStore.open(folder);
  if (store === undefined) return;
  const keys = await loadEncryptionKeys(folder.settings.backup.encrypt ?? "");
  await writeMissingMarkers(await Catalogue.open(folder, { store }), keys);
}
