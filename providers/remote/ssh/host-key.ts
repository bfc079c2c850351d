/** Checks a host's key against known_hosts, in the form that ssh2 wants. */
import { createHash } from "node:crypto";
import { readFile } from "node:fs/promises";
import type { ServerHostKeyAlgorithm } from "ssh2";
import { escapeControls } from "../../formats/text/quote.ts";
import { Refusal } from "../../formats/text/refusal.ts";
import { errorCode } from "../host/errors.ts";
import { expandHome } from "../machine/home.ts";
import { findKnownKeys, keyType, type HostKeyVerdict, type KnownKeys } from "./known-hosts.ts";

/** Where a host's key is looked up. */
export interface HostKeyLookup {
  /** known_hosts files; the first that has the host decides, and any may revoke a key. */
  readonly files: readonly string[];
  /** The deciding one first. */
  readonly names: readonly string[];
  readonly port: number;
  /** As for ssh, an entry without a port counts where there is none with it. */
  readonly orWithoutPort?: boolean;
}

/** What must be true of the key a host shows. */
export interface HostKeyCheck {
  /** The signature algorithms that known_hosts has keys for; empty means ssh2's own list, for an unknown host. */
  readonly algorithms: ServerHostKeyAlgorithm[];
  /** The host verifier. Remembers why it said no. */
  accepts(key: Buffer): boolean;
  /** Why the key was, or would be, refused; undefined = it was accepted or never shown. */
  refused(): { verdict: HostKeyVerdict; seen: string; remedy: string } | undefined;
  /** The keys that the deciding file has for the host. */
  readonly keys: readonly Buffer[];
  /** The file that decides. */
  readonly file: string;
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
 * Looks a host up. The files are read each time: what the administrator adds to them counts at the next attempt.
 * @throws Refusal when none of them can be read
 */
export async function hostKeyCheck({
  files,
  names,
  port,
  orWithoutPort = false,
}: HostKeyLookup): Promise<HostKeyCheck> {
  const read: { file: string; text: string }[] = [];
  const flaws: string[] = [];
  for (const file of files.map(expandHome))
    await readFile(file, "utf8").then(
      (text) => read.push({ file, text }),
      (cause: unknown) => flaws.push(`${file} cannot be read (${errorCode(cause)})`),
    );
  const all = (orWithoutPort && port !== 22 ? [port, 22] : [port]).flatMap((at) =>
    read.map(({ file, text }) => ({ file, known: findKnownKeys(text, names, at) })),
  );
  const deciding = all.find(({ known }) => known.types.length > 0) ?? all[0];
  if (deciding === undefined)
    throw new Refusal("known-hosts", `ssh.knownHosts: ${flaws[0] ?? ""}; host keys are always verified`);
  let refused: ReturnType<HostKeyCheck["refused"]>;
  return {
    file: deciding.file,
    keys: deciding.known.keys,
    algorithms: deciding.known.types.flatMap((type) => algorithmsOf[type] ?? []),
    types: deciding.known.types,
    accepts(key) {
      const { file, known } = all.find((each) => each.known.accepts(key) === "revoked") ?? deciding;
      const verdict = known.accepts(key);
      refused =
        verdict === "match" ? undefined : { verdict, ...hostKeyRefusal(verdict, { file, known, key, names, port }) };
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
