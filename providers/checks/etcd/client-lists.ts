/** Checks the lists of etcd members that no run edits: those of the service catalog and of Calico. */
import type { EtcdList, ObjectMention } from "../../cluster/leftovers/cluster.ts";
import { describeObject, objectAdvice } from "../../cluster/leftovers/object-advice.ts";
import { hasOperation, leavingAs, stayingAs } from "../../engine/model/change-hosts.ts";
import { type PreflightCheck, type PreflightResult, mergeCheckResults } from "../../engine/model/check-result.ts";
import { identityOf } from "../../engine/model/identity.ts";
import { clientUrlToAdd, incomingMembers } from "../../engine/model/joining.ts";
import { hasMember } from "../../engine/model/members.ts";
import { noHostLeaves } from "../../engine/model/planner.ts";
import { asRejoining } from "../../engine/model/returns.ts";
import type { Change, World } from "../../engine/model/world.ts";
import { isAddressOf } from "../../formats/addresses.ts";
import { hostOfUrl } from "../../formats/etcd/conf.ts";
import { ifReachable } from "../../formats/facts.ts";
import { escapeAsOneLine, truncatedList } from "../../formats/text/quote.ts";
import { Refusal, undefinedIfRefused } from "../../formats/text/refusal.ts";
import { unsearchedPlaces } from "../leftovers/format.ts";

const etcdListsOf = ({ leftovers }: World): readonly EtcdList[] => ifReachable(leftovers?.cluster)?.etcdLists ?? [];

/** Returns the members that run once the change is done. A member that is acknowledged as down is not one of them. */
const liveMembers = (change: Change): string[] => [
  ...new Set([...Object.keys(stayingAs(change, "etcd")), ...incomingMembers(change)]),
];

export const urlsToAdd = (urls: readonly string[], names: readonly string[], world: World, change: Change): string[] =>
  names.flatMap((name) => undefinedIfRefused(() => clientUrlToAdd(urls, name, world, change)) ?? []);

/** Says how to fix an object that refers to a leaving host. If it lists etcd members, names the URLs that it lacks. */
export function adviceForMention(mention: ObjectMention, world: World, change: Change): string {
  const list = etcdListsOf(world).find(({ name, key }) => name === mention.name && key === mention.key);
  const urls = urlsToAdd(list?.urls ?? [], liveMembers(change), world, change).join(",");
  return objectAdvice(mention, urls === "" ? undefined : `replace the retired host's URL with ${urls} in`);
}

export const checkEtcdLists: PreflightCheck = (world, requested) => {
  const change = hasOperation(requested, "return") ? asRejoining(requested) : requested;
  // If a host leaves, `checkLeftovers` reports what could not be read.
  const gaps = noHostLeaves(change) && incomingMembers(change).length > 0 ? unsearchedPlaces(world) : [];
  const note = "Not checked: whether the service catalog and Calico list every etcd member. Could not search";
  const notes = gaps.length === 0 ? [] : [`${note} ${escapeAsOneLine(truncatedList(gaps, 2))}`];
  return mergeCheckResults([{ notes }, ...etcdListsOf(world).map((list) => checkList(list, world, change))]);
};

function checkList(list: EtcdList, world: World, change: Change): Partial<PreflightResult> {
  const isListed = (name: string) => list.urls.some((url) => isAddressOf(identityOf(name, change), hostOfUrl(url)));
  const [live, incoming, object] = [liveMembers(change), incomingMembers(change), describeObject(list)];
  const [leaving, remaining] = [Object.keys(leavingAs(change, "etcd")).filter(isListed), live.filter(isListed)];
  const risk = `etcd-list:${list.namespace}.${list.name}`;
  const isEmptied = remaining.length === 0 && leaving.some((name) => hasMember(name, world, change));
  if (isEmptied && !change.settings.acknowledge.includes(risk)) {
    // An incoming member may not run yet, so its URL is only suggested if there is no other.
    const established = live.filter((name) => !incoming.includes(name));
    const urls = urlsToAdd(list.urls, established.length > 0 ? established : live, world, change).join(",");
    const advice = objectAdvice(list, `add ${urls || "the URLs of the remaining members"} to`);
    const explanation = {
      summary: `${object} would list no running etcd member.`,
      details: `It lists ${list.urls.join(", ")}. This change removes ${leaving.join(", ")} from etcd, and does not edit that list. The pods that use it would lose access to their data.`,
      fix: [advice, `To continue anyway, acknowledge \`${risk}\`.`],
    };
    const options = { about: risk, risks: [risk], remedies: [{ do: "manual" }] } as const;
    return { refusals: [new Refusal("etcd-list-emptied", explanation, options)] };
  }
  const isShort = leaving.length > 0 && remaining.length < 2;
  const urls = urlsToAdd(list.urls, isShort ? live : incoming, world, change).join(",");
  if (urls === "") return {};
  const problem = isShort ? `list ${remaining.length === 0 ? "no" : "only one"} running` : "lack an";
  const advice = objectAdvice(list, `add ${urls} to`);
  return { left: [`After this change, ${object} will ${problem} etcd member. ${advice}`] };
}
