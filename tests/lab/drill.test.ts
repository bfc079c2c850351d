/** Tests nightly backups and drills. Broken backups are reported with their cause, and stop a retirement. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { cpSync, existsSync, readFileSync, readdirSync, rmSync, statSync, symlinkSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { test } from "node:test";
import { generateX25519Identity, identityToRecipient } from "age-encryption";
import { workFolder } from "../../lab/cluster.ts";
import { installSingleFilePrograms } from "../../lab/drill-programs.ts";
import { resetLab } from "../../lab/lab.ts";
import { stackFiles } from "../../lab/stack.ts";
import { type BackupSet, backupSetsOf } from "../../providers/backup/sets.ts";
import { storedBackups } from "../../providers/backup/store/stored-sets.ts";
import { sha256Hex } from "../../providers/formats/text/sha256.ts";
import { flipByteIn, newCaShell, repackBackup, updateManifest } from "../backup/drill/corrupt.ts";
import { onlyWithAll } from "../support/samples.ts";
import { assertWrongEtcdCaReported, bootedBy, drillFailureAfter, archiveInSet, newestSet } from "./drills.ts";
import { assertMembers, assertNothingToDo, refusedPreview } from "./members.ts";
import {
  TestStack,
  assertSucceeded,
  fingerprintOf,
  labEtcdctl,
  makeLeader,
  memberIdsOn,
  runScriptOn,
} from "./stack.ts";

const { archive } = stackFiles;
const scratch = (name: string): string => join(workFolder, name);
const oneLine = (text: string): string => text.replaceAll(/\s+/g, " ");
let stack: TestStack;

const setBackupKey = (key: string, value: string): TestStack =>
  stack.edit((text) =>
    text.replace(new RegExp(`^ {4}${key}: .*\n`, "m"), "").replace(/^ {4}directory: .*\n/m, `$&    ${key}: ${value}\n`),
  );

const upWithStamp = (stamp: string) => stack.edit((text) => text.replace(/stamp: "\w+"/, `stamp: "${stamp}"`)).up();

/** Lists the sets that still have files, newest first. The hosts must have the same files as this machine. */
async function setsOnBothSides(): Promise<string[]> {
  const here = await storedBackups(archive);
  const listings = ["master-0", "master-1", "master-2"].map((host) => runScriptOn(host, "ls /backup/*/"));
  const there = (await Promise.all(listings)).flatMap(({ output }) => output.trim().split("\n"));
  assert.deepEqual(
    there.toSorted(),
    here.flatMap((file) => (file.kind === "project" ? [] : basename(file.archive))).toSorted(),
  );
  const setsWith = (wanted: string) => here.flatMap(({ kind, set }) => (kind === wanted ? set : [])).toSorted();
  assert.deepEqual(setsWith("project"), setsWith("etcd-snapshot"));
  return backupSetsOf(here, Date.now()).map(({ name }) => name);
}

/** With `keep: 1`, that is the newest set, the first of its day, and the one that booted last. */
async function assertOnlyKept(booted: string): Promise<void> {
  const sets = await setsOnBothSides();
  const [newest = ""] = sets;
  const firstOfDay = sets.findLast((name) => name.startsWith(newest.slice(0, 8)));
  assert.deepEqual(new Set(sets), new Set([newest, booted, firstOfDay]));
}

/** Replaces the set's snapshot with one from an etcd that has these keys. */
function replaceSnapshot(set: BackupSet, keys: Readonly<Record<string, string>>): void {
  const script = `ip link set lo up; PATH=$0:$PATH; export ETCDCTL_API=3; rm -rf other.etcd; etcd --data-dir other.etcd 2>/dev/null &
until etcdctl endpoint health; do kill -0 $!; sleep 0.2; done; out=$1; shift
while [ $# != 0 ]; do etcdctl put -- "$1" "$2"; shift 2; done; etcdctl snapshot save "$out"`;
  const snapshot = archiveInSet(set, "etcd-snapshot");
  const args = [
    "--net",
    "--pid",
    "--fork",
    "sh",
    "-ec",
    script,
    stackFiles.programs,
    snapshot,
    ...Object.entries(keys).flat(),
  ];
  execFileSync("unshare", args, { cwd: workFolder, stdio: "pipe" });
  updateManifest(snapshot);
}

