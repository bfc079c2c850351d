import { splitLines, type Word, type TextLine } from "../../text/lines.ts";
import { type HostPattern, parseHostPattern } from "../model/host-pattern.ts";
import { type VariableValue, type Variables, refuseEncrypted, refuseLine } from "../model/inventory.ts";
import { NO_VARIABLES } from "../model/resolve.ts";
import { splitHostLine } from "./tokens.ts";

/** A section of an INI inventory. Lines above the first header belong to the group `ungrouped`. */
export interface IniSection {
  readonly group: string;
  readonly kind: "hosts" | "children" | "vars";
  /** The 1-based line number of the header, or 0 for the lines above the first header. */
  readonly line: number;
  /** Numbers the sections of the same group and kind, from 0. A group may be split over several sections. */
  readonly occurrence: number;
}

/** The host or range that a line of a hosts section declares. */
export interface IniHost extends HostPattern {
  /** The line's variables, with shell-style quotes removed. */
  readonly variables: Variables;
  /** The start and end offsets of the host name or range within the line. */
  readonly start: number;
  readonly end: number;
  /** Whether the host name has quotes or escapes inside it, so that its text in the file differs from `pattern`. */
  readonly hasInnerQuotes: boolean;
}

export interface IniLine extends TextLine {
  /** The 1-based line number. */
  readonly number: number;
  readonly section: IniSection;
  readonly host?: IniHost;
  readonly child?: string;
  readonly variable?: readonly [key: string, value: VariableValue];
}

const SECTION_HEADER = /^\[([^:\]\s]+)(?::(\w+))?\]\s*(?:#.*)?$/;

const CHILD_GROUP_LINE = /^([^:\]\s]+)\s*(?:#.*)?$/;

const SECTION_KINDS = ["hosts", "children", "vars"] as const;

/** Characters that Python's `splitlines` and `strip`, and therefore Ansible, treat differently from JavaScript. */
const CONTROL_CHARACTER = /[\x0b-\x0d\x1c-\x1f\x85\u2028\u2029\ufeff]/;

/** Parses the text like Ansible's `ini` inventory plugin. @throws Refusal for an invalid or encrypted line */
export function readIni(text: string): IniLine[] {
  const sectionCounts = new Map<string, number>();
  let section: IniSection = { group: "ungrouped", kind: "hosts", line: 0, occurrence: -1 };
  return splitLines(text).map(({ body, eol }, index) => {
    const number = index + 1;
    const content = body.trim();
    // Ansible reads a byte order mark before a comment as a nameless host, which is harmless.
    if (index === 0 && /^\ufeff\s*(?:[#;]|$)/.test(body)) return { number, body, eol, section };
    if (index === 0 && body.startsWith("\ufeff"))
      refuseLine("inventory-line", 1, "starts with a byte order mark (BOM)", {
        details: "Ansible treats the BOM as part of the first word.",
        fix: "Save the file as UTF-8 without a BOM.",
      });
    if (CONTROL_CHARACTER.test(body)) refuseControlCharacter(body, number);
    if (content.startsWith("$ANSIBLE_VAULT")) refuseEncrypted(number);
    if (content === "" || content.startsWith("#") || content.startsWith(";")) return { number, body, eol, section };
    const header = content.startsWith("[") ? SECTION_HEADER.exec(content) : null;
    if (header) {
      section = parseSectionHeader(header, number, sectionCounts);
      return { number, body, eol, section };
    }
    if (content.startsWith("[") && content.endsWith("]"))
      refuseLine("inventory-line", number, "is not a valid section header", {
        fix: "Write the header as `[group]`, `[group:children]` or `[group:vars]`, without spaces.",
      });
    return { number, body, eol, section, ...readDeclaration(body, number, section) };
  });
}

function refuseControlCharacter(body: string, line: number): never {
  const code = CONTROL_CHARACTER.exec(body)?.[0].charCodeAt(0) ?? 0;
  const character = `U+${code.toString(16).toUpperCase().padStart(4, "0")}`;
  return refuseLine("inventory-line", line, `contains the invisible character ${character}`, {
    details: "Ansible may treat this character as the end of a line.",
    fix: "Remove the character.",
  });
}

function parseSectionHeader(
  [, group = "", kindName = "hosts"]: RegExpExecArray,
  line: number,
  sectionCounts: Map<string, number>,
): IniSection {
  const kind = SECTION_KINDS.find((each) => each === kindName);
  if (!kind)
    return refuseLine("inventory-line", line, `has a section header with the unknown suffix ":${kindName}"`, {
      fix: "Use `:children`, `:vars` or no suffix.",
    });
  const id = `${group}:${kind}`;
  const occurrence = sectionCounts.get(id) ?? 0;
  sectionCounts.set(id, occurrence + 1);
  return { group, kind, line, occurrence };
}

function readDeclaration(
  body: string,
  line: number,
  { kind, group }: IniSection,
): Pick<IniLine, "host" | "child" | "variable"> {
  if (kind === "hosts") return { host: readIniHost(body, line) };
  const content = body.trim();
  if (kind === "children")
    return {
      child:
        CHILD_GROUP_LINE.exec(content)?.[1] ??
        refuseLine("inventory-line", line, `is in [${group}:children], but is not a group name`),
    };
  const separator = content.indexOf("=");
  if (separator < 0) refuseLine("inventory-line", line, `is in [${group}:vars], but is not \`key=value\``);
  return { variable: [content.slice(0, separator).trim(), { form: "ini", text: content.slice(separator + 1).trim() }] };
}

function readIniHost(body: string, line: number): IniHost {
  const indent = body.length - body.trimStart().length;
  try {
    const words = splitHostLine(body.trim());
    const nameWord = words[0];
    if (!nameWord || nameWord.value === "") throw new SyntaxError("The line has no host name.");
    const hostPattern = parseHostPattern(nameWord.value);
    if (nameWord.value.trim() === "---" || (nameWord.value.trim().endsWith(":") && hostPattern.port === undefined))
      refuseLine("inventory-line", line, "is not a valid host line", {
        details: `"${nameWord.value}" looks like YAML, but this file is read as INI.`,
        fix: "If the file is YAML, rename it to end in .yml, .yaml or .json. If the file is INI, fix that line.",
      });
    const variables = words.length === 1 ? NO_VARIABLES : readHostVariables(words);
    const rawName = body.slice(indent + nameWord.start, indent + nameWord.end);
    const isQuoted = rawName === `"${nameWord.value}"` || rawName === `'${nameWord.value}'`;
    const start = indent + nameWord.start + hostPattern.offset + (isQuoted ? 1 : 0);
    const hasInnerQuotes = rawName !== nameWord.value && !isQuoted;
    return { ...hostPattern, variables, start, end: start + hostPattern.pattern.length, hasInnerQuotes };
  } catch (error) {
    if (error instanceof RangeError || error instanceof SyntaxError)
      refuseLine("inventory-line", line, "is not a valid host line", { details: error.message });
    throw error;
  }
}

function readHostVariables(words: readonly Word[]): Variables {
  const variables = new Map<string, VariableValue>();
  for (const { value: word } of words.slice(1)) {
    const separator = word.indexOf("=");
    if (separator < 0) throw new SyntaxError("Every word after the host name must have the form `key=value`.");
    variables.set(word.slice(0, separator), { form: "ini", text: word.slice(separator + 1) });
  }
  return variables;
}
