/** Runs scripts on the local machine. Each gets its own process group, so that its children can be killed too. */
import { type ChildProcessWithoutNullStreams, spawn } from "node:child_process";
import { once } from "node:events";
import { readFile } from "node:fs/promises";
import { hostname } from "node:os";
import { filterKeys } from "../../formats/collections.ts";
import { type MachineIdentity, machineIdPath, machineOf, systemUuidPath } from "../../formats/machines.ts";
import { faultAfterSend, localFaultKinds, withCommandFault } from "../fault-injection/inject.ts";
import { RemoteError } from "../host/errors.ts";
import {
  type CommandResult,
  type CommandOptions,
  type ScriptRunner,
  defaultOutputLimit,
  isAcceptedExit,
} from "../host/host.ts";
import { recordCommand } from "../record/open-step.ts";
import { reportIfSlow } from "./slow-queries.ts";

/** Milliseconds that a script gets to clean up after SIGTERM. */
const killGraceMs = 10_000;

/** The environment for the user's own ssh or Ansible commands, without variables that may hold stack secrets. */
export const envWithoutSecrets = (): Record<string, string | undefined> =>
  filterKeys(process.env, (name) => !/^(?:PULUMI|OPENSHIFT_MASTERS)_/.test(name));

/** Only root can read the system UUID, so for other users the host name tells this machine from its clones. */
export async function readLocalMachine(): Promise<MachineIdentity> {
  const read = (path: string): Promise<string> => readFile(path, "utf8").catch(() => "");
  return { ...machineOf(await read(machineIdPath), await read(systemUuidPath)), hostname: hostname() };
}

export const localRunner: ScriptRunner = {
  name: "this machine",
  ask: (script, options) =>
    reportIfSlow(localRunner.name, options.what, () => runLocally(script, options, () => undefined)),
  run: (script, options) =>
    recordCommand({ ...options, host: "this machine", script }, () =>
      runLocally(...withCommandFault(localRunner.name, script, options), () =>
        faultAfterSend(localRunner.name, localFaultKinds),
      ),
    ),
};

/** Runs a script with the local /bin/sh. @throws RemoteError in the same cases as `RemoteHost.run` */
async function runLocally(script: string, options: CommandOptions, onStart: () => void): Promise<CommandResult> {
  const startedAt = performance.now();
  // Only PATH and TMPDIR are passed on, to keep out ETCD_* variables, proxy settings and secrets.
  const { PATH = "/usr/sbin:/usr/bin:/sbin:/bin", TMPDIR } = process.env;
  const env = { PATH, LC_ALL: "C", ...(TMPDIR === undefined ? {} : { TMPDIR }) };
  const child = spawn("/bin/sh", ["-c", script], { env, detached: true, cwd: "/" });
  onStart();
  const { code, stdoutBytes, stderr, stopReason } = await waitForScript(child, options);
  const took = performance.now() - startedAt;
  const fail = (outcome: "failed" | "unknown", seen: string, cause?: unknown) =>
    new RemoteError({
      host: localRunner.name,
      what: options.what,
      outcome,
      seen,
      exit: code,
      output: stderr,
      took,
      cause,
    });
  if (stopReason !== undefined) throw fail("unknown", stopReason.message, stopReason);
  if (code === null) throw fail("unknown", "the command was killed by a signal");
  if (!isAcceptedExit(code, options.ok)) throw fail("failed", `exit code ${code}`);
  return { code, bytes: stdoutBytes, stdout: stdoutBytes.toString("utf8"), stderr, took };
}

async function waitForScript(child: ChildProcessWithoutNullStreams, options: CommandOptions) {
  const output: { stdout: Buffer[]; stderr: Buffer[] } = { stdout: [], stderr: [] };
  let outputBytes = 0;
  let stopReason: Error | undefined;
  let killTimer: NodeJS.Timeout | undefined;
  const stop = (reason: Error) => {
    if (stopReason !== undefined) return;
    stopReason = reason;
    signalProcessGroup(child, "SIGTERM");
    killTimer = setTimeout(() => signalProcessGroup(child, "SIGKILL"), killGraceMs);
  };
  const timer = setTimeout(
    () => stop(new Error(`the command timed out (limit: ${options.deadline} s) and was stopped`)),
    options.deadline * 1000,
  );
  for (const name of ["stdout", "stderr"] as const)
    child[name].on("data", (chunk: Buffer) => {
      outputBytes += chunk.length;
      if (outputBytes > (options.limit ?? defaultOutputLimit))
        stop(new Error("the command printed too much output and was stopped"));
      else output[name].push(chunk);
    });
  writeStdin(child, options.stdin, stop);
  const [code] = (await once(child, "close")) as [number | null];
  clearTimeout(timer);
  clearTimeout(killTimer);
  const stderr = Buffer.concat(output.stderr).toString("utf8");
  return { code, stdoutBytes: Buffer.concat(output.stdout), stderr, stopReason };
}

/** Writes the script's stdin. A broken pipe is ignored, because a script need not read all of its input. */
function writeStdin(
  child: ChildProcessWithoutNullStreams,
  stdin: CommandOptions["stdin"],
  stop: (reason: Error) => void,
): void {
  child.stdin.on("error", () => undefined);
  if (typeof stdin !== "function") {
    child.stdin.end(stdin);
    return;
  }
  const source = stdin();
  source.once("error", (error: Error) =>
    stop(new Error(`the command was stopped because its input could not be read: ${error.message}`)),
  );
  child.once("close", () => source.destroy());
  source.pipe(child.stdin);
}

export function signalProcessGroup({ pid }: ChildProcessWithoutNullStreams, name: NodeJS.Signals): void {
  try {
    if (pid !== undefined) process.kill(-pid, name);
  } catch {
    // The processes have already exited.
  }
}
