/**
 * Tests restoring a host to a YAML inventory. An otherwise unchanged file is restored byte for byte. In a changed file,
 * the host goes back to its former position, or the restore is refused.
 */
import assert from "node:assert/strict";
import { readFileSync, readdirSync } from "node:fs";
import { describe, it } from "node:test";
import { inventoryDifference } from "../../../../providers/formats/inventory/model/compare.ts";
import { Refusal } from "../../../../providers/formats/text/refusal.ts";
import { fc } from "../../../support/fast-check.ts";
import { samples } from "../../../support/samples.ts";
import { yamlInventory } from "../forms.ts";
import { dropFromInventory, editInventory, resolveOneFile, restoreToInventory } from "../one-file.ts";

const host = (name: string, ...addresses: string[]) => ({ name, addresses });
const m1 = host("m1");
const restored = (now: string, former: string, who = m1): string => restoreToInventory(now, former, who, "yaml").text;

describe("a host is restored to a YAML inventory", () => {
  const folder = new URL("../../../fixtures/inventory/", import.meta.url);
  const fixtures = readdirSync(folder).filter((name) => /\.(?:ya?ml|json)$/.test(name));
  const hosts = [host("master-1.example.com", "192.168.55.12"), host("node-2.example.com")];
  for (const name of fixtures)
    it(`byte for byte in ${name}`, () => {
      const text = readFileSync(new URL(name, folder), "utf8");
      for (const who of hosts) {
        assert.equal(restoreToInventory(dropFromInventory(text, who, "yaml").text, text, who, "yaml").text, text);
      }
    });

  const whole: [what: string, text: string][] = [
    ["the only host of its group", "a:\n  hosts:\n    m1:\n      k: v # w\n"],
    ["the last host, without a final newline", "a:\n  hosts:\n    m0:\n    m1: {k: v}"],
    ["with CRLF", "a:\r\n  hosts:\r\n    m0:\r\n    m1: # one\r\n    m2:\r\n"],
    ["after a blank line and a comment", "a:\n  hosts:\n    m0:\n\n    # room 2\n    m1:\n\n    m2:\n"],
    ["a range, cut in two", "a:\n  hosts:\n    m[0:3]: # all\n      k: v\n    m7:\n"],
    ["a range in quotes", 'a:\n  hosts:\n    "m[1:2]": {k: v}\n'],
    ["in flow style", "a: {hosts: {m0: , m1: {k: v}, m2: }}\n"],
    ["the last host in flow style, on a line of its own", 'a: {\n  "hosts": {\n    "m0": {},\n    "m1": {"k": 1}\n  }\n}\n'],
    ["with the anchor that moved", "a:\n  hosts:\n    m1: &x # one\n      k: v\n    m2: *x # c\n    m3: *x\n"],
    ["in an anchored mapping", "a:\n  hosts: &h\n    m0:\n    m1: {k: v}\nb:\n  hosts: *h\nc:\n  hosts:\n    <<: *h\n    m9:\n"],
    ["twice in a row", "a:\n  hosts:\n    m1:\n      ansible_host: 10.0.0.1\n    other:\n      ansible_host: 10.0.0.1\n    m2:\n"],
    ["below itself", "all:\n  hosts:\n    m1: {k: v}\n  children:\n    a:\n      hosts:\n        m1:\n    b:\n      children:\n        c:\n          hosts:\n            m1:\n"],
  ]; // prettier-ignore
  for (const [what, text] of whole)
    it(`byte for byte: ${what}`, () => {
      const who = host("m1", "10.0.0.1");
      const { text: without, dropped } = dropFromInventory(text, who, "yaml");
      assert.notEqual(without, text);
      assert.equal(restored(without, text, who), text);
      assert.ok(dropped.length > 0);
      assert.equal(restored(text, text, who), text);
    });

  const former = "a:\n  hosts:\n    m0: {x: 1}\n    m1: # one\n      k: v\n    m2:\n      x: 2\n  vars:\n    y: 1\n";
  const back = "    m1: # one\n      k: v\n";
  const changed: [what: string, now: string, after: string][] = [
    [
      "the host above has other variables",
      "a:\n  hosts:\n    m0:\n      x: 2\n      z: 3\n    m2:\n      x: 2\n",
      `a:\n  hosts:\n    m0:\n      x: 2\n      z: 3\n${back}    m2:\n      x: 2\n`,
    ],
    ["the host above is gone", "a:\n  hosts:\n    m2:\n", `a:\n  hosts:\n${back}    m2:\n`],
    ["the host below is gone", "a:\n  hosts:\n    m0: {}\n  vars:\n", `a:\n  hosts:\n    m0: {}\n${back}  vars:\n`],
    ["all other hosts are gone", "a:\n  hosts: # none\n  vars: {}\n", `a:\n  hosts: # none\n${back}  vars: {}\n`],
    ["different hosts are listed", "a:\n  hosts:\n    n0:\n      x: 1\n\n# b\n", `a:\n  hosts:\n    n0:\n      x: 1\n${back}\n# b\n`],
    ["no final newline", "a:\n  hosts:\n    m0:", `a:\n  hosts:\n    m0:\n${back}`],
    [
      "the groups are in another order",
      "b:\n  hosts:\n    m0:\n    m2:\na:\n  vars: {}\n  hosts:\n    m0:\n    m2:\n",
      `b:\n  hosts:\n    m0:\n    m2:\na:\n  vars: {}\n  hosts:\n    m0:\n${back}    m2:\n`,
    ],
  ]; // prettier-ignore
  for (const [what, now, after] of changed)
    it(`at its former position: ${what}`, () => assert.equal(restored(now, former), after));

  it("as a separate line if its range has changed", () => {
    const range = "a:\n  hosts:\n    m[0:4]: {k: v}\nb:\n  hosts:\n    m[1:2]:\n";
    assert.equal(
      restored("a:\n  hosts:\n    m0: {k: w}\n    m[2:4]: {k: v}\nb:\n  hosts:\n    m2:\n", range),
      "a:\n  hosts:\n    m0: {k: w}\n    m1: {k: v}\n    m[2:4]: {k: v}\nb:\n  hosts:\n    m1:\n    m2:\n",
    );
  });

  it("only in the groups from which it is missing", () => {
    const two = "a:\n  hosts:\n    m0:\n    m1: {k: v}\nb:\n  hosts:\n    m1: {l: w}\n";
    const now = "a:\n  hosts:\n    m0:\nb:\n  hosts:\n    m1: {l: other}\n";
    assert.deepEqual(restoreToInventory(now, two, m1, "yaml"), {
      text: "a:\n  hosts:\n    m0:\n    m1: {k: v}\nb:\n  hosts:\n    m1: {l: other}\n",
    });
  });

  const refused: [what: string, now: string, former: string, why: RegExp][] = [
    ["its group is gone", "b:\n  hosts:\n    m0:\n", former, /no longer has the YAML mapping that contains line 4 of the backup\. Add the host .* manually\. .* backup \(`\.before-\*`.*: a \(line 4\)\.$/],
    ["the file is indented differently", "a:\n   hosts:\n      m0: {x: 1}\n      m2:\n", former, /now indented differently from line 4 of the backup/],
    ["its group is now in flow style", "a:\n  hosts: {m0: {x: 1}, m2: }\n", former, /Add the host to the inventory manually/],
    ["its group is an alias now", "z: &z\n  hosts:\n    m0:\na: *z\n", former, /Add the host to the inventory manually/],
    ["its flow mapping was changed", "a:\n  hosts: {m0: , m3: }\n", "a:\n  hosts: {m0: , m1: {pw: canary}, m2: }\n", /was edited at the host's former position \(line 2 of the backup\)/],
    ["the anchor it needs is gone", "a:\n  hosts:\n    m0:\n", "a:\n  hosts:\n    m0: &x {k: v}\n    m1: *x\n", /Add the host to the inventory manually/],
    ["the anchor it needs has another value", "a:\n  hosts:\n    m0: &x {k: w}\n", "a:\n  hosts:\n    m0: &x {k: v}\n    m1: *x\n", /m1 would get a different value for k than before/],
    ["the anchor it defined is now elsewhere", "a:\n  hosts:\n    m3: *x\n    m2: &x {k: v}\n", "a:\n  hosts:\n    m1: &x {k: v}\n    m2: *x\n    m3: *x\n", /Add the host to the inventory manually|not valid YAML|not a valid host entry/],
  ]; // prettier-ignore
  for (const [what, now, then, why] of refused)
    it(`but not if ${what}`, () =>
      assert.throws(
        () => restored(now, then),
        (error: unknown) =>
          error instanceof Refusal && why.test(error.message) && !/canary/.test(error.message)
            ? true
            : assert.fail(String(error)),
      ));
});

describe("property tests for restoring to YAML", () => {
  const who = fc.constantFrom(m1, host("m2"), host("mb.example.com"), host("m5"));
  /** Returns undefined if the inventory cannot be parsed or the host cannot be removed. */
  function orRefused<T>(work: () => T): T | undefined {
    try {
      return work();
    } catch (error) {
      if (error instanceof Refusal) return undefined;
      throw error;
    }
  }
  const resolved = (text: string) => resolveOneFile(text, "yaml");

  it("a removed host is restored byte for byte", () => {
    let came = 0;
    fc.assert(
      fc.property(yamlInventory, who, (text, leaving) => {
        const without = orRefused(() => editInventory(text, "yaml", [leaving]));
        if (without === undefined || !without.dropped) return;
        came += 1;
        assert.equal(restored(without.text, text, leaving), text);
      }),
      { numRuns: samples(300), seed: 20261130 },
    );
    assert.ok(came > samples(100), String(came));
  });

  it("[slow] after other edits, the host gets its groups and variables back without affecting other hosts, or the restore is refused", () => {
    let [came, refused] = [0, 0];
    fc.assert(
      fc.property(
        yamlInventory,
        who,
        fc.nat(),
        fc.constantFrom("drop", "comment", "change"),
        (text, going, at, how) => {
          const without = orRefused(() => editInventory(text, "yaml", [going]));
          if (without === undefined || !without.dropped) return;
          const lines = without.text.split("\n");
          const n = at % lines.length;
          if (how === "drop") lines.splice(n, 1);
          else if (how === "comment") lines.splice(n, 0, "  # mine");
          else lines[n] = (lines[n] ?? "").replace(/: 1$/, ": 2");
          const now = lines.join("\n");
          if (orRefused(() => resolved(now)) === undefined) return;
          const result = orRefused(() => restoreToInventory(now, text, going, "yaml"));
          if (result === undefined) return void (refused += 1);
          came += 1;
          assert.deepEqual(orRefused(() => dropFromInventory(result.text, going, "yaml"))?.text, now);
          const leaving = new Set([going.name]);
          assert.equal(inventoryDifference(resolved(result.text), resolved(now), { leaving }), undefined);
        },
      ),
      { numRuns: samples(300), seed: 20261130 },
    );
    assert.ok(came > 3 * refused && refused > 0, `${came} came back, ${refused} did not`);
  });
});

describe("a block mapping that loses its last host", () => {
  const cases: [what: string, text: string, emptied: string][] = [
    ["plain", "a:\n  hosts:\n    m1:\n      k: v\n  vars: {}\n", "a:\n  hosts: {}\n  vars: {}\n"],
    ["without a final newline", "a:\n  hosts:\n    m1:", "a:\n  hosts: {}\n"],
    ["with CRLF", "a:\r\n  hosts:\r\n    m1:\r\nb:\r\n", "a:\r\n  hosts: {}\r\nb:\r\n"],
    ["with comments", "a:\n  hosts:  # it's {}\n\n# x\n    # y:\n    m1:\n    # z\n", "a:\n  hosts: {}  # it's {}\n\n# x\n    # y:\n    # z\n"],
    ["with a quoted key and spaces", 'a:\n  "hosts" : \n    m1:\n', 'a:\n  "hosts" : {} \n'],
    ["with an anchor", "a:\n  hosts: &h # c\n    m1:\nb:\n  hosts: *h\nc:\n  hosts:\n    <<: *h\n", "a:\n  hosts: &h {} # c\nb:\n  hosts: *h\nc:\n  hosts:\n    <<: *h\n"],
    ["with an anchor on its own line", "a:\n  hosts:\n    &h\n    m1:\nb:\n  hosts: *h\n", "a:\n  hosts:\n    &h {}\nb:\n  hosts: *h\n"],
    ["in several groups", "a:\n  hosts:\n    m1:\nb:\n  hosts: {}\nc:\n  hosts:\n    m1: {}\n", "a:\n  hosts: {}\nb:\n  hosts: {}\nc:\n  hosts: {}\n"],
  ]; // prettier-ignore
  for (const [what, text, emptied] of cases)
    it(`becomes {}, and is restored byte for byte: ${what}`, () => {
      assert.equal(editInventory(text, "yaml", [m1]).text, emptied);
      assert.equal(restored(emptied, text), text);
    });

  const two = "etcd:\n  hosts: # both\n    m1: &x {k: v}\n    m2: *x\nmasters:\n  hosts:\n    m1:\n    m2:\n";
  const [m2, bare] = [host("m2"), "etcd:\n  hosts: # both\nmasters:\n  hosts:\n"];
  const emptied = bare.replaceAll("hosts:", "hosts: {}");

  it("becomes {} if several hosts leave at once", () =>
    assert.equal(editInventory(two, "yaml", [m1, m2]).text, emptied));

  it("gets its hosts back one by one, also from the bare `hosts:` that 0.16.0 wrote", () => {
    const plain = two.replace(" *x", "");
    for (const now of [emptied, bare])
      for (const [first, second] of [
        [m1, m2],
        [m2, m1],
      ])
        assert.equal(restored(restored(now, plain, first), plain, second), plain);
  });

  it("becomes {} if a host leaves only etcd", () => {
    const text = "etcd:\n  hosts:\n    m1:\nmasters:\n  hosts:\n    m1:\n";
    const { text: without } = editInventory(text, "yaml", [{ ...m1, onlyEtcd: true }]);
    assert.equal(without, "etcd:\n  hosts: {}\nmasters:\n  hosts:\n    m1:\n");
    assert.equal(restored(without, text), text);
  });
});
