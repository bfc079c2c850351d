/** Refuses invalid edits to the list of masters: a changed address, or a retired master that cannot return. */
import { type Ledger, type Removal, removalsOn } from "../../engine/ledger/ledger.ts";
import { stayingHosts, stayingMasters } from "../../engine/model/change-hosts.ts";
import type { PreflightCheck } from "../../engine/model/check-result.ts";
import { nodeNameOf } from "../../engine/model/identity.ts";
import { matchingMembers, stayingEtcd } from "../../engine/model/members.ts";
import { formatRetirementDate } from "../../engine/model/returns.ts";
import type { Change, World } from "../../engine/model/world.ts";
import { type HostAddresses, isReachable } from "../../formats/facts.ts";
import { escapeControls } from "../../formats/text/quote.ts";
import { Refusal } from "../../formats/text/refusal.ts";
import { isNewMaster } from "../host-identities.ts";

export const checkListChange: PreflightCheck = (_world, change, previousMasters) => {
  if (previousMasters === undefined) return {};
  const movedMasters = stayingMasters(change).filter(
    (name) => name in previousMasters && previousMasters[name] !== stayingHosts(change)[name]?.address,
  );
  const refusals = movedMasters.map((name) => {
    const text = `the address of ${name} changes from ${previousMasters[name] ?? ""} to ${stayingHosts(change)[name]?.address ?? ""}: giving a master another address is not a change of the list; put the old address back`;
    return new Refusal("address-changed", text, { about: name });
  });
  return { refusals };
};

/** Refuses the return of a retired master whose address or role has changed. Any other error would follow from this. */
export function refuseInvalidReturn(
  world: World,
  change: Change,
  previousMasters: HostAddresses | undefined,
  storedState: Ledger,
): Refusal[] {
  return Object.entries(removalsOn(storedState, "master")).flatMap(([name, removal]) => {
    const { address, left } = removal;
    if (!isNewMaster(name, change, previousMasters)) return [];
    const hadMember = storedState.hosts[name]?.identity?.member !== undefined;
    if (!hasLeftCluster(name, world, change, hadMember)) return refuseReusedName(name, removal, change, storedState);
    const reason =
      stayingHosts(change)[name]?.address === address
        ? ", and is a Node that is no master now: take"
        : ` at ${address}, and comes back only there: correct the address; or take`;
    return new Refusal(
      "declared-again",
      `${name} was retired ${formatRetirementDate(left)}${reason} the line out, let openshift-ansible set the host up as a new master, and declare it then (docs/how-to/replace-a-master.md)`,
      { about: name },
    );
  });
}

/** Refuses to reuse a retired master's name for a different master that was installed at the same address. */
function refuseReusedName(
  name: string,
  { address, left, inherited }: Removal,
  change: Change,
  storedState: Ledger,
): Refusal[] {
  const [oldNode, newNode] = [storedState.hosts[name]?.names?.node ?? name, nodeNameOf(name, change)];
  // If the retirement was imported from an older state format, there is no stored Node name to compare with.
  if (inherited === true || newNode === oldNode || newNode === name || stayingHosts(change)[name]?.address !== address)
    return [];
  const newNodeText = escapeControls(newNode);
  const text = `${name} was retired ${formatRetirementDate(left)}, and its address now belongs to another master, the Node ${newNodeText}. Take that line out, and declare that master under its own name: \`${newNodeText}: { address: ${address} }\``;
  return [new Refusal("declared-again", text, { about: name })];
}

/** If the host had an etcd member, only its membership is checked, because a deleted Node may register again. */
export function hasLeftCluster(name: string, world: World, change: Change, hadMember: boolean): boolean {
  const etcdSource = stayingEtcd(world, change);
  if (etcdSource === undefined || matchingMembers(name, change, etcdSource.etcd.members).length > 0) return false;
  const { cluster } = world;
  return hadMember || (isReachable(cluster) && !cluster.nodes.some((node) => node.name === name));
}
