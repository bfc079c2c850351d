/** Downloads an official release archive, verifies it against a pinned hash, and extracts selected files. */
import { createHash } from "node:crypto";
import { createWriteStream, existsSync, mkdirSync, renameSync, rmSync } from "node:fs";
import { basename, join } from "node:path";
import { pipeline } from "node:stream/promises";
import { Failed, runCommand, stopSignal } from "./command.ts";
import { cacheFolder, hasGo } from "./requirements.ts";
import { runExclusively } from "./run-exclusively.ts";

export interface ReleaseArchive {
  /** The URL of a `.tar.gz` file. */
  url: string;
  /** The expected hash, in hexadecimal. */
  checksum: { sha256: string } | { sha512: string };
  /** The paths in the archive to extract. */
  files: readonly string[];
}

/** The limits at which a slow download is aborted. */
export interface NetworkLimits {
  /** Seconds to wait for the response to start. */
  answer: number;
  /** At least `bytes` bytes must arrive in every period of `window` seconds. */
  window: number;
  bytes: number;
}

/** With Go installed, a slow download is aborted in favor of a build. Without Go, the limits are generous. */
const defaultLimits = (): NetworkLimits =>
  hasGo() ? { answer: 6, window: 10, bytes: 5 * 2 ** 20 } : { answer: 30, window: 60, bytes: 1 };

/**
 * Downloads the files into `folder`, unless they are already there. Only one process downloads at a time, and the files
 * are moved into place once all are complete. Throws `Failed` if the release cannot be downloaded.
 */
export async function downloadRelease(
  release: ReleaseArchive,
  folder: string,
  limits: NetworkLimits = defaultLimits(),
): Promise<void> {
  const isDownloaded = () => release.files.every((file) => existsSync(join(folder, basename(file))));
  const name = `${basename(folder)}-download`;
  await runExclusively(name, `downloading ${release.url}`, async () => {
    if (!isDownloaded()) await unpackRelease(release, folder, join(cacheFolder(), "src", name), limits);
  });
}

async function unpackRelease(
  { url, checksum, files }: ReleaseArchive,
  folder: string,
  workFolder: string,
  limits: NetworkLimits,
) {
  rmSync(workFolder, { recursive: true, force: true });
  mkdirSync(workFolder, { recursive: true });
  try {
    const archive = join(workFolder, "archive.tar.gz");
    const [bits, expected] = "sha512" in checksum ? [512, checksum.sha512] : [256, checksum.sha256];
    const found = await fetchInto(archive, url, limits, `sha${bits}`);
    if (found !== expected)
      throw new Failed(
        `${url} has the wrong checksum. Its SHA-${bits} is ${found}, but the published value is ${expected}.`,
      );
    const args = ["--no-same-owner", "-xzf", archive, "-C", workFolder, ...files];
    await runCommand("tar", args, { as: `unpacking ${url}` });
    mkdirSync(folder, { recursive: true });
    for (const file of files) renameSync(join(workFolder, file), join(folder, basename(file)));
  } finally {
    rmSync(workFolder, { recursive: true, force: true });
  }
}

/** fetch's own error message is only "fetch failed" or "terminated". The reason is in its `cause`. */
const withFetchCause = (error: unknown, url: string): unknown =>
  error instanceof TypeError && error.cause instanceof Error
    ? new Failed(`Could not download ${url}: ${innermostMessage(error)}`)
    : error;

const innermostMessage = (error: Error): string =>
  (error.cause instanceof Error && innermostMessage(error.cause)) || error.message;

/** Downloads the URL to `file` and returns its hash. Unlike Node's own fetch, it uses the proxy variables. */
async function fetchInto(file: string, url: string, limits: NetworkLimits, algorithm: string): Promise<string> {
  // Loaded here, because every command imports this file, and hardly any downloads.
  const { EnvHttpProxyAgent, fetch } = await import("undici");
  const dispatcher = new EnvHttpProxyAgent();
  const controller = new AbortController();
  const abort = (reason: string) => controller.abort(new Failed(`${new URL(url).host} ${reason}`));
  const signal = AbortSignal.any([controller.signal, stopSignal()].filter((signal) => signal !== undefined));
  const hash = createHash(algorithm);
  let timer = setTimeout(() => abort(`did not respond within ${limits.answer} s.`), limits.answer * 1000);
  try {
    // The hash is of the archive itself, so the server must not compress it again.
    const answer = await fetch(url, { dispatcher, signal, headers: { "accept-encoding": "identity" } });
    clearTimeout(timer);
    if (!answer.ok || answer.body === null) throw new Failed(`Could not download ${url}: HTTP ${answer.status}`);
    let received = 0;
    timer = setInterval(() => {
      if (received < limits.bytes) abort(`is too slow. It sent only ${received} bytes in ${limits.window} s.`);
      received = 0;
    }, limits.window * 1000);
    const counted = async function* (parts: AsyncIterable<Uint8Array>) {
      for await (const part of parts) {
        received += part.length;
        hash.update(part);
        yield part;
      }
    };
    await pipeline(answer.body, counted, createWriteStream(file), { signal });
    return hash.digest("hex");
  } catch (error) {
    throw signal.aborted ? signal.reason : withFetchCause(error, url);
  } finally {
    clearInterval(timer);
    await dispatcher.destroy();
  }
}
