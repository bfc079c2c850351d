/**
 * Runs the manual's commands for files and CAs verbatim. Then destroys etcd's data on every master, and restores it with
 * examples/restore-etcd.sh, whose first run is interrupted.
 */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { before, test } from "node:test";
import { qualifiedName } from "../../lab/cluster.ts";
import { resetLab } from "../../lab/lab.ts";
import { stackFiles } from "../../lab/stack.ts";
import { type DocumentBlock, blocksOf, filledIn, missingLine } from "./document.ts";
import { type PulumiRun, TestStack, assertSucceeded, labEtcdctl, eventually, runScriptOn } from "./stack.ts";

const etcdMasters = ["master-0", "master-1", "master-2", "master-3"];
const documentFolder = join(stackFiles.config, "..", "restore-document");
const blocks = blocksOf(join(import.meta.dirname, "..", "..", "docs/restore-files.md"));
const sshConfig = join(documentFolder, "ssh_config");
let stack: TestStack;
let backupArguments: string[];
let revision: string;
let count: string;
let savedV2Values: string[];
/** The values that an administrator would give to the variables at the top of each part. */
let values: Record<string, string>;

const countAt = async (host: string, rev: string): Promise<string> => {
  const { output } = await labEtcdctl(
    host,
    `get "" --from-key --keys-only --limit 1 --rev ${rev} -w fields | grep '"Count"'`,
  );
  assert.match(output, /^"Count" : [1-9]\d+\n$/);
  return output;
};
const v2 = (host: string, words: string) =>
  runScriptOn(
    host,
    `ETCDCTL_API=2 etcdctl --ca-file /etc/etcd/ca.crt --cert-file /etc/etcd/peer.crt --key-file /etc/etcd/peer.key --endpoints https://${qualifiedName(host)}:2379 ${words}`,
  );
const v2Keys = ["/openshift.com/network/config", "'/lab/a name/with spaces'", "/lab/lines", "/lab/empty"] as const;
const v2Values = async (host: string) =>
  (await Promise.all(v2Keys.map((key) => v2(host, `get ${key} | od -c`)))).map((ran) => ran.output);

before(async () => {
  const hosts = await resetLab({ masters: 4 });
  stack = await TestStack.create("restore");
  await runScriptOn("master-0", "oc create configmap sentinel -n demo --from-literal=is=there");
  await v2("master-0", `set ${v2Keys[1]} -- '{"a": "b c"}'`);
  await v2("master-0", `set ${v2Keys[2]} "$(printf 'one\\n\\ntwo\\n\\n.')"`);
  await v2("master-0", `set ${v2Keys[3]} ''`);
  await v2("master-0", "mkdir /lab/folder");
  await v2("master-0", "set --ttl 3600 /lab/lease held");
  const adopted = await stack.up();
  assert.equal(adopted.code, 0, adopted.output.slice(-4000));
  const { snapshot, backups } = (await stack.outputs()) as {
    snapshot: { archive: string; revision: string; v2: { archive: string } };
    backups: Record<string, { archive: string }>;
  };
  revision = snapshot.revision;
  count = await countAt("master-0", revision);
  await runScriptOn("master-0", "oc create configmap too-late -n demo --from-literal=is=lost");
  rmSync(documentFolder, { recursive: true, force: true });
  mkdirSync(documentFolder, { mode: 0o700 });
  const names = Object.entries(hosts).map(([host, address]) => `Host ${qualifiedName(host)}\n  HostName ${address}\n`);
  writeFileSync(
    sshConfig,
    `${names.join("")}Host *\n  User root\n  IdentityFile ${stackFiles.key}\n  UserKnownHostsFile ${stackFiles.knownHosts}\n  BatchMode yes\n`,
  );
  backupArguments = ["--snapshot", snapshot.archive, "--v2", snapshot.v2.archive];
  values = {
    ssh: `"-F ${sshConfig}"`,
    host: qualifiedName("master-1"),
    new_first: qualifiedName("master-2"),
    archive: backups[qualifiedName("master-1")]?.archive ?? "",
  };
});

