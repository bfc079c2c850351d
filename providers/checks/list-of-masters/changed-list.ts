/** Refuses invalid edits to the list of masters: an address that is wrong, or a retired master that cannot return. */
import { bulletList } from "../../backup/restore/compare.ts";
import { type Ledger, type Retirement, isSparselyRecorded, removalsOn } from "../../engine/ledger/ledger.ts";
import { stayingHosts, stayingMasters } from "../../engine/model/change-hosts.ts";
import {
  type PreflightCheck,
  type PreflightResult,
  mergeCheckResults,
  trueUnlessRefused,
} from "../../engine/model/check-result.ts";
import { identityOf, nodeNameOf } from "../../engine/model/identity.ts";
import { matchingMembers, stayingEtcd } from "../../engine/model/members.ts";
import { formatRetirementDate } from "../../engine/model/returns.ts";
import { type Change, type Observation, type World, observedNode } from "../../engine/model/world.ts";
import { isAddressOf, stripSchemeAndPort } from "../../formats/addresses.ts";
import { filterKeys } from "../../formats/collections.ts";
import { type HostAddresses, isReachable } from "../../formats/facts.ts";
import { hostServerEntries, isApiLine } from "../../formats/haproxy/edit.ts";
import { escapeControls } from "../../formats/text/quote.ts";
import { Refusal } from "../../formats/text/refusal.ts";
import { listsEtcdHost } from "../etcd/members.ts";
import { isNewMaster } from "../host-identities.ts";
import { addMasterEntryAdvice, scaleUpAdvice, scaleUpAlternative } from "./advice.ts";

/** Accepts a master's new address once the cluster uses it. `checkChangedHosts` verifies that it is the same machine. */
export const checkListChange: PreflightCheck = (world, change, previousMasters) => {
  if (previousMasters === undefined) return {};
  const movedMasters = stayingMasters(change).filter(
    (name) => name in previousMasters && previousMasters[name] !== stayingHosts(change)[name]?.address,
  );
  const results = movedMasters.map((name): Partial<PreflightResult> => {
    const [oldAddress = "", newAddress = ""] = [previousMasters[name], stayingHosts(change)[name]?.address];
    const doubts = doubtsAboutMove(name, oldAddress, newAddress, { world, change });
    if (doubts.length === 0)
      return { notes: [`${name} has moved from ${oldAddress} to ${newAddress}. This run records the new address.`] };
    const explanation = {
      summary: `The address of ${name} was changed in the stack configuration.`,
      details: [
        `It was ${oldAddress} at the last run, and is now ${newAddress}. The cluster does not confirm that:`,
        ...bulletList(doubts),
      ],
      fix: [
        `Set the address back to ${oldAddress} in \`openshift-masters:masters\`.`,
        `If ${name} really has a new address, correct the places above instead. This program cannot change the address of a master, but only record it.`,
      ],
    };
    const remedies = [{ do: "declare", host: name, list: "masters", address: oldAddress }] as const;
    return { refusals: [new Refusal("address-changed", explanation, { about: name, remedies })] };
  });
  return mergeCheckResults(results);
};

/** No later run knows the old address, so etcd, the API servers and the pools must no longer use it. */
function doubtsAboutMove(
  name: string,
  oldAddress: string,
  newAddress: string,
  { world, change }: Observation,
): string[] {
  if (!isReachable(world.hosts[name])) return [`${name} cannot be reached at its new address`];
  const node = observedNode(name, world);
  if (!isAddressOf({ name: node?.address ?? "", addresses: node?.addresses ?? [] }, newAddress))
    return [`no Node of ${name} has the address ${newAddress}`];
  // The master may have both addresses, or another master may have the old one by now.
  if (stayingMasters(change).some((master) => isAddressOf(identityOf(master, change), oldAddress))) return [];
  const old = { ...identityOf(name, change), name: oldAddress, addresses: [oldAddress] };
  const peerUrls = (stayingEtcd(world, change)?.etcd.members ?? []).flatMap(({ peerURLs }) => peerURLs);
  const isInPool = (facts: World["balancers"][string]): boolean =>
    isReachable(facts) &&
    trueUnlessRefused(() => hostServerEntries(facts.config, old).some((entry) => isApiLine(entry, old)));
  return [
    ...(peerUrls.some((url) => isAddressOf(old, stripSchemeAndPort(url))) ? ["the peer URL of an etcd member"] : []),
    ...stayingMasters(change)
      .filter((master) => listsEtcdHost(world.hosts[master], old))
      .map((master) => `master-config.yaml on ${master}`),
    ...Object.keys(filterKeys(world.balancers, (_name, facts) => isInPool(facts))).map(
      (balancer) => `haproxy on ${balancer}`,
    ),
  ].map((place) => `${place} still has ${oldAddress}`);
}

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
function refuseReusedName(name: string, retirement: Retirement, change: Change, storedState: Ledger): Refusal[] {
  const { address, left } = retirement;
  const [oldNode, newNode] = [storedState.hosts[name]?.names?.node ?? name, nodeNameOf(name, change)];
  // If the retirement was imported from an older state format, there is no stored Node name to compare with.
  if (
    isSparselyRecorded(retirement) ||
    newNode === oldNode ||
    newNode === name ||
    stayingHosts(change)[name]?.address !== address
  )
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
  return hadMember || (isReachable(world.cluster) && observedNode(name, world) === undefined);
}
