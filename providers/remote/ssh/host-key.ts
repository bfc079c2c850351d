import { createHash } from "node:crypto";
import { readFile } from "node:fs/promises";
import type { ServerHostKeyAlgorithm } from "ssh2";
import { escapeControls } from "../../formats/text/quote.ts";
import { Refusal } from "../../formats/text/refusal.ts";
import { errorCode } from "../host/errors.ts";
import { expandHome } from "../machine/home.ts";
import { findKnownKeys, keyType, type HostKeyVerdict, type KnownKeys } from "./known-hosts.ts";

export interface HostKeyLookup {
  /** The known_hosts files. The first file that lists the host is used, but any of them can revoke a key. */
  readonly files: readonly string[];
  /** The host's names and addresses, in order of precedence. */
  readonly names: readonly string[];
  readonly port: number;
  /** Whether to accept a known_hosts entry for plain `host` if there is none for `[host]:port`, as OpenSSH does. */
  readonly triesWithoutPort?: boolean;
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

/** Builds a host key verifier. known_hosts is reread on every call. @throws Refusal if no file can be read */
export async function loadHostKeyCheck(lookup: HostKeyLookup): Promise<HostKeyCheck> {
  const { files, names, port, triesWithoutPort = false } = lookup;
  const contents: { file: string; text: string }[] = [];
  const errors: string[] = [];
  for (const file of files.map(expandHome))
    await readFile(file, "utf8").then(
      (text) => contents.push({ file, text }),
      (cause: unknown) => errors.push(`${file} cannot be read (${errorCode(cause)})`),
    );
  const lookups = (triesWithoutPort && port !== 22 ? [port, 22] : [port]).flatMap((lookupPort) =>
    contents.map(({ file, text }) => ({ file, known: findKnownKeys(text, names, lookupPort) })),
  );
  const chosenLookup = lookups.find(({ known }) => known.types.length > 0) ?? lookups[0];
  if (chosenLookup === undefined)
    throw new Refusal("known-hosts", `ssh.knownHosts: ${errors[0] ?? ""}; host keys are always verified`);
  let rejection: ReturnType<HostKeyCheck["refused"]>;
  return {
    file: chosenLookup.file,
    knownKeys: chosenLookup.known.keys,
    algorithms: chosenLookup.known.types.flatMap((type) => algorithmsByType[type] ?? []),
    keyTypes: chosenLookup.known.types,
    accepts(key) {
      const { file, known } = lookups.find((each) => each.known.accepts(key) === "revoked") ?? chosenLookup;
      const verdict = known.accepts(key);
      rejection =
        verdict === "match" ? undefined : { verdict, ...hostKeyRefusal(verdict, { file, known, key, names, port }) };
      return verdict === "match";
    },
    refused: () => rejection,
  };
}

interface PresentedHostKey {
  readonly file: string;
  readonly known: KnownKeys;
  readonly key: Buffer;
  readonly names: readonly string[];
  readonly port: number;
}

function hostKeyRefusal(
  verdict: "unknown" | "mismatch" | "revoked",
  { file, known, key, names, port }: PresentedHostKey,
): { seen: string; remedy: string } {
  const presentedText = `it showed ${keyType(key) ?? "a key"} ${keyFingerprint(key)}`;
  const entryName = port === 22 ? (names[0] ?? "") : `[${names[0] ?? ""}]:${String(port)}`;
  const otherHost = known.describeOtherOwner(key);
  const compareHint = "compare this with ssh-keygen -lf /etc/ssh/ssh_host_*_key.pub on the host's own console";
  switch (verdict) {
    case "revoked":
      return {
        seen: `its host key is marked @revoked in ${file} (${presentedText})`,
        remedy: "do not log in to it; give the host new keys",
      };
    case "mismatch":
      if (otherHost !== undefined)
        return {
          seen: `its host key is that of another host in ${file}, ${escapeControls(otherHost)} (${presentedText})`,
          remedy: `the address that is declared for ${names[0] ?? "it"} is probably that host's: correct the address, and leave the file as it is`,
        };
      return {
        seen: `its host key is not the one in ${file} line ${known.lineNumbers.join(", ")} (${presentedText})`,
        remedy: `this may be another machine; ${compareHint}; only then replace the entry of ${entryName}`,
      };
    case "unknown": {
      const caNote = known.hasOnlyCaEntry ? " (only an @cert-authority, which is not supported)" : "";
      return {
        seen: `${file} has no key for ${names.join(" or ")} at port ${String(port)}${caNote} (${presentedText})${otherHost === undefined ? "" : `, but the same key in ${escapeControls(otherHost)}`}`,
        remedy: `${otherHost === undefined ? "" : "if that is another host, correct the address; else "}${compareHint}, then add it to the file under the name ${entryName}`,
      };
    }
  }
}

/** Formats the fingerprint as `ssh-keygen -l` does. */
export function keyFingerprint(key: Buffer): string {
  return `SHA256:${createHash("sha256").update(key).digest("base64").replace(/=+$/, "")}`;
}
