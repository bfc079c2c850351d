/** Which hosts leave in a run: Preflight decides it from the facts, and all other resources follow. */
import { removalPlansFor } from "../chain.ts";
import type { LearntFacts } from "../change/learnt.ts";
import {
  type MemberChanges,
  joinCandidates,
  membersInInputs,
  withMembers,
  withMissedMembers,
} from "../change/member-inputs.ts";
import { type NodeInputs, nodesInInputs, withNodes } from "../change/nodes.ts";
import { withReturns } from "../change/returns.ts";
import type { Change } from "../change/world.ts";
import { filterKeys, sortedKeysJson } from "../collections.ts";
import type { HostAddresses } from "../openshift/host/facts.ts";
import { withRole } from "../openshift/host/roles.ts";
import { type Departures, noDepartures } from "../preflight/list-of-masters/departures.ts";
import { returnCandidates } from "../preflight/list-of-masters/who-returns.ts";
import type { NodeDepartures } from "../preflight/nodes/departures.ts";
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
    const members = membersForKind(kind, departures?.members, settings, olds);
    const inputs = withReturns(withMembers(news, members), { returning: departures?.returns?.returning ?? {} });
    const whole = withNodes(inputs, nodesForKind(kind, departures?.nodes, olds));
    return { asked: changeFromInputs(kind, settings, whole, olds, leaving), departures };
  }
  const { out, begun: begunMembers } = membersInInputs(olds);
  const joins = joinCandidates({ masters: addressesOfInput(olds[kind.list]), out, begun: begunMembers }, settings);
  const begun = withoutHosts(begunRetirements(olds), { ...declared, ...missing });
  const candidates = withReturns(withMembers(news, { out, joins }), { returning: returnCandidates(olds, settings) });
  const all = changeFromInputs(kind, settings, candidates, olds, { ...begun, ...missing });
  const asks = kind.list in olds ? (all.returns ? (["forReturn"] as const) : []) : (["undeclared"] as const);
  const { world, change } = await session.look(all, new Set(Object.keys(begun)), asks);
  const judged = kind.departures(world, change, olds);
  const inputs = withReturns(withMembers(news, judged.members ?? {}), { returning: judged.returns?.returning ?? {} });
  const whole = withNodes(inputs, nodesForKind(kind, judged.nodes, olds));
  return {
    asked: changeFromInputs(kind, settings, whole, olds, judged.leaves),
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

/** @param judged undefined where Preflight was left out of the run */
function membersForKind(
  kind: ResourceKind,
  judged: MemberChanges | undefined,
  settings: Settings,
  olds: Inputs,
): Partial<MemberChanges> {
  const { out } = membersInInputs(olds);
  if (judged === undefined) return { out };
  return kind.list in olds
    ? withMissedMembers(judged, { masters: addressesOfInput(olds[kind.list]), out }, settings)
    : judged;
}

/** A node leaves while it has its Node. After that each resource does its part once, and never again. */
function nodesForKind(kind: ResourceKind, judged: NodeDepartures | undefined, olds: Inputs): Partial<NodeInputs> {
  const done = nodesInInputs(olds).nodesOut;
  if (judged === undefined) return { nodesOut: done };
  const isMissed = (name: string): boolean =>
    kind.retiresNodes === "until done" &&
    kind.list in olds &&
    sortedKeysJson(done[name]) !== sortedKeysJson(judged.out[name]);
  const leavingNodes = Object.keys(judged.out).filter((name) => judged.present.includes(name) || isMissed(name));
  return { nodesOut: judged.out, leavingNodes };
}

/** The change of an update: that of the shown plan. A backup or report that failed is made up for. */
export function plannedChange(
  kind: ResourceKind,
  { settings, learnt }: Pick<Session, "settings" | "learnt">,
  news: Inputs,
  olds: Outputs,
): Change {
  const shown = membersInInputs(news);
  const members = kind.always === true ? membersForKind(kind, shown, settings, olds) : shown;
  return changeFromInputs(kind, settings, withMembers(news, members), olds, plannedLeaving(kind, learnt, news, olds));
}

/** The masters that leave in an update. */
function plannedLeaving(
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
  { leaves, retired = {}, membersOut = {}, joins = [], adopts = [], nodesOut = {}, leavingNodes = {} }: Change,
): Inputs {
  const leaving = withRole(leaves, "master");
  const isJudge = kind.departures !== undefined;
  const members = {
    out: membersOut,
    leaves: filterKeys(leaves, (name) => !(name in leaving)),
    joins,
    begun: (isJudge ? departures?.members?.begun : undefined) ?? [],
    adopts,
    begunAdoptions: (isJudge ? departures?.members?.begunAdoptions : undefined) ?? [],
  };
  const begun = { ...departures?.open, ...leaving };
  const inputs = Object.keys(retired).length === 0 ? {} : { retired, leaving, ...(isJudge && { begun }) };
  const nodes = {
    knownNodes: (isJudge ? departures?.nodes?.known : undefined) ?? {},
    nodesOut,
    leavingNodes: Object.keys(leavingNodes),
  };
  const returns = { ...departures?.returns, ...(!isJudge && { begunReturns: {} }) };
  return withNodes(withReturns(withMembers(inputs, members), returns), nodes);
}
