import { alignLines } from "../../text/align-lines.ts";
import { type Insertion, eolOf, joinLines, type TextLine, withInsertions } from "../../text/lines.ts";
import { Refusal } from "../../text/refusal.ts";
import type { GroupLocation } from "../model/inventory.ts";
import { planIniEdits, type IniEdit, iniLineWithPattern } from "./edit.ts";
import { type IniLine, readIni } from "./read.ts";

interface GroupInsertion extends Insertion {
  readonly group: string;
}

/** A line of the section as it was right after the host's removal. `key` is undefined where the host's line was. */
interface FormerLine {
  readonly key: string | undefined;
  readonly edit?: IniEdit;
}

/** Restores a removed host to an INI inventory, as described at `restoreNames`. */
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
  return { text: joinLines(withInsertions(current, ordered)), restored: placesAfterInsertions(ordered) };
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

function placesAfterInsertions(ordered: readonly GroupInsertion[]): GroupLocation[] {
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

/** Returns the lines that remain of a host range after the host is removed: those before it, and those after it. */
function splitAroundHost({ line, rest }: IniEdit): [FormerLine[], FormerLine[]] {
  const order = line.host?.names ?? [];
  const lines = rest.flatMap((body) => readIni(body));
  const hostIndex = order.findIndex((name) => !lines.some((each) => each.host?.names.includes(name)));
  const isAbove = (each: IniLine): boolean => order.indexOf(each.host?.names[0] ?? "") < hostIndex;
  const keyed = (each: IniLine): FormerLine => ({ key: keyOf(each) });
  return [lines.filter(isAbove).map(keyed), lines.filter((each) => !isAbove(each)).map(keyed)];
}

function insertionOf(edit: IniEdit, former: readonly FormerLine[], current: readonly IniLine[]): GroupInsertion {
  const { line, rest } = edit;
  const { group, line: headerLine } = line.section;
  const present = current.filter(inSectionOf(line));
  const headers = headerLine > 0 ? 1 : 0;
  if (present.length < headers) refuseMissingGroup(line);
  const start = (present[0]?.number ?? 1) - 1;
  const aligned = alignLines(
    former.map(({ key }, at) => key ?? `gap ${at}`),
    present.map(keyOf),
  );
  const gap = former.findIndex((each) => each.edit === edit);
  const linesAbove = splitAroundHost(edit)[0].length;
  const top = aligned[linesAbove > 0 ? gap - linesAbove : gap + 1];
  if (top !== undefined && rest.length > 0 && rest.every((body, at) => present[top + at]?.body === body)) {
    return { group, at: start + top, replaced: rest.length, lines: [line] };
  }
  const above = aligned.slice(headers, gap).findLast((each) => each !== undefined);
  const below = aligned.slice(gap + 1).find((each) => each !== undefined);
  const at = above !== undefined ? above + 1 : (below ?? indexAfterHosts(present, headers));
  return { group, at: start + at, replaced: 0, lines: linesOfHost(edit) };
}

/** Returns the host's former line. If that was a range, returns a line for only this host. */
function linesOfHost({ line, rest }: IniEdit): TextLine[] {
  const { host, body, eol } = line;
  if (!host || rest.length === 0) return [line];
  const others = new Set(rest.flatMap((each) => readIni(each)[0]?.host?.names ?? []));
  const names = host.names.filter((name) => !others.has(name));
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

function indexAfterHosts(present: readonly IniLine[], headers: number): number {
  return Math.max(headers, present.findLastIndex((line) => line.host !== undefined) + 1);
}

function refuseMissingGroup({ section, number, body }: IniLine): never {
  throw new Refusal(
    "no-way-back",
    `[${section.group}] is no longer in the inventory, so "${body.trim().split(/\s/)[0] ?? ""}" (line ${number} of the ` +
      `former file) has no place; put it back by hand`,
  );
}
