/**
 * The first of three masters dies and is restored on an empty machine. Then a scaled-up master replaces another master,
 * which later returns. The hosts have the lab's fakes of the SDN, firewalld, SELinux and NetworkManager.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { resetLab } from "../../lab/lab.ts";
import { loseMachine, newMachineFor } from "../../lab/new-machine.ts";
import { scaleUpMaster } from "../../lab/scale-up.ts";
import { addHostServices, addHostSettings, addSdn, delaySdn } from "../../lab/stand-ins.ts";
import { assertCaHolders } from "./authorities.ts";
import { assertMembers, refusedPreview, underClientLoad, upAsPlanned } from "./members.ts";
import {
  addSpecialFiles,
  assertSavedWithoutVolume,
  assertServing,
  declareMaster,
  machineRisk,
  masterFilesOn,
} from "./replacements.ts";
import { apiProcessesOn, assertBack, editedFilesOn } from "./returns.ts";
import { TestStack, assertSucceeded, eventually, memberIdsByHost, outputOn, runScriptOn } from "./stack.ts";

const stay = ["master-1", "master-2"];
const others = [...stay, "lb-0", "lb-1", "node-0"];
let stack: TestStack;
let own = "";

/** This is longer than etcd takes to join, so an API that did not wait for the SDN would start first. */
const sdnSeconds = 40;

test("a new machine gets nothing until its host key and its id are confirmed, and it has the images", async () => {
  await resetLab({ masters: 3 });
  await addSpecialFiles("master-0");
  await addSdn(["master-0", ...stay]);
  for (const host of ["master-0", ...stay]) await addHostSettings(host, [8443, 2379, 2380, 10250, 8444]);
  stack = await TestStack.create("replace", 3);
  assertSucceeded(await stack.up());
  await assertSavedWithoutVolume("master-0", stack);
  own = await masterFilesOn("master-0");

  await loseMachine("master-0");
  const { machineId, trustHostKey } = await newMachineFor("master-0");
  await addHostServices("master-0");
  assert.match(await refusedPreview(stack), /master-0\S+ is unreachable\..* the host key does not match /);
  trustHostKey();
  const risk = machineRisk("master-0", machineId);
  assert.match(await refusedPreview(stack), new RegExp(`is an empty machine.* acknowledge \`${risk}[\`:]`));
  const refusal = await refusedPreview(stack.acknowledge(risk));
  const pulls = [...new Set(refusal.match(/docker pull \S+@sha256:\w{64} && docker tag \S+ \S+/g))];
  assert.deepEqual(
    pulls.map((command) => command.split(" ").at(-1)),
    ["pod", "node", "sandbox"].map((name) => `localhost:5000/lab/${name}:v1`),
    refusal.slice(-3000),
  );
  assert.equal((await runScriptOn("master-0", "ls -d /etc/origin /backup 2>/dev/null")).output, "");
  for (const command of pulls) assertSucceeded(await runScriptOn("master-0", command));
});

test("the first master is restored from its archive in one run, and the other masters' files and APIs are unchanged", async () => {
  const [files, apis] = [await editedFilesOn(others), await apiProcessesOn(stay)];
  const lost = (await memberIdsByHost("master-1")).get("master-0");
  await delaySdn("master-0", sdnSeconds);
  assertSucceeded(await runScriptOn("master-0", "mkdir /root/.kube; echo another cluster >/root/.kube/config"));
  await underClientLoad("the first master comes back on a new machine", stay, async () => {
    const { plan, ran } = await upAsPlanned(stack, others);
    const end = ran.output.slice(ran.output.lastIndexOf("master-0.example.com is replaced: ")).replace(/\s+/g, " ");
    assert.match(
      end,
      / notes .*master-1\S+ cannot reach port 8053 of master-0\S+ which is needed for DNS .*?\. Open that port in the firewall/,
    );
    assert.doesNotMatch(end, /port 10250|port 8444|cannot resolve|did not start|setsebool/);
    assert.equal(plan.title, "Replace master-0.example.com (192.168.55.8) with a new machine, from its backup");
    assert.deepEqual(
      plan.parts.map(({ what }) => what),
      ["back up", "back up etcd", "prepare host", "etcd", "start pods", "node", "load balancer", "verify"],
    );
  });
  assert.deepEqual([await editedFilesOn(others), await apiProcessesOn(stay)], [files, apis]);
  assert.equal(await masterFilesOn("master-0"), own);
  const machine = "systemctl is-active flanneld; ls /etc/sysconfig/network-scripts 2>/dev/null";
  assert.equal((await runScriptOn("master-0", machine)).output, "active\n");
  assert.notEqual((await memberIdsByHost("master-1")).get("master-0"), lost);
  await assertMembers(["master-0", ...stay], ["master-0", ...stay]);
  await assertBack("master-0", stack);
  await assertCaHolders(stack, "master-0");
});

