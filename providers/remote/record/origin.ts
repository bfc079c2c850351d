import { execFile } from "node:child_process";
import { existsSync, readFileSync, realpathSync } from "node:fs";
import { hostname } from "node:os";
import { join, resolve } from "node:path";
import { tryOrUndefined } from "../../formats/text/explained-error.ts";
import { invocation } from "../../formats/text/invocation.ts";
import { programRoot } from "../../formats/text/own-command.ts";
import { findEngineProcess } from "../machine/engine-command.ts";
import { userName } from "../machine/process.ts";
import { findProjectFolder, findUpwards, readProject, stackFileOf } from "../machine/project-files.ts";
import type { RunBeginEntry } from "./entries.ts";

type RunOrigin = Pick<RunBeginEntry, "user" | "sudo" | "from" | "machine" | "pid" | "project" | "plan" | "confirmed">;

/** The environment variable that holds the name of the approved plan, which the run must follow. */
export const approvedPlanEnvVar = "OPENSHIFT_MASTERS_APPROVED";

/** This environment variable is set if the user confirmed that plan at our prompt. */
export const promptEnvVar = "OPENSHIFT_MASTERS_PROMPT";

/** Stands in for the approved plan's id if the user has confirmed a preview that made no plan. */
export const noPlanId = "none";

type OriginEnvironment = Readonly<Record<string, string | undefined>>;

export const hasApprovedPlan = (env: OriginEnvironment = process.env): boolean =>
  (env[approvedPlanEnvVar] ?? noPlanId) !== noPlanId;

export function runOrigin(env: OriginEnvironment = process.env): RunOrigin {
  const fieldFromEnv = (key: string, name: string) => {
    const value = env[name]?.split(" ")[0] ?? "";
    return value === "" ? {} : { [key]: value.slice(0, 200) };
  };
  return {
    user: userName(),
    ...fieldFromEnv("sudo", "SUDO_USER"),
    ...fieldFromEnv("from", "SSH_CONNECTION"),
    machine: hostname(),
    pid: process.pid,
    ...fieldFromEnv("project", "PULUMI_NODEJS_PROJECT"),
    ...(hasApprovedPlan(env) && fieldFromEnv("plan", approvedPlanEnvVar)),
    ...(hasApprovedPlan(env) && env[promptEnvVar] !== undefined && { confirmed: "at the prompt" }),
  };
}

let chosenStackFile: string | undefined;

/** For the commands that run without the engine. They also set PULUMI_STACK. */
export const setStackFile = (file: string): void => void (chosenStackFile = file);

/** Returns the name and the configuration file of this run's stack, as far as they are known. */
export function runStack(): { stack?: string; file?: string | undefined } {
  const engine = chosenStackFile === undefined ? findEngineProcess() : undefined;
  const project = engine && tryOrUndefined(() => readProject(findProjectFolder(process.cwd())));
  const name = invocation.stackName ?? process.env["PULUMI_STACK"];
  if (!name) return { file: chosenStackFile };
  const file = project && resolve(engine.cwd, engine.args.value("config-file") || stackFileOf(project, name));
  return { stack: name.replace(/^.*\//, ""), file: chosenStackFile ?? file };
}

/** Returns nothing outside a checkout, and only `stackFile` if git fails in one. @param file the stack's configuration */
export async function projectCommit(
  file: string | undefined,
  folder = findProjectFolder(process.cwd()),
): Promise<Pick<RunBeginEntry, "commit" | "author" | "stackFile">> {
  const [commit, author = ""] = (await runGit(folder, ["log", "-1", "--format=%H%n%an <%ae>"]))?.split("\n") ?? [];
  if (!commit) return findUpwards(folder, (at) => existsSync(join(at, ".git"))) ? { stackFile: "unknown" } : {};
  // `git status` would miss a file that is ignored, or assumed to be unchanged.
  const path = file && tryOrUndefined(() => realpathSync(file));
  const committed = path && (await runGit(folder, ["ls-tree", commit, "--", path]));
  const current = committed && (await runGit(folder, ["hash-object", "--", path]));
  const stackFile = current ? (committed.includes(` ${current}\t`) ? "unchanged" : "modified") : "unknown";
  return { commit, stackFile: committed === "" ? "not committed" : stackFile, author: author.slice(0, 200) };
}

/** Reads the variables of GitLab, GitHub Actions and Jenkins. Of a URL, only the server and the path are kept. */
export function ciJob(env: OriginEnvironment = process.env): Pick<RunBeginEntry, "job" | "ciUser"> {
  const { GITHUB_SERVER_URL: server = "", GITHUB_REPOSITORY: repository = "", GITHUB_RUN_ID: id } = env;
  const address = env["CI_JOB_URL"] || (id && `${server}/${repository}/actions/runs/${id}`) || env["BUILD_URL"];
  const url = tryOrUndefined(() => new URL(address ?? ""));
  // A password with a slash in it ends up in the path.
  const isUsable = url?.host && !/@/.test(url.pathname + url.search + url.hash);
  const job = isUsable ? `${url.protocol}//${url.host}${url.pathname}` : env["CI_JOB_ID"] || id || env["BUILD_TAG"];
  const user =
    env["GITLAB_USER_LOGIN"] || env["GITHUB_TRIGGERING_ACTOR"] || env["GITHUB_ACTOR"] || env["BUILD_USER_ID"];
  return { ...(job && { job: job.slice(0, 400) }), ...(user && { ciUser: user.slice(0, 200) }) };
}

/** Returns a text such as `alice on admin-1`. After `sudo`, it names the user who ran that. */
export function describeOrigin(env: OriginEnvironment = process.env): string {
  const { user, sudo = user, machine } = runOrigin(env);
  return `${sudo === user ? user : `${sudo} as ${user}`} on ${machine}`;
}

/** Stack configuration files do not count as changes to the program, because users edit them for every run. */
const changeToProgram = /^.. (?!Pulumi\.[^/\n]*\.yaml$)/m;

/** Returns the git commit (with `+changes` if files were modified), or the package version if git cannot be used. */
export async function programVersion(folder: string = programRoot): Promise<string> {
  const [pathInRepo, commit] = (await runGit(folder, ["rev-parse", "--show-prefix", "HEAD"]))?.split("\n") ?? [];
  if (pathInRepo !== "" || commit === undefined || commit === "")
    return tryOrUndefined(() => `version ${packageVersion(folder)}`) ?? "unknown";
  const status = await runGit(folder, ["status", "--porcelain", "--untracked-files=no"]);
  return `${commit}${status === undefined ? ", perhaps with changes" : changeToProgram.test(status) ? "+changes" : ""}`;
}

export const packageVersion = (folder: string = programRoot): string =>
  (JSON.parse(readFileSync(join(folder, "package.json"), "utf8")) as { version: string }).version;

/** Runs git read-only, even in a checkout that another user owns. Returns undefined if git fails. */
function runGit(folder: string, args: readonly string[]): Promise<string | undefined> {
  const settings = ["-c", `safe.directory=${folder}`, "-c", "core.fsmonitor=false", "-c", "log.showSignature=false"];
  const env = { ...process.env, GIT_OPTIONAL_LOCKS: "0", GIT_TERMINAL_PROMPT: "0", LC_ALL: "C" };
  return new Promise((done) => {
    // RHEL 7's git has no -C.
    execFile("git", [...settings, ...args], { cwd: folder, env, timeout: 10_000 }, (error, stdout) =>
      done(error === null ? stdout.trimEnd() : undefined),
    );
  });
}
