import { execFile, spawnSync } from "node:child_process";
import { chmodSync } from "node:fs";
import { delimiter, join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { isCheckout } from "../providers/formats/text/own-command.ts";
import { Failed } from "./command.ts";
import {
  DYNAMIC_PROVIDER,
  ENGINE_VERSION,
  buildEngine,
  cachedEngine,
  downloadEngine,
  engineByHand,
  isExecutable,
  sdkFolder,
} from "./engine-sources.ts";
import { MissingRequirement, compiledModules, isVersionAtLeast } from "./needs.ts";
import { showProgress, withProgress } from "./say.ts";

/** The oldest, and the first too new, that is accepted on PATH. Older ones have faults in `refresh --run-program`. */
const OLDEST = "3.231.0";
const TOO_NEW = "4.0.0";

export interface Engine {
  /** Folder, or folders as in PATH, with `pulumi` and its Node language host. */
  bin: string;
  /** To be added to the environment of whatever runs `pulumi`; holds the whole PATH. */
  env: Record<string, string>;
  origin: "path" | "download" | "build";
  version: string;
}

/** How to come by an engine; each part is replaceable in tests. */
export interface EngineSources {
  path: string;
  /** What is there already. */
  here: () => FoundEngine | undefined;
  /** These return the folder that holds the programs. */
  download: () => Promise<string>;
  build: () => Promise<string>;
  /** Only a checkout has the Go modules that a build needs. */
  canBuild: boolean;
}

type FoundEngine = Omit<Engine, "env">;

const ownPath = (): string => process.env["PATH"] ?? "";
const findEngineHere = (path: string): FoundEngine | undefined => onPath(path) ?? keptEngine();

let engineLookup: { engine: FoundEngine | undefined } | undefined;
const engineHere = (): FoundEngine | undefined => (engineLookup ??= { engine: findEngineHere(ownPath()) }).engine;
let engineOfProcess: Promise<Engine> | undefined;

/** Whether `engine` has nothing to download or build. */
export const hasEngine = (): boolean => engineHere() !== undefined;

/** The Pulumi engine and its environment; getting it takes minutes on a machine that has none. */
export function engine(): Promise<Engine> {
  engineOfProcess ??= findEngine({ here: engineHere });
  return engineOfProcess;
}

/** Its program, and the whole environment to run it in. */
export async function pulumiProgram(): Promise<{ program: string; env: NodeJS.ProcessEnv }> {
  const { bin, env } = await engine();
  return { program: join(bin.split(delimiter)[0] ?? "", "pulumi"), env: { ...process.env, ...env } };
}

/** pulumi's output. It gets no input, so it never waits for a passphrase. @throws Error with its complaint */
export async function askPulumi(words: readonly string[], cwd = process.cwd()): Promise<string> {
  const { program, env } = await pulumiProgram();
  const asked = promisify(execFile)(program, words, { cwd, env, maxBuffer: 2 ** 30 });
  asked.child.stdin?.end();
  const { stdout } = await asked.catch((error: unknown) => {
    const { stderr = "", message } = error as Error & { stderr?: string };
    throw new Error(stderr.trim() || message, { cause: error });
  });
  return stdout;
}

/** Tries PATH, an earlier run's engine, a download, a build. @throws MissingRequirement when all fail */
export async function findEngine(sources: Partial<EngineSources> = {}): Promise<Engine> {
  const path = sources.path ?? ownPath();
  const all: EngineSources = {
    path,
    here: () => findEngineHere(path),
    download: downloadEngine,
    build: buildEngine,
    canBuild: isCheckout,
    ...sources,
  };
  const engine = all.here() ?? (await downloadedEngine(all)) ?? (await builtEngine(all));
  return { ...engine, env: engineEnvironment(engine.bin, path) };
}

function onPath(path: string): FoundEngine | undefined {
  const bin = folderWith("pulumi", path);
  if (bin === undefined) return undefined;
  const version = versionOf(join(bin, "pulumi"));
  const host = folderWith("pulumi-language-nodejs", bin + delimiter + path);
  const isRight = version !== undefined && isVersionAtLeast(version, OLDEST) && !isVersionAtLeast(version, TOO_NEW);
  if (isRight && host !== undefined)
    return { bin: host === bin ? bin : bin + delimiter + host, origin: "path", version };
  const flaw = isRight
    ? "its Node language host, pulumi-language-nodejs, is neither beside it nor on PATH"
    : `it is ${version ?? "of no known version"}, and ${OLDEST} or newer and below ${TOO_NEW} is needed`;
  showProgress(`not using ${join(bin, "pulumi")}: ${flaw}`);
  return undefined;
}

function keptEngine(): FoundEngine | undefined {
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
    const why = error.message.split("\n").at(-1) ?? "";
    if (!canBuild)
      throw new MissingRequirement(
        `No Pulumi engine: none of a version that will do is on PATH, and the download failed (${why}). ${engineByHand()}`,
      );
    showProgress(`pulumi cannot be downloaded here (${why}): building it instead`);
    return undefined;
  }
}

async function builtEngine({ build }: EngineSources): Promise<FoundEngine> {
  try {
    return { bin: await build(), origin: "build", version: ENGINE_VERSION };
  } catch (error) {
    if (!(error instanceof MissingRequirement)) throw error;
    throw new MissingRequirement(
      `No Pulumi engine: none of a version that will do is on PATH, the download failed, and it cannot be built. ${error.message}`,
    );
  }
}

/** What the engine needs to find its parts, and no more. */
function engineEnvironment(bin: string, path: string): Record<string, string> {
  const folders = [bin, fileURLToPath(new URL("../node_modules/.bin", import.meta.url))];
  if (folderWith(DYNAMIC_PROVIDER, bin) === undefined) {
    // an engine from elsewhere that came without it: npm's copy serves, which may have been unpacked without its run
    // bit
    const provider = join(sdkFolder, DYNAMIC_PROVIDER);
    if (!isExecutable(provider)) chmodSync(provider, 0o755);
    folders.push(sdkFolder);
  }
  return {
    PATH: [...folders, path].join(delimiter),
    PULUMI_SKIP_UPDATE_CHECK: "1",
    NODE_COMPILE_CACHE: compiledModules(),
    NODE_OPTIONS: withQuickerSdk(process.env["NODE_OPTIONS"] ?? ""),
  };
}

/** Node's options, with what lets Pulumi's SDK start in half the time. */
function withQuickerSdk(options: string): string {
  const preload = `--require ${JSON.stringify(fileURLToPath(new URL("quicker-sdk.cjs", import.meta.url)))}`;
  return options.includes(preload) ? options : `${options} ${preload}`.trim();
}

function folderWith(program: string, path: string): string | undefined {
  return path.split(delimiter).find((folder) => folder !== "" && isExecutable(join(folder, program)));
}

/** Some `pulumi` are wrappers that download the real one when asked anything: not for long. */
function versionOf(pulumi: string): string | undefined {
  const env = { ...process.env, PULUMI_SKIP_UPDATE_CHECK: "1" };
  const { stdout, status } = spawnSync(pulumi, ["version"], { encoding: "utf8", timeout: 20_000, env });
  return status === 0 ? /^v?(\d+\.\d+\.\d+\S*)/.exec(stdout.trim())?.[1] : undefined;
}
