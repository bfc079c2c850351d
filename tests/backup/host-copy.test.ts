/** Follows the advice of `recover` to use the host's unencrypted copy of an encrypted set. */
import assert from "node:assert/strict";
import { copyFileSync, existsSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { test } from "node:test";
import { pruneBackups } from "../../providers/backup/apply-prune.ts";
import { listSnapshotSets, verifySnapshotSet } from "../../providers/backup/collect-snapshot-sets.ts";
import { archivesOfHost } from "../../providers/backup/store/catalogue.ts";
import { readManifest } from "../../providers/backup/store/local-archive.ts";
import { messageOf } from "../../providers/formats/text/explained-error.ts";
import { sha256Hex } from "../../providers/formats/text/sha256.ts";
import type { RemoteHost } from "../../providers/remote/host/host.ts";
import { localRunner } from "../../providers/remote/machine/local-host.ts";
import { OffSiteProject } from "./off-site/project.ts";
import { damageFile, setOfDay, storeBackup } from "./stored-files.ts";

const set = setOfDay(1);

/** No key opens these files. */
function encryptedSet() {
  const project = new OffSiteProject({});
  const where = { archive: project.archive, directory: join(project.folder, "host"), keys: project.keys };
  const v2 = storeBackup(where, "etcd-v2", "m0", set);
  const kinds = ["etcd-snapshot", "master", "etcd-config"] as const;
  const [snapshot = v2, master = v2, ...others] = kinds.map((kind) => storeBackup(where, kind, "m0", set));
  for (const { archive } of [snapshot, master, v2, ...others]) {
    renameSync(`${archive}.json`, `${archive}.age.json`);
    rmSync(archive);
    writeFileSync(`${archive}.age`, "encrypted");
    const manifest = JSON.parse(readFileSync(`${archive}.age.json`, "utf8")) as object;
    const stored = { sha256: sha256Hex("encrypted"), bytes: 9 };
    writeFileSync(`${archive}.age.json`, JSON.stringify({ ...manifest, encrypted: {}, stored, v2 }));
  }
  return { project, snapshot, master };
}

for (const [accident, happenTo] of [
  ["the key is lost", () => undefined],
  ["the local file is damaged", damageFile],
] as const)
  test(`if ${accident}, a recovery uses the host's copies`, async () => {
    const { project, snapshot } = encryptedSet();
    happenTo(`${snapshot.archive}.age`);
    const verify = () => verifySnapshotSet(project.context, set);
    const advice = await verify().then(() => assert.fail("not refused"), messageOf);
    const copies = [...advice.matchAll(/m0:(\S+) to (\S+\/)/g)].map(
      ([, from = "", to = ""]) => [from, join(to, basename(from))] as const,
    );
    assert.equal(copies.length, 2, advice);
    for (const [from, to] of copies.toReversed()) {
      await assert.rejects(verify());
      copyFileSync(from, to);
    }
    assert.deepEqual(
      (await listSnapshotSets(project.context, [])).sets.map(({ name }) => name),
      [set],
    );
    assert.equal((await verify()).snapshot.archive, snapshot.archive);
    damageFile(snapshot.archive);
    await assert.rejects(verify());
  });

test("a recovery does not advise copying files of which the host kept only some", async () => {
  const { project, snapshot } = encryptedSet();
  const path = `${snapshot.archive}.age.json`;
  writeFileSync(path, JSON.stringify({ ...(JSON.parse(readFileSync(path, "utf8")) as object), path: "" }));
  const advice = await verifySnapshotSet(project.context, set).then(() => assert.fail("not refused"), messageOf);
  assert.doesNotMatch(advice, /copy the host's/);
});

test("the host's copy of an archive is tried first, has the manifest of its encrypted file, and expires with it", async () => {
  const { project, master } = encryptedSet();
  copyFileSync(master.path, master.archive);
  assert.deepEqual((await archivesOfHost(project.context, "m0")).slice(-2), [master.archive, `${master.archive}.age`]);
  const { sha256, stored, encrypted } = (await readManifest(master.archive)) as Record<string, unknown>;
  assert.deepEqual([sha256, stored, encrypted], [master.sha256, undefined, undefined]);

  const host = (name: string) => ({ ...localRunner, name }) as RemoteHost;
  const run = { current: project.store(setOfDay(2)), log: () => undefined, warn: (text: string) => assert.fail(text) };
  await pruneBackups({
    ...project.context,
    ...run,
    host,
    directory: project.folder,
    keep: 1,
    drill: false,
    now: Date.now(),
  });
  assert.deepEqual([master.archive, `${master.archive}.age`].filter(existsSync), []);
});
