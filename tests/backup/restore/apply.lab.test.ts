/** Restores files through a temporary sshd into a folder that acts as `/`, so the real /etc is never touched. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { createHash, randomBytes } from "node:crypto";
import {
  appendFileSync,
  createWriteStream,
  existsSync,
  lstatSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  readdirSync,
  realpathSync,
  rmSync,
  statSync,
  symlinkSync,
  truncateSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { pipeline } from "node:stream/promises";
import { after, before, beforeEach, describe, test } from "node:test";
import { createGzip } from "node:zlib";
import tar from "tar-stream";
import { probeFiles, restoreFiles, readBackup } from "../../../providers/backup/restore/apply.ts";
import { chooseEntries, compareFiles, restoreFileNames } from "../../../providers/backup/restore/compare.ts";
import { hashFile, manifestPath } from "../../../providers/backup/store/local-archive.ts";
import { openTar } from "../../../providers/backup/store/open-archive.ts";
import { readEntries } from "../../../providers/backup/store/tar-entries.ts";
import type { ArchiveEntry } from "../../../providers/formats/archive-entries.ts";
import { Refusal } from "../../../providers/formats/text/refusal.ts";
import { RemoteError } from "../../../providers/remote/host/errors.ts";
import type { RemoteHost } from "../../../providers/remote/host/host.ts";
import { ConnectionPool } from "../../../providers/remote/ssh/connections.ts";
import { type Sshd, startSshd } from "../../remote/sshd.ts";
import { waitUntil } from "../../remote/until.ts";
import { machineTool } from "../../support/machine-tool.ts";

const top = realpathSync(mkdtempSync(join(tmpdir(), "restore-")));
const machineId = "0123456789abcdef0123456789abcdef";
const name = "master-1.example.com";
let sshd: Sshd;
let connections: ConnectionPool;
let host: RemoteHost;
/** The folder that acts as `/` on the host, and the host's backup folder. */
let root: string;
let folder: string;
let run: string;
let runs = 0;
before(async () => {
  sshd = await startSshd();
  connections = new ConnectionPool(sshd.settings());
  host = connections.host({ name, address: "127.0.0.1" });
});
after(async () => {
  await connections.close();
  await sshd.stop();
  rmSync(top, { recursive: true, force: true });
});
beforeEach(() => {
  run = `20261124-101500-${(runs += 1).toString(16).padStart(6, "0")}`;
  root = join(top, `it's a $root ${run}`);
  folder = join(top, `backup ${run}`);
  mkdirSync(join(root, "etc/origin/node"), { recursive: true });
  writeFileSync(join(root, "etc/machine-id"), `${machineId}\n`);
});

/** Packs a tree and writes its manifest, as a backup does. `paths` are relative to the tree. */
async function packed(tree: string, paths = ["etc/origin"]): Promise<string> {
  const archive = join(top, `${run}.tar.gz`);
  const attributes = ["--xattrs", "--numeric-owner", "--sparse"];
  execFileSync("tar", [...attributes, "-czf", archive, "-C", tree, ...paths]);
  await describeIt(archive, paths);
  return archive;
}

async function describeIt(archive: string, paths = ["etc/origin"]): Promise<void> {
  const entries: ArchiveEntry[] = [];
  await readEntries(await openTar(archive), { each: (entry) => entries.push(entry) });
  const content = { host: name, machineId, takenAt: "2026-11-24T00:00:00Z", sha256: await hashFile(archive), entries };
  writeFileSync(manifestPath(archive), JSON.stringify({ ...content, paths: paths.map((path) => `/${path}`) }));
}

