/**
 * Retires the first of four masters and restores it, with a fault in every step. It leads etcd and the controllers,
 * holds both CAs and has a mounted volume. Its credentials are destroyed, and come back from its archive.
 */
import assert from "node:assert/strict";
import { existsSync, readFileSync } from "node:fs";
import { qualifiedName } from "../../lab/cluster.ts";
import { resetLab } from "../../lab/lab.ts";
import { stackFiles } from "../../lab/stack.ts";
import { assertCaHolders, caFilesOn } from "../lab/authorities.ts";
import { controlPlaneProcesses, etcdOfApi, giveLeasesTo, leaseHoldersOn } from "../lab/control-plane.ts";
import { assertMembers } from "../lab/members.ts";
import { addSpecialFiles, assertSavedWithoutVolume, assertServing } from "../lab/replacements.ts";
import { assertBack, editedFilesOn } from "../lab/returns.ts";
import { TestStack, assertSucceeded, makeLeader, outputOn, runScriptOn } from "../lab/stack.ts";
import { placeWebPodOn } from "../lab/web-pods.ts";
import { gridTest } from "./grid-test.ts";

const staying = ["master-1", "master-2", "master-3"];
const others = [...staying, "lb-0", "lb-1", "node-0"];
const node = "master-0.example.com";
const listCredentials = `find /etc/origin /etc/etcd /etc/sysconfig /root/.kube /home -type f \\
  \\( -name '*.key' -o -name '*config' -o -name 'htpasswd*' -o -name '*-config.yaml*' -o -name '*.tgz' -o -name '*_key' \\
  -o -name master.env -o -name origin-node \\) -printf '%m %U:%G ' -exec sha256sum {} \\; | sort -k 4`;

const twoClusters = "/home/dev/.kube/config";

/** Plants the credentials that openshift-ansible and users leave. `addSpecialFiles` adds a hard link to a key. */
const plantCredentials = `set -e; cd /etc/origin
mkdir -p master/named_certificates ansible-service-broker
useradd --create-home dev
for user in ops dev; do
  install -d -m 700 -o $user -g $user /home/$user/.kube
  install -m 700 -o $user -g $user master/admin.kubeconfig /home/$user/.kube/config
done
sed -i '/^clusters:/a - {name: other, cluster: {server: "https://other.example.org"}}' ${twoClusters}
cp master/admin.kubeconfig master/bootstrap.kubeconfig
cp master/admin.key master/named_certificates/shop_key
cp master/admin.key ansible-service-broker/client_key
cp master/htpasswd master/htpasswd.123.2019-01-01@10:00:00~
echo 'secret: LABCANARYencryption' >master/encryption-config.yaml
echo AWS_SECRET_ACCESS_KEY=LABCANARYcloud | tee -a /etc/sysconfig/origin-node >>master/master.env
tar -czf /etc/etcd/etcd-server-certificate-backup-1.tgz -C /etc/etcd server.key
tar -czf master-cert-config-backup-1.tgz master/admin.key`;

const marksOfNode = (): Promise<string> =>
  outputOn("master-1", `oc get node ${node} -o 'jsonpath={.metadata.labels} {.spec}'`);
const serialOn = (host: string): Promise<string> => outputOn(host, "cat /etc/origin/master/ca.serial.txt");

async function assertRetired(): Promise<void> {
  await assertMembers(staying, staying);
  await assertServing(staying);
  const urls = staying.map((host) => `https://${qualifiedName(host)}:2379`);
  for (const host of staying) assert.deepEqual(await etcdOfApi(host), urls, host);
  for (const balancer of ["lb-0", "lb-1"])
    assert.doesNotMatch(await outputOn(balancer, "cat /etc/haproxy/haproxy.cfg"), /master0|disabled/);
  assert.deepEqual(
    (await leaseHoldersOn("master-1")).map((holder) => staying.includes(holder)),
    [true, true, true],
  );
  assert.equal(await outputOn("master-1", "oc get nodes -o name | wc -l"), "3\n");
  const services = `ls /etc/origin/node/pods; systemctl is-active origin-node; pidof ${controlPlaneProcesses}`;
  assert.equal(await outputOn("master-0", services), "disabled\ninactive\n");
  const inventory = readFileSync(stackFiles.inventory, "utf8");
  assert.doesNotMatch(inventory, /master-0/);
  assert.match(inventory, /\[masters\]\nmaster-1\.example\.com\n[^]*\[etcd\]\nmaster-\[1:3\]\.example\.com\n/);
}

