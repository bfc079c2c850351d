/** Tests the test restore with real etcd servers on Unix sockets. Snapshots are restored in a temporary folder. */
import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import {
  chmodSync,
  cpSync,
  createReadStream,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  readdirSync,
  readlinkSync,
  rmSync,
  statSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import os, { getPriority, tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { Readable } from "node:stream";
import { type TestContext, after, afterEach, before, describe, test } from "node:test";
import { oldEtcd } from "../../../lab/etcd32.ts";
import { LoopbackEtcd } from "../../../lab/loopback-etcd.ts";
import { untestedNotes } from "../../../providers/backup/snapshot-record.ts";
import {
  type TestRestorePrograms,
  chooseEtcd,
  etcdBinariesScript,
  parseEtcdBinaries,
} from "../../../providers/cluster/etcd/binaries.ts";
import { testRestoreScript, testRestoreFolderPrefix } from "../../../providers/cluster/etcd/test-restore-script.ts";
import { backupLocation } from "../../../providers/formats/backup-names.ts";
import { parseKeyCount, parseSnapshotStatus } from "../../../providers/formats/etcd/etcdctl-output.ts";
import { sh } from "../../../providers/formats/text/quote.ts";
import { RemoteError } from "../../../providers/remote/host/errors.ts";
import type { RemoteHost, ScriptRunner } from "../../../providers/remote/host/host.ts";
import { localRunner } from "../../../providers/remote/machine/local-host.ts";
import { ConnectionPool } from "../../../providers/remote/ssh/connections.ts";
import { type TestRestoreOptions, testRestore } from "../../../providers/resources/etcd-snapshot/apply-test-restore.ts";
import { verifyAndRestore } from "../../../providers/resources/etcd-snapshot/apply-verify.ts";
import { startSshd } from "../../remote/sshd.ts";
import { hasEtcdPrograms, processesWith, startEtcd } from "./etcd.ts";

const skip = hasEtcdPrograms ? false : "there is no etcd here (apt-get install etcd-server etcd-client)";
const root = process.getuid?.() === 0;
const folder = mkdtempSync(join(tmpdir(), "rehearsal-"));
chmodSync(folder, 0o755);
const scratches = join(folder, "scratches");
mkdirSync(scratches);
process.env["TMPDIR"] = scratches;
const version = hasEtcdPrograms
  ? (/(\d+\.\d+\.\d+)/.exec(execFileSync("etcd", ["--version"], { encoding: "utf8" }))?.[1] ?? "")
  : "";

interface Snapshot {
  bytes: Buffer;
  revision: string;
  keys: number;
  /** The key count that `snapshot status` reports. */
  total: number;
}

/** Snapshots a live etcd whose keys were overwritten, deleted and compacted, so that the key counts differ. */
async function snapshotOf(keys: number): Promise<Snapshot> {
  const live = await startEtcd();
  try {
    for (let n = 0; n < keys + 2; n += 1) live.ctl(3, "put", `/registry/k${n}`, "v".repeat(100));
    live.ctl(3, "put", "/registry/k0", "w");
    live.ctl(3, "compact", "4");
    live.ctl(3, "del", "/registry/k1");
    live.ctl(3, "put", "/registry/k2", "w");
    live.ctl(3, "del", "/registry/k0");
    const { revision, count } = parseKeyCount(
      live.ctl(3, "get", "", "--prefix", "--keys-only", "--limit=1", "-w", "json"),
    );
    live.ctl(3, "snapshot", "save", "s.db");
    const status = parseSnapshotStatus(live.ctl(3, "snapshot", "status", "s.db", "-w", "json"));
    assert.equal(status.revision, revision);
    return { bytes: readFileSync(join(live.folder, "s.db")), revision, keys: count, total: status.keys };
  } finally {
    await live.remove();
  }
}

/** Snapshots a three-member cluster that uses TLS. @param programs the folder with etcd and etcdctl */
async function snapshotOfThree(programs: string): Promise<Snapshot> {
  const etcd = new LoopbackEtcd(programs, 23_270);
  const ctl = (...args: string[]): string => {
    const { code, stdout, stderr } = etcd.record(3, args, ["m1"]);
    assert.equal(code, 0, stderr);
    return stdout;
  };
  try {
    await etcd.begin();
    for (const key of ["a", "b", "c", "a"]) ctl("put", key, key);
    ctl("del", "b");
    ctl("snapshot", "save", "s.db");
    const { revision, keys: total } = parseSnapshotStatus(ctl("snapshot", "status", "s.db", "-w", "json"));
    return { bytes: readFileSync(join(etcd.folder, "s.db")), revision, keys: 2, total };
  } finally {
    await etcd.end();
  }
}

const testRestoreOptionsFor = (s: Snapshot, over: Partial<TestRestoreOptions> = {}): TestRestoreOptions => ({
  on: "this machine",
  clusterEtcd: { archive: join(folder, "no-archive"), hosts: { master: [], etcd: [] }, log: () => undefined },
  open: () => Readable.from([s.bytes]),
  bytes: s.bytes.length,
  revision: s.revision,
  keys: s.keys,
  clusterVersion: version,
  log: () => undefined,
  ...over,
});

/** Returns a runner for this machine under another name, which modifies each script before running it. */
const withEditedScripts = (change: (script: string) => string): ScriptRunner => ({
  name: "here",
  ask: (script, options) => localRunner.ask(change(script), options),
  run: (script, options) => localRunner.run(change(script), options),
});
/** Writes a fake program that the user `nobody` can run too. @param programs the folder with the real programs */
function fake(name: string, text: string, programs = "/usr/bin"): string {
  const bin = mkdtempSync(join(folder, "bin-"));
  chmodSync(bin, 0o755);
  writeFileSync(join(bin, name), `#!/bin/sh\n${text}\n`);
  chmodSync(join(bin, name), 0o755);
  // The code under test prefers the etcdctl that is in the same folder as etcd.
  if (name === "etcdctl") symlinkSync(join(programs, "etcd"), join(bin, "etcd"));
  return bin;
}
const pathBefore = process.env["PATH"] ?? "";
const prependToPath = (bin: string) => (process.env["PATH"] = `${bin}:${pathBefore}`);
const pauseFor = (seconds: number) => new Promise((resolve) => setTimeout(resolve, seconds * 1000));
const leftoverFolders = () => readdirSync(scratches).filter((name) => name.startsWith(testRestoreFolderPrefix));
const orEmpty = (ask: () => string): string => {
  try {
    return ask();
  } catch {
    return "";
  }
};
/**
 * Only this file's processes count, because another test file may run a test restore at the same time. A process that
 * cannot be inspected counts too, unless it is exiting.
 */
function isOurs({ pid }: { pid: number }): boolean {
  const of = (name: string) => orEmpty(() => readFileSync(`/proc/${pid}/${name}`, "latin1"));
  const where = `${of("environ")}${orEmpty(() => readlinkSync(`/proc/${pid}/cwd`))}`;
  return where === "" ? of("cmdline") !== "" : where.includes(folder);
}
const runningEtcds = () =>
  processesWith("--name rehearsal")
    .filter(isOurs)
    .map(({ line }) => line);
async function untilFound<T>(ask: () => T | undefined | false): Promise<T> {
  for (let i = 0; i < 200; i += 1) {
    const answer = ask();
    if (answer !== undefined && answer !== false) return answer;
    await pauseFor(0.05);
  }
  throw new Error("it did not come");
}
const failsWith = (message: RegExp) => (error: unknown) => {
  assert.ok(error instanceof RemoteError, String(error));
  assert.match(error.message, message);
  return true;
};

describe("a test restore", { skip }, () => {
  let good: Snapshot;
  before(async () => {
    good = await snapshotOf(6);
  });
  afterEach(() => {
    process.env["PATH"] = pathBefore;
    assert.deepEqual(runningEtcds(), [], "no process is left");
    assert.deepEqual(leftoverFolders(), [], "no scratch is left");
  });
  after(() => rmSync(folder, { recursive: true }));

  test("of a good snapshot counts the live keys, not the keys that `snapshot status` counts", async (t) => {
    assert.notEqual(good.keys, good.total);
    const lines: string[] = [];
    const { seconds, ...rest } = (await testRestore(
      testRestoreOptionsFor(good, { log: (text) => lines.push(text) }),
    )) as {
      seconds: number;
    };
    assert.deepEqual(rest, { rehearsed: true, where: "this machine", etcd: version, keys: 6, revision: good.revision });
    assert.deepEqual(lines, [`restoring the snapshot into a temporary etcd ${version} on this machine, as a test`]);
    assert.ok(seconds > 0 && seconds < 30);
    t.diagnostic(`${good.bytes.length} bytes in ${seconds} s`);
  });

  test("works for an etcd without keys", async () => {
    const live = await startEtcd();
    live.ctl(3, "snapshot", "save", "s.db");
    const bytes = readFileSync(join(live.folder, "s.db"));
    await live.remove();
    const empty = { bytes, revision: "1", keys: 0, total: 0 };
    await assert.rejects(
      testRestore(testRestoreOptionsFor(empty, { keys: 1 })),
      failsWith(/has 0 keys at revision 1, but the live cluster had 1\./),
    );
  });

  test("is skipped if the configuration disables it", async () =>
    assert.deepEqual(await testRestore(testRestoreOptionsFor(good, { on: "nowhere" })), {
      rehearsed: false,
      why: "backup.rehearsal is false",
    }));

  test("works over SSH with the snapshot on standard input, regardless of ETCD_ variables", async () => {
    const sshd = await startSshd([
      `SetEnv ETCD_NAME=evil ETCD_LISTEN_CLIENT_URLS=http://127.0.0.1:1 ETCDCTL_ENDPOINTS=a:1 TMPDIR=${scratches}`,
    ]);
    const connections = new ConnectionPool(sshd.settings());
    try {
      const on = connections.host({ name: "etcd.example.com", address: "127.0.0.1" });
      const file = join(folder, "s.db");
      writeFileSync(file, good.bytes);
      const done = await testRestore(
        testRestoreOptionsFor(good, { on, open: () => createReadStream(file, { highWaterMark: 512 }) }),
      );
      assert.ok(done.rehearsed && done.where === "etcd.example.com" && done.keys === good.keys);
    } finally {
      await connections.close();
      await sshd.stop();
    }
  });

  const ways: [string, (script: string) => string][] = [
    ["under bash, which is RHEL's sh", (s) => sh`ln -sf /bin/bash ${folder}/sh; exec ${folder}/sh -c ${s}`],
    ["with runuser, if setpriv is not available", (s) => `PATH=${fake("setpriv", "exit 1")}:$PATH; ${s}`],
  ];
  if (root)
    ways.push([
      "as an ordinary user",
      (s) => sh`chmod 1777 "$TMPDIR"; exec setpriv --reuid=54321 --regid=54321 --clear-groups /bin/sh -c ${s}`,
    ]);
  for (const [what, changed] of ways)
    test(what, async () => {
      const done = await testRestore(testRestoreOptionsFor(good, { on: withEditedScripts(changed) }));
      assert.ok(done.rehearsed && done.keys === good.keys);
    });

  const refused: [string, (s: Snapshot) => Partial<TestRestoreOptions>, RegExp][] = [
    [
      "keys that are not the live cluster's",
      (s) => ({ keys: s.keys + 1 }),
      /^Test-restoring the etcd snapshot on this machine failed: the restored etcd has 6 keys at revision \d+, but the live cluster had 7\. This snapshot is not usable for restoring the cluster\. Run the same openshift-masters command again to take a new snapshot/,
    ],
    [
      "a revision before the snapshot's own",
      (s) => ({ revision: String(BigInt(s.revision) - 1n), keys: s.keys + 1 }),
      /the restored etcd is at revision \d+, but the snapshot was taken at revision \d+\./,
    ],
    [
      "a revision that it does not hold",
      (s) => ({ revision: String(BigInt(s.revision) + 1n) }),
      /exit code 4\. [^]*required revision is a future revision[^]*does not have revision \d+/,
    ],
    [
      "a snapshot truncated in transit",
      (s) => ({ open: () => Readable.from([s.bytes.subarray(0, 5000)]) }),
      /got 5000 bytes, but expected \d+/,
    ],
    ["no data received", () => ({ open: () => Readable.from([]) }), /got 0 bytes, but/],
    [
      "more data than announced",
      (s) => ({ open: () => Readable.from(Array.from({ length: 900 }, () => s.bytes)) }),
      /: exit code 1\. [^]*bytes, but expected/,
    ],
    [
      "data that is not a snapshot",
      () => ({ open: () => Readable.from([Buffer.alloc(4096)]), bytes: 4096 }),
      /exit code 3\. /,
    ],
    [
      "a source that cannot be read",
      () => ({ open: () => createReadStream(join(folder, "nowhere")) }),
      /the command was stopped because its input could not be read: ENOENT/,
    ],
  ];
  for (const [what, over, message] of refused)
    test(`refused: ${what}`, () =>
      assert.rejects(testRestore(testRestoreOptionsFor(good, over(good))), failsWith(message)));

  test("does not let a snapshot with a flipped bit pass, although etcd restores it", async () => {
    const bytes = Buffer.from(good.bytes);
    bytes.writeUInt8(bytes.readUInt8(bytes.length - 1) ^ 4, bytes.length - 1);
    const options = testRestoreOptionsFor({ ...good, bytes });
    assert.ok((await testRestore(options)).rehearsed);
    const host = { name: "master-0" } as RemoteHost;
    const location = backupLocation("etcd-snapshot", host.name, { directory: "/backup", date: "20261124", run: "a" });
    const copy = { bytes: bytes.length, open: () => Promise.resolve(options.open()) };
    await assert.rejects(
      verifyAndRestore(host, location, copy, () => Promise.resolve(""), options),
      failsWith(/the file on that host is damaged[^]*the SHA-256 of its content is/),
    );
  });

  test("refuses a snapshot of another cluster", async () => {
    const other = await snapshotOf(4);
    const of = testRestoreOptionsFor(other, { keys: good.keys });
    await assert.rejects(testRestore(of), failsWith(/has 4 keys at revision \d+, but the live cluster had 6/));
  });

  test("refuses if there is too little disk space, and reports the sizes", () =>
    assert.rejects(
      testRestore(testRestoreOptionsFor(good, { on: withEditedScripts((s) => s.replace('$(left "$base")', "7")) })),
      failsWith(
        /on here failed: exit code 1\. Fix the problem in the last line[^]*scratches: 7 KiB is free, but the test restore needs \d+ KiB \(three times the snapshot size plus 192 MiB\)/,
      ),
    ));

  test("reports both versions and the fix if a newer etcd cannot restore the snapshot", async () => {
    const later = "3.99.1";
    const bin = fake("etcd", `echo "etcd Version: ${later}"`);
    for (const tool of ["etcdctl", "etcdutl"]) {
      const message = `case "$*" in *version*) echo "${tool} version: ${later}";; *) echo "unknown storage version" >&2; exit 1;; esac`;
      writeFileSync(join(bin, tool), `#!/bin/sh\n${message}\n`);
      chmodSync(join(bin, tool), 0o755);
    }
    prependToPath(bin);
    await assert.rejects(
      testRestore(testRestoreOptionsFor(good, { clusterVersion: "3.50.2" })),
      failsWith(
        /exit code 3\. etcd 3\.99\.1 could not restore a snapshot from etcd 3\.50\.2\. Install etcd 3\.50 on this machine, or set `backup\.rehearsal` to `false` to skip the test restore\. Last lines of output:\n {2}\| unknown storage version/,
      ),
    );
  });

  describe("choosing the etcd program", () => {
    const only = (folders: string) => (script: string) =>
      script.replace(/^look "\$@".*$/m, `set -- ${folders}; look "$@"`);
    const why = async (folders: string) => {
      const { stdout } = await withEditedScripts(only(folders)).ask(etcdBinariesScript, {
        what: "looking",
        deadline: 30,
      });
      return chooseEtcd(parseEtcdBinaries(stdout), "3.4.23", "this machine");
    };

    test("reports that there is no etcd on PATH or in the folders for manual installs", async () =>
      assert.deepEqual(await why("/nowhere relative"), {
        why: "etcd was not found on this machine. Install etcd 3.4 or a later 3.x version on this machine",
      }));
    test("rejects an older etcd, whose version is queried with a clean environment", async () => {
      const bin = fake("etcd", `[ -z "$ETCD_NAME" ] || exit 1; echo "etcd Version: 3.3.1"; echo "Git SHA: 1.2.3"`);
      process.env["ETCD_NAME"] = "x";
      try {
        assert.deepEqual(await why(bin), {
          why: "etcd 3.3.1 on this machine is older than the cluster's etcd 3.4.23. Install etcd 3.4 or a later 3.x version on this machine",
        });
      } finally {
        delete process.env["ETCD_NAME"];
      }
    });
    test("finds the installed etcd", async () => {
      const etcd = (await why("/usr/bin")) as TestRestorePrograms;
      assert.deepEqual([etcd.version, etcd.etcd], [version, "/usr/bin/etcd"]);
    });
    test("skips the test restore and says why if this machine's etcd is too old, and no host has one", async () =>
      assert.match(
        untestedNotes(await testRestore(testRestoreOptionsFor(good, { clusterVersion: "3.98.0" }))).join(),
        /^The etcd snapshot was not test-restored: etcd \S+ on this machine is older than the cluster's etcd 3\.98\.0\. Install etcd 3\.98 .* or set backup\.rehearsal\.host .* Could not copy the etcd binary from any host/,
      ));
    test("fails if the configured host has no etcd", () =>
      assert.rejects(
        testRestore(testRestoreOptionsFor(good, { on: withEditedScripts(only("/nowhere")) })),
        failsWith(
          /on here failed: etcd was not found on here\. Install etcd \d\.\d or a later 3\.x version on here\. Alternatively, remove `backup\.rehearsal`/,
        ),
      ));
  });

  /** Checks the isolation of a paused test restore. @param programs the folder with the cluster's etcd version */
  async function assertIsolated(
    t: TestContext,
    snapshot: Snapshot,
    programs: string,
    clusterVersion: string,
  ): Promise<void> {
    const seen = join(mkdtempSync(join(folder, "seen-")), "all");
    chmodSync(dirname(seen), 0o755);
    const waits = `case "$*" in *" get "*) until [ -e ${seen} ]; do sleep 0.1; done; sleep 1 ;; esac`;
    prependToPath(fake("etcdctl", `${waits}; exec ${programs}/etcdctl "$@"`, programs));
    const priority = Math.min(19, getPriority() + 10);
    let log = "";
    const run: ScriptRunner["run"] = async (script, options) => {
      const result = await localRunner.run(script.replace("clean() {", "$& cat served >&2;"), options);
      log = result.stderr;
      return result;
    };
    const rehearsal = testRestore(
      testRestoreOptionsFor(snapshot, { clusterVersion, on: { ...localRunner, name: "here", run } }),
    );
    try {
      const [scratch, pid] = await untilFound(() => {
        const [name] = leftoverFolders();
        const [etcd] = processesWith("/etcd --name rehearsal").filter(
          (etcd) => !/timeout|nice|setpriv|sh -c/.test(etcd.line) && isOurs(etcd),
        );
        return name !== undefined && etcd && existsSync(join(scratches, name, "work/127.0.0.1:0"))
          ? ([join(scratches, name), etcd.pid] as const)
          : undefined;
      });
      const proc = (name: string) => readFileSync(`/proc/${pid}/${name}`, "utf8");
      const status = (name: string) => new RegExp(`^${name}:[ \\t]*(.*)$`, "m").exec(proc("status"))?.[1]?.trim();
      assert.match(status("Uid") ?? "", /^65534(\t65534){3}$/);
      assert.match(status("Gid") ?? "", /^(60[7-9]\d\d|61[01]\d\d)(\t\d+){3}$/);
      assert.deepEqual([status("Groups"), status("CapEff"), status("NoNewPrivs")], ["", "0000000000000000", "1"]);
      assert.equal(
        proc("environ").split("\0").sort().join(" ").trim(),
        "ETCDCTL_API=3 HOME=/nonexistent LC_ALL=C PATH=/usr/bin:/bin",
      );
      const memory = 512 * 2 ** 20 + 2 * snapshot.bytes.length;
      assert.match(proc("limits"), new RegExp(`^Max data size +${Math.ceil(memory / 1024) * 1024} `, "m"));
      assert.match(proc("limits"), /^Max core file size +0 /m);
      assert.match(proc("limits"), /^Max file size +1342\d{5} /m);
      assert.equal(Number(proc("stat").split(") ")[1]?.split(" ")[16]), priority, "nice");
      const mode = (path: string) => {
        const { mode, uid, gid } = statSync(path);
        return [(mode & 0o777).toString(8), uid, gid];
      };
      const group = Number(status("Gid")?.split("\t")[0]);
      assert.deepEqual(
        [mode(scratch), mode(join(scratch, "work"))],
        [
          ["710", 0, group],
          ["700", 65534, group],
        ],
      );
      const ss = (kind: string) =>
        execFileSync("ss", [kind, "-l", "-n", "-p"], { encoding: "utf8" })
          .split("\n")
          .filter((line) => line.includes(`pid=${pid},`));
      assert.deepEqual([...ss("-t"), ...ss("-u"), ...ss("-w")], []);
      assert.deepEqual(
        ss("-x")
          .flatMap((line) => /127\.0\.0\.[12]:0/.exec(line) ?? [])
          .sort(),
        ["127.0.0.1:0", "127.0.0.2:0"],
        "ss sees the sockets, so it would see a port",
      );
      // Other processes of the user and group `nobody` have no access, either by path or through /proc.
      for (const path of [`${scratch}/work`, `/proc/${pid}/cwd/`])
        assert.throws(() =>
          execFileSync("setpriv", ["--reuid=65534", "--regid=65534", "--clear-groups", "ls", path], {
            stdio: "ignore",
          }),
        );
      t.diagnostic(`the scratch etcd: ${status("VmHWM")} resident at most, ${status("VmData")} of data`);
    } finally {
      writeFileSync(seen, "");
    }
    const done = await rehearsal;
    assert.ok(done.rehearsed && done.etcd === clusterVersion && done.keys === snapshot.keys, JSON.stringify(done));
    assert.match(log, /ready to serve/);
    assert.doesNotMatch(log, /lookup|resolving/, "no name is looked up");
  }
  const guarded = "nobody, a clean environment, limits, private sockets, nothing on TCP";
  test(`while it runs: ${guarded}`, { skip: !root && "not root" }, (t) => assertIsolated(t, good, "/usr/bin", version));

  describe("with the etcd of OpenShift 3.11", () => {
    const old = "3.2.32";
    const programs = join(folder, `etcd-${old}`);
    let snapshot: Snapshot;
    before(async () => {
      // The programs are copied because other users cannot enter the folder in which they are built.
      cpSync(await oldEtcd(old), programs, { recursive: true });
      snapshot = await snapshotOfThree(programs);
    });

    test("restores the snapshot of a three-member cluster", async (t) => {
      prependToPath(programs);
      const { seconds, ...done } = (await testRestore(testRestoreOptionsFor(snapshot, { clusterVersion: old }))) as {
        seconds: number;
      };
      const { keys, revision } = snapshot;
      assert.deepEqual(done, { rehearsed: true, where: "this machine", etcd: old, keys, revision });
      t.diagnostic(`in ${seconds} s`);
    });
    test(`while it runs: ${guarded}`, { skip: !root && "not root" }, (t) => assertIsolated(t, snapshot, programs, old));
    describe("which only the cluster has", () => {
      /** Test-restores on a machine without etcd. The host runs the binaries in `bin` as a service. */
      async function withBinariesOf(t: TestContext, bin: string, over: Partial<TestRestoreOptions> = {}, own?: string) {
        t.mock.restoreAll();
        const { ask } = localRunner;
        t.mock.method(localRunner, "ask", (...[script, options]: Parameters<typeof ask>) =>
          ask(script === etcdBinariesScript ? ":" : script, options),
        );
        const onHost = (script: string) => sh`systemctl() { :; }; PATH=${bin}:$PATH; ` + script;
        const host = {
          name: "master-0",
          ask: (script, options) => ask(onHost(script), options),
          stream: async (script, options) => {
            const { bytes, code, stderr } = await ask(onHost(script), { ...options, limit: 2 ** 28 });
            return { stdout: Readable.from([bytes]), done: Promise.resolve({ code, stderr }) };
          },
        } as RemoteHost;
        const hosts = { master: [], etcd: [host] };
        const clusterEtcd = { archive: join(folder, "archive"), hosts, programs: own, log: () => undefined };
        return testRestore(testRestoreOptionsFor(snapshot, { clusterVersion: old, clusterEtcd, ...over }));
      }

      test("passes in the sandbox with the host's binaries, and fails a bad snapshot there", async (t) => {
        const done = await withBinariesOf(t, programs);
        const { keys, revision } = snapshot;
        assert.deepEqual(
          { ...done, seconds: 0 },
          { rehearsed: true, where: "this machine (sandbox)", etcd: old, keys, revision, seconds: 0 },
        );
        const none = { open: () => Readable.from([Buffer.alloc(4096)]), bytes: 4096 };
        await assert.rejects(withBinariesOf(t, programs, none), failsWith(/\(sandbox\) failed: exit code 3\. /));
        await assert.rejects(withBinariesOf(t, programs, { keys: 3 }), failsWith(/has 2 keys .* had 3/));
      });

      test("gives the binaries limits, and neither this machine's files nor its network", async (t) => {
        const seen = `echo "$(ulimit -d) KiB, $(ls ${folder} 2>&1), $(grep -c : /proc/net/dev) link"; exit 1`;
        const bin = fake("etcdctl", `[ "$1" != version ] || exec echo "etcdctl version: ${old}"; ${seen}`, programs);
        await assert.rejects(withBinariesOf(t, bin), failsWith(/ \d+ KiB, .*No such file or directory, 1 link/));
      });

      test("is skipped with the reason if the binaries cannot start, and backup.programs replaces them", async (t) => {
        const broken = fake("etcdctl", "echo 'error: libc.so.6 is missing'; exit 127", programs);
        assert.match(
          untestedNotes(await withBinariesOf(t, broken)).join(),
          /cannot run the etcdctl binary.*libc\.so\.6/,
        );
        assert.ok((await withBinariesOf(t, broken, {}, programs)).rehearsed);
      });

      test("is skipped with the reason if the sandbox cannot start", async (t) => {
        const { release } = os;
        t.after(() => {
          Object.assign(os, { release });
          syncBuiltinESMExports();
        });
        Object.assign(os, { release: () => "3.10.0-1160.el7.x86_64" });
        syncBuiltinESMExports();
        assert.match(
          untestedNotes(await withBinariesOf(t, programs)).join(),
          /not test-restored: .* needs Linux 4\.11/,
        );
      });
    });
    test("refuses a file that is not a snapshot", () => {
      prependToPath(programs);
      const none = Buffer.alloc(4096);
      const order = testRestoreOptionsFor({ ...snapshot, bytes: none }, { clusterVersion: old });
      return assert.rejects(testRestore(order), failsWith(/exit code 3\. /));
    });
  });

  for (const [what, limit, small] of [
    ["memory", /ulimit -d \d+/, "ulimit -d 30000"],
    ["a file's size", /ulimit -f \d+/, "ulimit -f 20"],
  ] as const)
    test(`the limit of ${what} is enforced`, async () => {
      const on = withEditedScripts((s) => s.replace(limit, small));
      await assert.rejects(testRestore(testRestoreOptionsFor(good, { on })), failsWith(/exit code [34]\. /));
    });

  test("stops an etcd that hangs in time", async () => {
    prependToPath(
      fake("etcd", `case "$*" in --version) echo "etcd Version: ${version}" ;; *) exec sleep 1000 ;; esac`),
    );
    const started = Date.now();
    const on = withEditedScripts((s) => s.replace("part 60 ", "part 2 "));
    await assert.rejects(
      testRestore(testRestoreOptionsFor(good, { on })),
      failsWith(/exit code 4\. [^]*etcd did not respond within/),
    );
    assert.ok(Date.now() - started < 10_000);
  });

  test("stops a restore command that hangs and ignores TERM", async () => {
    const hangs = `case "$*" in *restore*) trap '' TERM; while :; do sleep 1; done ;; esac; exec /usr/bin/etcdctl "$@"`;
    prependToPath(fake("etcdctl", hangs));
    const on = withEditedScripts((s) => s.replace("part 120 ", "part 1 "));
    await assert.rejects(
      testRestore(testRestoreOptionsFor(good, { on })),
      failsWith(/exit code 3\. [^]*the snapshot restore/),
    );
    await untilFound(() => processesWith("snapshot restore").length === 0);
  });

  test("at its deadline, stops everything that it started and cleans up", async () => {
    prependToPath(fake("etcdctl", `case "$*" in *" get "*) sleep 100 ;; esac; exec /usr/bin/etcdctl "$@"`));
    const on: ScriptRunner = {
      ...localRunner,
      name: "here",
      run: (s, options) =>
        localRunner.run(s, s.includes(testRestoreFolderPrefix) ? { ...options, deadline: 2 } : options),
    };
    await assert.rejects(
      testRestore(testRestoreOptionsFor(good, { on })),
      failsWith(/timed out \(limit: 2 s\) and was stopped/),
    );
  });

  describe("when it is killed while running", () => {
    /** Runs the script directly in a shell, and returns once its etcd is running. */
    async function startRestoreScript(serve: number): Promise<{ pid: number; scratch: string }> {
      const set = chooseEtcd(
        parseEtcdBinaries((await localRunner.ask(etcdBinariesScript, { what: "looking", deadline: 30 })).stdout),
        version,
        "x",
      ) as TestRestorePrograms;
      // No query is sent, so the script would wait forever.
      const script = testRestoreScript({
        ...set,
        bytes: good.bytes.length,
        revision: good.revision,
      })
        .replace("part 60 ", `part ${serve} `)
        .replace("[ -S work/127.0.0.1:0 ]", "false");
      const child = spawn("/bin/sh", ["-c", script], { detached: true, stdio: ["pipe", "ignore", "ignore"] });
      child.stdin.end(good.bytes);
      await untilFound(
        () => runningEtcds().length > 0 && existsSync(join(scratches, leftoverFolders()[0] ?? "-", "work/127.0.0.1:0")),
      );
      return { pid: child.pid ?? 0, scratch: join(scratches, leftoverFolders()[0] ?? "") };
    }

    test("leaves nothing behind after TERM", async () => {
      const { pid } = await startRestoreScript(60);
      process.kill(pid, "SIGTERM");
      await untilFound(() => leftoverFolders().length === 0 && runningEtcds().length === 0);
    });

    test("after KILL, its etcd exits at its time limit, and a later run deletes the folder once it is an hour old", async () => {
      const { pid, scratch } = await startRestoreScript(3);
      process.kill(pid, "SIGKILL");
      assert.ok(runningEtcds().length > 0);
      await untilFound(() => runningEtcds().length === 0);
      assert.ok((await testRestore(testRestoreOptionsFor(good))).rehearsed);
      assert.ok(existsSync(scratch), "a young one may be at work");
      const hourAgo = new Date(Date.now() - 3_660_000);
      utimesSync(scratch, hourAgo, hourAgo);
      assert.ok((await testRestore(testRestoreOptionsFor(good))).rehearsed);
      assert.ok(!existsSync(scratch));
    });
  });
});
