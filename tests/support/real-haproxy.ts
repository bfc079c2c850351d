/** Finds the real haproxy programs for tests. */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { programsVariable } from "../../lab/programs.ts";

function findSupplied(name: string): string | undefined {
  const folder = process.env[programsVariable];
  return folder !== undefined && existsSync(join(folder, name)) ? join(folder, name) : undefined;
}

/** The distribution's haproxy, which `npm run test:lab` installs. */
export const machineHaproxy = "/usr/sbin/haproxy";
/** The haproxy in the folder of `--programs`, such as RHEL 7's 1.5.18. */
export const suppliedHaproxy: string | undefined = findSupplied("haproxy");
/** The main process of haproxy 1.5's unit. It starts the haproxy next to it. */
export const suppliedWrapper: string | undefined = findSupplied("haproxy-systemd-wrapper");
