/** Tests adding a master on an empty machine, and moving a master to one. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { masterPaths } from "../../providers/cluster/paths.ts";
import { mapValues } from "../../providers/formats/collections.ts";
import { hostsFilePath } from "../../providers/formats/hosts-file.ts";
import { smallClusterRisks } from "../../simulator/config.ts";
import type { Cluster } from "../../simulator/model/cluster.ts";
import {
  addMaster,
  addServerLines,
  editHaproxies,
  installCluster,
  reinstall,
  serialPaths,
  site,
} from "../../simulator/model/install.ts";
import { textOf } from "../../simulator/model/machine.ts";
import { makeSick } from "../../simulator/model/sickness.ts";
import { failAt, killAt } from "../harness/interruption.ts";
import { adoptedStack } from "../harness/prepared-stacks.ts";
import type { Stack } from "../harness/stack.ts";
import { isFullRun, sampleOf } from "../support/samples.ts";
import { assertAdviceResolves } from "./requests.ts";
import {
  afterEachKill,
  assertNoUpdate,
  declareNewMaster,
  filesOfSite,
  masterName,
  oneLineOf,
  powerOff,
  quickUp,
  refusalOfUp,
  startedOn,
} from "./support.ts";

const [m0, m1, m2, m3, m4, m5] = [0, 1, 2, 3, 4, 5].map(masterName) as [string, string, string, string, string, string];
const threeMasters = (): Promise<Stack> => adoptedStack({ masters: 3 });
const adding = async (): Promise<Stack> => declareNewMaster(await threeMasters(), 3);
const moving = async (old = m0): Promise<Stack> => (await adding()).deleteLine(old);
/** Only `npm run test:all` kills before every step, which takes minutes. */
const afterKills = (start: Stack, afterKill: (stack: Stack) => Promise<void>): Promise<void> =>
  afterEachKill(start, afterKill, (all) => all.filter((at) => isFullRun || at % 14 === 13));
const namesOf = (hosts: readonly { readonly name: string }[]): string[] => hosts.map(({ name }) => name).sort();

/** Asserts that exactly these masters serve, that no file names another, and that nothing is left to do. */
async function assertMasters(stack: Stack, masters: readonly string[], members = masters): Promise<void> {
  const { cluster } = stack;
  assert.deepEqual([namesOf(cluster.servingMasters), namesOf(cluster.voters)], [masters, members]);
  assert.deepEqual(namesOf(cluster.members), members);
  assert.deepEqual([...cluster.inventoryGroup("masters")].sort(), masters);
  const others = cluster.machines.filter(({ name }) => name.startsWith("master") && !masters.includes(name));
  for (const other of others) assert.deepEqual([startedOn(other), cluster.findNode(other.name)], [[], undefined]);
  for (const [file, text] of Object.entries(filesOfSite(cluster, ...namesOf(others))))
    for (const { name, address } of others) assert.ok(!text.includes(name) && !text.includes(`${address}:`), file);
  await assertNoUpdate(stack);
}

const sortedFiles = (cluster: Cluster): Record<string, string> =>
  mapValues(filesOfSite(cluster), (text) =>
    text
      .replace("STATE=existing", "STATE=new")
      .split(/[\n,=]/)
      .sort()
      .join(),
  );

