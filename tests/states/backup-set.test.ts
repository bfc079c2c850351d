/** The backup sets that earlier releases took on the lab can still be listed, verified and read. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { X509Certificate, createPrivateKey } from "node:crypto";
import { cpSync, mkdtempSync, readFileSync, rmSync, truncateSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { after, describe, test } from "node:test";
import { listSnapshotSets, verifySnapshotSet } from "../../providers/backup/collect-snapshot-sets.ts";
import { verifyDrillFile } from "../../providers/backup/drill/collect-set.ts";
import { readBackup } from "../../providers/backup/restore/apply.ts";
import { backupSetsOf, isCompleteSet } from "../../providers/backup/sets.ts";
import { findCaArchives, verifiedArchiveKinds } from "../../providers/backup/store/own-backups.ts";
import { archivesOfHost } from "../../providers/backup/store/catalogue.ts";
import { archivesOfMaster, readArchivedFiles } from "../../providers/backup/store/master-archives.ts";
import { checkBackups, storedBackups } from "../../providers/backup/store/stored-sets.ts";
import type { ProbeContext } from "../../providers/engine/lifecycle/probes.ts";
import { checkSettings } from "../../providers/formats/check-settings.ts";
import { changeWithout } from "../support/world.ts";
import { fullyRecorded, recordedBackupOf } from "./recording.ts";

for (const commit of fullyRecorded)
  describe(commit, () => {
    const folder = mkdtempSync(join(tmpdir(), "recorded-backup-"));
    after(() => rmSync(folder, { recursive: true }));
    const unpacked = execFileSync("tar", ["-xvzf", recordedBackupOf(commit), "-C", folder], { encoding: "utf8" });
    const backedUpHosts = [0, 1, 2].map((n) => `master-${n}.example.com`);
    const settings = checkSettings({
      masters: { [backedUpHosts[0] ?? ""]: { address: "192.168.55.8" } },
      inventory: {},
    });
    const context = { archive: folder, settings, once: (_name, work) => work() } as ProbeContext;

    test("all files are listed as one complete set", async () => {
      const files = await storedBackups(folder);
      assert.deepEqual(backupSetsOf(files, Date.now()).map(isCompleteSet), [true]);
      assert.deepEqual(
        files.flatMap(({ archive }) => [archive, `${archive}.json`]).sort(),
        unpacked
          .match(/^.+\/.+$/gm)
          ?.map((path) => join(folder, path))
          .sort(),
      );
    });

    test("the set can be the source of a recovery", async () => {
      const [set = assert.fail("no set")] = (await listSnapshotSets(context, [])).sets;
      assert.deepEqual([set.owner, set.caHashes.length, set.recovery], ["own", 3, undefined]);
      const { nodes, v2 } = await verifySnapshotSet(context, set.name);
      assert.deepEqual(nodes, backedUpHosts);
      assert.ok(v2?.archive.startsWith(folder));
    });

    test("a set whose snapshot has a damaged manifest is listed as unreadable", async (t) => {
      const { archive, set } =
        (await storedBackups(folder)).find(({ kind }) => kind === "etcd-snapshot") ?? assert.fail();
      const manifest = readFileSync(`${archive}.json`);
      t.after(() => writeFileSync(`${archive}.json`, manifest));
      writeFileSync(`${archive}.json`, manifest.subarray(0, 50));
      assert.deepEqual(await listSnapshotSets(context, []), {
        sets: [],
        unreadableSets: [set],
        memberArchives: [],
        offSiteUnknown: undefined,
      });
    });

    test("each file matches its manifest", async () => {
      for (const file of await checkBackups(await storedBackups(folder))) {
        assert.ok(file.verified, file.archive);
        await verifyDrillFile(file);
      }
    });

    test("each master's archive is accepted for a restore, which compares every entry with the manifest", async () => {
      for (const host of backedUpHosts) {
        const [found = assert.fail(host)] = await archivesOfMaster(await archivesOfHost(context, host));
        assert.equal((await readBackup(found.archive, {})).host, host);
      }
    });

    test("both CAs are found in the first master's archives, and their keys match their certificates", async () => {
      const archives = await findCaArchives(context, "master-0.example.com");
      for (const ca of ["/etc/origin/master", "/etc/etcd/ca"]) {
        const { archive } =
          archives.find(({ places }) => places.some(({ path }) => dirname(path) === ca)) ?? assert.fail(ca);
        const { files } = await readArchivedFiles(
          archive,
          [`${ca}/ca.crt`, `${ca}/ca.key`],
          changeWithout(3, []).settings,
        );
        const [certificate = "", key = ""] = files.map(({ bytes }) => bytes.toString());
        assert.ok(new X509Certificate(certificate).checkPrivateKey(createPrivateKey(key)), ca);
      }
    });

    test("an archive counts as a host's verified backup only if it is intact and from that machine", async () => {
      const [host, copy] = ["master-1.example.com", { ...context, archive: join(folder, ".copy") }];
      cpSync(join(folder, host), join(copy.archive, host), { recursive: true });
      const [{ archive, machine } = assert.fail(host)] = await archivesOfMaster(await archivesOfHost(copy, host));
      assert.deepEqual((await verifiedArchiveKinds(copy, host, machine)).sort(), ["etcd-config", "master"]);
      assert.deepEqual(await verifiedArchiveKinds(copy, host, { machineId: "0123" }), []);
      assert.deepEqual(await verifiedArchiveKinds(copy, host, { machineId: "" }), []);
      truncateSync(archive, 100);
      assert.deepEqual(await verifiedArchiveKinds(copy, host, machine), ["etcd-config"]);
    });

    test("a backup folder that cannot be listed is not taken for one without CAs", () =>
      assert.rejects(findCaArchives(context, "x".repeat(300)), /Could not read the backup folder/));
  });
