import {
  type Document,
  LineCounter,
  type Node,
  type Pair,
  type Scalar,
  isCollection,
  isMap,
  isNode,
  isScalar,
  visit,
} from "yaml";
import { parseYamlDocument, yamlErrorFix, yamlErrorKind } from "../../parse-yaml.ts";
import { lineNumberAt } from "../../text/lines.ts";
import { escapeControls } from "../../text/quote.ts";
import { type HostPattern, parseHostPattern } from "../model/host-pattern.ts";
import {
  type GroupChild,
  type HostDeclaration,
  type Inventory,
  type Variables,
  refuseEncrypted,
  refuseLine,
} from "../model/inventory.ts";
import { NO_VARIABLES } from "../model/resolve.ts";
import { usedVariableNames } from "../variables.ts";
import { type DuplicateKeyHandler, type MappingPair, formatOnOneLine, pairsOfMapping, resolveAlias } from "./values.ts";

/** An entry of a `hosts:` mapping: a host or range, its variables, and its position in the text. */
export interface YamlHost extends HostPattern {
  readonly group: string;
  /** The 1-based line number of the key. */
  readonly line: number;
  /** The position in the order in which Ansible reads the file's hosts and groups. */
  readonly readOrder: number;
  readonly variables: Variables;
  /** The offsets where the entry starts (including quotes) and ends (excluding trailing space and comments). */
  readonly start: number;
  readonly endOffset: number;
  /** The offset of the host name or range in the file. Undefined if it has escapes, or is written as `hosts: name`. */
  readonly patternOffset: number | undefined;
  /** The parsed YAML key and value of this host entry. Undefined if the host is written as `hosts: name`. */
  readonly written: MappingPair | undefined;
}

export interface YamlInventory {
  readonly text: string;
  readonly document: Document.Parsed;
  readonly pairs: readonly YamlHost[];
  readonly inventory: Inventory;
}

interface ParsedYaml {
  readonly text: string;
  readonly document: Document.Parsed;
  readonly lineAt: (offset: number) => number;
  /** The numbers of the lines that set a variable a second time. They are added during parsing. */
  readonly repeated: Set<number>;
}

interface YamlParseState extends ParsedYaml {
  readonly pairs: YamlHost[];
  readonly known: Map<string, number>;
  readonly children: GroupChild[];
  readonly variables: Inventory["variables"][number][];
  nextReadOrder: number;
}

/** Parses YAML 1.1 like Ansible's `yaml` inventory plugin. @throws Refusal for an invalid or encrypted file */
export function readYamlPairs(text: string): YamlInventory {
  const state: YamlParseState = {
    ...parseAsAnsible(text),
    pairs: [],
    known: new Map(),
    children: [],
    variables: [],
    nextReadOrder: 0,
  };
  const { document } = state;
  for (const { name, value, line } of readMappingEntries(state, document.contents, 1, "the top-level groups")) {
    if (name === "plugin")
      refuseLine("inventory-plugin", line, "configures an inventory plugin", {
        details: "The hosts are not listed in this file, so this program cannot edit them.",
        fix: "Set `openshift-masters:inventory.path` to a static inventory, which lists the hosts in INI or YAML.",
      });
    readGroup(state, name, value, line, []);
  }
  const { pairs, known, children, variables } = state;
  const hosts = pairs.flatMap(declarationsOf);
  return {
    text,
    document,
    pairs,
    inventory: {
      hosts,
      mentionedGroups: known,
      declaredGroups: known,
      children,
      variables,
      varsSections: [],
      repeated: [...state.repeated],
    },
  };
}

/** Parses a `host_vars` or `group_vars` file, and keeps the variables that are used here. @throws Refusal */
export function readVariableFile(text: string): { variables: Variables; repeated: readonly number[] } {
  // This program never edits vars files, so their line endings need not be preserved.
  const parsed = parseAsAnsible(text.replace(/\r\n?/g, "\n"));
  const { contents } = parsed.document;
  const line = parsed.lineAt(contents?.range[0] ?? 0);
  const variables = readVariables(parsed, contents, line, "the variables", usedVariableNames);
  return { variables, repeated: [...parsed.repeated] };
}