describe("a new entry for an empty machine", () => {
  it("gives the site the files that installing four masters would have", async () => {
    const stack = await adding();
    const { plan } = await stack.mustUp();
    assert.match(oneLineOf(plan), /^Add master-3\S+ .*etcd tolerates no failure from adding master-3/);
    assert.doesNotMatch(plan, /manually/);
    assert.deepEqual(sortedFiles(stack.cluster), sortedFiles(installCluster({ masters: 4 })));
    await assertMasters(stack, [m0, m1, m2, m3]);
    const newest = stack.cluster.archives.find(({ host, kind }) => host === m0 && kind === "master");
    const serials = (pki = stack.cluster.machine(m0).pki) => pki.authority.map(({ serial }) => serial);
    assert.deepEqual([serials(), serials(newest?.content.pki)], Array(2).fill(["21", "23"]));
  });

  it("is refused until the machine is confirmed", async () => {
    const stack = (await adding()).acknowledge();
    assert.match(await refusalOfUp(stack), /machine-changed:master-3\.example\.com:/);
  });

  it("is refused while haproxy already lists the machine, and built once that line is deleted", async () => {
    const stack = await adding();
    addServerLines(stack.cluster, site.master(3));
    assert.match(await refusalOfUp(stack), /master3 has the status DOWN.*delete its server line and reload haproxy/s);
    editHaproxies(stack.cluster, (text) => text.replace(/.* master3 .*\n/, ""));
    await quickUp(stack);
    await assertMasters(stack, [m0, m1, m2, m3]);
  });

  it("gets one error while the machine is unreachable, and none about what the cluster lacks of it", async () => {
    const { reasons } = await powerOff(await moving(), m3).preflight();
    assert.deepEqual(
      reasons.map(({ code }) => code),
      ["host-unreachable"],
    );
  });

  it("puts nothing into service while the TLS test fails [slow]", async () => {
    const stack = await moving();
    const { cluster } = stack;
    cluster.machine(m3).isFirewalled = true;
    assert.match((await stack.up()).error, /cannot connect to each other/);
    assert.deepEqual([namesOf(cluster.members), startedOn(cluster.machine(m3))], [[m0, m1, m2], []]);
    assert.equal(startedOn(cluster.machine(m0)).length, 3);
    cluster.machine(m3).isFirewalled = false;
    await stack.mustUp();
    await assertMasters(stack, [m1, m2, m3]);
  });

  it("gives two masters a third [slow]", async () => {
    const stack = declareNewMaster(await adoptedStack({ masters: 2 }), 3);
    await stack.mustUp();
    await assertMasters(stack, [m0, m1, m3]);
  });

  it("adds no member with `etcd: false` [slow]", async () => {
    const stack = declareNewMaster(await threeMasters(), 3, { etcd: false });
    await stack.mustUp();
    await assertMasters(stack, [m0, m1, m2, m3], [m0, m1, m2]);
    assert.equal(textOf(stack.cluster.machine(m3), masterPaths.etcdConf), "");
  });

  it("converges after a kill before any step [slow]", async () => {
    await afterKills(await adding(), async (stack) => {
      await stack.mustUp();
      await assertMasters(stack, [m0, m1, m2, m3]);
    });
  });

  it("is finished with a state from before it began [slow]", async () => {
    const stack = await adding();
    const { state } = stack;
    await quickUp(stack, killAt("join-member", "after"));
    await stack.restoreState(state).mustUp();
    await assertMasters(stack, [m0, m1, m2, m3]);
  });

  it("is called off at any stage by deleting the entry, and can then be added again [slow]", async () => {
    await afterKills(await adding(), async (stack) => {
      await stack.deleteLine(m3).mustUp();
      await assertMasters(stack, [m0, m1, m2]);
      await stack.putLine(m3, {}, "masters").mustUp();
      await assertMasters(stack, [m0, m1, m2, m3]);
    });
  });

  for (const step of sampleOf(["copy-master", "issue-certificates", "join-member"] as const))
    it(`can be resumed or called off after a kill within ${step} [slow]`, async () => {
      const stack = await adding();
      await quickUp(stack, killAt(step, "within"));
      const calledOff = stack.copy().deleteLine(m3);
      for (const each of [stack, calledOff]) await each.mustUp();
      await assertMasters(stack, [m0, m1, m2, m3]);
      await assertMasters(calledOff, [m0, m1, m2]);
    });

  for (const step of sampleOf(["issue-certificates", "verify-tls", "enable-manifest"] as const))
    it(`can be called off if the machine dies before ${step} [slow]`, async () => {
      const stack = await adding();
      await quickUp(stack, failAt(step));
      const accepted = structuredClone(stack.config);
      await assertAdviceResolves(powerOff(stack, m3).deleteLine(m3), accepted);
      assert.deepEqual(namesOf(stack.cluster.members), [m0, m1, m2]);
    });
});

describe("a changed entry", () => {
  it("moves the first master in one run, and touches it only when the new one serves", async () => {
    const stack = await moving();
    const { plan, actions } = await stack.mustUp();
    assert.match(oneLineOf(plan), /^Move master-0\S+ \S+ to master-3.* masters: 3 → 4 → 3/);
    assert.ok(actions.findIndex((action) => action.includes("master-0")) > actions.indexOf("restore-node master-3"));
    const restarts = actions.filter((action) => action.startsWith("restart-master"));
    assert.deepEqual(
      restarts.sort(),
      [1, 2, 3].map((n) => `restart-master master-${n}`),
    );
    await assertMasters(stack, [m1, m2, m3]);
  });

  it("moves all three masters, and the CAs with them [slow]", async () => {
    const stack = await threeMasters();
    for (const n of [0, 1, 2])
      await declareNewMaster(stack, 3 + n)
        .deleteLine(masterName(n))
        .mustUp();
    await assertMasters(stack, [m3, m4, m5]);
    const serials = Object.values(serialPaths).map(
      (path) => stack.cluster.machine(m3).pki.authority.find((place) => place.path === path)?.serial,
    );
    assert.deepEqual(serials, ["25", "2B"]);
  });

  it("converges after a kill before any step [slow]", async () => {
    await afterKills(await moving(), async (stack) => {
      await stack.mustUp();
      await assertMasters(stack, [m1, m2, m3]);
    });
  });

  it("is undone at any stage as its plan says, without accepting a risk [slow]", async () => {
    await afterKills(await moving(), async (stack) => {
      const { reasons } = await stack.copy().deleteLine(m3).putLine(m0).preflight();
      for (const { remedies } of reasons) assert.deepEqual(remedies[0], { do: "undo-edit", hosts: [m3] });
      await quickUp(stack.putLine(m0));
      await quickUp(stack.deleteLine(m3));
      await assertMasters(stack, [m0, m1, m2]);
    });
  });

  it("needs no risk accepted for an even number of members that does not change", async () => {
    const stack = declareNewMaster(await adoptedStack(), 4).deleteLine(m0);
    assert.equal((await stack.preflight()).refusal, "");
  });

  it("moves a master whose etcd has hosts of its own [slow]", async () => {
    const members = [0, 1, 2].map(site.etcd);
    const stack = declareNewMaster(await adoptedStack({ masters: 3, members }), 3).deleteLine(m0);
    await stack.mustUp();
    await assertMasters(stack, [m1, m2, m3], namesOf(members));
  });

  it("moves a master under OpenShift SDN, destroys its credentials and cleans /etc/hosts [slow]", async () => {
    const start = await adoptedStack({ masters: 3, sdn: true, hostsFiles: true });
    const stack = declareNewMaster(start, 3).configure({ credentials: "destroy", etcHosts: "clean" });
    const { cluster } = stack;
    cluster.write(cluster.machine(m3), hostsFilePath, textOf(cluster.machine(m1), hostsFilePath));
    assert.doesNotMatch((await stack.deleteLine(m0).mustUp()).plan, /Fix the reference/);
    await assertMasters(stack, [m1, m2, m3]);
    assert.equal(textOf(cluster.machine(m0), masterPaths.masterConfig), "");
  });

  const troubles: Readonly<Record<string, (stack: Stack) => unknown>> = {
    dead: (stack) => powerOff(stack, m0),
    sick: ({ cluster }) => makeSick(cluster, cluster.machine(m0), "etcd-damaged"),
  };
  for (const [state, cause] of sampleOf(Object.entries(troubles)))
    it(`retires a ${state} master first, in a run of its own`, async () => {
      const stack = (await threeMasters()).acknowledge(...smallClusterRisks);
      const accepted = structuredClone(stack.config);
      cause(declareNewMaster(stack, 3).deleteLine(m0));
      assert.match(await refusalOfUp(stack), /master-0\S+ must be retired before master-3\S+ is added/);
      await assertAdviceResolves(stack, accepted);
      assert.deepEqual(namesOf(stack.cluster.voters), [m1, m2, m3]);
    });
});

