/** Who runs this, from where, and which program it is. */
import { execFile } from "node:child_process";
import { readFileSync } from "node:fs";
import { hostname, userInfo } from "node:os";
import { join } from "node:path";
import { programRoot } from "../../formats/text/own-command.ts";
import type { RunBegins } from "./entries.ts";

export type RunOrigin = Pick<RunBegins, "user" | "sudo" | "from" | "machine" | "pid" | "project" | "stack" | "plan">;

/** The approved plan that a run may do, by its name. */
export const approvedVariable = "OPENSHIFT_MASTERS_APPROVED";

/** From the process and its environment. */
export function runOrigin(env: Readonly<Record<string, string | undefined>> = process.env): RunOrigin {
  const given = (key: string, name: string) => {
    const value = env[name]?.split(" ")[0] ?? "";
    return value === "" ? {} : { [key]: value.slice(0, 200) };
  };
  return {
    user: userInfo().username,
    ...given("sudo", "SUDO_USER"),
    ...given("from", "SSH_CONNECTION"),
    machine: hostname(),
    pid: process.pid,
    ...given("project", "PULUMI_NODEJS_PROJECT"),
    ...given("stack", "PULUMI_STACK"),
    ...given("plan", approvedVariable),
  };
}

/** The stacks' configuration does not count as a change of the program: every run has one there. */
const programFiles = [".", ":(exclude,glob)Pulumi.*.yaml"];

/**
 * The git commit, with `+changes` where the program's files differ from it; the version where there is no work tree of
 * its own, or git fails.
 */
export async function programVersion(folder: string = programRoot): Promise<string> {
  const [top, commit] = (await git(folder, ["rev-parse", "--show-prefix", "HEAD"]))?.split("\n") ?? [];
  if (top !== "" || commit === undefined || commit === "") return versionOf(folder);
  const changed = await git(folder, ["status", "--porcelain", "--untracked-files=no", "--", ...programFiles]);
  return `${commit}${changed === undefined ? ", perhaps with changes" : changed === "" ? "" : "+changes"}`;
}

/** As package.json has it. @throws when that cannot be read */
export const packageVersion = (folder: string = programRoot): string =>
  (JSON.parse(readFileSync(join(folder, "package.json"), "utf8")) as { version: string }).version;

function versionOf(folder: string): string {
  try {
    return `version ${packageVersion(folder)}`;
  } catch {
    return "unknown";
  }
}

/** Undefined when it fails. Reads only, and takes the checkout of another user too. */
function git(folder: string, args: readonly string[]): Promise<string | undefined> {
  const settings = ["-c", `safe.directory=${folder}`, "-c", "core.fsmonitor=false"];
  const env = { ...process.env, GIT_OPTIONAL_LOCKS: "0", GIT_TERMINAL_PROMPT: "0", LC_ALL: "C" };
  return new Promise((resolve) => {
    execFile("git", ["-C", folder, ...settings, ...args], { env, timeout: 10_000 }, (error, stdout) =>
      resolve(error === null ? stdout.trimEnd() : undefined),
    );
  });
}
