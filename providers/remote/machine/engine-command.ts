/** Pulumi tells programs and providers neither its command nor its options, so they are read from its process. */
import { readFileSync, readlinkSync } from "node:fs";
import { basename, resolve } from "node:path";
import { PulumiArgs } from "../../formats/pulumi-args.ts";
import { invocation, setInvocation } from "../../formats/text/invocation.ts";
import { ownCliVariable } from "../../formats/text/own-command.ts";
import { invocationOf } from "./invocation.ts";
import { findProjectFolder } from "./project-files.ts";

export type EngineProcess = Readonly<{ pid: number; args: PulumiArgs; cwd: string; stdout: string }>;

/** Finds the pulumi process that started this one. Undefined if there is none, or if /proc cannot be read. */
export function findEngineProcess(pid = process.ppid): EngineProcess | undefined {
  try {
    const [program = "", ...args] = readFileSync(`/proc/${pid}/cmdline`, "utf8").split("\0");
    if (basename(program) !== "pulumi")
      return findEngineProcess(Number(/^PPid:\s*(\d+)/m.exec(readFileSync(`/proc/${pid}/status`, "utf8"))?.[1]));
    const [cwd, stdout] = [readlinkSync(`/proc/${pid}/cwd`), readlinkSync(`/proc/${pid}/fd/1`)];
    return { pid, args: new PulumiArgs(args, process.env), cwd, stdout };
  } catch {
    return undefined;
  }
}

const parentEngine = invocation.isOwnCli ? undefined : findEngineProcess();

/** Makes the suggested commands fit the engine's command. @param stack the name of the stack, once it is known */
export function suggestEngineRun(stack = process.env["PULUMI_NODEJS_STACK"]): void {
  if (parentEngine === undefined) return;
  const [{ args, cwd }, ownCliFolder] = [parentEngine, process.env[ownCliVariable]];
  // With --cwd, pulumi has left the user's folder.
  const user = ownCliFolder ?? (args.value("cwd") === undefined ? cwd : undefined);
  const [file, chosenStack] = [args.value("config-file"), process.env["PULUMI_STACK"] || stack];
  const run = { stack: args.value("stack"), configFile: file && resolve(cwd, file), chosenStack };
  setInvocation(invocationOf(ownCliFolder !== undefined, user, findProjectFolder(process.cwd()), run));
}

// The program and the providers both load this file, and each bundle has its own copy of the invocation.
suggestEngineRun();
