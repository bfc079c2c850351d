/**
 * Only one run at a time may work on a cluster. The run holds a `flock` on every remaining master, through an open SSH
 * channel. A host frees the lock when the channel closes, or 60 s after our last heartbeat. We change nothing unless
 * every host has just confirmed the lock.
 */
import { ExplainedError, type Explanation } from "../../formats/text/explained-error.ts";
import { cliCommand } from "../../formats/text/own-command.ts";
import { escapeControls } from "../../formats/text/quote.ts";
import { Refusal } from "../../formats/text/refusal.ts";
import type { LockHoldingCommand, RemoteHost } from "../host/host.ts";
import { type Moment, currentMoment, elapsedSince, waitAtMost, waitSeconds } from "../machine/clock.ts";
import { refusesConnections } from "../machine/engine.ts";
import { createLockOwner, localMachineFacts } from "../machine/process.ts";
import { type LockOwner, describeOwner, formatOwnerLine, lockTimeoutSeconds, parseLockLine } from "./owner.ts";
import { lockPath, takeLockScript } from "./script.ts";

/** The timeouts and intervals of the lock, all in seconds. */
export interface LockTimeouts {
  /** How long after the last heartbeat a host frees the lock. */
  readonly freedAfter: number;
  readonly heartbeatInterval: number;
  /** How long to wait for another run's lock, in case that run has just finished and the host has not noticed. */
  readonly ending: number;
  /** How long to wait for the lock of a killed local run, whose provider process may still be finishing a step. */
  readonly orphanWait: number;
}
const defaultTimeouts: LockTimeouts = {
  freedAfter: lockTimeoutSeconds,
  heartbeatInterval: 10,
  ending: 3,
  orphanWait: lockTimeoutSeconds + 15,
};

interface HostLock {
  readonly host: string;
  readonly command: LockHoldingCommand;
  /** For how many seconds the lock had been free before we took it. */
  readonly freeSeconds: number;
  /** The most recent time at which the host is known to have held the lock for us. */
  confirmedAt: Moment;
}

/**
 * Takes the lock on all hosts or on none. Hosts are locked in address order, so that two runs cannot deadlock.
 * @throws Refusal that shows who holds the lock, from which machine and since when
 */
export async function lockAllHosts(
  hosts: readonly RemoteHost[],
  run: string,
  times: LockTimeouts = defaultTimeouts,
): Promise<Lock> {
  const owner = createLockOwner(run);
  const lock = new Lock(times);
  const sortKey = ({ address, name }: RemoteHost) => `${address} ${name}`;
  try {
    for (const host of hosts.toSorted((a, b) => (sortKey(a) < sortKey(b) ? -1 : 1)))
      lock.add(await lockHost(host, owner, times));
    return lock;
  } catch (error) {
    lock.release();
    throw error;
  }
}

export class Lock {
  readonly #times: LockTimeouts;
  readonly #locks: HostLock[] = [];
  readonly #heartbeatTimer: NodeJS.Timeout;
  #lost: Error | undefined;
  /** When this process was last seen running. A long gap means that the machine was suspended. */
  #lastAwakeAt = currentMoment();
  /** Set when this process was paused so long that a host may have freed the lock. `verify` resets it. */
  #mayBeLost = false;

