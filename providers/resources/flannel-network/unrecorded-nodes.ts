/** Of the nodes, a state of an earlier release has only the addresses, and only in this resource. */
import { canonicalAddress } from "../../formats/addresses.ts";
import type { HostAddresses } from "../../formats/facts.ts";
import { type Settings, declaredHosts } from "../../formats/settings.ts";
import { firstOfList } from "../../formats/text/quote.ts";
import { Refusal } from "../../formats/text/refusal.ts";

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
