/** Tests uploads to an S3 server with fake sets: many nights, kills, and a large file. It needs no cluster. */
import assert from "node:assert/strict";
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { readFileSync, truncateSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { after, before, test } from "node:test";
import { freePort } from "../../lab/ports.ts";
import { startStore, type Store } from "../../lab/store.ts";
import { listSnapshotSets } from "../../providers/backup/collect-snapshot-sets.ts";
import { offSiteFolder } from "../../providers/backup/off-site/collect.ts";
import { hashFile } from "../../providers/backup/store/local-archive.ts";
import { sumOf } from "../../providers/formats/collections.ts";
import { filesBelow, OffSiteProject } from "../backup/off-site/project.ts";
import { setOfDay, storeBackup } from "../backup/stored-files.ts";
import { cliArgs } from "../commands/cli.ts";
import { unwrappedErrors } from "../support/environment.ts";
import { eventually } from "./stack.ts";

let store: Store;
before(async () => {
  store = await startStore();
  Object.assign(process.env, store.rcloneEnv);
});
after(() => store.stop());

const setsOfDays = (days: readonly number[], id?: string): string[] => days.map((day) => setOfDay(day, id));

async function growSnapshot(project: OffSiteProject, set: string, bytes: number): Promise<string> {
  const record = storeBackup(project, "etcd-snapshot", "m0", set);
  truncateSync(record.archive, bytes);
  writeFileSync(`${record.archive}.json`, JSON.stringify({ ...record, bytes, sha256: await hashFile(record.archive) }));
  return record.archive;
}

function startCli(project: OffSiteProject, args: readonly string[], env: object = {}) {
  const child = spawn(process.execPath, [...cliArgs, ...args, "--cwd", project.folder], {
    env: { ...process.env, ...unwrappedErrors, ...env },
    detached: true,
  });
  let output = "";
  for (const stream of [child.stdout, child.stderr]) stream.on("data", (text) => (output += String(text)));
  return { session: String(child.pid), ended: once(child, "close").then(() => output) };
}

/** Runs `backup` slowly, and calls `interrupt` once an object has arrived. Returns the output. */
async function interruptUpload(project: OffSiteProject, interrupt: (session: string) => unknown): Promise<string> {
  const objectCount = (): number => filesBelow(store.bucketFolder).filter((path) => path.endsWith(".age")).length;
  const count = objectCount();
  // The small files go first, so the large one is unfinished when an object arrives.
  const slow = { RCLONE_BWLIMIT: "100k", RCLONE_ORDER_BY: "size", RCLONE_CHECK_FIRST: "true" };
  const { session, ended } = startCli(project, ["backup"], slow);
  await eventually("an object arrives", 60, () => Promise.resolve(objectCount() > count ? undefined : "none"));
  await interrupt(session);
  return ended;
}

test("projects with the same host names share a bucket for 30 nights, even with a copied ID", async () => {
  const remote = "store:masters/shared";
  const [a, b, copy] = [
    new OffSiteProject({ remote, remoteId: "a", remoteKeep: 3 }),
    new OffSiteProject({ remote, remoteId: "ab" }),
    new OffSiteProject({ remote, remoteId: "a", remoteKeep: 1 }),
  ];
  const days = Array.from({ length: 30 }, (_, index) => index + 1);
  for (const day of days) {
    if (day === 20) for (const project of [a, b]) project.loseLocalFolder();
    await Promise.all([a.night(day, day <= 10 ? ["m0", "m1"] : ["m0"]), b.night(day)]);
    if (day > 25) await copy.upload(copy.store(setOfDay(day, "ffffff")));
  }
  assert.deepEqual(
    [await a.offSite(), await copy.offSite()],
    [setsOfDays([10, 28, 29, 30]), setsOfDays([30], "ffffff")],
  );
  assert.deepEqual([await b.offSite(), b.warnings], [setsOfDays(days), []]);
  assert.match(copy.warnings.join(), /^\S+ has backup sets of another cluster: /);
});

test("a missing bucket fails the upload", () =>
  assert.rejects(
    new OffSiteProject({ remote: "store:typo/folder" }).night(1),
    /The bucket of store:typo does not exist/,
  ));

test("a bucket that forbids deletion keeps every set, and `remoteKeep` only warns", async () => {
  const project = new OffSiteProject({ remote: "append:masters/locked", remoteKeep: 1 });
  for (const day of [1, 2]) assert.deepEqual((await project.night(day)).deleted, []);
  assert.deepEqual(await project.offSite(), setsOfDays([1, 2]));
  assert.match(project.warnings.join(), /^Could not delete the old sets .* remove `backup.remoteKeep`/);
});

test("a killed upload is not listed, and the next backup makes up for it", async () => {
  const project = new OffSiteProject({ remote: "append:masters/killed" });
  await project.night(1);
  await growSnapshot(project, project.store(setOfDay(2)), 2e7);
  const kill = (...pattern: readonly string[]): Promise<string> =>
    interruptUpload(project, (session) => spawnSync("pkill", ["-KILL", "--session", session, ...pattern]));
  const usable = `The newest usable set is ${setOfDay(2)} on this machine, and ${setOfDay(1)} off-site`;
  assert.match(await kill("rclone"), new RegExp(`Could not upload backup set [^]* killed by SIGKILL[^]*${usable}`));
  await kill();
  assert.match(project.cli("backup", "check").stdout, new RegExp(`^FAILED: .*${usable}`));
  assert.deepEqual((await project.night(3)).uploaded, setsOfDays([3, 2]));
  assert.deepEqual(filesBelow(offSiteFolder(project.archive)), [`${offSiteFolder(project.archive)}/signers-own`]);
});

test("with a file of 2 GB, this program and rclone together stay under 256 MiB", async (context) => {
  const project = new OffSiteProject({ remote: "append:masters/large" });
  const set = project.store(setOfDay(1));
  const snapshot = await growSnapshot(project, set, 2e9);
  const manifest = readFileSync(`${snapshot}.json`, "utf8");
  const measure = async (expected: RegExp, ...args: readonly string[]): Promise<void> => {
    const { session, ended } = startCli(project, args);
    let peakKiB = 0;
    const sampler = setInterval(() => {
      const sizes = spawnSync("ps", ["-o", "rss=,comm=", "--sid", session], { encoding: "utf8" })
        .stdout.trim()
        .split("\n");
      // Between fork and exec, a child has its parent's name and memory.
      const byName = new Map(sizes.map((line) => [line.replace(/^[\d ]+/, ""), Number.parseInt(line) || 0]));
      peakKiB = Math.max(peakKiB, sumOf([...byName.values()], Number));
    }, 200);
    assert.match(await ended.finally(() => clearInterval(sampler)), expected);
    context.diagnostic(`${args.slice(0, 2).join(" ")}: ${Math.round(peakKiB / 1024)} MiB`);
    assert.ok(peakKiB > 0 && peakKiB < 256 * 1024, `${peakKiB} KiB`);
  };
  await measure(/Uploaded 1 set/, "backup");
  await measure(/^OK: /, "backup", "check", "--max-age", "99999d");
  project.loseLocalFolder();
  await measure(/\.db$/m, "backup", "fetch", set, "--identity", project.key);
  assert.ok(manifest.includes(await hashFile(snapshot)));
});

test("if the server stops during an upload, each command names the newest usable set", async () => {
  const project = new OffSiteProject({ remote: "append:masters/stopped" });
  await project.night(1);
  await growSnapshot(project, project.store(setOfDay(2)), 2e7);
  const usable = `The newest usable set is ${setOfDay(2)} on this machine`;
  assert.match(
    await interruptUpload(project, () => store.stop()),
    new RegExp(`Could not upload [^]*${usable}, and ${setOfDay(1)} off-site`),
  );
  for (const args of [["list"], ["check"], ["fetch", setOfDay(1)]]) {
    const { status, stdout, stderr } = project.cli("backup", ...args);
    assert.equal(status, 1);
    assert.match(stdout + stderr, new RegExp(`Could not list [^]*connection refused[^]*${usable}`));
  }
});

test("a server that never answers does not keep a recovery from the local sets", async (context) => {
  const port = await freePort();
  const server = createServer((socket) => socket.on("error", () => undefined).resume()).listen(port, "127.0.0.1");
  context.after(() => server.close());
  process.env["RCLONE_CONFIG_STORE_ENDPOINT"] = `http://127.0.0.1:${port}`;
  const project = new OffSiteProject({ remote: "store:masters" });
  const set = project.store(setOfDay(1));
  const { sets, offSiteUnknown = "" } = await listSnapshotSets(project.context, []);
  assert.equal(sets[0]?.name, set);
  assert.match(offSiteUnknown, /got no answer for 20 s/);
});
