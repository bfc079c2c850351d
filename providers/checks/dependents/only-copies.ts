/** Finds the encryption keys, users and certificates of a leaving master that no remaining master has. */
import { hasUnparsableConfig } from "../../cluster/archive/configured-content.ts";
import { comparedItems, identityProviderNames } from "../../cluster/master/configured-files.ts";
import type { MasterFacts } from "../../cluster/master/facts.ts";
import type { MasterProfile } from "../../cluster/master/profile.ts";
import { masterPaths } from "../../cluster/paths.ts";
import { leavesAs, stayingMasters } from "../../engine/model/change-hosts.ts";
import type { Dependent, Dependents, Loss } from "../../engine/model/dependent.ts";
import type { Change, World } from "../../engine/model/world.ts";
import { groupBy } from "../../formats/collections.ts";
import { ifKnown, ifReachable } from "../../formats/facts.ts";
import { truncatedList } from "../../formats/text/quote.ts";
import { type ComparedValue, configuredSiteItems, fileEntries, mergeKeysAdvice } from "../master-comparison/compare.ts";

interface ComparedMaster {
  readonly name: string;
  readonly facts: MasterFacts;
  readonly profile: MasterProfile;
}

export function findOnlyCopies(name: string, world: World, change: Change): Partial<Dependents> {
  if (!leavesAs(name, change, "master")) return {};
  const { hosts, siteFiles } = world;
  const [facts, remaining] = [ifReachable(hosts[name]), stayingMasters(change)];
  const loss: Loss = { code: "key-query-failed", risk: `key-lost:${name}`, remedy: "Fix the cause and try again." };
  const itemsOfPeers = () => remaining.flatMap((peer) => configuredSiteItems(ifReachable(hosts[peer])));
  const unknown = `${name} could not be checked for encryption keys, users or certificates that only it has`;
  if (facts === undefined) {
    const text = `${unknown}. Keep its backups until logins and \`oc get secrets --all-namespaces\` work without it`;
    return itemsOfPeers().length > 0 ? { unchecked: [{ text }] } : {};
  }
  if (hasUnparsableConfig(facts)) {
    const text = `${unknown}, or for credentials outside the standard paths. Cause: its master-config.yaml is not valid YAML`;
    const isEncrypted =
      itemsOfPeers().includes("encryption-config") || facts.files.masterConfig?.text.includes("encryption-provider");
    return { unchecked: [{ text, ...(isEncrypted && { loss }) }] };
  }
  const items = configuredSiteItems(facts);
  if (siteFiles === undefined || items.length === 0) return {};
  const compared = (host: string): ComparedMaster[] => {
    const [hostFacts, profile] = [ifReachable(hosts[host]), ifKnown(siteFiles[host])];
    return hostFacts && profile ? [{ name: host, facts: hostFacts, profile }] : [];
  };
  const [[own], peers] = [compared(name), remaining.flatMap(compared)];
  const found = own ? [...findKeys(own, peers), ...findLoginFiles(own, peers)] : [];
  if (own && (peers.length === remaining.length || found.length === 0)) return { found };
  // A master that could not be read may have what seems to be missing.
  const causes = Object.entries(siteFiles).flatMap(([host, profile]) =>
    "unknown" in profile ? `${host}: ${profile.unknown}` : [],
  );
  const text = `${name} could not be compared with the remaining masters in ${items.map((item) => comparedItems[item].title).join(" and ")}. Cause: ${truncatedList(causes, 2)}`;
  const possibleRisks = own
    ? found.flatMap((each) => each.loss?.risk ?? [])
    : items.map((item) => (item === "encryption-config" ? loss.risk : loginRisk(name)));
  const unchecked = [...new Set(possibleRisks)].map((risk) => ({ text, loss: { ...loss, risk } }));
  return { unchecked: unchecked.length > 0 ? unchecked : [{ text }] };
}

/** Undefined if the API server does not run, and 0 if its start time is unknown. */
const apiStartOf = ({ listeners, apiPort }: MasterFacts): number | undefined =>
  listeners.find(({ port }) => port === apiPort)?.since;

const namesOf = (items: readonly { readonly name?: string }[], limit = 5): string =>
  truncatedList([...new Set(items.flatMap(({ name }) => name ?? []))], limit);

