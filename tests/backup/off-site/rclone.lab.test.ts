/** Uses the real rclone, with a folder as the remote. The story `off-site` uses an S3 server. */
import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { chmodSync, existsSync, readFileSync, renameSync, rmSync, statSync, symlinkSync, writeFileSync } from "node:fs";
import { basename, dirname, join, relative } from "node:path";
import { createInterface } from "node:readline";
import { test } from "node:test";
import { freePort } from "../../../lab/ports.ts";
import { sshDriver } from "../../../providers/actions/apply-over-ssh.ts";
import { listSnapshotSets, verifySnapshotSet } from "../../../providers/backup/collect-snapshot-sets.ts";
import { listBackupSets } from "../../../providers/backup/collect-status.ts";
import { fetchLastArchives } from "../../../providers/backup/off-site/apply-fetch.ts";
import { markSetsOffSite } from "../../../providers/backup/off-site/apply-markers.ts";
import type { UploadResult } from "../../../providers/backup/off-site/apply-upload.ts";
import { collectSigningKey, OffSiteStore } from "../../../providers/backup/off-site/collect.ts";
import { verifiedMarker } from "../../../providers/backup/off-site/objects.ts";
import { keepSets } from "../../../providers/backup/store/marks.ts";
import { archivesOfHost, Catalogue } from "../../../providers/backup/store/catalogue.ts";
import { readManifest } from "../../../providers/backup/store/local-archive.ts";
import { storedBackups } from "../../../providers/backup/store/stored-sets.ts";
import type { Settings } from "../../../providers/formats/settings.ts";
import { parseBackupSetId } from "../../../providers/formats/backup-names.ts";
import { runCli, writeProject } from "../../commands/cli.ts";
import { damageFile, saveDrillIn, setOfDay } from "../stored-files.ts";
import { filesBelow, OffSiteProject } from "./project.ts";

const rcloneConfig = join(writeProject({ "rclone.conf": "[disk]\ntype = local\n" }), "rclone.conf");
process.env["RCLONE_CONFIG"] = rcloneConfig;

function newProject(backup: Partial<Settings["backup"]> = {}) {
  const bucket = join(writeProject({}), "bucket");
  const objectOf = (name: string): string =>
    filesBelow(bucket).find((path) => path.endsWith(`_${name}.age`)) ?? assert.fail(name);
  return { bucket, objectOf, project: new OffSiteProject({ remote: `disk:${bucket}`, ...backup }) };
}

const [first, second] = [setOfDay(1), setOfDay(2)];
const anyAge = ["--max-age", "99999d"];

test("a backup that reaches no master is recorded, gets an ID, and uploads the older sets encrypted", () => {
  const { project, bucket } = newProject({ remoteId: undefined });
  project.store(first);
  const before = project.contents();
  assert.match(project.cli("backup", "list").stdout, / whole +unknown /);
  const run = project.cli("backup", "--json");
  const result = JSON.parse(run.stdout) as { ok: boolean; errors: string[]; offSite: UploadResult };
  assert.deepEqual([run.status, result.ok, result.errors.length, result.offSite.uploaded], [1, false, 1, [first]]);
  assert.deepEqual(Object.keys(result.offSite), ["location", "uploaded", "deleted", "foreign"]);
  assert.equal(result.offSite.location, `disk:${bucket}/${project.context.settings.backup.remoteId ?? ""}`);
  assert.match(project.cli("record").stdout, / failed\n +take backups /);
  for (const path of filesBelow(bucket)) assert.match(readFileSync(path, "latin1"), /^age-encryption\.org\/v1\n/);

  project.loseLocalFolder();
  assert.match(
    project.cli("backup", "list").stdout,
    new RegExp(`^${first} +\\d+ days +0.0 MB +yes +1 +none +whole +- +untrusted$`, "m"),
  );
  assert.match(project.cli("backup", "fetch", first).stderr, /no private key is configured/);
  assert.equal(project.cli("backup", "fetch", first, "--identity", project.key).status, 0);
  assert.deepEqual(project.contents(), before);
  for (const path of filesBelow(join(project.archive, "m0"))) assert.equal(statSync(path).mode & 0o777, 0o600);
});

