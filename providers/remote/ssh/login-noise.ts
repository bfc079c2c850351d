/**
 * Detects a login shell that prints something, which would become part of every answer. The first command on a
 * connection begins by printing a mark, and whatever precedes that mark is noise.
 */
import { escapeControls } from "../../formats/text/quote.ts";
import { sshCommandLine } from "./command-line.ts";
import { NoConnection } from "./connect.ts";
import type { SshConnection } from "./connection.ts";
import { type RunningCommand, isChannelRefused, startCommand } from "./exec.ts";
import { type CollectOptions, type CollectedOutput, collectOutput } from "./output.ts";

/** ASCII's record separator, which no greeting starts with. */
const mark = "\x1e";

export const printMarkShell = "printf '\\036'; ";

/**
 * `collectOutput` for a command that began with `printMarkShell`. A command that printed nothing has failed before the
 * mark, and is left to its caller to report.
 * @throws NoConnection if something else came first
 */
export async function collectMarkedOutput(
  connection: SshConnection,
  running: RunningCommand,
  options: CollectOptions,
): Promise<CollectedOutput> {
  const output = await collectOutput(running, { ...options, limit: options.limit + 1 });
  if (output.stdout.length === 0) return output;
  if (output.stdout.toString("latin1", 0, 1) === mark) {
    connection.isLoginQuiet = true;
    return { ...output, stdout: output.stdout.subarray(1) };
  }
  const [first = ""] = output.stdout.toString("utf8", 0, 200).trimStart().replace(mark, "\n").split("\n");
  throw new NoConnection(
    `the log-in shell there prints something before any command has run: ${escapeControls(first)}`,
    "make its rc file (~/.bashrc, /etc/bashrc, /etc/profile.d) silent where the shell is not interactive, or remove the forced command",
  );
}

/** Milliseconds that a command which only prints the mark may take. */
const deadline = 15_000;
/** More than one SSH packet, so that the start of endless noise is kept. */
const limit = 65_536;

/**
 * Sends the mark in a command of its own. Other faults of the host are left to the next command, which reports them.
 * @throws NoConnection if the shell prints something; ssh2's error if the host has no session free
 */
export async function requireQuietLogin(connection: SshConnection): Promise<void> {
  const line = sshCommandLine(printMarkShell, { become: false, stdin: false });
  const running = await startCommand(connection, line, deadline).catch((error: unknown) => {
    if (isChannelRefused(error)) throw error;
  });
  if (running) await collectMarkedOutput(connection, running, { deadline, limit });
}
