import { performance } from "node:perf_hooks";
import type { Client } from "ssh2";
import { destroySshSocket } from "../library-internals.ts";
import { waitAtMost } from "../machine/clock.ts";

/** By default sshd allows 10 sessions per connection (MaxSessions). Two of them are kept free. */
const maxChannels = 8;

/** How long before a command's deadline the host is checked for a response, at most. */
const responseCheckMs = 7000;

/** An authenticated SSH connection that several commands can use at the same time. */
export class SshConnection {
  readonly client: Client;
  readonly user: string;
  /** The reason why the connection was lost. Undefined while it appears to be open. */
  lost: Error | undefined;
  /** True once a command has confirmed that the login shell prints no output of its own. */
  isLoginQuiet = false;
  /** The `performance.now()` at which a command last started or finished. */
  #lastUsedAt = performance.now();
  #channelLimit = maxChannels;
  #busyChannels = 0;
  readonly #waiters: (() => void)[] = [];
  readonly #lossListeners = new Set<(cause: Error) => void>();

  constructor(client: Client, user: string) {
    this.user = user;
    this.client = client;
    let cause: Error | undefined;
    client.on("error", (error: Error) => (cause ??= error));
    client.once("close", () => this.#markLost(cause ?? new Error("the host closed the connection")));
  }

  #markLost(cause: Error): void {
    if (this.lost !== undefined) return;
    this.lost = cause;
    for (const listener of [...this.#lossListeners]) listener(cause);
    this.#lossListeners.clear();
    for (const wake of this.#waiters.splice(0)) wake();
  }

  /** Waits for a free channel. The connection can be lost during the wait, so check `lost` afterwards. */
  async acquireChannel(): Promise<void> {
    while (this.#busyChannels >= this.#channelLimit && this.lost === undefined)
      await new Promise<void>((wake) => this.#waiters.push(wake));
    this.#busyChannels += 1;
    this.#lastUsedAt = performance.now();
  }

  releaseChannel(): void {
    this.#busyChannels -= 1;
    this.#lastUsedAt = performance.now();
    this.#waiters.shift()?.();
  }

  /** Lowers the channel limit after sshd refused a session. Returns true if another command will free a channel. */
  lowerChannelLimit(): boolean {
    this.#channelLimit = Math.max(1, this.#busyChannels - 1);
    return this.#busyChannels > 1;
  }

  /** Calls `listener` once when the connection is lost, or now if it already is. Returns an unsubscribe function. */
  onLost(listener: (cause: Error) => void): () => void {
    if (this.lost !== undefined) listener(this.lost);
    else this.#lossListeners.add(listener);
    return () => this.#lossListeners.delete(listener);
  }

  /**
   * Tells a command that hangs from a connection that is dead, which the keepalives may notice only after the command's
   * deadline. sshd gets a request shortly before the deadline, so that the timeout is not delayed.
   */
  watchResponse(deadlineMs: number): { isResponding: () => boolean; stop: () => void } {
    let isAwaitingReply = false;
    const sendRequest = () => {
      isAwaitingReply = true;
      try {
        // ssh2 has no public ping. Cancelling a forwarding that does not exist changes nothing, and gets a reply.
        this.client.unforwardIn("localhost", 0, () => (isAwaitingReply = false));
      } catch {
        // The connection is already closed.
      }
    };
    const timer = setTimeout(sendRequest, Math.max(deadlineMs / 2, deadlineMs - responseCheckMs)).unref();
    return { isResponding: () => this.lost === undefined && !isAwaitingReply, stop: () => clearTimeout(timer) };
  }

  /** Closes the connection if it has been idle for at least `seconds`. The next command opens a new one. */
  closeIfIdle(seconds: number): void {
    if (this.#busyChannels > 0 || this.lost !== undefined || performance.now() - this.#lastUsedAt < seconds * 1000)
      return;
    this.#markLost(new Error("the idle connection was closed"));
    this.client.end();
    setTimeout(() => destroySshSocket(this.client), 2000).unref();
  }

  drop(): Promise<void> {
    this.client.destroy();
    return this.#untilLost();
  }

  #untilLost(): Promise<void> {
    return new Promise((resolve) => this.onLost(() => resolve()));
  }

  /** Closes the connection gracefully, and destroys the socket if that takes more than 2 s. */
  async close(): Promise<void> {
    if (this.lost !== undefined) return;
    this.client.end();
    if ((await waitAtMost(2, this.#untilLost())) === "late") destroySshSocket(this.client);
    await this.#untilLost();
  }
}
