import {
  accessSync,
  chmodSync,
  constants,
  copyFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  renameSync,
  rmSync,
} from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { isCheckout } from "../providers/formats/text/own-command.ts";
import { Failed, runCommand, runTogether } from "./command.ts";
import { requireReachable } from "./download.ts";
import { goBuild } from "./go-build.ts";
import { cacheFolder, hasGo } from "./requirements.ts";

// Ways to get the Pulumi engine if it is not on PATH. Each returns a folder with `pulumi` and its Node language host,
// or throws `Failed` or `MissingRequirement`.

/** The version that is downloaded or built. The SDK in package.json is pinned to the same version. */
export const ENGINE_VERSION = "3.255.0";
export const DYNAMIC_PROVIDER = "pulumi-resource-pulumi-nodejs";
/** The SDK's folder. It has a copy of the dynamic provider, a shell script that starts the program's own SDK. */
export const sdkFolder = dirname(fileURLToPath(import.meta.resolve("@pulumi/pulumi/package.json")));

const packageFolder = fileURLToPath(new URL("..", import.meta.url));
const officialFolder = () => join(cacheFolder(), `pulumi-${ENGINE_VERSION}-official`);
const builtEngineFolder = `pulumi-${ENGINE_VERSION}`;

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

/** Uses a child process, because `PulumiCommand.install` has no timeout and would leave sh and curl running. */
export async function downloadEngine(): Promise<string> {
  mkdirSync(cacheFolder(), { recursive: true });
  const temporary = mkdtempSync(join(cacheFolder(), "pulumi-unfinished-"));
  const program = `
    import { PulumiCommand } from "@pulumi/pulumi/automation/index.js";
    PulumiCommand.install({ root: process.argv[1] }).catch((error) => { console.error(error.message); process.exit(1); });`;
  // A checkout with Go can build the engine, so its timeout is short. Everyone else depends on the download.
  const timeoutSeconds = isCheckout && hasGo() ? 60 : 600;
  try {
    await requireReachable("https://get.pulumi.com/install.sh");
    await runCommand(process.execPath, ["--input-type=module", "--eval", program, temporary], {
      cwd: packageFolder,
      timeoutSeconds,
    });
    if (!hasEnginePrograms(join(temporary, "bin")))
      throw new Failed(
        "The downloaded Pulumi release does not contain its Node language host, pulumi-language-nodejs.",
      );
    if (!existsSync(officialFolder())) renameSync(temporary, officialFolder());
    return join(officialFolder(), "bin");
  } finally {
    rmSync(temporary, { recursive: true, force: true });
  }
}

/** Returns instructions for installing the engine manually. */
export const manualInstallHelp = (): string =>
  `Install the Pulumi CLI ${ENGINE_VERSION} on PATH. Or unpack pulumi-v${ENGINE_VERSION}-linux-x64.tar.gz and move ` +
  `its programs to ${join(officialFolder(), "bin")}. Then run this command again.`;

/**
 * Builds from two Go module graphs. The language host is built from 3.68.0, the last release that has it in the SDK's
 * own module, while the engine needs the current SDK. Its older protocol lacks only policy packs. Shared dependencies
 * have the same version in both graphs, so that they are compiled only once.
 */
export async function buildEngine(): Promise<string> {
  const modules = fileURLToPath(new URL("modules", import.meta.url));
  const bin = join(cacheFolder(), builtEngineFolder);
  await runTogether(
    () =>
      goBuild({
        modules: join(modules, "pulumi"),
        into: builtEngineFolder,
        diskGiB: 3,
        programs: [{ name: "pulumi", package: "github.com/pulumi/pulumi/pkg/v3/cmd/pulumi" }],
        // Without this flag, `pulumi version` prints nothing.
        ldflags: `-X github.com/pulumi/pulumi/sdk/v3/go/common/version.Version=v${ENGINE_VERSION}`,
      }),
    () =>
      goBuild({
        modules: join(modules, "language-nodejs"),
        into: builtEngineFolder,
        diskGiB: 1,
        programs: [
          {
            name: "pulumi-language-nodejs",
            package: "github.com/pulumi/pulumi/sdk/v3/nodejs/cmd/pulumi-language-nodejs",
          },
        ],
      }),
  );
  return withDynamicProvider(bin);
}

/** Copies the dynamic provider next to the engine, as in official releases. Using it from PATH causes warnings. */
function withDynamicProvider(bin: string): string {
  const target = join(bin, DYNAMIC_PROVIDER);
  if (isExecutable(target)) return bin;
  const temporary = `${target}.${process.pid}`;
  copyFileSync(join(sdkFolder, DYNAMIC_PROVIDER), temporary);
  chmodSync(temporary, 0o755);
  renameSync(temporary, target);
  return bin;
}

function hasEnginePrograms(bin: string): boolean {
  return ["pulumi", "pulumi-language-nodejs"].every((name) => isExecutable(join(bin, name)));
}

export function isExecutable(path: string): boolean {
  try {
    accessSync(path, constants.X_OK);
    return true;
  } catch {
    return false;
  }
}
