/** Starts a real, temporary sshd on 127.0.0.1. It stops with the test, and only its keys are kept for reuse. */
import { execFileSync, spawn, spawnSync, type ChildProcess } from "node:child_process";
import { cpSync, existsSync, mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir, userInfo } from "node:os";
import { join } from "node:path";
import { freePort } from "../../lab/ports.ts";
import type { SshSettings } from "../../providers/remote/ssh/settings.ts";
import { cacheFolder } from "../../tools/requirements.ts";

/** The user who runs the tests, and who logs in with `clientKey`. */
export const testUser = userInfo().username;

export interface Sshd {
  readonly port: number;
  readonly folder: string;
  /** Path of the client's private key. */
  readonly clientKey: string;
  /** Returns the public host key (`ssh-ed25519 AAAA…`) of the given type. */
  hostKey(type: "ed25519" | "rsa" | "ecdsa"): string;
  /** Writes a known_hosts file with these lines, and returns its path. */
  knownHosts(...lines: string[]): string;
  /** Returns working SSH settings, with any overrides applied. */
  settings(over?: Partial<SshSettings>): SshSettings;
  /** Kills every connection, as a crash would. New connections are still accepted. */
  cutConnections(): void;
  stop(): Promise<void>;
}

/**
 * @param options extra lines for sshd_config
 * @param shared another sshd whose client key is accepted here too. The host keys are different.
 * @param first shell code that runs first, in a separate mount namespace, so that only this sshd sees its mounts
 */
export async function startSshd(options: readonly string[] = [], shared?: Sshd, first?: string): Promise<Sshd> {
  mkdirSync("/run/sshd", { recursive: true });
  const folder = mkdtempSync(join(tmpdir(), "sshd-"));
  const at = (name: string) => join(folder, name);
  cpSync(cachedKeys(shared ? "other" : "first"), folder, { recursive: true });
  mkdirSync(at("rc-less"));
  const clientKey = shared?.clientKey ?? at("client");
  const { port, child } = await listening((port) => {
    writeFileSync(at("sshd_config"), config(port, at, `${clientKey}.pub`, options));
    const words = ["/usr/sbin/sshd", "-D", "-e", "-f", at("sshd_config")];
    const apart = first === undefined ? [] : ["unshare", "-m", "sh", "-ec", `${first}; exec "$@"`, "sh"];
    const [command = "", ...rest] = [...apart, ...words];
    return spawn(command, rest, { stdio: ["ignore", "ignore", "pipe"] });
  });
  const hostKey: Sshd["hostKey"] = (type) => publicKey(at(`host_${type}.pub`));
  let files = 0;
  const knownHosts: Sshd["knownHosts"] = (...lines) => {
    const path = at(`known_hosts_${String((files += 1))}`);
    writeFileSync(path, `${lines.join("\n")}\n`);
    return path;
  };
  const right = knownHosts(`[127.0.0.1]:${String(port)} ${hostKey("ed25519")}`);
  return {
    port,
    folder,
    clientKey,
    hostKey,
    knownHosts,
    settings: (over = {}) => ({
      user: testUser,
      become: false,
      privateKeyPath: clientKey,
      knownHosts: right,
      port,
      ...over,
    }),
    cutConnections: () => killChildren(child.pid ?? 0),
    stop: async () => {
      killChildren(child.pid ?? 0);
      const ended = new Promise((resolve) => child.once("exit", resolve));
      child.kill("SIGKILL");
      await ended;
      rmSync(folder, { recursive: true, force: true });
    },
  };
}

/** Starts an sshd that acts as a master, with its own /run/lock. */
export const startMaster = (shared?: Sshd, options: readonly string[] = []): Promise<Sshd> =>
  startSshd(options, shared, "mount -t tmpfs -o size=1m,mode=755 none /run/lock");

/** Generates a key with `ssh-keygen`. For speed, RSA keys are small and passphrases are cheap to check. */
export function keygen(path: string, type: string, passphrase = ""): void {
  const size = type === "rsa" ? ["-b", "2048"] : [];
  execFileSync("ssh-keygen", ["-q", "-t", type, ...size, "-a", "1", "-N", passphrase, "-f", path]);
}

/** Returns a cached folder of client and host keys. Reusing them is safe, as only the tests' sshds accept them. */
function cachedKeys(set: "first" | "other"): string {
  const all = join(cacheFolder(), "test-keys");
  const folder = join(all, set);
  if (existsSync(folder)) return folder;
  mkdirSync(all, { recursive: true, mode: 0o700 });
  const making = mkdtempSync(join(all, "making-"));
  for (const type of ["ed25519", "rsa", "ecdsa"]) keygen(join(making, `host_${type}`), type);
  keygen(join(making, "client"), "ed25519");
  try {
    renameSync(making, folder);
  } catch (error) {
    rmSync(making, { recursive: true });
    // Another test created the folder first.
    if (!existsSync(folder)) throw error;
  }
  return folder;
}

function publicKey(path: string): string {
  return readFileSync(path, "utf8").trim().split(" ").slice(0, 2).join(" ");
}

function config(port: number, at: (name: string) => string, authorized: string, options: readonly string[]): string {
  const hostKeys = ["ed25519", "rsa", "ecdsa"].map((type) => `HostKey ${at(`host_${type}`)}`);
  // Avoid the real user's rc file, which could slow down every command. sshd uses only the first SetEnv line.
  const home = `HOME=${at("rc-less")}`;
  const set = options.find((line) => line.startsWith("SetEnv ")) ?? "SetEnv";
  return [
    ...options.filter((line) => line !== set),
    set.includes("HOME=") ? set : `${set} ${home}`,
    `Port ${String(port)}`,
    ...(options.some((line) => line.startsWith("ListenAddress ")) ? [] : ["ListenAddress 127.0.0.1"]),
    ...hostKeys,
    `AuthorizedKeysFile ${authorized} ${at("more_keys")}`,
    "PidFile none",
    "StrictModes no",
    "UsePAM no",
    "PermitRootLogin prohibit-password",
    "PasswordAuthentication no",
    "LogLevel VERBOSE",
    "",
  ].join("\n");
}

/** Starts sshd on a free port, and retries on another port if that one was taken in the meantime. */
async function listening(start: (port: number) => ChildProcess): Promise<{ port: number; child: ChildProcess }> {
  for (;;) {
    const port = await freePort();
    const child = start(port);
    const problem = await new Promise<string | undefined>((resolve) => {
      let log = "";
      child.once("close", () => resolve(log));
      child.stderr?.on("data", (chunk: Buffer) => {
        log += chunk.toString();
        if (log.includes("Server listening")) resolve(undefined);
      });
    });
    if (problem === undefined) return { port, child };
    if (!problem.includes("Address already in use")) throw new Error(`sshd did not start: ${problem}`);
  }
}

/** Kills this sshd's child processes, which are its connections. They are found by parent PID, never by name. */
function killChildren(parent: number): void {
  // ps exits with 1 if there are no children.
  const { stdout } = spawnSync("ps", ["-o", "pid=", "--ppid", String(parent)], { encoding: "utf8" });
  for (const pid of stdout.split(/\s+/).filter((p) => p !== ""))
    try {
      process.kill(Number(pid), "SIGKILL");
    } catch {
      // The process has already exited.
    }
}
