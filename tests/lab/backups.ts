/** Tests archives and snapshots of the lab's real masters, which are written below /backup-test-e. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import {
  createReadStream,
  existsSync,
  mkdtempSync,
  readFileSync,
  readdirSync,
  rmSync,
  statSync,
  truncateSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, describe, test } from "node:test";
import { stackFiles } from "../../lab/stack.ts";
import { type BackupOptions, takeArchive } from "../../providers/backup/apply-archive.ts";
import { archiveState, manifestPath } from "../../providers/backup/store/local-archive.ts";
import { etcdConfigContent, masterArchiveContent } from "../../providers/cluster/archive/script.ts";
import { etcdctlCommand } from "../../providers/cluster/etcd/command.ts";
import { defaultEtcdFolders } from "../../providers/cluster/etcd/folders.ts";
import { parseEndpointStatus } from "../../providers/formats/etcd/etcdctl-output.ts";
import { sh } from "../../providers/formats/text/quote.ts";
import type { RemoteHost } from "../../providers/remote/host/host.ts";
import { ConnectionPool } from "../../providers/remote/ssh/connections.ts";
import { inspectSnapshot } from "../../providers/resources/etcd-snapshot/apply-verify.ts";
import { type SnapshotOptions, takeSnapshot } from "../../providers/resources/etcd-snapshot/apply.ts";
import { eventually } from "./stack.ts";

const connections = new ConnectionPool({
  user: "root",
  become: false,
  privateKeyPath: stackFiles.key,
  knownHosts: stackFiles.knownHosts,
  port: 22,
});
const first = connections.host({ name: "master-0.example.com", address: "192.168.55.8" });
const second = connections.host({ name: "master-1.example.com", address: "192.168.55.12" });
const third = connections.host({ name: "master-2.example.com", address: "192.168.55.13" });
const hosts = [first, second, third];
const quick = { what: "testing", deadline: 60 };
const directory = `/backup-test-e/${process.pid}`;
const local = mkdtempSync(join(tmpdir(), "backup-"));
const optionsForRun = (run: string, lines: string[] = []): BackupOptions => ({
  directory,
  archive: join(local, "archive"),
  run,
  date: "20261123",
  log: (text) => lines.push(text),
});
const backupMaster = (host: RemoteHost, options: BackupOptions) =>
  takeArchive(host, { ...options, kind: "master", content: masterArchiveContent });
const backupEtcdConfig = (host: RemoteHost, options: BackupOptions) =>
  takeArchive(host, { ...options, kind: "etcd-config", content: etcdConfigContent });
const modeOf = (path: string) => (statSync(path).mode & 0o7777).toString(8);
const hostModes = async (host: RemoteHost, ...paths: string[]) =>
  (await host.run(sh`stat -c %a -- ${paths}`, quick)).stdout.trim().split("\n");

/** Lists everything below the paths, with name, type, mode, owner, link target and each file's hash. */
const walk = (paths: readonly string[]) => sh`for path in ${paths.map((p) => p.slice(1))}; do
  [ -e "$path" ] || continue
  find "$path" -printf '%p|%y|%m|%U:%G|%l\\0'; find "$path" -type f -print0 | xargs -0r sha256sum -z
done | sort -z | tr '\\0' '\\n'`;
function extract(archive: string): { folder: string; walk: (paths: readonly string[]) => string } {
  const folder = mkdtempSync(join(local, "out-"));
  execFileSync("tar", ["-xzpf", archive, "-C", folder, "--numeric-owner"]);
  const options = { cwd: folder, env: { ...process.env, LC_ALL: "C" }, encoding: "latin1" as const };
  return { folder, walk: (paths) => execFileSync("sh", ["-c", walk(paths)], options) };
}
const onHost = async (host: RemoteHost, paths: readonly string[]) =>
  (await host.ask(`cd / && ${walk(paths)}`, quick)).bytes.toString("latin1");

/** Wraps the host so that its scripts are modified before they are sent. */
const withEditedScripts = (host: RemoteHost, options: { run: (s: string) => string }): RemoteHost => ({
  name: host.name,
  address: host.address,
  run: (s, r) => host.run(options.run(s), r),
  ask: (s, r) => host.ask(options.run(s), r),
  stream: (s, r) => host.stream(s, r),
  hold: (s, r) => host.hold(s, r),
});

