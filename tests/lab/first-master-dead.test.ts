/**
 * Retires a dead master that held both CAs, which are taken from an encrypted archive. The new holder then signs a
 * member's certificate, the dead machine comes back, and at last the master is restored on a new machine.
 */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readFileSync, readdirSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { before, test } from "node:test";
import { generateX25519Identity, identityToRecipient } from "age-encryption";
import { containerName, podman } from "../../lab/hosts.ts";
import { resetLab } from "../../lab/lab.ts";
import { stackFiles } from "../../lab/stack.ts";
import { assertCaHolders, caFilesOn } from "./authorities.ts";
import { underClientLoad } from "./members.ts";
import { addSpecialFiles, declareMaster, masterFilesOn, readyMachineFor } from "./replacements.ts";
import { assertBack } from "./returns.ts";
import {
  TestStack,
  assertSucceeded,
  eventually,
  labEtcdctl,
  memberIdsByHost,
  memberIdsOn,
  runScriptOn,
} from "./stack.ts";

const stayingAfterFirst = ["master-1", "master-2", "master-3"];
const [oldFirst, newFirst] = ["master-0", "master-1"];

/**
 * Signs a member's certificate request on the new CA holder, as openshift-ansible does, and verifies the result against
 * the cluster's CA.
 */
async function sign(name: string, address: string): Promise<void> {
  const signed = await runScriptOn(
    newFirst,
    `set -e; cd /etc/etcd/generated_certs; mkdir -p new; cd new
    export SAN=IP:${address},DNS:${name}; config=/etc/etcd/ca/openssl.cnf
    for kind in server peer; do
      openssl req -new -config $config -reqexts etcd_v3_req -nodes -keyout $kind.key -out $kind.csr -subj /CN=${name} 2>/dev/null
      openssl ca -batch -notext -config $config -name etcd_ca -extensions etcd_v3_ca_$kind -in $kind.csr -out $kind.crt 2>/dev/null
      openssl verify -CAfile /etc/etcd/ca.crt $kind.crt
    done`,
  );
  assert.equal(signed.output, "server.crt: OK\npeer.crt: OK\n");
}

let stack: TestStack;
let before0: string;
let ownFiles: string;

before(async () => {
  await resetLab({ masters: 4 });
  stack = await TestStack.create("first-dead");
  const identity = await generateX25519Identity();
  const [key, open] = [join(stackFiles.config, "..", "backup.key"), join(stackFiles.config, "..", "backup.pub")];
  writeFileSync(key, `${identity}\n`, { mode: 0o600 });
  writeFileSync(open, `${await identityToRecipient(identity)}\n`);
  stack.edit((text) => text.replace("    keep: 7\n", `    keep: 1\n    encrypt: ${open}\n    identity: ${key}\n`));
  await addSpecialFiles(oldFirst);
  [before0, ownFiles] = [await caFilesOn(oldFirst), await masterFilesOn(oldFirst)];
  assertSucceeded(await stack.up());
  await podman("kill", containerName(oldFirst));
  // Other stories restart the API servers.
  stack.drop(oldFirst).set("restart", "later");
});

test("the local copies are encrypted, and still had a test restore", async () => {
  const { backups, snapshot } = (await stack.outputs()) as {
    backups: Record<string, { archive: string }>;
    snapshot: { archive: string; rehearsal: { rehearsed: boolean; keys: number } };
  };
  for (const { archive } of [...Object.values(backups), snapshot]) {
    assert.match(archive, /\.age$/);
    assert.match(readFileSync(archive, "latin1"), /^age-encryption/);
    assert.equal(statSync(archive).mode & 0o777, 0o600);
  }
  assert.equal(snapshot.rehearsal.rehearsed, true);
  assert.ok(snapshot.rehearsal.keys > 100);
  const plain = readdirSync(stackFiles.archive, { recursive: true, encoding: "utf8" }).filter((name) =>
    /\.(tar\.gz|tar|db)$/.test(name),
  );
  assert.deepEqual(plain, []);
});

