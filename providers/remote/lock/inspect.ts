import type { RemoteHost } from "../host/host.ts";
import { waitSeconds } from "../machine/clock.ts";
import type { LocalMachine, OwnerGoneVerdict } from "./owner.ts";
import { clearLockScript, inspectLockScript } from "./script.ts";
import { type LockFacts, checkLockClearable, parseLockFacts } from "./status.ts";

/** Queries who holds the lock on a host. @throws RemoteError, or Error if the host's output cannot be parsed */
export async function probeHostLock(host: RemoteHost): Promise<LockFacts> {
  return parseLockFacts(
    (await host.ask(inspectLockScript, { what: "looking at the lock", deadline: 30, limit: 1 << 20 })).stdout,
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
  const verdict = checkLockClearable(firstProbe, getMachine());
  if (!verdict.gone) return { outcome: "kept", why: verdict.why };
  await waitSeconds(1.5);
  const secondProbe = await probeHostLock(host);
  if (secondProbe.state === "free") return { outcome: "free" };
  return killLockHolders(host, firstProbe, secondProbe, checkLockClearable(secondProbe, getMachine()));
}

type HeldLockFacts = Extract<LockFacts, { state: "held" }>;

async function killLockHolders(
  host: RemoteHost,
  firstProbe: HeldLockFacts,
  secondProbe: HeldLockFacts,
  verdict: OwnerGoneVerdict,
): Promise<ClearLockResult> {
  const holders = secondProbe.holders.filter(({ pid, start }) =>
    firstProbe.holders.some((holder) => holder.pid === pid && holder.start === start),
  );
  if (firstProbe.line !== secondProbe.line || holders.length === 0)
    return { outcome: "kept", why: "another run has taken it meanwhile: look once more" };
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
        why: `process ${holders[0]?.pid ?? 0} on the master does not end, not by KILL either: see what it waits for`,
      };
    default:
      return { outcome: "kept", why: "another run has taken it meanwhile: nothing was ended; look once more" };
  }
}
