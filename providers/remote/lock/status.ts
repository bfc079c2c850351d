import { cliCommand } from "../../formats/text/own-command.ts";
import { escapeAsOneLine, escapeControls } from "../../formats/text/quote.ts";
import {
  type HolderConnection,
  type LocalMachine,
  type LockHolder,
  type LockOwner,
  type OwnerGoneVerdict,
  checkOwnerGone,
  describeOwner,
  parseLockLine,
} from "./owner.ts";

export type LockFacts =
  | { readonly state: "free" }
  | {
      readonly state: "held";
      readonly line: string;
      readonly owner: LockOwner | undefined;
      /** The processes on the master that keep the lock file locked. */
      readonly holders: readonly (LockHolder & { readonly name: string })[];
      readonly connection: HolderConnection | undefined;
    };

const linesWithKey = (stdout: string, key: string): string[] =>
  stdout.split("\n").flatMap((line) => (line.startsWith(`${key} `) ? [line.slice(key.length + 1)] : []));

/** Parses the output of `inspectLockScript`. @throws Error if the output is not in that format */
export function parseLockFacts(stdout: string): LockFacts {
  const [state] = linesWithKey(stdout, "state");
  if (state === "free") return { state };
  const [line] = linesWithKey(stdout, "line");
  if (state !== "held" || line === undefined)
    throw new Error(
      `The host's reply is incomplete or invalid. The lock may be held or free. Run this command again, and report a bug if the error repeats. The reply was: ${escapeAsOneLine(stdout.slice(0, 200).trim())}`,
    );
  const lockLine = parseLockLine(line);
  const holders = parseHolders(stdout, lockLine?.holder);
  return { state, line, owner: lockLine?.owner, holders, connection: parseConnection(stdout, holders) };
}

/**
 * Finds the processes that hold the lock, among all that have the lock file open. Linux 4.1 and later report the
 * holder. On RHEL 7 we rely on the PID in the lock file. If another program wrote that file, all are listed.
 */
function parseHolders(stdout: string, listedHolder: LockHolder | undefined): (LockHolder & { name: string })[] {
  const openers = linesWithKey(stdout, "open").flatMap((words) => {
    const [, pid = "", start = "", has, name = ""] = /^(\d+) (\d+) (yes|no) ?(.*)$/.exec(words) ?? [];
    return pid === "" ? [] : [{ pid: Number(pid), start, has: has === "yes", name }];
  });
  const confirmedHolders = openers.filter(({ has }) => has);
  const candidates = confirmedHolders.length > 0 ? confirmedHolders : openers;
  const matches = candidates.filter(({ pid, start }) => pid === listedHolder?.pid && start === listedHolder.start);
  return (listedHolder === undefined ? candidates : matches).map(({ pid, start, name }) => ({ pid, start, name }));
}

/**
 * Finds the SSH connection of the sshd that started a lock-holding process. `ss` prints it as `ESTAB 0 0 10.0.0.1:22
 * 10.0.0.9:4711 users:(("sshd",pid=7,fd=4)) timer:(…)`, or with `("sshd",7,4)` in older versions.
 */
function parseConnection(stdout: string, holders: readonly LockHolder[]): HolderConnection | undefined {
  const ancestors = new Set(
    linesWithKey(stdout, "kin").flatMap((words) => {
      const [childPid, ancestor] = words.split(" ").map(Number);
      return ancestor !== undefined && holders.some(({ pid }) => pid === childPid) ? [ancestor] : [];
    }),
  );
  for (const socket of linesWithKey(stdout, "sock")) {
    const [state = "", , , , peer = ""] = socket.trim().split(/\s+/);
    const pids = [...socket.matchAll(/\("sshd[^"]*",(?:pid=)?(\d+),/g)].map(([, pid]) => Number(pid));
    if (state === "LISTEN" || !pids.some((pid) => ancestors.has(pid))) continue;
    return { peer, state, timer: /timer:\(([^)]*)\)/.exec(socket)?.[1] ?? "" };
  }
  return undefined;
}

/** Formats the lock's state for the user: who holds it, over which connection, and whether it can be cleared. */
export function formatLock(facts: LockFacts, local: LocalMachine): string[] {
  if (facts.state === "free") return ["free"];
  const { owner, holders, connection, line } = facts;
  const verdict = checkLockClearable(facts, local);
  const ownerText =
    owner === undefined ? `an unknown owner (lock file: ${line.trim() || "empty"})` : describeOwner(owner);
  const processes = holders.map(({ pid, name }) => `${pid} (${name})`).join(", ");
  return [
    `held by ${ownerText}`,
    `  process on the master: ${processes || "unknown"}${connection === undefined ? "" : `, SSH connection from ${connection.peer} (${describeTcpState(connection)})`}`,
    verdict.gone
      ? `  the lock can be cleared, because the run has exited: ${verdict.proof}`
      : `  the lock cannot be cleared: ${verdict.why}`,
  ].map((text) => escapeControls(text));
}

/** A lock may be cleared only if its run has exited and we know which process on the master holds it. */
export function checkLockClearable(
  facts: Extract<LockFacts, { state: "held" }>,
  local: LocalMachine,
): OwnerGoneVerdict {
  const verdict = checkOwnerGone(facts.owner, local, facts.connection);
  if (!verdict.gone || facts.holders.length > 0) return verdict;
  return {
    gone: false,
    why: `The process listed in the lock file is not the one that holds the lock. Check again with \`${cliCommand("lock", "show")}\`.`,
  };
}

function describeTcpState({ state, timer }: HolderConnection): string {
  const [kind, time = "", probes = "0"] = timer.split(",");
  if (state !== "ESTAB") return state;
  if (kind === "on") return `client not responding: ${probes} retransmissions so far, next in ${time}`;
  if (kind === "keepalive" && probes !== "0") return `client not responding: ${probes} keep-alives unanswered`;
  return "established";
}
