/** Which of a host's addresses is the one that the cluster knows it by. */
import type { ClusterFacts } from "../../providers/cluster/api/facts.ts";
import { addressMatcher, commonPrefixLength, isIpLiteral } from "../../providers/formats/addresses.ts";

export interface AskedHost {
  /** `openshift_ip`. */
  readonly own: string | undefined;
  /** The address that SSH uses. */
  readonly ssh: string;
  /** All of its addresses; none where it could not be asked. */
  readonly addresses: readonly string[];
}

/**
 * That in the kubernetes service, else `openshift_ip`, else its Node's, else the one nearest to the masters'.
 * @param near the first master's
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
  // further addresses, such as a bridge's, may be the same on all Nodes
  const matching = ofNodes.filter((all) => all.some(isOfHost));
  const ofNode = (matching.length === 1 ? matching[0] : matching.find(([first = ""]) => isOfHost(first))) ?? [];
  const isOfEither = addressMatcher({ name: ssh, addresses: [...addresses, ...ofNode] });
  const served = cluster?.endpoints.addresses.find(isOfEither);
  if (served !== undefined) return { address: served };
  if (isIpLiteral(own) && (ofNode.length === 0 || isOfEither(own))) return { address: own };
  const candidates = [...new Set(ofNode.length > 0 ? ofNode : [ssh, ...addresses].filter(isIpLiteral))];
  // within the masters' network the first wins: a later one may be an address that moves between hosts
  const nearness = (address: string): number => Math.min(commonPrefixLength(address, near ?? "") ?? 0, 24);
  const [address = ssh, ...others] = candidates.toSorted((a, b) => nearness(b) - nearness(a));
  return others.length === 0 || nearness(address) === 24
    ? { address }
    : { address, guess: `a guess: it also has ${others.join(", ")}` };
}