  constructor(times: LockTimeouts) {
    this.#times = times;
    let tickCount = 0;
    this.#heartbeatTimer = setInterval(() => {
      this.#detectPause();
      if ((tickCount += 1) % 10 === 0) for (const hostLock of this.#locks) void sendHeartbeat(hostLock);
    }, times.heartbeatInterval * 100).unref();
  }

  /** For how many seconds the lock had been free on all hosts before we took it. */
  get freeSeconds(): number {
    return Math.min(...this.#locks.map(({ freeSeconds }) => freeSeconds));
  }

  add(hostLock: HostLock): void {
    this.#locks.push(hostLock);
    void hostLock.command.lost.then((error) => this.#markLost(error));
  }

  /**
   * Verifies that every host still holds the lock for us.
   * @param maxAge the age in seconds up to which an earlier confirmation is accepted
   * @throws ExplainedError if a host does not confirm the lock, after which nothing may be changed
   */
  async verify(maxAge = 2): Promise<void> {
    const allowedAge = this.#mayBeLost ? 0 : maxAge;
    await Promise.race([
      Promise.all(this.#locks.map((hostLock) => this.#confirm(hostLock, allowedAge))),
      this.#anyLost(),
    ]);
    if (this.#lost !== undefined)
      throw new ExplainedError({
        summary: "This run lost its lock on the masters.",
        details: [
          "Without the lock, this run makes no further changes.",
          `Cause: ${this.#lost instanceof ExplainedError ? this.#lost.explanation.summary : this.#lost.message}`,
        ],
        fix: "Check the SSH connection to the masters, then start a new run.",
      });
    this.#mayBeLost = false;
  }

  /**
   * Called before each command is sent. Verifies the lock again if the command was delayed, because the machine was
   * suspended or the command waited for a free channel.
   * @returns undefined if the command may be sent now; otherwise a promise that rejects if the lock was lost
   */
  guard(issuedAt: Moment): Promise<void> | undefined {
    this.#detectPause();
    return this.#mayBeLost || elapsedSince(issuedAt) > this.#maxPauseMs ? this.verify() : undefined;
  }

  release(): void {
    clearInterval(this.#heartbeatTimer);
    for (const { command } of this.#locks) command.release();
  }

  /** If this process is paused for longer than this (a third of the lock's timeout), the lock is verified again. */
  get #maxPauseMs(): number {
    return (this.#times.freedAfter * 1000) / 3;
  }

  #detectPause(): void {
    if (elapsedSince(this.#lastAwakeAt) > this.#maxPauseMs) this.#mayBeLost = true;
    this.#lastAwakeAt = currentMoment();
  }

  #markLost(error: Error): void {
    this.#lost ??= error;
    clearInterval(this.#heartbeatTimer);
  }

  /** Sends heartbeats until the host's confirmation is recent. One may not be enough if this machine was suspended. */
  async #confirm(hostLock: HostLock, maxAge: number): Promise<void> {
    const askedAt = currentMoment();
    const isRecent = () =>
      elapsedSince(hostLock.confirmedAt) <= Math.min(Math.max(maxAge * 1000, elapsedSince(askedAt)), this.#maxPauseMs);
    const timeout = Math.max(2 * this.#maxPauseMs - elapsedSince(hostLock.confirmedAt), this.#maxPauseMs / 2);
    while (!isRecent()) {
      const remainingMs = timeout - elapsedSince(askedAt);
      if (remainingMs <= 0) {
        this.#markLost(new Error(`${hostLock.host} did not confirm the lock within ${Math.round(timeout / 1000)} s.`));
        return;
      }
      await waitAtMost(remainingMs / 1000, sendHeartbeat(hostLock));
    }
  }

  /** Resolves when the lock is lost on any host. By then, the reason has been stored in `#lost`. */
  async #anyLost(): Promise<void> {
    await Promise.race(this.#locks.map(({ command }) => command.lost));
  }
}

/** Sends a one-byte heartbeat. The reply confirms that the lock was ours at the time of sending. */
async function sendHeartbeat(hostLock: HostLock): Promise<void> {
  const sentAt = currentMoment();
  await hostLock.command.ask(".");
  if (elapsedSince(sentAt) < elapsedSince(hostLock.confirmedAt)) hostLock.confirmedAt = sentAt;
}

async function lockHost(host: RemoteHost, owner: LockOwner, times: LockTimeouts): Promise<HostLock> {
  const startedAt = currentMoment();
  for (;;) {
    const confirmedAt = currentMoment();
    const command = await host.hold(takeLockScript(formatOwnerLine(owner), times.freedAfter), {
      what: `locking ${lockPath}`,
      deadline: 20,
    });
    const [lockedLine, freeSeconds = "0"] = /^locked(?: (-?\d+))?$/.exec(command.line) ?? [];
    if (lockedLine !== undefined) return { host: host.name, command, freeSeconds: Number(freeSeconds), confirmedAt };
    command.release();
    const line = command.line.replace(/^held ?/, "");
    const otherOwner = parseLockLine(line)?.owner;
    // An empty lock file means that another run is taking or releasing the lock right now, so wait longer.
    const timeout = (await isKilledLocalRun(otherOwner))
      ? times.orphanWait
      : line.trim() === ""
        ? 10 * times.ending
        : times.ending;
    if (elapsedSince(startedAt) > timeout * 1000)
      throw new Refusal("lock-held", explainHeldLock(host.name, line, otherOwner));
    await waitSeconds(Math.min(2, timeout / 5));
  }
}

/** Checks whether the lock's owner is a run on this machine whose provider process or Pulumi engine has exited. */
async function isKilledLocalRun(owner: LockOwner | undefined): Promise<boolean> {
  const { boot, pidns, startTimeOf } = localMachineFacts();
  const origin = owner?.origin;
  if (owner === undefined || origin?.boot !== boot || origin.pidns !== pidns) return false;
  if (startTimeOf(owner.pid) !== origin.start) return true;
  const port = /^127\.0\.0\.1:(\d{1,5})$/.exec(origin.engine ?? "")?.[1];
  return port !== undefined && refusesConnections("127.0.0.1", Number(port));
}

function explainHeldLock(host: string, line: string, owner: LockOwner | undefined): Explanation {
  const ownerText =
    owner === undefined ? line.trim() || "a run that is just starting or finishing" : describeOwner(owner);
  return {
    summary: "Another run is working on this cluster.",
    details: `The lock ${lockPath} on ${host} is held by ${escapeControls(ownerText)}.`,
    fix: [
      `Wait until that run has finished, then try again. If the machine that started that run is off or suspended, the lock is released within ${lockTimeoutSeconds} s.`,
      `For details, run \`${cliCommand("lock", "show")}\`.`,
    ],
  };
}
