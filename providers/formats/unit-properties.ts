/** Parses the `Name=value` lines that `systemctl show` prints for one unit. */
import { parse } from "ini";

/** Maps property names to values, in the order of the output. */
export type UnitProperties = ReadonlyMap<string, string>;

/** Values are kept exactly as printed, and other lines are ignored. If a property is repeated, the last value wins. */
export function parseUnitProperties(output: string): UnitProperties {
  // The ini parser would unescape a value and cut it at `;` or `#`, so quote it. systemctl prints values literally.
  const lines = [...output.matchAll(/^(\w+)=(.*)$/gm)].map(
    ([, name = "", value]) => `${name}=${JSON.stringify(value)}`,
  );
  // The ini parser converts true, false and null even when they are quoted.
  const properties: Record<string, string | boolean | null> = parse(lines.join("\n"));
  return new Map(Object.entries(properties).map(([name, value]) => [name, String(value)]));
}
