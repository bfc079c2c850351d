/** Of the nodes, a state of an earlier release has only the addresses, and only in this resource. */
import { canonicalAddress } from "../openshift/host/addresses.ts";
import type { HostAddresses } from "../openshift/host/facts.ts";
import { declaredHosts, type Settings } from "../settings.ts";
import { firstOfList } from "../text/quote.ts";
import { Refusal } from "../text/refusal.ts";

/** A node is not retired before an `up` has learnt who it is. @param listed the nodes of that state */
export function refuseUnlearntNodes(listed: HostAddresses, settings: Settings): Refusal[] {
  const declared = Object.entries(declaredHosts(settings)).flatMap(([name, { address }]) => [name, address]);
  const words = new Set(declared.map(canonicalAddress));
  const missing = Object.entries(listed).flatMap(([name, address]) =>
    [name, address].some((word) => words.has(canonicalAddress(word))) ? [] : [name],
  );
  if (!settings.retireNodes || missing.length === 0) return [];
  const text = `${firstOfList(missing, 5)} cannot be retired yet, since this state does not know which Node and machine that is: put the line back and run \`pulumi up\`, which learns it; then delete the line again`;
  return [new Refusal("node-unlearnt", text)];
}
