/** Remembers the egress settings of a retired master, and decides which of them a return puts back. */
import type { EgressFacts, HostEgress } from "../cluster/api/egress.ts";
import { type Ledger, operationsOn, withOperations } from "../engine/ledger/ledger.ts";
import { leavesAs } from "../engine/model/change-hosts.ts";
import { nodeNameOf } from "../engine/model/identity.ts";
import type { Change, World } from "../engine/model/world.ts";
import { mapValues } from "../formats/collections.ts";
import { ifKnown } from "../formats/facts.ts";
import { escapeControls } from "../formats/text/quote.ts";

/** An empty HostSubnet overwrites nothing: it may be a new one, which an unfinished return has not restored yet. */
export function withRememberedEgress(ledger: Ledger, world: World, change: Change): Ledger {
  const subnets = ifKnown(world.egress)?.subnets ?? [];
  const operations = mapValues(operationsOn(ledger, "master"), (operation, name) => {
    const { egressIPs = [], egressCIDRs = [] } = subnets.find((own) => own.name === nodeNameOf(name, change)) ?? {};
    const isRetiring = operation.direction === "out" && leavesAs(name, change, "node");
    return isRetiring && egressIPs.length + egressCIDRs.length > 0
      ? { ...operation, egress: { egressIPs, egressCIDRs } }
      : operation;
  });
  return withOperations(ledger, "master", operations);
}

export interface EgressRestore {
  /** The new fields of the Node's HostSubnet; undefined if nothing has to change. */
  readonly patch: Partial<HostEgress> | undefined;
  /** The IPs that are not put back, each with the Node that has it now. */
  readonly taken: readonly { readonly ip: string; readonly node: string }[];
}

/**
 * The SDN assigns the IPs of a Node with `egressCIDRs` itself, so only the CIDRs of such a Node are put back. An IP
 * that two Nodes host is dropped by both.
 */
export function planEgressRestore(node: string, remembered: HostEgress, { subnets }: EgressFacts): EgressRestore {
  const { egressIPs = [], egressCIDRs = [] } = subnets.find(({ name }) => name === node) ?? {};
  // without any HostSubnet, the cluster no longer uses the SDN
  if (subnets.length === 0 || egressCIDRs.length > 0) return { patch: undefined, taken: [] };
  if (remembered.egressCIDRs.length > 0)
    return { patch: egressIPs.length > 0 ? undefined : { egressCIDRs: remembered.egressCIDRs }, taken: [] };
  const taken = remembered.egressIPs.flatMap((ip) => {
    const other = subnets.find((subnet) => subnet.name !== node && [subnet.hostIP, ...subnet.egressIPs].includes(ip));
    return other === undefined ? [] : [{ ip, node: other.name }];
  });
  const free = remembered.egressIPs.filter((ip) => !egressIPs.includes(ip) && !taken.some((used) => used.ip === ip));
  return { patch: free.length === 0 ? undefined : { egressIPs: [...egressIPs, ...free] }, taken };
}

export const formatTakenIp = ({ ip, node }: EgressRestore["taken"][number]): string =>
  escapeControls(`the egress IP ${ip} is not put back, because ${node} has it now`);
