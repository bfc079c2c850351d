/** Tests the return of a retired master whose line is added again. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { apiCertificatePath } from "../../providers/cluster/master/certificates.ts";
import { masterPaths } from "../../providers/cluster/paths.ts";
import { killAt } from "../harness/interruption.ts";
import { type Cluster, masterRoleLabel } from "../../simulator/model/cluster.ts";
import { authorityOf, installCluster, setPower } from "../../simulator/model/install.ts";
import { type Machine, textOf } from "../../simulator/model/machine.ts";
import { preparedOnce } from "../harness/prepared-stacks.ts";
import { Stack } from "../harness/stack.ts";
import { sampleOf } from "../support/samples.ts";
import {
  afterEachKill,
  assertNoAction,
  assertNoUpdate,
  kindsInOrder,
  masterName,
  nodeName,
  oneLineOf,
  quickUp,
  refusalOfUp,
  startedOn,
  filesOfSite,
} from "./support.ts";

const [m0, m1, m3, m4] = [masterName(0), masterName(1), masterName(3), masterName(4)];
const marks = { labels: [masterRoleLabel, "rack=r7"], taints: ["own=yes:NoSchedule"] };

const adopted = (masters = 4): Promise<Stack> =>
  preparedOnce(`${masters} masters with marks`, async () => {
    const stack = new Stack(installCluster({ masters })).acknowledge("even-members");
    for (const name of Object.keys(stack.config.masters)) stack.cluster.node(name).marks = marks;
    await quickUp(stack);
    return stack;
  });

/** Returns a stack in which the master is retired and has just been declared again. */
const declaredAgain = (name = m3): Promise<Stack> =>
  preparedOnce(`${name} declared again`, async () => {
    const stack = await adopted();
    await quickUp(stack.deleteLine(name));
    return stack.putLine(name);
  });

const configOf = (cluster: Cluster, name: string): string => textOf(cluster.machine(name), masterPaths.masterConfig);

async function assertAsBefore(stack: Stack, name: string): Promise<void> {
  const { cluster } = stack;
  const joined = `${name}:${masterPaths.etcdConf}`;
  assert.deepEqual(filesOfSite(cluster, joined), filesOfSite(installCluster(), joined));
  assert.deepEqual(startedOn(cluster.machine(name)), ["apiserver.yaml", "controller.yaml", "etcd.yaml"]);
  assert.deepEqual([cluster.members.length, cluster.voters.length], [4, 4]);
  assert.equal(cluster.node(name).unschedulable, false);
  assert.deepEqual(cluster.node(name).marks, marks);
  await assertNoUpdate(stack);
}

