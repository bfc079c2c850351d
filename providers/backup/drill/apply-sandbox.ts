/** Creates the isolated sandbox for a backup drill, and runs commands in it one at a time. */
import { type ChildProcessWithoutNullStreams, spawn } from "node:child_process";
import { platform, release } from "node:os";
import type { Readable, Writable } from "node:stream";
import { pipeline } from "node:stream/promises";
import {
  type SandboxLayout,
  isolationProbe,
  maxSandboxOutput,
  sandboxScript,
  sandboxSearchPath,
  sandboxTools,
  unshareOptions,
} from "../../cluster/drill/sandbox-script.ts";
import { messageOf } from "../../formats/text/explained-error.ts";
import { escapeControls, lastLines, sh } from "../../formats/text/quote.ts";
import { Refusal } from "../../formats/text/refusal.ts";
import { localRunner, signalProcessGroup } from "../../remote/machine/local-host.ts";

export interface SandboxResult {
  readonly code: number;
  /** The last part of stdout and stderr combined. */
  readonly output: string;
}

export interface SandboxCommand {
  /** What the command does, for error messages, such as "measuring memory usage". */
  readonly what: string;
  /** Timeout in seconds, after which the whole sandbox is killed. */
  readonly deadline: number;
  /** Data that the script receives on file descriptor 4. The script must read all of it. */
  readonly data?: Readable;
}

export type Sandbox = (script: string, command: SandboxCommand) => Promise<SandboxResult>;

const startStopSeconds = 60;

/**
 * Runs `work` in a sandbox whose isolation was verified. The sandbox is always removed, even if this process is killed.
 * @throws Refusal if this machine cannot isolate the sandbox; any error from `work`
 */
export async function inSandbox<T>(layout: SandboxLayout, work: (sandbox: Sandbox) => Promise<T>): Promise<T> {
  await requireTools();
  const sandboxProcess = new SandboxProcess(layout);
  try {
    await sandboxProcess.waitUntilReady();
    const what = "verifying that the sandbox is isolated";
    const { output } = await sandboxProcess.ask(isolationProbe, { what, deadline: startStopSeconds });
    if (output !== "") throw isolationRefusal(output);
    return await work((script, command) => sandboxProcess.ask(script, command));
  } finally {
    await sandboxProcess.close();
  }
}

/** The sandbox lets the API listen on port 443, with a setting that older kernels lack. */
export function requireDrillKernel(): void {
  if (platform() !== "linux" || release().localeCompare("4.11", "en", { numeric: true }) < 0)
    throw new Refusal("drill-impossible", {
      summary: `A drill (test boot) needs Linux 4.11 or later, but this machine has ${platform()} ${release()}.`,
      details: "RHEL 7 has Linux 3.10, so it cannot run a drill.",
      fix: "Copy the project with its backups to a newer machine, and run the drill there.",
    });
}

async function requireTools(): Promise<void> {
  requireDrillKernel();
  const script = sh`PATH=${sandboxSearchPath}; for tool in ${sandboxTools}; do command -v "$tool" >/dev/null || echo "$tool"; done`;
  const missing = lastLines(
    (await localRunner.ask(script, { what: "checking for required tools", deadline: 60 })).stdout,
    20,
  );
  if (missing.length > 0)
    throw new Refusal("drill-impossible", {
      summary: "This machine is missing tools that a drill (test boot) needs.",
      details: `These commands were not found: ${missing.join(", ")}.`,
      fix: "Install util-linux, iproute, tar, gzip and bash.",
    });
}

const isolationRefusal = (details: string): Refusal =>
  new Refusal("drill-impossible", {
    summary: "Could not create an isolated sandbox for the drill (test boot) on this machine.",
    details: `The sandbox needs Linux user namespaces for the current user. Error during the setup: ${escapeControls(lastLines(details, 2).join(" / "))}`,
    fix: [
      "Allow user namespaces, or run the drill on another machine.",
      "Check the sysctl settings user.max_user_namespaces, kernel.unprivileged_userns_clone and kernel.apparmor_restrict_unprivileged_userns. In a container, also check the seccomp profile.",
    ],
  });

