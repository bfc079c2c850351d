/** Tests snapshots of a real etcd. The host's scripts run on this machine, with etcd's folder and endpoint replaced. */
import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import {
  chmodSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  readdirSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { PassThrough } from "node:stream";
import { after, before, describe, test } from "node:test";
import { type SetOwner, stackMarkOf } from "../../../providers/backup/owner.ts";
import { manifestPath } from "../../../providers/backup/store/local-archive.ts";
import { hasSnapshotBetween } from "../../../providers/backup/store/own-backups.ts";
import { findEtcdFolders } from "../../../providers/cluster/etcd/folders.ts";
import type { StepContext } from "../../../providers/engine/lifecycle/session.ts";
import { setHistorySchema } from "../../../providers/formats/recovery-record.ts";
import type { RemoteHost } from "../../../providers/remote/host/host.ts";
import { localRunner } from "../../../providers/remote/machine/local-host.ts";
import { type SnapshotOptions, applySnapshot, takeSnapshot } from "../../../providers/resources/etcd-snapshot/apply.ts";
import { folderOfStack } from "../../backup/stored-files.ts";
import { type Etcd, hasEtcdPrograms, startEtcd } from "./etcd.ts";

const skip = hasEtcdPrograms ? false : "there is no etcd here (apt-get install etcd-server etcd-client)";
const folder = mkdtempSync(join(tmpdir(), "snapshot-"));
const programFolder = join(folder, "bin");
const compactions = join(folder, "compactions");
const stall = join(folder, "stall");

/** An etcdctl wrapper that uses only the live endpoint, without TLS. It can compact or stall etcd before a key count. */
const compactingEtcdctl = (live: Etcd): string => `#!/bin/sh
while :; do case $1 in --cert|--key|--cacert|--endpoints) shift 2 ;; *) break ;; esac; done
e() { ( cd ${live.folder} && exec /usr/bin/etcdctl --endpoints unix://c:0 "$@" ); }
case "$*" in *" --rev="*)
  if rm ${stall} 2>/dev/null; then kill -STOP ${live.pid}; { sleep 7; kill -CONT ${live.pid}; } >/dev/null 2>&1 & fi
  if [ -s ${compactions} ]; then
    sed -i 1d ${compactions}
    e put /registry/k0 again >/dev/null
    r=$(e get x -w json | sed -n 's/.*"revision":\\([0-9]*\\).*/\\1/p'); e compact "$r" >/dev/null
  fi ;; esac
e "$@"
`;

describe("a snapshot", { skip }, () => {
  let live: Etcd;
  let host: RemoteHost;
  before(async () => {
    live = await startEtcd();
    for (let n = 0; n < 9; n += 1) live.ctl(3, "put", `/registry/k${n}`, "v");
    live.ctl(3, "put", "/registry/k1", "w");
    live.ctl(3, "del", "/registry/k2");
    mkdirSync(programFolder);
    writeFileSync(join(programFolder, "etcdctl"), compactingEtcdctl(live));
    chmodSync(join(programFolder, "etcdctl"), 0o755);
    host = playedHere();
  });
  after(async () => {
    await live.remove();
    rmSync(folder, { recursive: true });
  });

  function playedHere(): RemoteHost {
    const here = (script: string) => `PATH=${programFolder}:$PATH; ${script}`;
    const unused = () => Promise.reject(new Error("not played"));
    return {
      name: "master-1.example.com",
      address: "192.0.2.1",
      ask: (script, options) => localRunner.ask(here(script), options),
      run: (script, options) => localRunner.run(here(script), options),
      hold: unused,
      stream: (script) => {
        const child = spawn("/bin/sh", ["-c", here(script)], { stdio: ["ignore", "pipe", "inherit"] });
        const done = new Promise<{ code: number; stderr: string }>((resolve) =>
          child.once("close", (code) => resolve({ code: code ?? 255, stderr: "" })),
        );
        // As over SSH, unread output is kept when the process exits. Node.js would discard a child's unread output.
        return Promise.resolve({ stdout: child.stdout.pipe(new PassThrough()), done });
      },
    };
  }

  const archive = join(folder, "archive");
  const order = (run: string, over: Partial<SnapshotOptions> = {}): SnapshotOptions => ({
    directory: join(folder, "backup"),
    archive,
    run,
    date: "20261123",
    log: () => undefined,
    endpoint: "https://192.0.2.1:2379",
    via: "host",
    folders: findEtcdFolders(`ETCD_DATA_DIR=${live.data}`, "shell", []),
    liveRevision: "1",
    v2: false,
    rehearsal: "this machine",
    ...over,
  });
  const named = (run: string) => readdirSync(join(archive, host.name)).filter((file) => file.includes(run));
  const compact = (times: number) => writeFileSync(compactions, "once\n".repeat(times));

  test("is compared with the live key count and test-restored, and its manifest has the cluster, members and version", async () => {
    const lines: string[] = [];
    const history = { recovery: "20261122-120000-00000b", earlierRecoveries: ["20261121-120000-00000a"] };
    const record = await takeSnapshot(host, order("good", { log: (text) => lines.push(text), history }));
    const { rehearsal } = record;
    assert.ok(rehearsal.rehearsed, JSON.stringify(rehearsal));
    assert.deepEqual([record.liveKeys, rehearsal.keys, rehearsal.revision], [8, 8, record.revision]);
    assert.notEqual(record.keys, record.liveKeys, "status counts something else");
    assert.match(
      lines.join("\n"),
      /master-1\.example\.com: test restore passed on this machine with etcd \S+ in \S+ s: 8 keys at revision \d+, the same as in the live cluster/,
    );
    const manifest = JSON.parse(readFileSync(manifestPath(record.archive), "utf8")) as Record<string, unknown>;
    const [id = "", , name, peer] = live.ctl(3, "member", "list").trim().split(", ");
    assert.deepEqual(manifest["members"], [{ id, name, peerURLs: [peer] }]);
    assert.deepEqual(manifest["rehearsal"], rehearsal);
    assert.equal(manifest["memberId"], id);
    assert.deepEqual(setHistorySchema.parse(manifest), history);
    assert.match(String(manifest["clusterId"]), /^[0-9a-f]{1,16}$/);
    assert.ok(String(manifest["clusterId"]) !== id && String(manifest["version"]) === rehearsal.etcd);
  });

  test("is taken on the next member if the first has a full disk, and is recent only while it is intact", async (t) => {
    const [full, directory] = ["master-0.example.com", join(folder, "backup")];
    mkdirSync(join(directory, full), { recursive: true });
    execFileSync("mount", ["-t", "tmpfs", "-o", "size=16k", "none", join(directory, full)]);
    t.after(() => execFileSync("umount", [join(directory, full)]));
    const warnings: string[] = [];
    const session = {
      ...order("120000-abcdef"),
      encryption: () => undefined,
      once: (): SetOwner => ({ id: "a".repeat(16), stack: stackMarkOf(folderOfStack(archive, host.name).settings) }),
      host: (name: string): RemoteHost => ({
        ...host,
        name,
        run: (script, options) =>
          host.run(script, options).catch((error: unknown) => {
            throw Object.assign(error as Error, { host: name });
          }),
      }),
      pages: { log: { warn: (text: string) => warnings.push(text) } },
    };
    const entry = { keeps: { address: host.address, roles: ["etcd"] } };
    const change = {
      hosts: { [full]: entry, [host.name]: entry },
      settings: { nodes: {}, loadBalancers: {}, backup: { directory, rehearsal: false } },
    };
    const context = { session, change, log: () => undefined } as unknown as StepContext;
    const member = { host: host.name, endpoint: session.endpoint, via: session.via, folders: session.folders };
    const record = await applySnapshot(context, {
      ...member,
      do: "snapshot",
      host: full,
      title: "",
      revision: "1",
      v2: false,
      fallbacks: [member],
    });
    assert.equal(record.member, host.name);
    assert.match(warnings.join(), /master-0\S+ cannot store the etcd snapshot.*not enough disk space/);

    const noon = Date.UTC(2026, 10, 23, 12);
    const isFound = (from: number, master = host.name) =>
      hasSnapshotBetween(folderOfStack(archive, master), from, from + 10);
    assert.deepEqual(await Promise.all([isFound(noon), isFound(noon + 1), isFound(noon - 11), isFound(noon, full)]), [
      true,
      false,
      false,
      false,
    ]);
    writeFileSync(record.archive, "damaged");
    assert.equal(await isFound(noon), false);
  });

  describe("on a disk with less than 15% free", () => {
    const directory = join(folder, "low");
    const onHost = () => readdirSync(join(directory, host.name));
    const low = (): RemoteHost => ({
      ...host,
      run: (script, options) =>
        host.run(`df() { echo; echo "/dev/sda1 41943040 40265318 1677722 96% /"; }; ${script}`, options),
    });

    test("is deleted on the host once it is fetched, like the v2 store", async () => {
      const record = await takeSnapshot(low(), order("low", { directory, v2: true, rehearsal: "nowhere" }));
      assert.deepEqual(onHost(), []);
      const manifest = JSON.parse(readFileSync(manifestPath(record.archive), "utf8")) as typeof record;
      for (const copy of [record, record.v2, manifest, manifest.v2]) {
        assert.ok(copy?.path === "" && existsSync(copy.archive));
        assert.match(copy.noHostCopy ?? "", /would have less than 15% of its file system free/);
      }
    });

    test("is deleted by the host itself if the run dies during the download", async () => {
      const dying: RemoteHost = {
        ...low(),
        stream: async (script) => {
          assert.equal(onHost().filter((file) => file.endsWith(".db.part")).length, 1);
          const child = spawn("/bin/sh", ["-c", `read -r go; ${script}`]);
          await once(child.stdout.destroy(), "close");
          child.stdin.end("\n");
          await once(child, "close");
          throw new Error(`left ${onHost().length} files`);
        },
      };
      await assert.rejects(takeSnapshot(dying, order("dies", { directory })), /left 0 files/);
    });
  });

  test("without a test restore says so in the record, the manifest and the output", async () => {
    const lines: string[] = [];
    const record = await takeSnapshot(host, order("quiet", { rehearsal: "nowhere", log: (text) => lines.push(text) }));
    assert.deepEqual(record.rehearsal, { rehearsed: false, why: "backup.rehearsal is false" });
    assert.match(readFileSync(manifestPath(record.archive), "utf8"), /"why":"backup\.rehearsal is false"/);
    assert.match(lines.join("\n"), /SKIPPED the test restore of the snapshot: backup\.rehearsal is false/);
  });

  test("is verified although etcd stalls for longer than etcdctl's default timeout of 5 s", async () => {
    writeFileSync(stall, "");
    const record = await takeSnapshot(host, order("stalled", { rehearsal: "nowhere" }));
    assert.deepEqual([record.liveKeys, existsSync(stall)], [8, false]);
  });

  test("whose revision was compacted before it was counted is taken again, once", async () => {
    compact(1);
    const lines: string[] = [];
    const record = await takeSnapshot(host, order("again", { log: (text) => lines.push(text) }));
    assert.equal(record.liveKeys, 8);
    assert.match(
      lines.join("\n"),
      /taking the snapshot again, because etcd compacted its history before the first snapshot could be verified/,
    );
    compact(2);
    await assert.rejects(
      takeSnapshot(host, order("never")),
      /Verifying the etcd snapshot on master-1\.example\.com failed: .*compacted \(discarded\) the revision of the snapshot\. .* This happened twice in this run/,
    );
    assert.deepEqual(named("never"), []);
    assert.ok(!existsSync(compactions) || readFileSync(compactions, "utf8") === "");
  });

  test("whose restored key count differs from the live count is not stored under its final name", async () => {
    const lying = {
      ...localRunner,
      name: "here",
      run: (s: string, options: Parameters<RemoteHost["run"]>[1]) =>
        localRunner.run(s.replace(/"\$count"$/m, "7"), options),
    };
    await assert.rejects(
      takeSnapshot(host, order("wrong", { rehearsal: lying })),
      /has 7 keys at revision \d+, but the live cluster had 8/,
    );
    assert.deepEqual(named("wrong"), []);
    assert.deepEqual(readdirSync(live.data), ["member"]);
  });
});
