/** Says what an interrupted run has already done. That follows from the steps that the plan no longer needs. */
import { apiPod, controllersPod } from "../../cluster/paths.ts";
import { isReachable } from "../../formats/facts.ts";
import { haproxiesIn } from "../../formats/settings.ts";
import { leavesAs, rejoiningMasters, returningHosts } from "../model/change-hosts.ts";
import { isLeavingNode } from "../model/nodes.ts";
import type { Step } from "../model/step.ts";
import { isAcknowledgedGone } from "../model/world.ts";
import type { Plan } from "./outline.ts";

export function doneSoFar({ world, change, parts, resumed = [] }: Plan): string[] {
  const steps = parts.flatMap((part) => part.steps);
  const hasPools = Object.keys(haproxiesIn(change.settings)).length > 0;
  // A host that cannot be queried has no steps either, but what runs on it is unknown.
  const isLive = (name: string): boolean =>
    isLeavingNode(name, change) ? !isAcknowledgedGone(name, world, change) : isReachable(world.hosts[name]);
  const isMaster = (name: string): boolean => leavesAs(name, change, "master");
  const hasNode = (name: string): boolean => isMaster(name) || isLeavingNode(name, change);
  const isReturning = (name: string): boolean => name in returningHosts(change);
  const isJoining = (name: string): boolean =>
    rejoiningMasters(change).includes(name) || returningHosts(change)[name]?.roles.includes("etcd") === true;
  const milestones: [text: string, concerns: (name: string) => boolean, Step["do"][], manifest?: string][] = [
    ["controllers stopped", (name) => isMaster(name) && isLive(name), ["disable-manifest"], controllersPod.manifest],
    ["removed from the pools", (name) => hasPools && isMaster(name), ["balance"]],
    ["drained", (name) => hasNode(name) && isLive(name), ["cordon", "drain", "drain-node"]],
    ["API server stopped", (name) => isMaster(name) && isLive(name), ["disable-manifest"], apiPod.manifest],
    ["etcd member removed", (name) => leavesAs(name, change, "etcd"), ["remove-member"]],
    ["Node deleted", hasNode, ["delete-node"]],
    ["etcd member added", isJoining, ["join-member"]],
    ["API server started", isReturning, ["enable-manifest"], apiPod.manifest],
    ["added to the pools", (name) => hasPools && isReturning(name), ["balance"]],
  ];
  if (resumed.length === 0 || steps.length === 0) return [];
  const done = milestones.flatMap(([text, concerns, kinds, manifest]) => {
    const isDue = (step: Step): boolean =>
      kinds.includes(step.do) && (!("manifest" in step) || step.manifest === manifest);
    return resumed.some(concerns) && !steps.some(isDue) ? text : [];
  });
  return [`An earlier run began this change.${done.length === 0 ? "" : ` Already done: ${done.join(", ")}.`}`];
}
