/**
 * All three masters move to empty machines with new names and addresses, under load, the first master first. The old
 * machines are then removed, and the new ones rebooted. Finally an addition is killed twice, and called off.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { everyHost, qualifiedName } from "../../lab/cluster.ts";
import { waitHealthy } from "../../lab/health.ts";
import { removeOneHost } from "../../lab/hosts.ts";
import { resetLab } from "../../lab/lab.ts";
import { currentLabHosts, publishName, rebootHost } from "../../lab/new-machine.ts";
import { startServiceLoad } from "../../lab/service-load.ts";
import { assertCaHolders } from "./authorities.ts";
import { assertMembers, assertNothingToDo, refusedPreview, underClientLoad, upAsPlanned } from "./members.ts";
import { assertServing, declareMaster, readyMachineFor } from "./replacements.ts";
import { assertBack } from "./returns.ts";
import { assertOnlyStoppedApisFailed } from "./service-failures.ts";
import { TestStack, assertSucceeded, eventually, outputOn, runScriptOn } from "./stack.ts";

const oldMasters = ["master-0", "master-1", "master-2"];
const successors = ["master-3", "master-4", "master-5"];
let stack: TestStack;

async function declareEmptyMachine(host: string): Promise<void> {
  const risk = await readyMachineFor(host);
  await publishName(host);
  declareMaster(stack, host).acknowledge(risk);
}

/** Runs the move to the `n`th new master under load, from outside the cluster and through the `kubernetes` Service. */
async function moveUnderLoad(n: number, up: () => Promise<unknown>): Promise<void> {
  const masters = [...oldMasters, ...successors].slice(n + 1, n + 4);
  const pods = await startServiceLoad("192.168.55.5", 250);
  const [moved] = await Promise.allSettled([underClientLoad(`master-${n} moves`, masters, up)]);
  const throughService = await pods.stop();
  if (moved.status === "rejected") throw moved.reason;
  console.log(
    `through the kubernetes service ${throughService.requests} requests, ${throughService.failed.length} failed`,
  );
  assertOnlyStoppedApisFailed(throughService);
  await assertMembers(masters, masters);
  await assertServing(masters);
  await assertBack(`master-${n + 3}`, stack);
}

test("a machine whose name the others cannot resolve gets nothing", async () => {
  await resetLab({ masters: 3 });
  stack = await TestStack.create("move", 3);
  assertSucceeded(await stack.up());
  const risk = await readyMachineFor("master-3");
  declareMaster(stack, "master-3").drop("master-0").acknowledge(risk);
  assert.match(
    await refusedPreview(stack),
    /The DNS is not ready for master-3\S+ .*master-1\S+ cannot resolve master-3/,
  );
  assert.equal((await runScriptOn("master-3", "ls -d /etc/origin /backup 2>/dev/null")).output, "");
  await publishName("master-3");
});

test("the first master moves in one run, which does what its preview showed", async () => {
  await moveUnderLoad(0, async () => {
    const { plan, ran } = await upAsPlanned(stack, ["master-1", "master-2", "lb-0", "lb-1", "node-0"]);
    console.log(`the move's \`up\`: ${ran.took.toFixed(0)} s`);
    assert.equal(plan.title, "Move master-0.example.com (192.168.55.8) to master-3.example.com (192.168.55.21)");
    assert.match(ran.output, /master-3\.example\.com is added; master-0\.example\.com is retired: /);
  });
  await assertCaHolders(stack, "master-1");
});

for (const n of [1, 2])
  test(`master-${n} moves, with the CAs that it had taken over`, async () => {
    await declareEmptyMachine(`master-${n + 3}`);
    stack.drop(`master-${n}`);
    const up = async (): Promise<void> => {
      const ran = await stack.upInBrief();
      assertSucceeded(ran);
      console.log(`the move's \`up\`: ${ran.took.toFixed(0)} s`);
    };
    await moveUnderLoad(n, up);

    await assertCaHolders(stack, `master-${n + 1}`);
  });

