import type { HostIdentity } from "../addresses.ts";
import { maskLine } from "../text/mask.ts";
import { Refusal } from "../text/refusal.ts";
import type { ConfigLine } from "./lines.ts";
import { mentionedServers, staleServerIds, testedServerIds } from "./mentions.ts";
import { type ServerLine, bySection, lineLocation, lineRefusal, relativeLocation } from "./servers.ts";

/** Refuses if another line refers to a leaving server by name or id. haproxy would fail or change its behavior. */
export function refuseReferences(
  lines: readonly ConfigLine[],
  servers: readonly ServerLine[],
  leaving: readonly ServerLine[],
  host: HostIdentity,
): void {
  if (leaving.length === 0) return;
  const removed = new Set(leaving.map(({ line }) => line));
  const staying = lines.filter((line) => !removed.has(line));
  const mentions = firstMentions(staying);
  const unbalancedLines = staying.filter((line) => line.hasOpenQuote);
  for (const server of leaving) {
    const { section, name } = server;
    const referrer =
      mentions.get(`${section.name}/${name}`) ??
      mentions.get(`?/${name}`) ??
      unbalancedLines.find((line) => line.body.includes(line.section === section ? name : `${section.name}/${name}`));
    if (!referrer) continue;
    const target = `${name} of ${section.title} (${host.name}, ${relativeLocation(referrer, server.line)})`;
    const text = `refers to ${target}: "${maskLine(referrer.body.trim())}"; change that line first`;
    throw lineRefusal("server-referred-to", referrer, text);
  }
  refuseShiftedIds(staying, servers, leaving, host);
}

function firstMentions(lines: readonly ConfigLine[]): Map<string, ConfigLine> {
  const mentions = new Map<string, ConfigLine>();
  for (const line of lines) {
    for (const name of mentionedServers(line)) if (!mentions.has(name)) mentions.set(name, line);
  }
  return mentions;
}

/** Refuses if a rule such as `srv_id 3` would match another server, because removing a server renumbers later ones. */
function refuseShiftedIds(
  staying: readonly ConfigLine[],
  servers: readonly ServerLine[],
  leaving: readonly ServerLine[],
  host: HostIdentity,
): void {
  const idRules = staying
    .map((line) => ({ line, tested: testedServerIds(line) }))
    .filter(({ tested }) => tested.length > 0);
  if (idRules.length === 0) return;
  const removed = new Set(leaving);
  const sectionServers = bySection(servers);
  for (const [key, [first]] of bySection(leaving)) {
    if (!first) continue;
    const staleIds = staleServerIds(sectionServers.get(key) ?? [], removed);
    const referrer = idRules.find(
      ({ line, tested }) =>
        (line.section === first.section || /^(?:frontend|defaults)$/.test(line.section.kind)) &&
        tested.some((number) => (number === undefined ? staleIds.size > 0 : staleIds.has(number))),
    );
    if (!referrer) continue;
    throw new Refusal(
      "server-numbered",
      `${lineLocation(referrer.line)} asks for a server by its number, which ${first.section.title} counts anew without ` +
        `${first.name} (${host.name}, ${relativeLocation(referrer.line, first.line)}): "${maskLine(referrer.line.body.trim())}"; change that line first`,
      { about: lineLocation(referrer.line) },
    );
  }
}
