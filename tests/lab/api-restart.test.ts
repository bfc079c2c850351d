/**
 * Retires a master of a cluster without a load balancer, with `restart: later`, and then restarts the API servers. The
 * master whose controllers lead restarts last. If an API does not come back, the reason is shown while there is still
 * time to repair it.
 */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { before, test } from "node:test";
import { workFolder } from "../../lab/cluster.ts";
import { resetLab } from "../../lab/lab.ts";
import { timingsEnvVar } from "../../providers/remote/machine/timings.ts";
import { oneLineOf } from "../simulation/support.ts";
import { giveLeasesTo } from "./control-plane.ts";
import { assertInitPreviews } from "./installed.ts";
import { assertNothingToDo, upAsPlanned } from "./members.ts";
import { apiProcessesOn } from "./returns.ts";
import { type PulumiRun, TestStack, assertSucceeded, runScriptOn } from "./stack.ts";

const runOc = (words: string) => runScriptOn("master-0", `KUBECONFIG=/etc/origin/master/admin.kubeconfig oc ${words}`);
/** An API server needs this file to start, but keeps running without it. */
const etcdClientKey = "/etc/origin/master/master.etcd-client.key";
let stack: TestStack;
let ran: PulumiRun;
let startTimes: ReadonlyMap<string, string>;

/** Returns the restart counts of the containers in the masters' pods. */
async function restarts(): Promise<ReadonlyMap<string, string>> {
  const each = '{range .items[*]}{.metadata.name}={.status.containerStatuses[0].restartCount}{"\\n"}{end}';
  const { output } = await runOc(`get pods -n kube-system -o jsonpath='${each}'`);
  return new Map(output.split("\n").map((line) => line.split("=") as [string, string]));
}

const staying = ["master-0", "master-1", "master-2"];
const dnsStep =
  /DNS name lb-0\.example\.com.*remove 192\.168\.55\.21 \(master-3\S*\) from the DNS records of lb-0\.example\.com/;

before(async () => {
  await resetLab({ masters: 4, shape: ["no-balancer"] });
  await giveLeasesTo("master-0", ["master-1", "master-2", "master-3"]);
  stack = await TestStack.create("api-restart");
  assertSucceeded(await stack.up());
  stack.drop("master-3").set("restart", "later");
});

test("the project that `init` writes can be previewed without edits", assertInitPreviews);

test("a preview queries the leaving master once, and reports the DNS change as a manual step", async () => {
  const path = join(workFolder, "timings-api-restart.jsonl");
  const preview = await stack.with({ [timingsEnvVar]: path }, () => stack.preview());
  assertSucceeded(preview);
  assert.equal(readFileSync(path, "utf8").match(/master-3\.example\.com: collecting facts/g)?.length, 1);
  assert.match(preview.output, dnsStep);
});

test("once DNS is changed, the master is retired, and the restart of the API servers stays pending", async () => {
  for (const host of [...staying, "master-3", "node-0"])
    await runScriptOn(host, "sed '/^192.168.55.21 lb-0/d' /etc/hosts >/tmp/hosts && cat /tmp/hosts >/etc/hosts");
  const apis = await apiProcessesOn(staying);
  const { plan } = await upAsPlanned(stack, [...staying, "master-3", "node-0"]);
  assert.doesNotMatch(JSON.stringify(plan), /DNS name lb-0/);
  assert.equal((await runOc("get nodes -o name | wc -l")).output, "3\n");
  assert.deepEqual(await apiProcessesOn(staying), apis);
  assert.match(
    oneLineOf((await stack.preview()).output),
    /API servers is still pending\. .* Do not start etcd on master-3 /,
  );
});

test("a restart is refused while a file of the configuration is missing", async () => {
  await runScriptOn("master-1", `mv ${etcdClientKey} ${etcdClientKey}.away`);
  const { code, output } = await stack.set("restart", "now").upInBrief();
  assert.notEqual(code, 0);
  assert.match(output.replaceAll(/\s+/g, " "), /master\.etcd-client\.key \(does not exist\)/);
});

test("the reason why an API does not come back stays on screen, and the run continues once it is repaired", async () => {
  startTimes = await restarts();
  await runScriptOn("master-1", `echo damaged >${etcdClientKey}`);
  let mended: Promise<PulumiRun> | undefined;
  ran = await stack.watchedUp((output) => {
    if (output.includes("Its log ends with: "))
      mended ??= runScriptOn("master-1", `mv ${etcdClientKey}.away ${etcdClientKey}`);
  });
  assert.equal(ran.code, 0, ran.output.slice(-6000));
  assert.ok(mended !== undefined, "it was never told");
  const [, after, words = ""] =
    /master-1\.example\.com: the API server is not listening on port 8443, (\d+) s after its restart\. Its log ends with: (.*)/.exec(
      ran.output,
    ) ?? [];
  assert.ok(Number(after) < 45, `after ${after ?? ""} s`);
  assert.match(words, /PEM data in key/);
});

test("… the master whose controllers lead restarted last, and only its controllers exited", async () => {
  const order = [...ran.output.matchAll(/\] \d+\/\d+ (master-\d)\.example\.com: restart the API server/g)].map(
    ([, name]) => name,
  );
  assert.deepEqual(order, ["master-1", "master-2", "master-0"]);
  const now = await restarts();
  for (const name of ["master-1", "master-2"])
    assert.equal(
      now.get(`master-controllers-${name}.example.com`),
      startTimes.get(`master-controllers-${name}.example.com`),
    );
});

test("… each API is a new pod, and the manifests' folder has no other file", async () => {
  assert.equal((await restarts()).get("master-api-master-2.example.com"), "0");
  const { output } = await runScriptOn("master-2", "cd /etc/origin/node/pods; ls -A; grep -c restarted apiserver.yaml");
  assert.equal(output, "apiserver.yaml\ncontroller.yaml\netcd.yaml\n1\n");
});

test("a manifest that cannot be replaced is left unchanged, and master-restart restarts that API", async () => {
  const [manifest, config] = ["/etc/origin/node/pods/apiserver.yaml", "/etc/origin/master/master-config.yaml"];
  const read = async (): Promise<string> => (await runScriptOn("master-2", `cat ${manifest}`)).output;
  const text = await read();
  await runScriptOn("master-2", `mount --bind ${manifest} ${manifest}; touch ${config}`);
  await assertNothingToDo(stack);
  // A run that is killed after its edit leaves such a copy, with a member that the file no longer has.
  await runScriptOn("master-2", `cp $(ls ${config}.before-* | head -n 1) ${config}.before-20990101-000000`);
  const again = await stack.upInBrief();
  assert.equal(again.code, 0, again.output.slice(-6000));
  assert.match(
    again.output.replaceAll(/\s+/g, " "),
    /restarts the API server on master-2\S+ with master-restart, .*? by editing \S+apiserver\.yaml\. The edit failed/,
  );
  assert.equal(await read(), text);
  await assertNothingToDo(stack);
});
