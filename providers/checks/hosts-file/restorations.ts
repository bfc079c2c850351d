/** Finds the entries of a returning master that /etc/hosts lacks. This does not depend on the current `etcHosts`. */
import { returningHosts } from "../../engine/model/change-hosts.ts";
import { editOfHostFile } from "../../engine/model/planner.ts";
import type { Change, World } from "../../engine/model/world.ts";
import { mapValues } from "../../formats/collections.ts";
import { type FileReplacement, isReachable } from "../../formats/facts.ts";
import { withRestoredEntries } from "../../formats/hosts-file.ts";
import { entryOwners } from "./entry-owners.ts";

/** By declared host: the edit that restores the entries, or why the file may lack them afterwards. */
export function findRestorations(world: World, change: Change): Record<string, FileReplacement | string> {
  const { hostsRestore = {} } = world;
  if (Object.keys(hostsRestore).length === 0) return {};
  const ownerOf = entryOwners(world, change);
  return mapValues(hostsRestore, (facts, host) => {
    if (!isReachable(facts)) return "the host did not answer";
    const edit = editOfHostFile(host, facts.file, (before) =>
      Object.keys(returningHosts(change)).reduce(
        (text, name) => withRestoredEntries(text, facts.copies, (entry) => ownerOf(entry) === name),
        before,
      ),
    );
    return edit && (facts.readOnly ?? edit);
  });
}
