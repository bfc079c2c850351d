/**
 * Creates archives through a temporary local sshd: unusual files, full disks, lost connections, malicious hosts and
 * encryption. tests/lab/backups.ts tests the contents of a real master's backup.
 */
import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { createHash, randomBytes } from "node:crypto";
import {
  appendFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  readdirSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { after, before, describe, test } from "node:test";
import { generateX25519Identity, identityToRecipient } from "age-encryption";
import { type ArchiveOptions, backUp, takeArchive } from "../../providers/backup/apply-archive.ts";
import { keyFilesIn } from "../../providers/backup/last-keys.ts";
import { archiveState, manifestPath } from "../../providers/backup/store/local-archive.ts";
import { openTar } from "../../providers/backup/store/open-archive.ts";
import { readEntries } from "../../providers/backup/store/tar-entries.ts";
import { configuredContentOf } from "../../providers/cluster/archive/configured-content.ts";
import { memoryDirectory } from "../../providers/cluster/archive/shell.ts";
import type { StepContext } from "../../providers/engine/lifecycle/session.ts";
import type { ArchiveEntry } from "../../providers/formats/archive-entries.ts";
import { machineOf } from "../../providers/formats/machines.ts";
import { Refusal } from "../../providers/formats/text/refusal.ts";
import { RemoteError } from "../../providers/remote/host/errors.ts";
import type { RemoteHost } from "../../providers/remote/host/host.ts";
import { loadEncryptionKeys } from "../../providers/remote/machine/encryption.ts";
import { ConnectionPool } from "../../providers/remote/ssh/connections.ts";
import {
  archivedFileId,
  findArchivedFiles,
} from "../../providers/resources/retirement-report/apply-destroy-credentials.ts";
import { type Sshd, startSshd } from "../remote/sshd.ts";
import { waitUntil } from "../remote/until.ts";

const name = "master-1.example.com";
const root = mkdtempSync(join(tmpdir(), "archive-"));
const [there, here] = [join(root, "there"), join(root, "here")];
/** `tree` has unusual names, types, modes and owners. `hole` has a sparse file with almost no data. */
const [tree, hole] = [join(root, "tree"), join(root, "hole")];
let sshd: Sshd;
let connections: ConnectionPool;
let host: RemoteHost;
before(async () => {
  sshd = await startSshd();
  connections = new ConnectionPool(sshd.settings());
  host = connections.host({ name, address: "127.0.0.1" });
  mkdirSync(tree);
  mkdirSync(hole);
  execFileSync(
    "sh",
    ["-c", "truncate -s 128M sparse && printf x | dd of=sparse bs=1 seek=50000000 conv=notrunc 2>&1"],
    {
      cwd: hole,
    },
  );
  execFileSync("sh", [
    "-c",
    `cd "$1" && mkdir real 'sp ace' && echo a >'a b
c' && echo b >"$(printf '\\377x')" && echo é >größe && ln -s loop loop && ln -s ../nowhere/else dangling
    echo s >real/s && ln real/s hard && chown 1234:4321 real/s && chmod 4750 real/s && mkdir -m 1711 sticky && ln -s real link
    head -c 20000 /dev/urandom >noise
    mkdir -p "${"d".repeat(120)}/${"e".repeat(120)}" && echo deep >"${"d".repeat(120)}/${"e".repeat(120)}/f"
    mkdir -p etc/etcd/ca && printf '0A\\n' >etc/etcd/ca/serial
    python3 -c 'import os, socket
os.setxattr("real/s", "user.note", b"kept"); socket.socket(socket.AF_UNIX).bind("socket")' && mkfifo pipe`,
    "tree",
    tree,
  ]);
});
after(async () => {
  await connections.close();
  await sshd.stop();
  rmSync(root, { recursive: true, force: true });
});

const order = (run: string, over: Partial<ArchiveOptions> & { said?: string[] } = {}): ArchiveOptions => ({
  directory: there,
  archive: here,
  run,
  date: "20261124",
  log: (text) => over.said?.push(text),
  kind: "master",
  content: { paths: [tree], notedIfMissing: [join(tree, "missing")], packages: false },
  ...over,
});
const namesIn = (folder: string, run: string): string[] =>
  existsSync(folder) ? readdirSync(folder).filter((name) => name.includes(run)) : [];
/** Lists the file names of a run, both on the host and locally. */
const filesOfRun = (run: string) => [...namesIn(join(there, name), run), ...namesIn(join(here, name), run)];
const manifest = (archive: string) =>
  JSON.parse(readFileSync(manifestPath(archive), "utf8")) as Record<string, unknown> & { entries: ArchiveEntry[] };

/** Wraps the host so that its scripts or streams are modified in transit. */
const tamperedHost = (options: { run?: (s: string) => string; stream?: (s: string) => string }): RemoteHost => ({
  name,
  address: host.address,
  run: (s, r) => host.run((options.run ?? String)(s), r),
  ask: (s, r) => host.ask((options.run ?? String)(s), r),
  stream: (s, r) => host.stream((options.stream ?? String)(s), r),
  hold: (s, r) => host.hold(s, r),
});

/** Uses Python to list every path in a folder with its type, mode, owner, link, hash and extended attributes. */
const walk = (folder: string): string =>
  execFileSync(
    "python3",
    [
      "-c",
      `import os, stat, hashlib, sys
top = os.fsencode(sys.argv[1]); rows = []
for base, folders, files in os.walk(top):
    for one in folders + files:
        path = os.path.join(base, one); seen = os.lstat(path)
        if stat.S_ISSOCK(seen.st_mode): continue
        row = [os.path.relpath(path, top), oct(seen.st_mode), seen.st_uid, seen.st_gid, seen.st_nlink > 1 and not stat.S_ISDIR(seen.st_mode)]
        if stat.S_ISLNK(seen.st_mode): row.append(os.readlink(path))
        elif stat.S_ISREG(seen.st_mode):
            hash = hashlib.sha256()
            with open(path, "rb") as file:
                while chunk := file.read(1 << 20): hash.update(chunk)
            row += [seen.st_size, hash.hexdigest(), [(key, os.getxattr(path, key)) for key in os.listxattr(path)]]
        rows.append(repr(row))
print("\\n".join(sorted(rows)))`,
      folder,
    ],
    { encoding: "latin1" },
  );

describe("an archive", () => {
  test("preserves unusual names, owners, modes, links, sparse files and attributes, and only reports sockets", async () => {
    const lines: string[] = [];
    const content = { paths: [tree, hole], notedIfMissing: [join(tree, "missing")], packages: false };
    const record = await takeArchive(host, order("odd", { said: lines, content }));
    assert.ok(record.bytes < 200_000, "a hole takes no room, not even that of packed zeros");
    const out = join(root, "out");
    mkdirSync(out);
    execFileSync("tar", ["-xpzf", record.archive, "-C", out, "--numeric-owner", "--xattrs", "--xattrs-include=*"]);
    for (const path of [tree, hole]) assert.equal(walk(join(out, path)), walk(path));
    rmSync(out, { recursive: true });
    assert.match(lines.join("\n"), /socket: socket ignored/);
    assert.deepEqual(manifest(record.archive)["absent"], [join(tree, "missing")]);
  });

  test("is private and verified on both sides, and its manifest lists every entry with size, mode and hash", async () => {
    const content = { paths: [tree, hole], notedIfMissing: [], packages: true };
    const record = await takeArchive(host, order("listed", { content }));
    const modes = [record.archive, manifestPath(record.archive), record.path].map(
      (path) => statSync(path).mode & 0o777,
    );
    assert.deepEqual(modes, [0o600, 0o600, 0o600]);
    assert.deepEqual(
      [dirname(record.archive), dirname(record.path)].map((path) => statSync(path).mode & 0o777),
      [0o700, 0o700],
    );
    assert.deepEqual(readFileSync(record.path), readFileSync(record.archive));
    assert.equal(await archiveState(record), "there");
    const fields = manifest(record.archive);
    assert.equal(fields["sha256"], record.sha256);
    assert.equal(fields["machineId"], readFileSync("/etc/machine-id", "utf8").trim());
    assert.equal((fields["restore"] as string[]).length, 5);
    assert.equal(fields["files"], record.files);
    const inTree = (path: string) => fields.entries.find((entry) => entry.path === `${tree.slice(1)}/${path}`);
    const sparse = fields.entries.find((entry) => entry.path === join(hole, "sparse").slice(1));
    assert.equal(sparse?.size, 2 ** 27);
    assert.equal(sparse.sha256, execFileSync("sha256sum", [join(hole, "sparse")], { encoding: "utf8" }).slice(0, 64));
    assert.deepEqual([inTree("real/s")?.mode, inTree("real/s")?.uid, inTree("hard")?.type], ["4750", 1234, "link"]);
    assert.equal(inTree("dangling")?.target, "../nowhere/else");
    assert.ok((fields["tools"] as string[]).some((tool) => tool.startsWith("tar: tar (GNU tar)")));
    assert.ok(Number(fields["packages"]) > 50);
    // CA serial numbers are recorded only for files at the real CA paths.
    assert.deepEqual(fields["serials"], {});
  });

  test("is saved only on this machine if the file system gives root's folders away, but not if somebody else made them", async () => {
    const directory = join(root, "nfs");
    const squash = `mkdir() { command mkdir "$@" && chown -R nobody ${directory}; }\n`;
    for (const run of ["first", "second"]) {
      const record = await takeArchive(tamperedHost({ run: (script) => squash + script }), order(run, { directory }));
      assert.match(record.noHostCopy ?? "", /root_squash does\. Set openshift-masters:backup\.directory to a/);
      assert.deepEqual([existsSync(record.archive), readdirSync(directory, { recursive: true })], [true, [name]]);
    }
    await assert.rejects(takeArchive(host, order("third", { directory })), /belongs to another user/);
  });

  test("includes both a link to a folder and the contents of that folder", async () => {
    const options = order("behind", { content: { paths: [join(tree, "link")], notedIfMissing: [], packages: false } });
    const entries = manifest((await takeArchive(host, options)).archive).entries.map((entry) => entry.path);
    assert.ok(entries.includes(`${tree.slice(1)}/link`) && entries.includes(`${tree.slice(1)}/real/s`));
  });

  test("tells retention of the encryption configuration, whatever its name, even if it is a hard link", async () => {
    const text = `kubernetesMasterConfig: { apiServerArguments: { experimental-encryption-provider-config: [${tree}/hard] } }`;
    const content = configuredContentOf({ files: { masterConfig: { text } }, manifests: [] });
    const session = {
      ...order("keys"),
      host: () => host,
      encryption: () => undefined,
      once: (_name: string, work: () => unknown) => work(),
    };
    const change = {
      hosts: {},
      settings: { backup: { directory: there }, inventory: { host: name, address: "127.0.0.1" } },
    };
    const { archive } = await backUp({ session, change, log: () => undefined } as unknown as StepContext, {
      ...{ do: "backup", what: "master", host: name, title: "", skipsUnreadable: true },
      ...{ ...content, mounted: [join(tree, "real/s"), ...content.mounted] },
    });
    assert.deepEqual(
      keyFilesIn(manifest(archive)).flatMap(({ path, role }) => (role === "encryption" ? path : [])),
      [`${tree}/hard`],
    );
  });

  test("includes each file once, even if the backed-up paths overlap", async () => {
    const within = join(tree, "real");
    const paths = [within, tree, join(within, "s"), tree, hole];
    const record = await takeArchive(
      host,
      order("within", { content: { paths, notedIfMissing: [], packages: false } }),
    );
    const names = manifest(record.archive).entries.map(({ path }) => path);
    assert.deepEqual(names.length, new Set(names).size);
    assert.ok([join(within, "s"), join(hole, "sparse")].every((path) => names.includes(path.slice(1))));
  });

  test("is compressed, if it is large, only when that halves its size", async () => {
    const [text, noise] = ["text", "noise"].map((part) => join(root, part)) as [string, string];
    [text, noise].forEach((folder) => mkdirSync(folder));
    writeFileSync(join(text, "file"), "all work and no play\n".repeat(3_500_000));
    writeFileSync(join(noise, "file"), randomBytes(70_000_000));
    const take = (run: string, path: string) =>
      takeArchive(host, order(run, { content: { paths: [path], notedIfMissing: [], packages: false } }));
    const [dense, plain] = [await take("text", text), await take("noise", noise)];
    [text, noise].forEach((folder) => rmSync(folder, { recursive: true }));
    assert.ok(dense.archive.endsWith(".tar.gz") && dense.bytes < 10_000_000);
    assert.ok(plain.archive.endsWith(".tar") && plain.bytes > 70_000_000);
    assert.equal(manifest(plain.archive).entries.length, 3);
    [dense, plain].forEach((record) => [record.archive, record.path].forEach((path) => rmSync(path)));
  });

  test("reports a file that grows or disappears while it is read, and does not fail", async () => {
    const moving = join(root, "moving");
    mkdirSync(moving);
    writeFileSync(join(moving, "log"), randomBytes(3_000_000));
    for (let n = 0; n < 300; n += 1) writeFileSync(join(moving, `file-${n}`), randomBytes(20_000));
    const writer = spawn("sh", [
      "-c",
      // The loop starts no process per byte, because it must be faster than tar.
      `cd ${moving}; while :; do for n in 1 2 3 4 5 6 7 8 9; do printf x >>log; done; set -- file-*; rm -f "$1"; done`,
    ]);
    const lines: string[] = [];
    try {
      const record = await takeArchive(
        host,
        order("moving", { said: lines, content: { paths: [moving], notedIfMissing: [], packages: false } }),
      );
      assert.equal(await archiveState(record), "there");
    } finally {
      writer.kill("SIGKILL");
    }
    assert.match(lines.join("\n"), /file changed as we read it|removed before we read it/);
  });
});

/** Makes the stream stall after two megabytes. */
const stalling = (script: string) => script.replace("| copy", "| { head -c 2000000; sleep 120; cat; } | copy");
/** Resolves once a run has written data both on the host and locally. */
const waitForTransfer = (run: string) =>
  waitUntil(() =>
    [join(there, name), join(here, name)].every((folder) =>
      namesIn(folder, run).some((name) => name.endsWith(".part") && statSync(join(folder, name)).size > 0),
    ),
  );

describe("an archive that cannot be trusted does not get its final name", () => {
  const failures: [string, Parameters<typeof tamperedHost>[0], RegExp][] = [
    [
      "truncated",
      { stream: (s) => s.replace("| copy", "| copy | head -c 5000") },
      /incomplete or damaged|differs from the file on the host/,
    ],
    [
      "empty",
      { stream: (s) => s.replace("| copy", "| copy | head -c 0") },
      /incomplete or damaged|entries .*but the original has/,
    ],
    [
      "endless",
      { stream: (s) => s.replace("| copy", "| cat - /dev/zero | copy") },
      /over 20% more data than the expected/,
    ],
    [
      "altered",
      {
        stream: (s) =>
          s.replace("| copy", "| copy | { head -c 4000; head -c 1 | tr '\\000-\\377' '\\001-\\377\\000'; cat; }"),
      },
      /incomplete or damaged|differs from the file on the host/,
    ],
    ["torn", { stream: (s) => s.replace('code=$(cat "$work/code")', "exit 3") }, /exit code 3/],
    ["gave-up", { stream: (s) => s.replace("echo $? >", "echo 2 >") }, /tar failed with exit status 2/],
    [
      "miscounted",
      { stream: (s) => s.replace("'\\nentries %s", "'\\nentries 9%s") },
      /the downloaded archive has \d+ entries .*but the original has 9\d+ entries/,
    ],
    [
      "mute",
      { stream: (s) => s.replace("printf '\\nentries", "printf '\\nnothing") },
      /field "entries" in the script's output should be a number, but is empty or missing/,
    ],
    [
      "disk-lies",
      { run: (s) => s.replace("chmod 600 --", 'printf x >>"$part"; chmod 600 --') },
      /the local copy .* differs from the file on the host/,
    ],
    ["wrong-host", { run: (s) => s.replaceAll(tree.slice(1), "no/such/tree") }, /none of the paths to back up exists/],
  ];
  for (const [run, how, message] of failures)
    test(`${run}: is refused, and leaves no file on the host or locally`, async () => {
      await assert.rejects(takeArchive(tamperedHost(how), order(run)), (error) => {
        assert.ok(error instanceof RemoteError, String(error));
        assert.match(error.message, message);
        return true;
      });
      assert.deepEqual(filesOfRun(run), []);
    });

  test("control characters in a host's output are not shown", async () => {
    const shouting = tamperedHost({
      stream: (s) => s.replace("head -n 40", "printf 'note \\033[2Jgone\\n' >&2; head -n 40"),
    });
    const lines: string[] = [];
    await takeArchive(shouting, order("shouting", { said: lines }));
    assert.match(lines.join("\n"), /\\x1b\[2Jgone/);
  });

  test("a connection lost during the transfer leaves no finished file, and the next run completes and cleans up", async () => {
    const big = join(root, "big");
    mkdirSync(big);
    writeFileSync(join(big, "file"), randomBytes(6_000_000));
    const slow = tamperedHost({ stream: stalling });
    const oc = (run: string) => order(run, { content: { paths: [big], notedIfMissing: [], packages: false } });
    const taking = takeArchive(slow, oc("broken"));
    await Promise.all([
      assert.rejects(taking, /connection was lost/),
      waitForTransfer("broken").then(() => sshd.cutConnections()),
    ]);
    assert.deepEqual(namesIn(join(here, name), "broken"), []);
    const record = await takeArchive(host, oc("mended"));
    assert.equal(await archiveState(record), "there");
    assert.deepEqual(filesOfRun("broken"), []);
    rmSync(big, { recursive: true });
  });
});

describe("a run killed with SIGKILL during the transfer", () => {
  test("leaves no partial file under a final name, and the next run completes and cleans up", async () => {
    const big = join(root, "killed");
    mkdirSync(big);
    writeFileSync(join(big, "file"), randomBytes(6_000_000));
    const over = { content: { paths: [big], notedIfMissing: [], packages: false } };
    // The backup runs in a separate process, like the provider, and is killed during the transfer.
    const script = `import { ConnectionPool } from ${JSON.stringify(join(import.meta.dirname, "../../providers/remote/ssh/connections.ts"))};
      import { takeArchive } from ${JSON.stringify(join(import.meta.dirname, "../../providers/backup/apply-archive.ts"))};
      const real = new ConnectionPool(${JSON.stringify(sshd.settings())}).host({ name: "${name}", address: "127.0.0.1" });
      const slow = { name: real.name, address: real.address, run: (s, r) => real.run(s, r), ask: (s, r) => real.ask(s, r), hold: (s, r) => real.hold(s, r),
        stream: (s, r) => real.stream((${String(stalling)})(s), r) };
      await takeArchive(slow, { ...${JSON.stringify(order("killed", over))}, log: () => {} });`;
    const child = spawn(process.execPath, ["--input-type=module", "-e", script], {
      stdio: ["ignore", "ignore", "inherit"],
    });
    const ended = new Promise((resolve) => child.once("close", resolve));
    await waitForTransfer("killed");
    child.kill("SIGKILL");
    await ended;
    const isPart = (part: string) => /\.(part|work)$/.test(part);
    const left = filesOfRun("killed");
    assert.ok(left.length >= 2, `killed too early or too late: ${left.join(", ")}`);
    assert.deepEqual(
      left.filter((name) => !isPart(name)),
      [],
    );
    const record = await takeArchive(host, order("after-kill", over));
    assert.equal(await archiveState(record), "there");
    assert.deepEqual(filesOfRun("killed"), []);
    rmSync(big, { recursive: true });
  });
});

describe("unfinished files in the same folder", () => {
  test("are kept if they belong to this run, and deleted if they belong to another run", async () => {
    const unfinished = (run: string): string[] => {
      const stem = `etcd-snapshot-${name}-20261124-${run}`;
      return [
        ...[`${stem}.db.part`, `${stem}.work`].map((file) => join(there, name, file)),
        ...[`${stem}.db.part`, `${stem}.db.age.part`, `${stem}.db.json.part`].map((file) => join(here, name, file)),
      ];
    };
    const [own, others] = [unfinished("twin"), ["twin-2", "a-twin", "other"].flatMap(unfinished)];
    for (const path of [...own, ...others]) {
      mkdirSync(dirname(path), { recursive: true, mode: 0o700 });
      if (path.endsWith(".work")) mkdirSync(path);
      else writeFileSync(path, "half");
    }
    assert.equal(await archiveState(await takeArchive(host, order("twin"))), "there");
    assert.deepEqual([...own, ...others].filter(existsSync), own);
    for (const path of own) rmSync(path, { recursive: true });
  });

  test("are kept if another cluster's run may be writing them", async () => {
    const [id, otherId] = ["a".repeat(16), "b".repeat(16)];
    const parts = [id, otherId].map((owner) => join(here, name, `${name}-20261124-earlier.tar.gz.${owner}.part`));
    for (const path of parts) writeFileSync(path, "half");
    const { archive } = await takeArchive(host, { ...order("owned"), owner: { id } });
    assert.deepEqual(parts.map(existsSync), [false, true]);
    assert.match(readFileSync(`${archive}.json`, "utf8"), new RegExp(`"owner": \\{"id":"${id}"`));
    rmSync(parts[1] ?? "");
  });

  test("do not block a retry of the same archive", async () => {
    const stem = `${name}-20261124-again`;
    mkdirSync(join(there, name, `${stem}.work`), { recursive: true, mode: 0o700 });
    mkdirSync(join(here, name), { recursive: true, mode: 0o700 });
    for (const folder of [there, here]) writeFileSync(join(folder, name, `${stem}.tar.gz.part`), "half");
    assert.equal(await archiveState(await takeArchive(host, order("again"))), "there");
    assert.deepEqual(
      filesOfRun("again").filter((file) => /\.(part|work)$/.test(file)),
      [],
    );
  });
});

describe("full disks", () => {
  const skip = process.getuid?.() === 0 ? false : "a small file system needs root";
  const small = (folder: string, mib: number) => {
    mkdirSync(folder, { recursive: true });
    execFileSync("mount", ["-t", "tmpfs", "-o", `size=${mib}m,mode=700`, "none", folder]);
  };
  const unmount = (folder: string) => execFileSync("umount", ["-l", folder]);
  const noise = join(root, "noise-there");
  before(() => {
    mkdirSync(noise);
    writeFileSync(join(noise, "file"), randomBytes(6_000_000));
  });
  const oc = (run: string, over: Partial<ArchiveOptions>) =>
    order(run, { content: { paths: [noise], notedIfMissing: [], packages: false }, ...over });

  const sicknesses: [run: string, mountOptions: string, reason: RegExp][] = [
    ["small", "size=9m", /KiB is free, but the backup needs \d+ KiB \(twice its size\)/],
    ["fills-up", "size=2m", /could not write .*\.part\. Check whether the disk is full/],
    ["read-only", "ro", /could not create the backup folder/],
    ["no-inodes", "nr_inodes=2", /could not write to/],
  ];
  for (const [run, mountOptions, reason] of sicknesses)
    test(`${run}: a host that cannot store its copy sends the only copy to this machine`, { skip }, async (t) => {
      const directory = join(root, run);
      mkdirSync(directory);
      execFileSync("mount", ["-t", "tmpfs", "-o", mountOptions, "none", directory]);
      t.after(() => unmount(directory));
      const hurried = tamperedHost({
        run: (s) => s.replace(/^left\(\) .*/m, "space() { echo 999999999 999999999; }; $&"),
      });
      const record = await takeArchive(run === "fills-up" ? hurried : host, oc(run, { directory }));
      assert.match(record.noHostCopy ?? "", reason);
      assert.deepEqual([record.path, manifest(record.archive)["path"], await archiveState(record)], ["", "", "there"]);
      assert.deepEqual(
        [directory, memoryDirectory].flatMap((folder) => namesIn(join(folder, name), run)),
        [],
      );
    });

  test(
    "a copy stays only if 15% of its file system stays free, also if the disk fills meanwhile",
    { skip },
    async (t) => {
      const directory = join(root, "reserve");
      small(directory, 100);
      t.after(() => unmount(directory));
      const fill = (mib: number) => `fallocate -l ${mib}M ${directory}/other`;
      const filledLate = tamperedHost({ stream: (s) => `${fill(80)}; ${s}` });
      execFileSync("sh", ["-c", fill(79)]);
      const kept = await takeArchive(host, oc("kept", { directory }));
      assert.deepEqual(readFileSync(kept.path), readFileSync(kept.archive));
      rmSync(kept.path);
      const late = await takeArchive(filledLate, oc("late", { directory }));
      const neverWritten = tamperedHost({ stream: (s) => (assert.match(s, /mkfifo/), s) });
      const low = await takeArchive(neverWritten, oc("low", { directory }));
      writeFileSync(join(directory, name, `etcd-snapshot-${name}-20261123-killed.db.part`), "");
      const planned = await takeArchive(
        neverWritten,
        oc("planned", { directory, noHostCopy: low.noHostCopy, isFolderUsable: true }),
      );
      for (const record of [late, low, planned]) {
        assert.equal(record.noHostCopy, `${directory}/${name} would have less than 15% of its file system free`);
        assert.deepEqual(
          [record.path, manifest(record.archive)["path"], await archiveState(record)],
          ["", "", "there"],
        );
      }
      assert.deepEqual(readdirSync(join(directory, name)), []);
    },
  );

  test("an only copy is discarded if the host hashed other bytes", { skip }, async () => {
    const altered = tamperedHost({ stream: (s) => s.replace("exec 5>&-", "echo >&5; exec 5>&-") });
    await assert.rejects(takeArchive(altered, order("single", { noHostCopy: "full" })), /does not have the SHA-256/);
    assert.deepEqual(filesOfRun("single"), []);
  });

  test(
    "a full local disk is refused before copying starts, and the copy stops before it uses the reserve",
    { skip },
    async () => {
      const archive = join(root, "small-here");
      small(archive, 30);
      try {
        await assert.rejects(takeArchive(host, oc("full-here", { archive })), (error) => {
          assert.ok(error instanceof Refusal, String(error));
          assert.match(error.message, /needs twice its size plus a reserve of 67 MB\. Only .* is free/);
          return true;
        });
        unmount(archive);
        small(archive, 150);
        appendFileSync(join(noise, "file"), randomBytes(32_000_000));
        // There is enough space at first, and then another process uses it up.
        const meanwhile = tamperedHost({
          stream: (s) => {
            execFileSync("fallocate", ["-l", "70M", join(archive, "other")]);
            return s;
          },
        });
        await assert.rejects(
          takeArchive(meanwhile, oc("fills-here", { archive })),
          /less than 67 MB of disk space is left in .* on the local machine/,
        );
        assert.deepEqual(readdirSync(join(archive, name)), []);
        assert.deepEqual(filesOfRun("fills-here"), []);
      } finally {
        unmount(archive);
        rmSync(noise, { recursive: true });
      }
    },
  );
});

describe("the volumes of pods", () => {
  const skip = process.getuid?.() === 0 ? false : "mounting needs root";

  test("are neither counted nor saved; a configuration folder that is a mount point is saved", { skip }, async (t) => {
    const data = join(root, "origin");
    const [volume, config] = [join(data, "openshift.local.volumes/pods/a/volumes/nfs"), join(data, ".docker")];
    for (const folder of [volume, config]) {
      mkdirSync(folder, { recursive: true });
      execFileSync("mount", ["-t", "tmpfs", "none", folder]);
      t.after(() => execFileSync("umount", ["-l", folder]));
    }
    writeFileSync(join(volume, "layer"), randomBytes(3_000_000));
    writeFileSync(join(volume, "../emptyDir"), "cache");
    execFileSync("mkfifo", [join(volume, "pipe")]);
    writeFileSync(join(config, "config.json"), "{}");
    // /var/lib/origin is often a link to a larger disk.
    symlinkSync(data, join(root, "origin-link"));
    const messages: string[] = [];
    const content = { paths: [join(root, "origin-link")], notedIfMissing: [], packages: false };
    const { archive } = await takeArchive(host, order("volumes", { content, said: messages }));
    assert.deepEqual(
      manifest(archive).entries.map(({ path }) => path.replace(root.slice(1), "")),
      ["absent.txt", "/origin-link", "/origin", "/origin/.docker", "/origin/.docker/config.json"],
    );
    assert.match(messages.join("\n"), /downloading 4 files and folders \(at most 0\.1 MB\)/);
  });
});

describe("encrypted copies", () => {
  const keys = async () => {
    const identity = await generateX25519Identity();
    const [secret, open] = [join(root, "backup.key"), join(root, "backup.pub")];
    writeFileSync(secret, `# created: today\n${identity}\n`);
    writeFileSync(open, `${await identityToRecipient(identity)}\n`);
    return { secret, open };
  };

  test("the local copy is an age file that needs the key, and decrypts to the same bytes as the host's copy", async () => {
    const { secret, open } = await keys();
    const record = await takeArchive(host, order("sealed", { encryption: await loadEncryptionKeys(open) }));
    assert.match(record.archive, /\.tar\.gz\.age$/);
    assert.match(readFileSync(record.archive, "latin1"), /^age-encryption\.org\/v1\n/);
    assert.equal(await archiveState(record), "there");
    assert.deepEqual(namesIn(join(here, name), "sealed").length, 2, "the file and its manifest, nothing plain");
    let entries = 0;
    await readEntries(await openTar(record.archive, { identityFile: secret }), { each: () => (entries += 1) });
    assert.equal(entries, manifest(record.archive).entries.length);
    const bytes = await openTar(record.archive, { identityFile: secret }).then((stream) => stream.toArray());
    assert.ok(bytes.length > 0);
    await assert.rejects(
      openTar(record.archive),
      /is encrypted, but no private key is configured\. Set `backup\.identity`/,
    );
    const other = await keys();
    await assert.rejects(openTar(record.archive, { identityFile: other.secret }), /Could not decrypt/);
    appendFileSync(record.archive, "x");
    assert.equal(await archiveState(record), "altered");
  });

  test("the files in an intact archive can be listed without the key", async () => {
    const { open } = await keys();
    const machine = readFileSync("/etc/machine-id", "utf8").trim();
    const hashes = Object.entries({ hard: "s\n", "real/s": "s\n", größe: "s\n", noise: "never there" }).map(
      ([path, text]) => archivedFileId(join(tree, path), createHash("sha256").update(text).digest("hex")),
    );
    for (const encryption of [undefined, await loadEncryptionKeys(open)]) {
      const archive = join(root, `own-${encryption === undefined ? "plain" : "sealed"}`);
      const record = await takeArchive(host, order(`own-${encryption === undefined ? 1 : 2}`, { archive, encryption }));
      const saved = () =>
        findArchivedFiles(dirname(record.archive), { name, machine: machineOf(machine) }, new Set(hashes));
      assert.deepEqual([...((await saved()) ?? [])].toSorted(), hashes.slice(0, 2).toSorted());
      appendFileSync(record.archive, "x");
      assert.equal(await saved(), undefined);
    }
  });

  test("a key file that is invalid, secret, missing or has several keys gives a clear error", async () => {
    const { secret, open } = await keys();
    await assert.rejects(
      loadEncryptionKeys(join(root, "nowhere")),
      /Could not read .*`backup\.encrypt`\. Reading .*nowhere failed/,
    );
    await assert.rejects(loadEncryptionKeys(secret), /contains a secret key\. .* must contain only the public key/);
    writeFileSync(open, "ssh-ed25519 AAAA\n");
    await assert.rejects(loadEncryptionKeys(open), /must contain exactly one age public key/);
    writeFileSync(open, `age1qqqqqqqqqqqqqqqqqqqq\n`);
    await assert.rejects(loadEncryptionKeys(open), /contains an invalid age public key/);
  });
});
