/** Finds the position at which to restore a removed server line, based on the neighboring lines that still exist. */
import type { HostIdentity } from "../addresses.ts";
import { groupBy } from "../collections.ts";
import { alignLines } from "../text/align-lines.ts";
import { type TextLine, eolOf } from "../text/lines.ts";
import { Refusal } from "../text/refusal.ts";
import { type ConfigLine, parseLineAt } from "./lines.ts";
import { type ServerLine, lineLocation, quotedLine } from "./servers.ts";

/** A haproxy section in two versions: as saved before the host was removed (`lines`), and as it is now. */
export interface SectionVersions {
  readonly path: string;
  readonly lines: readonly ConfigLine[];
  /** The saved lines after which the original file may have had more lines. Only part of a section is saved. */
  readonly gaps: ReadonlySet<ConfigLine>;
  /** The host's server lines in the saved version of the section. */
  readonly servers: readonly ServerLine[];
  /** The section's lines in the current file. Empty if the section no longer exists. */
  readonly liveLines: readonly ConfigLine[];
}

/** A saved server that its section now lacks. If another server took its name, `name` and `body` use a new name. */
export interface MissingServer extends ServerLine {
  /** The text of the server line to restore. */
  readonly body: string;
}

/** A server to restore. `put` is its new server line, and `anchor` is the existing line that will precede it. */
export interface RestoredLine {
  readonly server: ServerLine;
  readonly put: ConfigLine;
  readonly anchor: ConfigLine;
}

/** Returns a key for comparing lines. A server line is identified by its name, because its options may change. */
export function lineKey(line: ConfigLine): string {
  return line.keyword === "server" ? `server\n${line.words[1] ?? ""}` : line.body;
}

/**
 * Finds where to insert each missing server line: after the nearest preceding line that still exists, or else before
 * the nearest following line, or else after the last server. @throws Refusal if that is between `.if` and `.endif`
 * @param keyOf maps a line of the current file to the `lineKey` of its saved version
 */
export function placeMissingServers(
  section: SectionVersions,
  missingServers: readonly MissingServer[],
  fileLines: readonly ConfigLine[],
  host: HostIdentity,
  keyOf: (line: ConfigLine) => string,
): RestoredLine[] {
  const { lines, liveLines } = section;
  const currentLines = matchCurrentLines(section, missingServers, keyOf);
  const lineIndexes = new Map(lines.map((line, at) => [line, at]));
  return missingServers.flatMap((server) => {
    const at = lineIndexes.get(server.line) ?? 0;
    const anchor = findPrecedingLine(at, currentLines, liveLines);
    if (!anchor) return [];
    const lineBelow = fileLines[anchor.number];
    if (anchor.isConditional && (lineBelow?.isConditional ?? anchor.keyword !== ".endif"))
      throw new Refusal("lines-not-restorable", {
        summary: `The former haproxy server line of ${host.name} belongs in a conditional block.`,
        details: `Its position is after ${lineLocation(anchor)}. Lines between \`.if\` and \`.endif\` are not edited automatically.`,
        fix: [
          "Add this line at that position manually. A `.before-*` copy has any masked words:",
          quotedLine(server.line),
        ],
      });
    currentLines[at] = anchor;
    const eol = anchor.eol || lineBelow?.eol || eolOf(fileLines);
    return { server, anchor, put: parseLineAt({ body: server.body, eol }, anchor) };
  });
}

/** A sentinel line. It is appended to the saved and the current version of a section, so that their ends match. */
const SECTION_END = "\n";

/** Finds each saved line in the current section. The header is skipped, as it does not show where a server was. */
function matchCurrentLines(
  { lines, gaps, liveLines }: SectionVersions,
  missingServers: readonly ServerLine[],
  keyOf: (line: ConfigLine) => string,
): (ConfigLine | undefined)[] {
  const missingLines = new Set(missingServers.map(({ line }) => line));
  const keptLines = lines.filter((line) => !missingLines.has(line));
  const gapIndexes = new Set<number>();
  let at = -1;
  for (const line of lines) {
    if (!missingLines.has(line)) at++;
    if (gaps.has(line)) gapIndexes.add(at);
  }
  const keys = liveLines.map(keyByAddress(keptLines, keyOf));
  const alignment = alignLines([...keptLines.map(lineKey), SECTION_END], [...keys, SECTION_END], gapIndexes);
  const positions = new Map(keptLines.map((line, at) => [line, alignment[at]]));
  return lines.map((line) => (positions.get(line) ? liveLines[positions.get(line) ?? 0] : undefined));
}

/** Returns a key function that identifies servers by address, because the Ansible playbooks renumber server names. */
function keyByAddress(
  recordedLines: readonly ConfigLine[],
  keyOf: (line: ConfigLine) => string,
): (line: ConfigLine) => string {
  const servers = groupBy(
    recordedLines.filter(({ keyword }) => keyword === "server"),
    ({ words }) => words[2],
  );
  return (line) => {
    const [oldServer, duplicate] = (line.keyword === "server" ? servers.get(line.words[2]) : undefined) ?? [];
    return oldServer !== undefined && duplicate === undefined ? lineKey(oldServer) : keyOf(line);
  };
}

/** Returns the line of the current file after which to insert the saved line with the given index. */
function findPrecedingLine(
  at: number,
  currentLines: readonly (ConfigLine | undefined)[],
  liveLines: readonly ConfigLine[],
): ConfigLine | undefined {
  const lineAbove = currentLines.slice(0, at).findLast((line) => line !== undefined);
  const lineBelow = currentLines.slice(at + 1).find((line) => line !== undefined);
  const last = liveLines.findLast((line) => line.keyword === "server") ?? liveLines.findLast((line) => line.keyword);
  return lineAbove ?? (lineBelow ? liveLines[liveLines.indexOf(lineBelow) - 1] : last);
}

export function mergeRestoredLines(fileLines: readonly ConfigLine[], newLines: readonly RestoredLine[]): ConfigLine[] {
  const linesByAnchor = groupBy(newLines, (restoredLine) => restoredLine.anchor);
  return fileLines.flatMap((line) => [line, ...(linesByAnchor.get(line) ?? []).map(({ put }) => put)]);
}

/** Adds a line ending to every line that lacks one, except the last line. This is needed after appending a line. */
export function addMissingLineEnds(fileLines: readonly TextLine[]): readonly TextLine[] {
  const lastIndex = fileLines.length - 1;
  return fileLines.map((line, at) =>
    line.eol === "" && at < lastIndex ? { body: line.body, eol: fileLines[at + 1]?.eol || eolOf(fileLines) } : line,
  );
}
