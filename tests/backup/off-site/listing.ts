/** The objects that nightly uploads leave on a remote. */
import {
  offSiteName,
  offSiteSetsIn,
  verifiedMarker,
  type OffSiteSet,
  type RemoteObject,
} from "../../../providers/backup/off-site/objects.ts";
import { backupLocation, type BackupKind } from "../../../providers/formats/backup-names.ts";
import { sha256Hex } from "../../../providers/formats/text/sha256.ts";
import { setOfDay } from "../stored-files.ts";

const now = Date.UTC(2026, 5);
export const ownCa = "a".repeat(16);

export function uploadOn(
  day: number,
  { ca = ownCa, masters = ["m0"], inactive = "", snapshot = true, id = "00000000" } = {},
): RemoteObject[] {
  const set = setOfDay(day);
  const files: (readonly [BackupKind, string])[] = [
    ...masters.map((host) => ["master", host] as const),
    ["etcd-config", "m0"],
    ...(snapshot ? [["etcd-snapshot", "m0"] as const] : []),
  ];
  const objects = files.flatMap(([kind, host]) => {
    const { file } = backupLocation(kind, host, { directory: "/b", date: set.slice(0, 8), run: set.slice(9) });
    const backup = { kind, host, set, archive: "", isInactive: host === inactive };
    return [`${file}.age`, `${file}.age.json`].map((name) => ({
      path: `${set}/${id}-${ca}/${offSiteName(backup, name, sha256Hex(name))}`,
      bytes: 9,
    }));
  });
  return [...objects, { path: `${set}/${id}-${ca}/${verifiedMarker(objects, { ca, revision: "7" })}`, bytes: 1 }];
}

export const setsIn = (...uploads: readonly RemoteObject[][]): OffSiteSet[] =>
  offSiteSetsIn(uploads.flat(), "/local", new Set(), now);
