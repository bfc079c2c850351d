/**
 * Reports whether the cluster works as before, what still refers to a retired host, and which credentials are on it.
 * With `credentials: destroy`, it first destroys the credentials that a local archive contains, but never backups, etcd
 * data or SSH keys. Its only other change is to record on the masters that the run has finished.
 */
import { recordEnd } from "../../actions/apply-record-end.ts";
import { planRecordCopies } from "../../actions/recovery/spread-record.ts";
import { masterPaths } from "../../cluster/paths.ts";
import { planRecordFinished } from "../../engine/ledger/finished-operations.ts";
import type { ResourceDefinition } from "../../engine/lifecycle/resource-definition.ts";
import { retiringHosts } from "../../engine/model/change-hosts.ts";
import { writeNeeds } from "../../engine/model/need.ts";
import { everyRole, leavingNodeNames } from "../../engine/model/nodes.ts";
import type { RetirementRecord } from "../../engine/pages/follow-up.ts";
import { formatHosts, formatStepHosts } from "../../engine/pages/outline.ts";
import { filterKeys } from "../../formats/collections.ts";
import { destroyCredentials } from "./apply-destroy-credentials.ts";
import { reportRetirement, verifyCluster } from "./apply.ts";
import { planReport, planVerification } from "./plan.ts";

export const retirementReport = {
  type: "RetirementReport",
  name: "report",
  outputs: ["report", "summary"],
  list: "masters",
  roles: everyRole,
  extraFacts: ["leftovers", "sdn"],
  plan: (world, change, _inputs, plans) => [
    ...planRecordCopies(world, change),
    ...planVerification(world, change),
    ...planReport(world, change, plans),
    ...planRecordFinished(change),
  ],
  summarize: (steps, _world, change) => {
    if (steps[0]?.do === "copy-recovery")
      return { what: "recovery", on: `copy the last recovery's record to ${formatStepHosts(steps, change)}` };
    if (steps[0]?.do === "destroy-credentials")
      return { what: "credentials", on: `destroy the credentials on ${formatStepHosts(steps, change)}` };
    const retiredHosts = steps.flatMap(({ do: what, host }) => (what === "report" ? [host] : []));
    if (retiredHosts.length === 0) return { what: "verify", on: "check that Nodes and controllers are healthy" };
    if ([...retiringHosts(change), ...leavingNodeNames(change)].length === 0)
      return {
        what: "verify",
        on: `check cluster health; list what still refers to the etcd member of ${formatHosts(retiredHosts, change)}`,
      };
    const hostList = retiredHosts.length > 2 ? "the retired hosts" : formatHosts(retiredHosts, change);
    const listing = `list what still refers to ${hostList}, and ${retiredHosts.length === 1 ? "its" : "their"} credentials`;
    return steps[0]?.do === "report"
      ? { what: "report", on: listing }
      : { what: "verify", on: `check cluster health; ${listing}` };
  },
  always: true,
  endsRun: true,
  actions: {
    "prove-cluster": { apply: verifyCluster, changes: "nothing" },
    "destroy-credentials": {
      apply: destroyCredentials,
      needs: ({ host }) => writeNeeds(host, masterPaths.masterFolder, masterPaths.etcdFolder),
      changes: "host",
    },
    report: { apply: reportRetirement, changes: "nothing" },
    "record-end": { apply: recordEnd, changes: "nothing" },
  },
  outputsFromSteps: (records, before, returnedHosts = []) => ({
    report: {
      ...filterKeys(before.report ?? {}, (name, { as }) => !returnedHosts.includes(name) || as === "staying master"),
      ...Object.fromEntries(
        records.flatMap(({ step, record }) =>
          step.do === "report" ? [[step.host, record as RetirementRecord] as const] : [],
        ),
      ),
    },
  }),
} satisfies ResourceDefinition<object, { report: Record<string, RetirementRecord> }>;