async function assertBrokenSetsReported(): Promise<void> {
  const ofMaster = (set: BackupSet, script: string): void =>
    repackBackup(archiveInSet(set, "master", "master-0"), script);
  const first = ["--master", "master-0.example.com"];
  assert.match(
    await drillFailureAfter(stack, (set) => flipByteIn(archiveInSet(set, "master", "master-2"), 999)),
    /master-2\S+\.tar\.gz is damaged\. Its SHA-256 hash is /,
  );
  const pages = await drillFailureAfter(stack, (set) => {
    flipByteIn(archiveInSet(set, "etcd-snapshot"), 99_999);
    updateManifest(archiveInSet(set, "etcd-snapshot"));
  });
  assert.match(pages, /^The drill failed while restoring \S+\.db\. .*sha256/);

  assert.match(
    await drillFailureAfter(stack, (set) => ofMaster(set, newCaShell("etc/origin/master/ca", "stranger")), ...first),
    /^\S+admin\.kubeconfig in the backup of master-0\S+ is signed by the wrong CA\. The certificate is signed by "openshift-signer@\d+"\. That CA is missing from the CA file \/etc\/origin\/master\/ca\.crt in the backup of master-0\S+ The CA file starts with a different CA, "stranger"/,
  );
  await assertWrongEtcdCaReported(stack, "master-0");

  execFileSync("sh", ["-c", newCaShell("other", "other-signer")], { cwd: workFolder, stdio: "pipe" });
  const published = "/kubernetes.io/configmaps/kube-system/extension-apiserver-authentication";
  assert.match(
    await drillFailureAfter(stack, (set) =>
      replaceSnapshot(set, { [published]: readFileSync(scratch("other.crt"), "utf8") }),
    ),
    /snapshot is from a different cluster .* trusts the CA "other-signer"\. .* The snapshot is .*\.db/,
  );
  assert.match(
    await drillFailureAfter(stack, (set) => replaceSnapshot(set, { "/registry/pods/a": "b" })),
    /snapshot is empty, or belongs to another cluster/,
  );
  assert.match(
    await drillFailureAfter(
      stack,
      (set) => ofMaster(set, "rm etc/origin/master/serviceaccounts.private.key"),
      ...first,
    ),
    /^In the drill \(test boot\), the API server from the backup of master-0\S+ did not start\. .*serviceaccounts\.private\.key/,
  );
}

test("the set of the first `up` boots, and is compared with the live cluster", async () => {
  await resetLab({ masters: 3 });
  stack = await TestStack.create("drill", 3);
  assertSucceeded(await stack.up());
  assertSucceeded(await runScriptOn("master-0", "oc create namespace since"));
  const { snapshot } = (await stack.outputs()) as { snapshot: { revision: string } };
  const booted = await bootedBy(stack, "--master", "master-2.example.com");
  assert.deepEqual(
    [booted.master, booted.member, booted.revision],
    ["master-2.example.com", "master-2.example.com", snapshot.revision],
  );
  const [nodes, projects] = booted.objects;
  assert.deepEqual(
    [nodes, projects],
    [
      { kind: "Nodes", backup: 3, today: 3 },
      { kind: "projects", backup: 5, today: 6 },
    ],
  );
  assert.equal(booted.certificates.length, 9);
  assert.deepEqual(booted.lacks.images, ["localhost:5000/lab/pod:v1"]);
  assert.deepEqual(booted.lacks.others, ["the data in volumes and in the registry (never included in these backups)"]);
  // The booted API wrote its lease and endpoints to its own etcd.
  assert.equal(
    (await runScriptOn("master-0", "oc get endpoints kubernetes -o 'jsonpath={..ip}' | wc -w")).output,
    "3\n",
  );
});

