/** Takes back what a retirement cut out of a file, by the copy that it kept. */
import { applyPatch, structuredPatch } from "diff";
import { unlessRefused } from "../text/refusal.ts";

/**
 * The newest copy that has the hosts, byte for byte, if nothing else has changed since. Otherwise their lines are put
 * into the present text where those around them still fit; and where they do not, the text stays as it is.
 * @param copies the newest first
 * @param without the retirement's edit
 */
export function undoByCopy(present: string, copies: readonly string[], without: (text: string) => string): string {
  if (without(present) !== present) return present;
  for (const copy of copies) {
    const cut = unlessRefused(() => without(copy)) ?? copy;
    if (cut === copy) continue;
    if (cut === present) return copy;
    const patch = structuredPatch("", "", cut, copy, "", "", { context: 1 });
    const merged = applyPatch(present, patch);
    return merged !== false && unlessRefused(() => without(merged)) === present ? merged : present;
  }
  return present;
}
