/** Identifies this process and this machine. The ids go into the lock file, and show later whether the run is alive. */
import { readFileSync, readlinkSync } from "node:fs";
import { hostname, networkInterfaces, uptime, userInfo } from "node:os";
import { tryOrUndefined } from "../../formats/text/explained-error.ts";
import { sha256Hex } from "../../formats/text/sha256.ts";
import { errorCode } from "../host/errors.ts";
import type { LocalMachine, MachineIds, OwnerProcess, LockOwner } from "../lock/owner.ts";
import { engineAddress } from "./engine.ts";

/** Returns a hash of the machine id or boot id in a file, because systemd recommends keeping machine ids private. */
const hashIdFile = (path: string): string | undefined => {
  const text = tryOrUndefined(() => readFileSync(path, "utf8").trim()) ?? "";
  return text === "" ? undefined : sha256Hex(`openshift-masters ${text}`).slice(0, 16);
};

/** Reads this machine's ids. Returns undefined if /proc does not provide them, as on systems other than Linux. */
function machineIds(): MachineIds | undefined {
  const machine = hashIdFile("/etc/machine-id") ?? "0";
  const boot = hashIdFile("/proc/sys/kernel/random/boot_id");
  const pidns = /\d+/.exec(tryOrUndefined(() => readlinkSync("/proc/self/ns/pid")) ?? "")?.[0];
  return boot === undefined || pidns === undefined ? undefined : { machine, boot, pidns };
}

/** Returns a process's start time in clock ticks since boot, undefined if it has exited, or "" if /proc hides it. */
function startTimeOf(pid: number): string | undefined {
  const [state, ...fields] = (tryOrUndefined(() => readFileSync(`/proc/${pid}/stat`, "utf8")) ?? "")
    .replace(/^[^]*\) /, "")
    .split(" ");
  if (state === "Z" || state === "X") return undefined;
  return fields[18] ?? (isPidInUse(pid) ? "" : undefined);
}

/** Tests for the process with signal 0, because /proc can hide the processes of other users (hidepid). */
export function isPidInUse(pid: number): boolean {
  try {
    return process.kill(pid, 0);
  } catch (error) {
    return errorCode(error) !== "ESRCH";
  }
}

const sanitizeName = (text: string): string => text.replaceAll(/[^\w.@+-]/g, "_");

export function createLockOwner(run: string): LockOwner {
  const machine = machineIds();
  const start = startTimeOf(process.pid);
  const origin: OwnerProcess | undefined =
    machine === undefined || start === undefined ? undefined : { ...machine, start, engine: engineAddress() };
  const names = { user: sanitizeName(userName()), host: sanitizeName(hostname()) };
  return { run, ...names, pid: process.pid, since: new Date().toISOString(), origin };
}

/** Returns the current user's name, or the numeric user id if the user has no passwd entry. */
export const userName = (): string =>
  tryOrUndefined(() => userInfo().username) ?? String(process.getuid?.() ?? "unknown");

export function localMachineFacts(): LocalMachine {
  const ids = machineIds() ?? { machine: "", boot: "", pidns: "" };
  const addresses = Object.values(networkInterfaces()).flatMap((entries) =>
    (entries ?? []).map(({ address }) => address),
  );
  return { ...ids, host: sanitizeName(hostname()), bootedAt: Date.now() - uptime() * 1000, addresses, startTimeOf };
}
