/** Opens a local archive as a stream, and decrypts (age) and decompresses (gzip) it as needed. */
import { createReadStream } from "node:fs";
import { readFile } from "node:fs/promises";
import { PassThrough, Readable, pipeline } from "node:stream";
import type { ReadableStream } from "node:stream/web";
import { createGunzip } from "node:zlib";
import { Decrypter } from "age-encryption";
import { messageOf } from "../../formats/text/explained-error.ts";
import { Refusal } from "../../formats/text/refusal.ts";
import { toWebStream } from "../../remote/machine/encryption.ts";
import { expandHome } from "../../remote/machine/home.ts";

export interface DecryptionOptions {
  /** The path of an age identity file, which has `AGE-SECRET-KEY-1…` on a line of its own. */
  readonly identityFile?: string | undefined;
  /** The secret key itself, as an alternative to `identityFile`. */
  readonly identity?: string | undefined;
  /** Whether the archive is encrypted. By default, this is true if its name ends in `.age`. */
  readonly encrypted?: boolean;
  /** What errors call the file, if its path is only temporary. */
  readonly shownAs?: string;
}

/** `identity` is the path of the age identity file, from the configuration or a command-line option. */
export const decryptionOptionsFor = (identity: string | undefined): DecryptionOptions =>
  identity === undefined ? {} : { identityFile: expandHome(identity) };

export const isGzipped = (path: string): boolean => /\.gz(\.age)?$/.test(path);

/** Streams a local backup file, decrypted but not decompressed. @throws Refusal if the age key is missing or wrong */
export async function openArchive(path: string, options: DecryptionOptions = {}): Promise<Readable> {
  const openFile = (): Readable => createReadStream(path, { highWaterMark: 1 << 18 });
  if (!(options.encrypted ?? path.endsWith(".age"))) return openFile();
  const { shownAs = path } = options;
  const identities =
    options.identity === undefined ? await readAgeKeys(shownAs, options.identityFile) : [options.identity];
  const decrypter = createDecrypter(shownAs, identities);
  const fileStream = openFile();
  try {
    return Readable.fromWeb((await decrypter.decrypt(toWebStream(fileStream))) as ReadableStream);
  } catch (cause) {
    fileStream.destroy();
    throw new Refusal(
      "backup-identity",
      {
        summary: `Could not decrypt ${shownAs}.`,
        details: `The encryption tool, age, reported: ${messageOf(cause)}`,
        fix: "Check that your age identity file (`backup.identity`) has the private key for the public key in `backup.encrypt`.",
      },
      { cause },
    );
  }
}

/** Hides the error that age throws for a mistyped identity, because that error quotes the secret key. */
function createDecrypter(path: string, identities: readonly string[]): Decrypter {
  const decrypter = new Decrypter();
  try {
    for (const identity of identities) decrypter.addIdentity(identity);
  } catch {
    throw new Refusal("backup-identity", {
      summary: `Could not decrypt ${path}.`,
      details: "The age identity (private key) is malformed.",
      fix: "Check that the key in your identity file (`backup.identity`) is complete and has no typos.",
    });
  }
  return decrypter;
}

/** Like `openArchive`, but also decompresses a gzipped tar. */
export async function openTar(path: string, options: DecryptionOptions = {}): Promise<Readable> {
  const bytes = await openArchive(path, options);
  return isGzipped(path) ? gunzipStream(bytes) : bytes;
}

/** Wraps a stream that opens asynchronously, so that the caller gets a `Readable` immediately. */
export function streamFromAsync(open: () => Promise<Readable>): Readable {
  const passThrough = new PassThrough();
  open()
    .then((source) => pipeline(source, passThrough, () => undefined))
    .catch((error: unknown) => passThrough.destroy(error instanceof Error ? error : new Error(String(error))));
  return passThrough;
}

/** Decompresses a stream, and forwards any error from the source. */
export const gunzipStream = (bytes: Readable): Readable => pipeline(bytes, createGunzip(), () => undefined);

/** After a key has been replaced, the file also needs the old one for the older sets. */
export async function readAgeKeys(path: string, file: string | undefined): Promise<string[]> {
  if (file === undefined)
    throw new Refusal("backup-identity", {
      summary: `${path} is encrypted, but no private key is configured.`,
      fix: "Set `backup.identity` to the age identity file that matches the public key in `backup.encrypt`. Or decrypt the file manually with `age -d -i <identity file>`.",
    });
  const text = await readFile(file, "utf8").catch((cause: unknown) => {
    throw new Refusal("backup-identity", {
      summary: `Could not read the age identity file ${file}.`,
      details: messageOf(cause),
      fix: "Check the file's path and permissions.",
    });
  });
  const keys = text.split(/[\r\n]/).flatMap((line) => /^AGE-SECRET-KEY-[A-Z0-9-]+$/.exec(line.trim())?.[0] ?? []);
  if (keys.length === 0)
    throw new Refusal("backup-identity", {
      summary: `${file} does not contain an age identity (private key).`,
      fix: "Use a file that has a line starting with `AGE-SECRET-KEY-1`.",
    });
  return keys;
}
