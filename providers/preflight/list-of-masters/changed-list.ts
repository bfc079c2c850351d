/** Refused changes of the list: a new address, and a retired master elsewhere. */
import type { PreflightCheck } from "../../change/judgement.ts";
import { membersFitting, stayingEtcd } from "../../change/members.ts";
import { retiredWhen } from "../../change/returns.ts";
import type { Change, World } from "../../change/world.ts";
import { type Ledger, removalsOn } from "../../ledger/ledger.ts";
import { stayingHosts, stayingMasters } from "../../openshift/host/change-hosts.ts";
import { type HostAddresses, isReachable } from "../../openshift/host/facts.ts";
import { Refusal } from "../../text/refusal.ts";
import { isNewMaster } from "../host-identities.ts";

export const checkListChange: PreflightCheck = (_world, change, before) => {
  if (before === undefined) return {};
  const moved = stayingMasters(change).filter(
    (name) => name in before && before[name] !== stayingHosts(change)[name]?.address,
  );
  const refusals = moved.map(
    (name) =>
      new Refusal(
        "address-changed",
        `the address of ${name} changes from ${before[name] ?? ""} to ${stayingHosts(change)[name]?.address ?? ""}: giving a master another address is not a change of the list; put the old address back`,
        { about: name },
      ),
  );
  return { refusals };
};

/** A retired master comes back only at its own address, as it was left. Any other refusal would only follow from this one. */
export function refuseDeclaredAgain(
  world: World,
  change: Change,
  before: HostAddresses | undefined,
  stored: Ledger,
): Refusal[] {
  return Object.entries(removalsOn(stored, "master")).flatMap(([name, { address, left }]) => {
    const hadMember = stored.hosts[name]?.identity?.member !== undefined;
    if (!isNewMaster(name, change, before) || !hasLeftCluster(name, world, change, hadMember)) return [];
    const why =
      stayingHosts(change)[name]?.address === address
        ? ", and is a Node that is no master now: take"
        : ` at ${address}, and comes back only there: correct the address; or take`;
    return new Refusal(
      "declared-again",
      `${name} was retired ${retiredWhen(left)}${why} the line out, let openshift-ansible set the host up as a new master, and declare it then (docs/replace.md)`,
      { about: name },
    );
  });
}

/** Judged by the etcd member if the host had one, since a Node may register itself again. */
export function hasLeftCluster(name: string, world: World, change: Change, hadMember: boolean): boolean {
  const view = stayingEtcd(world, change);
  if (view === undefined || membersFitting(name, change, view.etcd.members).length > 0) return false;
  const { cluster } = world;
  return hadMember || (isReachable(cluster) && !cluster.nodes.some((node) => node.name === name));
}
