/** Reads the stack's configuration, validates it against the schema, and reports each problem. */
import { z } from "zod";
import { canonicalAddress } from "./addresses.ts";
import { filterKeys, ownValue, valueAt } from "./collections.ts";
import { hiddenKey, hideInlineKeys, isPrivateKeyText } from "./inline-keys.ts";
import {
  type LogInSettings,
  type Settings,
  haproxiesIn,
  loginFields,
  settingKeys,
  settingsSchema,
} from "./settings.ts";
import { escapeControls } from "./text/quote.ts";
import { Refusal } from "./text/refusal.ts";
import { findSimilarWord } from "./text/similar-word.ts";

/**
 * Reads and validates the stack's configuration.
 * @param getConfigText returns the JSON text of a key under `openshift-masters:`, or undefined or "" if the key is not set
 * @throws Refusal with one line for each problem
 */
export const readSettings = (getConfigText: (key: string) => string | undefined, source?: SettingsSource): Settings =>
  checkSettings(Object.fromEntries(settingKeys.map((key) => [key, parseConfigValue(getConfigText(key))])), source);

/** The file from which the settings were read. */
export interface SettingsSource {
  readonly file: string;
  /** @param path a key after `openshift-masters:`, and the keys below it */
  lineOf(path: readonly PropertyKey[]): number | undefined;
  /** The keys that a Pulumi program sets in code instead. */
  readonly programKeys?: readonly string[];
  /** Set if placeholders stand in for some addresses, which therefore cannot be compared yet. */
  readonly hasPlaceholders?: boolean;
}

function suggestKey(typed: string, validKeys: readonly string[]): string {
  const meant = findSimilarWord(typed, validKeys);
  return meant === undefined ? "" : `Did you mean \`${meant}\`?`;
}

/** Finds unknown keys under `openshift-masters:`, so that a typo does not silently select a default. */
export const unknownKeys = (keys: readonly string[]): string[] =>
  keys
    .filter((key) => key.startsWith("openshift-masters:"))
    .map((key) => key.slice("openshift-masters:".length))
    .filter((key) => !(settingKeys as readonly string[]).includes(key));

/** Finds valid keys under a misspelled `openshift-masters` namespace, which would be silently ignored. */
export const findMisspelledKeys = (keys: readonly string[]): string[] =>
  keys.filter((key) => {
    const [prefix = "", name = ""] = key.split(":");
    const isMisspelled = /^open[-_]?shift[-_]?master/i.test(prefix) && prefix !== "openshift-masters";
    return isMisspelled && (settingKeys as readonly string[]).includes(name);
  });

/** Checks the stack's config keys (`namespace:name`). @throws Refusal for a key that would be silently ignored */
export function refuseUnknownKeys(keys: readonly string[]): void {
  const misspelledKeys = findMisspelledKeys(keys);
  if (misspelledKeys.length > 0)
    throw new Refusal("settings", {
      summary: `The stack configuration has a misspelled prefix in ${escapeControls(misspelledKeys.join(", "))}.`,
      details: "The key would be ignored, because only keys that start with `openshift-masters:` are read.",
      fix: "Change the prefix to `openshift-masters:`.",
    });
  const unknownKeyNames = unknownKeys(keys).map((key) => `openshift-masters:${maskedKey(key)}`);
  if (unknownKeyNames.length > 0)
    throw new Refusal("settings", {
      summary: `Unknown ${unknownKeyNames.length === 1 ? "key" : "keys"} in the stack configuration: ${unknownKeyNames.join(", ")}.`,
      details: `The valid keys after \`openshift-masters:\` are ${settingKeys.join(", ")}.`,
      fix: [...unknownKeys(keys).map((key) => suggestKey(key, settingKeys)), "Correct the name, or remove the key."],
    });
}

/** Parses a configuration value as JSON. Invalid JSON is returned as text, so that an error can quote it. */
export function parseConfigValue(text: string | undefined): unknown {
  if (text === undefined || text === "") return undefined;
  try {
    return JSON.parse(text);
  } catch {
    return text;
  }
}

/** Validates the value of each key and fills in the defaults. @throws Refusal with one line for each problem */
export function checkSettings(rawValues: Readonly<Record<string, unknown>>, source?: SettingsSource): Settings {
  const tooDeep = Object.keys(rawValues).find((key) => exceedsDepth(rawValues[key], maxDepth));
  if (tooDeep !== undefined)
    throw new Refusal("settings", {
      summary: `\`openshift-masters:${tooDeep}\` is nested more than ${maxDepth} levels deep.`,
      fix: "Correct its brackets. If it has a YAML alias that refers to itself, remove the alias.",
    });
  const definedValues = filterKeys(hideInlineKeys(rawValues), (_key, value) => value !== undefined && value !== null);
  const rawConfig: Record<string, unknown> = {
    ssh: {},
    backup: {},
    ...definedValues,
    etcd: normalizeEtcdHosts(definedValues["etcd"]),
  };
  const result = settingsSchema.safeParse(rawConfig, { error: describeRawIssue });
  const problems = result.success
    ? [
        ...(source?.hasPlaceholders ? [] : addressErrors(result.data)),
        ...inventoryErrors(result.data),
        ...remoteErrors(result.data),
      ]
    : result.error.issues.flatMap((issue) => describeIssue(issue, rawConfig, source));
  if (result.success && problems.length === 0) return result.data;
  const { file = "Pulumi.<stack>.yaml", programKeys = [] } = source ?? {};
  const program =
    programKeys.length === 0 ? "" : `your Pulumi program, which sets ${programKeys.join(", ")}, or else in `;
  throw new Refusal("settings", {
    summary: "The stack configuration is not valid.",
    details: problems.map((problem) => `- ${problem}`),
    fix: `Correct ${problems.length === 1 ? "this key" : "these keys"} in ${program}\`${escapeControls(file)}\`.`,
  });
}