/** Creates a tree like a master's, with file names that break badly quoted scripts. */
function tree(): string {
  const at = join(top, `tree ${run}`);
  mkdirSync(join(at, "etc/origin/node/pods"), { recursive: true });
  execFileSync("sh", [
    "-c",
    `cd "$1/etc/origin" && echo config >master-config.yaml && chmod 640 master-config.yaml && echo pod >node/pods/etcd.yaml
    mkdir 'a b' && echo 1 >'a b/c
d' && echo 2 >'a b/-rf' && echo 3 >'a b/\\n*?[x]' && echo 4 >"a b/it's \\"q\\" \\$HOME" && echo 5 >größe && : >empty
    mkdir -m 1711 sticky && echo s >sticky/s && chown 1234:4321 sticky/s && chmod 4750 sticky/s
    python3 -c 'import os; os.setxattr("sticky/s", "user.note", b"kept")'
    truncate -s 3M sticky/sparse && printf x | dd of=sticky/sparse bs=1 seek=2000000 conv=notrunc 2>/dev/null`,
    "tree",
    at,
  ]);
  return at;
}

const walk = (at: string): string =>
  execFileSync(
    "sh",
    [
      "-c",
      `cd "$1"; find . -printf '%p|%y|%m|%U:%G|%l\\0' | sort -z; find . -type f -print0 | sort -z | xargs -0r ${machineTool("sha256sum")} -z`,
      "walk",
      at,
    ],
    { encoding: "latin1", env: { ...process.env, LC_ALL: "C" } },
  );
/** Lists the tree without the old files that the restore saved. */
const walkWithoutKept = (at: string) =>
  walk(at)
    .split("\0")
    .filter((line) => !line.includes(".before-restore-"))
    .join("\n");

async function prepared(archive: string, files: readonly string[] = [], skipLinks = false) {
  const backup = await readBackup(archive, {});
  const { chosen } = chooseEntries(backup.entries, { files, skipLinks });
  const { seen } = await probeFiles(host, chosen, root);
  return { backup, decryption: {}, differences: compareFiles(chosen, seen), folder, run, root };
}
const restored = async (archive: string, files?: readonly string[], by = host) =>
  restoreFiles(by, await prepared(archive, files));
/** Wraps the host so that its scripts are modified in transit. */
const tamperedHost = (change: (script: string) => string): RemoteHost => ({
  name,
  address: host.address,
  run: (s, r) => host.run(change(s), r),
  ask: (s, r) => host.ask(change(s), r),
  stream: (s, r) => host.stream(s, r),
  hold: (s, r) => host.hold(s, r),
});
const matchesError = (kind: new (...words: never[]) => Error, pattern: RegExp) => (error: unknown) => {
  assert.ok(error instanceof kind, String(error));
  assert.match(error.message, pattern);
  return true;
};
const leftoverFiles = () => (existsSync(folder) ? readdirSync(folder).filter((name) => name !== ".restore.lock") : []);

