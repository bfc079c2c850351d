/** Saves a host whose file systems are read-only, and whose disk (an ext4 image) has real read errors. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, truncateSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { type TestContext, test } from "node:test";
import { parseHostToSave, saveHost, settingsForHost } from "../../commands/backup/host.ts";
import { inSession } from "../../commands/own-session.ts";
import { takeArchive } from "../../providers/backup/apply-archive.ts";
import { readBackup } from "../../providers/backup/restore/apply.ts";
import { findCaArchives, verifiedArchiveKinds } from "../../providers/backup/store/own-backups.ts";
import { archivesOfHost } from "../../providers/backup/store/catalogue.ts";
import { archivesOfMaster } from "../../providers/backup/store/master-archives.ts";
import { masterArchiveContent } from "../../providers/cluster/archive/script.ts";
import { checkSettings } from "../../providers/formats/check-settings.ts";
import { ConnectionPool } from "../../providers/remote/ssh/connections.ts";
import { startSshd } from "../remote/sshd.ts";

const name = "master-0.example.com";
const etcdFiles = { "etcd/etcd.conf": "", "etcd/ca/ca.crt": "crt", "etcd/ca/ca.key": "key", "etcd/ca/serial": "0A\n" };
/** Every access to this pod volume hangs, because it is a FUSE mount that nothing serves. */
const volume = "mounted/openshift.local.volumes/nfs";
const masterFiles = {
  ...etcdFiles,
  "origin/master/master-config.yaml": "",
  "origin/master/ca.crt": "crt",
  "origin/master/ca.key": "key",
  "origin/master/ca.serial.txt": "1F\n",
  "origin/node/pods/disabled/apiserver.yaml": "spec: { volumes: [hostPath: { path: /etc/mounted }] }",
  "mounted/file": "x",
  [`${volume}/file`]: "",
};

/** @param damage debugfs commands for the disk. They can write the 8 MB file `large`. */
async function sickHost(t: TestContext, files: Record<string, string>, damage: readonly string[] = []) {
  const root = mkdtempSync(join(tmpdir(), "sick-host-"));
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(root, "etc", path)), { recursive: true });
    writeFileSync(join(root, "etc", path), text);
  }
  writeFileSync(join(root, "large"), "x".repeat(8e6));
  const inRoot = { cwd: root, stdio: "pipe" } as const;
  execFileSync("mkfs.ext4", ["-b", "4096", "-O", "^has_journal", "-d", "etc", "disk", "16M"], inRoot);
  for (const command of damage) execFileSync("debugfs", ["-w", "-R", command, "disk"], inRoot);
  const mounts = `mount -t tmpfs -o mode=755 none /run; mkdir /run/lock /run/sshd
mount -o loop,ro ${root}/disk ${root}/etc; mount -t overlay -o lowerdir=${root}/etc:/etc none /etc
if [ -d /etc/${volume} ]; then
  exec 7<>/dev/fuse; mount -i -c -t fuse -o fd=7,rootmode=40000,user_id=0,group_id=0 none /etc/${volume}
  tail --pid=$$ -f /dev/null 2>/dev/null &
fi
for folder in /tmp /var/tmp; do mount -o bind,ro $folder $folder; done; mount -o remount,bind,ro /`;
  const sshd = await startSshd([], undefined, mounts);
  t.after(() => sshd.stop().finally(() => rmSync(root, { recursive: true })));
  const archive = join(root, "backups");
  const settings = checkSettings({
    ssh: sshd.settings({ user: "nobody-of-this-name" }),
    masters: { "master-1.example.com": { address: "192.0.2.2" } },
    inventory: { path: join(root, "hosts") },
    backup: { archive, directory: join(root, "there") },
  });
  const login = '{"user":"root","sshAddress":"127.0.0.1"}';
  const save = (address = "127.0.0.1") => {
    const host = parseHostToSave({ host: `${name}=${address}`, login }) ?? assert.fail();
    return inSession(settingsForHost(settings, host), "backup", (session) => saveHost(session, settings, host));
  };
  const folder = { archive, settings };
  const serials = async () => (await findCaArchives(folder, name))[0]?.places.map(({ serial }) => serial);
  return { root, sshd, folder, save, serials };
}

test("saves a half-retired master with both CAs, using the SSH settings of its deleted entry", async (t) => {
  const { folder, save, serials } = await sickHost(t, masterFiles);
  await assert.rejects(save("192.0.2.2"), /leads to master-1\.example\.com/);
  assert.match(await save(), /Saved CAs: \/etc\/etcd\/ca\/serial \(0A\), \S+ca\.serial\.txt \(1F\)/);
  assert.deepEqual(await serials(), ["1F", "0A"]);
  assert.deepEqual((await verifiedArchiveKinds(folder, name)).sort(), ["etcd-config", "master"]);
  assert.ok((await archivesOfMaster(await archivesOfHost(folder, name)))[0]?.listed.includes("/etc/mounted/file"));
});

test("saves only /etc/etcd of a dedicated etcd host", async (t) => {
  const { folder, save, serials } = await sickHost(t, etcdFiles);
  await save();
  assert.deepEqual([await serials(), await verifiedArchiveKinds(folder, name)], [["0A"], ["etcd-config"]]);
});

test("a read error in the middle of a file fails an ordinary backup, but --host saves the rest", async (t) => {
  const { root, sshd, folder, save, serials } = await sickHost(t, masterFiles, ["write large origin/large"]);
  truncateSync(join(root, "disk"), 6e6);
  const connections = new ConnectionPool(sshd.settings());
  t.after(() => connections.close());
  const options = { archive: folder.archive, directory: root, run: "a", date: "20261124", log: () => undefined };
  await assert.rejects(
    takeArchive(connections.host({ name, address: "127.0.0.1" }), {
      ...options,
      kind: "master",
      content: masterArchiveContent,
    }),
    /Input\/output error/,
  );
  await assert.rejects(save(), /is incomplete[^]*Could not read \/etc\/origin\/large\./);
  assert.deepEqual(await serials(), ["1F", "0A"]);
  const [saved = assert.fail()] = await findCaArchives(folder, name);
  assert.match(readFileSync(`${saved.archive}.json`, "utf8"), /"unreadable":\s*\[\s*"\/etc\/origin\/large"/);
  assert.ok((await readBackup(saved.archive, {})).entries.every(({ path }) => path !== "etc/origin/large"));
  assert.deepEqual(await archivesOfMaster(await archivesOfHost(folder, name)), []);
  assert.deepEqual(await verifiedArchiveKinds(folder, name), ["etcd-config"]);
});

test("damaged inodes are listed, and a CA without its key does not count as saved", async (t) => {
  const { save, serials } = await sickHost(t, masterFiles, ["clri etcd/ca/ca.key", "clri origin/node"]);
  await assert.rejects(save(), /Could not read \/etc\/etcd\/ca\/ca\.key, \/etc\/origin\/node\./);
  assert.deepEqual(await serials(), ["1F"]);
});
