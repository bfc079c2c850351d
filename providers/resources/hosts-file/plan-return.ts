/** Plans to put a returning master's entries back into /etc/hosts. This does not depend on today's `etcHosts`. */
import { findRestorations } from "../../checks/hosts-file/restorations.ts";
import { returningHosts, staysAs } from "../../engine/model/change-hosts.ts";
import { fileEditStep } from "../../engine/model/planner.ts";
import type { Step } from "../../engine/model/step.ts";
import type { Planner } from "../../engine/model/world.ts";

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
