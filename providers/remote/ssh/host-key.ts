/** Checks a host's key against known_hosts, in the form that ssh2 wants. */
import { createHash } from "node:crypto";
import { readFile } from "node:fs/promises";
import type { ServerHostKeyAlgorithm } from "ssh2";
import { escapeControls } from "../../text/quote.ts";
import { Refusal } from "../../text/refusal.ts";
import { errorCode } from "../host/errors.ts";
import { expandHome } from "../machine/home.ts";
import { findKnownKeys, keyType, type KnownKeys } from "./known-hosts.ts";

/** What must be true of the key a host shows. */
export interface HostKeyCheck {
  /** The signature algorithms that known_hosts has keys for; empty means ssh2's own list, for an unknown host. */
  readonly algorithms: ServerHostKeyAlgorithm[];
  /** The host verifier. Remembers why it said no. */
  accepts(key: Buffer): boolean;
  /** Why the key was, or would be, refused; undefined = it was accepted or never shown. */
  refused(): { seen: string; remedy: string } | undefined;
  /** Key types known_hosts has, for messages. */
  readonly types: readonly string[];
}

const algorithmsOf: Readonly<Record<string, readonly ServerHostKeyAlgorithm[]>> = {
  "ssh-ed25519": ["ssh-ed25519"],
  "ecdsa-sha2-nistp256": ["ecdsa-sha2-nistp256"],
  "ecdsa-sha2-nistp384": ["ecdsa-sha2-nistp384"],
  "ecdsa-sha2-nistp521": ["ecdsa-sha2-nistp521"],
  "ssh-rsa": ["rsa-sha2-512", "rsa-sha2-256", "ssh-rsa"],
};

/**
 * Looks a host up. The file is read each time: what the administrator adds to it counts at the next attempt.
 * @throws Refusal when the file cannot be read
 */
export async function hostKeyCheck(knownHosts: string, names: readonly string[], port: number): Promise<HostKeyCheck> {
  const file = expandHome(knownHosts);
  const text = await readFile(file, "utf8").catch((cause: unknown) => {
    throw new Refusal(
      "known-hosts",
      `ssh.knownHosts: ${file} cannot be read (${errorCode(cause)}); host keys are always verified`,
      { cause },
    );
  });
  const known = findKnownKeys(text, names, port);
  let refused: { seen: string; remedy: string } | undefined;
  return {
    algorithms: known.types.flatMap((type) => algorithmsOf[type] ?? []),
    types: known.types,
    accepts(key) {
      const verdict = known.accepts(key);
      refused = verdict === "match" ? undefined : hostKeyRefusal(verdict, { file, known, key, names, port });
      return verdict === "match";
    },
    refused: () => refused,
  };
}

interface ShownHostKey {
  readonly file: string;
  readonly known: KnownKeys;
  readonly key: Buffer;
  readonly names: readonly string[];
  readonly port: number;
}

function hostKeyRefusal(
  verdict: "unknown" | "mismatch" | "revoked",
  s: ShownHostKey,
): { seen: string; remedy: string } {
  const shown = `it showed ${keyType(s.key) ?? "a key"} ${keyFingerprint(s.key)}`;
  const entry = s.port === 22 ? (s.names[0] ?? "") : `[${s.names[0] ?? ""}]:${String(s.port)}`;
  const owner = s.known.ownerOf(s.key);
  const compare = "compare this with ssh-keygen -lf /etc/ssh/ssh_host_*_key.pub on the host's own console";
  switch (verdict) {
    case "revoked":
      return {
        seen: `its host key is marked @revoked in ${s.file} (${shown})`,
        remedy: "do not log in to it; give the host new keys",
      };
    case "mismatch":
      if (owner !== undefined)
        return {
          seen: `its host key is that of another host in ${s.file}, ${escapeControls(owner)} (${shown})`,
          remedy: `the address that is declared for ${s.names[0] ?? "it"} is probably that host's: correct the address, and leave the file as it is`,
        };
      return {
        seen: `its host key is not the one in ${s.file} line ${s.known.lines.join(", ")} (${shown})`,
        remedy: `this may be another machine; ${compare}; only then replace the entry of ${entry}`,
      };
    case "unknown": {
      const authority = s.known.onlyAuthority ? " (only an @cert-authority, which is not supported)" : "";
      return {
        seen: `${s.file} has no key for ${s.names.join(" or ")} at port ${String(s.port)}${authority} (${shown})${owner === undefined ? "" : `, but the same key in ${escapeControls(owner)}`}`,
        remedy: `${owner === undefined ? "" : "if that is another host, correct the address; else "}${compare}, then add it to the file under the name ${entry}`,
      };
    }
  }
}

/** As ssh-keygen -l prints it. */
export function keyFingerprint(key: Buffer): string {
  return `SHA256:${createHash("sha256").update(key).digest("base64").replace(/=+$/, "")}`;
}
