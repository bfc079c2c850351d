/**
 * `npm run bench:snapshot [-- <rounds> [<MB>]]`, as root on a machine that can start the lab.
 *
 * Compares the snapshot step with `etcdctl snapshot save`, `scp` and `etcdctl snapshot restore`, on an etcd of 3.5 GB.
 * The step also flushes and hashes both copies, and starts the restored etcd to count its keys.
 *
 * Targets: at most 1.7 times as long, and under 256 MiB of memory.
 */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { readStackConfig } from "../commands/stack-file.ts";
import { settingsFromConfig } from "../commands/stack-settings.ts";
import { everyHost, qualifiedName, workFolder } from "../lab/cluster.ts";
import { labSshArgs, removeLab, resetLab } from "../lab/lab.ts";
import { stackFiles } from "../lab/stack.ts";
import { defaultEtcdFolders } from "../providers/cluster/etcd/folders.ts";
import { clientUrl } from "../providers/cluster/etcd/shell.ts";
import { median } from "../providers/formats/collections.ts";
import { ConnectionPool } from "../providers/remote/ssh/connections.ts";
import { takeSnapshot } from "../providers/resources/etcd-snapshot/apply.ts";
import { cutPower } from "../tests/lab/recovery.ts";
import { assertSucceeded, eventually, labEtcdctl, memberIdsByHost, runScriptOn } from "../tests/lab/stack.ts";
import { main, showProgress, withProgress } from "../tools/progress.ts";
import { fillEtcd } from "./fill-etcd.ts";
import { etcdctlAsFirst, firstMaster } from "./manual-quick.ts";

const maxRatio = 1.7;
const maxMemoryMiB = 256;

const [hostFolder, localFolder] = ["/backup/bench", join(workFolder, "snapshots")];
const address = everyHost[firstMaster] ?? "";

/** On a real cluster, the other masters do not share the processors and the disk with the first. */
async function keepOnlyFirstMaster(): Promise<void> {
  for (const [host, id] of await memberIdsByHost(firstMaster)) {
    if (host === firstMaster) continue;
    await eventually(`${host} has left etcd`, 60, async () => {
      const { code, output } = await labEtcdctl(firstMaster, `member remove ${id}`);
      return code === 0 || /member not found/.test(output) ? undefined : output;
    });
    await cutPower(host);
  }
}

async function withShellTools(): Promise<void> {
  const [saved, copy] = [`${hostFolder}/etcd.db`, join(localFolder, "etcd.db")];
  assertSucceeded(await runScriptOn(firstMaster, etcdctlAsFirst(`snapshot save ${saved}`)));
  const sshArgs = labSshArgs(firstMaster, []);
  execFileSync("scp", ["-q", ...sshArgs.slice(0, -1), `${sshArgs.at(-1) ?? ""}:${saved}`, copy]);
  const restoreArgs = ["snapshot", "restore", copy, "--data-dir", join(localFolder, "restored")];
  execFileSync("etcdctl", restoreArgs, { env: { ...process.env, ETCDCTL_API: "3" }, stdio: "ignore" });
}

async function withStep(connections: ConnectionPool): Promise<void> {
  const { rehearsal } = await takeSnapshot(connections.host({ name: qualifiedName(firstMaster), address }), {
    directory: hostFolder,
    archive: localFolder,
    run: "120000-000000",
    date: "20261124",
    log: () => undefined,
    endpoint: clientUrl(address),
    via: "host",
    folders: defaultEtcdFolders,
    liveRevision: "1",
    v2: false,
    rehearsal: "this machine",
  });
  assert.ok(rehearsal.rehearsed, JSON.stringify(rehearsal));
}

async function secondsOf(work: () => Promise<void>): Promise<number> {
  assertSucceeded(await runScriptOn(firstMaster, `rm -rf ${hostFolder}; mkdir -p ${hostFolder}`));
  rmSync(localFolder, { recursive: true, force: true });
  mkdirSync(localFolder);
  // One candidate's unwritten data must not be flushed while the other is being timed.
  execFileSync("sync");
  const started = performance.now();
  await work();
  return (performance.now() - started) / 1000;
}

await main(async () => {
  const [rounds = 3, megabytes = 3500] = process.argv.slice(2).map(Number);
  await resetLab({ masters: 3 });
  const connections = new ConnectionPool(settingsFromConfig(readStackConfig(stackFiles.config), {}).ssh);
  try {
    await keepOnlyFirstMaster();
    await withProgress(`writing ${megabytes} MB to etcd`, () => fillEtcd(1, megabytes));
    const [ofTools, ofStep]: [number[], number[]] = [[], []];
    let peakBytes = 0;
    while (ofStep.length < rounds) {
      ofTools.push(await secondsOf(withShellTools));
      const watch = setInterval(() => (peakBytes = Math.max(peakBytes, process.memoryUsage.rss())), 50);
      ofStep.push(await secondsOf(() => withStep(connections)).finally(() => clearInterval(watch)));
      showProgress(`shell tools ${ofTools.at(-1)?.toFixed(0) ?? ""} s, the step ${ofStep.at(-1)?.toFixed(0) ?? ""} s`);
    }
    const [tools = NaN, step = NaN] = [median(ofTools), median(ofStep)];
    const memoryMiB = peakBytes / 2 ** 20;
    showProgress(
      `medians: shell tools ${tools.toFixed(0)} s, the step ${step.toFixed(0)} s; ratio ${(step / tools).toFixed(2)}; at most ${memoryMiB.toFixed(0)} MiB`,
    );
    return step <= maxRatio * tools && memoryMiB < maxMemoryMiB ? 0 : 1;
  } finally {
    await connections.close();
    rmSync(localFolder, { recursive: true, force: true });
    await removeLab();
  }
});
