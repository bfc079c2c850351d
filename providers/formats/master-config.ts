/**
 * Edits `etcdClientInfo.urls` and `masterCount` in master-config.yaml, and NO_PROXY in master.env. The `yaml` package
 * only finds positions. The text is edited in place, so that comments, quotes and line endings are preserved.
 */
import { type CST, type Node, type Scalar, type YAMLMap, type YAMLSeq, isAlias, isMap, isScalar, isSeq } from "yaml";
import { type HostIdentity, addressMatcher, isAddressOf, withoutReusedAddresses } from "./addresses.ts";
import { memoizeRecent, sortedKeysJson, valueAt } from "./collections.ts";
import { hostOfUrl } from "./etcd/conf.ts";
import { parseYamlDocument, parseYamlDocuments, yamlErrorFix, yamlErrorKind } from "./parse-yaml.ts";
import { appendItem, dropItems, effectiveAssignment, splitItems } from "./shell-assignments.ts";
import { maskValue } from "./masked-file.ts";
import { type Explanation, tryOrUndefined } from "./text/explained-error.ts";
import { eolOfText, lineEnd, lineNumberAt, lineStart } from "./text/lines.ts";
import type { RefusalCode } from "./text/refusal-codes.ts";
import { Refusal } from "./text/refusal.ts";

const URLS_KEY = "etcdClientInfo.urls";
const COUNT_KEY = "kubernetesMasterConfig.masterCount";
const NO_PROXY_KEYS = ["NO_PROXY", "no_proxy"];

const oneUrlPerLine = "Write each URL on its own line, as `- <url>`.";

interface EditResult {
  readonly text: string;
  /** The items that were removed from the list. */
  readonly dropped: string[];
}

/** A YAML node with its offsets in the text: `[start, end of the value, end including its comment]`. */
type RangedNode = Node & { range: [number, number, number] };

interface ClientUrl {
  readonly url: string;
  readonly node: RangedNode & Scalar;
}

/**
 * Removes the host's URLs from `etcdClientInfo.urls`, and updates `masterCount` if that key exists.
 * @param otherHostNames a URL without a domain does not match the host if one of these has the same short name
 * @throws Refusal for invalid YAML, removal of the last URL, or an unsafe layout (duplicate keys, aliases, anchors)
 */
export function dropMasterFromConfig(
  yaml: string,
  host: HostIdentity,
  masterCount: number,
  otherHostNames: readonly string[] = [],
): EditResult {
  if (!Number.isInteger(masterCount) || masterCount < 1)
    throw new Refusal("master-count-impossible", {
      summary: `Cannot set ${COUNT_KEY} to ${masterCount}.`,
      details: "The value is the number of remaining masters, which must be at least 1.",
      fix: "Keep at least one master in `openshift-masters:masters`.",
    });
  const { text, dropped } = dropUrls(yaml, host, otherHostNames);
  return { text: withMasterCount(text, masterCount), dropped };
}