const maxDepth = 20;

/** Stops at the first value that is too deep, so a cycle ends quickly. */
const exceedsDepth = (value: unknown, depth: number): boolean =>
  typeof value === "object" &&
  value !== null &&
  (depth === 0 || Object.values(value).some((inner) => exceedsDepth(inner, depth - 1)));

/** Treats `etcd.hosts` without a value as no hosts. That is what remains when the user deletes its last entry. */
const normalizeEtcdHosts = (etcd: unknown): unknown =>
  typeof etcd === "object" && etcd !== null && "hosts" in etcd && (etcd.hosts === null || etcd.hosts === "")
    ? { ...etcd, hosts: {} }
    : etcd;

type Issue = z.core.$ZodIssue;

/** The YAML terms for zod's names of types. */
const typeNames: Readonly<Record<string, string>> = {
  string: "a string",
  number: "a number",
  int: "a whole number",
  boolean: "true or false",
  array: "a list",
  object: "a mapping",
  record: "a mapping",
};

/** Only the raw issue has its schema, so the message for unknown keys is the list of the valid ones. */
function describeRawIssue(issue: z.core.$ZodRawIssue): string | undefined {
  if (issue.code === "unrecognized_keys")
    return issue.inst instanceof z.ZodObject ? Object.keys(issue.inst.shape).join() : "-";
  return issue.code === "invalid_type" ? `expected ${typeNames[issue.expected] ?? issue.expected}` : undefined;
}

function describeIssue(issue: Issue, rawConfig: unknown, source: SettingsSource | undefined): string[] {
  if (issue.code === "invalid_union" && issue.errors.length > 0) {
    const kind = valueAt(rawConfig, [...issue.path, "kind"]);
    const unionIssues = issue.errors[kind === "command" ? 0 : issue.errors.length - 1] ?? [];
    return unionIssues.flatMap((inner) =>
      describeIssue({ ...inner, path: [...issue.path, ...inner.path] }, rawConfig, source),
    );
  }
  const withLine = (text: string, path: readonly PropertyKey[]): string => {
    const line = source?.programKeys?.includes(String(path[0])) ? undefined : source?.lineOf(path);
    return line === undefined ? text : `line ${line}: ${text}`;
  };
  const subkeys = issue.path.slice(1).map((key) => (typeof key === "number" ? `[${key}]` : `.${String(key)}`));
  const location = escapeControls(`openshift-masters:${String(issue.path[0] ?? "")}${subkeys.join("")}`);
  if (issue.code !== "unrecognized_keys")
    return [withLine(`${location}: ${describeWrongValue(issue, rawConfig)}`, issue.path)];
  return issue.keys.map((key) => {
    const problem = ["unknown key", suggestKey(key, issue.message.split(","))].filter(Boolean).join(". ");
    return withLine(`${location}${location.endsWith(":") ? "" : "."}${maskedKey(key)}: ${problem}`, [
      ...issue.path,
      key,
    ]);
  });
}

function describeWrongValue(issue: Issue, rawConfig: unknown): string {
  if (issue.code === "invalid_key")
    return `${issue.issues.map(({ message }) => message).join(", ")}, but found ${maskedValue(issue.path.at(-1))}`;
  const value = valueAt(rawConfig, issue.path);
  if (value === undefined) return "this key is required, but is not set";
  // zod starts its own messages with a label, as in "Too small: expected number to be >=10".
  const expectation = issue.message.replace(/^[A-Z][a-z ]+: (?=expected)/, "");
  return `${expectation}${issue.path.some(isSecretSetting) ? "" : `, but found ${maskedValue(value)}`}`;
}

/** Checks whether a configuration key may hold a secret. Such values never appear in a message. */
export const isSecretSetting = (key: PropertyKey): boolean =>
  ["sshPassphrase", "environment", "remote"].includes(String(key));

/** Hides the part of a key that may be a secret value. After a typo, YAML can read `key:value` as a single key. */
const maskedKey = (key: string): string =>
  isPrivateKeyText(key) ? hiddenKey : escapeControls(key.replace(/(?<=[\s:=])[^]+/, "(not shown)"));