/** Declares the tests. The lab must be running. */
export function backupTests(): void {
  after(async () => {
    // Clean this up first, because it holds copies of keys, and the hosts may be gone by now.
    rmSync(local, { recursive: true });
    const clean = sh`rm -rf -- ${directory}; rmdir /backup-test-e 2>/dev/null || :`;
    await Promise.allSettled(hosts.map((h) => h.run(clean, quick)));
    await connections.close();
  });

  describe("a master's archive", () => {
    test("matches the host in names, modes, owners, links and hashes", async () => {
      const record = await backupMaster(first, optionsForRun("equal"));
      const { folder, walk: here } = extract(record.archive);
      const there = await onHost(first, masterArchiveContent.paths);
      assert.ok(there.split("\n").length > 50, "the host has a tree worth comparing");
      assert.equal(here(masterArchiveContent.paths), there);
      const files = execFileSync("find", [folder, "-not", "-type", "d"], { encoding: "utf8" }).trim().split("\n");
      assert.equal(record.files, files.length);
      assert.match(readFileSync(join(folder, "packages.txt"), "utf8"), /^openssh-server/m);
      const absent = (await first.run("ls -d /etc/cni /etc/etcd/ca /etc/etcd/generated_certs 2>/dev/null; :", quick))
        .stdout;
      for (const path of ["/etc/cni", "/etc/etcd/ca", "/etc/etcd/generated_certs"])
        assert.notEqual(
          absent.includes(`${path}\n`),
          readFileSync(join(folder, "absent.txt"), "utf8").includes(`${path}\n`),
        );
    });

    test("is private on both machines, verified, and described by a manifest with every file's hash", async () => {
      const record = await backupMaster(first, optionsForRun("private"));
      const [here, there] = [join(local, "archive", first.name), `${directory}/${first.name}`];
      assert.deepEqual([record.archive, manifestPath(record.archive)].map(modeOf), ["600", "600"]);
      assert.equal(modeOf(here), "700");
      assert.deepEqual(await hostModes(first, record.path, there), ["600", "700"]);
      const seen = (await first.run(sh`ls -A ${there}; sha256sum ${record.path}`, quick)).stdout;
      assert.match(seen, new RegExp(`^${record.sha256} `, "m"));
      assert.doesNotMatch(seen, /\.part|\.work/);
      const manifest = JSON.parse(readFileSync(manifestPath(record.archive), "utf8")) as Record<string, unknown>;
      assert.equal(manifest["sha256"], record.sha256);
      assert.equal((manifest["restore"] as string[]).length, 5);
      const serial = (await first.run("tr -d '\\n' </etc/etcd/ca/serial", quick)).stdout;
      assert.equal((manifest["serials"] as Record<string, string>)["etc/etcd/ca/serial"], serial);
      const entries = manifest["entries"] as { path: string; type: string; sha256?: string; target?: string }[];
      const hashOf = new Map(entries.map(({ path, sha256 }) => [path, sha256]));
      const hashes = entries
        .filter(({ type, path }) => (type === "file" || type === "link") && path.startsWith("etc/"))
        .map(({ path, target = path }) => `${hashOf.get(target) ?? ""}  ${path}`)
        .sort();
      const asked =
        "cd / && find etc/origin etc/sysconfig etc/etcd etc/dnsmasq.d etc/dnsmasq.conf etc/cni etc/pki/ca-trust/source/anchors etc/systemd/system/origin-node.service etc/profile.d/etcdctl.sh -type f -exec sha256sum {} +";
      const counted = (await first.run(asked, quick)).stdout.trim().split("\n").sort();
      assert.deepEqual(hashes, counted);
    });

    test("can contain only etcd's configuration", async () => {
      const record = await backupEtcdConfig(second, optionsForRun("whole"));
      assert.equal(extract(record.archive).walk(["/etc/etcd"]), await onHost(second, ["/etc/etcd"]));
      assert.match(record.archive, /etcd-config-master-1\.example\.com-20261123-whole\.tar\.gz$/);
    });
  });

  describe("a snapshot", () => {
    const endpoint = "https://192.168.55.12:2379";
    async function snapshot(run: string, over: Partial<SnapshotOptions> = {}): Promise<SnapshotOptions> {
      const { stdout } = await second.run(
        etcdctlCommand("host", 3, ["endpoint", "status", "-w", "json"], { endpoint }),
        quick,
      );
      const liveRevision = parseEndpointStatus(stdout)[0]?.revision ?? "none";
      return {
        ...optionsForRun(run),
        endpoint,
        via: "host",
        folders: defaultEtcdFolders,
        liveRevision,
        v2: false,
        rehearsal: "nowhere",
        ...over,
      };
    }
    const inEtcd = async () => (await second.run("ls -A /var/lib/etcd", quick)).stdout;

    const flawIn = async (path: string) =>
      (await inspectSnapshot(createReadStream(path) as AsyncIterable<Buffer>)).problem;

    test("saves v3 and v2 data, verifies the copies, and leaves nothing in etcd's folder", async () => {
      const options = await snapshot("both", { v2: true });
      const record = await takeSnapshot(second, options);
      assert.equal(await flawIn(record.archive), undefined);
      assert.ok(BigInt(record.revision) >= BigInt(options.liveRevision) && record.keys > 0);
      assert.deepEqual([record.archive, manifestPath(record.archive), record.v2?.archive ?? ""].map(modeOf), [
        "600",
        "600",
        "600",
      ]);
      assert.deepEqual(await hostModes(second, record.path, record.v2?.path ?? ""), ["600", "600"]);
      assert.equal(await archiveState(record), "there");
      const members = execFileSync("tar", ["-tzf", record.v2?.archive ?? ""], { encoding: "utf8" });
      assert.match(members, /^member\/wal\/.+\.wal$/m);
      assert.match(members, /^member\/snap\/$/m);
      assert.equal(await inEtcd(), "member\n");
    });

    for (const via of ["master-exec", "oc-exec"] as const)
      test(`can be taken inside the pod with ${via}`, async () => {
        const pod = `master-etcd-${second.name}`;
        if (via === "oc-exec")
          await eventually(`the API shows ${pod}`, 120, async () => {
            const { code, stderr } = await second.run(sh`oc get pod -n kube-system ${pod}`, { ...quick, ok: "any" });
            return code === 0 ? undefined : stderr;
          });
        const record = await takeSnapshot(second, await snapshot(via, { via, pod, v2: true }));
        assert.equal(await flawIn(record.archive), undefined);
        assert.ok(existsSync(record.v2?.archive ?? ""));
        assert.equal(await inEtcd(), "member\n");
      });

    test("is rejected if the copy is truncated, empty, has a flipped bit or lacks its trailer", async () => {
      const { archive } = await takeSnapshot(second, await snapshot("flaws"));
      const whole = readFileSync(archive);
      const copy = join(local, "copy.db");
      const flawOf = (bytes: Buffer) => {
        writeFileSync(copy, bytes);
        return flawIn(copy);
      };
      assert.equal(await flawOf(whole), undefined);
      assert.match((await flawOf(whole.subarray(0, -512))) ?? "", /the SHA-256 of its content is/);
      assert.match((await flawOf(whole.subarray(0, -32))) ?? "", /not a possible size for a complete snapshot/);
      assert.match((await flawOf(Buffer.alloc(0))) ?? "", /^The file has 0 bytes, /);
      const flipped = Buffer.from(whole);
      flipped.writeUInt8(flipped.readUInt8(4711) ^ 8, 4711);
      assert.match((await flawOf(flipped)) ?? "", /the SHA-256 of its content is/);
      truncateSync(copy, 100);
      assert.match((await flawIn(copy)) ?? "", /^The file has 100 bytes, /);
    });

    const refused: [string, Partial<SnapshotOptions>, (s: string) => string, RegExp][] = [
      [
        "nobody listens there",
        { endpoint: "https://192.168.55.12:2" },
        String,
        /Querying the status of etcd at https:\/\/192\.168\.55\.12:2 /,
      ],
      [
        "master-exec says 0 without a pod",
        { via: "master-exec" },
        (s) => (s.includes("snapshot save") ? s.replaceAll("/usr/local/bin/master-exec", ":") : s),
        /did not report a saved snapshot/,
      ],
      [
        "the words, but no file",
        {},
        (s) => s.replace(/^ETCDCTL_API=3 etcdctl .* snapshot save .*? >/m, "echo Snapshot saved >"),
        /the snapshot file is missing/,
      ],
      [
        "it is behind the live revision",
        { liveRevision: "99999999999" },
        String,
        /the cluster was already at revision 99999999999/,
      ],
      ["several endpoints", { endpoint: "https://a:1,https://b:1" }, String, /must be a single URL/],
    ];
    for (const [what, over, run, message] of refused)
      test(`is refused: ${what}`, async () => {
        const name = `bad-${refused.findIndex(([w]) => w === what)}`;
        await assert.rejects(takeSnapshot(withEditedScripts(second, { run }), await snapshot(name, over)), message);
        assert.equal(await inEtcd(), "member\n");
        assert.deepEqual(
          readdirSync(join(local, "archive", second.name)).filter((file) => file.includes(name)),
          [],
        );
      });

    test("leaves nothing in etcd's folder if its deadline interrupts it", async () => {
      const slow = withEditedScripts(second, {
        run: (s) => s.replace("\nstatus=", "\nls -A /var/lib/etcd >&2; sleep 30; status="),
      });
      const hurried: RemoteHost = {
        ...slow,
        run: (s, r) => slow.run(s, s.includes("snapshot save") ? { ...r, deadline: 3 } : r),
      };
      const seen = /timed out \(limit: 3 s\)[^]*openshift-masters-ended\.db/;
      await assert.rejects(takeSnapshot(hurried, await snapshot("ended")), (error) => seen.test(String(error)));
      assert.equal(await inEtcd(), "member\n");
      assert.equal((await second.run(sh`ls -A ${directory}/${second.name} | grep ended || :`, quick)).stdout, "");
    });

    test("is refused if its trailer does not match, even though both hashes agree", async () => {
      const script = (s: string) =>
        s.replace("\nchmod 600 --", '\nprintf x | dd of="$part" bs=1 seek=5000 conv=notrunc 2>/dev/null\nchmod 600 --');
      await assert.rejects(
        takeSnapshot(withEditedScripts(second, { run: script }), await snapshot("rotten")),
        /the SHA-256 of its content is/,
      );
      assert.equal(await inEtcd(), "member\n");
    });
  });
}
