/** Tests that a state belongs to one cluster, and that no advice harms the cluster that it came from. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { doctorExitStatus } from "../../commands/doctor.ts";
import { noChangeOf } from "../../commands/doctor/diagnosis.ts";
import { mayBeOfOtherCluster, refuseForeignState } from "../../providers/checks/list-of-masters/foreign-state.ts";
import { type HostRecord, emptyLedger } from "../../providers/engine/ledger/ledger.ts";
import { simulatedProbes } from "../../simulator/driver/probes.ts";
import { Cluster } from "../../simulator/model/cluster.ts";
import { installCluster } from "../../simulator/model/install.ts";
import { adoptedStack } from "../harness/prepared-stacks.ts";
import { Stack, type UpOptions, storedRetirementsOf } from "../harness/stack.ts";
import { masterName, nodeName, powerOff, quickUp } from "./support.ts";

const shape = { masters: 3, balancers: 0 };
const [m0, m1, n0] = [masterName(0), masterName(1), nodeName(0)];

/** Returns a stack on a second cluster, which has the state of the first, and probes that reach both. */
async function twoClusters() {
  const first = await adoptedStack(shape);
  const model = installCluster(shape);
  let text = JSON.stringify(model, (_key, value: unknown) => (value instanceof Map ? { pairs: [...value] } : value))
    .replaceAll("example.com", "example.org")
    .replaceAll("192.168.55.", "192.0.2.");
  for (const { id } of [...model.machines, ...model.members]) text = text.replaceAll(id, `1${id.slice(0, -1)}`);
  const revive = (_key: string, value: { pairs?: [unknown, unknown][] } | null) =>
    value?.pairs ? new Map(value.pairs) : value;
  const second = new Stack(Cluster.from(JSON.parse(text, revive) as Cluster));
  second.state = first.state;
  const ofFirst = simulatedProbes(first.cluster);
  const probes: UpOptions["probes"] = (own) => {
    const at = ({ address }: { address: string }) => (address.startsWith("192.168.") ? ofFirst : own);
    return {
      master: (host, folder) => at(host).master(host, folder),
      machine: (host) => at(host).machine(host),
      credentials: (host, table) => at(host).credentials(host, table),
    };
  };
  return { first, second, probes };
}

describe("a state is this cluster's if they share", async () => {
  const stack = await adoptedStack(shape);
  const { hosts } = storedRetirementsOf(stack.state).ledger;
  const observed = await stack.runCommand((session) => session.collectFacts(noChangeOf(session.settings)));
  const { lines, identity = {} } = hosts[m0] ?? {};
  const node = hosts[n0]?.node ?? assert.fail("no Node is stored");
  const other = { lines: { master: "192.0.2.1" }, identity: { machine: { machineId: "ab" }, member: "cd" } };
  const cases: [string, Record<string, HostRecord>, boolean][] = [
    ["the entry of a rebuilt master", { [m0]: { ...other, lines } }, true],
    ["a member under another name", { old: { ...other, identity: { member: identity.member } } }, true],
    ["a master's machine at a new address", { [m0]: { ...other, identity: { ...identity, member: "cd" } } }, true],
    ["a master's name, in a format without ids", { [m0]: { lines: other.lines } }, true],
    ["a Node, after all masters were replaced", { old: other, [n0]: { node } }, true],
    ["not: only the names", { [m0]: other, [n0]: { node: { ...node, created: 1 } } }, false],
    ["not: only an address", { old: { ...other, lines } }, false],
    ["not: only a retired host", { old: other, [m0]: { identity } }, false],
  ];
  for (const [title, records, isOwn] of cases)
    it(title, () =>
      assert.equal(refuseForeignState({ ...emptyLedger, hosts: records }, observed) === undefined, isOwn),
    );
});

describe("a retired host may be another cluster's", () => {
  const common = { address: "192.0.2.1", roles: [], state: "ended" } as const;
  const out = (run: number, more = {}): HostRecord => ({
    operations: { master: { ...common, id: `${run}-00000000`, kind: "retirement", ...more } },
  });
  const lines = { master: "192.0.2.2" };
  const adopted = (run: number): HostRecord => ({
    lines,
    operations: { master: { ...common, id: `${run}-11111111`, kind: "adoption" } },
  });
  const cases: [string, Record<string, HostRecord>, boolean][] = [
    ["after a takeover", { old: out(2), a: adopted(2) }, true],
    ["and after a later scale-up", { old: out(2), a: adopted(2), b: adopted(3) }, true],
    ["not if that run found a Node", { old: out(2), next: out(2, { marks: {} }), a: adopted(2) }, false],
    ["not beside an original master", { old: out(2), a: adopted(2), b: { lines } }, false],
    ["not beside an older master", { old: out(2), a: adopted(2), b: adopted(1) }, false],
    ["not if the masters were replaced later", { old: out(2), a: adopted(3) }, false],
  ];
  for (const [title, hosts, expected] of cases)
    it(title, () => assert.equal(mayBeOfOtherCluster("old", { ...emptyLedger, hosts }), expected));
});

it("`up` refuses another cluster's state, and adopts the cluster in an empty one", async () => {
  const { second, probes } = await twoClusters();
  const { reasons, steps } = await second.up({ probes });
  assert.deepEqual([reasons.map(({ code }) => code), steps], [["state-foreign"], []]);
  assert.deepEqual((await quickUp(second.restoreState())).actions, []);
});

it("[slow] `doctor` and `report` give no advice from another cluster's state", async () => {
  const { first, second, probes } = await twoClusters();
  await quickUp(first.deleteLine(m1).acknowledge("below-three-masters", "even-members"));
  second.state = first.state;
  await assert.rejects(second.report([], probes), /belongs to another cluster/);
  const diagnosis = await second.deleteLine("master-2.example.org").doctor(probes);
  assert.deepEqual(
    [diagnosis.problems[0]?.code, diagnosis.pending, doctorExitStatus(diagnosis, false)],
    ["state-foreign", [], 1],
  );
});

it("[slow] after a takeover by an earlier release, `report` leaves the other cluster's masters alone", async () => {
  const { first, second, probes } = await twoClusters();
  // With a shared Node, this release stores what earlier ones did without it.
  second.state = JSON.parse(JSON.stringify(first.state).replaceAll(n0, "node-0.example.org")) as Stack["state"];
  assert.equal((await second.up({ probes, skipPreview: true })).refusal, "");
  powerOff(first, m1);
  for (const reach of [probes, undefined]) {
    const { hosts, actions, done } = await second.report([], reach);
    assert.deepEqual(
      [hosts.map(({ state }) => state), actions.map(({ title }) => title), done],
      [["foreign", "foreign", "foreign"], ["Do not wipe or clean the host"], false],
    );
  }
  const { hosts } = await second.acknowledge(`host-gone:${m0}`, `host-gone:${m1}`).report([], probes);
  assert.deepEqual(
    hosts.map(({ state }) => state),
    ["foreign", "off", "foreign"],
  );
  await quickUp(second.acknowledge().restoreState());
  assert.equal((await second.report([], probes)).done, true);
});