/** Matches the text after a word such as `password`, because a YAML typo can put a secret inside another value. */
const secretPattern = /(?<=passphrase|password|environment)(?!":"\(not shown\)")[^]+/i;

function maskedValue(value: unknown): string {
  const maskSecret = (key: string, inner: unknown): unknown => (isSecretSetting(key) ? "(not shown)" : inner);
  const json = JSON.stringify(value, maskSecret).replace(secretPattern, " (not shown)");
  if (isPrivateKeyText(json)) return hiddenKey;
  return escapeControls(json.length > 80 ? `${json.slice(0, 80)}…` : json);
}

type HostMap = Settings["nodes"];

const addressErrors = (settings: Settings): string[] => [
  ...duplicateHostErrors(settings),
  ...conflictingLogins(settings),
  ...testRestoreHostErrors(settings),
];

const colocationHint = " If haproxy runs on a master or a node, use the same name and address in both entries.";

function duplicateHostErrors(settings: Settings): string[] {
  const keyPathByIdentity = new Map<string, string>();
  const problems: string[] = [];
  const { masters, nodes } = settings;
  // One host may have two entries: haproxy may run on a master or a node, and etcd on a node or a load balancer.
  const loadBalancers = withoutSharedHosts(haproxiesIn(settings), { ...nodes, ...masters });
  const etcdHosts = withoutSharedHosts(settings.etcd.hosts, { ...nodes, ...loadBalancers });
  for (const [group, hosts] of Object.entries({ masters, loadBalancers, nodes, "etcd.hosts": etcdHosts }))
    for (const [name, { address, sshAddress = address }] of Object.entries<HostMap[string]>(hosts)) {
      const keyPath = `openshift-masters:${group}.${name}`;
      for (const nameOrAddress of new Set([canonicalAddress(address), canonicalAddress(sshAddress), `name ${name}`])) {
        const other = keyPathByIdentity.get(nameOrAddress);
        if (other === undefined) keyPathByIdentity.set(nameOrAddress, keyPath);
        else
          problems.push(
            `${keyPath}: ${nameOrAddress.startsWith("name ") ? "the name" : `the address ${nameOrAddress}`} is already used by ${other}. Each host needs its own name and address.${group === "loadBalancers" || other.includes(":loadBalancers.") ? colocationHint : ""}`,
          );
      }
    }
  return problems;
}

/** Leaves out the hosts that `otherHosts` also contains with the same name and address. */
const withoutSharedHosts = (hosts: HostMap, otherHosts: HostMap): HostMap =>
  filterKeys(hosts, (name, { address }) => !isSameHost(address, ownValue(otherHosts, name)));

const isSameHost = (address: string, other: HostMap[string] | undefined): boolean =>
  other !== undefined && canonicalAddress(other.address) === canonicalAddress(address);

/** Reports hosts whose two entries differ in SSH settings. A host has one SSH connection for all of its roles. */
const conflictingLogins = (settings: Settings): string[] =>
  Object.entries(haproxiesIn(settings)).flatMap(([name, balancer]) =>
    (["masters", "nodes"] as const).flatMap((group) => {
      const other = ownValue<HostMap[string]>(settings[group], name);
      if (!isSameHost(balancer.address, other)) return [];
      return (Object.keys(loginFields) as (keyof LogInSettings)[])
        .filter((key) => JSON.stringify(balancer[key]) !== JSON.stringify(other?.[key]))
        .map(
          (key) =>
            `openshift-masters:loadBalancers.${name}.${key}: differs from openshift-masters:${group}.${name}.${key}. Both entries are for the same host, so give them the same SSH settings.`,
        );
    }),
  );

/** Reports an error if the host for test restores is also listed elsewhere in the configuration, with another address. */
function testRestoreHostErrors({ backup: { rehearsal }, ...settings }: Settings): string[] {
  if (typeof rehearsal === "boolean") return [];
  return (["masters", "loadBalancers", "nodes"] as const).flatMap((group) => {
    const entry = settings[group][rehearsal.host];
    if (entry === undefined || !("address" in entry)) return [];
    if (canonicalAddress(entry.address) === canonicalAddress(rehearsal.address)) return [];
    return [
      `openshift-masters:backup.rehearsal.address: ${rehearsal.host} has the address ${entry.address} in openshift-masters:${group}. Use the same address here.`,
    ];
  });
}

const inventoryErrors = ({ inventory: { host: remoteHost, ...inventory } }: Settings): string[] => [
  ...(["address", "path"] as const)
    .filter((key) => remoteHost !== undefined && inventory[key] === undefined)
    .map((key) => `openshift-masters:inventory.${key}: this key is required when inventory.host is set`),
  ...Object.keys(loginFields)
    .filter((key) => remoteHost === undefined && key in inventory)
    .map((key) => `openshift-masters:inventory.${key}: this key needs inventory.host`),
  ...(remoteHost !== undefined && inventory.commit
    ? [
        "openshift-masters:inventory.commit: cannot be used with inventory.host, because only an inventory on this machine can be committed to git",
      ]
    : []),
];

const remoteErrors = ({ backup: { remote, encrypt } }: Settings): string[] =>
  remote !== undefined && encrypt === undefined
    ? [
        "openshift-masters:backup.encrypt: this key is required when backup.remote is set, because every upload is encrypted",
      ]
    : [];