describe("a retired master's line is put back", () => {
  it("[slow] the master works before it gets traffic, and no API is restarted", async () => {
    const stack = await declaredAgain();
    const { steps } = await stack.mustUp();
    assert.deepEqual(kindsInOrder(steps), [
      ...["backup", "snapshot", "edit", "set-aside-data", "start-node-service", "join-member", "enable-manifest"],
      ...["restore-node", ...Array.from({ length: 4 }, () => ["edit", "restart-flannel"]).flat()],
      ...["balance", "edit-inventory", "prove-cluster"],
    ]);
    assert.equal(steps.filter((step) => step.do === "prune").length, 2);
    await assertAsBefore(stack, m3);
  });

  it("[slow] the plan shows the retirement date, the new counts and how to undo, and reports no differences", async () => {
    const { plan, notes } = await (await declaredAgain()).mustUp();
    assert.match(plan, /^Restore master-3\.example\.com \(192\.168\.55\.21\), retired on 2026-01-06\n/);
    assert.match(
      plan,
      /masters: 3 → 4 · etcd members: 3 \(3 healthy\) → 4\s+etcd tolerates 1 failure, as before\n.*to undo, delete the entry again/,
    );
    assert.doesNotMatch(oneLineOf([plan, ...notes].join("\n")), /differs from|differ between/);
  });

  for (const name of [m3, m0])
    it(`[slow] ${name}: after a kill at any step, the next run finishes`, async () => {
      await afterEachKill(await declaredAgain(name), async (stack) => {
        await quickUp(stack);
        await assertAsBefore(stack, name);
      });
    });

  it("[slow] a retirement that was killed at any step is reversed", async () => {
    await afterEachKill((await adopted()).deleteLine(m3), async (stack) => {
      await quickUp(stack.putLine(m3));
      await assertAsBefore(stack, m3);
    });
  });

  it("[slow] a retirement that was killed after the drain is planned as partly retired, with only the parts it needs", async () => {
    const stack = (await adopted()).deleteLine(m3);
    await quickUp(stack, killAt("drain", "after"));
    const { plan } = await stack.putLine(m3).mustUp();
    assert.match(plan, /^Restore master-3\.example\.com \(192\.168\.55\.21\), partly retired on 2026-01-06\n/);
    assert.deepEqual(
      [...plan.matchAll(/^ {1,2}\d+ (.{14})/gm)].map(([, action]) => action?.trim()),
      ["back up", "back up etcd", "start pods", "node", "load balancer", "verify"],
    );
    await assertAsBefore(stack, m3);
  });

  it("[slow] a return that is abandoned at any kind of step becomes a retirement again, and the labels are kept", async () => {
    const start = await declaredAgain();
    for (const kind of sampleOf([...new Set((await quickUp(start.copy())).steps.map((step) => step.do))])) {
      const stack = start.copy();
      await quickUp(stack, killAt(kind));
      await quickUp(stack.deleteLine(m3));
      assert.deepEqual([startedOn(stack.cluster.machine(m3)), stack.cluster.findNode(m3)], [[], undefined], kind);
      await quickUp(stack.putLine(m3));
      await assertAsBefore(stack, m3);
    }
  });

  it("[slow] two retirements that stopped after the drain are reversed together", async () => {
    const stack = await adopted(5);
    const atApi = killAt((step) => step.do === "disable-manifest" && step.manifest === "apiserver.yaml");
    await quickUp(stack.deleteLine(m3).deleteLine(m4), atApi);
    await quickUp(stack.putLine(m3).putLine(m4));
    assert.deepEqual(filesOfSite(stack.cluster), filesOfSite(installCluster({ masters: 5 })));
    for (const name of [m3, m4]) assert.equal(stack.cluster.node(name).unschedulable, false);
  });

  it("[slow] a master that left in the meantime is removed from its lists, and no later run restarts an API", async () => {
    const stack = await adopted(5);
    await quickUp(stack.deleteLine(m3));
    await quickUp(stack.deleteLine(m4));
    await quickUp(stack.putLine(m3));
    for (const name of [m0, m3])
      assert.match(configOf(stack.cluster, name), /master-2\S+\n {2}- https:\/\/master-3\S+\nkind[^]*Count: 4/);
    assert.doesNotMatch(JSON.stringify(stack.cluster.machine(m3).files), /master-4/);
    assert.deepEqual((await quickUp(stack)).steps, []);
  });

  it("[slow] a setting that was added in the meantime is kept, and a note says that the returning master lacks it", async () => {
    const stack = await declaredAgain();
    const { cluster } = stack;
    const audit = "auditConfig:\n  enabled: true\n";
    cluster.edit(cluster.machine(m0), masterPaths.masterConfig, (text) => text + audit);
    cluster.restart(cluster.machine(m0), "apiserver.yaml");
    const { notes } = await quickUp(stack);
    assert.equal(configOf(cluster, m0), configOf(installCluster(), m0) + audit);
    assert.match(notes.join("\n"), /in master-config\.yaml differ between master-3\S+ and master-0\S+: auditConfig\./);
  });

  it("[slow] the former first master does not become first again if the CA has signed a certificate in the meantime", async () => {
    const stack = await declaredAgain(m0);
    const holder = stack.cluster.machine(m1);
    holder.pki = { ...holder.pki, authority: [authorityOf("openshift", "20"), authorityOf("etcd", "1F")] };
    await quickUp(stack);
    assert.match(stack.cluster.inventory.text, /\[masters\]\nmaster-1\S+\nmaster-0/);
    assert.match(stack.cluster.inventory.text, /\[etcd\]\nmaster-0\S+\nmaster-1/);
  });

  it("[slow] destroyed credentials are restored first, and the plan edits a file that is restored with them", async () => {
    const stack = (await adopted()).configure({ credentials: "destroy" });
    await quickUp(stack.deleteLine(m3));
    assert.equal(configOf(stack.cluster, m3), "");
    const { steps } = await quickUp(stack.putLine(m3));
    assert.equal(steps.find(({ host }) => host === m3)?.do, "restore-credentials");
    await assertAsBefore(stack, m3);
  });

  it("[slow] an unreachable node gets the endpoint later, and a cordon set in the meantime is kept", async () => {
    const stack = await declaredAgain();
    const node = stack.cluster.machine(nodeName(0));
    node.ssh = false;
    await quickUp(stack);
    assert.deepEqual((await quickUp(stack)).steps, []);
    node.ssh = true;
    stack.cluster.node(m3).unschedulable = true;
    const { steps } = await quickUp(stack);
    assert.deepEqual(
      steps.map((step) => `${step.host} ${step.do}`),
      [`${node.name} edit`, `${node.name} restart-flannel`],
    );
  });

  it("[slow] the next change can affect this master or another one", async () => {
    const stack = await declaredAgain();
    await quickUp(stack);
    const other = stack.copy().deleteLine(m0);
    await quickUp(other);
    assert.equal(other.cluster.findNode(m0), undefined);
    await quickUp(stack.putLine(m3, { etcd: false }));
    assert.deepEqual(startedOn(stack.cluster.machine(m3)), ["apiserver.yaml", "controller.yaml"]);
  });

  it("[slow] another master can be retired and return right afterwards, with no run in between", async () => {
    const stack = await declaredAgain();
    await quickUp(stack);
    await quickUp(stack.deleteLine(m0));
    const { summary } = await quickUp(stack.putLine(m0));
    assert.match(summary, /^master-0\.example\.com is restored: /);
    const pools = ({ balancers }: Cluster): unknown => balancers.map(({ haproxy }) => haproxy);
    assert.deepEqual(pools(stack.cluster), pools(installCluster()));
    assert.deepEqual((await assertNoAction(stack)).steps, []);
  });

  it("[slow] with `etcd: false` it comes back without a member", async () => {
    const stack = await declaredAgain();
    assert.ok((await stack.putLine(m3, { etcd: false }).up({ skipPreview: true })).succeeded);
    assert.deepEqual(startedOn(stack.cluster.machine(m3)), ["apiserver.yaml", "controller.yaml"]);
    assert.doesNotMatch(configOf(stack.cluster, m3) + configOf(stack.cluster, m0), /master-3/);
  });
});

