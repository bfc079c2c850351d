/** Short descriptions of steps, for the output and assertions of simulated scenarios. */
import type { Step } from "../../providers/engine/model/step.ts";
import { shortName } from "../../simulator/model/texts.ts";

const readOnlySteps: readonly Step["do"][] = [
  "backup",
  "snapshot",
  "prune",
  "prove-cluster",
  "check-fence",
  "await-nodes",
  "report",
  "record-cleanup",
  "record-end",
];

/** Backups and reports change nothing in the cluster. */
export const changesCluster = (step: Step): boolean => !readOnlySteps.includes(step.do);

/** Returns the host that a step affects, which may differ from the host on which it runs. */
function subjectOfStep(step: Step): string {
  if ("of" in step) return step.of;
  if ("node" in step) return typeof step.node === "string" ? step.node : step.node.name;
  return step.host;
}

function detailOf(step: Step): string | undefined {
  if (step.do === "edit") return step.edit.before.path.replace(/.*\//, "");
  if (step.do === "put-back") return step.balancer;
  if (step.do === "hand-over") return step.authority;
  return "manifest" in step ? step.manifest : "unit" in step ? step.unit : undefined;
}

/** Returns e.g. `remove-member master-3` or `edit master-0 etcd.conf`. */
export const describeStep = (step: Step): string =>
  shortName([step.do, subjectOfStep(step), detailOf(step) ?? []].flat().join(" "));
