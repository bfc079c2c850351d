/** Determines which of a host's addresses the cluster uses for it. */
import type { ClusterFacts } from "../../providers/cluster/api/facts.ts";
import { addressMatcher, commonPrefixLength, isIpLiteral } from "../../providers/formats/addresses.ts";

export interface AskedHost {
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
  { own = "", ssh, addresses }: AskedHost,
  cluster: Pick<ClusterFacts, "nodes" | "endpoints"> | undefined,
  near: string | undefined,
): { address: string; guess?: string } {
  const isOfHost = addressMatcher({ name: ssh, addresses });
  const ofNodes = (cluster?.nodes ?? []).map((node) =>
    [node.address ?? "", ...(node.addresses ?? [])].filter(isIpLiteral),
  );
  // Secondary addresses, such as that of a bridge, may be the same on all Nodes.
  const matching = ofNodes.filter((all) => all.some(isOfHost));
  const ofNode = (matching.length === 1 ? matching[0] : matching.find(([first = ""]) => isOfHost(first))) ?? [];
  const isOfEither = addressMatcher({ name: ssh, addresses: [...addresses, ...ofNode] });
  const served = cluster?.endpoints.addresses.find(isOfEither);
  if (served !== undefined) return { address: served };
  if (isIpLiteral(own) && (ofNode.length === 0 || isOfEither(own))) return { address: own };
  const candidates = [...new Set(ofNode.length > 0 ? ofNode : [ssh, ...addresses].filter(isIpLiteral))];
  // Within the masters' /24 network, the first address wins, because a later one may be a floating IP.
  const nearness = (address: string): number => Math.min(commonPrefixLength(address, near ?? "") ?? 0, 24);
  const [address = ssh, ...others] = candidates.toSorted((a, b) => nearness(b) - nearness(a));
  return others.length === 0 || nearness(address) === 24
    ? { address }
    : { address, guess: `a guess: it also has ${others.join(", ")}` };
}
