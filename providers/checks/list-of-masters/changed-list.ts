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
import { addMasterEntryAdvice, scaleUpAdvice, scaleUpAlternative } from "./advice.ts";

export const checkListChange: PreflightCheck = (_world, change, previousMasters) => {
  if (previousMasters === undefined) return {};
  const movedMasters = stayingMasters(change).filter(
    (name) => name in previousMasters && previousMasters[name] !== stayingHosts(change)[name]?.address,
  );
  const refusals = movedMasters.map((name) => {
    const [oldAddress = "", newAddress = ""] = [previousMasters[name], stayingHosts(change)[name]?.address];
    return new Refusal(
      "address-changed",
      {
        summary: `The address of ${name} was changed in the stack configuration.`,
        details: `It was ${oldAddress} at the last run, and is now ${newAddress}. This program cannot change the address of a master.`,
        fix: `Set the address back to ${oldAddress} in \`openshift-masters:masters\`.`,
      },
      { about: name, remedies: [{ do: "declare", host: name, list: "masters", address: oldAddress }] },
    );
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
    const retirementText = `${name} was retired ${formatRetirementDate(left)}`;
    const newAddress = stayingHosts(change)[name]?.address;
    const explanation =
      newAddress === address
        ? {
            summary: `${name} cannot be restored, because it is now an ordinary node.`,
            details: `${retirementText}. The cluster now has a Node for this host that is not a master.`,
            fix: scaleUpAdvice(name),
          }
        : {
            summary: `${name} cannot be restored at a different address.`,
            details: `${retirementText}. Its address was ${address} then, but its entry in \`openshift-masters:masters\` now has ${newAddress ?? "another address"}.`,
            fix: [`Set the address back to ${address}.`, scaleUpAlternative(name)],
          };
    const setBack = newAddress === address ? [] : [{ do: "declare", host: name, list: "masters", address } as const];
    return new Refusal("declared-again", explanation, { about: name, remedies: [...setBack, "delete-entry"] });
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
  const declare = { do: "declare", host: newNode, list: "masters", address } as const;
  const newNodeText = escapeControls(newNode);
  return [
    new Refusal(
      "declared-again",
      {
        summary: `The address of ${name} now belongs to a different master.`,
        details: `${name} was retired ${formatRetirementDate(left)}. The master at ${address} is now Node ${newNodeText}, and must be configured under its own name.`,
        fix: [`Delete the entry of ${name}.`, ...addMasterEntryAdvice(newNodeText, address)],
      },
      { about: name, remedies: [{ do: "delete-entry", hosts: [name], and: declare }] },
    ),
  ];
}

/** If the host had an etcd member, only its membership is checked, because a deleted Node may register again. */
export function hasLeftCluster(name: string, world: World, change: Change, hadMember: boolean): boolean {
  const etcdSource = stayingEtcd(world, change);
  if (etcdSource === undefined || matchingMembers(name, change, etcdSource.etcd.members).length > 0) return false;
  const { cluster } = world;
  return hadMember || (isReachable(cluster) && !cluster.nodes.some((node) => node.name === name));
}
