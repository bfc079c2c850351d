/** Adopts an aged cluster with the installed package, and retires and restores its first master as the tool advises. */
import assert from "node:assert/strict";
import { appendFileSync, globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { before, test } from "node:test";
import { floatingAddress, qualifiedName } from "../../lab/cluster.ts";
import { resetLab } from "../../lab/lab.ts";
import { waitForBalancerState } from "../../lab/new-machine.ts";
import { commandLog, editLabFile, stackFiles } from "../../lab/stack.ts";
import { projectFromInit, runInFolder, tryCommand } from "./installed.ts";
import { underClientLoad } from "./members.ts";
import { assertSucceeded, eventually, memberIdsByHost, outputOn, runScriptOn } from "./stack.ts";

const first = "master-0";
const remaining = ["master-1", "master-2", "master-3"];
const allMasters = [first, ...remaining];
const keysFile = "/etc/origin/master/encryption-config.yaml";
const credentials = [
  keysFile,
  "/etc/origin/master/htpasswd",
  "/etc/origin/master/ca.key",
  "/etc/etcd/peer.key",
  "/etc/cni/net.d/calico-tls/etcd-key",
  "/etc/cni/net.d/calico-kubeconfig",
  "/opt/site/ldap-password",
];
const credentialList = credentials.join(" ");
const readSecret = "oc -n demo get secret recent -o 'jsonpath={.data.word}' --server https://$(hostname):8443";

let project: string;
let original: { config: string; state: string[] };

const configFile = (): string => join(project, "Pulumi.prod.yaml");
const addSetting = (line: string): void => appendFileSync(configFile(), `  openshift-masters:${line}\n`);
const captured = (text: string, pattern: RegExp): string => pattern.exec(text)?.[1] ?? assert.fail(text);

/** Runs the installed tool, and returns its output as one line. */
async function runTool(command: string, expected: "succeeds" | "fails" = "succeeds"): Promise<string> {
  const { code, stdout, stderr } = await tryCommand(project, {}, "npx", "openshift-masters", ...command.split(" "));
  const output = stdout + stderr;
  appendFileSync(commandLog, `\n===== ${new Date().toISOString()} ${command} → ${code}\n${output}`);
  assert.equal(code === 0 ? "succeeds" : "fails", expected, output);
  assert.doesNotMatch(output, /LABCANARY/);
  return output.replace(/\s+/g, " ");
}

async function runAsRoot(host: string, script: string): Promise<string> {
  const result = await runScriptOn(host, `set -e; ${script}`);
  assertSucceeded(result);
  return result.output;
}

const waitForOutput = (host: string, script: string, wanted: string): Promise<void> =>
  eventually(`${script} on ${host} prints ${wanted}`, 180, async () => {
    const output = await outputOn(host, script);
    return output.includes(wanted) ? undefined : output;
  });

/** Returns what must be the same before the retirement and after the restore. */
async function clusterState(): Promise<string[]> {
  const files = "/etc/etcd/etcd.conf /etc/origin/master/master{-config.yaml,.env} /etc/haproxy/haproxy.cfg";
  const ofHosts = await Promise.all([
    runAsRoot(first, `sha256sum ${credentialList}; stat -c '%n %a %U' ${credentialList}`),
    outputOn(first, "ls /etc/origin/node/pods/{,disabled/}*.yaml; systemctl is-enabled origin-node"),
    ...remaining.map((host) => runAsRoot(host, `cat ${files}`)),
    runAsRoot("node-0", "cat /etc/sysconfig/flanneld"),
  ]);
  return [...ofHosts, readFileSync(join(project, "hosts"), "utf8")];
}

before(async () => {
  await resetLab({ masters: 4, shape: ["aged"] });
  // This cannot be part of the shape, whose hosts must boot.
  await runAsRoot(first, "systemctl disable origin-node");
  project = await projectFromInit();
  // Watches make every drain take its full time.
  editLabFile(configFile(), (text) =>
    text.replace(/loadBalancers:\n(?: {4}.*\n)+/, (entries) => entries.replaceAll(" }", ", drain: 2 }")),
  );
  addSetting(`backup: { programs: ${stackFiles.programs} }`);
  addSetting("credentials: destroy");
  original = { config: readFileSync(configFile(), "utf8"), state: await clusterState() };
});

test("the clones are adopted as `init` declares them", async () => {
  const distinct = async (field: string) =>
    new Set((await runAsRoot(first, `oc get nodes -o 'jsonpath={..nodeInfo.${field}}'`)).split(" ")).size;
  assert.deepEqual([await distinct("machineID"), await distinct("systemUUID")], [1, 4]);
  assert.ok(!original.config.includes(floatingAddress), original.config);
  assert.match(await runTool("up --yes"), /Adopt 4 masters: only backups are taken/);
});

test("a backup has the configured files but no audit log, and passes its drill", async () => {
  await runTool("backup");
  for (const host of allMasters) {
    const archives = globSync(join(project, "backups", qualifiedName(host), "**/*.tar.gz"));
    const paths = (await Promise.all(archives.map((path) => runInFolder(project, "tar", "-tf", path)))).join("");
    assert.match(paths, /opt\/site\/ldap-password/);
    assert.doesNotMatch(paths, /audit\/api|etcd-wal\/wal\/./);
  }
  assert.match(await runTool("drill"), /passed the test boot/);
});

test("the refusals lead to a cluster that needs neither the first master's address nor its key", async () => {
  await runAsRoot(
    first,
    "oc -n demo create secret generic recent --from-literal word=kept -s https://$(hostname):8443",
  );
  assert.match(await outputOn("master-1", readSecret), /no matching (?:key|prefix)/);
  editLabFile(configFile(), (text) => text.replace(/^ +master-0\.example\.com:.*\n/gm, ""));
  const forgotten = await runTool("preview", "fails");
  const risks = [/acknowledge `(balancer-forgotten:[^`]+)`/, /acknowledge `(login-lost:[^`]+)`/];
  addSetting(`acknowledge: ${JSON.stringify(risks.map((risk) => captured(forgotten, risk)))}`);
  const refusal = await runTool("preview", "fails");

  await runAsRoot(first, captured(refusal, /On master-0\S+ run `([^`]+)`/));
  await waitForOutput("master-1", captured(refusal, /check that `([^`]+)` prints the address/), floatingAddress);

  const key = await runAsRoot(
    first,
    `grep -A1 'name: ${captured(refusal, /encryption keys \((\w+) in /)}' ${keysFile}`,
  );
  const restart = captured(refusal, /Run `([^`]+)` on master-1\S+ master-2\S+ (?:and )?master-3\S+ one at a time/);
  for (const host of remaining)
    await runAsRoot(host, `printf %s '${key}' | sed -i '/secret:/r /dev/stdin' ${keysFile}`);
  assert.match(await runTool("preview", "fails"), /may not have loaded/);
  for (const host of remaining) {
    await runAsRoot(host, restart);
    await waitForOutput(host, readSecret, btoa("kept"));
    await waitForBalancerState(host, "UP");
  }
});

test("the first master is retired without a failed request, and its credentials are destroyed", async () => {
  await underClientLoad("the first master is retired", remaining, async () => {
    const output = await runTool("up --yes --diff");
    assert.match(output, /htpasswd \(users alice(?:,| and) bob\)/);
    assert.match(output, /master-0\.example\.com is retired/);
  });
  assert.deepEqual([...(await memberIdsByHost("master-1")).keys()], remaining);
  assert.equal(await outputOn(first, `ls ${credentialList} 2>/dev/null`), "");
  for (const host of remaining) {
    await runAsRoot(host, `ls ${credentialList}`);
    assert.doesNotMatch(await runAsRoot(host, "cat /etc/haproxy/haproxy.cfg"), /192\.168\.55\.8:/);
    assert.equal(await runAsRoot(host, readSecret), btoa("kept"));
  }
  assert.match(await runTool("report", "fails"), /has the API's audit logs/);
  await runAsRoot(first, "rm /var/lib/origin/audit/api*.log");
  const report = await runTool("report", "fails");
  for (const path of ["facts.d/openshift.fact", "/etc/ansible/hosts", "/var/lib/etcd-wal", "keepalived.conf"])
    assert.ok(report.includes(path), `${path} is not in: ${report}`);
});

test("the restore returns it to how it was", async () => {
  editLabFile(configFile(), () => original.config);
  let output = "";
  await underClientLoad("the first master is restored", remaining, async () => (output = await runTool("up --yes")));
  assert.match(output, /master-0\.example\.com is restored/);
  assert.deepEqual(await clusterState(), original.state);
  assert.deepEqual([...(await memberIdsByHost(first)).keys()], allMasters);
  const openFiles = await runAsRoot(first, "ls -l /proc/$(pidof etcd)/fd");
  assert.match(openFiles, / \/var\/lib\/etcd\/restored\/member\/snap\/db$/m);
  assert.match(openFiles, / \/var\/lib\/etcd-wal\/wal\/\S+\.wal$/m);
  await runAsRoot(first, "ls -d /var/lib/etcd/restored/member.removed-* /var/lib/etcd-wal/wal.removed-*");
  assert.match(await runAsRoot(first, `oc get node ${qualifiedName(first)}`), / Ready,SchedulingDisabled /);

  await runAsRoot(first, captured(output, /run `([^`]*start keepalived)`/));
  await waitForOutput(first, "hostname -I", floatingAddress);
  assert.match(await runTool("preview"), /Nothing to do/);
});
