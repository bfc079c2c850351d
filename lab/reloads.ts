/** haproxy 1.5 closes its listening sockets when it reloads, which refuses or resets the connections of that moment. */
import { everyHost } from "./cluster.ts";
import { runInHost } from "./hosts.ts";
import { suppliedPrograms } from "./programs.ts";
import { labKindOf, savedOptions } from "./stack.ts";

/** The time from systemd's signal until the old process has closed its sockets, on a busy machine. */
const reloadMs = 2000;

async function reloadTimesOn(address: string): Promise<number[]> {
  const host = Object.keys(everyHost).find((name) => everyHost[name] === address) ?? "";
  const journal = await runInHost(host, "journalctl -q -u haproxy -o short-unix --no-pager");
  return [...journal.matchAll(/^([\d.]+) .* Reloading /gm)].map(([, seconds]) => Number(seconds) * 1000);
}

/** Leaves out the lines of `LoadResult.failed` that are a dropped connection during a reload of that load balancer. */
export async function withoutOldHaproxyReloads(failures: readonly string[]): Promise<readonly string[]> {
  if (!suppliedPrograms(labKindOf(savedOptions()).programs).includes("haproxy-systemd-wrapper")) return failures;
  const reloads = new Map<string, number[]>();
  const others: string[] = [];
  for (const failure of failures) {
    const [, time = "", address] =
      /^(\S+) \S+ → ([\d.]+).*(?:ECONNREFUSED|ECONNRESET|before secure TLS)/.exec(failure) ?? [];
    if (address !== undefined && !reloads.has(address)) reloads.set(address, await reloadTimesOn(address));
    const failedAt = Date.parse(time);
    if (!reloads.get(address ?? "")?.some((at) => failedAt >= at && failedAt <= at + reloadMs)) others.push(failure);
  }
  return others;
}