test("`check` finds a damaged object, and the next upload replaces it", async () => {
  const { project, objectOf } = newProject();
  project.store(first);
  assert.deepEqual((await project.night(2)).uploaded, [second, first]);
  assert.match(project.cli("backup", "check").stdout, /^FAILED: .* off-site is \d+ days old, and the limit is 26 h\./);
  damageFile(objectOf(`etcd-snapshot-m0-${second}.db`));
  assert.deepEqual(project.cli("backup", "check", ...anyAge), {
    status: 1,
    stdout: `FAILED: Stack prod: Backup set ${second} is damaged off-site. The newest usable set is ${second} on this machine, and ${first} off-site.\n`,
    stderr: "",
  });
  assert.deepEqual((await project.upload(second)).uploaded, [second]);
  assert.deepEqual(project.cli("backup", "check", "--quiet", ...anyAge), { status: 0, stdout: "", stderr: "" });
});

test("`check` reports damage that it could not record", async () => {
  const { project, objectOf } = newProject();
  await project.night(1);
  damageFile(objectOf(`etcd-snapshot-m0-${first}.db`));
  symlinkSync("missing/file", join(project.archive, "_off-site/damaged"));
  assert.match(project.cli("backup", "check").stdout, /is damaged off-site.* Could not record the damage in /);
});

test("a recovery and a replacement get what is intact in a damaged set", async () => {
  const { project, objectOf } = newProject();
  project.configure({ identity: project.key }).store(first);
  await project.night(2);
  project.loseLocalFolder();
  damageFile(objectOf(`m0-${second}.tar.gz`));
  assert.match(
    (await fetchLastArchives(project.context, "m0")).join(),
    new RegExp(`is damaged.* The newest usable set is ${first} off-site`),
  );
  assert.deepEqual(
    [first, second].map((set) => existsSync(`${project.archive}/m0/m0-${set}.tar.gz`)),
    [true, false],
  );
  assert.deepEqual(
    (await listSnapshotSets(project.context, [])).sets.map(({ offSite }) => offSite),
    ["damaged", "verified"],
  );
  assert.ok(existsSync((await verifySnapshotSet(project.context, second)).snapshot.archive));
});

test("a dead master's newest archive is fetched even if this machine has an older one", async () => {
  const { project } = newProject();
  await project.configure({ identity: project.key }).night(2);
  project.loseLocalFolder();
  project.store(first);
  assert.deepEqual(await sshDriver.probes.fetchArchives(project.context, "m0"), []);
  assert.ok(existsSync(`${project.archive}/m0/m0-${second}.tar.gz`));
});

test("retention survives the loss of this machine, and uploads nothing that it has deleted", async () => {
  const { project, bucket } = newProject({ remoteKeep: 1 });
  project.store(first);
  await saveDrillIn(project.context, { at: new Date().toISOString(), set: first, result: "passed", says: "" });
  await project.upload(first);
  project.loseLocalFolder();
  await project.night(2);
  writeFileSync(join(bucket, "own", second, "notes.txt"), "");
  assert.deepEqual((await project.night(3)).deleted, [second]);
  assert.deepEqual((await project.upload(setOfDay(4))).uploaded, []);
  assert.deepEqual([await project.offSite(), project.warnings], [[first, setOfDay(3)], []]);
  assert.deepEqual(filesBelow(join(bucket, "own", second)), [join(bucket, "own", second, "notes.txt")]);
});

test("the last set with a CA's key stays off-site, even if this machine never keeps a set", async () => {
  const { project } = newProject({ remoteKeep: 1 });
  for (const day of [1, 2, 3, 4]) {
    project.files = day < 3 ? { "/etc/etcd/ca/ca.key": "key" } : {};
    await project.night(day);
    project.loseLocalFolder();
  }
  assert.deepEqual(await project.offSite(), [second, setOfDay(4)]);
});

