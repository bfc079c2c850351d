/** Parses a Pulumi configuration file. Errors never quote its content, which may include secrets. */
import { type Document, LineCounter, isMap, isNode, isScalar, isSeq, visit } from "yaml";
import type { SettingsSource } from "./check-settings.ts";
import { parseYamlDocument, yamlErrorFix, yamlErrorKind } from "./parse-yaml.ts";
import { Refusal } from "./text/refusal.ts";

export const isYamlMapping = (value: unknown): value is Record<string, unknown> =>
  typeof value === "object" && value !== null && !Array.isArray(value);

const maxNesting = 100;

/** The parser needs hundreds of bytes for each open bracket, so this is checked first. Quoted JSON counts too. */
export function refuseDeepNesting(file: string, text: string): void {
  let depth = 0;
  for (const { 0: mark, index } of text.matchAll(/[[\]{}]|(?:[-?:][ \t]+){100}/g)) {
    depth = mark.length > 1 ? Infinity : "[{".includes(mark) ? depth + 1 : Math.max(0, depth - 1);
    if (depth > maxNesting)
      throw new Refusal("settings", {
        summary: `${file} is nested more than ${maxNesting} levels deep at line ${text.slice(0, index).split("\n").length}.`,
        fix: "Check that it is the right configuration file, and that its brackets are closed.",
      });
  }
}

/** Returns the position of the first key that its mapping already has. */
function findDuplicateKey(document: Document): number | undefined {
  const positions: number[] = [];
  visit(document, {
    Map(_key, { items }) {
      const seen = new Set<unknown>();
      const keys = items.map(({ key }) => key).filter((key) => isScalar(key));
      const duplicate = keys.find(({ value }) => seen.size === seen.add(value).size);
      if (duplicate?.range) positions.push(duplicate.range[0]);
    },
  });
  return positions.toSorted((a, b) => a - b)[0];
}

/** Treats an empty file as an empty mapping. A syntax error throws a Refusal with the file and line. */
export function parseYamlMapping(file: string, text: string): Record<string, unknown> {
  const lineCounter = new LineCounter();
  const document = parseYamlDocument(text, { lineCounter, merge: true });
  const [error] = document.errors;
  const position = error?.pos[0] ?? findDuplicateKey(document);
  if (position !== undefined) {
    const { line, col } = lineCounter.linePos(position);
    const kind = error ? yamlErrorKind(error) : "duplicate key";
    throw new Refusal("settings", {
      summary: `${file} is not valid YAML at line ${line}, column ${col} (${kind}).`,
      fix: error
        ? yamlErrorFix(error)
        : "Merge the contents of that key into the earlier key of the same name. A key, such as `config:`, may appear only once.",
    });
  }
  const content = resolveAliases(file, document) ?? {};
  if (isYamlMapping(content)) return content;
  throw new Refusal("settings", {
    summary: `${file} does not contain a YAML mapping (\`key: value\` lines).`,
    fix: "Check that it is the right configuration file.",
  });
}

function resolveAliases(file: string, document: Document): unknown {
  try {
    return document.toJS();
  } catch {
    throw new Refusal("settings", {
      summary: `${file} has a YAML alias that cannot be resolved.`,
      details: "YAML treats an unquoted value that starts with `*` as an alias.",
      fix: "Put quotes around values that start with `*`.",
    });
  }
}

/** @param readText is called only if a line is needed */
export function settingsSource(file: string, readText: () => string): SettingsSource {
  let lines: Map<string, number> | undefined;
  return {
    file,
    // A key that is not set has the line of the mapping that lacks it.
    lineOf: ([key, ...below]) => {
      const known = (lines ??= linesByPath(readText()));
      const path = ["config", `openshift-masters:${String(key)}`, ...below.map(String)];
      const paths = path.slice(1).map((_part, at) => path.slice(0, at + 2).join("\n"));
      return paths.map((each) => known.get(each)).findLast((line) => line !== undefined);
    },
  };
}

function linesByPath(text: string): Map<string, number> {
  const [lineCounter, lines] = [new LineCounter(), new Map<string, number>()];
  const add = (path: readonly string[], start: unknown, value: unknown): void => {
    if (isNode(start) && start.range) lines.set(path.join("\n"), lineCounter.linePos(start.range[0]).line);
    if (isSeq(value)) value.items.forEach((item, at) => add([...path, String(at)], item, item));
    if (isMap(value)) for (const pair of value.items) add([...path, String(pair.key)], pair.key, pair.value);
  };
  add([], undefined, parseYamlDocument(text, { lineCounter, merge: true }).contents);
  return lines;
}