test("a broken set is reported with its cause, and doctor shows the failure", onlyWithAll, async () => {
  await assertBrokenSetsReported();
  const { output } = await stack.own("doctor");
  assert.match(
    oneLine(output),
    /Last drill \(test boot of a backup\): - FAILED on .* did not start\. .*- Passed on 20\d\d.* backup set /,
  );
});

test(
  "a set from another cluster with the same CAs is detected by comparing it with the live cluster",
  onlyWithAll,
  async () => {
    const other = await drillFailureAfter(stack, (set) => replaceSnapshot(set, { "/kubernetes.io/other": "cluster" }));
    assert.match(
      other,
      /works, but belongs to another cluster\. The UID of the kube-system namespace .* It is \S+ in \S+, but \S+ in the live cluster/,
    );
  },
);

test(
  "the programs are copied once from the static pods and the host, are reused when no host responds, and boot the set",
  onlyWithAll,
  async (context) => {
    const config = readFileSync(stack.config, "utf8");
    context.after(() => writeFileSync(stack.config, config));
    stack.edit((text) => text.replace(/^ {4}programs: .*\n/m, ""));
    // The lab's `openshift` and `oc` are scripts that need other files on their host, so the drill fails when it runs
    // them.
    const [first, second] = [await stack.own("drill"), await stack.own("drill")];
    assert.match(
      first.output,
      /downloading the openshift binary from master-0[^]*downloading the oc [^]*downloading the etcd [^]*downloading the etcdctl /,
    );
    assert.match(
      second.output,
      /^(?![^]*downloading)[^]*\n +The drill cannot run the oc binary on this machine\. .*kubectl: No such file/,
    );
    const kept = (name: string): string =>
      join(archive, "_programs", name, readdirSync(join(archive, "_programs", name)).sort()[0] ?? "");
    const sources = {
      openshift: join(workFolder, "../lab/files/openshift"),
      oc: join(workFolder, "../lab/files/oc"),
      etcd: join(stackFiles.programs, "etcd"),
      etcdctl: join(stackFiles.programs, "etcdctl"),
    };
    for (const [name, source] of Object.entries(sources)) {
      assert.equal(kept(name), join(archive, "_programs", name, sha256Hex(readFileSync(source))));
      assert.equal(statSync(kept(name)).mode & 0o777, 0o700);
    }
    stack.edit((text) => text.replace(/^ {4}user: root\n/m, "$&    port: 9\n"));
    assert.equal(
      oneLine((await stack.own("drill")).output).replace(/\[ *\d+ s\]/g, ""),
      oneLine(second.output).replace(/\[ *\d+ s\]/g, ""),
    );

    cpSync(stackFiles.programs, scratch("mixed"), {
      recursive: true,
      verbatimSymlinks: true,
      filter: (path) => !/etcd(ctl)?$/.test(path),
    });
    for (const name of ["etcd", "etcdctl"]) symlinkSync(kept(name), join(scratch("mixed"), name));
    const booted = await bootedBy(stack, "--programs", scratch("mixed"));
    assert.match(booted.todayUnknown ?? "", /on master-0\.example\.com failed: no SSH connection/);
    assert.deepEqual(booted.objects[0], { kind: "Nodes", backup: 3 });

    // The downloaded `openshift` prints its version, but lacks the files that it needs to start.
    rmSync(join(scratch("mixed"), "openshift"));
    symlinkSync(kept("openshift"), join(scratch("mixed"), "openshift"));
    assert.match(
      oneLine((await stack.own("drill", "--programs", scratch("mixed"))).output),
      /no backup was tested\. The drill cannot run the API server on this machine\. .*\/opt\/lab\/\S+: not found/,
    );
    assertSucceeded(await stack.own("backup", "check"));

    stack.edit((text) => text.replace(/^ {4}port: 9\n/m, ""));
    await installSingleFilePrograms("master-0", stackFiles.programs);
    assert.deepEqual((await bootedBy(stack)).objects[0], { kind: "Nodes", backup: 3, today: 3 });
  },
);

