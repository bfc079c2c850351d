/** Orders and summarizes the steps that bring a retired master back. It must work before clients are sent to it. */
import { apiPod } from "../../cluster/paths.ts";
import { hasOperation, returningHosts } from "../../engine/model/change-hosts.ts";
import type { Step } from "../../engine/model/step.ts";
import type { Change, Planner, World } from "../../engine/model/world.ts";
import { pluralize } from "../../engine/pages/layout.ts";
import { type RowSummary, formatHosts, formatStepHosts } from "../../engine/pages/outline.ts";
import { withSummaryLabel, planReturningHost } from "./plan-host.ts";

const summaryLabelOrder = ["make ready", "etcd", "switch on", "node"];

export const planReturn: Planner = (world, change) => {
  if (!hasOperation(change, "return")) return [];
  const hostSteps = Object.entries(returningHosts(change)).flatMap(([name, master]) =>
    planReturningHost(name, master, world, change),
  );
  const planners = change.planners.returnPlanners;
  return [
    ...withSummaryLabel("/etc/hosts", planners.hostsFile(world, change)),
    ...summaryLabelOrder.flatMap((line) => hostSteps.filter((step) => step.line === line)),
    ...withSummaryLabel("files", [...planners.etcdConf(world, change), ...planners.masterConfig(world, change)]),
    ...withSummaryLabel("flannel", planners.flannel(world, change)),
    ...withSummaryLabel("balancers", planners.pools(world, change)),
    ...withSummaryLabel("restart API", planners.restarts(world, change)),
  ];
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
  const pods = steps.map((step) => ("manifest" in step && step.manifest === apiPod.manifest ? "API" : "controllers"));
  const textByLabel: Readonly<Record<string, string>> = {
    "/etc/hosts": `${pluralize(steps.length, "host")}: put back its entries`,
    "make ready": `${hosts}: ${describeActions({
      "restore-master": "its files from its archive",
      "take-out": "out of the pools",
      "restore-credentials": "credentials from its archive",
      "disable-manifest": "static pods off",
      edit: "today's members",
      "restart-flannel": "flannel",
      "set-aside-data": "etcd's old data aside",
      "start-node-service": "node service on",
    })}`,
    etcd: `${lostMemberIds.map((id) => `remove dead member ${id}, `).join("")}join ${formatStepHosts(joinSteps, change)}, wait until it is as far as the others`,
    "switch on": `${hosts}: ${[...new Set(pods)].join(", then ")}`,
    node: `${formatHosts(nodes, change)}: Node Ready, schedulable, its labels`,
    files: `${hosts}: back in their lists; no restart`,
    flannel: `${pluralize(new Set(steps.map(({ host }) => host)).size, "host")}: its etcd endpoints, restart without docker`,
    "restart API": `${hosts}: otherwise too few etcd members are known there`,
    balancers: `${hosts}: its lines back where they stood, UP`,
  };
  return { what, on: textByLabel[what] ?? hosts };
}