describe("a good archive", () => {
  test("restores everything, including unusual names, modes, owners, attributes and sparse files", async () => {
    const source = tree();
    const archive = await packed(source);
    rmSync(join(root, "etc/origin"), { recursive: true });
    await restored(archive);
    assert.equal(walk(join(root, "etc/origin")), walk(join(source, "etc/origin")));
    const at = join(root, "etc/origin/sticky/s");
    assert.equal(
      execFileSync(
        "python3",
        ["-c", `import os, sys; sys.stdout.write(os.getxattr(sys.argv[1], "user.note").decode())`, at],
        { encoding: "utf8" },
      ),
      "kept",
    );
    assert.ok(statSync(join(root, "etc/origin/sticky/sparse")).blocks * 512 < 1_000_000, "holes stay holes");
    assert.deepEqual(leftoverFiles(), []);
    assert.equal(statSync(folder).mode & 0o777, 0o700);
  });

  test("saves a replaced file next to the new one with mode 0600, and does not touch identical or unrelated files", async () => {
    const source = tree();
    const archive = await packed(source);
    execFileSync("cp", ["-a", join(source, "etc"), root]);
    const config = join(root, "etc/origin/master-config.yaml");
    writeFileSync(config, "spoilt\n");
    writeFileSync(join(root, "etc/origin/newer"), "stays");
    writeFileSync(join(root, "etc/origin/node/pods/etcd.yaml"), "spoilt\n");
    execFileSync("chmod", ["700", join(root, "etc/origin/sticky")]);
    const untouched = statSync(join(root, "etc/origin/größe")).ino;
    await restored(archive);
    assert.equal(readFileSync(config, "utf8"), "config\n");
    const kept = `${config}.before-restore-${run}`;
    assert.equal(readFileSync(kept, "utf8"), "spoilt\n");
    assert.equal(statSync(kept).mode & 0o777, 0o600);
    const pods = readdirSync(join(root, "etc/origin/node/pods")).sort();
    assert.deepEqual(pods, [`.etcd.yaml.before-restore-${run}`, "etcd.yaml"], "the kubelet sees one manifest");
    assert.equal(statSync(join(root, "etc/origin/größe")).ino, untouched);
    assert.equal(statSync(join(root, "etc/origin/sticky")).mode & 0o7777, 0o1711);
    assert.equal(readFileSync(join(root, "etc/origin/newer"), "utf8"), "stays");
    assert.equal(readdirSync(join(root, "etc/origin")).filter((name) => name.includes("restore-")).length, 1);
  });

  test("restores only the chosen files and their parent folders", async () => {
    const archive = await packed(tree());
    rmSync(join(root, "etc/origin"), { recursive: true });
    await restored(archive, ["/etc/origin/a b"]);
    assert.deepEqual(readdirSync(join(root, "etc/origin")), ["a b"]);
    assert.equal(readdirSync(join(root, "etc/origin/a b")).length, 4);
    await restored(archive, ["/etc/origin/a b"]);
  });

  test("handles more long names than fit in one xargs command line", async () => {
    const source = join(top, `many ${run}`);
    const deep = ["etc/origin", ...["d", "e", "f", "g", "h"].map((name) => name.repeat(240))].join("/");
    mkdirSync(join(source, deep), { recursive: true });
    for (let n = 0; n < 100; n++) writeFileSync(join(source, deep, `${"i".repeat(190)}${n}`), String(n));
    const archive = await packed(source);
    await restored(archive);
    assert.equal(walk(join(root, deep)), walk(join(source, deep)));
  });

  test("skips links on request", async () => {
    const source = tree();
    execFileSync("sh", ["-c", `cd "$1/etc/origin" && ln -s ../../shadow soft && ln größe hard`, "links", source]);
    const archive = await packed(source);
    const order = await prepared(archive, [], true);
    await restoreFiles(host, order);
    assert.ok(existsSync(join(root, "etc/origin/master-config.yaml")));
    assert.ok(
      !existsSync(join(root, "etc/origin/soft")) &&
        lstatSync(join(root, "etc/origin"), { throwIfNoEntry: false })?.isDirectory() === true,
    );
    const names = readdirSync(join(root, "etc/origin"));
    assert.ok(!names.includes("soft"));
    assert.equal(
      names.filter((name) => ["hard", "größe"].includes(name)).length,
      1,
      "one of two names is a file, the other a link",
    );
  });
});

