import { alignLines } from "../../text/align-lines.ts";
import { type Insertion, eolOf, joinLines, type TextLine, withInsertions } from "../../text/lines.ts";
import { Refusal } from "../../text/refusal.ts";
import type { GroupLocation } from "../model/inventory.ts";
import { planIniEdits, type IniEdit, iniLineWithPattern } from "./edit.ts";
import { type IniLine, readIni } from "./read.ts";

interface GroupInsertion extends Insertion {
  readonly group: string;
}

/** A line of the inventory just after the host was removed. An undefined `key` marks where the host's line was. */
interface FormerLine {
  readonly key: string | undefined;
  readonly edit?: IniEdit;
}

/** Puts a removed host back into an INI inventory, at the positions that it had in `formerText`. */
export function restoreToIni(
  text: string,
  previous: string,
  names: ReadonlySet<string>,
  isWanted: (group: string) => boolean = () => true,
): { text: string; restored: GroupLocation[] } {
  const current = readIni(text);
  const before = readIni(previous);
  const currentGroups = new Set(planIniEdits(current, names).map(({ line }) => line.section.group));
  const edits = planIniEdits(before, names).filter(
    ({ line }) => !currentGroups.has(line.section.group) && isWanted(line.section.group),
  );
  const insertions = edits.map((edit) => insertionOf(edit, formerLines(edit, edits, before), current));
  const ordered = insertions.toSorted((a, b) => a.at - b.at);
  return { text: joinLines(withInsertions(current, ordered)), restored: insertedLocations(ordered) };
}

/** Adds a host, without variables, after the group's last host. A group without hosts is not changed. */
export function appendToIniGroup(text: string, group: string, name: string): string {
  const lines = readIni(text);
  const last = lines.findLast(({ host, section }) => host !== undefined && section.group === group);
  if (last === undefined) return text;
  return joinLines(
    withInsertions(lines, [{ at: last.number, replaced: 0, lines: [{ body: name, eol: eolOf(lines) }] }]),
  );
}

function insertedLocations(ordered: readonly GroupInsertion[]): GroupLocation[] {
  let shift = 0;
  return ordered.map(({ group, at, replaced, lines }) => {
    const line = at + shift + 1;
    shift += lines.length - replaced;
    return { group, line };
  });
}

function formerLines({ line }: IniEdit, edits: readonly IniEdit[], before: readonly IniLine[]): FormerLine[] {
  return before.filter(inSectionOf(line)).flatMap((each): FormerLine[] => {
    const edit = edits.find((other) => other.line === each);
    if (!edit) return [{ key: keyOf(each) }];
    const [above, below] = splitAroundHost(edit);
    return [...above, { key: undefined, edit }, ...below];
  });
}

/** Splits what is left of a host range, such as `m[1:5]` without m3, into the lines before and after the host. */
function splitAroundHost({ line, rest }: IniEdit): [FormerLine[], FormerLine[]] {
  const rangeNames = line.host?.names ?? [];
  const lines = rest.flatMap((body) => readIni(body));
  const hostIndex = rangeNames.findIndex((name) => !lines.some((each) => each.host?.names.includes(name)));
  const isAbove = (each: IniLine): boolean => rangeNames.indexOf(each.host?.names[0] ?? "") < hostIndex;
  const toFormerLine = (each: IniLine): FormerLine => ({ key: keyOf(each) });
  return [lines.filter(isAbove).map(toFormerLine), lines.filter((each) => !isAbove(each)).map(toFormerLine)];
}

function insertionOf(edit: IniEdit, former: readonly FormerLine[], current: readonly IniLine[]): GroupInsertion {
  const { line, rest } = edit;
  const { group, line: headerLine } = line.section;
  const sectionLines = current.filter(inSectionOf(line));
  const headerCount = headerLine > 0 ? 1 : 0;
  if (sectionLines.length < headerCount) refuseMissingGroup(line);
  const start = (sectionLines[0]?.number ?? 1) - 1;
  const alignment = alignLines(
    former.map(({ key }, at) => key ?? `gap ${at}`),
    sectionLines.map(keyOf),
  );
  const removedIndex = former.findIndex((each) => each.edit === edit);
  const linesAbove = splitAroundHost(edit)[0].length;
  const firstRestIndex = alignment[linesAbove > 0 ? removedIndex - linesAbove : removedIndex + 1];
  if (
    firstRestIndex !== undefined &&
    rest.length > 0 &&
    rest.every((body, at) => sectionLines[firstRestIndex + at]?.body === body)
  ) {
    return { group, at: start + firstRestIndex, replaced: rest.length, lines: [line] };
  }
  const above = alignment.slice(headerCount, removedIndex).findLast((each) => each !== undefined);
  const below = alignment.slice(removedIndex + 1).find((each) => each !== undefined);
  const at = above !== undefined ? above + 1 : (below ?? indexAfterHosts(sectionLines, headerCount));
  return { group, at: start + at, replaced: 0, lines: linesOfHost(edit) };
}

/** Returns the host's former line. If that was a range, returns a line for only this host. */
function linesOfHost({ line, rest }: IniEdit): TextLine[] {
  const { host, body, eol } = line;
  if (!host || rest.length === 0) return [line];
  const otherNames = new Set(rest.flatMap((each) => readIni(each)[0]?.host?.names ?? []));
  const names = host.names.filter((name) => !otherNames.has(name));
  return names.map((name) => ({ body: iniLineWithPattern(body, host, name), eol: eol || "\n" }));
}

function inSectionOf({ section }: IniLine): (line: IniLine) => boolean {
  const { group, kind, occurrence } = section;
  return ({ section: other }) => other.group === group && other.kind === kind && other.occurrence === occurrence;
}

/** Returns a key for comparing lines. A host line's key is only its host pattern, as its variables may have changed. */
function keyOf({ host, body }: IniLine): string {
  return host ? `host ${host.pattern}` : `line ${body}`;
}

function indexAfterHosts(sectionLines: readonly IniLine[], headerCount: number): number {
  return Math.max(headerCount, sectionLines.findLastIndex((line) => line.host !== undefined) + 1);
}

function refuseMissingGroup({ section, number, body }: IniLine): never {
  throw new Refusal(
    "no-way-back",
    `[${section.group}] is no longer in the inventory, so "${body.trim().split(/\s/)[0] ?? ""}" (line ${number} of the ` +
      `former file) has no place; put it back by hand`,
  );
}
