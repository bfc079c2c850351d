/** Reports degraded or cordoned masters, and refuses a retirement if no remaining master runs the controllers. */
import { uncordonCommand } from "../cluster/commands.ts";
import { controllersPod } from "../cluster/paths.ts";
import { adoptedMasters, leavingAs, rejoiningMasters, stayingMasters } from "../engine/model/change-hosts.ts";
import type { PreflightCheck, PreflightResult } from "../engine/model/check-result.ts";
import { type Finding, componentOf, describeCauses } from "../engine/model/health/findings.ts";
import { cordonedMasters, faultsOfMasters } from "../engine/model/health/health.ts";
import { nodeNameOf } from "../engine/model/identity.ts";
import type { Observation } from "../engine/model/world.ts";
import { ifReachable } from "../formats/facts.ts";
import { Refusal } from "../formats/text/refusal.ts";

export const checkDegradedMasters: PreflightCheck = (world, change, _before, _plans, findings) => {
  const isFixedByChange = (fault: Finding): boolean =>
    (componentOf(fault) === "member" && rejoiningMasters(change).includes(fault.host)) ||
    (fault.part === "pool" && adoptedMasters(change).includes(fault.host));
  const faults = faultsOfMasters(findings, change);
  return {
    ...checkRemainingControllers(faults, { world, change }),
    degraded: faults.filter((fault) => !isFixedByChange(fault)),
  };
};

/** Refuses to retire a master or node if no remaining master runs the controllers, which replace evicted pods. */
function checkRemainingControllers(all: readonly Finding[], { world, change }: Observation): Partial<PreflightResult> {
  if (Object.keys(leavingAs(change, "master", "node")).length === 0) return {};
  const masters = stayingMasters(change);
  const faults = all.filter(({ part }) => part === "controllers");
  if (masters.length === 0 || faults.length < masters.length) return {};
  const refusals = [
    new Refusal("no-controllers", {
      summary: "The controllers are not running on any remaining master.",
      details: "Without the controllers, nothing would schedule pods after this change.",
      fix: ["Start the controllers on at least one master:", ...describeCauses(faults).map((line) => `- ${line}`)],
    }),
  ];
  // The failure may be temporary: controllers exit when their API restarts, and the kubelet starts them again.
  const mayRestartSoon = masters.some((name) => ifReachable(world.hosts[name])?.pods.includes(controllersPod.manifest));
  return mayRestartSoon ? { transient: refusals } : { refusals };
}

/** Advises uncordoning each cordoned master. If all masters are cordoned, that is taken to be intentional. */
export const checkCordonedMasters: PreflightCheck = (world, change) => {
  const cordonedNames = cordonedMasters(world, change);
  if (cordonedNames.length === stayingMasters(change).length) return {};
  return {
    left: cordonedNames.map(
      (name) => `${name} is cordoned. To schedule pods on it, run \`${uncordonCommand(nodeNameOf(name, change))}\`.`,
    ),
  };
};