describe("an archive is refused entirely", () => {
  /** Builds an archive entry by entry, which allows entries that tar would not write, plus a matching manifest. */
  async function crafted(...headers: (Parameters<tar.Pack["entry"]>[0] & { content?: string })[]): Promise<string> {
    const archive = join(top, `${run}-crafted.tar.gz`);
    const pack = tar.pack();
    for (const { content = "", ...header } of headers) pack.entry(header, content);
    pack.finalize();
    await pipeline(pack, createGzip(), createWriteStream(archive));
    await describeIt(archive);
    return archive;
  }
  const bad: [string, Parameters<typeof crafted>, RegExp][] = [
    ["an absolute path", [{ name: "/etc/origin/x", content: "x" }], /the path is absolute/],
    ["..", [{ name: "etc/origin/../../etc/shadow", content: "x" }], /the path contains "\.", "\.\."/],
    ["a file outside the allowed paths", [{ name: "etc/cron.d/x", content: "x" }], /outside the paths/],
    [
      "a file through a link",
      [
        { name: "etc/origin/l", type: "symlink", linkname: "/etc" },
        { name: "etc/origin/l/cron.d/x", content: "x" },
      ],
      /its parent, etc\/origin\/l, is not a folder/,
    ],
    [
      "a device",
      [{ name: "etc/origin/null", type: "character-device", devmajor: 1, devminor: 3 }],
      /a device or a pipe/,
    ],
    ["a pipe", [{ name: "etc/origin/pipe", type: "fifo" }], /a device or a pipe/],
  ];
  for (const [what, headers, pattern] of bad)
    test(what, async () => {
      const archive = await crafted(...headers);
      await assert.rejects(readBackup(archive, {}), matchesError(Refusal, pattern));
    });

  test("if the chosen files include symbolic or hard links", async () => {
    const archive = await crafted(
      { name: "etc/origin/soft", type: "symlink", linkname: "/etc/shadow" },
      { name: "etc/origin/hard", type: "link", linkname: "etc/shadow" },
    );
    const { entries } = await readBackup(archive, {});
    assert.throws(
      () => chooseEntries(entries, { files: [], skipLinks: false }),
      matchesError(Refusal, /hard link to etc\/shadow/),
    );
  });

  test("if it is altered, is truncated, has no manifest, or does not match its manifest", async () => {
    const archive = await packed(tree());
    const manifest = readFileSync(manifestPath(archive), "utf8");
    const sha256 = await hashFile(archive);
    const lying = manifest.replace(/"mode":"0640"/, '"mode":"0644"');
    assert.notEqual(lying, manifest);
    writeFileSync(manifestPath(archive), lying);
    await assert.rejects(
      readBackup(archive, {}),
      matchesError(Refusal, /master-config\.yaml: it is in the archive, but the manifest has no matching entry/),
    );
    rmSync(manifestPath(archive));
    await assert.rejects(readBackup(archive, {}), matchesError(Refusal, /Its manifest, .* is missing.*--sha256/));
    assert.ok((await readBackup(archive, { sha256 })).entries.length > 10);
    await assert.rejects(
      readBackup(archive, { sha256: "0".repeat(64) }),
      matchesError(Refusal, /is damaged or was modified/),
    );
    writeFileSync(manifestPath(archive), manifest);
    truncateSync(archive, statSync(archive).size - 10);
    await assert.rejects(readBackup(archive, {}), matchesError(Refusal, /is damaged or was modified/));
  });

  test("if a file's content does not match its hash in the manifest", async () => {
    const archive = await packed(tree());
    const manifest = readFileSync(manifestPath(archive), "utf8");
    const wrong = createHash("sha256").update("other").digest("hex");
    const right = createHash("sha256").update("config\n").digest("hex");
    writeFileSync(manifestPath(archive), manifest.replace(right, wrong));
    await assert.rejects(
      readBackup(archive, {}),
      matchesError(Refusal, /it is in the manifest, but the archive has no matching entry/),
    );
  });
});

