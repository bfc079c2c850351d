/** In what the master-config.yaml of two masters differ. Only names of keys are told: values may be secret. */
import { parseDocument } from "yaml";
import { type HostIdentity, addressMatcher } from "./addresses.ts";
import { sortedKeysJson } from "./collections.ts";

interface ConfigOfHost {
  readonly text: string;
  readonly host: HostIdentity;
}

/** The members of etcd, and patterns of the host's own names. */
const ownKeys = ["etcdClientInfo", "corsAllowedOrigins"];

/** Top-level keys, but for the hosts' own names and the lists of masters; none if a file is not understood. */
export function differingSettings(first: ConfigOfHost, second: ConfigOfHost): string[] {
  const matchers = [first, second].map(({ host }) => addressMatcher(host));
  const [ours, theirs] = [first, second].map(({ text }) => parseMasterSettings(text));
  if (ours === undefined || theirs === undefined) return [];
  const comparable = (value: unknown): string =>
    sortedKeysJson(value)
      .replace(/"masterCount":"?\d+"?/, "")
      .replace(/[\w.-]+/g, (word) => (matchers.some((isHost) => isHost(word)) ? "" : word));
  return Object.keys({ ...ours, ...theirs }).filter(
    (key) => !ownKeys.includes(key) && comparable(ours[key]) !== comparable(theirs[key]),
  );
}

/** Undefined if the text is not a YAML mapping. */
export function parseMasterSettings(text: string): Record<string, unknown> | undefined {
  try {
    const document = parseDocument(text, { uniqueKeys: false, logLevel: "silent" });
    const settings: unknown = document.errors.length > 0 ? null : document.toJS();
    return typeof settings === "object" && settings !== null ? { ...settings } : undefined;
  } catch {
    // too many aliases
    return undefined;
  }
}
