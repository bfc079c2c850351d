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

export type DuplicateKeyHandler = (key: Scalar) => void;

/** @throws SyntaxError for anything that PyYAML rejects; the caller adds the line number */
export function pairsOfMapping(document: Document, map: YAMLMap, onDuplicateKey: DuplicateKeyHandler): MappingPair[] {
  const ownPairs: MappingPair[] = [];
  // Duplicates are detected here, because the yaml package's own check takes quadratic time.
  const seenKeys = new Set<unknown>();
  const pairsFromMerge: MappingPair[] = [];
  for (const pair of map.items) {
    const { key, value } = pair;
    if (!isScalar(key))
      throw new SyntaxError("One of the keys is a list, a mapping or an alias (*name), but each key must be a string.");
    if (isMergeKey(key)) pairsFromMerge.push(...resolveMergeKey(document, value, onDuplicateKey));
    else {
      if (seenKeys.size === seenKeys.add(key.value).size) onDuplicateKey(key);
      ownPairs.push({ key, value: isNode(value) ? value : undefined, pair, map });
    }
  }
  // A duplicate key keeps its first position and its last value.
  return pairsFromMerge.length === 0 && seenKeys.size === ownPairs.length
    ? ownPairs
    : [...new Map([...pairsFromMerge, ...ownPairs].map((entry) => [String(entry.key.value), entry])).values()];
}

const isMergeKey = (key: Scalar): boolean => key.source === "<<" && key.type === "PLAIN";

/** Returns the pairs that a `<<` key merges in, in reverse order: in YAML the first wins, for callers the last. */
function resolveMergeKey(document: Document, value: unknown, onDuplicateKey: DuplicateKeyHandler): MappingPair[] {
  const target = resolveAlias(document, value);
  if (isMap(target)) return pairsOfMapping(document, target, onDuplicateKey);
  if (!isSeq(target)) throw new SyntaxError("The value of a merge key (<<) is not a mapping.");
  return target.items.toReversed().flatMap((item) => {
    const mapping = resolveAlias(document, item);
    if (!isMap(mapping)) throw new SyntaxError("An item of a merge key (<<) is not a mapping.");
    return pairsOfMapping(document, mapping, onDuplicateKey);
  });
}

export const resolveAlias = (document: Document, node: unknown): unknown =>
  isAlias(node) ? node.resolve(document) : node;

/** Formats a node as one line of flow-style YAML. Two values with the same text are equal for Ansible. */
export function formatOnOneLine(document: Document, node: unknown, onDuplicateKey: DuplicateKeyHandler): string {
  const target = resolveAlias(document, node);
  if (!isNode(target)) return "null";
  return tagOf(target) + (isScalar(target) ? scalarText(target) : collectionText(document, target, onDuplicateKey));
}

function collectionText(document: Document, node: Node, onDuplicateKey: DuplicateKeyHandler): string {
  const format = (child: unknown): string => formatOnOneLine(document, child, onDuplicateKey);
  if (isMap(node))
    return `{${pairsOfMapping(document, node, onDuplicateKey)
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
