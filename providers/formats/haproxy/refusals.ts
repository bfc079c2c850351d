import type { HostIdentity } from "../addresses.ts";
import type { RefusalCode } from "../text/refusal-codes.ts";
import { Refusal } from "../text/refusal.ts";
import { type ServerLine, bySection, lineLocation, lineRefusal, optionsOf, sectionKey } from "./servers.ts";

/**
 * The lines can be edited one by one: none is conditional or continued.
 * @throws Refusal naming the first that is not.
 */
export function refuseUneditable(servers: readonly ServerLine[], host: HostIdentity): void {
  for (const { line } of servers) {
    const refusal = (code: RefusalCode, why: string): Refusal => lineRefusal(code, line, `names ${host.name} ${why}`);
    if (line.conditional) throw refusal("line-conditional", "between .if and .endif; edit that block by hand");
    if (line.body.trimEnd().endsWith("\\"))
      throw refusal("line-continued", "and ends with a backslash, which haproxy does not join; mend it first");
  }
}

/** The risk's name for a pool that is left with one server, or none. */
export const loneServerRisk = (pool: string): string => `lone-server:${pool}`;

/**
 * No section loses its last server that takes traffic. A disabled, backup or weight-0 server does not count, nor does
 * a `server-template`, whose servers only DNS knows.
 * @param dispensable titles of the sections that `lone-server` may give up; default: all that only this host serves
 * @throws Refusal naming the section, the first leaving line and what would be left.
 */
export function refuseEmptied(
  servers: readonly ServerLine[],
  leaving: readonly ServerLine[],
  host: HostIdentity,
  accepted: readonly string[],
  dispensable?: readonly string[],
): void {
  for (const { section, line, staying } of remainingServers(servers, leaving)) {
    if (staying.some((server) => takesTraffic(server) && !optionsOf(server).includes("backup"))) continue;
    const isDispensable = dispensable?.includes(section.title) ?? staying.length === 0;
    const risks = isDispensable ? [loneServerRisk(section.name)] : [];
    if (risks.some((risk) => accepted.includes(risk))) continue;
    const rest = staying.map((server) => `${server.name} (${server.disabled ? "disabled" : "backup or weight 0"})`);
    throw new Refusal(
      "pool-emptied",
      `${lineLocation(line)} is ${host.name}, and without it ${section.title} would have no server that takes traffic` +
        `${rest.length > 0 ? `, only ${rest.join(", ")}` : ""}; add or enable another server there first` +
        risks.map((risk) => `, or acknowledge \`${risk}\` if nobody needs it any more`).join(""),
      { about: lineLocation(line), risks },
    );
  }
}

/**
 * Disabling the lines leaves each section an enabled server (a backup one counts: it takes over).
 * @throws Refusal naming the section and the line.
 */
export function refuseAllDisabled(
  servers: readonly ServerLine[],
  leaving: readonly ServerLine[],
  host: HostIdentity,
): void {
  for (const { section, line, staying } of remainingServers(servers, leaving)) {
    if (staying.some(takesTraffic)) continue;
    const text = `is ${host.name}, the last enabled server of ${section.title}; enable another master there first`;
    throw lineRefusal("pool-disabled", line, text);
  }
}

/** Each section's first leaving server, with those of its section that stay. */
function remainingServers(
  servers: readonly ServerLine[],
  leaving: readonly ServerLine[],
): (ServerLine & { readonly staying: readonly ServerLine[] })[] {
  const going = new Set(leaving);
  const staying = bySection(servers.filter((server) => !going.has(server)));
  const firsts = [...bySection(leaving).values()].flatMap((group) => group.slice(0, 1));
  return firsts.map((first) => ({ ...first, staying: staying.get(sectionKey(first.section)) ?? [] }));
}

const takesTraffic = (server: ServerLine): boolean => !server.disabled && !isWeightless(server);

/** `weight 0`: it takes no new traffic. */
export function isWeightless(server: ServerLine): boolean {
  const options = optionsOf(server);
  const weight = options.indexOf("weight");
  return weight >= 0 && options[weight + 1] === "0";
}
