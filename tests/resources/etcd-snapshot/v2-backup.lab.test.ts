/** Tests that a real etcd starts from a backup of the v2 store and has all its keys. */
import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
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
import { after, before, describe, test } from "node:test";
import { findEtcdFolders } from "../../../providers/cluster/etcd/folders.ts";
import { v2BackupScript } from "../../../providers/cluster/etcd/snapshot-script.ts";
import { backupLocation } from "../../../providers/formats/backup-names.ts";
import { type Etcd, hasEtcdPrograms, startEtcd } from "./etcd.ts";

const skip = hasEtcdPrograms ? false : "there is no etcd here (apt-get install etcd-server etcd-client)";
const folder = mkdtempSync(join(tmpdir(), "v2-"));
const keys = Array.from({ length: 7 }, (_, n) => `/openshift.com/network/subnets/10.128.${n}.0-23`);

/** Starts a one-member cluster from the backup in `data`, as docs/restore-files.md describes for the v2 store. */
const startFromBackup =
  "etcd --force-new-cluster --enable-v2 --data-dir data --name alone --listen-client-urls unix://c:0 --advertise-client-urls unix://c:0 --listen-peer-urls unix://p:0";

describe("a v2 backup", { skip }, () => {
  let live: Etcd;
  before(async () => {
    // Make raft take a snapshot every 10 entries. In etcd 3.2, the default is 100,000.
    live = await startEtcd(["--snapshot-count", "10"]);
    for (const key of keys) live.ctl(2, "set", key, "x");
    for (let n = 0; n < 30; n += 1) live.ctl(3, "put", `/registry/k${n}`, "v");
    live.ctl(2, "rm", keys[0] ?? "");
    live.ctl(2, "set", keys[1] ?? "", "y");
  });
  after(async () => {
    await live.remove();
    rmSync(folder, { recursive: true });
  });

  /** Writes an etcdctl wrapper that modifies the backup. */
  function etcdctl(name: string, backup: string): string {
    const bin = join(folder, name);
    mkdirSync(bin);
    writeFileSync(
      join(bin, "etcdctl"),
      `#!/bin/sh
for word; do last=$word; done
case "$*" in
  *backup*) ${backup} ;;
  *) exec /usr/bin/etcdctl "$@" ;;
esac\n`,
    );
    chmodSync(join(bin, "etcdctl"), 0o755);
    return bin;
  }

  /**
   * Imitates etcd 3.2, whose backup keeps the v3 entries in the log and has no database. etcd 3.4 keeps them with
   * --with-v3, but then waits for the database of the running etcd.
   */
  const withoutDatabase = (): string => {
    const copy = mkdtempSync(join(folder, "copy-"));
    return `cp -r ${live.data}/member ${copy} && /usr/bin/etcdctl backup --data-dir ${copy} --backup-dir "$last" --with-v3 && rm "$last/member/snap/db"`;
  };

  /**
   * Runs the backup script, unpacks the result, and starts an etcd from it.
   * @param later the number of keys written between the backup and the snapshot that supplies a missing database
   */
  async function restored(
    run: string,
    backup: string,
    later = 0,
  ): Promise<{ ctl: Etcd["ctl"]; end: () => Promise<void> }> {
    const bin = etcdctl(run, backup);
    const place = backupLocation("etcd-v2", "m", { directory: join(folder, "backup"), run, date: "20261123" });
    const script = v2BackupScript(place, {
      via: "host",
      run,
      folders: findEtcdFolders(`ETCD_DATA_DIR=${live.data}`, "shell", []),
    });
    execFileSync("/bin/sh", ["-c", script], {
      env: { PATH: `${bin}:${process.env["PATH"] ?? ""}` },
    });
    assert.deepEqual(readdirSync(live.data), ["member"], "nothing stays in etcd's folder");
    const cwd = mkdtempSync(join(folder, "restored-"));
    mkdirSync(join(cwd, "data"));
    execFileSync("tar", ["-xzpf", place.part, "-C", join(cwd, "data")]);
    const database = join(cwd, "data/member/snap/db");
    if (!existsSync(database)) addDatabase(database, later);
    return start(cwd);
  }

  /** Adds the database from a snapshot that is taken after the backup, as docs/restore-files.md describes. */
  function addDatabase(path: string, later: number): void {
    for (let n = 0; n < later; n += 1) live.ctl(3, "put", `/registry/later${n}`, "v");
    live.ctl(3, "snapshot", "save", "later.db");
    writeFileSync(path, readFileSync(join(live.folder, "later.db")).subarray(0, -32));
  }

  async function start(cwd: string): Promise<{ ctl: Etcd["ctl"]; end: () => Promise<void> }> {
    const child = spawn("/bin/sh", ["-c", `exec ${startFromBackup}`], { cwd, stdio: "ignore" });
    const gone = new Promise<void>((resolve) => child.once("exit", () => resolve()));
    const ctl: Etcd["ctl"] = (api, ...args) =>
      execFileSync("etcdctl", ["--endpoints", "unix://c:0", ...args], {
        cwd,
        env: { PATH: process.env["PATH"], ETCDCTL_API: String(api) },
        encoding: "utf8",
        stdio: ["ignore", "pipe", "ignore"],
        timeout: 60_000,
      });
    const end = () => (child.kill("SIGTERM"), gone);
    for (let i = 0; ; i += 1) {
      await new Promise((resolve) => setTimeout(resolve, 200));
      if (child.exitCode !== null) throw new Error(`etcd does not start from the backup (exit ${child.exitCode})`);
      try {
        ctl(2, "ls", "/");
        return { ctl, end };
      } catch (error) {
        if (i < 300) continue;
        await end();
        throw error;
      }
    }
  }

  const count = (ctl: Etcd["ctl"]) => {
    const printed = ctl(3, "get", "", "--prefix", "--keys-only", "--limit=1", "-w", "json");
    return (JSON.parse(printed) as { count?: number }).count ?? 0;
  };
  const listed = (ctl: Etcd["ctl"]) => ctl(2, "ls", "/openshift.com/network/subnets").trim().split("\n").sort();

  test("from etcd 3.4 starts as a new one-member cluster with every v2 key", async () => {
    const { ctl, end } = await restored("whole", `exec /usr/bin/etcdctl "$@"`);
    try {
      assert.deepEqual(listed(ctl), keys.slice(1));
      assert.equal(ctl(2, "get", keys[1] ?? ""), "y\n");
      assert.equal(ctl(2, "member", "list").trim().split("\n").length, 1);
      ctl(2, "set", "/new", "1");
    } finally {
      await end();
    }
  });

  test("from etcd 3.2 starts with the database of a snapshot, and accepts new v3 keys", async () => {
    const { ctl, end } = await restored("old", withoutDatabase());
    try {
      assert.deepEqual(listed(ctl), keys.slice(1));
      assert.equal(count(ctl), 30);
      ctl(3, "put", "/registry/new", "1");
      assert.equal(count(ctl), 31);
    } finally {
      await end();
    }
  });

  test("from etcd 3.2 has every v2 key even if the cluster was written to before the snapshot", async () => {
    const { ctl, end } = await restored("ahead", withoutDatabase(), 30);
    try {
      assert.deepEqual(listed(ctl), keys.slice(1));
      assert.equal(ctl(2, "get", keys[1] ?? ""), "y\n");
    } finally {
      await end();
    }
  });

  test("cannot start an etcd without a database", async () => {
    const cwd = mkdtempSync(join(folder, "without-"));
    execFileSync("etcdctl", ["backup", "--data-dir", live.data, "--backup-dir", join(cwd, "data")], {
      env: { PATH: process.env["PATH"], ETCDCTL_API: "2" },
      stdio: "ignore",
    });
    rmSync(join(cwd, "data/member/snap/db"));
    await assert.rejects(start(cwd), /etcd does not start from the backup/);
  });
});
