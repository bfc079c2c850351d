import type { ClientChannel } from "ssh2";
import { waitAtMost } from "../machine/clock.ts";
import type { SshConnection } from "./connection.ts";

/** How a command finished. The exit code is null after a signal or a lost connection. */
export interface CommandExit {
  readonly code: number | null;
  readonly signal?: string;
  readonly lost?: Error;
}

/** A command that has been started. The caller must read its output, or the command never finishes. */
export interface RunningCommand {
  readonly channel: ClientChannel;
  /** Resolves when all output has arrived or the connection is lost. Never rejects. */
  readonly ended: Promise<CommandExit>;
}

export class StartTimeout extends Error {
  override readonly name = "StartTimeout";
}

/** How long a command gets to clean up after SIGTERM, before its channel is closed. */
const killGraceSeconds = 1;

/** Starts a command. @throws StartTimeout, or ssh2's error (with a numeric `reason` if the channel was refused) */
export function startCommand(connection: SshConnection, command: string, timeoutMs: number): Promise<RunningCommand> {
  return new Promise((resolve, reject) => {
    let hasTimedOut = false;
    const timer = setTimeout(() => {
      hasTimedOut = true;
      reject(new StartTimeout("the host did not start the command"));
    }, timeoutMs);
    // Fail when the connection is lost, because ssh2 never calls the `exec` callback on a closing connection.
    const unsubscribe = connection.onLost((cause) => {
      clearTimeout(timer);
      reject(cause);
    });
    connection.client.exec(command, (error, channel) => {
      clearTimeout(timer);
      unsubscribe();
      if (error) {
        reject(error);
        return;
      }
      channel.on("error", () => undefined);
      channel.stderr.on("error", () => undefined);
      const runningCommand = { channel, ended: waitForEnd(connection, channel) };
      if (hasTimedOut) void stopCommand(runningCommand);
      else resolve(runningCommand);
    });
  });
}

/**
 * Stops a command: sends SIGTERM, and a second later sends SIGKILL and closes the channel. Resolves when the command
 * exits or that second has passed. The signals are best effort. sshd does not deliver them before 7.9 (RHEL 7), for
 * root, or to processes started by sudo, and ssh2 sends none once stdin is closed. The reliable limit is `timeout` on
 * the host (see command-line.ts).
 */
export async function stopCommand({ channel, ended }: RunningCommand): Promise<void> {
  // Discard the remaining output, because unread output would keep the channel open.
  channel.resume();
  channel.stderr.resume();
  channel.signal("TERM");
  if ((await waitAtMost(killGraceSeconds, ended)) !== "late") return;
  channel.signal("KILL");
  channel.close();
}

/** Checks whether the host refused to open a channel (RFC 4254, 5.1), which means that the command did not run. */
export function isChannelRefused(error: unknown): boolean {
  return error instanceof Error && "reason" in error && typeof error.reason === "number";
}

function waitForEnd(connection: SshConnection, channel: ClientChannel): Promise<CommandExit> {
  return new Promise((resolve) => {
    let exit: CommandExit = { code: null };
    channel.once("exit", (code: number | null, signal?: string) => {
      exit = signal === undefined ? { code } : { code, signal };
    });
    const unsubscribe = connection.onLost((lost) => resolve({ code: null, lost }));
    channel.once("close", () => {
      unsubscribe();
      // ssh2 closes every channel when the connection breaks. The output may then be incomplete despite an exit code.
      resolve(connection.lost === undefined ? exit : { code: null, lost: connection.lost });
    });
  });
}
