/** Recognizes a private key that was given in place of its path, so that it is neither shown nor stored. */
import { escapeControls } from "./text/quote.ts";
import { Refusal } from "./text/refusal.ts";

const keyPatterns = [
  /PRIVATE KEY ?----|PuTTY-User-Key-File-\d/,
  /AGE-(?:SECRET-KEY|PLUGIN)-(?:[A-Z\d]+-)*1[A-Z\d]{20}/i,
  // An OpenSSH key without its first line, and a whole PEM file in base64.
  /b3BlbnNzaC1rZXktdjE|LS0tLS1CRUdJTi/,
  // The base64 of an RSA, ECDSA or Ed25519 key in DER.
  /\bM(?:II..[AQgw]IBA|I[GH].AgE|HcCAQEE|C4CAQAw)[A-Za-z\d+/]{40}/,
];

export const isPrivateKeyText = (text: string): boolean => keyPatterns.some((pattern) => pattern.test(text));

export const hiddenKey = "(private key, not shown)";

export const keyFileAdvice = "Save the key in a file with mode 0600, and give the path of that file instead.";

/** The settings that take the path of a key file, or of another file for SSH. */
const pathSettings = ["privateKeyPath", "encrypt", "identity", "knownHosts", "config"];

/** The deepest of them is `etcd.hosts.<name>.bastion.privateKeyPath`. The limit also ends a cycle of YAML aliases. */
const maxDepth = 5;

/** Replaces each key in the settings with `hiddenKey`. @param onKey called with the name of each such setting */
export function hideInlineKeys<T>(settings: T, onKey?: (setting: string) => void, path: readonly string[] = []): T {
  if (typeof settings !== "object" || settings === null || Array.isArray(settings)) return settings;
  // The variables for a load balancer's commands may be keys.
  if (path.length === maxDepth || path[2] === "environment") return settings;
  const entries = Object.entries(settings).map(([name, value]: [string, unknown]) => {
    if (typeof value !== "string") return [name, hideInlineKeys(value, onKey, [...path, name])];
    if (!pathSettings.includes(name) || !(value === hiddenKey || isPrivateKeyText(value))) return [name, value];
    onKey?.([...path, name].join("."));
    return [name, hiddenKey];
  });
  return Object.fromEntries(entries) as T;
}

/** Returns a refusal if the settings have a key in place of a path, even if the key is already hidden. */
export function findInlineKeys(settings: object): Refusal[] {
  const details: string[] = [];
  hideInlineKeys(settings, (setting) => details.push(`- openshift-masters:${escapeControls(setting)}`));
  if (details.length === 0) return [];
  return [
    new Refusal("settings", {
      summary: "The stack configuration has what looks like a private key in place of a path.",
      details,
      fix: `${keyFileAdvice} The file for \`backup.encrypt\` must have only the public key. If the configuration was committed or shared, replace the key.`,
    }),
  ];
}
