/** Decides which host must be first in `[masters]` and `[etcd]`. openshift-ansible expects the CA on that host. */
import type { CaName } from "../../cluster/archive/archived-ca.ts";
import { caDetails } from "../../cluster/master/ca-transfer.ts";
import { leavingHostNames, returningMasters } from "../../engine/model/change-hosts.ts";
import { identityOf } from "../../engine/model/identity.ts";
import { afterReturn } from "../../engine/model/returns.ts";
import type { Change, World } from "../../engine/model/world.ts";
import type { FirstOfGroup } from "../../formats/inventory/edit.ts";
import { type Holding, findCaHolders, hasSameCertificate, keeperAfter } from "../ca-holders.ts";
import { firstsWithout } from "./leaving.ts";

export const authorityHolders = (world: World, change: Change): FirstOfGroup[] =>
  (["openshift", "etcd"] as const satisfies readonly CaName[]).flatMap((name) => {
    const keeper = keeperAfter(world, change, name);
    return keeper === undefined ? [] : [{ group: caDetails[name].group, host: identityOf(keeper, change) }];
  });

export const holdersAfterRemoval = (world: World, change: Change): readonly FirstOfGroup[] =>
  firstsWithout(leavingHostNames(change), change, authorityHolders(world, change));

/**
 * Returns the hosts that must stay first in their groups when a master returns. The returning master may be first
 * again, unless its former CA has issued a certificate since, or a removal in the same run needs the CA holders first.
 */
export function holdersAfterReturn(world: World, change: Change): readonly FirstOfGroup[] {
  const ofRemoval = holdersAfterRemoval(world, change);
  if (ofRemoval.length > 0) return ofRemoval;
  return authorityHolders(world, change).filter(({ group }) => {
    const { holder, held } = findCaHolders(world, afterReturn(change), group === "etcd" ? "etcd" : "openshift");
    const isAsNew = ({ serial, certificate }: Holding): boolean =>
      serial === holder?.serial && hasSameCertificate(certificate, holder.certificate);
    return !held.some((holding) => holding.host in returningMasters(change) && isAsNew(holding));
  });
}
