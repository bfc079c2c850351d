/**
 * Keeps the states in a `file://` backend usable. On a full disk, Pulumi replaces a state with the part that it could
 * write, and its next write copies that part over the `.bak` file.
 */
import { copyFileSync, linkSync, mkdirSync, readFileSync, readdirSync, renameSync, rmSync, statSync } from "node:fs";
import { hostname, userInfo } from "node:os";
import { dirname, join } from "node:path";
import zlib from "node:zlib";
import { messageOf, tryOrUndefined } from "../providers/formats/text/explained-error.ts";
import { withoutCredentials } from "../providers/formats/text/mask.ts";
import { manualLink } from "../providers/formats/text/own-command.ts";
import { escapeControls, sh } from "../providers/formats/text/quote.ts";
import { isPidInUse } from "../providers/remote/machine/process.ts";
import { backendFolderOf, findProjectFolder, readProject } from "../providers/remote/machine/project-files.ts";

/** `folder` is the backend's `.pulumi`. */
export type LocalBackend = Readonly<{ url: string; folder: string; project: string }>;
type LocalStack = Readonly<{ name: string; state: string; history: string; locks: string }>;

/** Chooses the backend as Pulumi does in `cwd`. @throws Error if the project or Pulumi's login cannot be read */
function chooseBackend(cwd: string, env: NodeJS.ProcessEnv): { url: string; source: string; project: string } {
  const { name: project, backendUrl } = readProject(findProjectFolder(cwd));
  if (env["PULUMI_BACKEND_URL"]) return { url: env["PULUMI_BACKEND_URL"], source: "PULUMI_BACKEND_URL", project };
  if (backendUrl) return { url: backendUrl, source: "Pulumi.yaml", project };
  const home = env["PULUMI_CREDENTIALS_PATH"] || env["PULUMI_HOME"] || join(userInfo().homedir, ".pulumi");
  return { url: parseFile(join(home, "credentials.json"))?.current ?? "", source: "your last `pulumi login`", project };
}

/** Says where a stack's state is stored, and why. */
export function describeBackend(cwd: string, env: NodeJS.ProcessEnv): string {
  const { url = "", source = "" } = tryOrUndefined(() => chooseBackend(cwd, env)) ?? {};
  if (url === "") return "Could not find out where the stack's state is stored. `pulumi whoami --verbose` shows it.";
  return escapeControls(`The stack's state is stored in ${withoutCredentials(url)}, from ${source}.`);
}

/** Returns undefined unless the backend that Pulumi uses in `cwd` is local. */
export const findLocalBackend = (cwd: string, env: NodeJS.ProcessEnv): LocalBackend | undefined =>
  tryOrUndefined(() => {
    const { url, project } = chooseBackend(cwd, env);
    const folder = backendFolderOf(cwd, url);
    // Without this option, Pulumi rewrites an `.attrs` file in place with each file.
    const option = /[?&]metadata=/.test(url) ? "" : `${url.includes("?") ? "&" : "?"}metadata=skip`;
    return folder === undefined ? undefined : { url: url + option, folder: join(folder, ".pulumi"), project };
  });

const filesIn = (folder: string, pattern: RegExp, recursive = false): string[] =>
  (statSync(folder, { throwIfNoEntry: false }) ? readdirSync(folder, { encoding: "utf8", recursive }) : [])
    .filter((name) => pattern.test(name))
    .map((name) => join(folder, name));

/** An old backend has no folder for each project. If it cannot be read, Pulumi says so. */
const stacksIn = ({ folder, project }: LocalBackend): LocalStack[] =>
  [project, ""].flatMap((scope) =>
    (tryOrUndefined(() => filesIn(join(folder, "stacks", scope), /\.json(?:\.gz|\.zst)?$/)) ?? []).map((state) => {
      const name = state.replaceAll(/^.*\/|\.json(?:\.\w+)?$/gs, "");
      const locks = join(folder, "locks", scope && "organization", scope, name);
      return { name, state, history: join(folder, "history", scope, name), locks };
    }),
  );

/** The fields that we need of a state, a lock and the credentials. */
type PulumiFile = Partial<{ checkpoint: { stack?: string }; hostname: string; pid: number; current: string }>;

/**
 * Returns undefined if the file is damaged. Like Pulumi, it tells the compression by the content.
 * @throws Error if the file cannot be read or, on Node 20, has zstd compression
 */
