/** The objects that nightly uploads leave on a remote. */
import {
  offSiteName,
  offSiteSetsIn,
  signatureMarker,
  verifiedMarker,
  type OffSiteSet,
  type RemoteObject,
} from "../../../providers/backup/off-site/objects.ts";
import { signerOf, signingKeyFrom } from "../../../providers/backup/off-site/signatures.ts";
import { backupLocation, type BackupKind } from "../../../providers/formats/backup-names.ts";
import { sha256Hex } from "../../../providers/formats/text/sha256.ts";
import { setOfDay } from "../stored-files.ts";

const now = Date.UTC(2026, 5);
export const ownCa = "a".repeat(16);
export const signingKey = signingKeyFrom("1".repeat(64));

export function uploadOn(
  day: number,
  {
    ca = ownCa,
    masters = ["m0"],
    inactive = "",
    snapshot = true,
    id = "00000000",
    key = signingKey,
    time = "021500",
    labels = [] as readonly string[],
  } = {},
): RemoteObject[] {
  const set = setOfDay(day).replace("021500", time);
  const files: (readonly [BackupKind, string])[] = [
    ...masters.map((host) => ["master", host] as const),
    ["etcd-config", "m0"],
    ...(snapshot ? [["etcd-snapshot", "m0"] as const] : []),
  ];
  const objects = files.flatMap(([kind, host]) => {
    const { file } = backupLocation(kind, host, { directory: "/b", date: set.slice(0, 8), run: set.slice(9) });
    const backup = { kind, host, set, archive: "", isInactive: host === inactive, isSigned: true };
    return [`${file}.age`, `${file}.age.json`].map((name) => ({
      path: `${set}/${id}-${ca}/${offSiteName(backup, name, sha256Hex(name))}`,
      bytes: 9,
    }));
  });
  const marker = (name: string): RemoteObject => ({ path: `${set}/${id}-${ca}/${name}`, bytes: 1 });
  const verified = marker(verifiedMarker(objects, { ca, revision: "7" }));
  const labelled = [...objects, ...labels.map(marker)];
  const paths = [...labelled, verified].map(({ path }) => path);
  return [...labelled, marker(signatureMarker(paths, key)), verified];
}

export const setsIn = (...uploads: readonly RemoteObject[][]): OffSiteSet[] =>
  offSiteSetsIn(uploads.flat(), "/local", new Set(), [signerOf(signingKey)], now);
