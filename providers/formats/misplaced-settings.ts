/** Finds settings in places of a configuration file that Pulumi ignores without a message. */
import { type Document, LineCounter, type Pair, isAlias, isMap, isNode, isPair, isScalar, isSeq, visit } from "yaml";
import { parseYamlDocuments } from "./parse-yaml.ts";
import { settingKeys, settingsSchema } from "./settings.ts";
import { escapeControls } from "./text/quote.ts";
import { Refusal } from "./text/refusal.ts";

const maxListedKeys = 20;

const prefixPattern = /^open[-_]?shift[-_]?masters?(?::config)?(?::|$)/i;

/** Cuts the key off before anything that may be a value. After a typo, YAML can read `key:secret` as a single key. */
const keyOf = ({ key }: Pair): string =>
  /^(?:<<|open[\w-]*(?::config)?:[\w.-]*|[\w.:-]*)/i.exec(isScalar(key) ? (key.source ?? "").trim() : "")?.[0] ?? "";

const nameOf = (pair: Pair): string => keyOf(pair).replace(prefixPattern, "");

const hasSettingName = (pair: Pair): boolean => settingKeys.some((name) => name === nameOf(pair).split(".")[0]);

const backupKeys = Object.keys(settingsSchema.shape.backup.shape);

/** A key without a setting's name, such as a bare `openshift-masters:`, may hold any setting. */
const mayConcernBackups = (pair: Pair): boolean => !hasSettingName(pair) || nameOf(pair).startsWith("backup");

/** Returns the pairs of a mapping, including those that it gets through aliases and merge keys. */
function pairsOf(node: unknown, document: Document, seen = new Set<unknown>()): Pair[] {
  if (seen.has(node)) return [];
  seen.add(node);
  if (isAlias(node)) return pairsOf(node.resolve(document), document, seen);
  if (isSeq(node)) return node.items.flatMap((item) => pairsOf(item, document, seen));
  if (!isMap(node)) return [];
  return node.items.flatMap((pair) => (keyOf(pair) === "<<" ? pairsOf(pair.value, document, seen) : [pair]));
}

/** Checks whether a key outside `config:` was meant as a setting. @param parents the keys above it */
function isMeantAsSetting(pair: Pair, parents: readonly string[]): boolean {
  const hasPrefix = prefixPattern.test(keyOf(pair));
  const isAnchor = isNode(pair.value) && pair.value.anchor !== undefined;
  if (parents.length === 0)
    return hasPrefix || ((hasSettingName(pair) || backupKeys.includes(keyOf(pair))) && !isAnchor);
  // Pulumi itself reads settings in these two places.
  if (["environment.values.pulumiConfig", "template.config"].includes(parents.join("."))) return false;
  return hasSettingName(pair) && (hasPrefix || parents.join(".") === "config");
}

function misplacedPairs(document: Document, isFirst: boolean): { pair: Pair; place: string }[] {
  const config = pairsOf(document.contents, document).findLast((pair) => keyOf(pair) === "config");
  const readPairs = new Set(isFirst ? pairsOf(config?.value, document) : []);
  const found: { pair: Pair; place: string }[] = [];
  visit(document, {
    Pair(_key, pair, path) {
      const parents = path.filter(isPair).map(keyOf);
      if (readPairs.has(pair) || !isMeantAsSetting(pair, parents)) return;
      const place = parents.length === 0 ? "at the top level" : "nested under another key";
      found.push({ pair, place: isFirst ? place : "in a second YAML document, after `---`" });
    },
  });
  return found;
}

/** Returns a refusal if the text has misplaced settings. It shows no values, because they may be secrets. */
export function findMisplacedSettings(file: string, text: string, only?: "backup"): Refusal[] {
  const lineCounter = new LineCounter();
  const lines = parseYamlDocuments(text, { lineCounter })
    .flatMap((document, index) => misplacedPairs(document, index === 0))
    .filter(({ pair }) => only === undefined || mayConcernBackups(pair))
    .map(({ pair, place }) => {
      const { line } = lineCounter.linePos(isNode(pair.key) ? (pair.key.range?.[0] ?? 0) : 0);
      return `- line ${line}: \`${keyOf(pair).slice(0, 80)}\` is ${place}`;
    });
  if (lines.length === 0) return [];
  return [
    new Refusal("settings", {
      summary: `${escapeControls(file)} has ${lines.length === 1 ? "a misplaced setting, which has" : `${lines.length} misplaced settings, which have`} no effect.`,
      details: lines.slice(0, maxListedKeys),
      fix: "Move each key directly under the existing `config:` line, indented with ordinary spaces like the other settings. If the key is already there, merge the two.",
    }),
  ];
}