function parseFile(path: string): PulumiFile | undefined {
  const bytes = readFileSync(path);
  const unpack = bytes[0] === 0x1f ? zlib.gunzipSync : bytes[0] === 0x28 ? zlib.zstdDecompressSync : undefined;
  if (bytes[0] === 0x28 && unpack === undefined) throw new Error(`Reading ${path} needs Node 22.15 or later.`);
  return tryOrUndefined(() => JSON.parse(String(unpack?.(bytes) ?? bytes)) as PulumiFile);
}

/** Pulumi never rewrites a file in place, so a hard link is as good as a copy, and needs no space. */
function linkOrCopy(from: string, to: string): void {
  const partial = `${to}.${process.pid}.tmp`;
  try {
    if (!tryOrUndefined(() => (linkSync(from, partial), true))) copyFileSync(from, partial);
    renameSync(partial, to);
  } finally {
    rmSync(partial, { force: true });
  }
}

const writtenAt = (path: string): number => Number(/-(\d{13})\d{6}\.[^/]*$/.exec(path)?.[1] ?? statSync(path).mtimeMs);

/** `stack rm` empties the history and leaves a `.bak` file, so one that predates the history may be a removed stack's. */
function lastGoodCopy({ name, state, history }: LocalStack): string | undefined {
  const since = Math.min(...filesIn(history, /\.json(?:\.gz|\.zst)?$/).map(writtenAt));
  return [...filesIn(history, /\.checkpoint\.json(?:\.gz|\.zst)?$/), ...filesIn(dirname(state), /\.bak$/)]
    .filter((path) => writtenAt(path) >= since)
    .toSorted((a, b) => writtenAt(b) - writtenAt(a))
    .find((path) => parseFile(path)?.checkpoint?.stack?.split("/").at(-1) === name);
}

/** Puts the last good states out of reach of a failed write, which Pulumi retries for half a minute. */
export function keepGoodStates(backend: LocalBackend): void {
  for (const stack of stacksIn(backend))
    tryOrUndefined(() => {
      const good = parseFile(stack.state) ? stack.state : lastGoodCopy(stack);
      mkdirSync(stack.history, { recursive: true });
      if (good !== undefined) linkOrCopy(good, join(stack.history, `${stack.name}-latest.checkpoint.json`));
    });
}

/** @returns what was done @throws Error that says why nothing was done */
function restoreState(stack: LocalStack): string {
  for (const lock of filesIn(stack.locks, /\.json$/)) {
    const { hostname: host, pid = 0 } = parseFile(lock) ?? {};
    if (host !== hostname() || isPidInUse(pid))
      throw new Error(`Process ${pid} on ${host} has locked it. If that run has ended, run \`${sh`rm ${lock}`}\`.`);
  }
  if (parseFile(stack.state)) return "A run has just written it again.";
  const good = lastGoodCopy(stack);
  if (good === undefined)
    throw new Error(`No good copy exists. ${manualLink("docs/stopped-run.md#the-state-is-lost")}`);
  const [kept, time] = [`${stack.state}.damaged-${Date.now()}`, new Date(writtenAt(good)).toISOString()];
  linkOrCopy(stack.state, kept);
  linkOrCopy(good, stack.state);
  return `It was replaced with the last good state, from ${time}. The damaged file is kept as ${kept}.`;
}

/** A full disk or a kill leaves such files empty, and Pulumi then fails to read them. */
const uselessIfEmpty = {
  ".": /\.attrs$/,
  stacks: /\.attrs$/,
  history: /\.history\.json(?:\.\w+)?$|\.attrs$/,
  locks: /\.json/,
};
const reported = new Set<string>();

/** Never throws, because the command may be for another stack. */
export function repairStates(backend: LocalBackend): void {
  for (const [part, pattern] of Object.entries(uselessIfEmpty))
    tryOrUndefined(() => {
      const paths = filesIn(join(backend.folder, part), pattern, part !== ".");
      for (const path of paths) if (statSync(path).size === 0) rmSync(path);
    });
  for (const stack of stacksIn(backend)) {
    if (!tryOrUndefined(() => parseFile(stack.state) === undefined)) continue;
    let text = `Warning: The Pulumi state ${stack.state} is damaged, which a full disk can cause. `;
    try {
      text += restoreState(stack);
    } catch (error) {
      text += `It was not repaired: ${messageOf(error)}`;
    }
    if (!reported.has(text)) console.error(escapeControls(text));
    reported.add(text);
  }
}
