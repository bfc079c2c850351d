/** Orders and summarizes the steps that bring a retired master back. */
import { summarizeFlannel } from "../../actions/plan-flannel.ts";
import { apiPod } from "../../cluster/paths.ts";
import { returningHosts } from "../../engine/model/change-hosts.ts";
import { deviationsOf } from "../../engine/model/deviations.ts";
import type { RowSummary, Step } from "../../engine/model/step.ts";
import type { Change, Planner, World } from "../../engine/model/world.ts";
import { pluralize } from "../../engine/pages/layout.ts";
import { formatHosts, formatStepHosts } from "../../engine/pages/outline.ts";
import { groupBy } from "../../formats/collections.ts";
import { planReturningHost } from "./plan-host.ts";

const summaryLabelOrder = ["prepare host", "etcd", "start pods", "node"];

export const planReturningHosts: Planner = (world, change) => {
  const hostSteps = Object.entries(returningHosts(change)).flatMap(([name, master]) =>
    planReturningHost(name, master, world, change),
  );
  return summaryLabelOrder.flatMap((line) => hostSteps.filter((step) => step.line === line));
};

/** Summarizes the steps of a master's return that share one line of the printed plan. */
export function summarizeReturn(steps: readonly Step[], _world: World, change: Change): RowSummary {
  const what = steps[0]?.line ?? "";
  const hosts = formatStepHosts(steps, change);
  const describeActions = (labels: Readonly<Partial<Record<Step["do"], string>>>): string =>
    [...new Set(steps.flatMap((step) => labels[step.do] ?? []))].join(", ");
  const nodes = steps.flatMap((step) => (step.do === "restore-node" ? [step.node] : []));
  const lostMemberIds = steps.flatMap((step) => (step.do === "remove-lost-member" ? [step.member] : []));
  const joinSteps = steps.filter((step) => step.do === "join-member");
  const pods = steps.map((step) =>
    "manifest" in step && step.manifest === apiPod.manifest ? "the API server" : "the controllers",
  );
  const restoredHosts = formatHosts(Object.keys(returningHosts(change)), change);
  const textByLabel: Readonly<Record<string, string>> = {
    "/etc/hosts": `restore the entries for ${restoredHosts} on ${pluralize(steps.length, "host")}`,
    "prepare host": `${hosts}: ${describeActions({
      "restore-master": "restore backup",
      "take-out": "disable in haproxy",
      "restore-credentials": "restore credentials",
      "disable-manifest": "stop static pods",
      edit: "update config",
      "restart-flannel": "restart flanneld",
      "set-aside-data": "rename old etcd data",
      "start-node-service": "start node service",
    })}`,
    etcd: `${lostMemberIds.map((id) => `remove dead member ${id}; `).join("")}add ${formatStepHosts(joinSteps, change)} as a member; wait until it is in sync`,
    "start pods": `${hosts}: ${[...new Set(pods)].join(", then ")}`,
    node: [...groupBy(nodes, (node) => deviationsOf(node, change).cordoned)]
      .map(
        ([cordoned, names]) =>
          `${formatHosts(names, change)}: restore labels, ${cordoned ? "keep cordoned" : "uncordon when Ready"}`,
      )
      .join("; "),
    "config files": `add ${restoredHosts} back on ${hosts}; no restart`,
    flannel: summarizeFlannel(steps),
    "restart API": `${hosts}: restart the API server, so that it can fail over to any etcd member`,
    "load balancer": `${hosts}: restore the server lines of ${restoredHosts} and verify that they are UP`,
  };
  return { what, on: textByLabel[what] ?? hosts };
}
