/** The first master is retired, its credentials are destroyed, and it is brought back with a kill after every step. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { resetLab } from "../../lab/lab.ts";
import type { RetirementRecord } from "../../providers/engine/pages/follow-up.ts";
import { assertMembers, assertNothingToDo, underClientLoad } from "./members.ts";
import { assertBack, editedFilesOn } from "./returns.ts";
import { TestStack, assertSucceeded, triggeredFaultsIn, runScriptOn } from "./stack.ts";

const stay = ["master-1", "master-2", "master-3"];
const others = [...stay, "lb-0", "lb-1", "node-0"];
const listCredentials = `find /etc/origin /etc/etcd /etc/sysconfig /root/.kube /home -type f \\
  \\( -name '*.key' -o -name '*config' -o -name 'htpasswd*' -o -name '*-config.yaml*' -o -name '*.tgz' -o -name '*_key' \\
  -o -name master.env -o -name origin-node \\) -printf '%m %U:%G ' -exec sha256sum {} \\; | sort -k 4`;

const twoClusters = "/home/dev/.kube/config";

/** Plants the credentials that openshift-ansible and users leave. Tar stores only one name of a hard link as a file. */
const plantCredentials = `set -e; cd /etc/origin
mkdir -p generated-configs/a master/named_certificates ansible-service-broker
ln master/master.server.key generated-configs/a/
useradd --create-home dev
for user in ops dev; do
  install -d -m 700 -o $user -g $user /home/$user/.kube
  install -m 700 -o $user -g $user master/admin.kubeconfig /home/$user/.kube/config
done
sed -i 's|^clusters: .|&{name: other, cluster: {server: "https://other.example.org"}}, |' ${twoClusters}
cp master/admin.kubeconfig master/bootstrap.kubeconfig
cp master/admin.key master/named_certificates/shop_key
cp master/admin.key ansible-service-broker/client_key
cp master/htpasswd master/htpasswd.123.2019-01-01@10:00:00~
echo 'secret: LABCANARYencryption' >master/encryption-config.yaml
echo AWS_SECRET_ACCESS_KEY=LABCANARYcloud | tee -a /etc/sysconfig/origin-node >>master/master.env
tar -czf /etc/etcd/etcd-server-certificate-backup-1.tgz -C /etc/etcd server.key
tar -czf master-cert-config-backup-1.tgz master/admin.key`;

test("the first master is restored from its archive, and becomes the first master again", async () => {
  await resetLab({ masters: 4 });
  const stack = (await TestStack.create("return-first", 4)).edit((text) =>
    text.replace(/^ {2}openshift-masters:acknowledge/m, "  openshift-masters:credentials: destroy\n$&"),
  );
  assertSucceeded(await stack.up());
  assertSucceeded(await runScriptOn("master-0", plantCredentials));
  const [config, files] = [readFileSync(stack.config, "utf8"), await editedFilesOn(others)];
  const credentials = (await runScriptOn("master-0", listCredentials)).output;
  assertSucceeded(await stack.drop("master-0").up());
  assert.equal((await runScriptOn("master-0", "ls /etc/origin/master/*.key 2>/dev/null")).output, "");
  const { report } = (await stack.outputs()) as { report: Record<string, RetirementRecord> };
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
  stack.edit(() => config);
  await underClientLoad("the first master comes back", stay, async () => {
    await stack.killedBy("MasterReturn:restore-credentials:in:kill-engine");
    let kills = 0;
    for (; ; kills += 1) {
      const ran = await stack.withFaults(["MasterReturn:1:after:kill-engine"], () => stack.up());
      if (triggeredFaultsIn(ran).length === 0) {
        assertSucceeded(ran);
        break;
      }
      assert.ok(kills < 40, "the return does not end");
      await stack.cancel();
    }
    console.log(`killed after each of ${kills} steps`);
    assert.ok(kills > 20);
  });
  assert.deepEqual(await editedFilesOn(others), files);
  assert.equal((await runScriptOn("master-0", listCredentials)).output, credentials);
  await assertMembers(["master-0", ...stay], ["master-0", ...stay]);
  await assertBack("master-0", stack);
  await assertNothingToDo(stack);
  assert.deepEqual((await stack.outputs())["certificateAuthorities"], {
    openshift: "master-0.example.com",
    etcd: "master-0.example.com",
  });
});
