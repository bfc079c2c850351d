/** Reads the backup archives of the new CA holders, to find out which CAs they contain. */
import { isBackedUpAfterHandOver } from "../../backup/plan.ts";
import type { FactCollector } from "../../engine/lifecycle/fact-access.ts";
import { stayingHosts } from "../../engine/model/change-hosts.ts";
import { filterKeys, mapValuesAsync } from "../../formats/collections.ts";
import { newCaHoldersOf } from "./plan-backup.ts";

/**
 * Adds the new CA holders' archives to `World.archives`. Never throws. A host that this run backed up after it received
 * the CA is skipped: the archive's manifest does not show a CA behind a symbolic link, so the new backup would look
 * incomplete and block the retirement.
 */
export const collectCaHolderArchives: FactCollector = async (session, world, change) => {
  const caHolders = newCaHoldersOf(world, change).filter((host) => !isBackedUpAfterHandOver(session, host));
  const archives = await mapValuesAsync(
    filterKeys(stayingHosts(change), (name) => caHolders.includes(name)),
    (_host, name) => session.driver.probes.archivedCas(session, name),
  );
  return { archives: { ...world.archives, ...archives } };
};
