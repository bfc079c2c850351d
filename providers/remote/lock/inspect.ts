import { cliCommand } from "../../formats/text/own-command.ts";
import type { RemoteHost } from "../host/host.ts";
import { waitSeconds } from "../machine/clock.ts";
import type { LocalMachine } from "./owner.ts";
import { clearLockScript, inspectLockScript } from "./script.ts";
import { type LockFacts, checkLockClearable, parseLockFacts } from "./status.ts";

/** Queries who holds the lock on a host. @throws RemoteError, or Error if the host's output cannot be parsed */
export async function probeHostLock(host: RemoteHost): Promise<LockFacts> {
  return parseLockFacts(
    (await host.ask(inspectLockScript, { what: "checking the lock", deadline: 30, limit: 1 << 20 })).stdout,
  );
}

export type ClearLockResult =
  | { readonly outcome: "free" }
  | { readonly outcome: "cleared"; readonly proof: string }
  | { readonly outcome: "kept"; readonly why: string };

/**
 * Kills the process that holds the lock on a host, if the run that owns the lock is certainly gone. Only processes seen
 * in two queries are killed, because a single query may also show a process that is just trying to take the lock. Just
 * before the kill, the host checks that the lock file and the processes are unchanged.
 * @throws RemoteError
 */
export async function clearHostLock(host: RemoteHost, getMachine: () => LocalMachine): Promise<ClearLockResult> {
  const firstProbe = await probeHostLock(host);
  if (firstProbe.state === "free") return { outcome: "free" };
  const firstVerdict = checkLockClearable(firstProbe, getMachine());
  if (!firstVerdict.gone) return { outcome: "kept", why: firstVerdict.why };
  await waitSeconds(1.5);
  const secondProbe = await probeHostLock(host);
  if (secondProbe.state === "free") return { outcome: "free" };
  const verdict = checkLockClearable(secondProbe, getMachine());
  const holders = secondProbe.holders.filter(({ pid, start }) =>
    firstProbe.holders.some((holder) => holder.pid === pid && holder.start === start),
  );
  if (firstProbe.line !== secondProbe.line || holders.length === 0) return { outcome: "kept", why: takenMeanwhile() };
  if (!verdict.gone) return { outcome: "kept", why: verdict.why };
  const { stdout } = await host.run(clearLockScript(secondProbe.line, holders), {
    what: "clearing the lock",
    deadline: 40,
  });
  switch (stdout.trim()) {
    case "free":
      return { outcome: "free" };
    case "cleared":
      return { outcome: "cleared", proof: verdict.proof };
    case "stuck":
      return {
        outcome: "kept",
        why: `Process ${holders[0]?.pid ?? 0} on the master holds the lock and did not exit, even after SIGKILL. Check what that process is blocked on.`,
      };
    default:
      return { outcome: "kept", why: takenMeanwhile() };
  }
}

const takenMeanwhile = (): string =>
  `Another run has just taken the lock, so no process was killed. Check again with \`${cliCommand("lock", "show")}\`.`;
