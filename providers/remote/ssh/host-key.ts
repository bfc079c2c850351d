import { spawnSync } from "node:child_process";
import { createHash } from "node:crypto";
import { readFileSync } from "node:fs";
import type { ServerHostKeyAlgorithm } from "ssh2";
import { tryOrUndefined } from "../../formats/text/explained-error.ts";
import { escapeControls, sh } from "../../formats/text/quote.ts";
import { Refusal } from "../../formats/text/refusal.ts";
import { errorCode } from "../host/errors.ts";
import { expandHome } from "../machine/home.ts";
import { envWithoutSecrets } from "../machine/local-host.ts";
import { findKnownKeys, keyType, type HostKeyVerdict, type KnownKeys } from "./known-hosts.ts";

export interface HostKeyLookup {
  /** The known_hosts files. The first file that lists the host is used, but any of them can revoke a key. */
  readonly files: readonly string[];
  /** ssh's own known_hosts files. Their `@revoked` lines count even if `ssh.knownHosts` replaces them. */
  readonly revokingFiles?: readonly string[];
  /** The file that ssh's option RevokedHostKeys names. */
  readonly revokedKeys?: string;
  /** The host's names and addresses, in order of precedence. */
  readonly names: readonly string[];
  readonly port: number;
  /** Whether to accept a known_hosts entry for plain `host` if there is none for `[host]:port`, as OpenSSH does. */
  readonly triesWithoutPort?: boolean;
  /** Whether to read the files when the host presents its key. FreeIPA's ProxyCommand writes them as it connects. */
  readonly isProvidedLate?: boolean;
}

export interface HostKeyCheck {
  /** The signature algorithms that known_hosts has keys for. Empty for an unknown host, to use ssh2's defaults. */
  readonly algorithms: ServerHostKeyAlgorithm[];
  /** The `hostVerifier` for ssh2. If it rejects the key, `refused()` returns the reason. */
  accepts(key: Buffer): boolean;
  /** Returns why the key was rejected, or undefined if it was accepted or the host never presented one. */
  refused(): { verdict: HostKeyVerdict; seen: string; remedy: string } | undefined;
  readonly knownKeys: readonly Buffer[];
  /** The known_hosts file that the key is checked against. */
  readonly file: string;
  readonly keyTypes: readonly string[];
}

const algorithmsByType: Readonly<Record<string, readonly ServerHostKeyAlgorithm[]>> = {
  "ssh-ed25519": ["ssh-ed25519"],
  "ecdsa-sha2-nistp256": ["ecdsa-sha2-nistp256"],
  "ecdsa-sha2-nistp384": ["ecdsa-sha2-nistp384"],
  "ecdsa-sha2-nistp521": ["ecdsa-sha2-nistp521"],
  "ssh-rsa": ["rsa-sha2-512", "rsa-sha2-256", "ssh-rsa"],
};

/** Returns the host's keys in known_hosts. @throws Refusal if no file can be read, and none is expected later */
function readKnownKeys({ files, names, port, triesWithoutPort = false, isProvidedLate = false }: HostKeyLookup) {
  const errors: string[] = [];
  const contents = files.map(expandHome).flatMap((file) => {
    try {
      return { file, text: readFileSync(file, "utf8") };
    } catch (cause) {
      errors.push(`Reading ${file} failed with ${errorCode(cause)}.`);
      return isProvidedLate ? { file, text: "" } : [];
    }
  });
  const all = (triesWithoutPort && port !== 22 ? [port, 22] : [port]).flatMap((lookupPort) =>
    contents.map(({ file, text }) => ({ file, known: findKnownKeys(text, names, lookupPort) })),
  );
  const chosen = all.find(({ known }) => known.types.length > 0) ?? all[0];
  if (chosen !== undefined) return chosen;
  throw new Refusal("known-hosts", {
    summary: "Could not read the known_hosts file.",
    details: `${errors[0] ?? ""} The file is required, because SSH host keys are always verified.`,
    fix: "Set `ssh.knownHosts` to a readable file that contains the keys of your hosts.",
  });
}

const readText = (file: string): string | undefined => tryOrUndefined(() => readFileSync(file, "utf8"));

