/**
 * One run at a time works on a cluster. It holds a `flock` on every master that stays, through an open SSH channel. A
 * host frees the lock when the channel closes, or 60 s after the last byte from us; and we change nothing unless every
 * host has just answered.
 */
import { ownCommand } from "../../formats/text/own-command.ts";
import { escapeControls } from "../../formats/text/quote.ts";
import { Refusal } from "../../formats/text/refusal.ts";
import type { HeldCommand, RemoteHost } from "../host/host.ts";
import { type Moment, currentMoment, elapsedSince, waitAtMost, waitSeconds } from "../machine/clock.ts";
import { portAnswers } from "../machine/engine.ts";
import { judgingMachine, thisLockOwner } from "../machine/process.ts";
import { type LockOwner, ownerInWords, ownerLine, readLockLine } from "./owner.ts";
import { freedAfter, lockPath, takeLockScript } from "./script.ts";

/** Seconds. */
export interface LockTimes {
  /** After the last byte from us, a host frees the lock. */
  readonly freed: number;
  /** Between two bytes. */
  readonly beat: number;
  /** How long we wait for a run that holds the lock: it may have just ended, and the host may not know yet. */
  readonly ending: number;
  /** How long we wait for a killed run's provider on this machine to end its step, or to lose the lock. */
  readonly orphan: number;
}
const usualTimes: LockTimes = { freed: freedAfter, beat: 10, ending: 3, orphan: freedAfter + 15 };

/** The lock on one host. */
interface HostLock {
  readonly host: string;
  readonly held: HeldCommand;
  /** Seconds for which no run had held it. */
  readonly freeFor: number;
  /** The lock was still ours at this moment. */
  proved: Moment;
}

/**
 * Takes the lock on every host, or on none. Every run takes them in the order of their addresses, so that two runs
 * never wait for each other.
 * @throws Refusal that says who holds it, from where and since when
 */
export async function lockAll(hosts: readonly RemoteHost[], run: string, times: LockTimes = usualTimes): Promise<Lock> {
  const owner = thisLockOwner(run);
  const lock = new Lock(times);
  const key = ({ address, name }: RemoteHost) => `${address} ${name}`;
  try {
    for (const host of hosts.toSorted((a, b) => (key(a) < key(b) ? -1 : 1)))
      lock.add(await lockOne(host, owner, times));
    return lock;
  } catch (error) {
    lock.release();
    throw error;
  }
}

/** The lock on all of them. */
export class Lock {
  readonly #times: LockTimes;
  readonly #parts: HostLock[] = [];
  readonly #beats: NodeJS.Timeout;
  #lost: Error | undefined;
  /** When this process last ran: it stands still while the machine sleeps. */
  #awake = currentMoment();
  /** This process stood still for so long that a host may have freed the lock, and no host was asked since. */
  #suspect = false;

