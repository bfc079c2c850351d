/** Checks whether this machine can run the lab. */
import { existsSync, readFileSync } from "node:fs";

export interface LabMachine {
  readonly platform: string;
  readonly uid: number;
  /** The lab installs Debian packages. */
  readonly hasApt: boolean;
  /** Root in an ordinary container lacks CAP_SYS_ADMIN, and cannot start containers of its own. */
  readonly canMount: boolean;
}

const sysAdminCapability = 1n << 21n;

function describeThisMachine(): LabMachine {
  const status = existsSync("/proc/self/status") ? readFileSync("/proc/self/status", "utf8") : "";
  const capabilities = BigInt(`0x${/^CapEff:\s*(\w+)/m.exec(status)?.[1] ?? "0"}`);
  return {
    platform: process.platform,
    uid: process.getuid?.() ?? -1,
    hasApt: existsSync("/usr/bin/apt-get"),
    canMount: (capabilities & sysAdminCapability) !== 0n,
  };
}

/** Returns the reason as a predicate, such as `needs root`, or undefined if the lab can run. */
export function whyLabCannotRun({ platform, uid, hasApt, canMount } = describeThisMachine()): string | undefined {
  if (platform !== "linux") return "needs Linux";
  if (!hasApt) return "needs Debian packages";
  if (uid !== 0) return "needs root";
  return canMount ? undefined : "cannot start containers inside this container";
}