test("a set that is only off-site keeps etcd's cluster ID, by which a recovery compares it", async () => {
  const { project } = newProject({});
  project.store(first);
  const [{ archive } = assert.fail()] = (await storedBackups(project.archive)).filter(
    ({ kind }) => kind === "etcd-snapshot",
  );
  const more = { clusterId: "c1", earlierRecoveries: [setOfDay(1)] };
  writeFileSync(`${archive}.json`, JSON.stringify({ ...((await readManifest(archive)) as object), ...more }));
  assert.deepEqual((await listSnapshotSets(project.context, [])).sets[0]?.earlierRecoveries, more.earlierRecoveries);
  await project.upload(first);
  project.loseLocalFolder();
  assert.equal((await listSnapshotSets(project.context, [])).sets[0]?.clusterId, "c1");
});

test("a recovery's sets stay off-site without its local record, until their markers are deleted", async () => {
  const { project, bucket } = newProject({ remoteKeep: 1 });
  await project.night(1);
  await keepSets(project.archive, second, [second, first]);
  await markSetsOffSite(project.context);
  project.loseLocalFolder();
  await project.night(3);
  const { sets } = await listBackupSets(project.context, Date.now());
  assert.deepEqual(
    sets.map(({ name, keptBy }) => [name, keptBy]),
    [
      [setOfDay(3), []],
      [first, [second]],
    ],
  );
  const [command = ""] = /^rclone delete .*/m.exec(readFileSync("docs/outage.md", "utf8")) ?? [];
  execFileSync("sh", ["-c", command.replace("<recovery>", second).replace(/offsite:.*/, `disk:${bucket}/own`)]);
  assert.deepEqual((await project.night(4)).deleted, [first, setOfDay(3)]);
});

test("a failed drill and a set's owner are known after the loss of this machine", async () => {
  const { project } = newProject();
  await project.night(1);
  project.keys = [project.keys[0], "a renewed CA"];
  await saveDrillIn(project.context, {
    at: new Date().toISOString(),
    set: project.store(second),
    result: "failed",
    says: "",
  });
  await project.upload(second);
  project.loseLocalFolder();
  const { sets } = await listSnapshotSets(project.context, []);
  assert.deepEqual(
    sets.map(({ owner, drill }) => [owner, drill]),
    [
      ["own", "failed"],
      ["own", undefined],
    ],
  );
  assert.match(
    project.cli("backup", "check").stdout,
    new RegExp(`${second} failed its drill.* usable set is ${first} off-site`),
  );
});

test("an rclone without SHA-256 lists the sets, but uploads none", async (t) => {
  const { project, bucket } = newProject();
  await project.night(1);
  const [before, path] = [filesBelow(bucket), process.env["PATH"] ?? ""];
  const old = writeProject({
    rclone: `#!/bin/sh\n[ "$1" != version ] || exec echo rclone v1.55.1-DEV\nPATH=${path} exec rclone "$@"`,
  });
  chmodSync(join(old, "rclone"), 0o755);
  process.env["PATH"] = `${old}:${path}`;
  t.after(() => (process.env["PATH"] = path));
  await assert.rejects(project.night(2), /rclone 1\.55 cannot verify an upload\..* Install rclone 1\.57/);
  assert.deepEqual([await project.offSite(), filesBelow(bucket)], [[first], before]);
});

test("rclone is needed only with a remote", () => {
  const { project } = newProject();
  project.store(first);
  const check = (): string => runCli(["backup", "check", ...anyAge, "-C", project.folder], { PATH: "/nowhere" }).stdout;
  assert.match(check(), /^FAILED: .* rclone is not on the PATH\. Install rclone/);
  project.configure({ remote: undefined });
  assert.match(check(), /^OK: /);
});

