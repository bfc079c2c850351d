/** Parses the `Name=value` lines that `systemctl show` prints for one unit. */
import { parse } from "ini";

/** Property name → value, in the order of the output. */
export type UnitProperties = ReadonlyMap<string, string>;

/** Values are kept exactly as printed, and other lines are ignored. If a property is repeated, the last value wins. */
export function parseUnitProperties(output: string): UnitProperties {
  // systemctl prints no sections, comments or escapes. Unquoted, ini would cut a value at `;` or `#` and unescape it.
  const lines = [...output.matchAll(/^(\w+)=(.*)$/gm)].map(
    ([, name = "", value]) => `${name}=${JSON.stringify(value)}`,
  );
  // ini converts true, false and null even in quotes.
  const properties: Record<string, string | boolean | null> = parse(lines.join("\n"));
  return new Map(Object.entries(properties).map(([name, value]) => [name, String(value)]));
}
