/** Runs the real probe and archive scripts on a master whose logs, users and etcd data are in other folders. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { basename, dirname } from "node:path";
import { after, it } from "node:test";
import { probeAuditLogs } from "../../../providers/cluster/archive/collect-audit-logs.ts";
import { configuredContentOf } from "../../../providers/cluster/archive/configured-content.ts";
import {
  parsePreparedArchive,
  prepareArchiveScript,
  streamArchiveScript,
} from "../../../providers/cluster/archive/script.ts";
import { linkMountedFilesScript } from "../../../providers/cluster/drill/boot-scripts.ts";
import { probeConfiguredPaths } from "../../../providers/cluster/master/collect.ts";
import type { MasterFacts } from "../../../providers/cluster/master/facts.ts";
import { backupLocation } from "../../../providers/formats/backup-names.ts";
import { ifReachable } from "../../../providers/formats/facts.ts";
import type { RemoteHost } from "../../../providers/remote/host/host.ts";
import { localRunner } from "../../../providers/remote/machine/local-host.ts";

// A mount below /tmp would not be saved.
const root = mkdtempSync("/var/lib/configured-content-");
after(() => rmSync(root, { recursive: true }));
const MiB = 2 ** 20;
function put(path: string, bytes = 1): void {
  mkdirSync(dirname(`${root}/${path}`), { recursive: true });
  writeFileSync(`${root}/${path}`, Buffer.alloc(bytes, "x"));
}
const run = (script: string): Buffer => execFileSync("sh", ["-c", script], { stdio: "pipe" });

const facts = {
  ...{ identity: { hostname: "m" }, pods: [], disabledPods: [] },
  manifests: [`spec: { volumes: [{ hostPath: { path: ${root}/link } }] }`],
  files: {
    etcdConf: { text: `ETCD_DATA_DIR=${root}/etcd\nETCD_WAL_DIR=${root}/wal` },
    masterConfig: {
      text: `auditConfig: { auditFilePath: ${root}/link/our logs/audit.log }
oauthConfig: { identityProviders: [{ provider: { file: ${root}/our users } }] }`,
    },
  },
} as unknown as MasterFacts;
const probe = async () => ifReachable(await probeConfiguredPaths(localRunner as RemoteHost, facts)) ?? assert.fail();

it("the archive and its estimate have the configured files, and no audit log", async () => {
  const { backupBytes: standardBytes } = await probe();
  for (const ending of [".log", "-2026-01-02T03-04-05.000.log", ".log.1", ".log-20260102.gz"])
    put(`disk/our logs/audit${ending}`, MiB);
  for (const path of ["disk/our logs/audit-policy.yaml", "disk/audit.log"]) put(path);
  put("our users", MiB);
  symlinkSync("disk", `${root}/link`);
  const { mounted: paths, auditLogs } = configuredContentOf(facts);
  const place = backupLocation("master", "m", { directory: `${root}/backup`, run: "r", date: "20261123" });
  const prepare = prepareArchiveScript(place, { paths, auditLogs, notedIfMissing: [], packages: false });
  const sizes = [parsePreparedArchive(run(prepare).toString()).announced, (await probe()).backupBytes - standardBytes];
  assert.deepEqual(
    sizes.map((bytes) => Math.floor(bytes / MiB)),
    [1, 1],
  );
  const list = execFileSync("tar", ["-tz"], { input: run(streamArchiveScript(place, "tar.gz")), encoding: "utf8" });
  assert.deepEqual(
    list
      .match(/^.*[^/\n]$/gm)
      ?.map((path) => basename(path))
      .sort(),
    ["absent.txt", "audit-policy.yaml", "audit.log", "link", "our users"],
  );
});

it("a retired master's audit logs are listed once each, unless they are on a network mount", async () => {
  for (const name of ["audit.log", "audit.log.1.gz", "audit-policy.yaml"]) put(`old logs/${name}`);
  const paths = [`${root}/old logs/audit.log`, `${root}/none/audit.log`];
  assert.deepEqual(await probeAuditLogs(localRunner as RemoteHost, paths), [paths[0], `${paths[0]}.1.gz`]);
  const ask: RemoteHost["ask"] = (script, options) => localRunner.ask(`stat() { echo nfs; }\n${script}`, options);
  assert.deepEqual(await probeAuditLogs({ ...localRunner, ask } as RemoteHost, paths), []);
});

it("etcd's data is found in either of its folders", async () => {
  for (const path of ["etcd/member", "wal/0.wal"]) {
    assert.equal((await probe()).etcdData, false);
    put(path);
    assert.equal((await probe()).etcdData, true);
    rmSync(`${root}/${path}`);
  }
});

it("a drill finds a file where the API's pod mounts it", () => {
  put("site/key");
  const script = linkMountedFilesScript({ [`${root}/pod/key`]: `${root}/site/key` });
  assert.equal(run(`${script}\ncat ${root}/pod/key`).toString(), "x");
});