async function assertCredentialsDestroyed(stack: TestStack): Promise<void> {
  assert.equal(await outputOn("master-0", "ls /etc/origin/master/*.key 2>/dev/null"), "");
  const { reports: report } = await stack.stored();
  const record = report["master-0.example.com"] ?? assert.fail("no report");
  assert.equal(record.seen, undefined);
  assert.deepEqual(
    record.credentials.map(({ path, handling }) => [path, handling]),
    [
      [twoClusters, "review"],
      ["/backup/master-0.example.com", "wipe"],
      ["/var/lib/etcd", "wipe"],
    ],
  );
  const secrets = "grep -rlE 'LABCANARY|PRIVATE KEY|client-key-data' /etc/origin /etc/etcd /etc/sysconfig /root /home";
  assert.equal((await runScriptOn("master-0", secrets)).output, `${twoClusters}\n`);
}

gridTest("the first master is retired and restored", async (runWithFaults, context) => {
  await resetLab({ masters: 4 });
  const stack = (await TestStack.create("retire-and-restore")).set("credentials", "destroy");
  await addSpecialFiles("master-0");
  await placeWebPodOn("master-0");
  await giveLeasesTo("master-0", staying);
  await makeLeader("master-0");
  assertSucceeded(await stack.up());
  assertSucceeded(await runScriptOn("master-0", plantCredentials));
  assertSucceeded(
    await runScriptOn(
      "master-1",
      `oc label node ${node} rack=r7 && oc adm taint node ${node} own=yes:PreferNoSchedule`,
    ),
  );
  const config = readFileSync(stack.config, "utf8");
  const [files, marks] = [await editedFilesOn(others), await marksOfNode()];
  const [caFiles, serial] = [await caFilesOn("master-0"), await serialOn("master-0")];
  const credentials = await outputOn("master-0", listCredentials);

  await runWithFaults("retirement", stack.drop("master-0"), { staying });
  await context.test("the cluster is as after an undisturbed retirement", assertRetired);
  await context.test("only the new first master has the CAs, with the same owners and modes", async () => {
    assert.match(caFiles, /\/etc\/etcd\/ca\/ca\.key/);
    assert.equal(await caFilesOn("master-1"), caFiles);
    for (const host of staying) assert.equal(await serialOn(host), serial, host);
    for (const host of ["master-2", "master-3"])
      assert.equal((await runScriptOn(host, "ls /etc/etcd/ca/ca.key")).code, 2);
    await assertCaHolders(stack, "master-1");
  });
  await context.test("its credentials are destroyed, and its archive omits the volume", async () => {
    await assertCredentialsDestroyed(stack);
    await assertSavedWithoutVolume("master-0", stack);
  });

  const backups = await stack.backups();
  await runWithFaults(
    "restore",
    stack.edit(() => config),
    { staying },
  );
  await context.test(
    "files, credentials, labels and taints are as before, and it is the first master again",
    async () => {
      assert.deepEqual(await editedFilesOn(others), files);
      assert.equal(await outputOn("master-0", listCredentials), credentials);
      assert.equal(await marksOfNode(), marks);
      await assertMembers(["master-0", ...staying], ["master-0", ...staying]);
      await assertBack("master-0", stack);
      await assertCaHolders(stack, "master-0");
    },
  );
  await context.test("the backup that met a full disk has removed no earlier archive", async () => {
    for (const host of staying) {
      const { archive, path } = backups[qualifiedName(host)] ?? assert.fail(host);
      assert.ok(existsSync(archive), archive);
      assertSucceeded(await runScriptOn(host, `ls ${path}`));
    }
  });
});