describe("a return is refused, and nothing is touched", async () => {
  const start = await declaredAgain();
  const withTrust = (machine: Machine, trust: Partial<Machine["pki"]["trust"]>): unknown =>
    (machine.pki = { ...machine.pki, trust: { ...machine.pki.trust, ...trust } });
  const cases: [string, (machine: Machine, cluster: Cluster) => unknown, RegExp][] = [
    [
      "it is powered off",
      (machine, cluster) => setPower(cluster, machine, false),
      /cannot be restored, because it is unreachable\. master-3\S+ was retired on 2026-01-06/,
    ],
    ["it is another machine", (machine) => (machine.id = "ab"), /a different machine has its address/],
    ["a manifest is gone", ({ manifests }) => delete manifests["apiserver.yaml"], /is missing: - \S+apiserver\.yaml/],
    [
      "OpenShift has a new CA",
      (machine) => withTrust(machine, { openshift: ["0".repeat(64)] }),
      /master\/ca\.crt does not contain the CA/,
    ],
    ["etcd has a new CA", (machine) => withTrust(machine, { etcd: [] }), /etcd\/ca\.crt does not contain the CA/],
    [
      "its API's certificate has expired",
      (machine, { now }) =>
        (machine.pki = { ...machine.pki, certificates: [{ path: apiCertificatePath, ends: now - 60 }] }),
      /master\.server\.crt on master-3\S+ expired on/,
    ],
    [
      "the others were upgraded",
      (machine, cluster) => {
        machine.image = "r:5000/cp:v3.11.1";
        cluster.machine(m0).image = "r:5000/cp:v3.11.2";
      },
      /image r:5000\/cp:v3\.11\.1, but master-0\S+ runs r:5000\/cp:v3\.11\.2/,
    ],
    [
      "it is a plain node by now",
      (machine, cluster) => {
        cluster.startService(machine, "origin-node");
        cluster.node(m3).marks = { labels: [], taints: [] };
      },
      /was retired on 2026-01-06\. The cluster now has a Node for this host that is not a master/,
    ],
    [
      "it serves something else by now",
      ({ otherPorts }) => otherPorts.push(8443),
      /port 8443 is in use\. Another process on master-3/,
    ],
    [
      "a member is unhealthy",
      (_machine, cluster) => (cluster.machine(m1).etcdFault = "unhealthy"),
      /member on master-1\S+ is not healthy/,
    ],
    [
      "no archive has its credentials",
      ({ files }, cluster) => {
        Reflect.deleteProperty(files, masterPaths.masterConfig);
        cluster.archives = cluster.archives.filter(({ host }) => host !== m3);
      },
      /cannot be restored, .* is missing \S+master-config\.yaml\. No usable backup archive/,
    ],
    [
      "the kept copies were deleted",
      (_machine, { balancers }) => balancers.map((balancer) => (balancer.keptCopies = [])),
      /Cannot restore the server lines of master-3\S+ on the load balancer lb-0.* does not know which server lines master-3\S+ had/,
    ],
    [
      "its etcd.conf is another host's",
      (machine, cluster) =>
        cluster.edit(machine, masterPaths.etcdConf, (text) =>
          text.replace(/(?<=ADVERTISE_PEER_URLS=https:..)[\d.]+/, "10.0.0.1"),
        ),
      /peer URL in this file points to another host/,
    ],
  ];
  for (const [what, change, message] of cases)
    it(what, async () => {
      const stack = start.copy();
      change(stack.cluster.machine(m3), stack.cluster);
      assert.match(await refusalOfUp(stack), message);
    });

  it("[slow] if two masters return at once, or one returns while another leaves", async () => {
    const stack = await adopted(5);
    await quickUp(stack.deleteLine(m3).deleteLine(m4));
    assert.match(
      await refusalOfUp(stack.putLine(m3).putLine(m4)),
      /cannot combine the restore of master-3\S+ with the restore of master-4/,
    );
    assert.match(
      await refusalOfUp(stack.deleteLine(m1).deleteLine(m4)),
      /cannot combine the restore of master-3\S+ with the retirement of master-1/,
    );
  });

  it("if the state has no record of the retirement", async () => {
    assert.match(
      await refusalOfUp(start.copy().restoreState()),
      /is in the stack configuration, but is not an etcd member/,
    );
  });
});
