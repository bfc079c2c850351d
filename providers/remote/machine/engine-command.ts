/** Pulumi tells a program neither its command nor its `--config-file`, so they are read from its process. */
import { readFileSync, readlinkSync } from "node:fs";
import { basename, resolve } from "node:path";
import { parseArgs } from "node:util";

/** Finds the pulumi process that started this one. Undefined if there is none, or if /proc cannot be read. */
function findEngineProcess(pid = process.ppid): { pid: number; args: string[]; cwd: string } | undefined {
  try {
    const [program = "", ...args] = readFileSync(`/proc/${pid}/cmdline`, "utf8").split("\0");
    if (basename(program) === "pulumi") return { pid, args, cwd: readlinkSync(`/proc/${pid}/cwd`) };
    return findEngineProcess(Number(/^PPid:\s*(\d+)/m.exec(readFileSync(`/proc/${pid}/status`, "utf8"))?.[1]));
  } catch {
    return undefined;
  }
}

/** Returns pulumi's command, such as `up`, and the absolute path of its `--config-file`. */
export function readEngineArgs(): { verb: string | undefined; configFile: string | undefined } {
  const { args = [], cwd = "." } = findEngineProcess() ?? {};
  const type = "string";
  const options = {
    "config-file": { type },
    color: { type },
    stack: { type, short: "s" },
    cwd: { type, short: "C" },
  } as const;
  const { values, positionals } = parseArgs({ args, options, strict: false });
  const file = values["config-file"];
  return { verb: positionals[0], configFile: typeof file === "string" ? resolve(cwd, file) : undefined };
}
