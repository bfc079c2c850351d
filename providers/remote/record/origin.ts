import { execFile } from "node:child_process";
import { readFileSync } from "node:fs";
import { hostname } from "node:os";
import { join } from "node:path";
import { tryOrUndefined } from "../../formats/text/explained-error.ts";
import { programRoot } from "../../formats/text/own-command.ts";
import { userName } from "../machine/process.ts";
import type { RunBeginEntry } from "./entries.ts";

export type RunOrigin = Pick<
  RunBeginEntry,
  "user" | "sudo" | "from" | "machine" | "pid" | "project" | "stack" | "plan" | "confirmed"
>;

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
    ...fieldFromEnv("stack", "PULUMI_STACK"),
    ...(hasApprovedPlan(env) && fieldFromEnv("plan", approvedPlanEnvVar)),
    ...(hasApprovedPlan(env) && env[promptEnvVar] !== undefined && { confirmed: "at the prompt" }),
  };
}

/** Returns a text such as `alice on admin-1`. After `sudo`, it names the user who ran that. */
export function describeOrigin(env: OriginEnvironment = process.env): string {
  const { user, sudo = user, machine } = runOrigin(env);
  return `${sudo === user ? user : `${sudo} as ${user}`} on ${machine}`;
}

/** Stack configuration files do not count as changes to the program, because users edit them for every run. */
const programPathspec = [".", ":(exclude,glob)Pulumi.*.yaml"];

/** Returns the git commit (with `+changes` if files were modified), or the package version if git cannot be used. */
export async function programVersion(folder: string = programRoot): Promise<string> {
  const [pathInRepo, commit] = (await runGit(folder, ["rev-parse", "--show-prefix", "HEAD"]))?.split("\n") ?? [];
  if (pathInRepo !== "" || commit === undefined || commit === "")
    return tryOrUndefined(() => `version ${packageVersion(folder)}`) ?? "unknown";
  const gitStatus = await runGit(folder, ["status", "--porcelain", "--untracked-files=no", "--", ...programPathspec]);
  return `${commit}${gitStatus === undefined ? ", perhaps with changes" : gitStatus === "" ? "" : "+changes"}`;
}

export const packageVersion = (folder: string = programRoot): string =>
  (JSON.parse(readFileSync(join(folder, "package.json"), "utf8")) as { version: string }).version;

/** Runs git read-only, even in a checkout that another user owns. Returns undefined if git fails. */
function runGit(folder: string, args: readonly string[]): Promise<string | undefined> {
  const settings = ["-c", `safe.directory=${folder}`, "-c", "core.fsmonitor=false"];
  const env = { ...process.env, GIT_OPTIONAL_LOCKS: "0", GIT_TERMINAL_PROMPT: "0", LC_ALL: "C" };
  return new Promise((resolve) => {
    execFile("git", ["-C", folder, ...settings, ...args], { env, timeout: 10_000 }, (error, stdout) =>
      resolve(error === null ? stdout.trimEnd() : undefined),
    );
  });
}
