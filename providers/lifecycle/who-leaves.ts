/** Which hosts leave in a run: Preflight decides it from the facts, and all other resources follow. */
import { removalPlansFor } from "../chain.ts";
import type { LearntFacts } from "../change/learnt.ts";
import type { Change } from "../change/world.ts";
import type { HostAddresses } from "../openshift/host/facts.ts";
import { addressesOf } from "../openshift/host/roles.ts";
import { type Departures, noDepartures } from "../preflight/list-of-masters/departures.ts";
import type { Settings } from "../settings.ts";
import {
  addressesOfInput,
  begunRetirements,
  changeFromInputs,
  textMapIn,
  undeclaredSince,
  withoutHosts,
} from "./change-from-inputs.ts";
import type { Inputs, Outputs, ResourceKind } from "./resource-definition.ts";
import type { Session } from "./session.ts";

/** The change that a resource's check plans for. */
export async function changeToCheck(
  kind: ResourceKind,
  session: Pick<Session, "settings" | "look">,
  departures: Departures | undefined,
  olds: Inputs,
  news: Inputs,
): Promise<{ asked: Change; departures: Departures | undefined }> {
  const { settings } = session;
  const declared = addressesOfInput(news[kind.list]);
  const missing = undeclaredSince(kind, olds, declared);
  if (kind.departures === undefined) {
    const leaving = leavingForKind(kind, departures, settings, missing);
    return { asked: changeFromInputs(kind, settings, news, olds, leaving), departures };
  }
  const begun = withoutHosts(begunRetirements(olds), { ...declared, ...missing });
  const all = changeFromInputs(kind, settings, news, olds, { ...begun, ...missing });
  const asks = kind.list in olds ? [] : (["undeclared"] as const);
  const { world, change } = await session.look(all, new Set(Object.keys(begun)), asks);
  const judged = kind.departures(world, change, olds);
  return {
    asked: changeFromInputs(kind, settings, news, olds, judged.leaves),
    departures: { ...judged, open: judged.isOpen ? withoutHosts(begun, judged.over) : {} },
  };
}

/** @param missing hosts that only the resource's old list has: its part of their retirement is not done */
function leavingForKind(
  kind: ResourceKind,
  departures: Departures | undefined,
  settings: Settings,
  missing: HostAddresses,
): HostAddresses {
  if (departures === undefined) return missing;
  const { leaves, named, over } = departures;
  const foothold = removalPlansFor(settings).find(({ type }) => type === kind.type)?.foothold;
  // a host that the cluster no longer knows is only taken out of files: its backup and report were done
  const isMeant = (name: string): boolean =>
    foothold === undefined
      ? kind.always !== true || name in missing || !(name in named)
      : name in leaves && (named[name]?.includes(foothold) ?? true);
  const all = Object.entries(withoutHosts({ ...missing, ...leaves }, over));
  return Object.fromEntries(all.filter(([name]) => isMeant(name)));
}

/** The hosts that leave in an update: those of the shown plan. A backup or report that failed is made up for. */
export function plannedLeaving(
  kind: ResourceKind,
  { departures = noDepartures }: LearntFacts,
  news: Inputs,
  olds: Outputs,
): HostAddresses {
  const missing = undeclaredSince(kind, olds, addressesOfInput(news[kind.list]));
  if (!("leaving" in news)) return missing;
  return { ...(kind.always === true ? withoutHosts(missing, departures.over) : {}), ...textMapIn(news["leaving"]) };
}

/** What the next run has to know of those who leave, and of those who have left. */
export function rememberedLeaving(
  kind: ResourceKind,
  { departures }: LearntFacts,
  { leaves, retired = {} }: Change,
): Inputs {
  const leaving = addressesOf(leaves);
  if (Object.keys(retired).length === 0) return {};
  const begun = { ...departures?.open, ...leaving };
  return { retired, leaving, ...(kind.departures === undefined ? {} : { begun }) };
}
