import { PassThrough, type Readable } from "node:stream";
import type { CommandOptions } from "../host/host.ts";
import { deferred } from "./deferred.ts";
import { stopCommand, type CommandExit, type RunningCommand } from "./exec.ts";

export type CollectedOutput = CommandExit & {
  readonly stdout: Buffer;
  readonly stderr: Buffer;
  readonly cut?: "deadline" | "limit";
  /** The error from reading the stdin source. The command was then stopped, unless it had already exited. */
  readonly stdinError?: Error;
};

export type CollectOptions = Readonly<{ stdin?: CommandOptions["stdin"]; deadline: number; limit: number }>;

/** Sends stdin and collects the output, up to `limit` bytes and `deadline` milliseconds. Never rejects. */
export async function collectOutput(command: RunningCommand, options: CollectOptions): Promise<CollectedOutput> {
  const { channel, ended } = command;
  const stdout: Buffer[] = [];
  const stderr: Buffer[] = [];
  let outputBytes = 0;
  let cut: "deadline" | "limit" | undefined;
  const forcedExit = deferred<CommandExit>();
  const abort = (reason: "deadline" | "limit") => {
    cut ??= reason;
    void stopCommand(command).then(() => forcedExit.resolve({ code: null }));
  };
  const appendTo = (chunks: Buffer[]) => (chunk: Buffer) => {
    if (cut === "limit") return;
    outputBytes += chunk.length;
    if (outputBytes > options.limit) abort("limit");
    else chunks.push(chunk);
  };
  channel.on("data", appendTo(stdout));
  channel.stderr.on("data", appendTo(stderr));
  let stdinError: Error | undefined;
  if (typeof options.stdin === "function") {
    const source = options.stdin();
    source.once("error", (error: Error) => {
      stdinError = error;
      void stopCommand(command).then(() => forcedExit.resolve({ code: null }));
    });
    // `pipeline` is avoided because on a failure it destroys the channel, which loses the exit code and output.
    source.pipe(channel);
    void ended.then(() => source.destroy());
  } else if (options.stdin !== undefined) channel.end(options.stdin);
  const timer = setTimeout(() => abort("deadline"), options.deadline);
  // Also stop waiting after an abort, because sshd does not close the channel until the command has exited.
  const end = await Promise.race([ended, forcedExit.promise]);
  clearTimeout(timer);
  return {
    ...end,
    stdout: Buffer.concat(stdout),
    stderr: Buffer.concat(stderr),
    ...(cut === undefined ? {} : { cut }),
    ...(stdinError === undefined ? {} : { stdinError }),
  };
}

/** Why a stream was aborted: the overall timeout, no output for too long, or the reader closed the stream. */
export type AbortReason = "deadline" | "idle" | "reader";

/** Streams output with back-pressure. A timeout (in ms) or a closed stream stops the command and calls `onAbort` once. */
export function streamOutput(
  command: RunningCommand,
  options: { deadline: number; idle: number },
  onAbort: (reason: AbortReason) => void,
): { stdout: PassThrough; stderr: () => string } {
  const { channel, ended } = command;
  const stdout = new PassThrough();
  let isFinished = false;
  const abort = (reason: AbortReason) => {
    if (isFinished) return;
    isFinished = true;
    void stopCommand(command);
    onAbort(reason);
  };
  let idleMs = 0;
  // Count idle time on a periodic timer, so that time spent waiting for a slow reader can be excluded.
  const tickMs = Math.max(10, Math.min(1000, options.idle / 4));
  const idleTimer = setInterval(() => {
    idleMs = stdout.writableNeedDrain ? 0 : idleMs + tickMs;
    if (idleMs > options.idle) abort("idle");
  }, tickMs);
  const timer = setTimeout(() => abort("deadline"), options.deadline);
  channel.on("data", () => (idleMs = 0));
  const stderr = keepTail(channel.stderr, () => (idleMs = 0));
  // `stdout` is left open here. The caller ends it after checking the command's exit code.
  channel.pipe(stdout, { end: false });
  stdout.on("error", () => undefined);
  stdout.once("close", () => abort("reader"));
  void ended.then(() => {
    isFinished = true;
    clearInterval(idleTimer);
    clearTimeout(timer);
  });
  return { stdout, stderr };
}

/** Keeps the last 64 KiB of a stream, and returns a function that reads them as text. */
export function keepTail(stream: Readable, onData: () => void = () => undefined): () => string {
  let tail = Buffer.alloc(0);
  stream.on("data", (chunk: Buffer) => {
    onData();
    tail = Buffer.concat([tail, chunk]).subarray(-65_536);
  });
  return () => tail.toString("utf8");
}

/** Reads a stream's first line, and discards the rest. Returns undefined if the first 64 KiB contain no newline. */
export function readFirstLine(stream: Readable): Promise<{ text: string } | undefined> {
  return new Promise((resolve) => {
    let text = Buffer.alloc(0);
    stream.on("data", (chunk: Buffer) => {
      if (text.length > 65_536) return;
      text = Buffer.concat([text, chunk]);
      const end = text.indexOf(10);
      if (end >= 0) resolve({ text: text.toString("utf8", 0, end) });
      else if (text.length > 65_536) resolve(undefined);
    });
  });
}
