import { mkdtemp, rm } from "node:fs/promises";
import { join } from "node:path";
import { ignoreArchive } from "../../remote/machine/git-ignore.ts";
import { locked } from "../../remote/machine/process-lock.mjs";
import { makePrivateFolder } from "../store/local-archive.ts";
import { offSiteFolder } from "./collect.ts";

/** Gives `work` an empty folder, and removes what a killed run left. A download never waits for an upload. */
export async function inWorkFolder<T>(
  archive: string,
  purpose: "upload" | "download",
  work: (folder: string) => Promise<T>,
  onWait?: () => void,
): Promise<T> {
  const parent = join(offSiteFolder(archive), purpose);
  const clear = () => rm(parent, { recursive: true, force: true });
  await makePrivateFolder(offSiteFolder(archive));
  ignoreArchive(archive);
  const run = async (): Promise<T> => {
    await clear();
    await makePrivateFolder(parent);
    // The name is new, because the rclone of a killed run may still be at work.
    return work(await mkdtemp(`${parent}/`)).finally(clear);
  };
  return locked(`${parent}.lock`, run, onWait);
}
