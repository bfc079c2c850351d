import assert from "node:assert/strict";
import { describe, test } from "node:test";
import {
  type FileOnHost,
  chooseEntries,
  compareFiles,
  formatFileDiff,
  restoreFileNames,
} from "../../../providers/backup/restore/compare.ts";
import { parseFileStats, restoreFileList } from "../../../providers/backup/restore/script.ts";
import { findArchiveProblems } from "../../../providers/backup/restore/validate.ts";
import { restartAdvice } from "../../../providers/cluster/archive/master-files.ts";
import type { ArchiveEntry } from "../../../providers/formats/archive-entries.ts";
import { Refusal } from "../../../providers/formats/text/refusal.ts";

const hash = "a".repeat(64);
const file = (path: string, over: Partial<ArchiveEntry> = {}): ArchiveEntry => ({
  path,
  type: "file",
  mode: "0600",
  uid: 0,
  gid: 0,
  size: 3,
  sha256: hash,
  ...over,
});
const folder = (path: string, mode = "0755"): ArchiveEntry => ({ path, type: "folder", mode, uid: 0, gid: 0, size: 0 });
const link = (path: string, target: string, type: "symlink" | "link" = "symlink"): ArchiveEntry => ({
  ...{ path, type, target },
  ...{ mode: "0777", uid: 0, gid: 0, size: 0 },
});
const backupPaths = ["/etc/origin", "/etc/dnsmasq.conf"];
const good = [file("packages.txt"), folder("etc/origin"), file("etc/origin/a b\n"), file("etc/dnsmasq.conf")];
const problemsOf = (entries: readonly ArchiveEntry[], listed = entries) =>
  findArchiveProblems({ entries, paths: backupPaths, listed });
const matchesRefusal = (pattern: RegExp) => (error: unknown) => {
  assert.ok(error instanceof Refusal, String(error));
  assert.match(error.message, pattern);
  return true;
};

