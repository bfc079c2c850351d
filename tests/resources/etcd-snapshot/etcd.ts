/** Starts real, temporary etcd servers on Unix sockets, each in its own folder. They stop when the test finishes. */
import { execFileSync, spawn, spawnSync, type ChildProcess } from "node:child_process";
import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

export const hasEtcdPrograms = ["etcd", "etcdctl"].every((name) => spawnSync(name, ["--help"]).status === 0);

export interface Etcd {
  readonly folder: string;
  /** The data folder, which contains `member`. */
  readonly data: string;
  readonly pid: number;
  /** Runs etcdctl and returns its standard output. @throws if it fails */
  ctl(api: 2 | 3, ...args: string[]): string;
  /** Stops etcd and waits until it has exited. The data is kept. */
  stop(): Promise<void>;
  /** Stops etcd and removes its folder. */
  remove(): Promise<void>;
}

const cleanEnvironment = { PATH: process.env["PATH"] ?? "", LC_ALL: "C" };

/** @param data the data folder to start from; an empty folder by default */
export async function startEtcd(options: readonly string[] = [], data?: string): Promise<Etcd> {
  const folder = mkdtempSync(join(tmpdir(), "etcd-"));
  // etcd 3.4 requires a port even in a socket's name. The socket is created in the working directory.
  const urls = ["--listen-client-urls", "--advertise-client-urls"].flatMap((name) => [name, "unix://c:0"]);
  const peers = ["--listen-peer-urls", "--initial-advertise-peer-urls"].flatMap((name) => [name, "unix://p:0"]);
  const args = [...urls, ...peers, "--name", "live", "--initial-cluster", "live=unix://p:0", "--enable-v2"];
  const place = data ?? join(folder, "data");
  const child = spawn("etcd", [...args, "--data-dir", place, ...options], {
    cwd: folder,
    env: cleanEnvironment,
    stdio: ["ignore", "ignore", "pipe"],
  });
  let log = "";
  child.stderr.on("data", (chunk: Buffer) => (log = (log + chunk.toString()).slice(-4000)));
  const stop = () => ended(child);
  const ctl: Etcd["ctl"] = (api, ...args) =>
    execFileSync("etcdctl", ["--endpoints", "unix://c:0", ...args], {
      cwd: folder,
      env: { ...cleanEnvironment, ETCDCTL_API: String(api) },
      encoding: "utf8",
      stdio: ["ignore", "pipe", "pipe"],
      maxBuffer: 64 * 1024 * 1024,
      timeout: 60_000,
    });
  const etcd: Etcd = {
    folder,
    data: place,
    pid: child.pid ?? 0,
    ctl,
    stop,
    remove: async () => {
      await stop();
      rmSync(folder, { recursive: true, force: true });
    },
  };
  await answers(etcd, child, () => log);
  return etcd;
}

async function answers(etcd: Etcd, child: ChildProcess, log: () => string): Promise<void> {
  for (let i = 0; i < 600; i += 1) {
    if (child.exitCode !== null) throw new Error(`etcd ended: ${log()}`);
    if (existsSync(join(etcd.folder, "c:0"))) {
      try {
        etcd.ctl(3, "get", "nothing");
        return;
      } catch {
        // etcd is not answering yet.
      }
    }
    await new Promise((resolve) => setTimeout(resolve, 100));
  }
  await etcd.remove();
  throw new Error(`etcd does not answer: ${log()}`);
}

function ended(child: ChildProcess): Promise<void> {
  if (child.exitCode !== null || child.signalCode !== null) return Promise.resolve();
  const gone = new Promise<void>((resolve) => child.once("exit", () => resolve()));
  child.kill("SIGTERM");
  return gone;
}

/** Returns the processes whose command line contains the text. */
export function processesWith(text: string): { pid: number; line: string }[] {
  return execFileSync("ps", ["-e", "-o", "pid=", "-o", "args="], { encoding: "utf8", maxBuffer: 16 * 1024 * 1024 })
    .split("\n")
    .filter((line) => line.includes(text))
    .map((line) => ({ pid: Number(line.trim().split(" ")[0]), line }));
}
