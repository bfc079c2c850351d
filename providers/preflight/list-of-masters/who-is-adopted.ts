/**
 * Which newly declared masters are completed by this change: their scale-up has left them out of pools or lists.
 * What an earlier run began goes on while the cluster shows it undone, and is forgotten then.
 */
import type { MemberChanges } from "../../change/member-inputs.ts";
import { clusterPlans } from "../../change/planner.ts";
import type { Step } from "../../change/step.ts";
import type { Change, ReturningMasters, World } from "../../change/world.ts";
import type { HostAddresses } from "../../openshift/host/facts.ts";
import { stayingMasters } from "../../openshift/host/roles.ts";
import { unlessRefused } from "../../text/refusal.ts";

interface BeforeAdoption {
  /** Of the last `up`; undefined when the whole cluster is adopted, which changes nothing. */
  readonly masters: HostAddresses | undefined;
  readonly begunAdoptions: readonly string[];
}

/** @param isOpen hosts that cannot be asked may still have to be edited */
export function judgeAdoptions(
  world: World,
  change: Change,
  { masters, begunAdoptions }: BeforeAdoption,
  { returning, isOpen }: { readonly returning: ReturningMasters; readonly isOpen: boolean },
): Required<Pick<MemberChanges, "adopts" | "begunAdoptions">> {
  const candidates = stayingMasters(change).filter(
    (name) => masters !== undefined && !(name in returning) && (!(name in masters) || begunAdoptions.includes(name)),
  );
  // a master that comes back has plans of its own for the same files
  if (Object.keys(returning).length > 0) return { adopts: [], begunAdoptions: candidates };
  const isBegun = candidates.some((name) => begunAdoptions.includes(name));
  const adopts = candidates.length > 0 && isIncomplete(world, change, candidates, isBegun) ? candidates : [];
  return { adopts, begunAdoptions: isOpen ? candidates : adopts };
}

/**
 * Doubt counts as yes. A server that is out of its pools may be an administrator's doing, and so may a restart that is
 * due before any run has edited a file.
 */
function isIncomplete(world: World, change: Change, adopts: readonly string[], isBegun: boolean): boolean {
  const alone = { ...change, leaves: {}, joins: [], adopts };
  const isLacking = ({ do: what }: Step): boolean =>
    isBegun ? what !== "put-back" : ["edit", "balance"].includes(what);
  return clusterPlans(change).some((plan) => unlessRefused(() => plan(world, alone))?.some(isLacking) ?? true);
}