test("an SFTP server's host key is verified, with the remote's own file even if another remote wraps it", async (context) => {
  const project = new OffSiteProject({ remote: "server:" });
  const [key, knownHosts, port] = [join(project.folder, "host"), join(project.folder, "no-hosts"), await freePort()];
  execFileSync("ssh-keygen", ["-q", "-t", "ed25519", "-N", "", "-f", key]);
  const server = spawn("rclone", [
    "serve",
    "sftp",
    writeProject({}),
    "--addr",
    `127.0.0.1:${port}`,
    "--key",
    key,
    "--authorized-keys",
    `${key}.pub`,
  ]);
  context.after(() => server.kill());
  for await (const line of createInterface(server.stderr)) if (line.includes("listening")) break;
  writeFileSync(
    rcloneConfig,
    `[server]\ntype = sftp\nhost = 127.0.0.1\nport = ${port}\nuser = test\nkey_file = ${key}\n`,
    { flag: "a" },
  );
  project.store(first);
  writeFileSync(knownHosts, "");
  assert.match(project.cli("backup").stderr, /key is unknown[^]*`ssh\.knownHosts`/);
  writeFileSync(knownHosts, `[127.0.0.1]:${port} ${readFileSync(`${key}.pub`, "utf8")}`);
  assert.match(project.cli("backup").stdout, /^Uploaded 1 set to server:own,/);

  renameSync(knownHosts, `${key}.known`);
  const own = `type = sftp\nhost = 127.0.0.1\nport = ${port}\nuser = test\nkey_file = ${key}\nknown_hosts_file = ${key}.known`;
  const wrappers = "[good]\ntype = alias\nremote = my-nas:\n[bad]\ntype = alias\nremote = server:";
  writeFileSync(rcloneConfig, `[my-nas]\n${own}\n${wrappers}\n`, { flag: "a" });
  writeFileSync(knownHosts, "");
  assert.match(project.configure({ remote: "good:" }).cli("backup", "list").stdout, / whole +whole /);
  assert.match(project.configure({ remote: "bad:" }).cli("backup", "list").stderr, /key is unknown/);
});

test("an earlier project's sets are fetched, but not uploaded again, counted or deleted", async () => {
  const { project, bucket } = newProject();
  await project.night(1);
  await project.night(9);
  const before = filesBelow(bucket);
  project
    .configure({ remoteId: "new", formerRemoteIds: ["own"], remoteKeep: 2, identity: project.key })
    .loseLocalFolder();
  assert.equal(project.cli("backup", "fetch", first).status, 0);
  const drill = (set: string) =>
    saveDrillIn(project.context, { at: new Date().toISOString(), set, result: "passed", says: "" });
  await drill(first);
  assert.deepEqual((await project.night(2)).uploaded, [second]);
  assert.deepEqual((await project.night(3)).deleted, []);
  await drill(setOfDay(3));
  assert.deepEqual((await project.night(4)).deleted, [second]);
  assert.deepEqual(filesBelow(join(bucket, "own")), before);
});

/** Has the public key, the bucket and the hashes of the cluster's public keys, but a master of its own. */
function forgerOf(project: OffSiteProject): OffSiteProject {
  const { remote, encrypt } = project.context.settings.backup;
  return Object.assign(new OffSiteProject({ remote, encrypt }), { keys: project.keys });
}

const ownersOf = async (context: OffSiteProject["context"]): Promise<string[]> =>
  (await listSnapshotSets(context, [])).sets.map(({ owner }) => owner);

const archivesFor = async (context: OffSiteProject["context"]): Promise<string[]> =>
  (await archivesOfHost(context, "m0")).filter((path) => basename(path).startsWith("m0-")).map(parseBackupSetId);

test("a forged set is listed, but is used only where it is named, or after `backup fetch`", async () => {
  const { project } = newProject();
  await project.configure({ identity: project.key }).night(1);
  await forgerOf(project).night(2);
  // A teammate has only a live master.
  project.loseLocalFolder();
  assert.deepEqual(await ownersOf(project.context), ["untrusted", "own"]);
  project.master = undefined;
  const [advice = ""] = await fetchLastArchives(project.context, "m0");
  assert.deepEqual(await archivesFor(project.context), [first]);
  assert.match(
    project.cli("backup", "check").stdout,
    new RegExp(`The newest usable set is ${first} off-site\\.$`, "m"),
  );

  const named = { ...project.context, namedSet: second };
  assert.deepEqual([await fetchLastArchives(named, "m0"), await archivesFor(named)], [[], [first, second]]);
  await verifySnapshotSet(named, second);
  assert.deepEqual(await archivesFor(project.context), [first]);
  assert.deepEqual(await ownersOf(project.context), ["untrusted", "own"]);

  const args = /`.*backup (?:-- )?(fetch \S+)`/.exec(advice)?.[1]?.split(" ") ?? assert.fail(advice);
  assert.match(project.cli("backup", ...args).stderr, /no signature/);
  assert.deepEqual(await fetchLastArchives(project.context, "m0"), []);
  assert.deepEqual(await archivesFor(project.context), [first, second]);
  assert.deepEqual(await ownersOf(project.context), ["own", "own"]);
});

