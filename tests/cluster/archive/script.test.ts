import assert from "node:assert/strict";
import { describe, test } from "node:test";
import {
  parseArchiveCounts,
  parsePreparedArchive,
  parseSizeAndHash,
} from "../../../providers/cluster/archive/script.ts";
import { beginBackupShell, listBackupsScript, parseBackupListing } from "../../../providers/cluster/archive/shell.ts";
import { type BackupRun, backupLocation, backupNamePattern } from "../../../providers/formats/backup-names.ts";
import { Refusal } from "../../../providers/formats/text/refusal.ts";
import { FakeShellHost } from "../../support/fake-host.ts";

const run: BackupRun = { directory: "/backup", run: "r-1", date: "20261123" };

for (const device of ["/dev/vda1", "//nas/our backups"])
  test(`a backup needs free space on ${device}`, async (t) => {
    const host = new FakeShellHost(["mkdir", "chmod", "id"]);
    t.after(() => host.remove());
    host.fake("df", `echo Filesystem; echo '${device}  1000  900  100  90% /backup'`);
    const begin = beginBackupShell(backupLocation("master", "m", { ...run, directory: host.at("backup") }));
    const { stdout, stderr } = await host.run(`${begin}\nroom / 50; echo fits; room / 51`);
    assert.equal(stdout, "fits\n");
    assert.match(stderr, /100 KiB is free/);
  });

test("the listing of a backup folder has its disk's space, unless that is unknown", async (t) => {
  const host = new FakeShellHost(["find"]);
  t.after(() => host.remove());
  const list = async (folder: string) => parseBackupListing((await host.run(listBackupsScript(folder))).stdout);
  await host.run(`cd ${host.at("")} && /bin/mkdir b && echo 1234 >'b/disk 1 1'`);
  const sizes = new Map([["disk 1 1", 5]]);
  host.fake("df", "echo Filesystem; echo '//nas/2 3 4  1000  850  100  90% /backup'");
  assert.deepEqual(await list(host.at("b")), { sizes, disk: { freeBytes: 102_400, totalBytes: 1_024_000 } });
  assert.deepEqual(await list(host.at("missing")), { sizes: new Map() });
  host.fake("df", "exit 1");
  assert.deepEqual(await list(host.at("b")), { sizes });
});

describe("backup file names", () => {
  test("contain the host, the date and the run, in a folder for the host", () => {
    assert.deepEqual(backupLocation("master", "master-1.example.com", run), {
      folder: "/backup/master-1.example.com",
      file: "master-1.example.com-20261123-r-1.tar.gz",
      path: "/backup/master-1.example.com/master-1.example.com-20261123-r-1.tar.gz",
      part: "/backup/master-1.example.com/master-1.example.com-20261123-r-1.tar.gz.part",
      work: "/backup/master-1.example.com/master-1.example.com-20261123-r-1.work",
      stamp: "20261123-r-1",
    });
    assert.equal(backupLocation("master", "m", run, "tar").file, "m-20261123-r-1.tar");
    assert.equal(backupLocation("etcd-config", "m", run).file, "etcd-config-m-20261123-r-1.tar.gz");
    assert.equal(
      backupLocation("etcd-snapshot", "m", { ...run, directory: "/b/" }).path,
      "/b/m/etcd-snapshot-m-20261123-r-1.db",
    );
    assert.equal(backupLocation("etcd-v2", "m", run).file, "etcd-v2-m-20261123-r-1.tar.gz");
  });

  const invalidCases: [string, string, Partial<BackupRun>][] = [
    ["a host name that escapes the folder", "../etc/passwd", {}],
    ["a host name that is an option", "-rf", {}],
    ["no host name", "", {}],
    ["a run with a slash", "m", { run: "a/b" }],
    ["a run in capitals", "m", { run: "A" }],
    ["a date with dashes", "m", { date: "2026-11-23" }],
    ["a relative folder", "m", { directory: "backup" }],
    ["the root folder", "m", { directory: "/" }],
    ["a folder with a .. component", "m", { directory: "/backup/../etc" }],
    ["a folder with a newline", "m", { directory: "/a\nb" }],
  ];
  for (const [what, host, part] of invalidCases)
    test(`${what} is refused`, () => assert.throws(() => backupLocation("master", host, { ...run, ...part }), Refusal));
});