/** Runs a block on this machine, which has the backup copies. Values are substituted only in these blocks. */
function runBlockHere(block: DocumentBlock, more: Record<string, string> = {}): Promise<PulumiRun> {
  // The npm scripts must run in the checkout, where they find the lab's stack.
  const cwd = block.part === "tool" ? join(import.meta.dirname, "..", "..") : documentFolder;
  const started = Date.now();
  return new Promise((resolve) => {
    const text = filledIn(block.text, { ...values, ...more }).replaceAll(
      "npx openshift-masters restore",
      "npm run -s restore --",
    );
    const child = spawn("sh", ["-c", text], { cwd, stdio: ["ignore", "pipe", "pipe"] });
    let output = "";
    for (const stream of [child.stdout, child.stderr])
      stream.setEncoding("utf8").on("data", (part: string) => (output += part));
    child.on("close", (code) => resolve({ code: code ?? -1, output, took: (Date.now() - started) / 1000 }));
  });
}

/** Maps each `on=…` value in the document to a lab host. */
const blockHosts: Record<string, string> = { host: "master-1", "new-first": "master-2" };

async function runBlock(block: DocumentBlock, more?: Record<string, string>): Promise<void> {
  const check = (place: string, ran: PulumiRun) => {
    const lacks = missingLine(block, ran.output);
    const message = `docs/restore-files.md:${block.line} on ${place} (exit ${ran.code}): ${ran.output}`;
    console.log(`docs/restore-files.md:${block.line} on ${place}: ${ran.took.toFixed(1)} s`);
    assert.equal(lacks, undefined, message);
    assert.doesNotMatch(ran.output, /not found|syntax error/, message);
  };
  if (block.on === "here") {
    check("here", await runBlockHere(block, more));
    return;
  }
  const host = blockHosts[block.on];
  assert.ok(host, `docs/restore-files.md:${block.line}: where is ${block.on}?`);
  check(host, await runScriptOn(host, `sh -s <<'PASTED'\n${block.text}PASTED\n`));
}

/** Runs the script and confirms its plan. Presses Ctrl-C as soon as the output has the text `interruptAt`. */
function restoreEtcd({ interruptAt, config = sshConfig }: { interruptAt?: string; config?: string } = {}) {
  const started = Date.now();
  const script = join(import.meta.dirname, "../../examples/restore-etcd.sh");
  // The first master gets the backup, and another one joins, through sudo.
  const logins = etcdMasters.map((host, at) => (at % 2 === 0 ? "ops@" : "") + qualifiedName(host));
  const args = [...backupArguments, "--ssh-config", config, ...logins];
  const child = spawn(script, args, { detached: true });
  child.stdin.end("restore\n");
  let output = "";
  const isDue = (): boolean => interruptAt !== undefined && output.includes(interruptAt);
  for (const stream of [child.stdout, child.stderr])
    stream.setEncoding("utf8").on("data", (part: string) => {
      const wasDue = isDue();
      output += part;
      if (!wasDue && isDue() && child.pid !== undefined) process.kill(-child.pid, "SIGINT");
    });
  return new Promise<PulumiRun>((resolve) =>
    child.on("close", (code) => resolve({ code: code ?? -1, output, took: (Date.now() - started) / 1000 })),
  );
}

test("the restore command restores files", async () => {
  const spoilt = "/etc/origin/master/master-config.yaml";
  await runScriptOn("master-1", `echo '# spoilt' >> ${spoilt}; mv /etc/etcd/etcd.conf /root/`);
  for (const block of blocks.filter(({ part }) => part === "tool"))
    await runBlock(block, { files: `"${spoilt} /etc/etcd"` });
  const { output } = await runScriptOn(
    "master-1",
    `cmp /root/etcd.conf /etc/etcd/etcd.conf && echo same; stat -c '%a %U' /etc/etcd/etcd.conf; tail -qn 1 ${spoilt} ${spoilt}.before-restore-*; rm ${spoilt}.before-restore-*`,
  );
  assert.equal(output, "same\n644 root\n  dynamicProvisioningEnabled: true\n# spoilt\n");
});