test("a recovery learns that an unsigned copy has replaced a damaged local file", async () => {
  const { project } = newProject();
  project.configure({ identity: project.key }).master = undefined;
  await project.night(1);
  const { snapshot, isUnsigned } = await verifySnapshotSet(project.context, first);
  assert.equal(isUnsigned, false);
  damageFile(snapshot.archive);
  assert.deepEqual(await ownersOf(project.context), ["own"]);
  assert.equal((await verifySnapshotSet(project.context, first)).isUnsigned, true);
  assert.equal(project.cli("backup", "fetch", first).status, 0);
  assert.equal((await verifySnapshotSet(project.context, first)).isUnsigned, false);
});

test("a fetched forgery is never signed, and gives way to the genuine files of that name", async () => {
  const { project } = newProject();
  const forger = forgerOf(project);
  forger.keys = ["other", "other"];
  await forger.night(1);
  await forger.night(2);
  project.configure({ identity: project.key }).store(first);
  const genuine = project.contents();
  // The forger's sets are the newest, and have the name of the stack's master.
  const catalogue = await Catalogue.open(project.context, { store: await OffSiteStore.open(project.context) });
  assert.deepEqual(catalogue.ownKeys, (await Catalogue.open(project.context)).ownKeys);
  const teammate = Object.assign(forgerOf(project).configure({ identity: project.key }), { master: project.master });
  assert.equal(teammate.cli("backup", "fetch", first).status, 0);
  assert.deepEqual((await teammate.upload(first)).uploaded, []);
  assert.deepEqual((await project.upload(first)).uploaded, [first]);
  await fetchLastArchives({ ...teammate.context, namedSet: first }, "m0");
  await verifySnapshotSet(teammate.context, first);
  assert.deepEqual(teammate.contents(), genuine);
});

test("an earlier release's sets are checked and fetched, are signed if this machine has them, and expire", async () => {
  const { project, bucket } = newProject({ remoteKeep: 2 });
  const { master } = project.configure({ identity: project.key });
  project.master = undefined;
  await project.night(1);
  project.loseLocalFolder();
  await project.night(2);
  assert.deepEqual((await project.upload(second)).uploaded, []);
  assert.equal(project.warnings.filter((text) => text.includes("not signed")).length, 2);
  // That release named only the start of each hash.
  for (const marker of filesBelow(bucket).filter((path) => path.includes("/verified-"))) {
    const objects = filesBelow(join(dirname(marker), "m0")).map((path) => {
      const short = path.replace(/[0-9a-f]{48}_/, "_");
      renameSync(path, short);
      return { path: relative(join(bucket, "own"), short), bytes: statSync(short).size };
    });
    renameSync(marker, join(dirname(marker), verifiedMarker(objects, { ca: "", revision: "1" })));
  }
  assert.match(project.cli("backup", "check", ...anyAge).stdout, new RegExp(`^OK: .* set ${second} has no signature`));
  await verifySnapshotSet(project.context, first);
  project.master = master;
  const { uploaded, deleted } = await project.night(3);
  assert.deepEqual([uploaded, deleted], [[setOfDay(3), second], [first]]);
  assert.deepEqual(await project.offSite(), [second, setOfDay(3)]);
});

test("the signing key comes from the CA's key if need be, and never from an empty or missing file", async () => {
  const { project } = newProject();
  const path = (name: string): string => join(project.master ?? "", name);
  writeFileSync(path("serviceaccounts.private.key"), "\n");
  assert.equal(await collectSigningKey(project.context), undefined);
  rmSync(path("serviceaccounts.private.key"));
  assert.equal(await collectSigningKey(project.context), undefined);
  writeFileSync(path("ca.key"), "secret");
  assert.ok(await collectSigningKey(project.context));
  assert.equal(await collectSigningKey({ archive: project.archive, settings: project.context.settings }), undefined);
});
