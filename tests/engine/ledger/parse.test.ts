/** The stored ledger is parsed or refused, and the keys of older states are migrated. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import {
  type Ledger,
  type OperationRole,
  fieldByHost,
  listOperations,
} from "../../../providers/engine/ledger/ledger.ts";
import { ledgerInput, parseLedger } from "../../../providers/engine/ledger/parse.ts";
import { type OperationKind, ledgerVersion, toStoredLedger } from "../../../providers/engine/ledger/schema.ts";
import { mapValues } from "../../../providers/formats/collections.ts";
import { adoptedStack } from "../../harness/prepared-stacks.ts";
import { asFirstRelease, asFormat2 } from "../../harness/released-state.ts";
import type { Stack } from "../../harness/stack.ts";
import { assertNoAction, assertNoUpdate, masterName, quickUp, refusalOfUp } from "../../simulation/support.ts";
import { fullyRecorded, readRecordings } from "../../states/recording.ts";
import { preflightLedger } from "./scenario-helpers.ts";

const lines = { masters: { a: "10.0.0.1", b: "10.0.0.2" }, etcdHosts: { e: "10.0.0.5" } };
const parse = (properties: Record<string, unknown>): Ledger => parseLedger(properties, lines);
const parseHosts = (hosts: unknown): Ledger => parse({ ledger: { version: ledgerVersion, hosts } });
const retirement = { id: "run-1", address: "10.0.0.3", roles: ["master"], state: "open", direction: "out" };

const summaryOf = (ledger: Ledger): string[] =>
  listOperations(ledger).map(({ name, operation }) => `${name}: ${operation.kind}, ${operation.state}`);

/** Returns every ledger in a checkpoint file. */
function ledgersIn(state: string): { version: number }[] {
  const ledgers: { version: number }[] = [];
  JSON.parse(state, (key, value: { version: number }) => (key === "__ledger" ? ledgers.push(value) : value));
  return ledgers;
}

describe("a stored ledger", () => {
  const common = { ...retirement, inherited: true, followUp: true, wasEtcdOff: true };
  const removal = {
    ...common,
    ...{ dependents: ["c has a volume"], reusedAddresses: ["10.0.0.3"], hostsCleaned: true },
    credentialPaths: { files: ["/etc/key"], folders: ["/etc/keys"], isEtcdUnknown: true },
  };
  const deviations = { cordoned: true, gaps: [{ list: "pools", host: "lb", name: "c" }] };
  const original = {
    ...{ left: "9", lostMember: "c1", deviations },
    marks: { labels: ["zone=a"], taints: [] },
    egress: { egressIPs: ["10.0.0.99"], egressCIDRs: [] },
  };
  const returning = { ...common, ...original, direction: "in", machine: { machineId: "cc" }, listsOnly: true };
  const storedByKind: Readonly<Record<OperationKind, readonly [OperationRole, object]>> = {
    retirement: ["master", { ...removal, ...original, hadMember: true, auditLogs: ["/var/log/audit"] }],
    "member removal": ["etcd", { ...removal, listsOnly: true }],
    "node retirement": ["node", { ...removal, deviations }],
    return: ["master", { ...returning, source: "disk", wasOut: true }],
    reversal: ["master", { ...returning, source: "disk", wasOut: false }],
    replacement: ["master", { ...returning, source: "archive", wasOut: true }],
    addition: ["master", { ...returning, source: "sibling" }],
    adoption: ["master", { ...common, direction: "in", source: "scale-up" }],
    rejoin: ["etcd", { ...common, direction: "in", source: "disk" }],
  };
  for (const [kind, [role, operation]] of Object.entries(storedByKind))
    it(`with a ${kind} is stored again unchanged, even if keys of older formats are present too`, () => {
      const ledger = { version: ledgerVersion, hosts: { c: { operations: { [role]: operation } } } };
      const parsed = parse({ ledger, retired: 5 });
      assert.deepEqual(summaryOf(parsed), [`c: ${kind}, open`]);
      assert.deepEqual(ledgerInput(parsed), { ledger });
    });

  for (const commit of fullyRecorded)
    it(`of commit ${commit} loses nothing when it is stored again`, () => {
      const ledgers = Object.values(readRecordings(commit)).flatMap(({ state }) => ledgersIn(state));
      assert.ok(ledgers.length > 100);
      const asCurrent = (key: string, value: unknown): unknown =>
        key === "version"
          ? ledgerVersion
          : key === "machine" && typeof value === "string"
            ? { machineId: value }
            : value;
      for (const text of new Set(ledgers.map((ledger) => JSON.stringify(ledger))))
        assert.deepEqual(toStoredLedger(parse({ ledger: JSON.parse(text) })), JSON.parse(text, asCurrent));
    });

  const damaged = {
    "c.identity.machine": { identity: { machine: "not hex" } },
    "c.lines.master": { lines: { master: 7 } },
    "c.operations.master": { operations: { master: { ...retirement, direction: "sideways" } } },
    "c.operations.node.state": { operations: { node: { ...retirement, state: "paused" } } },
    "c.operations.node.id": { operations: { node: { ...retirement, id: "two\nlines" } } },
    c: null,
  };
  for (const [path, record] of Object.entries(damaged))
    it(`is refused if ${path} is damaged, with that path`, () => {
      const message = new RegExp(`is damaged\\. The state's field ledger\\.hosts\\.${path} is invalid: `);
      assert.throws(() => parseHosts({ a: {}, c: record }), { code: "state-invalid", message });
    });

  it("is refused if it is not a ledger of a known format", () => {
    for (const ledger of [null, "text", [], {}, { version: 2, hosts: {} }, { version: "4", hosts: {} }])
      assert.throws(() => parse({ ledger }), { code: "state-invalid" });
  });

  it("is refused as newer before its entries are read", () => {
    const message = new RegExp(`has format ${ledgerVersion + 1}, .* up to ${ledgerVersion}\\.`);
    assert.throws(() => parse({ ledger: { version: ledgerVersion + 1, hosts: [] } }), { code: "state-newer", message });
  });

  it("cannot put control characters or a very long name into the refusal", () => {
    assert.throws(
      () => parseHosts({ [`\x1b[2J${"x".repeat(5000)}`]: 1 }),
      ({ message }: Error) => !message.includes("\x1b") && message.length < 800,
    );
  });
});

