/** Computes the hash that identifies a plan when the user approves it. No wording is part of it. */
import { etcdPod } from "../../cluster/paths.ts";
import { sortedKeysJson } from "../../formats/collections.ts";
import { addressesOf } from "../../formats/roles.ts";
import { declaredHosts } from "../../formats/settings.ts";
import { invocation } from "../../formats/text/invocation.ts";
import { sha256Hex } from "../../formats/text/sha256.ts";
import { adoptedMasters, leavingHosts, leavingNodes, rejoiningMasters, returningHosts } from "../model/change-hosts.ts";
import type { Step } from "../model/step.ts";
import type { Change } from "../model/world.ts";
import { type Outline, type OutlineRow, type Plan, outlineOf } from "./outline.ts";
import { editsOfStep, stepLabel } from "./steps.ts";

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
  const hosts = [leavingHosts(change), returningHosts(change), leavingNodes(change)].map(addressesOf);
  const joining = [rejoiningMasters(change), adoptedMasters(change)];
  const hash = hashOf([hosts, joining, accepted, backupSettings(change), parts.map(hashInputOf)]);
  return [0, 4, 8].map((offset) => hash.slice(offset, offset + 4)).join("-");
}

/** A path in the project counts from its folder, because a plan is made in one checkout and applied in another. */
const hashOf = (value: unknown): string =>
  sha256Hex(sortedKeysJson(value).replaceAll(`${invocation.project ?? "."}/`, "./"));

export function planId(plan: Plan): string {
  const { parts, accepted } = outlineOf(plan);
  return planHash({ parts, accepted: [...accepted, ...(plan.follows ?? [])] }, plan.change);
}

function backupSettings({ settings }: Change): unknown[] {
  const { directory, archive, keep, encrypt, rehearsal, drill, programs } = settings.backup;
  return [directory, archive, keep, encrypt !== undefined, rehearsal, drill, programs];
}

/** These steps are repeated, depend on pods and leaders, or put back what an interrupted step had stopped. */
const varyingSteps: readonly Step["do"][] = [
  ...(["backup", "snapshot", "drill", "prune", "drain", "drain-node", "delete-finished", "move-leader"] as const),
  ...(["start-member", "put-back", "balance"] as const),
];

/** The leader's etcd is stopped by a step of its own, and an interrupted join begins again by stopping etcd. */
function fixedActionOf(step: Step): string {
  const action = "manifest" in step ? `${step.do} ${step.manifest}` : step.do;
  const etcdStops = ["stop-leader", "stop-etcd-service", `disable-manifest ${etcdPod.manifest}`, "join-member"];
  return etcdStops.includes(action) ? "stop etcd" : action;
}

/** Returns a hash and a description of everything in a plan that must not change while its operation is continued. */
export function fixedPartsOf({ parts, change }: Plan): Map<string, string> {
  const { settings } = change;
  const steps = parts.flatMap((part) => part.steps);
  const entries: (readonly [unknown, string])[] = [
    [[declaredHosts(settings), Object.keys(settings.loadBalancers).sort()], "the declared hosts"],
    [settings.acknowledge.toSorted(), "the acknowledged risks"],
    [backupSettings(change), "the backup settings"],
    ...steps.flatMap((step) => [
      ...(varyingSteps.includes(step.do) ? [] : [[[step.host, fixedActionOf(step)], stepLabel(step)] as const]),
      ...editsOfStep(step).map(
        ({ before: { path }, after }) =>
          [[step.host, path, sha256Hex(after)], `${step.host}: the new content of ${path}`] as const,
      ),
    ]),
  ];
  return new Map(entries.map(([key, text]) => [hashOf(key).slice(0, 16), text]));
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