test(
  "`backup` changes nothing else even with a deleted line and pending drift, and the state accepts its set",
  onlyWithAll,
  async () => {
    // The set of the first `up` is the first of its day, and so would outlive this test.
    assertSucceeded(await upWithStamp("second"));
    await bootedBy(stack);
    const config = readFileSync(setBackupKey("keep", "1").config, "utf8");
    const old = await newestSet();
    assertSucceeded(
      await runScriptOn(
        "lb-0",
        "cp -a /etc/haproxy/haproxy.cfg /root/whole && sed -i /master1/d /etc/haproxy/haproxy.cfg",
      ),
    );
    const hosts = ["master-0", "master-2", "lb-0"];
    const prints = async (): Promise<string[][]> =>
      (await Promise.all(hosts.map(fingerprintOf))).map((lines) => lines.filter((line) => !line.startsWith("/backup")));
    const before = [await prints(), await memberIdsOn("master-0")];
    const ran = await stack.drop("master-2").own("backup");
    assertSucceeded(ran);
    assert.match(
      ran.output,
      /Created and verified backup set \S+ It is stored on the hosts and in \S+\nThe set contains the files of 2 masters, the configuration of 2 etcd members and an etcd snapshot\.\n/,
    );
    assert.deepEqual([await prints(), await memberIdsOn("master-0")], before);
    assertSucceeded(await runScriptOn("lb-0", "mv /root/whole /etc/haproxy/haproxy.cfg"));

    writeFileSync(stack.config, config);
    assert.deepEqual(await stack.own("backup", "--quiet").then(({ code, output }) => [code, output]), [0, ""]);
    // The set that the state refers to is kept until a newer one has booted.
    await assertOnlyKept(old.name);
    await bootedBy(stack);
    const booted = await newestSet();
    assertSucceeded(await stack.own("backup"));
    await assertOnlyKept(booted.name);
    await assertNothingToDo(stack);
    assertSucceeded(await stack.refresh());
    assertSucceeded(await stack.up());
    const now = await newestSet();
    const { backups, snapshot } = (await stack.outputs()) as {
      backups: Record<string, { archive: string }>;
      snapshot: { archive: string };
    };
    assert.deepEqual(
      [backups["master-2.example.com"]?.archive, snapshot.archive],
      [archiveInSet(now, "master", "master-2"), archiveInSet(now, "etcd-snapshot")],
    );
    // The `up` with a new stamp, and three runs of `backup`.
    assert.equal((await stack.own("record")).output.match(/ done\n +take backups /g)?.length, 4);
  },
);

test(
  "a night without a snapshot removes nothing, and the drill reports the set that it skipped",
  onlyWithAll,
  async () => {
    const before = await setsOnBothSides();
    const onAll = (script: string) =>
      Promise.all(["master-0", "master-1", "master-2"].map((host) => runScriptOn(host, script)));
    // The snapshot script runs du to get the size of etcd's data.
    await onAll(
      'printf \'#!/bin/sh\\ncase "$*" in *-skx*) exit 1 ;; esac; exec /usr/bin/du "$@"\' >/usr/local/sbin/du; chmod +x /usr/local/sbin/du',
    );
    const ran = await stack.own("backup", "--quiet").finally(() => onAll("rm /usr/local/sbin/du"));
    assert.equal(ran.code, 1);
    assert.match(
      ran.output,
      /contains the files of 3 masters, the configuration of 3 etcd members and no etcd snapshot\.\n/,
    );
    const [failed = "", ...others] = await setsOnBothSides();
    assert.deepEqual(others, before);
    const drill = await stack.own("drill", "--quiet");
    assert.deepEqual(
      [drill.code, drill.output],
      [
        0,
        `Warning: The drill skipped newer backup sets, because they are not usable:\n  - ${failed} has no etcd snapshot\n`,
      ],
    );
  },
);