test("is refused with the remedy if its loss is not acknowledged, and with what was searched for if no archive exists", async () => {
  const refused = await stack.preview();
  assert.notEqual(refused.code, 0);
  assert.match(refused.output, /host-gone:master-0\.example\.com/);
  stack.acknowledge("host-gone:master-0.example.com");
  execFileSync("mv", [join(stackFiles.archive, "master-0.example.com"), join(stackFiles.archive, "away")]);
  const without = await stack.preview();
  execFileSync("mv", [join(stackFiles.archive, "away"), join(stackFiles.archive, "master-0.example.com")]);
  assert.notEqual(without.code, 0);
  assert.match(without.output, /etcd's CA/);
  assert.match(without.output, /archive/);
});

test("the preview shows the archive with its age and hash, and up takes both CAs from it", async () => {
  const seen = await stack.preview();
  assertSucceeded(seen);
  const backups = await stack.backups();
  assert.ok(seen.output.includes((backups["master-0.example.com"]?.sha256 ?? "none").slice(0, 12)), "its hash");
  assert.doesNotMatch(
    seen.output,
    /master-0\.example\.com(?:, \S+)*: (back up|stop the API server|stop the controllers)/,
  );
  const ran = await stack.up();
  assertSucceeded(ran);
  assert.equal(await caFilesOn(newFirst), before0);
  await assertCaHolders(stack, newFirst);
  assert.match(readFileSync(stackFiles.inventory, "utf8"), /\[masters\]\nmaster-1\.example\.com\n/);
});

test("only the newest set and the first of its day are kept", async () => {
  stack.edit((text) => text.replace('stamp: "lab"', 'stamp: "lab-2"'));
  assertSucceeded(await stack.up());
  const kept = readdirSync(join(stackFiles.archive, "master-1.example.com")).filter((name) =>
    /^master-1.*\.age$/.test(name),
  );
  assert.ok([1, 2].includes(kept.length), kept.join());
  const there = (await runScriptOn("master-1", "ls /backup/master-1.example.com | grep ^master-1")).output
    .trim()
    .split("\n");
  assert.ok(
    kept.every((name) => there.includes(name.replace(/\.age$/, ""))),
    there.join(),
  );
  // If the dead host has the first snapshot, the other hosts also keep the first set that is complete without it.
  assert.ok(there.length <= kept.length + 1, there.join());
});

test("if the dead host comes back, etcd rejects it, and up reports how to stop it without touching it", async () => {
  const ids = await memberIdsOn(newFirst);
  await podman("start", containerName(oldFirst));
  const nodes = async (): Promise<string> => (await runScriptOn(newFirst, "oc get nodes --no-headers")).output;
  await eventually("it has come back as a Node", 180, async () => {
    const output = await nodes();
    return output.includes("master-0.example.com") ? undefined : output;
  });
  assert.deepEqual(await memberIdsOn(newFirst), ids, "its member is gone for good");
  for (const host of stayingAfterFirst) assert.match((await labEtcdctl(host, "endpoint health")).output, /is healthy/);
  const ran = await stack.up();
  assertSucceeded(ran);
  assert.doesNotMatch(ran.output, /\] \d+\/\d+ /, "a step was carried out");
  assert.match(
    ran.output.replace(/\s+/g, " "),
    /master-0\.example\.com \(192\.168\.55\.8\) was retired, but appears again in the Node list.*Take the machine out of service.*`systemctl disable --now` for origin-node/,
  );
  assert.equal((await runScriptOn(oldFirst, "systemctl is-active origin-node")).output, "active\n");
  // Follow the advice in the message.
  const folder = "/etc/origin/node/pods";
  assertSucceeded(
    await runScriptOn(oldFirst, `mkdir -p ${folder}/disabled && mv ${folder}/*.yaml ${folder}/disabled/`),
  );
  await eventually("its API, controllers and etcd have ended", 120, async () => {
    const { output } = await runScriptOn(oldFirst, "ss -Hltn 'sport = :8443 or sport = :8444 or sport = :2379'");
    return output === "" ? undefined : output;
  });
  assertSucceeded(await runScriptOn(oldFirst, "systemctl disable --now origin-node"));
  assert.match((await runScriptOn(newFirst, "oc delete node master-0.example.com")).output, /deleted/);
  await eventually("the kubernetes service has three addresses", 60, async () => {
    const { output } = await runScriptOn(newFirst, "oc get endpoints kubernetes -o 'jsonpath={..ip}' | wc -w");
    return output === "3\n" ? undefined : output;
  });
});

