import { accessSync, chmodSync, constants, copyFileSync, renameSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { Failed } from "./command.ts";
import { type NetworkLimits, downloadRelease } from "./download.ts";
import { cacheFolder } from "./requirements.ts";

// Ways to get the Pulumi engine if it is not on PATH. Each returns a folder with `pulumi` and its Node language host,
// or throws `Failed` or `MissingRequirement`.

/** The version that is downloaded or built. The SDK in package.json is pinned to the same version. */
export const ENGINE_VERSION = "3.260.0";
/** The SHA-256 of that version's archives, from Pulumi's own formula in pulumi/homebrew-tap (commit 420c90b). */
const releaseHashes: Readonly<Record<string, string>> = {
  "pulumi-v3.260.0-linux-arm64.tar.gz": "1e7176d55274be10778b5ec7ebb0ae24be4061ad78e9ebfd0e9c1d874927617a",
  "pulumi-v3.260.0-linux-x64.tar.gz": "d7b2936f986e82fd5fa2025bafe27f74d4a50cb6ba6785a16884fd5f270453fe",
  "pulumi-v3.260.0-darwin-arm64.tar.gz": "33629055fa0f93b2c3f2f159155ff3638443e2a0cc36ea4f4a1faee09c3c5550",
  "pulumi-v3.260.0-darwin-x64.tar.gz": "b820b402648fb524dd54349884b744f3bf1894e6aecb10a313e336dc71970aad",
};
export const DYNAMIC_PROVIDER = "pulumi-resource-pulumi-nodejs";
/** The SDK's folder. It has a copy of the dynamic provider, a shell script that starts the program's own SDK. */
export const sdkFolder = dirname(fileURLToPath(import.meta.resolve("@pulumi/pulumi/package.json")));

const enginePrograms = ["pulumi", "pulumi-language-nodejs"];
const officialFolder = () => join(cacheFolder(), `pulumi-${ENGINE_VERSION}-official`);
export const builtEngineFolder = `pulumi-${ENGINE_VERSION}`;

export interface CachedEngine {
  bin: string;
  origin: "download" | "build";
}

/** Finds an engine that an earlier run downloaded or built. The official release is preferred. */
export function cachedEngine(): CachedEngine | undefined {
  const release = join(officialFolder(), "bin");
  if (hasEnginePrograms(release)) return { bin: release, origin: "download" };
  const built = join(cacheFolder(), builtEngineFolder);
  return hasEnginePrograms(built) ? { bin: withDynamicProvider(built), origin: "build" } : undefined;
}

const releaseUrl = `https://github.com/pulumi/pulumi/releases/download/v${ENGINE_VERSION}`;
const archiveName = `pulumi-v${ENGINE_VERSION}-${process.platform}-${process.arch}.tar.gz`;

/** Downloads the official release, and verifies it against its pinned hash. */
export async function downloadEngine(
  from = releaseUrl,
  limits?: NetworkLimits,
  hashes = releaseHashes,
): Promise<string> {
  const bin = join(officialFolder(), "bin");
  const sha256 = hashes[archiveName];
  if (sha256 === undefined) throw new Failed(`No checksum is known for ${archiveName}.`);
  const files = enginePrograms.map((name) => `pulumi/${name}`);
  await downloadRelease({ url: `${from}/${archiveName}`, checksum: { sha256 }, files }, bin, limits);
  return withDynamicProvider(bin);
}

/** Returns instructions for installing the engine manually. */
export const manualInstallHelp = (): string =>
  `If this machine needs a proxy, set HTTPS_PROXY. Or install the Pulumi CLI ${ENGINE_VERSION} on PATH. Or unpack ` +
  `${archiveName} and move its programs to ${join(officialFolder(), "bin")}. Then run this command again.`;

/** Copies the dynamic provider next to the engine, as in official releases. Using it from PATH causes warnings. */
export function withDynamicProvider(bin: string): string {
  const target = join(bin, DYNAMIC_PROVIDER);
  if (isExecutable(target)) return bin;
  const temporary = `${target}.${process.pid}`;
  copyFileSync(join(sdkFolder, DYNAMIC_PROVIDER), temporary);
  chmodSync(temporary, 0o755);
  renameSync(temporary, target);
  return bin;
}

function hasEnginePrograms(bin: string): boolean {
  return enginePrograms.every((name) => isExecutable(join(bin, name)));
}

export function isExecutable(path: string): boolean {
  try {
    accessSync(path, constants.X_OK);
    return true;
  } catch {
    return false;
  }
}
