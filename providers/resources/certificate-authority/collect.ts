/** Reads which CAs and signers are in the archives of the hosts that take them over. */
import { isBackedUpAfterHandOver } from "../../backup/in-service.ts";
import type { FactSource } from "../../engine/lifecycle/fact-access.ts";
import { stayingHosts } from "../../engine/model/change-hosts.ts";
import type { Change, World } from "../../engine/model/world.ts";
import { mapValuesAsync, filterKeys } from "../../formats/collections.ts";
import { newHoldersOf } from "./plan-backup.ts";

/**
 * Adds the results to `World.archives`, and never throws. It skips a host that this run backed up after the hand-over,
 * because a CA behind a symbolic link is not recognized in a manifest, and that must not block the retirement.
 */
export async function collectCaHolderArchives(
  session: FactSource,
  world: World,
  change: Change,
): Promise<Partial<World>> {
  const holders = newHoldersOf(world, change).filter((host) => !isBackedUpAfterHandOver(session, host));
  const archives = await mapValuesAsync(
    filterKeys(stayingHosts(change), (name) => holders.includes(name)),
    (_host, name) => session.driver.probes.archivedCas(session.archive, name),
  );
  return { archives: { ...world.archives, ...archives } };
}