test("the retired machine can rejoin etcd with empty data and a certificate that the new holder signed", async () => {
  const [name, address] = ["master-0.example.com", "192.168.55.8"];
  await sign(name, address);
  await runScriptOn(
    newFirst,
    "cd /etc/etcd/generated_certs/new && tar -cf - server.crt server.key peer.crt peer.key | base64 -w0",
  ).then(async ({ output }) => {
    const put = await runScriptOn(
      oldFirst,
      `echo ${output.trim()} | base64 -d | tar -xf - -C /etc/etcd && mv /var/lib/etcd/member /var/lib/etcd.old && echo put`,
    );
    assert.equal(put.output, "put\n");
  });
  const added = await labEtcdctl(newFirst, `member add ${name} --peer-urls=https://${address}:2380`);
  assert.match(added.output, /ETCD_INITIAL_CLUSTER="([^"]+)"/);
  const cluster = /ETCD_INITIAL_CLUSTER="([^"]+)"/.exec(added.output)?.[1] ?? "";
  const start = await runScriptOn(
    oldFirst,
    `sed -i -e 's#^ETCD_INITIAL_CLUSTER=.*#ETCD_INITIAL_CLUSTER=${cluster}#' -e 's#^ETCD_INITIAL_CLUSTER_STATE=.*#ETCD_INITIAL_CLUSTER_STATE=existing#' /etc/etcd/etcd.conf
      systemd-run --unit=joined --property=EnvironmentFile=/etc/etcd/etcd.conf /usr/bin/etcd`,
  );
  assertSucceeded(start);
  await eventually("four healthy members", 60, async () => {
    const answers = await Promise.all(
      [oldFirst, ...stayingAfterFirst].map((host) => labEtcdctl(host, "endpoint health 2>&1")),
    );
    return answers.every(({ output }) => output.includes("is healthy"))
      ? undefined
      : answers.map(({ output }) => output).join("");
  });
  assert.equal((await labEtcdctl(newFirst, "member list")).output.trim().split("\n").length, 4);
});

test("the undeclared member is refused with the line to declare it, and nothing is left to do once it is removed manually", async () => {
  const id = (await memberIdsByHost(newFirst)).get(oldFirst) ?? "none";
  const refused = await stack.up();
  assert.notEqual(refused.code, 0);
  assert.match(
    refused.output.replace(/\s+/g, " "),
    new RegExp(
      `is a master of the cluster again\\. master-0\\.example\\.com \\(192\\.168\\.55\\.8\\) is not in the stack configuration, but it appears in: - etcd's member list \\(id ${id}\\) .*Add this entry .* master-0\\.example\\.com: \\{ address: 192\\.168\\.55\\.8 \\}`,
    ),
  );
  assert.equal((await memberIdsOn(newFirst)).length, 4);
  assert.match((await labEtcdctl(newFirst, `member remove ${id}`)).output, /removed from cluster/);
  await eventually("etcd of the retired machine has ended", 60, async () => {
    const { code } = await runScriptOn(oldFirst, "pidof etcd");
    return code === 0 ? "it runs" : undefined;
  });
  const ran = await stack.up();
  assertSucceeded(ran);
  assert.doesNotMatch(ran.output, /\[EtcdMembership\] \d+\/\d+ .*remove etcd member|was retired, but/);
  assert.equal((await memberIdsOn(newFirst)).length, 3);
});

test("the retired master is restored on a new machine in one run, and takes back only the CA that has signed nothing", async () => {
  const all = [...stayingAfterFirst, oldFirst];
  declareMaster(stack, oldFirst).acknowledge(await readyMachineFor(oldFirst));
  await underClientLoad("a retired master is restored on a new machine", stayingAfterFirst, async () =>
    assertSucceeded(await stack.up()),
  );
  assert.equal(await masterFilesOn(oldFirst), ownFiles);
  assert.equal((await runScriptOn(oldFirst, "cat /var/lib/origin/.docker/config.json")).output, "{}\n");
  assert.deepEqual([...(await memberIdsByHost(newFirst)).keys()].toSorted(), all.toSorted());
  await assertBack(oldFirst, stack);
  await assertCaHolders(stack, oldFirst, newFirst);
});
