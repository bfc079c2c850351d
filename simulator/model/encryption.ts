/** Encryption at rest and htpasswd users, which administrators configure on each master separately. */
import type { SecretEntry } from "../../providers/cluster/master/secret-entries.ts";
import { masterPaths } from "../../providers/cluster/paths.ts";
import { sha256Hex } from "../../providers/formats/text/sha256.ts";
import type { Cluster } from "./cluster.ts";
import { masterFile, replaceKeyFiles } from "./keys.ts";
import { type Machine, encryptionFile, encryptionKeysOn, hasWorkingKubelet, textOf } from "./machine.ts";

function addEntries(machine: Machine, path: string, added: readonly SecretEntry[]): void {
  const all = [...(machine.keys.entries?.[path] ?? []), ...added];
  const entries = [...new Map(all.map((entry) => [entry.name, entry])).values()];
  replaceKeyFiles(machine, { entries: { [path]: entries }, hashes: { [path]: sha256Hex(JSON.stringify(entries)) } });
}

function configure(cluster: Cluster, machine: Machine, path: string, edit: (text: string) => string): void {
  const text = textOf(machine, masterPaths.masterConfig);
  if (text !== "" && !text.includes(path)) cluster.edit(machine, masterPaths.masterConfig, edit);
}

function restartApi(cluster: Cluster, machine: Machine): void {
  if (hasWorkingKubelet(machine)) cluster.restart(machine, "apiserver.yaml");
}

export function addEncryptionKeys(cluster: Cluster, machine: Machine, names: readonly string[], restarts = true): void {
  const setting = `  apiServerArguments:\n    experimental-encryption-provider-config: [${encryptionFile}]\n`;
  configure(cluster, machine, encryptionFile, (text) => text.replace("kubernetesMasterConfig:\n", `$&${setting}`));
  addEntries(
    machine,
    encryptionFile,
    names.map((name) => ({ name, value: sha256Hex(name) })),
  );
  machine.keysChanged = cluster.tick();
  if (restarts) restartApi(cluster, machine);
}

/** Gives a machine and all serving masters each other's keys, and restarts their API servers. */
export function mergeEncryptionKeys(cluster: Cluster, machine: Machine): void {
  const masters = [...new Set([machine, ...cluster.servingMasters])];
  const names = masters.flatMap(encryptionKeysOn);
  for (const master of masters) addEncryptionKeys(cluster, master, names);
}

export function addUser(cluster: Cluster, machine: Machine, name: string, password = ""): void {
  const path = masterFile("htpasswd");
  configure(
    cluster,
    machine,
    path,
    (text) => `${text}oauthConfig:\n  identityProviders:\n  - provider: { file: ${path} }\n`,
  );
  addEntries(machine, path, [{ name, value: sha256Hex(`${name}:${password}`) }]);
  restartApi(cluster, machine);
}