describe("an addition is refused before any change", () => {
  const editSibling = (change: (text: string) => string) => (stack: Stack) => {
    for (const master of stack.cluster.servingMasters) {
      stack.cluster.edit(master, masterPaths.masterConfig, change);
      stack.cluster.restart(master, "apiserver.yaml");
    }
  };
  const cases: readonly (readonly [title: string, cause: (stack: Stack) => unknown, code: string, text: RegExp])[] = [
    [
      "a name that does not resolve",
      ({ cluster }) => (cluster.machine(m2).unresolved = [m3]),
      "addition-no-dns",
      /master-2\S+ cannot resolve master-3/,
    ],
    [
      "a lost CA",
      ({ cluster }) => (cluster.machine(m0).pki = cluster.machine(m1).pki),
      "addition-no-ca",
      /No host has/,
    ],
    [
      "a cloud provider",
      editSibling((text) => `${text}  controllerArguments:\n    cloud-provider: [aws]\n`),
      "addition-unsupported",
      /cloud provider.*with openshift-ansible/,
    ],
    [
      "a service on the sibling",
      editSibling((text) => `${text}auditConfig:\n  webHook: https://${m0}/audit\n`),
      "addition-unsupported",
      /master-config\.yaml refers to master-0\S+ \(line 15\)/,
    ],
    [
      "a Node with its address",
      ({ cluster }) => (cluster.node(site.node(0).name).address = site.master(3).address),
      "addition-name-used",
      /the Node node-0/,
    ],
    ["a second new master", (stack) => declareNewMaster(stack, 4), "addition-not-alone", /master-4/],
    ["no backup of the sibling", ({ cluster }) => (cluster.archives = []), "restore-no-archive", /take a new backup/],
    [
      "an unhealthy member",
      ({ cluster }) => (cluster.machine(m1).etcdFault = "unhealthy"),
      "member-unhealthy",
      /master-1/,
    ],
  ];
  for (const [title, cause, code, text] of cases)
    it(`for ${title}`, async () => {
      const stack = await adding();
      cause(stack);
      const { reasons } = await stack.preflight();
      const reason = reasons.find((each) => each.code === code);
      assert.match(oneLineOf(reason?.message ?? reasons.map((each) => `${each.code} ${each.message}`).join()), text);
      assert.ok(reason, reasons.map((each) => each.code).join());
    });

  it("and the playbooks can then build the master, which is adopted [slow]", async () => {
    const stack = await moving();
    stack.cluster.archives = [];
    await refusalOfUp(stack);
    addMaster(stack.cluster, site.master(3));
    assert.ok(!(await stack.mustUp()).actions.includes("copy-master master-3"));
    await assertMasters(stack, [m1, m2, m3]);
  });

  it("if the machine is reinstalled after its member joined, with a way out [slow]", async () => {
    const stack = await adding();
    await quickUp(stack, killAt("enable-manifest"));
    const accepted = structuredClone(stack.config);
    reinstall(stack.cluster, site.master(3));
    await refusalOfUp(stack);
    await assertAdviceResolves(stack, accepted);
    await assertMasters(stack, [m0, m1, m2, m3]);
  });
});
