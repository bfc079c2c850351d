/** Tests that an inventory is parsed once for all planners and checks, and is parsed again when its text changes. */
import assert from "node:assert/strict";
import { Session } from "node:inspector";
import { describe, it } from "node:test";
import { parseInventoryFacts, withGitFacts } from "../../../providers/cluster/inventory/facts.ts";
import { stayingAs } from "../../../providers/engine/model/change-hosts.ts";
import { isReachable } from "../../../providers/formats/facts.ts";
import { inventoryGroups } from "../../../providers/formats/inventory/files.ts";
import { InventoryTexts } from "../../../providers/formats/inventory/texts.ts";
import { ansibleInventory } from "../../../providers/resources/ansible-inventory/resource.ts";
import { preflightTexts as judge } from "../../support/preflight.ts";
import { fileFactsOf, inventoryText, probeOutput, removalPlanOf } from "../../support/world.ts";

const parsers = ["readIni", "readYamlPairs"];

/** Counts the calls of the parsers during `work`, using Node's profiler. */
function countParses(work: () => unknown): number {
  const profiler = new Session();
  profiler.connect();
  profiler.post("Profiler.enable");
  profiler.post("Profiler.startPreciseCoverage", { callCount: true });
  work();
  let count = 0;
  profiler.post("Profiler.takePreciseCoverage", (error, { result }) => {
    assert.equal(error, null);
    for (const { functions } of result)
      for (const { functionName, ranges } of functions)
        if (parsers.includes(functionName)) count += ranges[0]?.count ?? 0;
  });
  profiler.disconnect();
  return count;
}

describe("the texts of an inventory", () => {
  const { world, change } = removalPlanOf(4, [3]);
  const masters = [0, 1, 2, 3].map((n) => `    master-${n}.example.com:\n`).join("");
  const inventories: Record<string, [path: string, text: string][]> = {
    "an INI file": [["/srv/hosts", inventoryText(4)]],
    "a YAML file": [["/srv/hosts.yml", `masters:\n  hosts:\n${masters}etcd:\n  hosts:\n${masters}`]],
    "a folder": [
      ["/srv/inventory/a", inventoryText(4)],
      ["/srv/inventory/b.yml", `others:\n  hosts:\n${masters}`],
    ],
  };
  for (const [what, files] of Object.entries(inventories))
    it(`[slow] of ${what} are parsed once before and once after the edit by all checks together, and not again for the plan`, () => {
      const inventory = { texts: new InventoryTexts(files.map(([path, text]) => fileFactsOf(path, text))) };
      const checked = countParses(() => {
        assert.deepEqual(judge({ ...world, inventory }, change, stayingAs(change, "master")).refusals, []);
      });
      assert.equal(checked, 2 * files.length);
      const inGit = withGitFacts(
        inventory,
        files.map(() => ({ top: "/srv", state: "clean" })),
      );
      const planned = countParses(() => {
        assert.equal(ansibleInventory.plan({ ...world, inventory: inGit }, change).length, files.length);
      });
      assert.equal(planned, 0);
    });

  it("are not parsed again when newly collected facts have the same texts", () => {
    const collect = (text: string, like?: InventoryTexts): InventoryTexts => {
      const empty = ["real:1", "kept:1", "strays", "hostvars", "aside", "named", "count:vars-path", "count:vars-file"];
      const stdout = probeOutput({
        ...Object.fromEntries(empty.map((name) => [name, ""])),
        kind: "file",
        "path:1": "/srv/hosts",
        "file:1": text,
        count: "1",
      });
      const facts = parseInventoryFacts(stdout, "/srv/hosts", like);
      assert.ok(isReachable(facts));
      return facts.texts;
    };
    const first = collect(inventoryText(4));
    assert.equal(
      countParses(() => [first.read(), collect(inventoryText(4), first).read()]),
      1,
    );
    assert.equal(
      countParses(() => collect(inventoryText(3), first).read()),
      1,
    );
  });

  it("are parsed again when one of them has changed", () => {
    const [a, b] = [fileFactsOf("a", "[masters]\nm1\n"), fileFactsOf("b", "[etcd]\nm1\n")];
    const texts = new InventoryTexts([a, b]);
    const host = { name: "m1", addresses: [] };
    assert.deepEqual(inventoryGroups(texts.read()), { all: ["m1"], masters: ["m1"], etcd: ["m1"] });
    assert.equal(texts.planEdits([host], []).edits.length, 2);
    const later = new InventoryTexts([a, { ...b, text: "[etcd]\nm2\n" }], texts);
    assert.deepEqual(inventoryGroups(later.read()), { all: ["m1", "m2"], masters: ["m1"], etcd: ["m2"] });
    assert.equal(later.planEdits([host], []).edits.length, 1);
    assert.deepEqual(inventoryGroups(new InventoryTexts([b], texts).read()), { all: ["m1"], etcd: ["m1"] });
  });

  it("are refused on every access if they are invalid", () => {
    const texts = new InventoryTexts([fileFactsOf("a", "[masters\n")]);
    assert.throws(() => texts.read(), /^Refusal: Inventory line 1 /);
    assert.throws(() => texts.read(), /^Refusal: Inventory line 1 /);
  });
});
