/** Determines which of a host's addresses the cluster uses for it. */
import type { ClusterFacts } from "../../providers/cluster/api/facts.ts";
import { addressMatcher, commonPrefixLength, isIpLiteral } from "../../providers/formats/addresses.ts";

export interface QueriedHost {
  /** The value of `openshift_ip` in the inventory. */
  readonly own: string | undefined;
  /** The address that SSH uses. */
  readonly ssh: string;
  /** All of the host's addresses. Empty if the host could not be queried. */
  readonly addresses: readonly string[];
}

/**
 * Prefers, in this order: the address in the `kubernetes` Service, `openshift_ip`, the Node's address, and the address
 * closest to the masters' network.
 * @param firstMasterIp the address against which closeness is measured
 */
export function clusterAddress(
  { own = "", ssh, addresses }: QueriedHost,
  cluster: Pick<ClusterFacts, "nodes" | "endpoints"> | undefined,
  firstMasterIp: string | undefined,
): { address: string; guess?: string } {
  const isHostAddress = addressMatcher({ name: ssh, addresses });
  const addressesByNode = (cluster?.nodes ?? []).map((node) =>
    [node.address ?? "", ...(node.addresses ?? [])].filter(isIpLiteral),
  );
  // Secondary addresses, such as that of a bridge, may be the same on all Nodes.
  const matching = addressesByNode.filter((all) => all.some(isHostAddress));
  const nodeAddresses =
    (matching.length === 1 ? matching[0] : matching.find(([first = ""]) => isHostAddress(first))) ?? [];
  const isHostOrNodeAddress = addressMatcher({ name: ssh, addresses: [...addresses, ...nodeAddresses] });
  const served = cluster?.endpoints.addresses.find(isHostOrNodeAddress);
  if (served !== undefined) return { address: served };
  if (isIpLiteral(own) && (nodeAddresses.length === 0 || isHostOrNodeAddress(own))) return { address: own };
  const candidates = [...new Set(nodeAddresses.length > 0 ? nodeAddresses : [ssh, ...addresses].filter(isIpLiteral))];
  // Within the masters' /24 network, the first address wins, because a later one may be a floating IP.
  const closeness = (address: string): number => Math.min(commonPrefixLength(address, firstMasterIp ?? "") ?? 0, 24);
  const [address = ssh, ...others] = candidates.toSorted((a, b) => closeness(b) - closeness(a));
  return others.length === 0 || closeness(address) === 24
    ? { address }
    : {
        address,
        guess: `The host's address in the stack configuration is a guess, because the host also has ${others.join(", ")}. Verify which address the cluster uses.`,
      };
}
