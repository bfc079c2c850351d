/** Which load balancers may be changed at the same time. */
import type { Settings } from "../../formats/settings.ts";

/**
 * The first one goes alone: it proves the change before any other meets it. The haproxies behind it go together, but
 * for one that is restarted, which is away meanwhile. An administrator's own commands never run beside each other.
 * @returns their names, turn by turn
 */
export function balancerTurns(names: readonly string[], { loadBalancers }: Settings): string[][] {
  const isSociable = (name: string | undefined): boolean => {
    const entry = loadBalancers[name ?? ""];
    return entry?.kind === "haproxy" && !entry.restart;
  };
  const turns: string[][] = [];
  for (const name of names) {
    const last = turns.length > 1 ? turns.at(-1) : undefined;
    if (last !== undefined && isSociable(name) && isSociable(last[0])) last.push(name);
    else turns.push([name]);
  }
  return turns;
}
