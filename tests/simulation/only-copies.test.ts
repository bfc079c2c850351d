/** Tests the retirement of a master that has a floating address, or keys and users that no other master has. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { masterPaths } from "../../providers/cluster/paths.ts";
import { isReachable } from "../../providers/formats/facts.ts";
import { preflight } from "../../providers/resources/preflight/resource.ts";
import { killAt } from "../harness/interruption.ts";
import { applyRemedy } from "../harness/invariants/advice.ts";
import { classOf } from "../harness/invariants/violation.ts";
import { addEncryptionKeys, addUser } from "../../simulator/model/encryption.ts";
import { addressHolder, virtualAddress, installKeepalived } from "../../simulator/model/floating-address.ts";
import { installCluster, installHaproxy } from "../../simulator/model/install.ts";
import { replaceKeyFiles } from "../../simulator/model/keys.ts";
import { encryptionFile } from "../../simulator/model/machine.ts";
import { haproxyCfg } from "../../simulator/model/texts.ts";
import { adoptedStack } from "../harness/prepared-stacks.ts";
import { Stack, type UpOptions } from "../harness/stack.ts";
import { assertNoAction, masterName, oneLineOf, powerOff, quickUp, refusalOfUp } from "./support.ts";

const [m0, m1, m3] = [masterName(0), masterName(1), masterName(3)];

async function followRemedies(stack: Stack): Promise<Stack> {
  const remedies = (await stack.preflight()).reasons.flatMap((reason) => reason.remedies);
  for (const remedy of remedies) if (remedy.do !== "acknowledge") applyRemedy(stack, remedy, stack.config);
  return stack;
}

async function answerFor(stack: Stack, probes?: UpOptions["probes"]) {
  const { answer, against, leftToYou, dependents = [] } = (await stack.doctor(probes)).masters[0] ?? assert.fail();
  return { answer, text: [...against, ...dependents, ...leftToYou].join(" ") };
}

describe("a floating address", () => {
  async function withKeepalived(): Promise<Stack> {
    const stack = await adoptedStack({ balancers: 0 });
    installKeepalived(stack.cluster);
    return stack;
  }

  it("[slow] is refused on its holder until it has moved, and the restore says how to enable keepalived", async () => {
    const stack = (await withKeepalived()).deleteLine(m0);
    assert.match(await refusalOfUp(stack), /192.168.55.250.* On master-0\S+ run `systemctl disable keepalived && /);
    await quickUp(await followRemedies(stack));
    assert.equal(addressHolder(stack.cluster)?.name, m1);
    assert.doesNotMatch(JSON.stringify(await stack.report()), /keepalived/);
    assert.match(oneLineOf((await stack.putLine(m0).mustUp()).plan), /keepalived is stopped on master-0/);
  });

  it("is a manual step on a standby, which the report repeats", async () => {
    const stack = (await withKeepalived()).deleteLine(m3);
    assert.match(oneLineOf((await stack.mustUp()).plan), /keepalived standby.*systemctl stop keepalived/);
    const action = (await stack.report()).actions.find(({ title }) => title.includes("keepalived"));
    assert.deepEqual(action?.on, [m3]);
    const unread = await stack.report([], (simulated) => ({
      master: (host, ...rest) =>
        host.name === m3 ? Promise.resolve({ unreachable: "denied" }) : simulated.master(host, ...rest),
    }));
    assert.match(JSON.stringify(unread), /Could not check whether keepalived runs/);
  });

  it("is refused if it arrives in the middle of the retirement", async () => {
    const stack = (await withKeepalived()).deleteLine(m1);
    await quickUp(stack, killAt("remove-member"));
    delete stack.cluster.machine(m0).keepalived;
    assert.match(await refusalOfUp(stack), /address-lost:master-1/);
  });

  for (const [title, host, addresses, expected] of [
    ["is the only one of the public name", "Console.example.com", [virtualAddress], "with a risk"],
    ["is the public URL itself", virtualAddress, [], "with a risk"],
    ["may be that of a name that does not resolve", "unknown.example.com", [], "with a risk"],
    ["is one of several", "console.example.com", [virtualAddress, "192.168.55.251"], "yes"],
    ["is not the API's", "console.example.com", ["192.168.55.251"], "yes"],
  ] as const)
    it(`[slow] that ${title} can retire: ${expected}`, async () => {
      const stack = (await withKeepalived()).acknowledge(`balancer-forgotten:${host.toLowerCase()}`);
      const { cluster } = stack;
      cluster.edit(
        cluster.machine(m1),
        masterPaths.masterConfig,
        (text) => `${text}masterPublicURL: https://${host}\n`,
      );
      const found = {
        named: [],
        unread: [],
        cut: "",
        kubeconfigs: [],
        api: [{ name: "console.example.com", addresses }],
      };
      const { answer, text } = await answerFor(stack, () => ({ hostLeftovers: () => Promise.resolve(found) }));
      assert.equal(answer, expected);
      assert.match(text, /systemctl stop keepalived/);
    });

  it("[slow] stays on a master that remains a load balancer, unless the API's URL bypasses haproxy", async () => {
    const cluster = installCluster({ balancers: 0 });
    const config = haproxyCfg(cluster.servingMasters, false).replace("*:8443", "*:9443");
    for (const master of cluster.servingMasters) installHaproxy(cluster, master, config);
    const stack = new Stack(cluster);
    await quickUp(stack);
    installKeepalived(cluster);
    assert.match(await refusalOfUp(stack.copy().deleteLine(m0, "masters")), /address-lost/);
    installKeepalived(cluster, 9443);
    assert.equal((await answerFor(stack)).answer, "yes");
    assert.match(await refusalOfUp(stack.copy().deleteLine(m0)), /address-lost/);
    await quickUp(stack.deleteLine(m0, "masters"));
    assert.doesNotMatch(JSON.stringify(await stack.report()), /Disable keepalived/);
  });

  it("is not stored as an alias, although the Node lists it", async () => {
    const stack = new Stack(installCluster());
    installKeepalived(stack.cluster);
    await stack.mustUp({
      probes: (simulated) => ({
        cluster: async (...query) => {
          const facts = await simulated.cluster(...query);
          if (!isReachable(facts)) return facts;
          const addresses = [virtualAddress, "10.9.9.9"];
          return { ...facts, nodes: facts.nodes.map((node) => (node.name === m0 ? { ...node, addresses } : node)) };
        },
      }),
    });
    const state = JSON.stringify(stack.state);
    assert.deepEqual([state.includes("10.9.9.9"), state.includes(virtualAddress)], [true, false]);
  });
});

async function withKeys(onFirst: readonly string[], onOthers: readonly string[]): Promise<Stack> {
  const stack = await adoptedStack();
  for (const master of stack.cluster.servingMasters) {
    const keys = master.name === m0 ? onFirst : onOthers;
    if (keys.length > 0) addEncryptionKeys(stack.cluster, master, keys);
  }
  return stack;
}

describe("an encryption key", () => {
  for (const onOthers of [["old"], []])
    it(`[slow] is refused until the others, which have ${onOthers.length} keys, have loaded it`, async () => {
      const stack = await withKeys(["new", ...onOthers], onOthers);
      const { masters, differences } = await stack.doctor();
      assert.deepEqual(
        masters.map(({ answer }) => answer),
        ["no", "yes", "yes", "yes"],
      );
      assert.match(differences[0]?.fix ?? "", /^merge .* Keep every existing key/);
      assert.match(await refusalOfUp(stack.deleteLine(m0)), /keys \(new in \S+\) that no remaining master has/);
      for (const master of stack.cluster.servingMasters) addEncryptionKeys(stack.cluster, master, ["new"], false);
      assert.match(await refusalOfUp(stack), /may not have loaded.* Run `master-restart api` on master-1/);
      await quickUp((await followRemedies(stack)).configure({ credentials: "destroy" }));
      await quickUp(stack.putLine(m0));
    });

  it("[slow] may be missing on the leaving master, which needs it to return", async () => {
    const stack = await withKeys(["old"], ["new", "old"]);
    await quickUp(stack.deleteLine(m0));
    assert.match(await refusalOfUp(stack.putLine(m0)), /copy \S+encryption-config.yaml from master-1/);
    await quickUp(await followRemedies(stack));
  });

  it("is a manual step if only some remaining masters have it", async () => {
    const stack = await withKeys(["new", "old"], ["old"]);
    addEncryptionKeys(stack.cluster, stack.cluster.machine(m1), ["new"]);
    const { answer, text } = await answerFor(stack);
    assert.equal(answer, "yes");
    assert.match(text, /into the encryption configuration of master-2\S+ master-3/);
  });

  it("[slow] is refused in a half-finished retirement, which the run's own edits do not cause", async () => {
    const stack = (await withKeys(["old"], ["old"])).deleteLine(m0);
    await quickUp(stack, killAt("restart-master"));
    assert.equal((await stack.preflight()).refusal, "");
    addEncryptionKeys(stack.cluster, stack.cluster.machine(m0), ["new"]);
    assert.match(await refusalOfUp(stack), /key-lost:master-0/);
    await quickUp(await followRemedies(stack));
  });

  it("[slow] is unknown while the leaving master's configuration is not YAML", async () => {
    const stack = (await withKeys(["new"], [])).deleteLine(m0);
    const edit = (how: (text: string) => string) =>
      stack.cluster.edit(stack.cluster.machine(m0), masterPaths.masterConfig, how);
    edit((text) => `${text}{`);
    assert.match(await refusalOfUp(stack), /master-config.yaml is not valid YAML.*key-lost:master-0/);
    edit((text) => text.slice(0, -1));
    await quickUp(await followRemedies(stack));
  });

  it("[slow] does not hold up a run that was killed while it shredded the configuration", async () => {
    const stack = (await withKeys(["old"], ["old"])).configure({ credentials: "destroy" }).deleteLine(m0);
    await quickUp(stack, killAt("destroy-credentials"));
    stack.cluster.edit(stack.cluster.machine(m0), masterPaths.masterConfig, () => "{");
    assert.equal((await stack.preflight()).refusal, "");
  });

  it("[slow] may be dropped by the others once its master is retired", async () => {
    const stack = (await withKeys(["old"], ["old"])).deleteLine(m0);
    await quickUp(stack);
    for (const master of stack.cluster.servingMasters) {
      replaceKeyFiles(master, { entries: { [encryptionFile]: [] } });
      addEncryptionKeys(stack.cluster, master, ["new"]);
    }
    await assertNoAction(stack);
  });

  it("[slow] is reported as unknown on a dead master", async () => {
    const stack = powerOff((await withKeys(["old"], ["old"])).nightlyBackup(), m3);
    const { plan } = await stack.deleteLine(m3).acknowledge(`host-gone:${m3}`).mustUp();
    assert.match(oneLineOf(plan), /could not be checked for encryption keys/);
  });
});

it("[slow] the plan lists the users and passwords that only the leaving master has", async () => {
  const stack = await adoptedStack();
  for (const master of stack.cluster.servingMasters)
    for (const user of ["ann", "bob"]) addUser(stack.cluster, master, user);
  for (const user of ["bob", "eve"]) addUser(stack.cluster, stack.cluster.machine(m0), user, "new");
  assert.match((await stack.doctor()).differences[0]?.fix ?? "", /^merge .* Keep every user/);
  const unread = await answerFor(stack, () => ({ profile: () => Promise.resolve({ unknown: "denied" }) }));
  assert.match(`${unread.answer}: ${unread.text}`, /^no: .*could not be compared.*denied/);
  stack.deleteLine(m0).acknowledge(`login-lost:${m0}`);
  assert.match(oneLineOf((await stack.mustUp()).plan), /htpasswd \(passwords of bob; users eve\)/);
});

it("invariant 9 fails if Preflight does not refuse", async (t) => {
  const stack = await withKeys(["new"], []);
  installKeepalived(stack.cluster);
  t.mock.method(preflight, "checkChange", () => ({ refusals: [], transient: [], notes: [] }));
  assert.deepEqual((await stack.deleteLine(m0).up()).violations.map(classOf), [
    "9: a master leaves with the only copy of an encryption key",
    "9: a master leaves with the API's only address",
  ]);
});
