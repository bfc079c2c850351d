import type { HostIdentity } from "../addresses.ts";
import type { ConfigLine } from "./lines.ts";
import { mentionedServers, staleServerIds, testedServerIds } from "./mentions.ts";
import { type ServerLine, groupBySection, lineRefusal, quotedLine, relativeLocation } from "./servers.ts";

/** Refuses if another line refers to a leaving server by name or id. haproxy would fail or change its behavior. */
export function refuseReferences(
  lines: readonly ConfigLine[],
  servers: readonly ServerLine[],
  leavingServers: readonly ServerLine[],
  host: HostIdentity,
): void {
  if (leavingServers.length === 0) return;
  const removedSet = new Set(leavingServers.map(({ line }) => line));
  const stayingLines = lines.filter((line) => !removedSet.has(line));
  // Reversed, so that the first line that mentions a server wins.
  const mentions = new Map(
    stayingLines.toReversed().flatMap((line) => mentionedServers(line).map((name) => [name, line])),
  );
  const openQuoteLines = stayingLines.filter((line) => line.hasOpenQuote);
  for (const server of leavingServers) {
    const { section, name } = server;
    const referringLine =
      mentions.get(`${section.name}/${name}`) ??
      mentions.get(`?/${name}`) ??
      openQuoteLines.find((line) => line.body.includes(line.section === section ? name : `${section.name}/${name}`));
    if (!referringLine) continue;
    throw lineRefusal("server-referenced", referringLine, {
      summary: `Cannot remove ${host.name} from haproxy, because another line refers to its server.`,
      details: [
        `In \`${section.title}\`, ${host.name} is the server ${name} (${relativeLocation(referringLine, server.line)}). This line refers to that server:`,
        quotedLine(referringLine),
      ],
      fix: `Change or remove that line, so that it no longer refers to ${name}.`,
    });
  }
  refuseShiftedIds(stayingLines, servers, leavingServers, host);
}

/** Refuses if a rule such as `srv_id 3` would match another server, because removing a server renumbers later ones. */
function refuseShiftedIds(
  stayingLines: readonly ConfigLine[],
  servers: readonly ServerLine[],
  leavingServers: readonly ServerLine[],
  host: HostIdentity,
): void {
  const idRules = stayingLines
    .map((line) => ({ line, tested: testedServerIds(line) }))
    .filter(({ tested }) => tested.length > 0);
  if (idRules.length === 0) return;
  const removedSet = new Set(leavingServers);
  const sectionServers = groupBySection(servers);
  for (const [key, [firstServer]] of groupBySection(leavingServers)) {
    if (!firstServer) continue;
    const staleIds = staleServerIds(sectionServers.get(key) ?? [], removedSet);
    const referringLine = idRules.find(
      ({ line, tested }) =>
        (line.section === firstServer.section || /^(?:frontend|defaults)$/.test(line.section.kind)) &&
        tested.some((number) => (number === undefined ? staleIds.size > 0 : staleIds.has(number))),
    );
    if (!referringLine) continue;
    throw lineRefusal("server-numbered", referringLine.line, {
      summary: `Removing ${host.name} would break a haproxy rule that uses \`srv_id\`.`,
      details: [
        `haproxy renumbers the servers of \`${firstServer.section.title}\` when server ${firstServer.name} (${relativeLocation(referringLine.line, firstServer.line)}) is removed. This line would then match a different server, or none:`,
        quotedLine(referringLine.line),
      ],
      fix: "Change that line, so that it no longer selects servers by `srv_id`.",
    });
  }
}
