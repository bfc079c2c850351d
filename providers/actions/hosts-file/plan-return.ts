/** Plans to put a returning master's entries back into /etc/hosts. This does not depend on today's `etcHosts`. */
import { type FileReplacement, isReachable } from "../../cluster/host/facts.ts";
import { returningHosts, staysAs } from "../../engine/model/change-hosts.ts";
import { editOfHostFile, fileEditStep } from "../../engine/model/planner.ts";
import type { Step } from "../../engine/model/step.ts";
import type { Change, Planner, World } from "../../engine/model/world.ts";
import { mapValues } from "../../formats/collections.ts";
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

/** The control plane needs the name, so only a node may be left behind. */
export const planHostsRestore: Planner = (world, change) => {
  const title = `put back the entries of ${Object.keys(returningHosts(change)).join(", ")}`;
  const steps = Object.entries(findRestorations(world, change)).flatMap(([host, edit]): Step[] => {
    if (typeof edit === "string") return [];
    const step = fileEditStep(host, edit, title, []);
    return [staysAs(host, change, "master", "etcd", "balancer") ? step : { ...step, apart: true }];
  });
  return [...steps.filter(({ apart }) => !apart), ...steps.filter(({ apart }) => apart)];
};
