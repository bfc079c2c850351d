/**
 * `npm run bench`: compares a master's backup with `ssh host tar … > file` on the same file trees, through a real sshd
 * on this machine. The backup does more work: it is hashed on both sides, also kept on the host, listed with a hash for
 * every file, and synced to both disks. Its floor is that work done with shell tools, without the hash for every file.
 *
 * Targets: at most 1.2 times as long as that floor, and at most 60 MiB more memory.
 */
import { execFileSync, spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { takeArchive } from "../providers/backup/apply-archive.ts";
import { median } from "../providers/formats/collections.ts";
import { ConnectionPool } from "../providers/remote/ssh/connections.ts";
import { startSshd } from "../tests/remote/sshd.ts";
import { main, showProgress } from "../tools/progress.ts";

const maxRatio = 1.2;
/** The limit for memory use, in MiB above the idle process. */
const maxMemoryMiB = 60;

/** Spreads `megabytes` of random data over `files` files. Compression cannot speed up random data. */
function createRandomFiles(folder: string, files: number, megabytes: number): string {
  for (let n = 0; n < files; n += 1) {
    const part = join(folder, String(Math.floor(n / 100)));
    mkdirSync(part, { recursive: true });
    const left = Math.floor((megabytes * 1e6) / files);
    for (let written = 0; written < left; written += 1 << 26)
      writeFileSync(join(part, `file-${n}`), randomBytes(Math.min(1 << 26, left - written)), { flag: "a" });
  }
  return folder;
}

const seconds = async (work: () => Promise<unknown>): Promise<number> => {
  const started = performance.now();
  await work();
  return (performance.now() - started) / 1000;
};

await main(async () => {
  const root = mkdtempSync(join(process.env["TMPDIR"] ?? "/var/tmp", "openshift-masters-bench-"));
  const sshd = await startSshd();
  const connections = new ConnectionPool(sshd.settings());
  try {
    showProgress("planting 200 MB in 20,000 files, and 2 GB in one");
    const trees: [what: string, folder: string, masters: number][] = [
      ["20,000 files, 200 MB", createRandomFiles(join(root, "small"), 20_000, 200), 1],
      ["one file of 2 GB", createRandomFiles(join(root, "big"), 1, 2000), 1],
      ["three masters at once, 200 MB each", join(root, "small"), 3],
    ];
    const runSshTar = (tree: string, onHost: string, here: string) =>
      new Promise((resolve, reject) => {
        const ssh = `ssh -i ${sshd.clientKey} -p ${sshd.port} -o StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null -o LogLevel=ERROR 127.0.0.1`;
        const script = `set -eo pipefail; ${ssh} 'tar -C / -cf - ${tree.slice(1)} ${onHost}' ${here}`;
        spawn("bash", ["-c", script], { stdio: "inherit" }).on("close", (code) =>
          code === 0 ? resolve(undefined) : reject(new Error(`${script}: exit code ${code}`)),
        );
      });
    const runPlain = (tree: string, n: number) => runSshTar(tree, "", `>${root}/plain-${n}`);
    // Both sides hash the stream as it passes. That is quicker than reading the copies back, as a backup does.
    const runByHand = (tree: string, n: number) =>
      runSshTar(
        tree,
        `| { tee ${root}/kept-${n} /dev/fd/3 | openssl dgst -sha256 >/dev/null; } 3>&1 && sync ${root}/kept-${n}`,
        `| tee ${root}/plain-${n} | openssl dgst -sha256 >/dev/null; sync ${root}/plain-${n}`,
      );
    const runBackup = (tree: string, n: number, run: string) =>
      takeArchive(connections.host({ name: `master-${n}.example.com`, address: "127.0.0.1" }), {
        directory: join(root, "there"),
        archive: join(root, "here"),
        run,
        date: "20261124",
        log: () => undefined,
        kind: "master",
        content: { paths: [tree], notedIfMissing: [], packages: true },
      });
    const each = (n: number, work: (at: number) => Promise<unknown>) =>
      Promise.all(Array.from({ length: n }, (_, at) => work(at)));
    let isTargetMet = true;
    for (const [what, tree, masters] of trees) {
      // An untimed first run fills the page cache for both candidates.
      await each(masters, (n) => runPlain(tree, n));
      const rounds: Record<"baseline" | "backup" | "floor" | "memory", number>[] = [];
      for (let round = 0; round < 3; round += 1) {
        // One candidate's unwritten data must not be flushed while the other is being timed.
        execFileSync("sync");
        const baseline = await seconds(() => each(masters, (n) => runPlain(tree, n)));
        rmSync(join(root, "there"), { recursive: true, force: true });
        for (let n = 0; n < masters; n += 1) rmSync(join(root, `plain-${n}`), { force: true });
        execFileSync("sync");
        const idle = process.memoryUsage.rss();
        let peak = idle;
        const watch = setInterval(() => (peak = Math.max(peak, process.memoryUsage.rss())), 20);
        const backup = await seconds(() => each(masters, (n) => runBackup(tree, n, `12000${round}-00000${round}`)));
        clearInterval(watch);
        execFileSync("sync");
        const floor = await seconds(() => each(masters, (n) => runByHand(tree, n)));
        for (let n = 0; n < masters; n += 1)
          for (const copy of ["plain", "kept"]) rmSync(join(root, `${copy}-${n}`), { force: true });
        rounds.push({ baseline, backup, floor, memory: (peak - idle) / 2 ** 20 });
      }
      const [baseline = NaN, backup = NaN, floor = NaN] = (["baseline", "backup", "floor"] as const).map((key) =>
        median(rounds.map((round) => round[key])),
      );
      const memory = Math.max(...rounds.map((round) => round.memory));
      const timeAndRatio = (time: number) => `${time.toFixed(1)} s (ratio ${(time / baseline).toFixed(2)})`;
      console.log(
        `${what}, medians of 3: ssh tar ${baseline.toFixed(1)} s, backup ${timeAndRatio(backup)}, floor ${timeAndRatio(floor)}; memory +${memory.toFixed(0)} MiB`,
      );
      isTargetMet &&= backup <= maxRatio * floor && (masters > 1 || memory <= maxMemoryMiB);
      rmSync(join(root, "there"), { recursive: true, force: true });
      rmSync(join(root, "here"), { recursive: true, force: true });
    }
    return isTargetMet ? 0 : 1;
  } finally {
    await connections.close();
    await sshd.stop();
    rmSync(root, { recursive: true, force: true });
  }
});
