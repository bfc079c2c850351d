import { accessSync, chmodSync, constants, copyFileSync, renameSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { type NetworkLimits, downloadRelease } from "./download.ts";
import { cacheFolder } from "./requirements.ts";

// Ways to get the Pulumi engine if it is not on PATH. Each returns a folder with `pulumi` and its Node language host,
// or throws `Failed` or `MissingRequirement`.

/** The version that is downloaded or built. The SDK in package.json is pinned to the same version. */
export const ENGINE_VERSION = "3.255.0";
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

/** Downloads the official release, and verifies it against the checksums that are published with it. */
export async function downloadEngine(from = releaseUrl, limits?: NetworkLimits): Promise<string> {
  const bin = join(officialFolder(), "bin");
  const checksum = { list: `${from}/pulumi-${ENGINE_VERSION}-checksums.txt` };
  const files = enginePrograms.map((name) => `pulumi/${name}`);
  await downloadRelease({ url: `${from}/${archiveName}`, checksum, files }, bin, limits);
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
