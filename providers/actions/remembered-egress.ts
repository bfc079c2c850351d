/** Records the egress settings of a retired master, and decides which of them to restore when it returns. */
import type { EgressFacts, HostEgress } from "../cluster/api/egress.ts";
import { type Ledger, operationsOn, withOperations } from "../engine/ledger/ledger.ts";
import { leavesAs } from "../engine/model/change-hosts.ts";
import { nodeNameOf } from "../engine/model/identity.ts";
import type { Change, World } from "../engine/model/world.ts";
import { mapValues } from "../formats/collections.ts";
import { ifKnown } from "../formats/facts.ts";
import { escapeControls } from "../formats/text/quote.ts";

/** Saves retiring masters' egress settings in the state. Empty settings are skipped: the HostSubnet may be recreated. */
export function withSavedEgress(ledger: Ledger, world: World, change: Change): Ledger {
  const subnets = ifKnown(world.egress)?.subnets ?? [];
  const operations = mapValues(operationsOn(ledger, "master"), (operation, name) => {
    const { egressIPs = [], egressCIDRs = [] } = subnets.find((entry) => entry.name === nodeNameOf(name, change)) ?? {};
    const isRetiring = operation.kind === "retirement" && leavesAs(name, change, "node");
    return isRetiring && egressIPs.length + egressCIDRs.length > 0
      ? { ...operation, egress: { egressIPs, egressCIDRs } }
      : operation;
  });
  return withOperations(ledger, "master", operations);
}

export interface EgressRestore {
  /** The new fields of the Node's HostSubnet. Undefined if nothing has to change. */
  readonly patch: Partial<HostEgress> | undefined;
  /** The egress IPs that are not restored, each with the Node that has it now. */
  readonly taken: readonly { readonly ip: string; readonly node: string }[];
}

/**
 * Plans to restore a returning Node's egress settings. With `egressCIDRs`, the SDN assigns the IPs, so only the CIDRs
 * are restored. An IP that another Node has taken is skipped, because the SDN would drop it from both Nodes.
 */
export function planEgressRestore(node: string, savedEgress: HostEgress, { subnets }: EgressFacts): EgressRestore {
  const { egressIPs = [], egressCIDRs = [] } = subnets.find(({ name }) => name === node) ?? {};
  // If there are no HostSubnets at all, the cluster no longer uses OpenShift SDN.
  if (subnets.length === 0 || egressCIDRs.length > 0) return { patch: undefined, taken: [] };
  if (savedEgress.egressCIDRs.length > 0)
    return { patch: egressIPs.length > 0 ? undefined : { egressCIDRs: savedEgress.egressCIDRs }, taken: [] };
  const taken = savedEgress.egressIPs.flatMap((ip) => {
    const ownerSubnet = subnets.find(
      (subnet) => subnet.name !== node && [subnet.hostIP, ...subnet.egressIPs].includes(ip),
    );
    return ownerSubnet === undefined ? [] : [{ ip, node: ownerSubnet.name }];
  });
  const freeIps = savedEgress.egressIPs.filter(
    (ip) => !egressIPs.includes(ip) && !taken.some((used) => used.ip === ip),
  );
  return { patch: freeIps.length === 0 ? undefined : { egressIPs: [...egressIPs, ...freeIps] }, taken };
}

export const formatTakenIp = ({ ip, node }: EgressRestore["taken"][number]): string =>
  escapeControls(
    `this master does not get its former egress IP ${ip} back, because the node ${node} now uses that IP. No action is needed`,
  );
