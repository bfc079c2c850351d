/** Reads YAML nodes as Ansible's PyYAML does, including merge keys (`<<`), and formats values on one line. */
import {
  type Document,
  isAlias,
  isCollection,
  isMap,
  isNode,
  isPair,
  isScalar,
  isSeq,
  type Node,
  type Pair,
  Scalar,
  type YAMLMap,
} from "yaml";

/** A key-value pair. `map` is the mapping in which it is written, which may be the target of an alias or `<<`. */
export interface MappingPair {
  readonly key: Scalar;
  readonly value: Node | undefined;
  readonly pair: Pair;
  readonly map: YAMLMap;
}

export type OnRepeatedKey = (key: Scalar) => void;

/** @throws SyntaxError for anything that PyYAML rejects; the caller adds the line number */
export function pairsOfMapping(
  document: Document,
  map: YAMLMap,
  onRepeated: OnRepeatedKey,
  enclosing: readonly YAMLMap[] = [],
): MappingPair[] {
  if (enclosing.includes(map)) throw new SyntaxError("an alias of itself");
  const ownPairs: MappingPair[] = [];
  // Duplicates are detected here, because the yaml package's own check takes quadratic time.
  const seenKeys = new Set<unknown>();
  const merged: MappingPair[] = [];
  for (const pair of map.items) {
    const { key, value } = pair;
    if (!isScalar(key)) throw new SyntaxError("a key that is no plain name");
    if (isMergeKey(key)) merged.push(...mergedPairs(document, value, onRepeated, [...enclosing, map]));
    else {
      if (seenKeys.size === seenKeys.add(key.value).size) onRepeated(key);
      ownPairs.push({ key, value: isNode(value) ? value : undefined, pair, map });
    }
  }
  // A duplicate key keeps its first position and its last value.
  return merged.length === 0 && seenKeys.size === ownPairs.length
    ? ownPairs
    : [...new Map([...merged, ...ownPairs].map((entry) => [String(entry.key.value), entry])).values()];
}

const isMergeKey = (key: Scalar): boolean => key.source === "<<" && key.type === "PLAIN";

/** Returns the pairs that a `<<` key merges in, in reverse order: in YAML the first wins, for callers the last. */
function mergedPairs(
  document: Document,
  value: unknown,
  onRepeated: OnRepeatedKey,
  enclosing: readonly YAMLMap[],
): MappingPair[] {
  const target = resolveAlias(document, value);
  if (isMap(target)) return pairsOfMapping(document, target, onRepeated, enclosing);
  if (!isSeq(target)) throw new SyntaxError("a << that is no mapping");
  return target.items.toReversed().flatMap((item) => {
    const each = resolveAlias(document, item);
    if (!isMap(each)) throw new SyntaxError("a << that is no mapping");
    return pairsOfMapping(document, each, onRepeated, enclosing);
  });
}

export const resolveAlias = (document: Document, node: unknown): unknown =>
  isAlias(node) ? node.resolve(document) : node;

/** Formats a node as one line of flow-style YAML. Two values with the same text are equal for Ansible. */
export function formatOnOneLine(document: Document, node: unknown, onRepeated: OnRepeatedKey): string {
  const target = resolveAlias(document, node);
  if (!isNode(target)) return "null";
  return tagOf(target) + (isScalar(target) ? scalarText(target) : collectionText(document, target, onRepeated));
}

function collectionText(document: Document, node: Node, onRepeated: OnRepeatedKey): string {
  const format = (inner: unknown): string => formatOnOneLine(document, inner, onRepeated);
  if (isMap(node))
    return `{${pairsOfMapping(document, node, onRepeated)
      .map(({ key, value }) => `${format(key)}: ${format(value)}`)
      .join(", ")}}`;
  if (!isCollection(node)) return "null";
  return `[${node.items.map((item) => (isPair(item) ? "null" : format(item))).join(", ")}]`;
}

function tagOf({ tag }: Node): string {
  if (tag === undefined) return "";
  const standardTag = /^tag:yaml\.org,2002:(.*)$/.exec(tag)?.[1];
  return standardTag === undefined ? `${tag} ` : `!!${standardTag} `;
}

/** Formats a scalar. An unquoted scalar that might not be a string, such as a number, is kept as it is written. */
function scalarText({ type, source, value }: Scalar): string {
  if (type !== Scalar.PLAIN) return JSON.stringify(typeof value === "string" ? value : (source ?? ""));
  if (source === undefined || source === "") return "null";
  return /^[\w.+~=<-][\w.+:~ -]*$/.test(source) && !/^- |: |:$|^-$/.test(source) ? source : JSON.stringify(source);
}