class SandboxProcess {
  readonly #child: ChildProcessWithoutNullStreams;
  readonly #commandPipe: Writable;
  readonly #dataPipe: Writable;
  readonly #results: AsyncIterator<string, undefined>;
  readonly #exitPromise: Promise<unknown>;
  #stderr = "";

  constructor(layout: SandboxLayout) {
    const args = [...unshareOptions, "sh", "-c", sandboxScript(layout)];
    const env = { PATH: sandboxSearchPath, LC_ALL: "C", HOME: "/tmp" };
    this.#child = spawn("unshare", args, { env, cwd: "/", detached: true, stdio: Array<"pipe">(5).fill("pipe") });
    const { stdin, stdout, stderr, stdio } = this.#child;
    [this.#commandPipe, this.#dataPipe] = [stdio[3] as Writable, stdio[4] as Writable];
    // Write errors are ignored, because a sandbox that has exited is detected by its missing response.
    for (const stream of [stdin, this.#commandPipe, this.#dataPipe]) stream.on("error", () => undefined);
    stderr.setEncoding("utf8").on("data", (text: string) => (this.#stderr = (this.#stderr + text).slice(-4096)));
    this.#results = boundedLines(stdout);
    this.#exitPromise = new Promise((resolve) => {
      this.#child.once("close", resolve).once("error", (error) => resolve((this.#stderr = error.message)));
    });
  }

  /** Waits until the sandbox is ready. @throws Refusal with the sandbox's error output if it does not start */
  async waitUntilReady(): Promise<void> {
    if ((await this.#nextResult(startStopSeconds)) !== undefined) return;
    await this.close();
    throw isolationRefusal(this.#stderr || "the sandbox did not respond");
  }

  /** Runs a script in the sandbox. @throws Refusal if it times out, or if `data` cannot be read */
  async ask(script: string, { what, deadline, data }: SandboxCommand): Promise<SandboxResult> {
    const startTime = Date.now();
    let readError: unknown;
    this.#commandPipe.write(`${Buffer.from(script).toString("base64")}\n`);
    if (data !== undefined)
      pipeline(data, this.#dataPipe, { end: false }).catch((error: unknown) => {
        readError = error;
        this.#kill();
      });
    const answer = await this.#nextResult(deadline);
    if (answer !== undefined) return answer;
    const hasTimedOut = Date.now() - startTime >= deadline * 1000;
    const reason = hasTimedOut
      ? `That step timed out after ${deadline} s. Check whether this machine is overloaded, then run the drill again.`
      : "The drill's processes were killed. Check whether this machine ran out of memory, then run the drill again.";
    // Only data that cannot be read is a fault of the backup.
    throw new Refusal(readError === undefined ? "drill-impossible" : "drill-failed", {
      summary: `The drill failed while ${what}.`,
      details: readError === undefined ? reason : messageOf(readError),
    });
  }

  async #nextResult(deadline: number): Promise<SandboxResult | undefined> {
    const timer = setTimeout(() => this.#kill(), deadline * 1000);
    const { value } = await this.#results.next().catch(() => ({ value: undefined }));
    clearTimeout(timer);
    const [code, output = ""] = value?.split(" ") ?? [];
    return code === undefined ? undefined : { code: Number(code), output: Buffer.from(output, "base64").toString() };
  }

  #kill(): void {
    signalProcessGroup(this.#child, "SIGKILL");
  }

  /** Stops the sandbox. When its first process exits, the kernel kills all its other processes. */
  async close(): Promise<void> {
    const timer = setTimeout(() => this.#kill(), startStopSeconds * 1000);
    for (const stream of [this.#child.stdin, this.#child.stdout, this.#commandPipe, this.#dataPipe]) stream.destroy();
    await this.#exitPromise;
    clearTimeout(timer);
  }
}

/** Yields the stream's lines, and stops at a line that is longer than any valid response from the sandbox. */
async function* boundedLines(source: Readable): AsyncGenerator<string, undefined> {
  let partialLine = "";
  for await (const text of source.setEncoding("latin1") as AsyncIterable<string>) {
    const lines = (partialLine + text).split("\n");
    partialLine = lines.pop() ?? "";
    yield* lines;
    if (partialLine.length > 2 * maxSandboxOutput) return;
  }
}
