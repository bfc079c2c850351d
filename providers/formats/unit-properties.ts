/** Parses the `Name=value` lines that `systemctl show` prints for one unit. */
import { parse } from "ini";

export type UnitProperties = ReadonlyMap<string, string>;

/** Parses `systemctl show`. Values are kept exactly, other lines are ignored, and the last duplicate wins. */
export function parseUnitProperties(output: string): UnitProperties {
  // systemctl prints values literally. Quote them, or the ini parser would unescape them and cut them at `;` or `#`.
  const lines = [...output.matchAll(/^(\w+)=(.*)$/gm)].map(
    ([, name = "", value]) => `${name}=${JSON.stringify(value)}`,
  );
  // The ini parser converts true, false and null even when they are quoted, so they are turned back into strings.
  const properties: Record<string, string | boolean | null> = parse(lines.join("\n"));
  return new Map(Object.entries(properties).map(([name, value]) => [name, String(value)]));
}