function parseAsAnsible(text: string): ParsedYaml {
  if (text.startsWith("$ANSIBLE_VAULT")) refuseEncrypted(1);
  // A lone CR ends a line for Ansible but not for the yaml package, so a comment would hide the following lines.
  const loneCrMatch = /\r(?!\n)/.exec(text);
  if (loneCrMatch !== null)
    refuseLine(
      "inventory-line",
      lineNumberAt(text, loneCrMatch.index),
      "ends with a carriage return (CR) that has no line feed (LF)",
      { fix: "Save the file with LF line endings." },
    );
  const lines = new LineCounter();
  const document = parseYamlDocument(text, { version: "1.1", lineCounter: lines });
  const [error] = document.errors;
  if (error)
    refuseLine("inventory-line", lines.linePos(error.pos[0]).line, "is not valid YAML", {
      details: `The YAML parser reports: ${yamlErrorKind(error)}.`,
      fix: yamlErrorFix(error),
    });
  return { text, document, lineAt: (offset) => lines.linePos(offset).line, repeated: new Set() };
}

function declarationsOf({ group, line, readOrder, names, variables, port }: YamlHost): HostDeclaration[] {
  return names.map((name) => ({ group, name, line, at: readOrder, variables, port }));
}

function readGroup(state: YamlParseState, group: string, node: unknown, line: number, path: readonly string[]): void {
  if (path.includes(group))
    refuseLine("inventory-line", line, `makes the group ${group} a child of itself`, {
      fix: `Edit the lists of child groups, so that ${group} no longer contains itself, directly or through another group.`,
    });
  if (!state.known.has(group)) state.known.set(group, state.nextReadOrder++);
  for (const part of readMappingEntries(state, node, line, `the group ${group}`)) {
    if (part.name === "hosts") readHosts(state, group, part.value, part.line);
    if (part.name === "vars")
      for (const [key, value] of readVariables(state, part.value, part.line, `the variables of the group ${group}`))
        state.variables.push({ group, key, value });
    if (part.name !== "children") continue;
    for (const child of readNames(state, part.value, part.line, `the children of the group ${group}`)) {
      readGroup(state, child.name, child.value, child.line, [...path, group]);
      state.children.push({ group, child: child.name, line: child.line, at: state.nextReadOrder++ });
    }
  }
}

function readHosts(state: YamlParseState, group: string, node: unknown, hostsLine: number): void {
  const { text, document } = state;
  for (const { name, value, line, written } of readNames(state, node, hostsLine, `the hosts of the group ${group}`)) {
    const key = written?.key ?? resolveAlias(document, node);
    const start = isScalar(key) ? (key.range?.[0] ?? 0) : 0;
    const parsed = parseEntryPattern(name, line);
    const quoteLength = text.startsWith(name, start) ? 0 : text.startsWith(name, start + 1) ? 1 : undefined;
    state.pairs.push({
      ...parsed,
      group,
      line,
      readOrder: state.nextReadOrder++,
      variables: readVariables(state, value, line, "a host's variables"),
      start,
      // A host name from a YAML alias is written elsewhere and may be shared, so it has no text here to edit.
      endOffset: written ? pairEndOffset(text, written) : key === node && isScalar(key) ? (key.range?.[1] ?? 0) : start,
      patternOffset: written && quoteLength !== undefined ? start + quoteLength + parsed.offset : undefined,
      written,
    });
  }
}

function parseEntryPattern(key: string, line: number): HostPattern {
  try {
    return parseHostPattern(key);
  } catch (error) {
    if (error instanceof RangeError)
      refuseLine("inventory-line", line, "is not a valid host entry", { details: error.message });
    throw error;
  }
}

interface YamlEntry {
  readonly name: string;
  readonly value: unknown;
  readonly line: number;
  readonly written?: MappingPair;
}

