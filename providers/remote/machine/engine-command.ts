/** Pulumi tells programs and providers neither its command nor its options, so they are read from its process. */
import { readFileSync, readlinkSync } from "node:fs";
import { basename } from "node:path";
import { PulumiArgs } from "../../formats/pulumi-args.ts";
import { ownCliVariable, setOwnCli } from "../../formats/text/own-command.ts";

// The program and the providers both load this file, and each bundle has its own copy of the setting.
setOwnCli(process.env[ownCliVariable] !== undefined);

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