describe("unexpected conditions on the host", () => {
  test("refuses a folder or file that is a link on the host", async () => {
    const archive = await packed(tree());
    const elsewhere = join(top, `elsewhere ${run}`);
    mkdirSync(elsewhere);
    symlinkSync(elsewhere, join(root, "etc/origin/sticky"));
    await assert.rejects(prepared(archive), matchesError(Refusal, /On the host, \S+sticky is a symbolic link\./));
    await assert.rejects(
      prepared(archive, ["/etc/origin/sticky/s"]),
      matchesError(Refusal, /On the host, \S+\/s has a parent folder that is a symbolic link\./),
    );
    rmSync(join(root, "etc/origin/sticky"));
    symlinkSync("/etc/passwd", join(root, "etc/origin/empty"));
    await assert.rejects(prepared(archive), matchesError(Refusal, /On the host, \S+empty is a symbolic link\./));
    assert.deepEqual(readdirSync(elsewhere), []);
  });

  test("changes nothing if a link appears after the comparison", async () => {
    const archive = await packed(tree());
    const order = await prepared(archive);
    const elsewhere = join(top, `elsewhere ${run}`);
    mkdirSync(elsewhere);
    symlinkSync(elsewhere, join(root, "etc/origin/sticky"));
    const was = walk(root);
    await assert.rejects(
      restoreFiles(host, order),
      matchesError(
        RemoteError,
        /sticky (changed after it was compared|contains a symbolic link)[^]*No file was changed/,
      ),
    );
    assert.equal(walk(root), was);
    assert.deepEqual(readdirSync(elsewhere), []);
    assert.deepEqual(leftoverFiles(), []);
  });

  test("refuses a file that changed after the comparison", async () => {
    const archive = await packed(tree());
    writeFileSync(join(root, "etc/origin/größe"), "old");
    const order = await prepared(archive);
    appendFileSync(join(root, "etc/origin/größe"), "er");
    const was = walk(root);
    await assert.rejects(
      restoreFiles(host, order),
      matchesError(RemoteError, /changed after it was compared with the archive/),
    );
    assert.equal(walk(root), was);
  });

  test("refuses an archive that was replaced after it was verified", async () => {
    const archive = await packed(tree());
    const order = await prepared(archive);
    const other = tree2();
    execFileSync("tar", ["-czf", archive, "-C", other, "etc/origin"]);
    const was = walk(root);
    await assert.rejects(
      restoreFiles(host, order),
      matchesError(
        RemoteError,
        /does not have the checksum that the backup lists|Could not upload or unpack the archive/,
      ),
    );
    assert.equal(walk(root), was);
    assert.deepEqual(leftoverFiles(), []);
  });
  /** Creates a tree with the same names but different contents. */
  function tree2(): string {
    const at = join(top, `other ${run}`);
    execFileSync("cp", ["-a", join(top, `tree ${run}`), at]);
    writeFileSync(join(at, "etc/origin/master-config.yaml"), "evil\n");
    return at;
  }

  test("refuses a link that tar extracted in place of a file", async () => {
    const archive = await packed(tree());
    const evil = tamperedHost((script) =>
      script.replace(
        /^\[ -z "\$\(find "\$work\/tree"/m,
        'rm "$work/tree/etc/origin/empty"; ln -s /etc/shadow "$work/tree/etc/origin/empty"\n$&',
      ),
    );
    const was = walk(root);
    await assert.rejects(
      restored(archive, [], evil),
      matchesError(RemoteError, /an entry that is neither a regular file nor a folder/),
    );
    assert.equal(walk(root), was);
  });

  test("removes everything it wrote if the disk fills up while files are staged", async () => {
    const archive = await packed(tree());
    writeFileSync(join(root, "etc/origin/größe"), "old");
    const was = walk(root);
    // Staging fails for the last file in the list.
    const full = tamperedHost((script) =>
      script
        .replaceAll(
          'cp -dT --preserve=all -- "$new" "$temp" ||',
          '{ case $at in *sticky/s) false ;; *) cp -dT --preserve=all -- "$new" "$temp" ;; esac; } ||',
        )
        .replaceAll('cp -dpT -- "$new" "$temp" || no', "false || no"),
    );
    await assert.rejects(
      restored(archive, [], full),
      matchesError(RemoteError, /Could not write [^]*No file was changed/),
    );
    assert.equal(walk(root), was);
    assert.deepEqual(leftoverFiles(), []);
  });
});

describe("an interrupted restore", () => {
  /** The points at which the script kills itself and its shells, to simulate a power failure. */
  const places: [string, RegExp][] = [
    ["while the archive arrives", /^names=/m],
    ["before the check", /^\[ -z "\$\(find "\$work\/tree"/m],
    ["prepared, nothing renamed", /^renaming=yes$/m],
    ["all files renamed, success not yet reported", /^ended=yes$/m],
  ];
  for (const [what, where] of places)
    test(`${what}: the next run finishes the restore and cleans up`, async () => {
      const source = tree();
      const archive = await packed(source);
      mkdirSync(join(root, "etc/origin/a b"));
      writeFileSync(join(root, "etc/origin/a b/-rf"), "old");
      const killed = tamperedHost((script) =>
        script.includes("renaming=yes") ? script.replace(where, (line) => `kill -9 $$\n${line}`) : script,
      );
      await assert.rejects(restored(archive, [], killed), RemoteError);
      run = run.replace("101500", "101600");
      await restored(archive);
      assert.equal(walkWithoutKept(join(root, "etc/origin")), walkWithoutKept(join(source, "etc/origin")));
      assert.deepEqual(leftoverFiles(), []);
      const kept = readdirSync(join(root, "etc/origin/a b")).filter((name) => name.startsWith("-rf.before-restore-"));
      assert.ok(kept.some((name) => readFileSync(join(root, "etc/origin/a b", name), "utf8") === "old"));
      assert.deepEqual(execFileSync("find", [root, "-name", ".*.restore-*"], { encoding: "utf8" }), "");
    });

  test("between two renames: the renamed file is kept, and the next run restores the others", async () => {
    const source = tree();
    const archive = await packed(source);
    const once = tamperedHost((script) =>
      script.replaceAll(
        'mv -fT -- "$temp" "$at"',
        () =>
          '{ [ ! -e "$root/killed" ] && case $at in *größe) : >"$root/killed"; kill -9 $PPID $$ ;; esac; mv -fT -- "$temp" "$at"; }',
      ),
    );
    await assert.rejects(restored(archive, [], once), RemoteError);
    assert.ok(existsSync(join(root, "killed")), "it was killed there");
    const inPlace = readdirSync(join(root, "etc/origin"));
    assert.ok(inPlace.includes("empty") && !inPlace.includes("größe"), inPlace.join(" "));
    run = run.replace("101500", "101600");
    await restored(archive);
    rmSync(join(root, "killed"));
    assert.equal(walkWithoutKept(join(root, "etc/origin")), walkWithoutKept(join(source, "etc/origin")));
    assert.deepEqual(leftoverFiles(), []);
    assert.deepEqual(execFileSync("find", [root, "-name", ".*.restore-*"], { encoding: "utf8" }), "");
  });

  test("a lost connection changes nothing and leaves no temporary files", async () => {
    const source = tree();
    // The file is larger than the buffers of the connection and the pipe.
    writeFileSync(join(source, "etc/origin/large"), randomBytes(2 ** 23));
    const archive = await packed(source);
    const was = walk(root);
    const order = await prepared(archive);
    const cut = join(top, "cut");
    const slow = tamperedHost((script) =>
      script.replace(/^head -c/m, `until [ -e '${cut}' ]; do sleep 0.05; done; $&`),
    );
    const going = assert.rejects(restoreFiles(slow, order), RemoteError);
    await waitUntil(() => leftoverFiles().length === 1);
    sshd.cutConnections();
    await going;
    writeFileSync(cut, "");
    await waitUntil(() => leftoverFiles().length === 0);
    assert.equal(walk(root), was);
    assert.deepEqual(leftoverFiles(), []);
  });
});

test("the comparison returns the host's machine id, and changes nothing", async () => {
  const archive = await packed(tree());
  const was = walk(root);
  const backup = await readBackup(archive, {});
  assert.equal(backup.machine?.machineId, machineId);
  const { chosen } = chooseEntries(backup.entries, { files: [], skipLinks: false });
  assert.equal((await probeFiles(host, chosen, root)).machine.machineId, machineId);
  assert.equal(walk(root), was);
  assert.ok(!existsSync(folder));
  assert.equal(restoreFileNames(chosen[0]?.path ?? "", run).folder, dirname(chosen[0]?.path ?? ""));
});

test("an archive that contains pod volumes is restored without them, regardless of their content", async () => {
  const old = join(top, `old ${run}`);
  const volume = join(old, "var/lib/origin/openshift.local.volumes/pods/a/volumes/nfs");
  mkdirSync(volume, { recursive: true });
  mkdirSync(join(old, "var/lib/origin/.docker"));
  writeFileSync(join(old, "var/lib/origin/.docker/config.json"), "{}");
  writeFileSync(join(volume, "layer"), "data");
  symlinkSync("layer", join(volume, "link"));
  execFileSync("mkfifo", [join(volume, "pipe")]);
  mkdirSync(join(root, "var/lib"), { recursive: true });
  const archive = await packed(old, ["var/lib/origin"]);
  assert.equal((await readBackup(archive, {})).volumeEntries, 8);
  await restored(archive);
  assert.deepEqual(readdirSync(join(root, "var/lib/origin"), { recursive: true }), [".docker", ".docker/config.json"]);
});
