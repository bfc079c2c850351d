/** Test helpers: runs that compete for the lock in separate processes (see `lock-runner.ts`), and a freezable proxy. */
import { type ChildProcess, spawn } from "node:child_process";
import { type AddressInfo, createServer, connect, type Socket } from "node:net";
import { join } from "node:path";
import { createInterface } from "node:readline";
import type { LockRunOptions } from "./lock-runner.ts";

export interface LockRunAnswer {
  readonly did?: string;
  readonly failed?: string;
  readonly why?: string;
  /** Milliseconds since the epoch. */
  readonly at: number;
}

export class LockRun {
  readonly child: ChildProcess;
  readonly #answers: LockRunAnswer[] = [];
  readonly #waiting: ((answer: LockRunAnswer) => void)[] = [];

  constructor(order: LockRunOptions, engine = "-") {
    const runner = join(import.meta.dirname, "lock-runner.ts");
    const words = ["--disable-warning=ExperimentalWarning", runner, engine, JSON.stringify(order)];
    this.child = spawn(process.execPath, words, { stdio: ["pipe", "pipe", "inherit"] });
    createInterface({ input: this.child.stdout ?? process.stdin }).on("line", (line) => {
      const answer = JSON.parse(line) as LockRunAnswer;
      const next = this.#waiting.shift();
      if (next === undefined) this.#answers.push(answer);
      else next(answer);
    });
  }
  /** Waits for the run's next response. */
  answer(): Promise<LockRunAnswer> {
    const there = this.#answers.shift();
    return there === undefined ? new Promise((resolve) => this.#waiting.push(resolve)) : Promise.resolve(there);
  }
  /** Sends a command to the run and waits for its response. */
  async told(word: string): Promise<LockRunAnswer> {
    this.child.stdin?.write(`${word}\n`);
    return this.answer();
  }
  /** Asks the run to exit, or kills it with a signal. */
  async end(how: "end" | NodeJS.Signals = "end"): Promise<void> {
    if (this.child.exitCode !== null || this.child.signalCode !== null) return;
    const ended = new Promise((resolve) => this.child.once("exit", resolve));
    if (how === "end") this.child.stdin?.end();
    else this.child.kill(how);
    await ended;
  }
}

/** A TCP proxy to a local port, which can simulate a half-open connection. */
export class FreezableLink {
  readonly #server;
  readonly #pairs: [Socket, Socket][] = [];
  port = 0;
  #open = true;

  constructor(to: number) {
    this.#server = createServer({ allowHalfOpen: true }, (near) => {
      const far = connect({ port: to, host: "127.0.0.1", allowHalfOpen: true });
      this.#pairs.push([near, far]);
      this.#join(near, far);
      this.#join(far, near);
    });
  }
  #join(from: Socket, to: Socket): void {
    from.on("data", (data) => this.#open && to.write(data));
    from.on("error", () => undefined);
    from.on("close", () => this.#open && to.destroy());
    from.on("end", () => this.#open && to.end());
  }
  listen(): Promise<this> {
    return new Promise((resolve) =>
      this.#server.listen(0, "127.0.0.1", () => {
        this.port = (this.#server.address() as AddressInfo).port;
        resolve(this);
      }),
    );
  }
  /** Stops forwarding data, without closing the connection or notifying either side. */
  freeze(): void {
    this.#open = false;
  }
  close(): void {
    this.#server.close();
    for (const socket of this.#pairs.flat()) socket.destroy();
  }
}