describe("the keys of an older state", () => {
  const returning = { address: "10.0.0.2", roles: ["master", "etcd", "node"], left: "9", wasOut: true, machine: "bb" };
  const member = { address: "10.0.0.6", roles: ["etcd"] };
  const retired = { c: "10.0.0.3", d: "10.0.0.4" };

  it("produce only the declared hosts if they are all absent", () => {
    assert.deepEqual(parse({}).hosts, {
      a: { lines: { master: "10.0.0.1" } },
      b: { lines: { master: "10.0.0.2" } },
      e: { lines: { etcd: "10.0.0.5" } },
    });
  });

  const operations: readonly (readonly [what: string, keys: Record<string, unknown>, expected: string[]])[] = [
    ["retirements of format 1", { retired }, ["c: retirement, open", "d: retirement, open"]],
    ["retirements of format 2", { retired, begun: { d: retired.d } }, ["c: retirement, done", "d: retirement, open"]],
    ["an unfinished return", { begunReturns: { b: returning } }, ["b: return, open"]],
    ["an unfinished replacement", { begunReturns: { b: { ...returning, anew: true } } }, ["b: replacement, open"]],
    ["an unfinished reversal", { begunReturns: { b: { ...returning, wasOut: false } } }, ["b: reversal, open"]],
    ["a finished return", { lastReturn: { b: "9" } }, ["b: return, done"]],
    ["a retirement after a return", { lastReturn: { c: "9" }, retired: { c: retired.c } }, ["c: retirement, open"]],
    ["adoptions", { adopting: ["a"], begunAdoptions: ["b"] }, ["a: adoption, done", "b: adoption, open"]],
    [
      "removals of members",
      { membersOut: { f: member, g: member }, begunMembers: ["g"] },
      ["f: member removal, done", "g: member removal, open"],
    ],
    ["an unfinished rejoin", { begunMembers: ["b"] }, ["b: rejoin, open"]],
    ["a retired node", { nodesOut: { n: { address: "10.0.1.1" } } }, ["n: node retirement, done"]],
  ];
  for (const [what, keys, expected] of operations)
    it(`produce inherited operations for ${what}`, () => {
      const ledger = parse(keys);
      assert.deepEqual(summaryOf(ledger), expected);
      assert.ok(listOperations(ledger).every(({ operation }) => operation.inherited === true));
      assert.deepEqual(parse(ledgerInput(ledger)), ledger);
    });

  it("give an operation the same id in every resource, and each operation its own", () => {
    const idsOf = (keys: Record<string, unknown>) => listOperations(parse(keys)).map(({ operation }) => operation.id);
    assert.deepEqual(idsOf({ retired, begun: {}, known: { c: { left: "5" } } }), idsOf({ retired }));
    assert.equal(new Set(idsOf({ retired })).size, 2);
  });

  it("keep the identities, and move the time of a retirement to its operation", () => {
    const identity = { machine: "cc", member: "c1", node: "100" };
    const node = { address: "10.0.1.1", node: "ip-10-0-1-1", created: 200, machine: "dd" };
    const { hosts } = parse({ known: { c: { ...identity, left: "300" } }, retired, knownNodes: { n: node } });
    assert.deepEqual(hosts["c"]?.identity, { ...identity, machine: { machineId: "cc" } });
    assert.equal(hosts["c"].operations?.master?.kind === "retirement" && hosts["c"].operations.master.left, "300");
    assert.deepEqual(hosts["n"], { node: { ...node, machine: { machineId: "dd" } } });
  });

  it("drop the member id of a master that is being replaced, because it may be the old machine's", () => {
    const known = { b: { machine: "bb", member: "b1" } };
    const identityWith = (more: object) => parse({ known, begunReturns: { b: { ...returning, ...more } } }).hosts["b"];
    assert.deepEqual(identityWith({ anew: true })?.identity, { machine: { machineId: "bb" } });
    assert.deepEqual(identityWith({})?.identity, { machine: { machineId: "bb" }, member: "b1" });
  });

  const damaged = {
    "known.a.member": { known: { a: { member: "zz" } } },
    "retired.c": { retired: { c: 3 } },
    "begunReturns.b.left": { begunReturns: { b: { ...returning, left: "yesterday" } } },
    joining: { joining: "b" },
  };
  for (const [path, keys] of Object.entries(damaged))
    it(`are refused if ${path} is damaged, with that path`, () => {
      assert.throws(() => parse(keys), {
        code: "state-invalid",
        message: new RegExp(`is damaged\\. The state's field ${path} is invalid: `),
      });
    });
});

