/**
 * Updates from release 0.16.0 at the worst moment. That release adopts the cluster, and is killed in the middle of a
 * retirement. This release finishes the retirement, restores the master, and reads what the old release has stored. Then
 * the same happens to a recovery.
 */
import assert from "node:assert/strict";
import { cpSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { resetLab } from "../../lab/lab.ts";
import { startServiceLoad } from "../../lab/service-load.ts";
import { stackFiles } from "../../lab/stack.ts";
import { type BackupSet, backupSetsOf } from "../../providers/backup/sets.ts";
import { storedBackups } from "../../providers/backup/store/stored-sets.ts";
import { packageVersion } from "../../providers/remote/record/origin.ts";
import { parseRecord } from "../../providers/remote/record/read.ts";
import { transcriptPathIn } from "../../providers/remote/record/transcript.ts";
import { archiveInSet } from "./drills.ts";
import {
  checkoutRoot,
  installationFolder,
  inventoryOfLab,
  makeProjectFolder,
  npmInstall,
  shellIn,
  tarball,
  tryCommand,
  withShortDrain,
} from "./installed.ts";
import { underClientLoad } from "./members.ts";
import { assertHealthyMembers, awaitLostQuorum, createMarker, cutPower, goneArgs, markersOn } from "./recovery.ts";
import { assertServing } from "./replacements.ts";
import { editedFilesOn } from "./returns.ts";
import { assertOnlyStoppedApisFailed } from "./service-failures.ts";
import { assertSucceeded, memberIdsOn, runScriptOn } from "./stack.ts";

/** The checkout must have this commit, so it cannot be a shallow clone. */
const oldRelease = `git+file://${checkoutRoot}#1b16eefd0bb7cbe6a085ce6af8cfefc1677c2be1`;
const fourMasters = ["master-0", "master-1", "master-2", "master-3"];
const others = [...fourMasters.slice(0, 3), "lb-0", "lb-1", "node-0"];

const where = makeProjectFolder("project");
const config = join(where, "Pulumi.prod.yaml");
const [packages, oldPackages] = [join(where, "node_modules"), join(installationFolder, "old-packages")];
const { typed } = shellIn(where);
const run = (words: string): Promise<string> => typed(`npx openshift-masters ${words}`);
const installedVersion = (): string => packageVersion(join(where, "node_modules/openshift-masters"));
const backupSets = async (): Promise<BackupSet[]> =>
  backupSetsOf(await storedBackups(join(where, "backups")), Date.now());

let before: { config: string; inventory: string; files: Record<string, string> };
/** What the old release has stored. The sets are sorted from newest to oldest. */
let old: { record: string; sets: BackupSet[] };

test("release 0.16.0 adopts the cluster, and is killed right after it has removed the etcd member", async () => {
  await resetLab({ masters: 4 });
  writeFileSync(join(where, "hosts"), inventoryOfLab());
  await npmInstall(where, oldRelease);
  assert.equal(installedVersion(), "0.16.0");
  await run("init --inventory hosts --yes");
  const written = withShortDrain(readFileSync(config, "utf8"));
  const added = `  openshift-masters:lab: true\n  openshift-masters:backup: { programs: ${stackFiles.programs} }\n`;
  before = { config: written + added, inventory: inventoryOfLab(), files: await editedFilesOn(others) };
  writeFileSync(config, before.config);
  await run("up --skip-preview");

  writeFileSync(config, before.config.replace(/^ +master-3\.example\.com:.*\n/m, ""));
  const fault = { OPENSHIFT_MASTERS_FAULT: "EtcdMembership:remove-member:after:kill-engine" };
  const killed = await tryCommand(where, fault, "npx", "openshift-masters", "up", "--yes", "--skip-preview");
  assert.notEqual(killed.code, 0, killed.stdout);
  assert.equal((await memberIdsOn("master-0")).length, 3, killed.stdout.slice(-4000));
  assert.match((await runScriptOn("master-0", "cat /etc/origin/master/master-config.yaml")).output, /master-3/);
  old = { record: readFileSync(transcriptPathIn(join(where, "backups")), "utf8"), sets: await backupSets() };
  assert.equal(old.sets.length, 2);
});

test("this release finishes the retirement, and removes no other member", async () => {
  cpSync(packages, oldPackages, { recursive: true, verbatimSymlinks: true });
  await npmInstall(where, await tarball());
  assert.equal(installedVersion(), packageVersion(checkoutRoot));
  const members = await memberIdsOn("master-0");
  await run("cancel");
  const pods = await startServiceLoad("192.168.55.5", 250);
  const finished = underClientLoad("the retirement is finished", fourMasters.slice(0, 3), async () => {
    const output = await run("up");
    assert.match(output, /master-3\.example\.com is retired/);
    assert.doesNotMatch(output, /remove (?:etcd )?member/);
  });
  await Promise.allSettled([finished]);
  const inside = await pods.stop();
  await finished;
  assertOnlyStoppedApisFailed(inside);
  // One API server that stopped while the Service still listed it would refuse 20 or more requests.
  assert.ok(inside.failed.length < 10, inside.failed.join("\n"));
  assert.deepEqual(await memberIdsOn("master-0"), members);
  assert.doesNotMatch(
    Object.values(await editedFilesOn(others))
      .slice(0, others.length)
      .join(),
    /master-?3/,
  );
  assert.doesNotMatch(readFileSync(join(where, "hosts"), "utf8"), /master-3/);
});

test("it restores the master, and every file is as it was before the old release changed it", async () => {
  writeFileSync(config, before.config);
  await underClientLoad("the master is restored", fourMasters.slice(0, 3), async () => {
    const output = await run("up");
    assert.match(output, /Restore master-3\.example\.com [^]*master-3\.example\.com is restored/);
    assert.doesNotMatch(output, /differs\s+from|differ\s+between/);
  });
  assert.equal((await memberIdsOn("master-0")).length, 4);
  await assertServing(fourMasters);
  assert.deepEqual(await editedFilesOn(others), before.files);
  assert.equal(readFileSync(join(where, "hosts"), "utf8"), before.inventory);
  assert.match(await run("preview"), /Nothing to do/);
});

test("the old audit record is kept, is shown with the new runs, and matches the hosts' journals", async () => {
  assert.ok(readFileSync(transcriptPathIn(join(where, "backups")), "utf8").startsWith(old.record));
  const [adoption = "", killed = ""] = parseRecord(old.record.split("\n")).runs.map(({ run: id }) => id);
  const table = await run("record");
  assert.match(table, new RegExp(`^${adoption} .* done$`, "m"));
  assert.match(table, new RegExp(`^${killed} .*\\n.*master-3\\.example\\.com`, "m"));
  assert.match(await run(`record ${killed} --journals`), /remove etcd member[^]*No differences were found/);
  assert.match(await run("stack history"), /restore master-3\.example\.com[^]*retire master-3\.example\.com/);
});

test("the old release's first backup set boots, and a file is restored from it", async () => {
  const set = old.sets.at(-1) ?? assert.fail("no set");
  assert.ok((await run(`drill ${set.name}`)).includes(`${set.name} passed the test boot`));
  const path = "/etc/origin/master/scheduler.json";
  const archive = archiveInSet(set, "master", "master-1.");
  assertSucceeded(await runScriptOn("master-1", `mv ${path} /root/`));
  await run(`restore --host master-1.example.com --from ${archive} --files ${path} --yes`);
  assertSucceeded(await runScriptOn("master-1", `cmp ${path} /root/scheduler.json`));
});

test("a recovery that was killed under the old release, with one member's data replaced, is finished", async () => {
  const newPackages = join(installationFolder, "new-packages");
  const recover = async (args: readonly string[], more = {}) => {
    const { stdout, stderr } = await tryCommand(where, {}, "npx", "openshift-masters", "recover", ...args);
    const [, id = ""] = /--approved (\S+)$/m.exec(stdout + stderr) ?? assert.fail(stdout + stderr);
    return tryCommand(where, more, "npx", "openshift-masters", "recover", ...args, "--approved", id);
  };
  await createMarker("master-1", "unsaved");
  await cutPower("master-0", "master-3");
  for (const host of ["master-1", "master-2"]) await awaitLostQuorum(host);
  renameSync(packages, newPackages);
  renameSync(oldPackages, packages);
  assert.equal(installedVersion(), "0.16.0");
  const request = ["--from-member", "master-1.example.com", ...goneArgs("master-0", "master-3")];
  const killed = await recover(request, { OPENSHIFT_MASTERS_FAULT: "*:replace-data:after:kill-provider" });
  assert.notEqual(killed.code, 0, killed.stdout);
  assertSucceeded(await runScriptOn("master-1", "ls -d /var/lib/etcd/member.before-recovery-*"));

  renameSync(packages, oldPackages);
  renameSync(newPackages, packages);
  const { stdout } = await tryCommand(where, {}, "npx", "openshift-masters", "recover");
  assert.match(stdout, new RegExp(`To finish the recovery[^]* recover ${request.join(" ")}\\n*$`));
  const finished = await recover(request);
  assert.equal(finished.code, 0, finished.stdout + finished.stderr);
  await assertHealthyMembers("master-1", "master-2");
  assert.deepEqual(await markersOn("master-1"), ["unsaved"]);
});
