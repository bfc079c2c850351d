/**
 * Detects a login shell that prints text of its own, which would corrupt the output of every command. The first command
 * on a connection starts by printing a marker, so any text before the marker came from the login shell.
 */
import { escapeControls } from "../../formats/text/quote.ts";
import { NoConnection } from "../host/errors.ts";
import { sshCommandLine } from "./command-line.ts";
import type { SshConnection } from "./connection.ts";
import { type RunningCommand, isChannelRefused, startCommand } from "./exec.ts";
import { type CollectOptions, type CollectedOutput, collectOutput } from "./output.ts";

/** Marks where a command's own output starts. It is the ASCII record separator, which no login banner starts with. */
const marker = "\x1e";

/** The host accepted the login, but its shell printed text. */
export class NoisyLogin extends NoConnection {
  /** It may say why, for example that a password has expired. */
  readonly stderr: string;

  constructor(firstLine: string, stderr: string) {
    // cloud-init forces a command that prints this.
    const [, user] = /^Please login as the user "([\w.-]{1,32})"/.exec(firstLine) ?? [];
    super(
      user === undefined
        ? `the login shell prints text of its own, which would corrupt the output of commands. The text starts with: ${escapeControls(firstLine)}`
        : `the host asks you to log in as ${user}`,
      user === undefined
        ? "Make the shell's startup files (~/.bashrc, /etc/bashrc, /etc/profile.d) print nothing in non-interactive sessions. If SSH has a forced command for this user, remove it."
        : `Set \`ssh.user\` to ${user} and \`ssh.become\` to true in the stack configuration.`,
    );
    this.stderr = stderr;
  }
}

export const printMarkerShell = "printf '\\036'; ";

/**
 * Like `collectOutput`, for a command that starts with `printMarkerShell`. Empty output means that the command failed
 * before it printed the marker, which the caller reports.
 * @throws NoisyLogin if other text precedes the marker
 */
export async function collectMarkedOutput(
  connection: SshConnection,
  command: RunningCommand,
  options: CollectOptions,
): Promise<CollectedOutput> {
  const output = await collectOutput(command, { ...options, limit: options.limit + 1 });
  if (output.stdout.length === 0) return output;
  if (output.stdout.toString("latin1", 0, 1) === marker) {
    connection.isLoginQuiet = true;
    return { ...output, stdout: output.stdout.subarray(1) };
  }
  const [firstLine = ""] = output.stdout.toString("utf8", 0, 200).trimStart().replace(marker, "\n").split("\n");
  throw new NoisyLogin(firstLine, output.stderr.toString("utf8"));
}

const timeoutMs = 15_000;
/** The output limit in bytes. It exceeds one SSH packet, so the start of any login shell output is always kept. */
const maxBytes = 65_536;

/**
 * Checks, with a separate command, that the login shell prints nothing. Other failures are left to the next command.
 * @throws NoisyLogin if the shell prints something; ssh2's error if the host has no free session
 */
export async function requireSilentShell(connection: SshConnection): Promise<void> {
  const line = sshCommandLine(printMarkerShell, { become: false, stdin: false });
  const command = await startCommand(connection, line, timeoutMs).catch((error: unknown) => {
    if (isChannelRefused(error)) throw error;
  });
  if (command) await collectMarkedOutput(connection, command, { deadline: timeoutMs, limit: maxBytes });
}
