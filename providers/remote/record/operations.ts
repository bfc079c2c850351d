/** The names of the operations, as in the plan's headline, for the stack's history and the audit record. */
import { truncatedList } from "../../formats/text/quote.ts";
import type { RunHosts } from "./entries.ts";
import type { RunSummary } from "./read.ts";

export interface NamedOperation {
  readonly name: string;
  readonly hosts: readonly string[];
  /** The operation with its hosts, such as `move master-0 to master-4`. */
  readonly text: string;
}

/** Looks for spaces instead of counting items, because a host's journal stores a list as a single string. */
const isOneName = (names: readonly string[]): boolean => names.length === 1 && !names.join().includes(" ");

/** @param maxNames the limit on the names in each text */
export function nameOperations(given: Partial<RunHosts>, maxNames: number): NamedOperation[] {
  const { leaves = [], stays = [], members = [], nodes = [], adds = [] } = given;
  const named = (name: string, hosts: readonly string[] = [], verb = name, rest = ""): NamedOperation[] =>
    hosts.length === 0 ? [] : [{ name, hosts, text: `${verb} ${truncatedList(hosts, maxNames)}${rest}` }];
  const keptMasters = members.filter((name) => stays.includes(name) || stays.some((each) => each.includes(" ")));
  const retired = [...leaves, ...members.filter((name) => !keptMasters.includes(name))];
  return [
    ...named("adopt", given.adopts),
    ...(isOneName(adds) && isOneName(leaves) && isOneName(retired)
      ? [{ name: "move", hosts: [...leaves, ...adds], text: `move ${leaves.join()} to ${adds.join()}` }]
      : [...named("add", adds), ...named("retire", retired)]),
    ...named("retire nodes", nodes, isOneName(nodes) ? "retire node" : "retire nodes"),
    ...named("remove from etcd", keptMasters, "remove", " from etcd"),
    ...named("rejoin", given.joins, "rejoin", " to etcd"),
    ...named("restore", given.returns),
    ...named("replace", given.replaces, "replace", " with a new machine, from its backup"),
  ];
}

export const operationsText = (operations: readonly NamedOperation[]): string =>
  operations.map(({ text }) => text).join("; ");

/** Lists what a run was meant to do. The run may not have completed it. */
export function operationsOfRun(run: RunSummary, maxNames = Infinity): NamedOperation[] {
  const { begin, stepResources, newMachines, end } = run;
  const only = (name: string, text = name): NamedOperation[] => [{ name, hosts: [], text }];
  if (begin === undefined) return only("unknown");
  const [stays, returns] = [run.begin?.stays ?? [], begin.returns ?? []];
  if (begin.only !== undefined) return only(begin.only === "recover" ? "recover etcd" : "take backups");
  if (begin.preliminary !== undefined) return only("preliminary run", begin.preliminary);
  if (stepResources.has("restore")) return only("restore files", `restore files on ${stays.join()}`);
  // Up to 0.16.0, `returns` included the replacements. Only a run from the backups to the end rules those out.
  const isClear = begin.accepted !== undefined || (stepResources.has("MasterBackup") && end?.result === "done");
  const [replaces, others] = [returns.filter((n) => newMachines.has(n)), returns.filter((n) => !newMachines.has(n))];
  const operations = [
    ...nameOperations({ replaces, ...begin, returns: isClear ? others : [] }, maxNames),
    ...(isClear ? [] : others).flatMap((name) => only("unknown", `restore or replace ${name} (not recorded)`)),
  ];
  if (operations.length > 0) return operations;
  if (begin.adoption !== undefined) return [{ name: "adopt", hosts: stays, text: `adopt ${begin.adoption}` }];
  if (stepResources.size === 0) return only("unknown", "no step was started");
  if ([...stepResources].every((type) => ["MasterBackup", "EtcdSnapshot"].includes(type))) return only("take backups");
  if (stepResources.has("HostsFile"))
    return only("remove references", "remove the remaining references to retired hosts");
  // Releases before 0.14.0 did not record a rejoin or an adoption.
  return /^0\.13\./.test(begin.version ?? "0.13.") ? only("unknown", "not recorded") : only("repair drift");
}
