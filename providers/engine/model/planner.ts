/** Helpers for planners: access to required facts, and edits of files on hosts. */
import type { ClusterFacts } from "../../cluster/api/facts.ts";
import type { BalancerFacts } from "../../cluster/haproxy/facts.ts";
import type { MasterFacts } from "../../cluster/master/facts.ts";
import {
  type FileFacts,
  type FileReplacement,
  type Unreachable,
  adviceToReach,
  hasAnswered,
  isReachable,
} from "../../formats/facts.ts";
import { FactsUnavailable, withRefusalContext } from "../../formats/text/refusal.ts";
import {
  type KnownHosts,
  adoptedMasters,
  hasOperation,
  leavesAs,
  leavingHostNames,
  rejoiningMasters,
  removedMembers,
  retiredMasters,
} from "./change-hosts.ts";
import { capitalizeReason } from "./check-result.ts";
import { wasUnlisted } from "./deviations.ts";
import { hasMember } from "./members.ts";
import type { Step } from "./step.ts";
import { type Change, type World, isAcknowledgedGone } from "./world.ts";

/** Computes the edit of a host's file without writing it. Adds the host and path to any refusal that `edit` throws. */
export function editOfHostFile(
  host: string,
  file: FileFacts,
  edit: (text: string) => string,
): FileReplacement | undefined {
  const after = withRefusalContext(`${host}: ${file.path}`, () => edit(file.text));
  return after === file.text ? undefined : { before: file, after };
}

export const fileEditStep = (
  host: string,
  edit: FileReplacement,
  title: string,
  removedHosts: readonly string[],
): Step => ({
  do: "edit",
  host,
  edit,
  title: `${edit.before.path}: ${title}`,
  takesOut: removedHosts,
});

/** Edits a list of hosts in a config file, such as the etcd client URLs or NO_PROXY. */
export interface ListEditor {
  /** Adds a host unless it is already listed. */
  readonly add: (text: string, name: string) => string;
  readonly drop: (text: string, name: string) => { readonly text: string; readonly dropped: readonly unknown[] };
}

export interface EditedList {
  readonly edit: FileReplacement;
  readonly added: readonly string[];
  /** The leaving hosts that were removed from the list. It may be empty even though the file has changed. */
  readonly dropped: readonly string[];
}

/** Adds the hosts in `toAdd` to a list in a file, then removes the leaving hosts. Undefined if nothing changes. */
export function editedList(
  host: string,
  file: FileFacts,
  change: KnownHosts,
  { toAdd, add, drop, finish }: ListEditor & { readonly toAdd: readonly string[]; finish?: (text: string) => string },
): EditedList | undefined {
  const [added, dropped]: [string[], string[]] = [[], []];
  const edit = editOfHostFile(host, file, (oldText) => {
    let text = oldText;
    for (const name of toAdd) {
      if (wasUnlisted(name, change, file.path, host)) continue;
      const after = add(text, name);
      if (after !== text) added.push(name);
      text = after;
    }
    for (const name of leavingHostNames(change)) {
      const after = drop(text, name);
      if (after.dropped.length > 0) dropped.push(name);
      text = after.text;
    }
    return finish?.(text) ?? text;
  });
  return edit && { edit, added, dropped };
}

/** Describes the edit for a step's title, e.g. `add master-4 to NO_PROXY and remove master-1`. */
export const describeListEdit = ({ added, dropped }: Omit<EditedList, "edit">, listName: string): string =>
  [
    ...(added.length === 0 ? [] : [`add ${added.join(", ")} to ${listName}`]),
    ...(dropped.length === 0 ? [] : [`remove ${dropped.join(", ")}${added.length === 0 ? ` from ${listName}` : ""}`]),
  ].join(" and ");

const retryOrReport = "Run the command again. If the error repeats, report it as a bug in openshift-masters.";

/** @throws FactsUnavailable if the host could not be queried, so that no plan is based on a guess */
function requireFacts<T extends object>(name: string, facts: T | Unreachable | undefined): T {
  if (isReachable(facts)) return facts;
  throw new FactsUnavailable(
    {
      summary: `Could not query ${name}.`,
      details: facts && capitalizeReason(facts.unreachable),
      fix:
        facts === undefined
          ? retryOrReport
          : hasAnswered(facts)
            ? `${adviceToReach(name, facts)}, then try again.`
            : `Make sure that ${name} runs at its configured address and is reachable over SSH. Then try again.`,
    },
    { about: name, remedies: facts === undefined ? [] : ["repair"] },
  );
}

export const requireMasterFacts = (world: World, name: string): MasterFacts => requireFacts(name, world.hosts[name]);

/** Returns a leaving host's facts. If it is unreachable, throws unless it is acknowledged as gone or has left. */
export function leavingMasterFacts(world: World, change: Change, name: string): MasterFacts | undefined {
  const facts = world.hosts[name];
  if (isReachable(facts)) return facts;
  if (isAcknowledgedGone(name, world, change)) return undefined;
  const isInCluster = leavesAs(name, change, "node")
    ? requireClusterFacts(world).nodes.some((node) => node.name === name) ||
      (leavesAs(name, change, "etcd") && hasMember(name, world, change) === true)
    : hasMember(name, world, change) !== false;
  return isInCluster ? requireFacts<MasterFacts>(name, facts) : undefined;
}

export function requireClusterFacts({ cluster }: World): ClusterFacts {
  const summary = "Could not query the cluster.";
  const fix =
    "Make sure that at least one configured master is reachable over SSH. Check that `oc get nodes` works on the masters. Then try again.";
  if (!isReachable(cluster))
    throw new FactsUnavailable({ summary, details: capitalizeReason(cluster.unreachable), fix });
  if (cluster.unknown.length > 0)
    throw new FactsUnavailable({
      summary,
      details: ["These queries failed:", ...cluster.unknown.map((reason) => `- ${reason}`)],
      fix,
    });
  return cluster;
}

export function requireBalancerFacts(world: Pick<World, "balancers">, change: Change, balancer: string): BalancerFacts {
  const facts = requireFacts<BalancerFacts>(balancer, world.balancers[balancer]);
  const settings = change.settings.loadBalancers[balancer];
  const path = settings?.kind === "haproxy" ? `the haproxy configuration ${settings.config}` : "the configuration";
  if (facts.config.files.length === 0)
    throw new FactsUnavailable(
      {
        summary: `Could not use ${path} on the load balancer ${balancer}.`,
        details: capitalizeReason(facts.filesOutput),
        fix:
          facts.filesFix ??
          `Make sure that \`config\` in \`openshift-masters:loadBalancers.${balancer}\` names the file that haproxy uses, and that the file is readable. Then try again.`,
      },
      { about: balancer },
    );
  return facts;
}

export const usesFlannel = ({ hosts }: Pick<World, "hosts">): boolean =>
  Object.values(hosts).some((facts) => isReachable(facts) && facts.files.flanneld !== undefined);

export const noHostLeaves = (change: Change): boolean => leavingHostNames(change).length === 0;

export const hasNoOperations = (change: Change): boolean =>
  noHostLeaves(change) &&
  [...rejoiningMasters(change), ...adoptedMasters(change)].length === 0 &&
  !hasOperation(change, "return");

/** True if no host was ever removed and none is being changed, so no service needs a restart to load an edited file. */
export const noHostEverLeft = (change: Change): boolean =>
  hasNoOperations(change) && Object.keys({ ...retiredMasters(change), ...removedMembers(change) }).length === 0;
