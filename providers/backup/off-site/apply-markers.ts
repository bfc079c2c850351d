/** Copies this machine's records to the remote, where they survive the loss of this machine. */
import { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import type { BackupFolder } from "../../engine/lifecycle/probes.ts";
import { encryptBytes, loadEncryptionKeys, type EncryptionKeys } from "../../remote/machine/encryption.ts";
import { Catalogue } from "../store/catalogue.ts";
import { OffSiteStore } from "./collect.ts";
import { clusterMarker, drillMarker, keptMarker, ownerMarker, uploadOf } from "./objects.ts";

export async function writeMarker(store: OffSiteStore, path: string, keys: EncryptionKeys): Promise<void> {
  const stdin = await buffer(encryptBytes(Readable.from([Buffer.from(path)]), keys));
  const target = `${store.location}/${path}`;
  await store.rclone(["rcat", "--ignore-checksum", target], { what: `write ${target}`, stdin, bytes: stdin.length });
}

/** Marks each of the cluster's off-site sets with its owner, etcd's ID, its last drill, and the recoveries that keep it. */
export async function writeMissingMarkers(catalogue: Catalogue, keys: EncryptionKeys): Promise<void> {
  const { store, ownKeys } = catalogue;
  if (store === undefined) return;
  const recoveries = [...(await catalogue.recoveries())];
  const paths = store.projectSets.flatMap(({ name, files: [file], ca, owner, drill, keptBy, clusterId }) => {
    if (file === undefined || catalogue.ownerOf(name) !== "own") return [];
    // A marker is permanent, so it needs more evidence than a host's name.
    const { id = ca === "none" ? undefined : ownKeys[0], stack, snapshot } = catalogue.contentsOf(name) ?? {};
    const last = catalogue.drillOf(name);
    const markers = [
      ...(owner === undefined && id !== undefined ? [ownerMarker(id, stack)] : []),
      ...(clusterId === undefined && snapshot?.clusterId ? [clusterMarker(snapshot.clusterId)] : []),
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
