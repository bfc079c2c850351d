/**
 * Signs uploads, because age does not show who has encrypted a file. The Ed25519 key is derived from a secret that all
 * masters share, so it is the same for everybody who is root there, and never has to be stored.
 */
import { createPrivateKey, createPublicKey, sign, verify, type KeyObject } from "node:crypto";
import { masterPaths } from "../../cluster/paths.ts";
import { sh } from "../../formats/text/quote.ts";

/** Prints the seed. The CA's key stands in if the service accounts' key is not at its usual path. */
export const signingSeedScript = (folder: string = masterPaths.masterFolder): string =>
  sh`set -e; cd ${folder}; f=serviceaccounts.private.key; [ -e "$f" ] || f=ca.key
secret=$(cat "$f"); [ -n "$secret" ]
printf 'openshift-masters signs off-site backups\n%s' "$secret" | sha256sum`;

const [pkcs8Prefix, spkiPrefix] = ["302e020100300506032b657004220420", "302a300506032b6570032100"];

export const signingKeyFrom = (seed: string): KeyObject =>
  createPrivateKey({ key: Buffer.from(pkcs8Prefix + seed, "hex"), format: "der", type: "pkcs8" });

/** A signer is a public key, as 64 hexadecimal digits. */
export const signerOf = (key: KeyObject): string =>
  createPublicKey(key).export({ format: "der", type: "spki" }).toString("hex").slice(spkiPrefix.length);

export const signatureOf = (text: string, key: KeyObject): string => sign(null, Buffer.from(text), key).toString("hex");

export function isSignatureOf(text: string, signature: string, signer: string): boolean {
  const key = { key: Buffer.from(spkiPrefix + signer, "hex"), format: "der", type: "spki" } as const;
  return verify(null, Buffer.from(text), key, Buffer.from(signature, "hex"));
}