describe("validating an archive", () => {
  test("accepts a good archive with links and with duplicates from nested paths", () => {
    assert.deepEqual(problemsOf([...good, link("etc/origin/l", "/etc/shadow"), folder("etc/origin")]), []);
  });
  test("treats a duplicate that tar wrote as a hard link to itself as the original file", () => {
    const echo: ArchiveEntry = { ...link("etc/origin/x", "etc/origin/x"), type: "link" };
    const entries = [...good, file("etc/origin/x"), echo];
    assert.deepEqual(problemsOf(entries), []);
    const { chosen, leftOut } = chooseEntries(entries, { files: ["/etc/origin/x"], skipLinks: false });
    assert.deepEqual([chosen.filter(({ type }) => type === "file"), leftOut], [[file("etc/origin/x")], []]);
  });
  const table: [string, ArchiveEntry[], RegExp][] = [
    ["absolute", [file("/etc/origin/x")], /^\/etc\/origin\/x: the path is absolute/],
    ["..", [file("etc/origin/../shadow")], /"\."/],
    [".. at the end", [folder("etc/origin/..")], /"\."/],
    [".", [file("./etc/origin/x")], /"\."/],
    ["an empty path component", [file("etc/origin//x")], /empty component/],
    ["device", [{ ...file("etc/origin/x"), type: "other" }], /a device or a pipe/],
    ["outside", [file("etc/shadow")], /outside the paths/],
    ["a path that only shares a prefix with an allowed one", [file("etc/origin-other/x")], /outside the paths/],
    ["a link outside the allowed paths", [link("etc/cron.d", "/tmp")], /outside the paths/],
    [
      "through a link",
      [link("etc/origin/l", "/etc"), file("etc/origin/l/shadow")],
      /its parent, etc\/origin\/l, is not a folder/,
    ],
    [
      "through a link that comes later",
      [file("etc/origin/l/m/x"), link("etc/origin/l", "/")],
      /its parent, etc\/origin\/l,/,
    ],
    ["below a file", [file("etc/origin/f"), file("etc/origin/f/x")], /its parent, etc\/origin\/f,/],
    [
      "two different entries with the same name",
      [file("etc/origin/x"), file("etc/origin/x", { mode: "4755" })],
      /two different versions/,
    ],
    [
      "a link and a file of one name",
      [link("etc/origin/x", "/etc/shadow"), file("etc/origin/x")],
      /two different versions/,
    ],
    ["control characters are not shown", [file("etc/\x1b[2J")], /\\x1b\[2J: it is outside/],
  ];
  for (const [name, entries, pattern] of table)
    test(name, () =>
      assert.ok(
        problemsOf(entries).some((line) => pattern.test(line)),
        problemsOf(entries).join("\n"),
      ),
    );

  test("reports entries that differ between the archive and the manifest, in both directions", () => {
    const other = { ...file("etc/dnsmasq.conf"), sha256: "b".repeat(64) };
    const wrong = findArchiveProblems({ entries: [...good.slice(0, 3), other], paths: backupPaths, listed: good });
    assert.deepEqual(wrong, [
      "etc/dnsmasq.conf: it is in the archive, but the manifest has no matching entry",
      "etc/dnsmasq.conf: it is in the manifest, but the archive has no matching entry",
    ]);
    for (const over of [{ mode: "0644" }, { uid: 1 }, { gid: 1 }, { size: 4 }])
      assert.equal(
        findArchiveProblems({
          entries: [file("etc/origin/x", over)],
          paths: backupPaths,
          listed: [file("etc/origin/x")],
        }).length,
        2,
      );
    assert.equal(findArchiveProblems({ entries: good.slice(1), paths: backupPaths, listed: good }).length, 1);
    assert.deepEqual(findArchiveProblems({ entries: good, paths: backupPaths, listed: undefined }), []);
  });
});

describe("choosing the entries to restore", () => {
  const entries = [
    ...[folder("etc/origin"), folder("etc/origin/master"), file("etc/origin/master/b"), file("etc/origin/master/a")],
    ...[
      file("etc/origin/master-x"),
      link("etc/origin/l", "master"),
      link("etc/origin/h", "etc/origin/master/a", "link"),
    ],
    file("packages.txt"),
  ];
  const names = (files: string[], skipLinks = true) =>
    chooseEntries(entries, { files, skipLinks }).chosen.map(({ path }) => path);

  test("a folder includes its contents and its parent folders, but not a folder with a similar name", () => {
    assert.deepEqual(names(["/etc/origin/master/"]), [
      ...["etc/origin", "etc/origin/master", "etc/origin/master/a", "etc/origin/master/b"],
    ]);
    assert.deepEqual(names(["/etc/origin/master/a"]), ["etc/origin", "etc/origin/master", "etc/origin/master/a"]);
    assert.ok(!names([]).includes("packages.txt"));
    assert.equal(names([]).length, 5);
  });
  test("all links are refused, or skipped and reported on request", () => {
    assert.throws(
      () => names([], false),
      matchesRefusal(
        /origin\/h: it is a hard link to etc\/origin\/master\/a\. Use `--skip-links`[^]*origin\/l: it is a symbolic link to master\./,
      ),
    );
    assert.deepEqual(chooseEntries(entries, { files: [], skipLinks: true }).leftOut, [
      "/etc/origin/h: it is a hard link to etc/origin/master/a",
      "/etc/origin/l: it is a symbolic link to master",
    ]);
    assert.equal(names(["/etc/origin/master"], false).length, 4, "links elsewhere do not matter");
  });
  test("paths that are not in the archive, or are not absolute, are refused", () => {
    assert.throws(
      () => names(["/etc/origin/master", "/etc/nothing"]),
      matchesRefusal(/\/etc\/nothing is not in the archive/),
    );
    for (const name of ["etc/origin", "/etc/../etc/origin", "/etc//origin", "/etc/./origin", "/packages.txt/..", "/"])
      assert.throws(() => names([name]), matchesRefusal(/Use an absolute path/), name);
    assert.throws(
      () => chooseEntries([file("packages.txt")], { files: ["/etc"], skipLinks: true }),
      matchesRefusal(/is not in the archive/),
    );
  });
  test("a file without a hash or with too long a name is refused, and a name that is not UTF-8 is skipped", () => {
    const { sha256, ...unproved } = file("etc/origin/big");
    assert.equal(sha256, hash);
    assert.throws(() => chooseEntries([unproved], { files: [], skipLinks: false }), matchesRefusal(/no hash/));
    assert.throws(
      () => chooseEntries([file(`etc/${"ß".repeat(110)}`)], { files: [], skipLinks: false }),
      matchesRefusal(/too long/),
    );
    const odd = chooseEntries([file("etc/origin/\ufffdx")], { files: [], skipLinks: false });
    assert.deepEqual([odd.chosen.length, odd.leftOut.length], [0, 1]);
  });
});

describe("comparing entries with the host", () => {
  const there = { mode: "600", uid: 0, gid: 0 };
  const table: [ArchiveEntry, FileOnHost, string][] = [
    [file("f"), { is: "absent" }, "new      0600 0:0  /f"],
    [file("f"), { is: "file", ...there, sha256: hash }, "same     0600 0:0  /f"],
    [
      file("f"),
      { is: "file", ...there, mode: "4644", sha256: "b".repeat(64) },
      "differs  0600 0:0  /f  (different on the host: content, mode is now 4644)",
    ],
    [
      file("f"),
      { is: "file", ...there, gid: 7, sha256: hash },
      "differs  0600 0:0  /f  (different on the host: owner is now 0:7)",
    ],
    [folder("d"), { is: "folder", ...there, mode: "755" }, "same     0755 0:0  /d/"],
  ];
  for (const [entry, seen, line] of table)
    test(line, () => assert.deepEqual(compareFiles([entry], [seen]).map(formatFileDiff), [line]));
  test("a path that has a different file type on the host is refused", () => {
    assert.throws(
      () => compareFiles([file("f")], [{ is: "folder", ...there }]),
      matchesRefusal(/a file in the archive, but a folder on the host/),
    );
    assert.throws(
      () => compareFiles([file("f")], [{ is: "other", what: "is a symbolic link" }]),
      matchesRefusal(/On the host, \/f is a symbolic link\./),
    );
  });
});

test("a replaced trust anchor is saved outside the folders that p11-kit loads", () => {
  const { kept } = restoreFileNames("etc/pki/ca-trust/source/anchors/corp.crt", "1");
  assert.equal(kept, "etc/pki/ca-trust/corp.crt.before-restore-1");
});

test("staged and saved files are next to their target, and hidden in folders whose files a daemon loads", () => {
  const run = "20261124-101500-abc123";
  assert.deepEqual(restoreFileNames("etc/etcd/etcd.conf", run), {
    folder: "etc/etcd",
    tempPrefix: "etc/etcd/.etcd.conf.restore-",
    kept: `etc/etcd/etcd.conf.before-restore-${run}`,
  });
  for (const path of [
    "etc/origin/node/pods/etcd.yaml",
    "etc/dnsmasq.d/x",
    "etc/cni/net.d/x",
    "etc/sysconfig/network-scripts/ifcfg-a",
  ])
    assert.match(restoreFileNames(path, run).kept, /\/\.[^/]+\.before-restore-/);
  assert.equal(restoreFileNames("top", run).kept, `top.before-restore-${run}`);
});

test("the services to restart are derived from the paths", () => {
  assert.deepEqual(restartAdvice(["etc/origin/node/pods/etcd.yaml"]).length, 1);
  assert.match(restartAdvice(["etc/origin/node/pods/etcd.yaml"])[0] ?? "", /no action is needed\. The node service/);
  assert.match(restartAdvice(["etc/etcd/ca/serial", "etc/origin/master/x"]).join("\n"), /restart etcd[^]*restart api/);
  assert.deepEqual(restartAdvice(["etc/etcd-other"]), []);
});

test("a host's output is parsed strictly", () => {
  const sum = "c".repeat(64);
  const machine = "0123456789abcdef0123456789abcdef";
  const {
    machine: { machineId },
    seen,
  } = parseFileStats(`machine ${machine}\n1 file 600 0 0 ${sum}\n0 folder 755 1 2\n2 absent\n`, 3);
  assert.equal(machineId, machine);
  assert.deepEqual(seen, [
    { is: "folder", mode: "755", uid: 1, gid: 2 },
    { is: "file", mode: "600", uid: 0, gid: 0, sha256: sum },
    { is: "absent" },
  ]);
  for (const answer of [
    "",
    "0 file 600 0 0",
    "0 file 999 0 0 " + sum,
    "0 folder 755",
    "0 file 600 0 0 xyz",
    "1 absent",
  ])
    assert.throws(() => parseFileStats(answer, 1), Refusal, answer);
});

test("every entry of the list has ten fields, regardless of its name", () => {
  const changes = compareFiles([folder("etc/x"), file("etc/x/a\nb ")], [{ is: "absent" }, { is: "absent" }]);
  const list = restoreFileList({ root: "", folder: "/backup/h", run: "r", changes, compressed: true })
    .toString()
    .split("\0");
  assert.equal(list.length, 21);
  assert.deepEqual(list.slice(10, 13), ["file", "etc/x/a\nb ", "etc/x"]);
});

test("the SDN's state is restored only if it is selected by name", () => {
  const [cni, database] = [file("etc/cni/net.d/80-openshift-network.conf"), file("etc/origin/openvswitch/conf.db")];
  const { chosen, leftOut } = chooseEntries([cni, database, file("etc/origin/a")], { files: [], skipLinks: false });
  assert.deepEqual([chosen.map(({ path }) => path), leftOut.length], [["etc/origin/a"], 2]);
  assert.deepEqual(chooseEntries([cni, database], { files: [`/${cni.path}`], skipLinks: false }).chosen, [cni]);
});

test("a restore leaves out a user's kubeconfig, but not root's", () => {
  const entries = [file("home/ops/.kube/config"), file("root/.kube/config")];
  const { chosen, leftOut } = chooseEntries(entries, { files: [], skipLinks: false });
  assert.deepEqual(chosen, entries.slice(1));
  assert.match(leftOut.join(), /^\/home\/ops\/\.kube\/config: it is in a user's home folder/);
});