/** Updates `masterCount` if that key exists. @throws Refusal if the YAML is invalid or unsafe to edit */
export function withMasterCount(yaml: string, masterCount: number): string {
  const count = findMasterCount(yaml);
  if (count === undefined || count.value === masterCount) return yaml;
  const [start, end] = count.node.range;
  const quote = /^["']/.exec(yaml.slice(start, end))?.[0] ?? "";
  return `${yaml.slice(0, start)}${quote}${masterCount}${quote}${yaml.slice(end)}`;
}

/** Appends a URL to `etcdClientInfo.urls`, in the style of the last item. @throws Refusal for an unsafe edit */
export function addClientUrl(yaml: string, url: string): string {
  const sequence = urlSequence(yaml);
  const last = urlsOf(yaml, sequence).at(-1);
  if (sequence === undefined || last === undefined) return yaml;
  const [start, end] = last.node.range;
  const isPlain = last.node.type === "PLAIN" && !(sequence.flow === true && url.includes("["));
  const quote = isPlain ? "" : last.node.type === "QUOTE_SINGLE" ? "'" : '"';
  const item = quote + url + quote;
  if (sequence.flow === true) return `${yaml.slice(0, end)}, ${item}${yaml.slice(end)}`;
  const [itemStart] = blockItemRange(yaml, sequence, sequence.items.length - 1, last.node);
  const indent = /^[ \t]*/.exec(yaml.slice(itemStart, start))?.[0] ?? "";
  const itemEnd = end + yaml.slice(end).search(/\r?\n|$/);
  return `${yaml.slice(0, itemEnd)}${eolOfText(yaml)}${indent}- ${item}${yaml.slice(itemEnd)}`;
}

/** Returns `etcdClientInfo.urls`, or an empty list if the key is absent. @throws Refusal for unsupported YAML */
export function clientUrls(yaml: string): string[] {
  return urlsOf(yaml, urlSequence(yaml)).map(({ url }) => url);
}

/** Returns `masterCount`, or undefined if the key is absent. @throws Refusal for unsupported YAML */
export function masterCountOf(yaml: string): number | undefined {
  return findMasterCount(yaml)?.value;
}

/** Removes the host's exact name and addresses from NO_PROXY and no_proxy. @throws Refusal for an unsafe edit */
export function dropNoProxy(env: string, host: HostIdentity): EditResult {
  let text = env;
  const droppedItems = NO_PROXY_KEYS.flatMap((key) => {
    if (refersToOtherKey(text, key)) return [];
    const assignment = effectiveAssignment(text, key);
    if (assignment === undefined) return [];
    const editResult = dropItems(text, assignment, addressMatcher(withoutReusedAddresses(host)));
    text = editResult.text;
    return editResult.dropped;
  });
  return { text, dropped: droppedItems };
}

/** Appends the items from `findMissingItems` to NO_PROXY and no_proxy. @throws Refusal for an unsafe edit */
export const addNoProxy = (
  env: string,
  findMissingItems: (items: readonly string[], key: string) => readonly string[],
): string =>
  NO_PROXY_KEYS.reduce((text, key) => {
    const assignment = refersToOtherKey(text, key) ? undefined : effectiveAssignment(text, key);
    const items = assignment === undefined ? [] : findMissingItems(splitItems(assignment.value), key);
    return assignment === undefined || items.length === 0 ? text : appendItem(text, assignment, items.join(","));
  }, env);

/**
 * Returns the items of `key` (NO_PROXY or no_proxy). If `key` is unset or refers to the other variable, returns the
 * items of that variable. @throws Refusal as `dropNoProxy` does
 */
export function noProxyList(env: string, key: string): string[] {
  for (const candidateKey of new Set([key, ...NO_PROXY_KEYS])) {
    const assignment = refersToOtherKey(env, candidateKey) ? undefined : effectiveAssignment(env, candidateKey);
    if (assignment !== undefined) return splitItems(assignment.value);
  }
  return [];
}

/** Checks for `no_proxy=$NO_PROXY` or `NO_PROXY=$no_proxy`. */
function refersToOtherKey(env: string, key: string): boolean {
  const last = env.split(/\r?\n/).findLast((line) => new RegExp(`^\\s*(?:export\\s+)?${key}=`).test(line)) ?? "";
  const other = key === "NO_PROXY" ? "no_proxy" : "NO_PROXY";
  return new RegExp(`=(["]?)\\$(?:${other}|\\{${other}\\})\\1\\s*(?:#.*)?$`).test(last);
}

/** Removes one URL at a time and parses the text again, because each removal shifts the offsets. */
function dropUrls(yaml: string, host: HostIdentity, otherHostNames: readonly string[]): EditResult {
  const sequence = urlSequence(yaml);
  const urls = urlsOf(yaml, sequence);
  const index = urls.findIndex(({ url }) => urlMatchesHost(host, hostOfUrl(url), urls, otherHostNames));
  const leavingUrl = urls[index];
  if (sequence === undefined || leavingUrl === undefined) return { text: yaml, dropped: [] };
  const { url, node } = leavingUrl;
  if (urls.length === 1)
    throw refusalAt(yaml, node.range[0], "last-url", {
      summary: `Removing ${maskValue(url)} would leave ${URLS_KEY} empty.`,
      details: "The API server on this master has no other etcd URL, so it could no longer connect to etcd.",
      fix: `Add the client URLs of the remaining etcd members to ${URLS_KEY}.`,
    });
  if (node.anchor !== undefined || node.tag !== undefined) {
    throw refusalAt(yaml, node.range[0], "url-anchored", {
      summary: `${maskValue(url)} in ${URLS_KEY} has a YAML anchor or tag.`,
      details: "Other lines may depend on the anchor or tag, so the URL cannot be removed safely.",
      fix: "Write the URL without the anchor or tag.",
    });
  }
  const [start, end] =
    sequence.flow === true ? flowItemRange(yaml, urls, index) : blockItemRange(yaml, sequence, index, node);
  const rest = dropUrls(yaml.slice(0, start) + yaml.slice(end), host, otherHostNames);
  return { text: rest.text, dropped: [url, ...rest.dropped] };
}

/** Checks whether a URL points to this host. A name without domain matches only if no other host or URL has it. */
function urlMatchesHost(
  host: HostIdentity,
  urlHost: string,
  urls: readonly ClientUrl[],
  otherHostNames: readonly string[],
): boolean {
  if (isAddressOf(host, urlHost)) return true;
  const shortName = shortHostName(host.name);
  const sameNameUrls = urls.filter(({ url }) => shortHostName(hostOfUrl(url)) === shortName);
  return (
    urlHost.toLowerCase() === shortName &&
    sameNameUrls.length === 1 &&
    !otherHostNames.some((other) => shortHostName(other) === shortName)
  );
}

const shortHostName = (name: string): string => name.toLowerCase().split(".")[0] ?? "";

/** Returns the offsets of a `- url` item's lines, with its trailing comment. Other comment lines are excluded. */
function blockItemRange(yaml: string, sequence: YAMLSeq, index: number, { range }: RangedNode): [number, number] {
  const { items } = sequence.srcToken as CST.BlockSequence;
  const dashTokens = items.flatMap(({ start }) => start.filter((token) => token.type === "seq-item-ind"));
  const dashOffset = dashTokens[index]?.offset ?? range[0];
  const start = lineStart(yaml, dashOffset);
  if (dashTokens.length === sequence.items.length && /^[ \t]*$/.test(yaml.slice(start, dashOffset)))
    return [start, lineEnd(yaml, range[1])];
  throw refusalAt(yaml, dashOffset, "urls-share-line", {
    summary: `The layout of ${URLS_KEY} cannot be edited safely.`,
    fix: oneUrlPerLine,
  });
}

/** Returns the offsets of an item of `[a, b]` with one comma, or of its whole line if it is alone on the line. */
function flowItemRange(yaml: string, urls: readonly ClientUrl[], index: number): [number, number] {
  const [start, end] = urls[index]?.node.range ?? [0, 0];
  const trailingComma = /^[ \t]*,[ \t]*/.exec(yaml.slice(end))?.[0];
  if (trailingComma !== undefined) return expandToLine(yaml, start, end + trailingComma.length);
  const previousEnd = urls[index - 1]?.node.range[1] ?? start;
  if (index === urls.length - 1 && /^\s*,\s*$/.test(yaml.slice(previousEnd, start))) return [previousEnd, end];
  throw refusalAt(yaml, start, "urls-with-comments", {
    summary: `${URLS_KEY} has comments between its items, so it cannot be edited safely.`,
    fix: `Rewrite the list without the brackets and without those comments. ${oneUrlPerLine}`,
  });
}

function expandToLine(yaml: string, start: number, end: number): [number, number] {
  const lineStart = yaml.lastIndexOf("\n", start - 1) + 1;
  const rest = /^(?:#[^\n]*)?\r?\n/.exec(yaml.slice(end))?.[0];
  const isAtLineStart = lineStart > 0 && /^[ \t]*$/.test(yaml.slice(lineStart, start));
  return isAtLineStart && rest !== undefined ? [lineStart, end + rest.length] : [start, end];
}

function urlsOf(yaml: string, sequence: YAMLSeq | undefined): ClientUrl[] {
  return (sequence?.items ?? []).map((item) => {
    const node = item as RangedNode;
    if (isScalar(node) && typeof node.value === "string" && !node.type?.startsWith("BLOCK"))
      return { url: node.value, node };
    throw refusalAt(yaml, node.range[0], "url-not-plain", {
      summary: `An item of ${URLS_KEY} is not a plain URL.`,
      details: isAlias(node) ? "The item is a YAML alias." : "The item is not a simple one-line string.",
      fix: oneUrlPerLine,
    });
  });
}

function urlSequence(yaml: string): YAMLSeq | undefined {
  const node = nodeAt(yaml, ["etcdClientInfo", "urls"]);
  if (node === undefined || (isScalar(node) && node.value === null)) return undefined;
  if (isSeq(node)) return node;
  throw refusalAt(yaml, node.range[0], "urls-not-listed", {
    summary: `${URLS_KEY} is not a list of URLs.`,
    fix: oneUrlPerLine,
  });
}

function findMasterCount(yaml: string): { value: number; node: RangedNode } | undefined {
  const node = nodeAt(yaml, ["kubernetesMasterConfig", "masterCount"]);
  if (node === undefined) return undefined;
  // A quoted number is accepted too. It does no harm, because OpenShift 3.11 no longer reads `masterCount`.
  const value = isScalar(node) && /^\d+$/.test(String(node.value)) ? Number(node.value) : undefined;
  if (value !== undefined) return { value, node };
  throw refusalAt(yaml, node.range[0], "master-count-not-number", {
    summary: `${COUNT_KEY} is not a whole number.`,
    fix: "Set it to the number of masters.",
  });
}

/** Returns the node at a path of two keys, or undefined if a key is absent or the parent is null. */
function nodeAt(yaml: string, path: readonly [string, string]): RangedNode | undefined {
  const parent = findChild(yaml, cachedRootMapping(yaml), path[0]);
  if (parent === undefined || (isScalar(parent) && parent.value === null)) return undefined;
  if (isMap(parent)) return findChild(yaml, parent, path[1]);
  throw refusalAt(yaml, parent.range[0], "key-not-mapping", {
    summary: `${path[0]} is not a YAML mapping.`,
    fix: `Write ${path[0]} as a mapping, with ${path[1]} as one of its keys.`,
  });
}

/** Returns a key's value. Aliases and merge keys are refused, as editing their source would change other settings. */
function findChild(yaml: string, map: YAMLMap, key: string): RangedNode | undefined {
  const matchingItems = map.items.filter((item) => isScalar(item.key) && item.key.value === key);
  if (matchingItems.length > 1) {
    const lines = matchingItems.map((item) => lineNumberAt(yaml, (item.key as RangedNode).range[0]));
    throw new Refusal("key-duplicate", {
      summary: `The key ${key} is set more than once.`,
      fix: "Keep only the last one, which is the one that OpenShift uses.",
    }).at(`line ${lines.join(" and line ")}`);
  }
  const node = map.get(key, true) as RangedNode | undefined;
  const line = `line ${lineNumberAt(yaml, (node ?? (map as RangedNode & YAMLMap)).range[0])}`;
  if (node === undefined && map.items.some((item) => isScalar(item.key) && item.key.source === "<<"))
    throw new Refusal("key-merged", {
      summary: `The mapping at this line has a YAML merge key (<<), but no \`${key}\` key of its own.`,
      details: `\`${key}\` may come from the merge key. A merged value cannot be edited safely.`,
      fix: `Write \`${key}\` and its value directly in the mapping at this line.`,
    }).at(line);
  if (isAlias(node))
    throw new Refusal("key-aliased", {
      summary: `${key} is a YAML alias (*${node.source}), so it cannot be edited safely.`,
      fix: "Replace the alias with its value.",
    }).at(line);
  return node;
}

/** The parsed YAML is cached, because every plan and check reads the same few files. Callers must not modify it. */
const cachedRootMapping = memoizeRecent(32, parseRootMapping);

function parseRootMapping(yaml: string): YAMLMap {
  // OpenShift 3.11 uses the last of two duplicate keys, so duplicates only matter for the keys that are edited here.
  const documents = parseYamlDocuments(yaml, { keepSourceTokens: true });
  const error = documents.flatMap((document) => document.errors)[0];
  if (error !== undefined)
    throw refusalAt(yaml, error.pos[0], "yaml-invalid", {
      summary: "The file is not valid YAML.",
      details: `The YAML parser reports: ${yamlErrorKind(error)}.`,
      fix: yamlErrorFix(error),
    });
  const [root] = documents.map((document) => document.contents);
  if (documents.length > 1)
    throw refusalAt(yaml, documents[1]?.range[0] ?? 0, "yaml-multiple-documents", {
      summary: "The file contains more than one YAML document.",
      fix: "Keep only the document that has the master's configuration.",
    });
  if (isMap(root)) return root;
  throw new Refusal("yaml-not-mapping", {
    summary: "The file is empty, or is not a YAML mapping.",
    fix: "Check that the file contains the master's configuration.",
  }).at("line 1");
}

const refusalAt = (yaml: string, offset: number, code: RefusalCode, explanation: Explanation): Refusal =>
  new Refusal(code, explanation).at(`line ${lineNumberAt(yaml, offset)}`);

interface HostAndConfig {
  readonly text: string;
  readonly host: HostIdentity;
}

/** These keys differ between masters by design: they list the etcd members and patterns of the host's own names. */
const perHostKeys = ["etcdClientInfo", "corsAllowedOrigins"];

/** Lists the top-level keys that differ between two masters' configs, except per-host values. Empty for bad YAML. */
export function differingSettings(firstMaster: HostAndConfig, secondMaster: HostAndConfig): string[] {
  const matchers = [firstMaster, secondMaster].map(({ host }) => addressMatcher(host));
  const [firstConfig, secondConfig] = [firstMaster, secondMaster].map(({ text }) => parseMasterSettings(text));
  if (firstConfig === undefined || secondConfig === undefined) return [];
  const normalize = (value: unknown): string =>
    sortedKeysJson(value)
      .replace(/"masterCount":"?\d+"?/, "")
      .replace(/[\w.-]+/g, (word) => (matchers.some((isHost) => isHost(word)) ? "" : word));
  return Object.keys({ ...firstConfig, ...secondConfig }).filter(
    (key) => !perHostKeys.includes(key) && normalize(firstConfig[key]) !== normalize(secondConfig[key]),
  );
}

// The yaml package throws for an alias without an anchor.
const recentSettings = memoizeRecent(32, (text) => ({ settings: tryOrUndefined(() => parseMapping(text)) }));

/** Parses master-config.yaml. Returns undefined if the text is not a YAML mapping. */
export const parseMasterSettings = (text: string): Readonly<Record<string, unknown>> | undefined =>
  recentSettings(text).settings;

function parseMapping(text: string): Record<string, unknown> | undefined {
  const document = parseYamlDocument(text.replaceAll(/\r\n?/g, "\n"), { logLevel: "silent" });
  const settings: unknown = document.errors.length > 0 ? null : document.toJS();
  return typeof settings === "object" && settings !== null ? { ...settings } : undefined;
}

/** Returns the `address:port` on which the API listens, or "" if it is not set. */
export function bindAddressOf(text: string): string {
  const bindAddress = valueAt(parseMasterSettings(text), ["servingInfo", "bindAddress"]);
  return typeof bindAddress === "string" ? bindAddress : "";
}

export const servingPortOf = (text: string): number | undefined =>
  Number(/:(\d{1,5})$/.exec(bindAddressOf(text))?.[1]) || undefined;
