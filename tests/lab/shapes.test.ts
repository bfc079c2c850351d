/**
 * Tests clusters that differ from the default one. Each is adopted, and then retires an ordinary master and the first
 * master in one change. No request through either load balancer may fail, and the changes on the hosts must match the
 * approved plan.
 */
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { isMasterName, labHosts, qualifiedName, sshAddress, workFolder } from "../../lab/cluster.ts";
import { removeLab, resetLab } from "../../lab/lab.ts";
import { describeLoad, startLoad } from "../../lab/load.ts";
import type { EtcdVersion } from "../../lab/programs.ts";
import { startServiceLoad } from "../../lab/service-load.ts";
import { type Shape, labApiPort } from "../../lab/shapes.ts";
import { stackFiles } from "../../lab/stack.ts";
import { planFileVariable } from "../../providers/engine/lifecycle/approval.ts";
import { planSchema } from "../../providers/engine/pages/document.ts";
import { approvedPlanEnvVar } from "../../providers/remote/record/origin.ts";
import { apiProcessScript } from "./control-plane.ts";
import { ObservedEffects } from "./effects.ts";
import { makeProjectFolder, npmInstall, runInFolder, tarball } from "./installed.ts";
import { assertOnlyStoppedApisFailed } from "./service-failures.ts";
import { type PulumiRun, TestStack, labEtcdctl, assertSucceeded, onlyWithAll, runScriptOn } from "./stack.ts";

const stayingInShape = ["master-1", "master-2", "master-3"];
/** The test's own queries must not be affected by the login environment. */
const queryAsRoot = async (host: string, script: string): Promise<string> =>
  (await runScriptOn(host, `unset KUBECONFIG ETCDCTL_ENDPOINTS https_proxy; ${script}`)).output;

const nothingToDo = /^Resources:\n +\d+ unchanged$/m;

interface Retirement {
  readonly stack: TestStack;
  readonly adopted: PulumiRun;
  readonly ran: PulumiRun;
}

interface RetireOptions {
  readonly etcd?: EtcdVersion;
  readonly acknowledge?: readonly string[];
  /** The manual steps that an administrator performs after deleting the lines. */
  readonly byHand?: (stack: TestStack) => Promise<unknown>;
}

/**
 * Asserts that the project which `init` writes for the lab's inventory can be previewed without edits. Only this
 * machine's route to the hosts is added to that inventory.
 */
async function assertInitPreviews(name: string, shape: readonly Shape[]): Promise<void> {
  const where = makeProjectFolder(name);
  const original = readFileSync(stackFiles.inventory, "utf8").replace(
    "[OSEv3:vars]\n",
    `[OSEv3:vars]\nansible_ssh_private_key_file=${stackFiles.key}\n`,
  );
  const reached = Object.entries(labHosts(5, shape))
    .filter(([host]) => original.includes(host.replace(/\d+$/, "")))
    .map(([host, address]) => `${qualifiedName(host)} ansible_host=${sshAddress(address, shape)}\n`);
  const isNamed = shape.includes("short-names") ? reached.filter((line) => !isMasterName(line)) : reached;
  writeFileSync(join(where, "hosts"), `${original}\n[reached]\n${isNamed.join("")}`);
  await npmInstall(where, await tarball());
  await runInFolder(where, "npx", "openshift-masters", "init", "--inventory", "hosts", "--yes");
  const preview = await runInFolder(where, "npx", "openshift-masters", "preview");
  assert.match(preview, /Adopt 5 masters: only backups are taken/, preview);
}

/** Goes from five masters to three. After the adoption and after the retirement, a second `up` has nothing to do. */
async function retire(
  name: string,
  shape: readonly Shape[],
  { etcd = "3.2.32", acknowledge = [], byHand }: RetireOptions = {},
): Promise<Retirement> {
  await resetLab({ masters: 5, shape, etcd });
  await assertInitPreviews(name, shape);
  const stack = await TestStack.create(name, 5);
  const adopted = await stack.up();
  assertSucceeded(adopted);
  const again = await stack.up();
  assertSucceeded(again);
  assert.match(again.output, nothingToDo, again.output.slice(-6000));

  stack.drop("master-0").drop("master-4");
  if (acknowledge.length > 0) stack.acknowledge(...acknowledge);
  await byHand?.(stack);
  const effects = await ObservedEffects.on(Object.keys(stack.hosts));
  const planFile = join(workFolder, "plan.json");
  assertSucceeded(await stack.with({ [planFileVariable]: planFile }, () => stack.preview()));
  const plan = planSchema.parse(JSON.parse(readFileSync(planFile, "utf8")));
  const port = labApiPort(shape);
  // Without a managed load balancer, the clients themselves have to try another master.
  const ways = shape.includes("no-balancer") ? [] : [`192.168.55.5:${port}`, `192.168.55.6:${port}`];
  const load = ways.length === 0 ? undefined : await startLoad(ways, { fresh: 200, kept: 200, reads: 1000 });
  const pods = ways.length === 0 || port !== 8443 ? undefined : await startServiceLoad("192.168.55.5", 250);
  const ran = await stack.with({ [planFileVariable]: planFile, [approvedPlanEnvVar]: plan.plan }, () => stack.up());
  const [seen, inside] = await Promise.all([load?.stop(), pods?.stop()]);
  assertSucceeded(ran);
  assert.deepEqual(await effects.against(plan), []);
  console.log(
    `${shape.join()} 5→3: ${ran.took.toFixed(0)} s${seen === undefined ? "" : `; clients: ${describeLoad(seen)}`}`,
  );
  assert.deepEqual(seen?.failed ?? [], []);
  if (inside !== undefined) {
    console.log(`through the kubernetes service ${inside.requests} requests, ${inside.failed.length} failed`);
    assertOnlyStoppedApisFailed(inside);
    // One API server that stopped while the Service still listed it would refuse 20 or more requests.
    assert.ok(inside.failed.length < 10, inside.failed.join("\n"));
  }
  const last = await stack.up();
  assertSucceeded(last);
  assert.match(last.output, nothingToDo, last.output.slice(-6000));

  for (const host of stayingInShape)
    assert.doesNotMatch(
      await queryAsRoot(
        host,
        "cat /etc/etcd/etcd.conf /etc/origin/master/master-config.yaml /etc/origin/master/master.env /etc/sysconfig/flanneld 2>/dev/null",
      ),
      /master-[04]|192\.168\.55\.(?:8|22)\b/,
      host,
    );
  return { stack, adopted, ran };
}