describe("a stack", () => {
  function withLedger(stack: Stack, ledger: unknown): Stack {
    const resources = mapValues(stack.state.resources, ({ inputs, outputs }) => ({
      inputs: { ...inputs, __ledger: ledger },
      outputs: { ...outputs, __ledger: ledger },
    }));
    return stack.restoreState({ ...stack.state, resources });
  }

  const unreadable = [
    [
      "is damaged",
      "is damaged. The state's field ledger.hosts.x.identity",
      { version: ledgerVersion, hosts: { x: { identity: 1 } } },
    ],
    ["has a newer format", "state has format 99", { version: 99 }],
  ] as const;
  for (const [what, words, ledger] of unreadable)
    it(`whose state ${what} is refused, and \`destroy\` followed by \`up\` changes nothing`, async () => {
      const stack = withLedger(await adoptedStack(), ledger);
      assert.match(await refusalOfUp(stack), new RegExp(`${words}.*pulumi destroy`));
      await assertNoAction(stack.restoreState());
    });

  for (const [format, asOlder] of Object.entries({ 1: asFirstRelease, 2: asFormat2 }))
    it(`[slow] of format ${format} keeps its identities, and the upgrade changes nothing`, async () => {
      const stack = await adoptedStack();
      await quickUp(stack.deleteLine(masterName(3)));
      const idsOf = () =>
        mapValues(fieldByHost(preflightLedger(stack), "identity"), ({ machine, member }) => [machine, member]);
      const before = idsOf();
      stack.state = asOlder(stack.state);
      assert.deepEqual(idsOf(), before);

      const changed = stack.copy();
      changed.cluster.machine(masterName(1)).id = "ab".repeat(16);
      assert.match(await refusalOfUp(changed), /machine-changed:master-1/);

      await assertNoAction(stack);
      await assertNoUpdate(stack);
      assert.deepEqual(idsOf(), before);
    });
});
