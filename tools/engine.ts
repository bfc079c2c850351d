import { execFile, spawnSync } from "node:child_process";
import { chmodSync, existsSync } from "node:fs";
import { homedir, userInfo } from "node:os";
import { delimiter, join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { isCheckout } from "../providers/formats/text/own-command.ts";
import { Failed } from "./command.ts";
import {
  DYNAMIC_PROVIDER,
  ENGINE_VERSION,
  cachedEngine,
  downloadEngine,
  isExecutable,
  manualInstallHelp,
  sdkFolder,
} from "./engine-sources.ts";
import { findLocalBackend, repairStates } from "./local-state.ts";
import { showProgress, withProgress } from "./progress.ts";
import { MissingRequirement, compiledModules, isVersionAtLeast } from "./requirements.ts";

/** The range of versions that is accepted on PATH. Older versions have bugs in `refresh --run-program`. */
const OLDEST = "3.231.0";
const TOO_NEW = "4.0.0";
/** The first version with `--skip-plugin-pre-install`. */
const LAZY_PLUGINS = "3.238.0";

export interface Engine {
  /** The folder with `pulumi` and its Node language host, or two folders joined as in PATH. */
  bin: string;
  /** Variables to add to the environment when running `pulumi`. They include a complete PATH. */
  env: Record<string, string>;
  origin: "path" | "download" | "build";
  version: string;
}

/** The ways to get an engine. Tests can replace each of them. */
export interface EngineSources {
  path: string;
  /** Finds an engine that is already installed or cached. */
  here: () => FoundEngine | undefined;
  /** `download` and `build` return the folder that holds the programs. */
  download: () => Promise<string>;
  build: () => Promise<string>;
  /** Only a checkout has the Go modules that a build needs. */
  canBuild: boolean;
}

type FoundEngine = Omit<Engine, "env">;

const ownPath = (): string => process.env["PATH"] ?? "";
const findLocalEngine = (path: string): FoundEngine | undefined => findOnPath(path) ?? engineFromCache();

let engineLookup: { engine: FoundEngine | undefined } | undefined;
const localEngine = (): FoundEngine | undefined => (engineLookup ??= { engine: findLocalEngine(ownPath()) }).engine;
let engineOfProcess: Promise<Engine> | undefined;

/** Checks whether an engine is available without a download or a build. */
export const hasEngine = (): boolean => localEngine() !== undefined;

/** Returns the Pulumi engine and its environment. This can take minutes if it must be downloaded or built. */
export function engine(): Promise<Engine> {
  engineOfProcess ??= findEngine({ here: localEngine });
  return engineOfProcess;
}

/** Returns the path of `pulumi` and the complete environment to run it in. */
export async function pulumiProgram(): Promise<{ program: string; env: NodeJS.ProcessEnv }> {
  const { bin, env } = await engine();
  return { program: join(bin.split(delimiter)[0] ?? "", "pulumi"), env: { ...process.env, ...env } };
}

/** Like `pulumiProgram`, for a command that opens the state of the project in `cwd`. Repairs a local state. */
export async function pulumiWithState(cwd = process.cwd()): ReturnType<typeof pulumiProgram> {
  const { program, env } = await pulumiProgram();
  const backend = findLocalBackend(cwd, env);
  if (backend !== undefined) repairStates(backend);
  return { program, env: { ...env, ...(backend && { PULUMI_BACKEND_URL: backend.url }) } };
}

/** Explains the wait before a preview or an update, if the engine is too old to skip the download of an unused plugin. */
export async function warnOfPluginDownload(env: NodeJS.ProcessEnv): Promise<void> {
  const { version } = await engine();
  if (isVersionAtLeast(version, LAZY_PLUGINS)) return;
  const { willDownloadPlugin } = await import("../providers/remote/machine/command-plugin.ts");
  if (willDownloadPlugin(env))
    console.error(
      `Warning: Pulumi ${version} first downloads its plugin "command". On a closed network, that can take minutes.\n` +
        `To skip the download, use Pulumi ${LAZY_PLUGINS} or later, or set PULUMI_DISABLE_AUTOMATIC_PLUGIN_ACQUISITION=1.`,
    );
}

/** Returns pulumi's stdout. Its stdin is closed, so it never waits for a passphrase. @throws Error with its stderr */
export async function queryPulumi(args: readonly string[], cwd = process.cwd()): Promise<string> {
  const { program, env } = await pulumiWithState(cwd);
  const running = promisify(execFile)(program, args, { cwd, env, maxBuffer: 2 ** 30 });
  running.child.stdin?.end();
  const { stdout } = await running.catch((error: unknown) => {
    const { stderr = "", stdout: printed = "", message } = error as Error & { stderr?: string; stdout?: string };
    // An update prints its errors on stdout.
    throw new Error(stderr.trim() || /^Diagnostics:[^]*/m.exec(printed)?.[0] || message, { cause: error });
  });
  return stdout;
}

/** Tries PATH, the cache, a download and a build, in that order. @throws MissingRequirement if all of them fail */
export async function findEngine(sources: Partial<EngineSources> = {}): Promise<Engine> {
  const path = sources.path ?? ownPath();
  const all: EngineSources = {
    path,
    here: () => findLocalEngine(path),
    download: downloadEngine,
    build: async () => (await import("./engine-build.ts")).buildEngine(),
    canBuild: isCheckout,
    ...sources,
  };
  const engine = all.here() ?? (await downloadedEngine(all)) ?? (await builtEngine(all));
  return { ...engine, env: engineEnvironment(engine.bin, path) };
}

function findOnPath(path: string): FoundEngine | undefined {
  const bin = folderWith("pulumi", path);
  if (bin === undefined) return undefined;
  const version = versionOf(join(bin, "pulumi"));
  const host = folderWith("pulumi-language-nodejs", bin + delimiter + path);
  const isSupported = version !== undefined && isVersionAtLeast(version, OLDEST) && !isVersionAtLeast(version, TOO_NEW);
  if (isSupported && host !== undefined)
    return { bin: host === bin ? bin : bin + delimiter + host, origin: "path", version };
  const problem = isSupported
    ? "its Node language host, pulumi-language-nodejs, is not in the same folder or on PATH"
    : `its version is ${version ?? "unknown"}, but must be at least ${OLDEST} and below ${TOO_NEW}`;
  showProgress(`not using ${join(bin, "pulumi")}: ${problem}`);
  return undefined;
}

function engineFromCache(): FoundEngine | undefined {
  const before = cachedEngine();
  return before && { ...before, version: ENGINE_VERSION };
}

async function downloadedEngine({ download, canBuild }: EngineSources): Promise<FoundEngine | undefined> {
  try {
    return {
      bin: await withProgress(`downloading pulumi ${ENGINE_VERSION}`, download),
      origin: "download",
      version: ENGINE_VERSION,
    };
  } catch (error) {
    if (!(error instanceof Failed)) throw error;
    const reason = error.message.split("\n").at(-1) ?? "";
    if (!canBuild)
      throw new MissingRequirement(
        `No supported version of the Pulumi CLI is on PATH, and the download failed: ${reason}\n${manualInstallHelp()}`,
      );
    showProgress(`building pulumi from source, because the download failed: ${reason}`);
    return undefined;
  }
}

async function builtEngine({ build }: EngineSources): Promise<FoundEngine> {
  try {
    return { bin: await build(), origin: "build", version: ENGINE_VERSION };
  } catch (error) {
    if (!(error instanceof MissingRequirement)) throw error;
    throw new MissingRequirement(
      `No supported version of the Pulumi CLI is on PATH. The download failed, and it cannot be built from source.\n${error.message}`,
    );
  }
}

/** Returns the environment variables that the engine needs to find its plugins and start quickly. */
function engineEnvironment(bin: string, path: string): Record<string, string> {
  const folders = [bin, fileURLToPath(new URL("../node_modules/.bin", import.meta.url))];
  if (folderWith(DYNAMIC_PROVIDER, bin) === undefined) {
    // This engine came without the dynamic provider, so use the SDK's copy. That copy may have been unpacked without
    // its executable bit.
    const provider = join(sdkFolder, DYNAMIC_PROVIDER);
    if (!isExecutable(provider)) chmodSync(provider, 0o755);
    folders.push(sdkFolder);
  }
  return {
    PATH: [...folders, path].join(delimiter),
    // Pulumi looks for its SDK from the project's folder, where pnpm puts only the project's own dependencies.
    ...(!isCheckout && {
      NODE_PATH: [process.env["NODE_PATH"], join(sdkFolder, "../..")].filter(Boolean).join(delimiter),
    }),
    ...(!process.env["PULUMI_HOME"] && !hasOwnHome() && { PULUMI_HOME: join(homedir(), ".pulumi") }),
    PULUMI_SKIP_UPDATE_CHECK: "1",
    // Otherwise Pulumi first downloads the plugin of every package in node_modules, whether it is used or not. Behind a
    // firewall that drops packets, it tries that silently for over seven minutes.
    PULUMI_OPTION_SKIP_PLUGIN_PRE_INSTALL: "true",
    NODE_COMPILE_CACHE: compiledModules(),
    NODE_OPTIONS: withQuickerSdk(process.env["NODE_OPTIONS"] ?? ""),
  };
}

/** Pulumi ignores HOME, and takes the user's folder from passwd. That of a service account may not exist. */
function hasOwnHome(): boolean {
  try {
    return existsSync(userInfo().homedir);
  } catch {
    return false;
  }
}

/** Adds a preload script to NODE_OPTIONS that halves the startup time of Pulumi's SDK. */
function withQuickerSdk(options: string): string {
  const preload = `--require ${JSON.stringify(fileURLToPath(new URL("quicker-sdk.cjs", import.meta.url)))}`;
  return options.includes(preload) ? options : `${options} ${preload}`.trim();
}

function folderWith(program: string, path: string): string | undefined {
  return path.split(delimiter).find((folder) => folder !== "" && isExecutable(join(folder, program)));
}

/** The call has a timeout because some `pulumi` programs are wrappers that first download the real one. */
function versionOf(pulumi: string): string | undefined {
  const env = { ...process.env, PULUMI_SKIP_UPDATE_CHECK: "1" };
  const { stdout, status } = spawnSync(pulumi, ["version"], { encoding: "utf8", timeout: 20_000, env });
  return status === 0 ? /^v?(\d+\.\d+\.\d+\S*)/.exec(stdout.trim())?.[1] : undefined;
}
