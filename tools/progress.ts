/** The stream that shows progress: stderr, or a fake in tests. */
import { formatDuration } from "../providers/formats/text/duration.ts";

export interface Screen {
  write(text: string): unknown;
  isTTY?: boolean;
  columns?: number;
}

interface RunningStep {
  text: string;
  since: number;
  next: (() => string | undefined) | undefined;
}

/**
 * Creates a progress reporter. On a terminal, a status line at the bottom shows the running steps, their duration and
 * the next step, and is redrawn every second. On other streams, that line is printed again every `every` seconds.
 */
export function progressOn(screen: Screen, every = screen.isTTY ? 1 : 30) {
  const running = new Set<RunningStep>();
  let timer: NodeJS.Timeout | undefined;

  const clearLine = () => screen.isTTY && running.size > 0 && screen.write("\r\x1b[K");
  const draw = () => {
    if (running.size === 0) return undefined;
    const all = [...running];
    const line = (steps: readonly RunningStep[]) => `${sinceStart()} ${formatRunningSteps(steps, Date.now())}`;
    if (!screen.isTTY) return screen.write(`${line(all)}\n`);
    // A line that wraps cannot be redrawn. If the steps do not fit on one line, they are shown in rotation.
    const width = (screen.columns ?? 80) - 1;
    const turn = Math.floor(process.uptime() / 3) % all.length;
    const shown = line(all).length > width ? line(all.slice(turn, turn + 1)) : line(all);
    return screen.write(`\r${shown.slice(0, width)}\x1b[K`);
  };
  const tick = () => {
    clearInterval(timer);
    timer = running.size > 0 ? setInterval(draw, every * 1000) : undefined;
  };

  const log = (text: string): void => {
    clearLine();
    screen.write(`${sinceStart()} ${text}\n`);
    if (screen.isTTY) draw();
  };

  const step = async <T>(text: string, work: () => Promise<T> | T, next?: () => string | undefined): Promise<T> => {
    const current: RunningStep = { text, since: Date.now(), next };
    if (!screen.isTTY) log(`${text} …`);
    running.add(current);
    if (running.size === 1) tick();
    if (screen.isTTY) draw();
    const end = (how: string) => {
      clearLine();
      running.delete(current);
      if (running.size === 0) tick();
      log(`${text}: ${how} ${formatDuration((Date.now() - current.since) / 1000)}`);
    };
    try {
      const result = await work();
      end("done in");
      return result;
    } catch (error) {
      end(isStopped(error) ? "stopped after" : "failed after");
      throw error;
    }
  };
  return { log, step };
}

const isStopped = (error: unknown): boolean => error instanceof Error && ["Stopped", "AbortError"].includes(error.name);

/** Formats the status line: `building a (12 s), installing b (3.0 s); next: c`. */
function formatRunningSteps(running: readonly RunningStep[], now: number): string {
  const next = new Set(running.map((step) => step.next?.()).filter((text) => text !== undefined));
  const active = running.map(({ text, since }) => `${text} (${formatDuration((now - since) / 1000)})`).join(", ");
  return next.size === 0 ? active : `${active}; next: ${[...next].join(", ")}`;
}

const sinceStart = (): string => `[${Math.round(process.uptime()).toString().padStart(3)} s]`;

const progressOnStderr = progressOn(process.stderr);

/** Prints a progress line on stderr, with the time since this process started: `[ 12 s] building pulumi`. */
export const showProgress: (text: string) => void = progressOnStderr.log;

/** Runs `work` and shows it in the status line. Afterwards, reports how long it took, even if it failed. */
export const withProgress: <T>(
  text: string,
  work: () => Promise<T> | T,
  next?: () => string | undefined,
) => Promise<T> = progressOnStderr.step;

/**
 * The entry point of a script: runs `work` and converts its errors to an exit code. For an expected error
 * (`MissingRequirement`, `Failed`, a refusal or a failed system call), only the message is printed. Any other error is
 * a bug, and is printed with its stack trace.
 */
export async function main(work: () => Promise<number | undefined>): Promise<void> {
  process.stdout.on("error", outputFailed);
  // A run must not stop halfway because its progress output was closed.
  process.stderr.on("error", () => undefined);
  try {
    const code = (await work()) ?? 0;
    process.exitCode ||= code;
  } catch (error) {
    process.stderr.write(`${describeError(error)}\n`);
    process.exitCode = 1;
  }
}

/** A closed pipe is not an error. It only means that a reader such as `head` has read enough. */
function outputFailed(error: NodeJS.ErrnoException): void {
  if (error.code === "EPIPE") return;
  process.stderr.write(`Could not write the output: ${error.message}\n`);
  process.exitCode = 1;
}

function describeError(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  const isExpected = "syscall" in error || (error.name !== "Error" && !(error.name in globalThis));
  return isExpected ? error.message : (error.stack ?? error.message);
}