test("it needs no reboot, and its API has started only after its network", async () => {
  assert.equal(await outputOn("master-0", "cat /run/lab-sdn/log"), "the node service starts\nthe network works\n");
  const script = `cat /etc/sysconfig/KUBELET_HOSTNAME_OVERRIDE /proc/sys/net/ipv4/ip_forward /root/.kube/config.~1~
cmp /root/.kube/config /etc/origin/master/admin.kubeconfig
for name in container_manage_cgroup virt_use_nfs virt_use_fusefs; do getsebool $name; done
for unit in tuned iscsid multipathd; do echo $unit $(systemctl is-active $unit) $(systemctl is-enabled $unit); done
getent hosts kubernetes.default.svc.cluster.local | cut -d ' ' -f 1`;
  assert.deepEqual((await outputOn("master-0", script)).trim().split("\n"), [
    ...["master-0.example.com", "1", "another cluster"],
    ...["container_manage_cgroup --> on", "virt_use_nfs --> on", "virt_use_fusefs --> on"],
    ...["tuned active enabled", "iscsid active enabled", "multipathd active enabled", "172.30.0.1"],
  ]);
});

test("one run adopts a master that was scaled up, completes it, and retires another", async () => {
  const added = await scaleUpMaster();
  // If a new host changed this machine's MAC, the load balancers would answer the clients at the old one for a while.
  assert.match(await outputOn("lb-1", "cat /proc/net/arp"), /^192\.168\.55\.1 .* 02:00:c0:a8:37:01 /m);
  await addSdn([added]);
  const after = ["master-0", "master-2", added];
  // Other stories restart the API servers.
  declareMaster(stack, added).drop("master-1").set("restart", "later").acknowledge();
  await underClientLoad("one master replaces another", after, async () => {
    const { plan, ran } = await upAsPlanned(stack, [...others, "master-0", added]);
    assert.equal(plan.title, "Adopt master-3.example.com. Retire master-1.example.com (192.168.55.12)");
    assert.match(ran.output, /master-3\.example\.com is adopted; master-1\.example\.com is retired: /);
  });
  await assertMembers(after, after);
  await assertServing(after);
});

test("the retired master returns without its stale CNI file, and waits for its network", async () => {
  // Until the cluster has collected the deleted Node's sdn pod, that pod keeps running, and the file is not stale.
  await eventually("the retired master has no sdn pod", 180, async () => {
    const pods = await outputOn("master-0", "oc get pods -n openshift-sdn -o 'jsonpath={.items[*].spec.nodeName}'");
    return pods.includes("master-0") && !pods.includes("master-1") ? undefined : pods;
  });
  assertSucceeded(await runScriptOn("master-1", "test -s /etc/cni/net.d/80-openshift-network.conf"));
  await delaySdn("master-1", sdnSeconds);
  assertSucceeded(await declareMaster(stack, "master-1").up());
  await assertBack("master-1", stack);
  assert.equal(
    await outputOn("master-1", "cat /run/lab-sdn/log"),
    "/etc/origin/openvswitch/conf.db\nthe node service starts\nthe network works\n",
  );
});
