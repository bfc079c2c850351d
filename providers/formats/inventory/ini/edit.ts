import { type TextLine, eolOf, joinLines } from "../../text/lines.ts";
import { type HostDeclaration, type Inventory, refuseLine } from "../model/inventory.ts";
import type { MoveToFront } from "../model/move-to-front.ts";
import { removeFromPattern } from "../model/ranges.ts";
import type { IniHost, IniLine, IniSection } from "./read.ts";

/** An inventory line that lists a leaving host, and its replacement: no lines, or the rest of a host range. */
export interface IniEdit {
  readonly line: IniLine;
  readonly rest: readonly string[];
}

/** Removes the named hosts from an INI inventory, and preserves everything else. */
export function dropFromIni(
  lines: readonly IniLine[],
  names: ReadonlySet<string>,
  groups?: ReadonlySet<string>,
): string {
  const edits = planIniEdits(
    groups === undefined ? lines : lines.filter(({ section }) => groups.has(section.group)),
    names,
  );
  const replacements = new Map(edits.map((edit) => [edit.line, edit.rest]));
  const defaultEol = eolOf(lines);
  const keptLines = lines.flatMap((line) => {
    const restLines = replacements.get(line);
    if (restLines === undefined) return line;
    return restLines.map((body, at) => ({ body, eol: at < restLines.length - 1 ? line.eol || defaultEol : line.eol }));
  });
  return joinLines(keptLines);
}

/** Returns an edit for each line that lists one of the names, in file order. */
export const planIniEdits = (lines: readonly IniLine[], names: ReadonlySet<string>): IniEdit[] =>
  lines
    .filter((line) => line.host?.names.some((name) => names.has(name)))
    .map((line) => ({ line, rest: removeHostsFromLine(line, names) }));

/** Removes the named hosts from a line, and returns the remaining lines. @throws Refusal for a range with quotes */
function removeHostsFromLine(line: IniLine, names: ReadonlySet<string>): string[] {
  const { host, body } = line;
  if (!host || host.names.every((name) => names.has(name))) return [];
  if (host.hasInnerQuotes)
    refuseLine("inventory-line-uneditable", line.number, "has a host range with quotes inside it", {
      details: `The range is in [${line.section.group}]. It must be split to edit one of its hosts, and the quotes prevent that.`,
      fix: "Write the range without quotes.",
    });
  return removeFromPattern(host.pattern, (name) => names.has(name)).map((pattern) =>
    iniLineWithPattern(body, host, pattern),
  );
}

/** Replaces the host pattern of a line, and keeps its port, variables and comment. */
export function iniLineWithPattern(body: string, { start, end }: IniHost, pattern: string): string {
  return body.slice(0, start) + pattern + body.slice(end);
}

/** Returns the line number of each group's first section header, in file order. */
function firstHeaderLines(sections: readonly IniSection[]): Map<string, number> {
  const headers = new Map<string, number>();
  for (const { group, line } of sections) if (!headers.has(group)) headers.set(group, line);
  return headers;
}

export function inventoryFromIni(lines: readonly IniLine[]): Inventory {
  const sections = [...new Set(lines.map((line) => line.section))].filter(({ line }) => line > 0);
  return {
    hosts: lines.flatMap(({ host, section, number }) => (host ? declarationsOf(host, section.group, number) : [])),
    mentionedGroups: firstHeaderLines(sections),
    declaredGroups: firstHeaderLines(sections.filter(({ kind }) => kind !== "vars")),
    children: lines.flatMap(({ child, section, number }) =>
      child === undefined ? [] : [{ group: section.group, child, line: number, at: number }],
    ),
    variables: lines.flatMap(({ variable, section }) =>
      variable ? [{ group: section.group, key: variable[0], value: variable[1] }] : [],
    ),
    varsSections: sections.filter(({ kind }) => kind === "vars").map(({ group, line }) => ({ group, line })),
  };
}

const declarationsOf = ({ names, port, variables }: IniHost, group: string, line: number): HostDeclaration[] =>
  names.map((name) => ({ group, name, line, at: line, variables, port }));

/** Moves a host's line and its comments to the front of its group. @throws Refusal if a range cannot be split */
export function moveToFrontInIni(lines: readonly IniLine[], { ownerGroup, name }: MoveToFront): string {
  const groupLines = lines.filter((line) => line.host && line.section.group === ownerGroup);
  const firstLine = groupLines[0];
  const hostLine = groupLines.find((line) => line.host?.names.includes(name));
  if (!firstLine || !hostLine?.host) return joinLines(lines);
  const restLines = removeHostsFromLine(hostLine, new Set([name]));
  const body = restLines.length > 0 ? iniLineWithPattern(hostLine.body, hostLine.host, name) : hostLine.body;
  const comments = restLines.length > 0 ? [] : commentsAbove(lines, hostLine);
  const targetLine = commentsAbove(lines, firstLine)[0] ?? firstLine;
  const eol = eolOf(lines);
  const movedLines: TextLine[] = [...comments, { body, eol: hostLine.eol }];
  const newLines = lines.flatMap((line): TextLine[] => {
    const ownLines = line === hostLine ? restLines.map((each) => ({ body: each, eol: hostLine.eol })) : [line];
    return [...(line === targetLine ? movedLines : []), ...(comments.includes(line) ? [] : ownLines)];
  });
  const finalEol = lines.at(-1)?.eol ?? "";
  return joinLines(
    newLines.map((line, at) => ({ body: line.body, eol: at === newLines.length - 1 ? finalEol : line.eol || eol })),
  );
}

/** Returns the comments directly above a host's line. Comments directly below the header belong to the group. */
function commentsAbove(lines: readonly IniLine[], line: IniLine): IniLine[] {
  const end = line.number - 1;
  let start = end;
  while (/^\s*[#;]/.test(lines[start - 1]?.body ?? "")) start -= 1;
  const isBelowHeader = start === 0 || lines[start - 1]?.number === line.section.line;
  return isBelowHeader ? [] : lines.slice(start, end);
}