/** RHEL 7 packages etcd 3.3, which runs on the hosts that are not masters. */
const rhelEtcdVersion = "3.3.25";

/** Returns the names of etcd's members, as this host's member lists them. */
const membersOn = async (host: string): Promise<string[]> => {
  const { output } = await labEtcdctl(host, "member list");
  return [...output.matchAll(/, started, ([\w-]+)/g)].map(([, name = ""]) => name).toSorted();
};

test("retires masters with port 443, short names and a proxy all at once", onlyWithAll, async () => {
  const { adopted } = await retire("shapes", ["port-443", "short-names", "behind-a-proxy"]);
  assert.match(adopted.output, /The Node name of master-4\.example\.com is master-4\./);
  assert.equal(
    await queryAsRoot("master-1", "oc get nodes -o name"),
    stayingInShape.map((name) => `node/${name}\n`).join(""),
  );
  assert.doesNotMatch(readFileSync(stackFiles.inventory, "utf8"), /ocp-m[04]/);
  assert.match(readFileSync(stackFiles.inventory, "utf8"), /\[masters\]\nocp-m1 /);
});

test(
  "with no load balancer and a separate SSH network, the DNS change is reported as a manual step",
  onlyWithAll,
  async () => {
    const expected =
      /DNS name lb-0\.example\.com.*remove 192\.168\.55\.(?:8|22) \(master-[04]\S*\) from the DNS records of lb-0\.example\.com/;
    const apis = () => Promise.all(stayingInShape.map((host) => queryAsRoot(host, apiProcessScript)));
    let running: string[] = [];
    const { stack } = await retire("bare", ["no-balancer", "two-networks"], {
      byHand: async (stack) => {
        running = await apis();
        stack.edit((text) => text.replace(/^ {2}openshift-masters:lab:/m, "  openshift-masters:restart: later\n$&"));
        const before = await stack.preview();
        assertSucceeded(before);
        assert.match(before.output, expected);
        for (const host of ["master-0", "master-1", "master-2", "master-3", "master-4", "node-0"])
          await runScriptOn(
            host,
            "sed -E '/^192.168.55.(8|22) lb-0/d' /etc/hosts >/tmp/hosts && cat /tmp/hosts >/etc/hosts",
          );
        const after = await stack.preview();
        assertSucceeded(after);
        assert.doesNotMatch(after.output, expected);
      },
    });
    assert.equal(await queryAsRoot("master-1", "oc get nodes -o name | wc -l"), "3\n");

    // The APIs keep using the retired members until they restart, which happens once the configuration asks for it.
    assert.deepEqual(await apis(), running);
    assert.match((await stack.preview()).output, /API servers is still pending\. .* Do not start etcd on master-/);
    assertSucceeded(await stack.edit((text) => text.replace("restart: later", "restart: now")).up());
    for (const [at, now] of (await apis()).entries()) assert.notEqual(now, running[at]);
    assert.match((await stack.up()).output, nothingToDo);
  },
);

test("with etcd on four dedicated hosts, no member is removed", onlyWithAll, async () => {
  const { ran } = await retire("apart", ["etcd-apart"], { etcd: rhelEtcdVersion });
  assert.deepEqual(await membersOn("etcd-0"), ["etcd-0", "etcd-1", "etcd-2", "etcd-3"]);
  assert.doesNotMatch(ran.output, /remove etcd member|etcdctl member remove/);
});

test("with etcd on two masters and one dedicated host, the first master's member is removed", onlyWithAll, async () => {
  await retire("mixed", ["etcd-mixed"], {
    etcd: rhelEtcdVersion,
    acknowledge: ["below-three-masters", "even-members"],
  });
  assert.deepEqual(await membersOn("etcd-2"), ["etcd-2", "master-1"]);
  assert.doesNotMatch(await queryAsRoot("etcd-2", "cat /etc/etcd/etcd.conf"), /master-0/);
  await removeLab();
});
