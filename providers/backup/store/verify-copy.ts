/** Compares the two copies of a backup, and gives the host's copy its final name. */
import { type ArchiveCounts, parseSizeAndHash } from "../../cluster/archive/script.ts";
import { discardScript, sealScript, verifyScript } from "../../cluster/archive/shell.ts";
import type { StoredFile } from "../../engine/lifecycle/probes.ts";
import type { BackupPlace } from "../../formats/backup-names.ts";
import { Refusal } from "../../formats/text/refusal.ts";
import { RemoteError } from "../../remote/host/errors.ts";
import type { RemoteHost } from "../../remote/host/host.ts";
import type { ReceivedFile } from "./receive.ts";

/** If both copies have the same SHA-256, renames the host's copy and returns the hash. @throws RemoteError if not */
export async function sealOnHost(host: RemoteHost, arrival: ReceivedFile, place: BackupPlace): Promise<string> {
  const what = `verifying ${place.path}`;
  // The timeout assumes that hashing runs at 100 MB/s or more, and is never less than two minutes.
  const deadline = Math.max(120, Math.ceil(arrival.bytes / 1e8));
  const [here, verified] = await Promise.all([arrival.sha256(), host.run(verifyScript(place), { what, deadline })]);
  const there = parseAnswer(host, what, () => parseSizeAndHash(verified.stdout));
  if (there.bytes !== arrival.bytes || there.sha256 !== here)
    throw new RemoteError({
      host: host.name,
      what,
      outcome: "failed",
      seen: `${arrival.bytes} bytes of sha256 ${here} came, and ${there.bytes} of ${there.sha256} lie there: it is not what was copied`,
      remedy: "try again; if it happens again, look at that host's disk",
    });
  await host.run(sealScript(place), { what: `naming ${place.path}`, deadline: 60 });
  return here;
}

/** Builds what the state and the manifest store about a finished backup. */
export const storedBackup = (
  place: BackupPlace,
  { archive, stored, bytes }: Omit<ReceivedFile, "sha256">,
  sha256: string,
): StoredFile & { path: string } => ({
  path: place.path,
  archive,
  sha256,
  bytes,
  ...(stored === undefined ? {} : { stored }),
});

/** Checks that the local archive has as many entries as were counted on the host. @throws RemoteError */
export function checkCounts(
  host: RemoteHost,
  place: BackupPlace,
  here: Pick<ArchiveCounts, "entries" | "files">,
  there: ArchiveCounts,
): void {
  if (here.entries === there.entries && here.files === there.files) return;
  throw new RemoteError({
    host: host.name,
    what: `verifying the copy of ${place.path}`,
    outcome: "failed",
    seen: `${here.entries} entries here, ${there.entries} counted on the host`,
    remedy: "try again; if it happens again, look at that host",
  });
}

/** Runs `work`. If it fails, deletes the unfinished backup from the host, provided that the host is reachable. */
export async function orDiscard<T>(host: RemoteHost, place: BackupPlace, work: () => Promise<T>): Promise<T> {
  try {
    return await work();
  } catch (error) {
    await host
      .run(discardScript(place), { what: `removing ${place.part}`, deadline: 30, ok: "any" })
      .catch(() => undefined);
    throw error;
  }
}

/** Runs `parse`, and converts a Refusal to a RemoteError that identifies the host and the action. */
export function parseAnswer<T>(host: RemoteHost, what: string, parse: () => T): T {
  try {
    return parse();
  } catch (cause) {
    if (!(cause instanceof Refusal)) throw cause;
    throw new RemoteError({ host: host.name, what, outcome: "failed", seen: cause.message, cause });
  }
}
