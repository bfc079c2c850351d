/** Where a lost server line goes back: among the lines of its section that are still there. */
import type { HostIdentity } from "../addresses.ts";
import { groupBy } from "../collections.ts";
import { alignLines } from "../text/align-lines.ts";
import { type TextLine, eolOf } from "../text/lines.ts";
import { maskLine } from "../text/mask.ts";
import { Refusal } from "../text/refusal.ts";
import { type ConfigLine, configLineAt } from "./lines.ts";
import { type ServerLine, lineLocation } from "./servers.ts";

/** A section as it is remembered from when the host had servers there, and as it is now. */
export interface FormerSection {
  /** The file's. */
  readonly path: string;
  readonly lines: readonly ConfigLine[];
  /** Lines behind which others may have been that are not remembered. */
  readonly gaps: ReadonlySet<ConfigLine>;
  /** The host's. */
  readonly servers: readonly ServerLine[];
  /** Empty when the section is gone. */
  readonly present: readonly ConfigLine[];
}

/** A remembered server that its section lacks. If its old name is taken, `name` and `body` have a new one. */
export interface LostServer extends ServerLine {
  /** The line to write. */
  readonly body: string;
}

/** A server line that comes back, and the line of the present file behind which it goes. */
export interface RestoredLine {
  readonly server: ServerLine;
  readonly put: ConfigLine;
  readonly behind: ConfigLine;
}

/** A server stays the same line when its options were changed in between. */
export function lineIdentity(line: ConfigLine): string {
  return line.keyword === "server" ? `server\n${line.words[1] ?? ""}` : line.body;
}

/**
 * A place for each of the missing servers: behind the nearest line above that is still there, else in front of the
 * nearest below, else behind the section's last server.
 * @param text the section's file.
 * @param keyOf of a present line: equal to `lineIdentity` of the remembered line that it was.
 * @throws Refusal naming the line above, when the place is between `.if` and `.endif`.
 */
export function placeLostServers(
  section: FormerSection,
  missing: readonly LostServer[],
  text: readonly ConfigLine[],
  host: HostIdentity,
  keyOf: (line: ConfigLine) => string,
): RestoredLine[] {
  const { lines, present } = section;
  const stands = presentLines(section, missing, keyOf);
  const indexes = new Map(lines.map((line, at) => [line, at]));
  return missing.flatMap((server) => {
    const at = indexes.get(server.line) ?? 0;
    const behind = lineAbove(at, stands, present);
    if (!behind) return [];
    refuseConditional(behind, text[behind.number], server, host);
    stands[at] = behind;
    return { server, behind, put: putBehind(text, behind, server.body) };
  });
}

/** Stands for the end of a section, which it always has. */
const SECTION_END = "\n";

/** The present line for each remembered one. The header is left out: it says nothing about the order. */
function presentLines(
  { lines, gaps, present }: FormerSection,
  missing: readonly ServerLine[],
  keyOf: (line: ConfigLine) => string,
): (ConfigLine | undefined)[] {
  const lost = new Set(missing.map(({ line }) => line));
  const kept = lines.filter((line) => !lost.has(line));
  const loose = new Set<number>();
  let at = -1;
  for (const line of lines) {
    if (!lost.has(line)) at++;
    if (gaps.has(line)) loose.add(at);
  }
  const keys = present.map(keyByAddress(kept, keyOf));
  const aligned = alignLines([...kept.map(lineIdentity), SECTION_END], [...keys, SECTION_END], loose);
  const positions = new Map(kept.map((line, at) => [line, aligned[at]]));
  return lines.map((line) => (positions.get(line) ? present[positions.get(line) ?? 0] : undefined));
}

/** Playbooks renumber the servers, so a present server is the remembered one with its address, whatever its name. */
function keyByAddress(
  remembered: readonly ConfigLine[],
  keyOf: (line: ConfigLine) => string,
): (line: ConfigLine) => string {
  const servers = groupBy(
    remembered.filter(({ keyword }) => keyword === "server"),
    ({ words }) => words[2],
  );
  return (line) => {
    const [former, second] = (line.keyword === "server" ? servers.get(line.words[2]) : undefined) ?? [];
    return former !== undefined && second === undefined ? lineIdentity(former) : keyOf(line);
  };
}

/** The present line behind which former line `at` goes. */
function lineAbove(
  at: number,
  stands: readonly (ConfigLine | undefined)[],
  present: readonly ConfigLine[],
): ConfigLine | undefined {
  const above = stands.slice(0, at).findLast((line) => line !== undefined);
  const below = stands.slice(at + 1).find((line) => line !== undefined);
  return above ?? (below ? present[present.indexOf(below) - 1] : lastServer(present));
}

function lastServer(section: readonly ConfigLine[]): ConfigLine | undefined {
  return section.findLast((line) => line.keyword === "server") ?? section.findLast((line) => line.keyword !== "");
}

function putBehind(text: readonly ConfigLine[], { file, number, section, eol }: ConfigLine, body: string): ConfigLine {
  return configLineAt({ body, eol: eol || text[number]?.eol || eolOf(text) }, { file, number, section });
}

/** The file's lines with those that come back. */
export function mergeRestoredLines(text: readonly ConfigLine[], added: readonly RestoredLine[]): ConfigLine[] {
  const behind = groupBy(added, (restored) => restored.behind);
  return text.flatMap((line) => [line, ...(behind.get(line) ?? []).map(({ put }) => put)]);
}

/** Only a file's last line may lack its end: one that no longer is the last gets one. */
export function withLineEnds(text: readonly TextLine[]): readonly TextLine[] {
  const last = text.length - 1;
  return text.map((line, at) =>
    line.eol === "" && at < last ? { body: line.body, eol: text[at + 1]?.eol || eolOf(text) } : line,
  );
}

function refuseConditional(
  above: ConfigLine,
  below: ConfigLine | undefined,
  { line }: ServerLine,
  host: HostIdentity,
): void {
  const isInside = below ? below.conditional : above.keyword !== ".endif";
  if (!above.conditional || !isInside) return;
  throw new Refusal(
    "no-way-back",
    `${lineLocation(above)} stands between .if and .endif, and "${maskLine(line.body.trim())}" of ${host.name} has its place ` +
      `behind it; put it back by hand`,
  );
}