test("a file can be restored manually with tar", async () => {
  await runScriptOn("master-1", "echo '# spoilt' >> /etc/origin/master/master-config.yaml");
  for (const block of blocks.filter(({ part }) => part === "files")) await runBlock(block);
  const { output } = await runScriptOn(
    "master-1",
    "cd /etc/origin/master; tail -n 1 master-config.yaml master-config.yaml.b*",
  );
  assert.match(output, /dynamicProvisioningEnabled: true\n[\s\S]*# spoilt\n$/);
});

test("the CA can be restored on another first master", async () => {
  const { backups } = (await stack.outputs()) as { backups: Record<string, { archive: string }> };
  const archive = backups[qualifiedName("master-0")]?.archive ?? "";
  for (const block of blocks.filter(({ part }) => part === "ca")) await runBlock(block, { archive });
  const walk =
    "cd /etc; find etcd/ca etcd/generated_certs origin/master/ca.serial.txt -printf '%p %m %U:%G %s %l\\n' | sort";
  const [was, is] = await Promise.all(["master-0", "master-2"].map((host) => runScriptOn(host, walk)));
  assert.ok((was?.output.split("\n").length ?? 0) > 10);
  assert.equal(is?.output.replace(/^(\S+ d\S+ \S+) \d+/gm, "$1"), was?.output.replace(/^(\S+ d\S+ \S+) \d+/gm, "$1"));
});

/** Simulates disk corruption: etcd is killed, and its remaining data can be neither read nor started from. */
const destroy = `mv /etc/origin/node/pods/etcd.yaml /root/ && for i in $(seq 60); do pidof etcd >/dev/null || break; sleep 1; done
  pidof etcd || { rm -rf /var/lib/etcd/member; mkdir -p /var/lib/etcd/member/snap; echo garbage >/var/lib/etcd/member/snap/db; mv /root/etcd.yaml /etc/origin/node/pods/ && echo destroyed; }`;

test("the script refuses an unknown host key, even if ssh is configured to accept it", async () => {
  const config = `${sshConfig}-careless`;
  const careless = `StrictHostKeyChecking no\nUserKnownHostsFile ${join(documentFolder, "no-keys")}\n`;
  writeFileSync(config, careless + readFileSync(sshConfig, "utf8"));
  const { code, output } = await restoreEtcd({ config, interruptAt: "Plan:" });
  assert.equal(code, 1, output);
  assert.match(output, /Host key verification failed[^]*Nothing was stopped/);
});

test("etcd is destroyed on every master, and its restore is interrupted after two members have started", async () => {
  savedV2Values = await v2Values("master-0");
  const destroyed = await Promise.all(etcdMasters.map((host) => runScriptOn(host, destroy)));
  for (const { output } of destroyed) assert.equal(output, "destroyed\n");
  // A kubelet that starts without an API stops no static pod.
  assertSucceeded(await runScriptOn("master-3", "systemctl restart origin-node"));
  const { code, output } = await restoreEtcd({ interruptAt: `${qualifiedName("master-2")}: joining` });
  assert.equal(code, 1, output);
  assert.match(output, /Error: Interrupted[^]*run the command again/);
});

test("… the same command then restores etcd from the snapshot", async () => {
  const { code, output, took } = await restoreEtcd();
  console.log(`${output}\netcd rebuilt: ${took.toFixed(0)} s`);
  assert.equal(code, 0, output);
  assert.doesNotMatch(output, /WARNING|no manifest/);
  assert.deepEqual(await v2Values("master-3"), savedV2Values);
  const [forNodes] = /^for unit [^]*?^done$/m.exec(output) ?? assert.fail(output);
  assert.equal((await runScriptOn("node-0", `${forNodes}\nsystemctl is-active flanneld`)).output, "active\n");
});

test("… every member is healthy and holds what the snapshot held", async () => {
  for (const host of etcdMasters) {
    const listed = (await labEtcdctl(host, "member list")).output.trim().split("\n");
    assert.equal(listed.length, 4, listed.join("\n"));
    for (const master of etcdMasters)
      assert.ok(listed.some((line) => line.includes(`, started, ${qualifiedName(master)}, `)));
    assert.match((await labEtcdctl(host, "endpoint health")).output, /is healthy/);
    assert.equal(await countAt(host, revision), count);
    const { output } = await runScriptOn(
      host,
      "curl -sk https://127.0.0.1:8443/healthz/ready; ls /etc/origin/node/pods /var/lib/etcd",
    );
    assert.match(output, /^ok/);
    assert.match(output, /apiserver\.yaml\ncontroller\.yaml\netcd\.yaml\n/);
    if (host === "master-0") assert.match(output, /^member\.abandoned-/m, "the first attempt's data is kept");
    const kept = await runScriptOn(
      host,
      "cat /var/lib/etcd/member.before-rebuild-*/snap/db; ls /etc/etcd/etcd.conf.before-*",
    );
    assert.match(kept.output, /^garbage\n\/etc\/etcd\/etcd\.conf\.before-rebuild-\S+\n$/);
  }
});

test("… the API serves the objects from before the snapshot, and not later ones", async () => {
  const { output } = await runScriptOn("master-1", "oc get configmap sentinel -n demo -o jsonpath='{.data.is}'");
  assert.equal(output, "there");
  assert.match((await runScriptOn("master-2", "oc get configmap too-late -n demo")).output, /NotFound/);
  await eventually("every node is ready", 60, async () => {
    const nodes = (await runScriptOn("master-3", "oc get nodes --no-headers")).output;
    return (nodes.match(/ Ready /g) ?? []).length === 4 ? undefined : nodes;
  });
});

test("… and the v2 keys are back, with their time to live", async () => {
  assert.match((await v2("master-2", "ls --recursive -p /lab")).output, /\/lab\/folder\/\n/);
  const lease = (await v2("master-2", "-o extended get /lab/lease")).output;
  const [, ttl = "0"] = /^TTL: (\d+)$/m.exec(lease) ?? [];
  assert.ok(Number(ttl) > 3000 && Number(ttl) <= 3600, lease);
  assert.match((await v2("master-2", `-o extended get ${v2Keys[0]}`)).output, /^TTL: 0$/m);
  for (const host of etcdMasters)
    assert.equal((await runScriptOn(host, "systemctl is-active flanneld")).output, "active\n");
});

test("… and the stack takes its first backup of the new cluster", async () => {
  stack.edit((text) => text.replace('stamp: "lab"', 'stamp: "rebuilt"'));
  const ran = await stack.up();
  assert.equal(ran.code, 0, ran.output.slice(-4000));
  assert.match(readFileSync(stackFiles.inventory, "utf8"), /master-0/);
  const { etcd } = (await stack.outputs()) as { etcd: { members: Record<string, { id: string }> } };
  const listed = (await labEtcdctl("master-0", "member list")).output;
  for (const { id } of Object.values(etcd.members)) assert.ok(listed.includes(id), listed);
});

/** The first two steps that the script prints under "To undo the restore", for the copies of the last restore. */
const undoSteps = `set -e; cd /etc/origin/node
  mv pods/apiserver.yaml pods/controller.yaml pods/etcd.yaml pods-stopped/
  listeners() { ss -ltnp | grep -E ':(2379|8443|8444) '; }
  while listeners; do
    [ $SECONDS -lt 60 ] || listeners | sed 's/.*pid=\\([0-9]*\\).*/\\1/' | xargs -r kill || :
    sleep 1
  done >/dev/null
  for path in /var/lib/etcd/member /etc/etcd/etcd.conf; do
    mv "$path" "$path.undone" && mv "$(ls -d "$path".before-rebuild-* | tail -n 1)" "$path"
  done`;

test("the printed steps undo a restore, and bring back what it had discarded", async () => {
  const marker = "oc get configmap discarded -n demo -o name";
  assertSucceeded(await runScriptOn("master-0", "oc create configmap discarded -n demo"));
  const { code, output } = await restoreEtcd();
  assert.equal(code, 0, output);
  assert.match(output, /To undo the restore:[^]*pods-stopped[^]*names back[^]*move the three manifests back/);
  assert.match((await runScriptOn("master-1", marker)).output, /NotFound/);

  const startAgain = "cd /etc/origin/node && mv pods-stopped/*.yaml pods/ && systemctl restart origin-node";
  for (const script of [undoSteps, startAgain])
    for (const ran of await Promise.all(etcdMasters.map((host) => runScriptOn(host, script)))) assertSucceeded(ran);
  for (const host of etcdMasters)
    await eventually(`${host} serves the discarded object`, 360, async () => {
      const health = await labEtcdctl(host, "endpoint health");
      const found = health.code === 0 ? await runScriptOn(host, marker) : health;
      return found.code === 0 ? undefined : found.output;
    });
});
