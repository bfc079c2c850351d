/**
 * Retires the first master of a cluster that differs from the default one in four ways: the API is on port 443, the
 * Nodes have short names, every login has proxy settings, and SSH uses a separate network.
 */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { before, test } from "node:test";
import { resetLab } from "../../lab/lab.ts";
import { stackFiles } from "../../lab/stack.ts";
import { withoutExposingCaKeys } from "./authorities.ts";
import { assertInitPreviews } from "./installed.ts";
import { assertNothingToDo, underClientLoad, upAsPlanned } from "./members.ts";
import { TestStack, assertSucceeded, runScriptOn } from "./stack.ts";

const staying = ["master-1", "master-2", "master-3"];
let stack: TestStack;

/** The test's own queries must not be affected by the login environment. */
const queryAsRoot = async (host: string, script: string): Promise<string> =>
  (await runScriptOn(host, `unset KUBECONFIG ETCDCTL_ENDPOINTS https_proxy; ${script}`)).output;

before(() => resetLab({ masters: 4, shape: ["port-443", "short-names", "behind-a-proxy", "two-networks"] }));

test("the project that `init` writes can be previewed without edits", assertInitPreviews);

test("the adoption reports the short Node names, and a second up has nothing to do", async () => {
  stack = await TestStack.create("shapes");
  const adopted = await stack.up();
  assertSucceeded(adopted);
  assert.match(adopted.output, /The Node name of master-3\.example\.com is master-3\./);
  await assertNothingToDo(stack);
});

test("the retirement matches its plan, hands both CAs over first, and exposes no key and no client", async () => {
  await withoutExposingCaKeys(stack, () =>
    underClientLoad("the first master is retired", staying, async () => {
      const { plan, ran } = await upAsPlanned(stack.drop("master-0"), Object.keys(stack.hosts));
      const steps = plan.parts
        .flatMap((part) => part.steps)
        .map(({ host, title }) => `${host}: ${title}`)
        .join("\n");
      assert.match(steps, /^master-1\.example\.com: copy etcd's CA/m);
      assert.match(steps, /ca\.serial\.txt/);
      assert.match(ran.output, /test[ -]restore[^]*\[CertificateAuthority\] 1\/[^]*\[LoadBalancerPool \S+\] 1\//i);
    }),
  );
  await assertNothingToDo(stack);
});

test("no file of the remaining masters, no Node and no inventory entry refers to it", async () => {
  const files =
    "cat /etc/etcd/etcd.conf /etc/origin/master/master-config.yaml /etc/origin/master/master.env /etc/sysconfig/flanneld";
  for (const host of staying) assert.doesNotMatch(await queryAsRoot(host, files), /master-0|192\.168\.55\.8\b/, host);
  assert.equal(await queryAsRoot("master-1", "oc get nodes -o name"), staying.map((name) => `node/${name}\n`).join(""));
  const inventory = readFileSync(stackFiles.inventory, "utf8");
  assert.doesNotMatch(inventory, /ocp-m0/);
  assert.match(inventory, /\[masters\]\nocp-m1 /);
});
