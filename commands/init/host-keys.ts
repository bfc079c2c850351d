/** Scans the SSH host keys of hosts and bastions, and has the user confirm the fingerprints of unknown keys. */
import { appendFileSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { groupBy } from "../../providers/formats/collections.ts";
import { linesOfParagraphs, messageOf } from "../../providers/formats/text/explained-error.ts";
import { escapeAsOneLine, escapeControls } from "../../providers/formats/text/quote.ts";
import { Refusal } from "../../providers/formats/text/refusal.ts";
import { runConcurrently } from "../../providers/remote/machine/concurrently.ts";
import { ConnectionPool } from "../../providers/remote/ssh/connections.ts";
import { type HostKeyCheck, keyFingerprint, loadHostKeyCheck } from "../../providers/remote/ssh/host-key.ts";
import { findKnownKeys, keyType, knownHostsName, type HostKeyVerdict } from "../../providers/remote/ssh/known-hosts.ts";
import { loadIdentity } from "../../providers/remote/ssh/private-key.ts";
import { type SshRoute, hopsOf } from "../../providers/remote/ssh/route.ts";
import { promptToConfirm } from "../prompts.ts";
import { passphraseVariable } from "../stack-settings.ts";
import { initConcurrency } from "./hosts.ts";

interface ScannedKey {
  readonly route: SshRoute;
  readonly key: Buffer;
  readonly verdict: HostKeyVerdict;
}

interface ScanResult {
  /** The known_hosts entries. */
  readonly text: string;
  /** Returns why the key of this host or of one of its bastions is still unknown, if it is. */
  readonly failureOf: (route: SshRoute) => unknown;
}

/**
 * Returns known_hosts entries for the hosts and their bastions, or none if all keys are already known. A bastion's
 * key is confirmed before any connection goes through it. `yes` skips the prompt.
 * @param earlier the file with the keys that an earlier run confirmed
 * @throws Refusal if a host presents a key that differs from the known one, or the user does not confirm
 */
export async function confirmedKeys(routes: readonly SshRoute[], earlier: string, yes: boolean): Promise<ScanResult> {
  const hops = distinctHops(routes);
  if (hops.every((hop) => knownKeysOf(hop).keyTypes.length > 0)) return { text: "", failureOf: () => undefined };
  return scanHops(
    hops,
    (hop) => knownKeysOf(hop, earlier),
    (scanned) => confirm(scanned, yes),
  );
}

/**
 * Returns the known_hosts file of a backup with the hosts' current keys. A key that has changed is expected here, and
 * is confirmed like an unknown one. @throws Refusal if a key is revoked, or the user does not confirm
 */
export async function renewedKeys(routes: readonly SshRoute[], savedFile: string, yes: boolean): Promise<string> {
  const sshPassphrase = process.env[passphraseVariable];
  const hops = distinctHops(routes);
  for (const bastion of distinctHops(hops.flatMap(({ through }) => through ?? [])))
    await requireBastionKey(bastion, sshPassphrase);
  const asNew = (key: ScannedKey): ScannedKey => (key.verdict === "mismatch" ? { ...key, verdict: "unknown" } : key);
  const { text: current, failureOf } = await scanHops(
    hops,
    (hop) => knownKeysOf(withKnownHostsFile(hop, savedFile)),
    (scanned) => confirm(scanned.map(asNew), yes),
    sshPassphrase,
  );
  for (const hop of hops)
    if (failureOf(hop) !== undefined)
      console.log(
        `Could not get the SSH host key of ${describeHop(hop)}: ${escapeAsOneLine(messageOf(failureOf(hop)))}`,
      );
  const saved = readFileSync(savedFile, "utf8");
  const replaced = new Set(
    hops.flatMap(({ hostKey: { names, port } }) => findKnownKeys(saved, names, port).lineNumbers),
  );
  return (
    current +
    saved
      .split("\n")
      .filter((_line, at) => !replaced.has(at + 1))
      .join("\n")
  );
}

/** Without a login there, the hosts behind the bastion would keep the keys of the lost machines. */
async function requireBastionKey(bastion: SshRoute, passphrase: string | undefined): Promise<void> {
  try {
    await loadIdentity(bastion.keys, passphrase);
  } catch (error) {
    if (!(error instanceof Refusal)) throw error;
    throw new Refusal("private-key", {
      summary: `There is no usable SSH key for the bastion ${describeHop(bastion)}, so no file was written.`,
      details: [error.explanation.summary, ...linesOfParagraphs(error.explanation.details)],
      fix: `Put the key back in its old place, or pass it to --key. If it has a passphrase, put that in the environment variable ${passphraseVariable}.`,
    });
  }
}

const hopId = (hop: SshRoute): string => hopsOf(hop).map(entryNames).join(" ");
const distinctHops = (routes: readonly SshRoute[]): SshRoute[] => [
  ...new Map(routes.flatMap(hopsOf).map((hop) => [hopId(hop), hop])).values(),
];

async function scanHops(
  hops: readonly SshRoute[],
  checkOf: (hop: SshRoute) => HostKeyCheck,
  confirmLayer: (scanned: readonly ScannedKey[]) => Promise<void>,
  sshPassphrase?: string,
): Promise<ScanResult> {
  const folder = mkdtempSync(join(tmpdir(), "openshift-masters-init-"));
  const confirmed = join(folder, "known_hosts");
  const connections = new ConnectionPool({ become: false, sshPassphrase });
  const failures = new Map<string, unknown>();
  const scan = (hop: SshRoute): Promise<ScannedKey[]> => {
    const [route, check] = [withKnownHostsFile(hop, confirmed), checkOf(hop)];
    return scanHostKey(connections, route, check).catch((error: unknown) => {
      const known = check.knownKeys.filter((key) => check.accepts(key));
      if (known.length === 0) failures.set(hopId(hop), error);
      return known.map((key) => ({ route, key, verdict: "match" }));
    });
  };
  const failureOf = (route: SshRoute) =>
    hopsOf(route)
      .map((hop) => failures.get(hopId(hop)))
      .find(Boolean);
  try {
    writeFileSync(confirmed, "");
    for (const layer of groupBy(hops, (hop) => hopsOf(hop).length).values()) {
      const scanned = (await runConcurrently(layer, initConcurrency, scan)).flat();
      await confirmLayer(scanned);
      for (const { route, key } of scanned)
        appendFileSync(confirmed, `${entryNames(route)} ${keyType(key) ?? ""} ${key.toString("base64")}\n`);
    }
    return { text: readFileSync(confirmed, "utf8"), failureOf };
  } finally {
    await connections.close();
    rmSync(folder, { recursive: true });
  }
}

const entryNames = ({ hostKey: { names, port } }: SshRoute): string =>
  names.map((name) => knownHostsName(name, port)).join(",");
const describeHop = ({ hostKey, address }: SshRoute): string =>
  escapeControls(`${hostKey.names[0] ?? ""} (${address})`);

/** A known_hosts file that does not exist yet counts as empty. */
const knownKeysOf = ({ hostKey }: SshRoute, ...more: string[]): HostKeyCheck =>
  loadHostKeyCheck({ ...hostKey, files: [...hostKey.files, ...more, "/dev/null"] });

/** Returns the route with all host keys, including those of its bastions, looked up in this file. */
const withKnownHostsFile = <Route extends SshRoute>(route: Route, file: string): Route => ({
  ...route,
  hostKey: { ...route.hostKey, files: [file] },
  ...(route.through && { through: withKnownHostsFile(route.through, file) }),
});

async function scanHostKey(connections: ConnectionPool, route: SshRoute, check: HostKeyCheck): Promise<ScannedKey[]> {
  const key = await connections.fetchHostKey(route, check);
  if (!/^[\w@.-]+$/.test(keyType(key) ?? "")) throw new Error("The host sent an invalid key.");
  return [{ route, key, verdict: check.accepts(key) ? "match" : (check.refused()?.verdict ?? "mismatch") }];
}

async function confirm(scanned: readonly ScannedKey[], yes: boolean): Promise<void> {
  const wrong = scanned.filter(({ verdict }) => verdict === "mismatch" || verdict === "revoked");
  if (wrong.length > 0)
    throw new Refusal("known-hosts", {
      summary: "An SSH host key was rejected.",
      details: wrong.map(
        ({ route, verdict }) =>
          `- The key of ${describeHop(route)} ${verdict === "revoked" ? "is marked as revoked in known_hosts or RevokedHostKeys" : "differs from the key in known_hosts"}.`,
      ),
      fix: [
        ...(wrong.some(({ verdict }) => verdict === "mismatch")
          ? [
              "Find out why the key has changed. The host may have been reinstalled, or another machine may be using its address. If the new key is genuine, remove the old key from known_hosts.",
            ]
          : []),
        ...(wrong.some(({ verdict }) => verdict === "revoked")
          ? ["Find out why the key was revoked. If the host is genuine, give the host a new SSH host key."]
          : []),
        "Then run this command again.",
      ],
    });
  const unknownKeys = scanned.filter(({ verdict }) => verdict === "unknown");
  if (unknownKeys.length === 0) return;
  console.log(
    "These host keys are not in known_hosts yet. To verify a fingerprint, run `ssh-keygen -lf /etc/ssh/ssh_host_ed25519_key.pub` on the host:",
  );
  for (const { route, key } of unknownKeys)
    console.log(`  ${describeHop(route)}  ${keyType(key) ?? ""}  ${keyFingerprint(key)}`);
  if (!yes && !(process.stdin.isTTY && (await promptToConfirm("Do the fingerprints match?"))))
    throw new Refusal("known-hosts", {
      summary: "The SSH host keys were not confirmed, so no file was written.",
      fix: "Verify the fingerprints above. Then run this command again, and answer yes or add --yes.",
    });
}
