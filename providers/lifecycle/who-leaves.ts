/** Who leaves by a run: the chain's first judges it on what the hosts show, and all others go by it. */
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

/** The change that a check asks for, and who leaves by it: the chain's first judges that, the others are told. */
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
  const found = kind.departures(world, change, olds);
  return {
    asked: changeFromInputs(kind, settings, news, olds, found.leaves),
    departures: { ...found, open: found.isOpen ? withoutHosts(begun, found.over) : {} },
  };
}

/** @param missing hosts of its own old list that are not declared any more: its part of their retirement is not done */
function leavingForKind(
  kind: ResourceKind,
  departures: Departures | undefined,
  settings: Settings,
  missing: HostAddresses,
): HostAddresses {
  if (departures === undefined) return missing;
  const { leaves, named, over } = departures;
  const foothold = removalPlansFor(settings).find(({ type }) => type === kind.type)?.foothold;
  // of one that the cluster knows no more, only text is taken out: its backup and its report were done
  const isMeant = (name: string): boolean =>
    foothold === undefined
      ? kind.always !== true || name in missing || !(name in named)
      : name in leaves && (named[name]?.includes(foothold) ?? true);
  const all = Object.entries(withoutHosts({ ...missing, ...leaves }, over));
  return Object.fromEntries(all.filter(([name]) => isMeant(name)));
}

/** Who leaves by an update: those of whom the plan was shown. What is done each time changes no file, and is made up for where it failed. */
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
