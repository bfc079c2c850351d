/** Each resource's part of a removal and of a restore. Checks try these plans in memory before anything changes. */
import type { Settings } from "../../formats/settings.ts";
import { undefinedIfRefused } from "../../formats/text/refusal.ts";
import { asAdopted, masterToBuild } from "./additions.ts";

import { withAdopted, withNodesLeaving, withRejoining, withRetiredNodes } from "./change-edits.ts";
import { hasOperation } from "./change-hosts.ts";
import { changeToPlan } from "./declared-hosts.ts";
import type { OutputsAfterReturn } from "./inputs.ts";
import type { RetiredRoles } from "./nodes.ts";
import type { RowSummary, Step } from "./step.ts";
import type { Change, Observation, Planner, RemainingReference, World } from "./world.ts";

/** A restore cannot follow the order of the resources: the master must work before clients are sent to it. */
const restoreStages = ["/etc/hosts", "host", "config files", "flannel", "load balancer", "restart API"] as const;

interface RemovalPlan {
  /** Where the plan cleans up. Cleanup on the leaving host is not needed if that host is gone. */
  readonly from: "the cluster" | "the host";
  /** Once the host has left the cluster, the plan runs only if haproxy (`server`) or the inventory (`group`) lists it. */
  readonly onlyIfListedIn?: RemainingReference;
  readonly plan: Planner;
}

export interface DeclaredPlans {
  readonly type: string;
  readonly summarize?: (steps: readonly Step[], world: World, change: Change) => RowSummary;
  /** The resource works on the hosts that are retired in these roles. Its plans see no other host as leaving. */
  readonly roles: RetiredRoles;
  /** Returns the planners that remove leaving hosts. Preflight counts a host as retired once they plan no steps. */
  removals?(settings: Settings): readonly RemovalPlan[];
  /** The resource's part of restoring a master, by stage. MasterReturn runs these steps. */
  readonly restores?: Readonly<Partial<Record<(typeof restoreStages)[number], Planner>>>;
  /** Set for MasterAddition and the resources before it. For the later ones, a new master is already running. */
  readonly precedesAdoption?: true;
  /** Returns the facts as they will be once this new master is built. */
  readonly predict?: (name: string, observed: Observation, plans: ResourcePlans) => World;
  /** Computes the resource's outputs once MasterReturn has restored a master. */
  readonly outputsAfterReturn?: (world: World, change: Change) => Partial<OutputsAfterReturn>;
}

/** The plans of all resources, in their order. */
export type ResourcePlans = readonly DeclaredPlans[];

export function planRestoreStages(world: World, change: Change, plans: ResourcePlans): Step[] {
  if (!hasOperation(change, "return")) return [];
  return restoreStages.flatMap((line) =>
    plans.flatMap(({ restores }) => restores?.[line]?.(world, change) ?? []).map((step) => ({ line, ...step })),
  );
}

/** Plans only a restore's steps on the host itself, which a new master needs too. */
export const planHostStage = (world: World, change: Change, plans: ResourcePlans): Step[] =>
  plans.flatMap(({ restores }) => restores?.host?.(world, change) ?? []);

/** Returns the facts and the change that the resources after MasterAddition will find. */
export function afterAddition(observed: Observation, plans: ResourcePlans): Observation {
  const name = masterToBuild(observed.change);
  if (name === undefined) return observed;
  const predict = plans.find((kind) => kind.predict)?.predict;
  return { world: predict?.(name, observed, plans) ?? observed.world, change: asAdopted(observed.change) };
}

export const removalPlanners = ({ settings }: Change, plans: ResourcePlans): (RemovalPlan & { type: string })[] =>
  plans.flatMap((kind) =>
    (kind.removals?.(settings) ?? []).map((removal) => ({
      ...removal,
      type: kind.type,
      plan: (world: World, change: Change) => removal.plan(world, changeToPlan(kind, change)),
    })),
  );

/** Returns the planners that remove the leaving hosts from the cluster, and need no facts from those hosts. */
export const clusterPlanners = (change: Change, plans: ResourcePlans): Planner[] =>
  removalPlanners(change, plans).flatMap(({ from, plan }) => (from === "the cluster" ? [plan] : []));

/** True for an edit that removes no leaving host, such as one that only changes `masterCount`. */
const removesNoHost = (step: Step): boolean => step.do === "edit" && step.takesOut?.length === 0;

/** Checks whether the cluster still refers to the leaving hosts, without contacting those hosts. True if unknown. */
export const isStillReferenced = (world: World, change: Change, plans: ResourcePlans): boolean =>
  clusterPlanners(change, plans).some((plan) => {
    const steps = undefinedIfRefused(() =>
      plan(world, withRetiredNodes(withNodesLeaving(withAdopted(withRejoining(change, []), []), {}), {})),
    );
    // Two kinds of steps do not count: re-enabling a haproxy server, and restarts (their file is already edited).
    return (
      steps === undefined ||
      steps.some((step) => !["put-back", "restart-master", "restart-flannel"].includes(step.do) && !removesNoHost(step))
    );
  });
