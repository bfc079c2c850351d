import { alignLines } from "../../text/align-lines.ts";
import { type Insertion, eolOf, joinLines, type TextLine, withInsertions } from "../../text/lines.ts";
import { Refusal } from "../../text/refusal.ts";
import { planIniEdits, type IniEdit, iniLineWithPattern } from "./edit.ts";
import { type IniLine, readIni } from "./read.ts";

/** A line of the inventory just after the host was removed. An undefined `key` marks where the host's line was. */
interface FormerLine {
  readonly key: string | undefined;
  readonly edit?: IniEdit;
}

/** Puts a removed host back into an INI inventory, at the positions that it had in `formerText`. */
export function restoreToIni(
  text: string,
  formerText: string,
  names: ReadonlySet<string>,
  isWantedGroup: (group: string) => boolean = () => true,
): string {
  const liveLines = readIni(text);
  const oldLines = readIni(formerText);
  const currentGroups = new Set(planIniEdits(liveLines, names).map(({ line }) => line.section.group));
  const edits = planIniEdits(oldLines, names).filter(
    ({ line }) => !currentGroups.has(line.section.group) && isWantedGroup(line.section.group),
  );
  const insertions = edits.map((edit) => insertionOf(edit, formerLines(edit, edits, oldLines), liveLines));
  return joinLines(withInsertions(liveLines, insertions));
}

export function appendToIniGroup(
  text: string,
  group: string,
  name: string,
  variables = new Map<string, string>(),
): string {
  const lines = readIni(text);
  const lastLine = lines.findLast(({ host, section }) => host !== undefined && section.group === group);
  if (lastLine === undefined) return text;
  const quoted = (value: string) => (/[\s"'\\#]/.test(value) ? `"${value.replace(/["\\]/g, "\\$&")}"` : value);
  const body = [name, ...[...variables].map(([key, value]) => `${key}=${quoted(value)}`)].join(" ");
  return joinLines(
    withInsertions(lines, [{ index: lastLine.number, deleteCount: 0, lines: [{ body, eol: eolOf(lines) }] }]),
  );
}

function formerLines({ line }: IniEdit, edits: readonly IniEdit[], oldLines: readonly IniLine[]): FormerLine[] {
  return oldLines.filter(sameSectionMatcher(line)).flatMap((each): FormerLine[] => {
    const edit = edits.find((other) => other.line === each);
    if (!edit) return [{ key: comparisonKey(each) }];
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
  const toKeyedLine = (each: IniLine): FormerLine => ({ key: comparisonKey(each) });
  return [lines.filter(isAbove).map(toKeyedLine), lines.filter((each) => !isAbove(each)).map(toKeyedLine)];
}

function insertionOf(edit: IniEdit, oldSection: readonly FormerLine[], liveLines: readonly IniLine[]): Insertion {
  const { line, rest } = edit;
  const sectionLines = liveLines.filter(sameSectionMatcher(line));
  const headerCount = line.section.line > 0 ? 1 : 0;
  if (sectionLines.length < headerCount) refuseMissingGroup(line);
  const sectionStart = (sectionLines[0]?.number ?? 1) - 1;
  const alignment = alignLines(
    oldSection.map(({ key }, index) => key ?? `gap ${index}`),
    sectionLines.map(comparisonKey),
  );
  const removedIndex = oldSection.findIndex((each) => each.edit === edit);
  const countAbove = splitAroundHost(edit)[0].length;
  const remainderIndex = alignment[countAbove > 0 ? removedIndex - countAbove : removedIndex + 1];
  if (
    remainderIndex !== undefined &&
    rest.length > 0 &&
    rest.every((body, index) => sectionLines[remainderIndex + index]?.body === body)
  ) {
    return { index: sectionStart + remainderIndex, deleteCount: rest.length, lines: [line] };
  }
  const above = alignment.slice(headerCount, removedIndex).findLast((each) => each !== undefined);
  const below = alignment.slice(removedIndex + 1).find((each) => each !== undefined);
  const afterHosts = Math.max(headerCount, sectionLines.findLastIndex(({ host }) => host) + 1);
  const index = above !== undefined ? above + 1 : (below ?? afterHosts);
  return { index: sectionStart + index, deleteCount: 0, lines: hostLinesToRestore(edit) };
}

/** Returns the host's former line. If that was a range, returns a line for only this host. */
function hostLinesToRestore({ line, rest }: IniEdit): TextLine[] {
  const { host, body, eol } = line;
  if (!host || rest.length === 0) return [line];
  const otherNames = new Set(rest.flatMap((each) => readIni(each)[0]?.host?.names ?? []));
  const names = host.names.filter((name) => !otherNames.has(name));
  return names.map((name) => ({ body: iniLineWithPattern(body, host, name), eol: eol || "\n" }));
}

function sameSectionMatcher({ section }: IniLine): (line: IniLine) => boolean {
  const { group, kind, occurrence } = section;
  return ({ section: other }) => other.group === group && other.kind === kind && other.occurrence === occurrence;
}

/** Returns a key for comparing lines. A host line's key is only its host pattern, as its variables may have changed. */
function comparisonKey({ host, body }: IniLine): string {
  return host ? `host ${host.pattern}` : `line ${body}`;
}

function refuseMissingGroup({ section, number, body }: IniLine): never {
  const host = body.trim().split(/\s/)[0] ?? "";
  throw new Refusal("lines-not-restorable", {
    summary: `${host} cannot be added back automatically.`,
    details: `Its former section [${section.group}] no longer exists.`,
    fix: `Add the host to the inventory manually. You can copy line ${number} from the inventory's backup (\`.before-*\`, in the same folder).`,
  });
}
