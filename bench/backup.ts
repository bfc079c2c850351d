/**
 * `npm run bench`: compares a master's backup with `ssh host tar … > file` on the same file trees, through a real sshd
 * on this machine. The backup does more work: it is hashed on both sides, also kept on the host, listed with a hash for
 * every file, and synced to both disks. Prints both speeds, their ratio (the target is at least 0.6) and the memory.
 */
import { execFileSync, spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { takeArchive } from "../providers/backup/apply-archive.ts";
import { ConnectionPool } from "../providers/remote/ssh/connections.ts";
import { startSshd } from "../tests/remote/sshd.ts";
import { main, showProgress } from "../tools/progress.ts";

const minRatio = 0.6;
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
    const trees: [string, string, number, number][] = [
      ["20,000 files, 200 MB", createRandomFiles(join(root, "small"), 20_000, 200), 200, 1],
      ["one file of 2 GB", createRandomFiles(join(root, "big"), 1, 2000), 2000, 1],
      ["three masters at once, 200 MB each", join(root, "small"), 600, 3],
    ];
    const runSshTar = (tree: string, n: number, through = "cat", after = ":") =>
      new Promise((resolve) => {
        const words = `ssh -i ${sshd.clientKey} -p ${sshd.port} -o StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null -o LogLevel=ERROR 127.0.0.1 'tar -C / -cf - ${tree.slice(1)}${through === "cat" ? "" : ` | ${through}`}' >${root}/plain-${n}; { ${after}; } 2>/dev/null`;
        spawn("sh", ["-c", words], { stdio: "inherit" }).on("close", resolve);
      });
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
    for (const [what, tree, size, masters] of trees) {
      // An untimed first run fills the page cache for both candidates.
      await each(masters, (n) => runSshTar(tree, n));
      const rounds = [];
      for (let round = 0; round < 3; round += 1) {
        // One candidate's unwritten data must not be flushed while the other is being timed.
        execFileSync("sync");
        const baseline = await seconds(() => each(masters, (n) => runSshTar(tree, n)));
        rmSync(join(root, "there"), { recursive: true, force: true });
        for (let n = 0; n < masters; n += 1) rmSync(join(root, `plain-${n}`), { force: true });
        execFileSync("sync");
        const idle = process.memoryUsage.rss();
        let peak = idle;
        const watch = setInterval(() => (peak = Math.max(peak, process.memoryUsage.rss())), 20);
        const backup = await seconds(() => each(masters, (n) => runBackup(tree, n, `12000${round}-00000${round}`)));
        clearInterval(watch);
        rounds.push({ baseline, backup, ratio: baseline / backup, memory: (peak - idle) / 2 ** 20 });
      }
      // Do the backup's work with shell tools: keep a copy on the host, sync both copies to disk, and hash both.
      execFileSync("sync");
      const byHand = await seconds(() =>
        each(masters, (n) =>
          runSshTar(
            tree,
            n,
            `tee ${root}/kept-${n}`,
            `sync ${root}/plain-${n} ${root}/kept-${n}; sha256sum ${root}/plain-${n} ${root}/kept-${n} >&2`,
          ),
        ),
      );
      for (let n = 0; n < masters; n += 1) rmSync(join(root, `kept-${n}`), { force: true });
      const median = rounds.toSorted((a, b) => a.ratio - b.ratio)[1] ?? { baseline: 0, backup: 1, ratio: 0, memory: 0 };
      const memory = Math.max(...rounds.map((round) => round.memory));
      const speed = (time: number) => `${(size / time).toFixed(0)} MB/s (${time.toFixed(1)} s)`;
      console.log(
        `${what}: ssh tar ${speed(median.baseline)}, backup ${speed(median.backup)}, ratio ${median.ratio.toFixed(2)} (median of 3); the same work by hand ${speed(byHand)}; memory +${memory.toFixed(0)} MiB`,
      );
      isTargetMet &&= median.ratio >= minRatio && (masters > 1 || memory <= maxMemoryMiB);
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
