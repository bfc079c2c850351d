/**
 * Encrypts local backups to the administrator's public key, as age files (age-encryption.org/v1) that `age -d -i
 * <identity>` can decrypt. Each file is also encrypted to a temporary key that only this run knows. The run can
 * therefore verify and test-restore the stored backup, without ever writing it to disk unencrypted.
 */
import { readFile } from "node:fs/promises";
import { resolve } from "node:path";
import { Readable } from "node:stream";
import type { ReadableStream } from "node:stream/web";
import { Encrypter, generateX25519Identity, identityToRecipient } from "age-encryption";
import { messageOf, verbatim } from "../../formats/text/explained-error.ts";
import { quote } from "../../formats/text/quote.ts";
import { Refusal } from "../../formats/text/refusal.ts";
import { expandHome } from "./home.ts";

export interface EncryptionKeys {
  /** The administrator's public key, `age1…`. */
  readonly recipient: string;
  /** This run's temporary secret key. It is never written anywhere. */
  readonly runSecretKey: string;
  readonly runPublicKey: string;
}

/** Reads the public key file set in `backup.encrypt`. @throws Refusal unless it has exactly one age public key */
export async function loadEncryptionKeys(file: string): Promise<EncryptionKeys> {
  const path = resolve(expandHome(file));
  const text = await readFile(path, "utf8").catch((cause: unknown) => {
    throw new Refusal(
      "backup-encrypt",
      {
        summary: "Could not read the public key file set in `backup.encrypt`.",
        details: `Reading ${path} failed: ${messageOf(cause)}`,
        fix: "Set `backup.encrypt` to a readable file that contains your age public key.",
      },
      { cause },
    );
  });
  if (/AGE-SECRET-KEY-/.test(text))
    throw new Refusal("backup-encrypt", {
      summary: "The file set in `backup.encrypt` contains a secret key.",
      details: `${path} must contain only the public key.`,
      fix: [
        "Save the output of this command in a new file, and set `backup.encrypt` to that file:",
        verbatim(`age-keygen -y ${quote(path)}`),
      ],
    });
  const recipients = text.match(/\bage1[a-z0-9]{10,}\b/g) ?? [];
  const [recipient] = recipients;
  if (recipient === undefined || new Set(recipients).size > 1)
    throw new Refusal("backup-encrypt", {
      summary: "The file set in `backup.encrypt` must contain exactly one age public key.",
      details: `${path} contains ${recipients.length} public keys.`,
      fix: "Put one public key in the file. It starts with `age1`, as printed by `age-keygen`.",
    });
  const runSecretKey = await generateX25519Identity();
  const keys = { recipient, runSecretKey, runPublicKey: await identityToRecipient(runSecretKey) };
  try {
    new Encrypter().addRecipient(recipient);
  } catch (cause) {
    throw new Refusal(
      "backup-encrypt",
      {
        summary: "The file set in `backup.encrypt` contains an invalid age public key.",
        details: `The key ${recipient} in ${path} was rejected: ${messageOf(cause)}`,
        fix: "Copy the public key into the file again, exactly as `age-keygen` printed it.",
      },
      { cause },
    );
  }
  return keys;
}

export async function* encryptBytes(
  source: AsyncIterable<Uint8Array>,
  keys: EncryptionKeys,
): AsyncIterable<Uint8Array> {
  const encrypter = new Encrypter();
  encrypter.addRecipient(keys.recipient);
  encrypter.addRecipient(keys.runPublicKey);
  const stream = await encrypter.encrypt(toWebStream(Readable.from(source)));
  yield* Readable.fromWeb(stream as ReadableStream) as AsyncIterable<Uint8Array>;
}

/** Converts a Node stream to a web stream, typed as the DOM's ReadableStream. Node's own type is the same at run time. */
export const toWebStream = (stream: Readable): globalThis.ReadableStream<Uint8Array> => Readable.toWeb(stream);