/** Returns the entries under `hosts:` or `children:`. A single name counts as one entry without a value. */
function readNames(state: YamlParseState, node: unknown, line: number, description: string): YamlEntry[] {
  const only = resolveAlias(state.document, node);
  if (isScalar(only) && typeof only.value === "string")
    return [{ name: only.value, value: undefined, line: state.lineAt(only.range?.[0] ?? 0) }];
  return readMappingEntries(state, node, line, description);
}

function readMappingEntries(state: YamlParseState, node: unknown, line: number, description: string): YamlEntry[] {
  const { document, lineAt } = state;
  return readMapping(document, node, line, description, refuseDuplicateKey).map((pair) => {
    const { key, value } = pair;
    const keyLine = lineAt(key.range?.[0] ?? 0);
    if (typeof key.value !== "string" || key.value === "")
      refuseLine("inventory-line", keyLine, `has an invalid key in ${description}`, {
        details:
          key.value === "" || key.source === ""
            ? "The key is empty."
            : `YAML does not read the key \`${escapeControls(key.source ?? String(key.value))}\` as a string.`,
        fix: "Write the name of the host or group before the colon. Put quotes around a name that looks like a number or a boolean.",
      });
    return { name: key.value, value, line: keyLine, written: pair };
  });
}

/** Rejects a duplicate host or group key. Ansible uses the last one, so removing it would activate the first. */
function refuseDuplicateKey({ value }: Scalar): never {
  throw new SyntaxError(`The key ${String(value)} is listed twice.`);
}

function readMapping(
  document: Document,
  node: unknown,
  line: number,
  description: string,
  onDuplicateKey: DuplicateKeyHandler,
): MappingPair[] {
  const map = resolveAlias(document, node);
  if (!isNode(map) || (isScalar(map) && map.value === null) || (isCollection(map) && map.items.length === 0)) return [];
  if (!isMap(map)) return refuseLine("inventory-line", line, `must use a YAML mapping for ${description}`);
  return refuseIfInvalid(line, description, () => pairsOfMapping(document, map, onDuplicateKey));
}

function refuseIfInvalid<T>(line: number, description: string, read: () => T): T {
  try {
    return read();
  } catch (error) {
    if (error instanceof SyntaxError)
      refuseLine("inventory-line", line, `has an error in ${description}`, {
        details: error.message,
        fix: "Fix the YAML mapping that starts at that line.",
      });
    throw error;
  }
}

/** Reads a mapping of variables, including those that come from YAML aliases and merge keys (`<<`). */
function readVariables(
  { document, lineAt, repeated }: ParsedYaml,
  node: unknown,
  line: number,
  description: string,
  only?: ReadonlySet<string>,
): Variables {
  const onDuplicateKey: DuplicateKeyHandler = (key) => void repeated.add(lineAt(key.range?.[0] ?? 0));
  const pairs = readMapping(document, node, line, description, onDuplicateKey).filter(
    ({ key }) => only?.has(keyText(key)) ?? true,
  );
  if (pairs.length === 0) return NO_VARIABLES;
  return refuseIfInvalid(
    line,
    description,
    () =>
      new Map(
        pairs.map(({ key, value }) => [
          keyText(key),
          { form: "yaml", text: formatOnOneLine(document, value, onDuplicateKey) },
        ]),
      ),
  );
}

const keyText = ({ value, source }: Scalar): string => (typeof value === "string" ? value : (source ?? ""));

/** Returns the offset where a YAML entry's last value ends. The parser's end offset may include comments. */
function pairEndOffset(text: string, { pair }: MappingPair): number {
  const leafNodes = nodesOfPair(pair).filter((node) => !isCollection(node) || node.flow);
  const end = Math.max(...leafNodes.map((node) => node.range?.[1] ?? 0));
  const contentEnd = text.slice(0, end).trimEnd().length;
  const colonMatch = /^[ \t]*:/.exec(text.slice(contentEnd, contentEnd + 80));
  return colonMatch && !isCollection(pair.value) ? contentEnd + colonMatch[0].length : contentEnd;
}

export function nodesOfPair(pair: Pair): Node[] {
  const nodes: Node[] = [];
  for (const part of [pair.key, pair.value])
    if (isNode(part)) visit(part, { Node: (_, node) => void nodes.push(node) });
  return nodes;
}
