/** Helpers for the tests that replace a master. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { everyHost, qualifiedName } from "../../lab/cluster.ts";
import { newMachineFor } from "../../lab/new-machine.ts";
import { restartAnnotation } from "../../providers/cluster/master/restart-annotation.ts";
import { type TestStack, assertSucceeded, runScriptOn } from "./stack.ts";

/**
 * Adds realistic special cases to a host: a hard link, a file of another owner, a file that describes
 * the hardware, a mounted pod volume that contains a pipe, and a configuration folder that is a mount point.
 */
export async function addSpecialFiles(host: string): Promise<void> {
  const script = `set -e; cd /etc/origin
mkdir -p generated-configs/a /etc/sysconfig/network-scripts
chown 12:34 node/certificates/kubelet-client-2*.pem
ln master/master.server.key generated-configs/a/
echo HWADDR=52:54:00:00:00:01 >/etc/sysconfig/network-scripts/ifcfg-eth0
cd /var/lib/origin; volume=openshift.local.volumes/plugins/kubernetes.io/nfs/registry
for folder in $volume .docker; do mkdir -p $folder; mount -t tmpfs -o mode=700 none $folder; done
head -c 20000000 /dev/urandom >$volume/layer; mkfifo $volume/pipe; echo {} >.docker/config.json`;
  assertSucceeded(await runScriptOn(host, script));
}

/** Checks, with tar, that the host's archive in the state omits the pod volume. */
export async function assertSavedWithoutVolume(host: string, stack: TestStack): Promise<void> {
  const { backups } = (await stack.outputs()) as { backups: Record<string, { archive: string }> };
  const names = execFileSync("tar", ["-tf", backups[qualifiedName(host)]?.archive ?? ""], { encoding: "utf8" });
  assert.match(names, /^var\/lib\/origin\/\.docker\/config\.json$/m);
  assert.doesNotMatch(names, /openshift\.local\.volumes/);
}

/** Lists a master's files with metadata and content, except what a return edits, keeps or omits. */
export async function masterFilesOn(host: string): Promise<string> {
  const script = `find /etc/origin /etc/etcd /usr/local/bin/master-exec /etc/systemd/system/origin-node.service \\
  ! -path '*/pods/*.yaml' ! -name etcd.conf ! -name '*.before-*' ! -name disabled ! -name conf.db \\( -type f -printf '%p %m %U:%G %n ' -execdir sha256sum {} \\; \\
  -o -printf '%p %y %m %U:%G %l\\n' \\) | sort
cd /etc/origin/node/pods; stat -c '%n %a %U:%G' *.yaml; grep -vE '${restartAnnotation}:|^ *annotations:$' *.yaml`;
  const { output } = await runScriptOn(host, script);
  assert.match(output, /kubelet-client-current\.pem l /);
  return output;
}

export const machineRisk = (host: string, id: string): string =>
  `machine-changed:${qualifiedName(host)}:${id.slice(0, 12)}`;

/** Prepares an empty, trusted machine with all prerequisites. Returns the risk name that confirms it. */
export async function readyMachineFor(host: string): Promise<string> {
  const { machineId, trustHostKey } = await newMachineFor(host);
  trustHostKey();
  assertSucceeded(await runScriptOn(host, "docker pull localhost:5000/lab/pod:v1"));
  return machineRisk(host, machineId);
}

export const declareMaster = (stack: TestStack, host: string): TestStack =>
  stack.edit((text) =>
    text.replace(
      "  openshift-masters:masters:\n",
      `$&    ${qualifiedName(host)}: { address: ${everyHost[host] ?? ""} }\n`,
    ),
  );

/** Asserts that both haproxies have exactly these masters UP, and that each master's NO_PROXY lists them. */
export async function assertServing(masters: readonly string[]): Promise<void> {
  const rows = masters.map((host) => `master${host.slice(-1)},UP\n`).join("");
  const stats = "curl -s 'http://127.0.0.1:9000/;csv' | grep ^atomic-openshift-api,master | cut -d, -f2,18 | sort";
  for (const balancer of ["lb-0", "lb-1"]) assert.equal((await runScriptOn(balancer, stats)).output, rows, balancer);
  for (const host of masters) {
    const { output } = await runScriptOn(host, "grep ^NO_PROXY= /etc/origin/master/master.env");
    assert.deepEqual(output.match(/master-\d/g)?.toSorted(), masters, host);
  }
}
