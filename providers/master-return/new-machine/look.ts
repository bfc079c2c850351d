/** Finds the archive for an empty machine, and asks the machine whether it has what that archive needs. */
import { join } from "node:path";
import type { ArchiveEntry } from "../../archive/archive-entries.ts";
import type { ProbeContext } from "../../lifecycle/probes.ts";
import { fileFromBytes, isReachable } from "../../openshift/host/facts.ts";
import type { MasterFacts } from "../../openshift/master/facts.ts";
import { imagesOf } from "../../openshift/master/pod-mounts.ts";
import { type RemoteHost, askHost } from "../../remote/host/host.ts";
import { lookAtFiles } from "../../restore/apply.ts";
import { type FileDifference, compareFiles } from "../../restore/compare.ts";
import { Refusal, messageOf } from "../../text/refusal.ts";
import type { MachineSeen } from "../facts.ts";
import { archivesOfMaster, readArchivedFiles, skippedArchives } from "../look-archives.ts";
import {
  type EntriesToRestore,
  entriesToRestore,
  factsOnceRestored,
  flawOfArchive,
  hasApiManifest,
  judgedPaths,
  manifestPaths,
  manifestsIn,
  packagesPath,
  pathsToRestore,
} from "./files.ts";
import { machineLacks, machineProbe } from "./needs.ts";

/** Never throws. */
export async function lookAtNewMachine(
  session: ProbeContext,
  host: RemoteHost,
  facts: MasterFacts,
): Promise<MachineSeen> {
  try {
    const { backup, files, passedOver } = await newestWholeArchive(session, host.name);
    const { archive, entries, takenAt = "" } = backup;
    const texts = new Map(files.map(({ entry: { path }, bytes }) => [`/${path}`, fileFromBytes(`/${path}`, bytes)]));
    const flaw = flawOfArchive(entries, texts);
    if (flaw !== undefined) return { archive: { unknown: `its newest archive, ${archive}, ${flaw}` }, facts };
    const paths = pathsToRestore(entries, texts);
    await differencesOn(host, entriesToRestore(entries, paths));
    const images = imagesOf(manifestsIn(texts));
    const question = { what: "listing packages and images", deadline: 300, limit: 2 ** 24 };
    const lacks = await askHost(host, machineProbe(images), question, (stdout) =>
      machineLacks(stdout, texts.get(packagesPath)?.text ?? "", images),
    );
    if (!isReachable(lacks)) return { archive: { unknown: lacks.unreachable }, facts };
    return { archive: { archive, takenAt, paths, passedOver, lacks }, facts: factsOnceRestored(facts, entries, texts) };
  } catch (error) {
    return { archive: { unknown: messageOf(error) }, facts };
  }
}

/**
 * By the master's name, since its machine may have changed more than once. One that is damaged is passed over.
 * @throws Refusal when there is none, or the newest is encrypted and cannot be opened
 */
async function newestWholeArchive({ archive: all, settings }: ProbeContext, name: string) {
  const folder = join(all, name);
  const passedOver: string[] = [];
  for (const { archive, listed } of await archivesOfMaster(folder)) {
    if (!hasApiManifest(manifestPaths.filter((path) => listed.includes(path)))) continue;
    try {
      const paths = judgedPaths.filter((path) => listed.includes(path));
      const read = await readArchivedFiles(archive, paths, settings);
      return { ...read, passedOver: [...(await skippedArchives(archive)), ...passedOver] };
    } catch (error) {
      if (error instanceof Refusal && error.code === "backup-identity") throw error;
      passedOver.push(error instanceof Refusal ? error.message : `${archive}: ${messageOf(error)}`);
    }
  }
  const [first] = passedOver;
  throw new Refusal(
    "return-no-archive",
    `${folder} has no whole archive of it${first === undefined ? "" : ` (${first})`}`,
  );
}

/**
 * What putting back changes there, each folder before what is in it; reads only.
 * @throws Refusal where the machine has something else under one of the names
 */
export async function differencesOn(
  host: RemoteHost,
  { folders, files }: Pick<EntriesToRestore, "folders" | "files">,
  root = "",
): Promise<{ machineId: string; differences: FileDifference[] }> {
  const all = [...folders, ...files].toSorted((a, b) => (a.path < b.path ? -1 : 1));
  const { machineId, seen } = await lookAtFiles(host, all, root);
  const isKept = (entry: ArchiveEntry | undefined, at: number): boolean =>
    entry !== undefined && (!folders.includes(entry) || seen[at]?.is === "absent");
  return {
    machineId,
    differences: compareFiles(
      all.filter(isKept),
      seen.filter((_seen, at) => isKept(all[at], at)),
    ),
  };
}
