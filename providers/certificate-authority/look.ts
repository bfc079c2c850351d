/** Reads which CAs and signers are in the archives of the hosts that take them over. */
import type { LookAccess } from "../change/look-access.ts";
import type { Change, World } from "../change/world.ts";
import { awaitValues, filterKeys } from "../collections.ts";
import { isBackedUpAfterHandOver } from "../master-backup/after-hand-over.ts";
import { stayingHosts } from "../openshift/host/change-hosts.ts";
import { newHoldersOf } from "./plan-backup.ts";

/**
 * Adds them to the world's `archives`. A host that this run has backed up after the hand-over is left out: a CA behind
 * a symbolic link is not recognised in a manifest, and that must not block the retirement. Never throws.
 */
export async function lookAtHolderArchives(session: LookAccess, world: World, change: Change): Promise<Partial<World>> {
  const holders = newHoldersOf(world, change).filter((host) => !isBackedUpAfterHandOver(session, host));
  const archives = await awaitValues(
    filterKeys(stayingHosts(change), (name) => holders.includes(name)),
    (_host, name) => session.driver.probes.archivedAuthorities(session.archive, name),
  );
  return { archives: { ...world.archives, ...archives } };
}
