import type { HostIdentity } from "../addresses.ts";
import { Refusal } from "../text/refusal.ts";
import { type ServerLine, groupBySection, lineLocation, lineRefusal, optionsOf, sectionKey } from "./servers.ts";

/** Refuses if a server line cannot be edited safely, because it is inside `.if` or ends with a backslash. */
export function refuseUneditableLines(servers: readonly ServerLine[], host: HostIdentity): void {
  for (const { line } of servers) {
    if (line.isConditional)
      throw lineRefusal("line-conditional", line, {
        summary: `The haproxy server line of ${host.name} is in a conditional block.`,
        details: "Lines between `.if` and `.endif` are not edited automatically.",
        fix: "Move the server line out of the conditional block.",
      });
    if (line.body.trimEnd().endsWith("\\"))
      throw lineRefusal("line-continued", line, {
        summary: `The haproxy server line of ${host.name} ends with a backslash.`,
        details: "haproxy does not support continuation lines.",
        fix: "Write the server on a single line, without the backslash.",
      });
  }
}

/** Returns the risk name that a user must acknowledge to leave a haproxy pool with one server or none. */
export const loneServerRisk = (pool: string): string => `lone-server:${pool}`;

/**
 * Refuses if a section would lose its last active server. Disabled, backup, weight-0 and DNS template servers are
 * inactive. @param emptiablePools the sections that may be emptied; by default, those that only this host serves
 */
export function refuseEmptyPool(
  servers: readonly ServerLine[],
  leavingServers: readonly ServerLine[],
  host: HostIdentity,
  acceptedRisks: readonly string[],
  emptiablePools?: readonly string[],
): void {
  for (const { section, line, staying } of affectedSections(servers, leavingServers)) {
    if (staying.some((server) => takesTraffic(server) && !optionsOf(server).includes("backup"))) continue;
    const canBeEmptied = emptiablePools?.includes(section.title) ?? staying.length === 0;
    const risks = canBeEmptied ? [loneServerRisk(section.name)] : [];
    if (risks.some((risk) => acceptedRisks.includes(risk))) continue;
    const inactive = staying.map((server) => `${server.name} (${inactiveReason(server)})`);
    throw new Refusal(
      "pool-emptied",
      {
        summary: `${host.name} is the last active server of haproxy's \`${section.title}\`.`,
        details: [
          `This run would remove the host's server line from ${lineLocation(line)}. That backend would then have no active server to receive traffic.`,
          ...(inactive.length > 0 ? [`Not active in that backend: ${inactive.join(", ")}.`] : []),
        ],
        fix: [
          `Add or enable another server in \`${section.title}\`.`,
          ...risks.map((risk) => `If that backend is no longer needed, acknowledge \`${risk}\` instead.`),
        ],
      },
      { about: lineLocation(line), risks },
    );
  }
}

function inactiveReason(server: ServerLine): string {
  if (server.isDisabled) return "disabled";
  return hasZeroWeight(server) ? "weight 0" : "backup server";
}

/** Refuses if disabling the lines would leave a section with no enabled server. Backup servers count as enabled. */
export function refuseDisablingPool(
  servers: readonly ServerLine[],
  leavingServers: readonly ServerLine[],
  host: HostIdentity,
): void {
  for (const { section, line, staying } of affectedSections(servers, leavingServers)) {
    if (staying.some(takesTraffic)) continue;
    throw lineRefusal("pool-disabled", line, {
      summary: `${host.name} is the last enabled server of haproxy's \`${section.title}\`.`,
      details: `This run must disable the server of ${host.name}. That backend would then have no server to receive traffic.`,
      fix: `Enable another master in \`${section.title}\`.`,
    });
  }
}

/** Returns the first leaving server of each section, together with that section's remaining servers. */
function affectedSections(
  servers: readonly ServerLine[],
  leavingServers: readonly ServerLine[],
): (ServerLine & { readonly staying: readonly ServerLine[] })[] {
  const removedServers = new Set(leavingServers);
  const staying = groupBySection(servers.filter((server) => !removedServers.has(server)));
  const firstLeaving = [...groupBySection(leavingServers).values()].flatMap((group) => group.slice(0, 1));
  return firstLeaving.map((first) => ({ ...first, staying: staying.get(sectionKey(first.section)) ?? [] }));
}

const takesTraffic = (server: ServerLine): boolean => !server.isDisabled && !hasZeroWeight(server);

export function hasZeroWeight(server: ServerLine): boolean {
  const options = optionsOf(server);
  const weightIndex = options.indexOf("weight");
  return weightIndex >= 0 && options[weightIndex + 1] === "0";
}
