/** One SSH connection, and who may use it. */
import { performance } from "node:perf_hooks";
import type { Client } from "ssh2";
import { destroySshSocket } from "../library-internals.ts";

/** sshd allows 10 sessions a connection (MaxSessions); two are kept free. */
const mostChannels = 8;

/** A connection that is logged in, shared by several commands at a time. */
export class SshConnection {
  readonly client: Client;
  readonly user: string;
  /** Why the connection is gone; undefined = as far as we know it is there. */
  lost: Error | undefined;
  /** A command has shown that the login shell prints nothing of its own. */
  isLoginQuiet = false;
  /** performance.now() of the last time that a command began or ended. */
  #used = performance.now();
  #limit = mostChannels;
  #busy = 0;
  readonly #queue: (() => void)[] = [];
  readonly #listeners = new Set<(cause: Error) => void>();

  constructor(client: Client, user: string) {
    this.user = user;
    this.client = client;
    let cause: Error | undefined;
    client.on("error", (error: Error) => (cause ??= error));
    client.once("close", () => this.#lose(cause ?? new Error("the other side closed the connection")));
  }

  #lose(cause: Error): void {
    if (this.lost !== undefined) return;
    this.lost = cause;
    for (const listener of [...this.#listeners]) listener(cause);
    this.#listeners.clear();
    for (const next of this.#queue.splice(0)) next();
  }

  /** Waits for a free channel. On return the connection may be lost: see `lost`. */
  async enter(): Promise<void> {
    while (this.#busy >= this.#limit && this.lost === undefined) await new Promise<void>((go) => this.#queue.push(go));
    this.#busy += 1;
    this.#used = performance.now();
  }

  leave(): void {
    this.#busy -= 1;
    this.#used = performance.now();
    this.#queue.shift()?.();
  }

  /** This sshd allows fewer sessions than we thought. Says whether waiting for another command to end can help. */
  narrow(): boolean {
    this.#limit = Math.max(1, this.#busy - 1);
    return this.#busy > 1;
  }

  /** Calls back once when the connection is lost, at once if it is already. @returns a function that unsubscribes */
  onLost(listener: (cause: Error) => void): () => void {
    if (this.lost !== undefined) listener(this.lost);
    else this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** Closes the connection after so many idle seconds; the next command opens another. */
  rest(seconds: number): void {
    if (this.#busy > 0 || this.lost !== undefined || performance.now() - this.#used < seconds * 1000) return;
    this.#lose(new Error("nobody used it, so it was closed"));
    this.client.end();
    setTimeout(() => destroySshSocket(this.client), 2000).unref();
  }

  /** Ends the connection as a broken link does. */
  break(): Promise<void> {
    this.client.destroy();
    return new Promise((resolve) => this.onLost(() => resolve()));
  }

  /** Ends the connection, politely for up to 2 s. */
  close(): Promise<void> {
    return new Promise((resolve) => {
      if (this.lost !== undefined) {
        resolve();
        return;
      }
      const hurry = setTimeout(() => destroySshSocket(this.client), 2000);
      this.onLost(() => {
        clearTimeout(hurry);
        resolve();
      });
      this.client.end();
    });
  }
}