describe("recognizing this program's backups by name", () => {
  const isBackupName = (kind: Parameters<typeof backupNamePattern>[0], file: string) =>
    new RegExp(`^(?:${backupNamePattern(kind, "m1.example.com")})$`).test(file);
  const name = "m1.example.com-20261123-213301-0a1b2c";

  test("matches the files that a run creates, separately for each kind", () => {
    assert.ok(isBackupName("master", `${name}.tar.gz`) && isBackupName("master", `${name}.tar`));
    assert.ok(isBackupName("etcd-config", `etcd-config-${name}.tar.gz`));
    assert.ok(isBackupName("etcd-snapshot", `etcd-snapshot-${name}.db`));
    assert.ok(isBackupName("etcd-v2", `etcd-v2-${name}.tar.gz`));
  });

  const others: [string, string][] = [
    ["the vendor's own archive", "m1.example.com-20261123.tar.gz"],
    ["another host's archive", "m11example.com-20261123-213301-0a1b2c.tar.gz"],
    ["the archive of a host whose name has the same suffix", `x${name}.tar.gz`],
    ["an archive of another kind", `etcd-config-${name}.tar.gz`],
    ["an unfinished archive", `${name}.tar.gz.part`],
    ["a manifest", `${name}.tar.gz.json`],
    ["a copy", `${name}.tar.gz~`],
  ];
  for (const [what, file] of others) test(`does not match ${what}`, () => assert.ok(!isBackupName("master", file)));
});

describe("the output of the backup scripts", () => {
  const sha256 = "ab".repeat(32);
  const prepared =
    "announced 51200\ncount 3\nending tar\npackages 7\nmachine 5f0d\ntool tar: tar (GNU tar) 1.26\nabsent /etc/cni\nabsent /etc/etcd/ca\npath etc/origin\n";
  const counted = "tar: noise\n\nentries 3\nfiles 2\nnote tar: etc/\u001b[31m: socket ignored\n";

  test("is parsed, with control characters escaped", () => {
    assert.deepEqual(parsePreparedArchive(prepared), {
      announced: 51200,
      count: 3,
      ending: "tar",
      packages: 7,
      machine: { machineId: "5f0d" },
      tools: ["tar: tar (GNU tar) 1.26"],
      absent: ["/etc/cni", "/etc/etcd/ca"],
      unreadable: [],
      paths: ["/etc/origin"],
    });
    assert.deepEqual(parseArchiveCounts(counted), {
      entries: 3,
      files: 2,
      notes: ["tar: etc/\\x1b[31m: socket ignored"],
    });
    assert.deepEqual(parseSizeAndHash(`bytes 512\nsha256 ${sha256}\n`), { bytes: 512, sha256 });
  });

  for (const word of ["announced", "count", "packages"])
    test(`is refused before archiving if it lacks ${word}`, () => {
      assert.throws(() => parsePreparedArchive(prepared.replace(`${word} `, `${word}: `)), Refusal);
    });
  for (const word of ["entries", "files"])
    test(`is refused after archiving if it lacks ${word}`, () => {
      assert.throws(() => parseArchiveCounts(counted.replace(`${word} `, `${word}: `)), Refusal);
    });
  for (const word of ["bytes", "sha256"])
    test(`is refused before the download if it lacks ${word}`, () => {
      assert.throws(() => parseSizeAndHash(`bytes 512\nsha256 ${sha256}\n`.replace(`${word} `, `${word}: `)), Refusal);
    });
  test("falls back to tar.gz if it has an unknown file extension", () => {
    assert.equal(parsePreparedArchive(prepared.replace("ending tar", "ending ../../x")).ending, "tar.gz");
  });
});
