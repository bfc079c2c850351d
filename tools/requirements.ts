import { spawnSync } from "node:child_process";
import { existsSync, statfsSync } from "node:fs";
import { homedir } from "node:os";
import { dirname, join } from "node:path";

/** This machine lacks something. The message says what is missing and how to fix it. */
export class MissingRequirement extends Error {
  override readonly name = "Missing";
}

/** The oldest Go version that can build the committed modules. Their go.mod files state the same version. */
export const OLDEST_GO = "1.26";

export interface Requirements {
  /** Whether the program must run as root. */
  root?: boolean;
  linux?: boolean;
  /** The minimum Go version, such as `"1.26"`. */
  go?: string;
  /** The required free space on the disk of `path`. */
  diskGiB?: number;
  /** The folder that will be written to, which need not exist yet. The default is the cache folder. */
  path?: string;
}

/** Facts about this machine. Tests can replace them. */
export interface MachineFacts {
  platform: string;
  uid: number;
  /** Returns the version from `go version`, such as `1.26.8`, or undefined if Go is not installed. */
  goVersion: () => string | undefined;
  freeGiB: (path: string) => number;
}

/** Throws `MissingRequirement` for the first requirement that is not met. */
export function requireMachine(wanted: Requirements, machine: MachineFacts = actualMachine): void {
  if (wanted.linux && machine.platform !== "linux")
    throw new MissingRequirement(
      `This command requires Linux, but this machine runs ${machine.platform}. Run it on a Linux machine (tested on Debian 12).`,
    );
  if (wanted.root && machine.uid !== 0)
    throw new MissingRequirement(
      `This command must run as root, but it runs as user id ${machine.uid}. Run it again from a root shell or with sudo.`,
    );
  if (wanted.go !== undefined) requireGo(wanted.go, machine.goVersion());
  if (wanted.diskGiB !== undefined) requireDisk(wanted.diskGiB, wanted.path ?? cacheFolder(), machine);
}

/** Checks whether a recent enough Go is installed. */
export function hasGo(machine: MachineFacts = actualMachine): boolean {
  const found = machine.goVersion();
  return found !== undefined && isVersionAtLeast(found, OLDEST_GO);
}

function requireGo(wanted: string, found: string | undefined): void {
  if (found === undefined)
    throw new MissingRequirement(
      `Go is not installed. Install Go ${wanted} or newer, check that \`go version\` works, then try again.`,
    );
  if (!isVersionAtLeast(found, wanted))
    throw new MissingRequirement(`Go ${found} is too old. Install Go ${wanted} or newer, then try again.`);
}

function requireDisk(wanted: number, path: string, machine: MachineFacts): void {
  const free = machine.freeGiB(path);
  if (free < wanted)
    throw new MissingRequirement(
      `Not enough disk space for ${path}: ${free.toFixed(1)} GiB is free, and ${wanted} GiB is needed. Free some space, ` +
        "or set XDG_CACHE_HOME to a folder on a larger disk, then try again.",
    );
}

const actualMachine: MachineFacts = {
  platform: process.platform,
  uid: process.getuid?.() ?? -1,
  goVersion: () => {
    const go = spawnSync("go", ["version"], { encoding: "utf8" });
    return go.error ? undefined : /^go version go(\S+)/.exec(go.stdout)?.[1];
  },
  freeGiB: (path) => {
    let existing = path;
    while (!existsSync(existing)) existing = dirname(existing);
    const { bavail, bsize } = statfsSync(existing);
    return (bavail * bsize) / 2 ** 30;
  },
};

/** Returns the folder for downloads and builds, outside the checkout. Its subfolders have versions in their names. */
export function cacheFolder(): string {
  return join(process.env["XDG_CACHE_HOME"] || join(homedir(), ".cache"), "openshift-masters");
}

/** Returns the folder for Node's compile cache, which the processes of a run share. */
export const compiledModules = (): string => process.env["NODE_COMPILE_CACHE"] ?? join(cacheFolder(), "compiled");

/** Compares dotted versions numerically: `1.26.8` is at least `1.26`, but `1.9` is not. */
export function isVersionAtLeast(version: string, wanted: string): boolean {
  const [found, minimum] = [version, wanted].map((text) =>
    text.split(/[.+-]/).map((part) => Number.parseInt(part, 10) || 0),
  );
  for (const [place, part] of (minimum ?? []).entries()) {
    const difference = (found?.[place] ?? 0) - part;
    if (difference !== 0) return difference > 0;
  }
  return true;
}