test(
  "`backup` saves the other masters if one is out of service, and keeps that master's old archive",
  onlyWithAll,
  async () => {
    const kept = archiveInSet(await newestSet(), "master", "master-1");
    const config = "/etc/origin/master/master-config.yaml";
    assertSucceeded(await runScriptOn("master-1", `mv ${config} /root/`));
    const ran = await stack.own("backup", "--quiet");
    assertSucceeded(await runScriptOn("master-1", `mv /root/master-config.yaml ${config}`));
    assert.equal(ran.code, 1);
    assert.match(
      ran.output,
      /^Error: The backup finished with errors\.\s+master-1\S+ was not backed up: its master-config\.yaml is missing or unreadable\.\s+Despite these errors, backup set \S+ in \S+ contains the files of 2 masters, the configuration of 3 etcd members and an etcd snapshot\.\s+Fix these errors/,
    );
    assert.ok(existsSync(kept));
    assert.ok(!existsSync(kept.replaceAll("master-1", "master-0")), "the others are pruned");
  },
);

test("`up` also prunes old sets, once it has taken both the archives and the snapshot", onlyWithAll, async () => {
  await bootedBy(stack);
  const booted = await newestSet();
  assertSucceeded(await upWithStamp("third"));
  await assertOnlyKept(booted.name);
});

test("with `backup.drill`, no member is removed before the encrypted set has booted", onlyWithAll, async () => {
  const identity = await generateX25519Identity();
  writeFileSync(scratch("backup.key"), `${identity}\n`);
  writeFileSync(scratch("backup.pub"), await identityToRecipient(identity));
  setBackupKey("encrypt", scratch("backup.pub"));
  setBackupKey("drill", "true").drop("master-2").acknowledge("below-three-masters", "even-members");
  assert.match(
    await refusedPreview(setBackupKey("programs", scratch("state"))),
    /test boot of the backup cannot run on this machine\. .* \S+\/openshift is missing .*backup\.drill/,
  );
  const preview = await setBackupKey("programs", stackFiles.programs).previewInBrief();
  assert.match(oneLine(preview.output), /back up etcd snapshot on .* test-boot a copy of master-0 on this machine/);

  const key = "/etc/origin/master/serviceaccounts.private.key";
  // Preflight would refuse a missing key. Only a boot reveals a damaged one.
  assertSucceeded(await runScriptOn("master-0", `cp -a ${key} /root/ && echo damaged >${key}`));
  const failed = await stack.up();
  assertSucceeded(await runScriptOn("master-0", `mv /root/serviceaccounts.private.key ${key}`));
  assert.notEqual(failed.code, 0);
  assert.match(
    failed.output,
    /Backup set \S+ did not pass its drill \(test boot\)\.\s+In the drill \(test boot\), the API server from the backup of master-0\S+ did not start/,
  );
  assert.equal((await labEtcdctl("master-0", "member list")).output.trim().split("\n").length, 3);
  assert.equal(
    (await runScriptOn("master-2", "ls /etc/origin/node/pods")).output,
    "apiserver.yaml\ncontroller.yaml\netcd.yaml\n",
  );

  // MasterBackup has already finished with the broken archive, so the drill takes its own.
  await stack.killedBy("Controllers:1:before:kill-engine");
  const { name } = await newestSet();
  const booted = new RegExp(`backup set ${name}: the API server from the backup of master-0\\S+ was ready after`);
  assert.match((await stack.own("record", name.slice(9))).output, booted);
  assert.match((await stack.own("record", "--html")).output, booted);

  assert.match(
    (await stack.own("drill")).output,
    /is encrypted, but no private key is configured\.\s+Set `backup\.identity`/,
  );
  await bootedBy(stack, name, "--identity", scratch("backup.key"));
});

test(
  "that retirement finishes although its master leads etcd, and the state records its drill",
  onlyWithAll,
  async () => {
    await makeLeader("master-2");
    // Other stories restart the API servers.
    const ran = await stack.set("restart", "later").up();
    assertSucceeded(ran);
    assert.match(ran.output, /2 of 2 etcd members healthy/);
    await assertMembers(["master-0", "master-1"], ["master-0", "master-1"]);
    const { snapshot } = (await stack.outputs()) as { snapshot: { drill: { result: string } } };
    assert.equal(snapshot.drill.result, "passed");
  },
);
