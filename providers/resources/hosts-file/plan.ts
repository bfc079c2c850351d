/** Plans to delete the entries of retired hosts from /etc/hosts, and to restore the entries of a returning master. */
import { classifyHostsEntries, findRestorations } from "../../checks/hosts-file/verdicts.ts";
import { masterPaths } from "../../cluster/paths.ts";
import { etcHostsMarker } from "../../engine/ledger/finished-operations.ts";
import { returningHosts, stayingMasters, staysAs, uncleanedHosts } from "../../engine/model/change-hosts.ts";
import { fileEditStep } from "../../engine/model/planner.ts";
import type { ResourcePlans } from "../../engine/model/resource-plans.ts";
import type { Step } from "../../engine/model/step.ts";
import type { Change, Planner, World } from "../../engine/model/world.ts";
import { isReachable } from "../../formats/facts.ts";
import { withoutEntries } from "../../formats/hosts-file.ts";
import { truncatedList } from "../../formats/text/quote.ts";

declare module "../../engine/model/step.ts" {
  interface Steps {
    /** Writes `lines` on the masters to mark the /etc/hosts cleanup as done. Their ids differ between preview and `up`. */
    "record-cleanup": { readonly lines: readonly string[] };
  }
}

export const planHostsCleanup = (world: World, change: Change, plans: ResourcePlans): Step[] => {
  const edits = Object.entries(classifyHostsEntries(world, change, plans)).flatMap(
    ([host, { file, verdicts }]): Step[] => {
      const deletions = verdicts.filter(({ kept }) => kept === undefined);
      if (deletions.length === 0) return [];
      const names = deletions.map(({ retiredHost: retired }) => retired);
      const entries = deletions.flatMap((verdict) => verdict.entries);
      const editedText = withoutEntries(file.text, entries);
      const title = `delete the /etc/hosts entries for ${truncatedList(names, 5)}`;
      return [{ ...fileEditStep(host, { before: file, after: editedText }, title, names), apart: true }];
    },
  );
  return [...edits, ...planCleanupRecord(world, change)];
};

/** Plans to record that /etc/hosts was cleaned, so that later runs keep entries for a new machine of the same name. */
function planCleanupRecord({ hostsCleanup }: World, change: Change): Step[] {
  const { ready = [], files = {} } = hostsCleanup ?? {};
  const [host] = stayingMasters(change);
  if (host === undefined || ready.length === 0 || !Object.values(files).every((facts) => isReachable(facts))) return [];
  const lines = ready.flatMap((name) => uncleanedHosts(change)[name]?.id ?? []).map(etcHostsMarker);
  const title = `write to ${masterPaths.finished}, on this master and on all other masters, that the /etc/hosts cleanup for ${truncatedList(ready, 5)} is done`;
  return [{ do: "record-cleanup", host, lines, title, needsAllHosts: true }];
}

/** Plans to restore a master's /etc/hosts entries. The control plane needs them, so only edits on nodes may fail. */
export const planHostsRestore: Planner = (world, change) => {
  const title = `restore the /etc/hosts entries for ${Object.keys(returningHosts(change)).join(", ")}`;
  const steps = Object.entries(findRestorations(world, change)).flatMap(([host, edit]): Step[] => {
    if (typeof edit === "string") return [];
    const step = fileEditStep(host, edit, title, []);
    return [staysAs(host, change, "master", "etcd", "balancer") ? step : { ...step, apart: true }];
  });
  return [...steps.filter(({ apart }) => !apart), ...steps.filter(({ apart }) => apart)];
};