/** Reads a key revocation list (KRL) or a list of public keys. OpenSSH 7.4's `ssh-keygen -Q` reads only a KRL. */
function loadRevokedKeys(file: string): (key: Buffer) => boolean {
  const [text, options] = [readText(file), { env: envWithoutSecrets(), timeout: 8000 }];
  const passes = (script: string): boolean => spawnSync("sh", ["-ec", script, file], options).status === 0;
  const query = (key: Buffer): string => sh`key=$(mktemp); trap 'rm -f "$key"' EXIT
printf '%s %s\\n' ${keyType(key) ?? ""} ${key.toString("base64")} >"$key"; ssh-keygen -Q -f "$0" "$key"`;
  if (text?.startsWith("SSHKRL\n") && passes('ssh-keygen -Q -f "$0"')) return (key) => !passes(query(key));
  const lines = text?.split("\n").filter((line) => !/^\s*(?:#|$)/.test(line));
  const keys = lines?.map((line) => Buffer.from(line.trim().split(/\s+/)[1] ?? "", "base64"));
  if (keys?.every(keyType)) return (key) => keys.some((listed) => listed.equals(key));
  throw new Refusal("known-hosts", {
    summary: `Could not read the revoked host keys in ${file}, which ssh's option RevokedHostKeys names.`,
    fix: "Make the file readable. It must have one public key on each line, or be a KRL that `ssh-keygen -Q` accepts.",
  });
}

/** Builds a host key verifier. known_hosts is reread on every call. @throws Refusal if no file can be read */
export function loadHostKeyCheck(lookup: HostKeyLookup): HostKeyCheck {
  const { files, revokingFiles = [], revokedKeys, names, port } = lookup;
  const atStart = readKnownKeys(lookup);
  const { keys, types } = atStart.known;
  const isRevoked = revokedKeys === undefined ? undefined : loadRevokedKeys(revokedKeys);
  let rejection: ReturnType<HostKeyCheck["refused"]>;
  return {
    file: atStart.file,
    knownKeys: keys,
    algorithms: types.flatMap((type) => algorithmsByType[type] ?? []),
    keyTypes: types,
    accepts(key) {
      const { file: knownFile, known } = lookup.isProvidedLate ? readKnownKeys(lookup) : atStart;
      const marksKey = (path: string): boolean =>
        [port, 22].some((each) => findKnownKeys(readText(path) ?? "", names, each).accepts(key) === "revoked");
      const revokingFile = isRevoked?.(key) ? revokedKeys : [...files, ...revokingFiles].map(expandHome).find(marksKey);
      const file = revokingFile ?? knownFile;
      const verdict = revokingFile === undefined ? known.accepts(key) : "revoked";
      rejection =
        verdict === "match" ? undefined : { verdict, ...hostKeyRefusal(verdict, key, { file, known }, lookup) };
      return verdict === "match";
    },
    refused: () => rejection,
  };
}

function hostKeyRefusal(
  verdict: "unknown" | "mismatch" | "revoked",
  key: Buffer,
  { file, known }: { file: string; known: KnownKeys },
  { names, port }: HostKeyLookup,
): { seen: string; remedy: string } {
  const presentedText = `The host presented ${keyType(key) ?? "the key"} ${keyFingerprint(key)}.`;
  const entryName = port === 22 ? (names[0] ?? "") : `[${names[0] ?? ""}]:${String(port)}`;
  const otherHost = known.describeOtherOwner(key);
  const compareHint = `${presentedText} On the host's console, run \`cat /etc/ssh/ssh_host_*_key.pub | ssh-keygen -lf -\`.`;
  switch (verdict) {
    case "revoked":
      return {
        seen: `the host key is revoked in ${file}`,
        remedy: `${presentedText} Do not log in over SSH while the host uses this key. Generate new host keys on the host's console, and add them to known_hosts.`,
      };
    case "mismatch":
      if (otherHost !== undefined)
        return {
          seen: `the host key belongs to another host, according to ${file} ${escapeControls(otherHost)}`,
          remedy: `${presentedText} The address configured for ${names[0] ?? "this host"} probably belongs to that other host. Correct the address, and do not change ${file}.`,
        };
      return {
        seen: `the host key does not match ${file} line ${known.lineNumbers.join(", ")}`,
        remedy: `This may be a different machine. ${compareHint} Only if the output has the same fingerprint, replace the entry for ${entryName} in ${file}.`,
      };
    case "unknown": {
      const caNote = known.hasOnlyCaEntry ? " (only an @cert-authority line, which is not supported)" : "";
      const name = names[0] ?? "this host";
      const otherHostNote =
        otherHost === undefined
          ? ""
          : `The host presented a key that the file lists under another name, in ${escapeControls(otherHost)}. First check the address configured for ${name}. If the address belongs to that other host, correct the address and do not add the key. If the address is correct, verify the key as follows. `;
      return {
        seen: `${file} has no host key for ${names.join(" or ")} on port ${String(port)}${caNote}`,
        remedy: `${otherHostNote}${compareHint} If the output has the same fingerprint, add the key to ${file} under the name ${entryName}.`,
      };
    }
  }
}

/** Formats the fingerprint as `ssh-keygen -l` does. */
export function keyFingerprint(key: Buffer): string {
  return `SHA256:${createHash("sha256").update(key).digest("base64").replace(/=+$/, "")}`;
}
