import { type TextLine, mapLines } from "../text/lines.ts";
import { haproxyWordValues, haproxyWords, keywordOf } from "./tokens.ts";

export interface ConfigFile {
  readonly path: string;
  readonly text: string;
}

export interface ConfigLine extends TextLine {
  readonly file: ConfigFile;
  /** The 1-based line number within its file. */
  readonly number: number;
  readonly section: ConfigSection;
  /** Whether the line is between `.if` and `.endif`, so that haproxy decides at startup whether to use it. */
  readonly isConditional: boolean;
  /** The line's first word, or "" if the line has none. */
  readonly keyword: string;
  /** The line's words, with quotes and escapes removed. Use `haproxyWords` to get their offsets. */
  readonly words: readonly string[];
  /** Whether the line has an unclosed quote. haproxy rejects such a file, and `words` is unreliable. */
  readonly hasOpenQuote: boolean;
}

/** A section of the configuration. For the title `backend mgmt8443`, `kind` is `backend` and `name` is `mgmt8443`. */
export interface ConfigSection {
  readonly kind: string;
  readonly name: string;
  readonly title: string;
  /** Numbers the sections that have the same title, from 0. haproxy 1.5 only warns about such duplicates. */
  readonly occurrence: number;
  /** The `defaults` section from which this section inherits its settings. */
  readonly defaults: ConfigSection | undefined;
}

const SECTION_KEYWORDS = new Set(
  (
    "global defaults frontend backend listen peers mailers userlist resolvers program cache http-errors ring " +
    "log-forward log-profile fcgi-app crt-store traces acme"
  ).split(" "),
);
/** The placeholder section for lines that come before a file's first section. */
const NO_SECTION: ConfigSection = { kind: "", name: "", title: "", occurrence: 0, defaults: undefined };

/**
 * Parses the lines of all files. A section or an `.if` ends with its file, but `defaults` also apply to later files.
 * Source: haproxy configuration manual, "Configuration file format" and "Quoting and escaping". Before 1.6, quotes were
 * ordinary characters, but server lines of 1.5 do not contain any.
 */
export function parseConfigLines(files: readonly ConfigFile[]): ConfigLine[] {
  const parseSection = sectionParser();
  return files.flatMap((file) => {
    let section = NO_SECTION;
    let ifDepth = 0;
    let lineNumber = 0;
    return mapLines(file.text, (body, eol) => {
      const keyword = keywordOf(body);
      if (SECTION_KEYWORDS.has(keyword)) section = parseSection(haproxyWords(body).words.map((word) => word.value));
      if (keyword === ".if") ifDepth++;
      const isConditional = ifDepth > 0;
      if (keyword === ".endif") ifDepth = Math.max(0, ifDepth - 1);
      return new ParsedLine(body, eol, { file, number: ++lineNumber, section }, keyword, isConditional);
    });
  });
}

type LinePosition = Pick<ConfigLine, "file" | "number" | "section">;

/** A line that is split into words on each access. In a file of 20,000 lines, that is faster than storing them. */
class ParsedLine implements ConfigLine {
  readonly body: string;
  readonly eol: string;
  readonly file: ConfigFile;
  readonly number: number;
  readonly section: ConfigSection;
  readonly keyword: string;
  readonly isConditional: boolean;

  constructor(
    body: string,
    eol: string,
    { file, number: lineNumber, section }: LinePosition,
    keyword: string,
    isConditional: boolean,
  ) {
    this.body = body;
    this.eol = eol;
    this.file = file;
    this.number = lineNumber;
    this.section = section;
    this.keyword = keyword;
    this.isConditional = isConditional;
  }

  get words(): readonly string[] {
    return haproxyWordValues(this.body);
  }

  get hasOpenQuote(): boolean {
    return /["']/.test(this.body) && haproxyWords(this.body).hasOpenQuote;
  }
}

export const parseLineAt = (line: TextLine, position: LinePosition): ConfigLine =>
  new ParsedLine(line.body, line.eol, position, keywordOf(line.body), false);

/** Returns a parser for section headers. A section inherits the `defaults` that `from` names, or else the latest. */
function sectionParser(): (words: readonly string[]) => ConfigSection {
  const titleCounts = new Map<string, number>();
  const namedDefaults = new Map<string, ConfigSection>();
  let lastDefaults: ConfigSection | undefined;
  return ([kind = "", name = "", ...extraWords]) => {
    const title = name === "" ? kind : `${kind} ${name}`;
    const occurrence = titleCounts.get(title) ?? 0;
    titleCounts.set(title, occurrence + 1);
    const parentName =
      kind === "defaults" && name === "from"
        ? extraWords[0]
        : extraWords[extraWords.indexOf("from") + 1 || extraWords.length];
    const namedParent = parentName === undefined ? undefined : namedDefaults.get(parentName);
    const section = {
      kind,
      name,
      title,
      occurrence,
      defaults: namedParent ?? (kind === "defaults" ? undefined : lastDefaults),
    };
    if (kind === "defaults") {
      lastDefaults = section;
      namedDefaults.set(name, section);
    }
    return section;
  };
}
