/** Computes the hash that identifies a plan when the user approves it. No wording is part of it. */
import { sortedKeysJson } from "../../formats/collections.ts";
import { addressesOf } from "../../formats/roles.ts";
import { sha256Hex } from "../../formats/text/sha256.ts";
import { adoptedMasters, leavingHosts, leavingNodes, rejoiningMasters, returningHosts } from "../model/change-hosts.ts";
import type { Change } from "../model/world.ts";
import type { Outline, OutlineRow } from "./outline.ts";
import { editsOfStep } from "./steps.ts";

/** The fields of a step that say what it acts on. Facts that vary between runs, such as etcd's revision, are not listed. */
const subjectFields = [
  ...["node", "unit", "manifest", "port", "lease", "pods", "evicts", "workload", "from", "to"],
  ...["member", "of", "joining", "authority", "serial", "place", "folder"],
  ...["what", "v2", "master", "archive", "paths", "as", "addresses"],
  ...["balancer", "balancers", "added", "emptied", "takesOut"],
];

type HashedPart = Pick<OutlineRow, "steps" | "open">;

/** Returns a hash like `7f3a-91c2-0b5d` of the operations, the accepted risks, and the steps in their order. */
export function planHash(
  { parts, accepted }: Pick<Outline, "accepted"> & { readonly parts: readonly HashedPart[] },
  change: Change,
): string {
  const { directory, archive, keep, encrypt, rehearsal, drill, programs } = change.settings.backup;
  const backupSettings = [directory, archive, keep, encrypt !== undefined, rehearsal, drill, programs];
  const hosts = [leavingHosts(change), returningHosts(change), leavingNodes(change)].map(addressesOf);
  const joining = [rejoiningMasters(change), adoptedMasters(change)];
  const hash = sha256Hex(sortedKeysJson([hosts, joining, accepted, backupSettings, parts.map(hashInputOf)]));
  return [0, 4, 8].map((offset) => hash.slice(offset, offset + 4)).join("-");
}

function hashInputOf({ steps, open }: HashedPart): object {
  const stepKeys = steps.map((step) =>
    sortedKeysJson([
      step.host,
      step.do,
      Object.entries(step)
        .filter(([field]) => subjectFields.includes(field))
        .toSorted(),
      (step.commands ?? []).map(withoutComment).filter((command) => command !== ""),
      editsOfStep(step).map(({ before, after }) => [before.path, before.sha256, sha256Hex(after)]),
    ]),
  );
  // Each item of pending work starts with its host or file.
  const pendingSubjects = open.map((item) => item.split(" ")[0]);
  // The order of API restarts is not hashed, because it depends on which master is the controllers' current leader.
  return [pendingSubjects, steps.some((step) => step.do === "restart-master") ? stepKeys.toSorted() : stepKeys];
}

/** A comment is a line of its own, or follows the command after at least two spaces. */
const withoutComment = (command: string): string => command.replace(/(?:^| {2,})# .*/s, "");