test("without the old machines, each new one survives a reboot", async () => {
  for (const host of oldMasters) await removeOneHost(host);
  for (const host of successors) {
    await rebootHost(host);
    await waitHealthy(await currentLabHosts());
  }
  await assertMembers(successors, successors);
  await assertNothingToDo(stack);
});

const clientPod = (host: string): string => `apiVersion: v1
kind: Pod
metadata: { name: client-on-${host}, namespace: demo }
spec:
  nodeName: ${qualifiedName(host)}
  hostNetwork: true
  terminationGracePeriodSeconds: 0
  volumes: [{ name: programs, hostPath: { path: /opt/lab/bin } }]
  containers:
  - name: client
    image: localhost:5000/lab/pod:v1
    command: [sh, -c, "echo started; exec sleep 600"]
    volumeMounts: [{ name: programs, mountPath: /usr/host/bin }]`;

test("on each new master, `oc logs` and `oc exec` work, and a pod reaches the API through its Service", async () => {
  const endpoints = await outputOn(
    "master-3",
    "oc get endpoints kubernetes -o 'jsonpath={.subsets[*].addresses[*].ip}'",
  );
  assert.deepEqual(
    endpoints.split(" ").sort(),
    successors.map((host) => everyHost[host]),
  );
  for (const [n, host] of successors.entries()) {
    // The lab has no kube-proxy. Each host forwards the Service's address to another endpoint.
    const proxy = `socat TCP-LISTEN:443,bind=172.30.0.1,fork TCP:${endpoints.split(" ").sort()[(n + 1) % 3] ?? ""}:8443`;
    await outputOn(
      host,
      `ip addr add 172.30.0.1/32 dev lo; systemd-run ${proxy}; oc create -f - <<'X'\n${clientPod(host)}\nX`,
    );
    await eventually(`the pod on ${host} has a log`, 120, async () => {
      const { output } = await runScriptOn(host, `oc logs -n demo client-on-${host}`);
      return output === "started\n" ? undefined : output;
    });
    // With no kubeconfig, the client uses the Service's address, and the CA and token of its service account.
    assert.match(await outputOn(host, `oc exec -n demo client-on-${host} -- kubectl get --raw /api`), /"APIVersions"/);
    await outputOn(host, `oc delete pod -n demo client-on-${host}; pkill -x socat; ip addr del 172.30.0.1/32 dev lo`);
  }
});

test("no file or certificate on a new master names an old one, except as history", async () => {
  const old = String.raw`master(\\?-)?[012]\b|\b55\\?[.-](8|12|13)\b`;
  const script = `cd /; for file in $(find etc root usr/local -xdev -type f -size -1024k | grep -vE '${[
    String.raw`\.before-`,
    // What `oc` has cached of the API's responses.
    String.raw`^root/\.kube/(http-)?cache/`,
    // The lab's DNS.
    "^etc/hosts$",
    // What the etcd CA has issued.
    "^etc/etcd/(ca|generated_certs)/",
  ].join("|")}'); do
  { cat "$file"; case $file in *.crt | *.pem) openssl x509 -in "$file" -noout -text ;; esac; } 2>/dev/null |
    grep -avE '^[A-Za-z0-9+/=]{60,}$|-data:' | grep -aqE '${old}' && echo "$file"; done; echo searched`;
  for (const host of successors) assert.equal(await outputOn(host, script), "searched\n", host);
});

test("an addition that is killed while it signs, and after its member has joined, is called off", async () => {
  await declareEmptyMachine("master-6");
  await stack.killedBy("MasterAddition:issue-certificates:in:kill-engine");
  await stack.killedBy("MasterAddition:join-member:after:kill-engine");
  assertSucceeded(await stack.drop("master-6").upInBrief());
  await assertMembers(successors, successors);
  await assertServing(successors);
  await assertNothingToDo(stack);
});