  constructor(times: LockTimes) {
    this.#times = times;
    let ticks = 0;
    this.#beats = setInterval(() => {
      this.#notice();
      if ((ticks += 1) % 10 === 0) for (const hostLock of this.#parts) void renewProof(hostLock);
    }, times.beat * 100).unref();
  }

  /** Seconds before it was taken in which no other run had it on any host. */
  get freeFor(): number {
    return Math.min(...this.#parts.map(({ freeFor }) => freeFor));
  }

  add(hostLock: HostLock): void {
    this.#parts.push(hostLock);
    void hostLock.held.lost.then((error) => this.#lose(error));
  }

  /**
   * Every host says that it has the lock for us.
   * @param within seconds; an answer to what was sent so long ago will do
   * @throws Error when one does not, or has lost it: nothing may be changed any more
   */
  async prove(within = 2): Promise<void> {
    const enough = this.#suspect ? 0 : within;
    await Promise.race([Promise.all(this.#parts.map((hostLock) => this.#proved(hostLock, enough))), this.#anyLost()]);
    if (this.#lost !== undefined)
      throw new Error(`the lock on the masters was lost, nothing more is done: ${this.#lost.message}`);
    this.#suspect = false;
  }

  /**
   * Asked before each command is sent. What was permitted may be sent long after: the machine slept, or the command
   * waited for its turn.
   * @param decided when it was decided to send it
   * @returns undefined = it may be sent; else what to wait for, which rejects when it may not
   */
  guard(decided: Moment): Promise<void> | undefined {
    this.#notice();
    return this.#suspect || elapsedSince(decided) > this.#pause ? this.prove() : undefined;
  }

  release(): void {
    clearInterval(this.#beats);
    for (const { held } of this.#parts) held.release();
  }

  /** Milliseconds; after two of them a host has not yet freed the lock. */
  get #pause(): number {
    return (this.#times.freed * 1000) / 3;
  }

  #notice(): void {
    if (elapsedSince(this.#awake) > this.#pause) this.#suspect = true;
    this.#awake = currentMoment();
  }

  #lose(error: Error): void {
    this.#lost ??= error;
    clearInterval(this.#beats);
  }

  /** Asks until an answer is new enough: one may have waited here while the machine slept. */
  async #proved(hostLock: HostLock, within: number): Promise<void> {
    const askedAt = currentMoment();
    const isNew = () =>
      elapsedSince(hostLock.proved) <= Math.min(Math.max(within * 1000, elapsedSince(askedAt)), this.#pause);
    const patience = Math.max(2 * this.#pause - elapsedSince(hostLock.proved), this.#pause / 2);
    while (!isNew()) {
      const left = patience - elapsedSince(askedAt);
      if (left <= 0) {
        this.#lose(
          new Error(`${hostLock.host} did not answer for ${Math.round(patience / 1000)} s whether it is still held`),
        );
        return;
      }
      await waitAtMost(left / 1000, renewProof(hostLock));
    }
  }

  /** Resolves when one of the locks is lost; `add` has noted the reason by then. */
  async #anyLost(): Promise<void> {
    await Promise.race(this.#parts.map(({ held }) => held.lost));
  }
}

/** One byte; the answer proves that the lock was ours when it was sent. */
async function renewProof(hostLock: HostLock): Promise<void> {
  const at = currentMoment();
  await hostLock.held.ask(".");
  if (elapsedSince(at) < elapsedSince(hostLock.proved)) hostLock.proved = at;
}

async function lockOne(host: RemoteHost, owner: LockOwner, times: LockTimes): Promise<HostLock> {
  const started = currentMoment();
  for (;;) {
    const proved = currentMoment();
    const held = await host.hold(takeLockScript(ownerLine(owner), times.freed), {
      what: `taking the lock ${lockPath}`,
      deadline: 20,
    });
    const [locked, free = "0"] = /^locked(?: (-?\d+))?$/.exec(held.line) ?? [];
    if (locked !== undefined) return { host: host.name, held, freeFor: Number(free), proved };
    held.release();
    const line = held.line.replace(/^held ?/, "");
    const other = readLockLine(line)?.owner;
    // without a line in the file, the lock is changing hands right now
    const patience = (await isOrphan(other)) ? times.orphan : line.trim() === "" ? 10 * times.ending : times.ending;
    if (elapsedSince(started) > patience * 1000)
      throw new Refusal("lock-held", lockHeldMessage(host.name, line, other));
    await waitSeconds(Math.min(2, patience / 5));
  }
}

/** The owner is a run on this machine whose process or engine has ended; runs elsewhere cannot be checked. */
async function isOrphan(owner: LockOwner | undefined): Promise<boolean> {
  const { boot, pidns, startOf } = judgingMachine();
  const origin = owner?.origin;
  if (owner === undefined || origin?.boot !== boot || origin.pidns !== pidns) return false;
  if (startOf(owner.pid) !== origin.start) return true;
  const port = /^127\.0\.0\.1:(\d{1,5})$/.exec(origin.engine ?? "")?.[1];
  return port !== undefined && !(await portAnswers("127.0.0.1", Number(port)));
}

function lockHeldMessage(host: string, line: string, owner: LockOwner | undefined): string {
  const who =
    owner !== undefined
      ? ownerInWords(owner)
      : line.trim() === ""
        ? "a run that is just beginning or ending"
        : line.trim();
  return `another run works on this cluster: the lock ${lockPath} on ${host} is held by ${escapeControls(who)}; wait until it has ended (a run whose machine is gone or asleep loses the lock within ${freedAfter} s; \`${ownCommand("lock", "show")}\` tells more)`;
}