function findKeys(own: ComparedMaster, peers: readonly ComparedMaster[]): Dependent[] {
  const keysOf = ({ profile }: ComparedMaster) =>
    fileEntries("encryption-config", profile).filter(({ name }) => name !== "");
  const has = (peer: ComparedMaster, key: ComparedValue): boolean =>
    keysOf(peer).some(({ value }) => value === key.value);
  // An edit of master-config.yaml may have added the setting, unless the leaving master waits for a restart too. Once
  // that master's API server has stopped, the edit is this program's own.
  const countsConfig = own.facts.configChanged <= (apiStartOf(own.facts) ?? -1);
  const isLoaded = ({ facts, profile }: ComparedMaster): boolean =>
    Math.max(profile.keysChanged ?? 0, countsConfig ? facts.configChanged : 0) <= (apiStartOf(facts) ?? -1);
  const keys = keysOf(own);
  const behind = peers.filter((peer) => keys.some((key) => !has(peer, key) || !isLoaded(peer)));
  const lacking = behind.filter((peer) => keys.some((key) => !has(peer, key)));
  const lost = keys.filter((key) => !peers.some((peer) => has(peer, key) && isLoaded(peer)));
  if (lost.length === 0 && lacking.length === 0) return [];
  const path = keys[0]?.label ?? "";
  const remedy = [
    ...(lacking.length === 0
      ? []
      : [
          `Merge ${path} of ${own.name} into the encryption configuration of ${namesOf(lacking, Infinity)}. ${mergeKeysAdvice}.`,
        ]),
    `Run \`master-restart api\` on ${namesOf(behind, Infinity)}, one at a time, and wait until each is ready.`,
  ].join(" ");
  if (lost.length === 0)
    return [{ relation: `has an encryption key that is missing on ${namesOf(lacking)}`, manualStep: remedy }];
  const what =
    namesOf(lost) === "" ? `an encryption configuration (${path})` : `encryption keys (${namesOf(lost)} in ${path})`;
  const isCopied = lost.every((key) => peers.some((peer) => has(peer, key)));
  const relation = isCopied
    ? `has ${what} that the remaining API servers may not have loaded, because their files changed after they started`
    : `has ${what} that no remaining master has, so Secrets that it has written may become unreadable`;
  if (isCopied && apiStartOf(own.facts) === undefined) return [{ relation, manualStep: remedy }];
  const action = { do: "merge-keys", hosts: [own.name] } as const;
  return [{ relation, loss: { code: "encryption-key-lost", risk: `key-lost:${own.name}`, remedy, action } }];
}

function findLoginFiles({ name, profile }: ComparedMaster, peers: readonly ComparedMaster[]): Dependent[] {
  return (["identity-files", "named-certificates"] as const).flatMap((item) => {
    const elsewhere = peers.flatMap((peer) => fileEntries(item, peer.profile));
    const [values, users] = [
      new Set(elsewhere.map(({ value }) => value)),
      new Set(elsewhere.map((entry) => entry.name)),
    ];
    const unique = fileEntries(item, profile).filter(({ value }) => !values.has(value));
    if (unique.length === 0) return [];
    const files = [...groupBy(unique, ({ label }) => label)];
    const parts = files.map(([path, entries]) => {
      const kinds = groupBy(entries, (entry) => (users.has(entry.name) ? "passwords of" : "users"));
      const lists = [...kinds].map(([kind, group]) => `${kind} ${namesOf(group)}`);
      return namesOf(entries) === "" ? path : `${path} (${lists.join("; ")})`;
    });
    const paths = files.map(([path]) => path);
    return neededToLogIn(name, `has the only copy of ${truncatedList(parts, 4)}`, truncatedList(paths, 4));
  });
}

const loginRisk = (name: string): string => `login-lost:${name}`;

function neededToLogIn(name: string, relation: string, files: string): Dependent {
  const remedy = `Before the retirement, add what is still needed from ${files} on ${name} to the remaining masters, and keep what they have.`;
  const manualStep = `${remedy} Afterwards, the master's backup has these files.`;
  return { relation, manualStep, loss: { code: "login-lost", risk: loginRisk(name), remedy } };
}

/** An identity provider such as LDAP or GitHub may have no file of its own. */
export function findOnlyProviders(name: string, { hosts }: World, change: Change): Partial<Dependents> {
  const configOf = (host: string) => ifReachable(hosts[host])?.files.masterConfig;
  const providersOn = (host: string): string[] => identityProviderNames(configOf(host)?.text ?? "");
  // Other checks refuse a remaining master whose file cannot be read.
  const peers = stayingMasters(change).filter(configOf);
  if (!leavesAs(name, change, "master") || peers.length === 0) return {};
  const elsewhere = peers.flatMap(providersOn);
  const unique = providersOn(name).filter((provider) => !elsewhere.includes(provider));
  const relation = `is the only master with the identity provider ${truncatedList(unique, 4)}`;
  return { found: unique.length === 0 ? [] : [neededToLogIn(name, relation, masterPaths.masterConfig)] };
}
