/** How the output of `pdbProbe` is parsed, and which pods a PDB selects. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import {
  type Pdb,
  type PdbFacts,
  parsePdbFacts,
  pdbProbe,
  selectsPod,
} from "../../../providers/cluster/api/disruption-budgets.ts";
import { fc } from "../../support/fast-check.ts";
import { jsonRowsPart, rowOf, rowsPart } from "../../support/oc-output.ts";
import { probeOutput } from "../../support/world.ts";

const [node, other] = ["master-3.example.com", "master-2.example.com"];
const pdb = (name: string, spec: object, more: object = {}) => ({
  metadata: { namespace: "demo", name },
  spec,
  ...more,
});
const listOf = (...items: object[]): string => jsonRowsPart(items)[0];
const matchExpressions = [
  { key: "app", operator: "In", values: ["web", "a|b\nc;,:="] },
  { key: "x", operator: "Exists" },
];
const status = { disruptionsAllowed: 0, currentHealthy: 2, desiredHealthy: 2, expectedPods: 2 };
const budgetsText = listOf(
  pdb("web", { minAvailable: 2, selector: { matchLabels: { app: "web" } } }, { status }),
  pdb("expr", { maxUnavailable: "50%", selector: { matchExpressions } }),
  pdb("empty", { minAvailable: 0, selector: {} }),
  pdb("null", { maxUnavailable: 0 }),
);
const [podsText] = rowsPart(
  rowOf({ namespace: "demo", name: "web-0", ending: "", label: ["app web", "tier a|c"] }),
  rowOf({ namespace: "demo", name: "web-1", ending: "2026-01-01T00:00:00Z", label: "app web" }),
  rowOf({ namespace: "kube-system", name: "bare" }),
);
const answer = (budgets = budgetsText, pods = podsText, exit = 0): string =>
  probeOutput({ budgets: [budgets, exit], [`pods:${node}`]: [pods, exit] });
const facts = (found: ReturnType<typeof parsePdbFacts>): PdbFacts =>
  "unknown" in found ? assert.fail(found.unknown) : found;
const read = (budgets?: string, pods?: string): PdbFacts => facts(parsePdbFacts(answer(budgets, pods), [node]));
const parsed = (item: object): Pdb => read(listOf(item)).budgets[0] ?? assert.fail("no budget");

describe("parsing the output of the PDB probe", () => {
  it("reads a PDB's counts, rule and selector", () => {
    const [web, expr] = read().budgets;
    assert.deepEqual(web, {
      namespace: "demo",
      name: "web",
      allowed: 0,
      healthy: 2,
      desired: 2,
      expected: 2,
      rule: "minAvailable 2",
      empty: false,
      selector: { labels: new Map([["app", "web"]]), requirements: [] },
    });
    assert.equal(expr?.rule, "maxUnavailable 50%");
    assert.deepEqual(expr.selector?.requirements, [
      { key: "app", operator: "In", values: ["web", "a|b\nc;,:="] },
      { key: "x", operator: "Exists", values: [] },
    ]);
  });
  it("a PDB without a status allows no eviction, and one without a selector selects nothing", () => {
    const none = read().budgets[3];
    assert.deepEqual(
      [none?.allowed, none?.rule, none?.empty, none?.selector],
      [0, "maxUnavailable 0", false, undefined],
    );
  });
  it("an empty selector selects nothing, as in 3.11", () => {
    const budget = parsed(pdb("all", { selector: {} }));
    assert.deepEqual([budget.empty, selectsPod(budget, { namespace: "demo" }, new Map([["a", "b"]]))], [true, false]);
  });
  it("reads the labels of pods, and whether they are terminating", () => {
    assert.deepEqual(
      read().pods,
      new Map([
        [
          node,
          new Map([
            [
              "demo/web-0",
              {
                labels: new Map([
                  ["app", "web"],
                  ["tier", "a|c"],
                ]),
                ending: false,
              },
            ],
            ["demo/web-1", { labels: new Map([["app", "web"]]), ending: true, graceEnds: Date.UTC(2026, 0) / 1000 }],
            ["kube-system/bare", { labels: new Map(), ending: false }],
          ]),
        ],
      ]),
    );
  });
  it("reads the unfinished Jobs, if Jobs were queried", () => {
    const conditions = { done: "Complete True ", bad: "Failed True ", going: "Failed False ", held: "Suspended True " };
    const rows = Object.entries(conditions).map(([name, is]) => rowOf({ namespace: "demo", name, is }));
    const output = probeOutput({ budgets: [listOf(), 0], [`pods:${node}`]: rowsPart(), jobs: rowsPart(...rows) });
    assert.deepEqual(facts(parsePdbFacts(output, [node], true)).jobs, new Set(["demo/going", "demo/held"]));
    assert.equal(read().jobs, undefined);
    const none = probeOutput({ budgets: [listOf(), 0], [`pods:${node}`]: rowsPart(), jobs: ["Forbidden\n", 1] });
    assert.deepEqual(parsePdbFacts(none, [node], true), { unknown: "`oc get jobs`: Forbidden" });
  });
  it("accepts empty lists of PDBs and pods", () =>
    assert.deepEqual(read(listOf(), "end\n"), { budgets: [], pods: new Map([[node, new Map()]]) }));
  it("ignores warnings before and after the JSON", () => {
    const warned = `Warning: policy/v1beta1 PodDisruptionBudget is deprecated in v1.21+, unavailable in v1.25+\n${budgetsText}Warning: {another}\n`;
    assert.deepEqual(read(warned), read());
  });
  it("keeps terminal control characters in names unchanged", () =>
    assert.equal(parsed(pdb("\x1b[2J", {})).name, "\x1b[2J"));
});

describe("invalid output makes the facts unknown", () => {
  const cases: [what: string, stdout: string, told: RegExp][] = [
    ["no section at all", probeOutput({}), /^no response$/],
    ["an error of oc", answer("error: You must be logged in\x07", "", 1), /^error: You must be logged in\\x07$/],
    ["an answer that was cut off", answer(budgetsText.slice(0, -5)), /^the output of oc was cut off$/],
    ["a PDB without a name", answer(listOf({ spec: {} })), /^the output of oc could not be parsed$/],
    ["a row that is not JSON", answer(rowsPart(rowOf({ json: "{" }))[0]), /could not be parsed/],
    ["a negative count", answer(listOf(pdb("b", {}, { status: { disruptionsAllowed: -1 } }))), /could not be parsed/],
    [
      "a count that is too large",
      answer(listOf(pdb("b", {}, { status: { expectedPods: 1e40 } }))),
      /could not be parsed/,
    ],
    [
      "a label without a value",
      answer(listOf(pdb("b", { selector: { matchLabels: { a: null } } }))),
      /could not be parsed/,
    ],
    ["an error after a part of the list", answer(`${budgetsText}error: gone\n`, "", 1), /^error: gone$/],
    [
      "pods that were cut off",
      answer(budgetsText, rowOf({ name: "b" })),
      /^`oc get pods` for master-3\.example\.com: the output of oc was cut off$/,
    ],
  ];
  for (const [what, stdout, expected] of cases)
    it(what, () => {
      const found = parsePdbFacts(stdout, [node]);
      assert.match("unknown" in found ? found.unknown : "it was understood", expected);
    });
  it("the pods of a queried node are missing", () =>
    assert.deepEqual(parsePdbFacts(answer(), [node, other]), {
      unknown: `\`oc get pods\` for ${other}: no response`,
    }));
  it("the parser never throws", () =>
    fc.assert(
      fc.property(fc.json(), fc.string(), (budgets, pods) => {
        parsePdbFacts(answer(`{\n"items": [${budgets}]\n}\n`, `row&${pods}\nend\n`), [node]);
      }),
    ));
});

describe("the pods that a PDB selects", () => {
  const labels = new Map([
    ["app", "web"],
    ["tier", "front"],
  ]);
  /** @param rules each as `key operator value…` */
  function pdbWith(matchLabels: object, rules: readonly string[]): Pdb {
    const matchExpressions = rules
      .map((rule) => rule.split(" "))
      .map(([key, operator, ...values]) => ({ key, operator, values }));
    return parsed(pdb("web", { selector: { matchLabels, matchExpressions } }, { apiVersion: "policy/v1beta1" }));
  }
  const cases: [selector: object, requirements: string[], expected: boolean][] = [
    [{ app: "web" }, [], true],
    [{ app: "web", tier: "front" }, [], true],
    [{ app: "web", tier: "back" }, [], false],
    [{ app: "we" }, [], false],
    [{ owner: "web" }, [], false],
    [{}, ["app In api web"], true],
    [{}, ["app In api"], false],
    [{}, ["zone In a"], false],
    [{}, ["app NotIn api"], true],
    [{}, ["app NotIn web"], false],
    [{}, ["zone NotIn a"], true],
    [{}, ["tier Exists"], true],
    [{}, ["zone Exists"], false],
    [{}, ["zone DoesNotExist"], true],
    [{}, ["tier DoesNotExist"], false],
    [{ app: "web" }, ["tier DoesNotExist"], false],
    [{}, ["tier Exists", "zone DoesNotExist"], true],
    // This selector is invalid, and the eviction API ignores it.
    [{}, ["tier Likes front"], false],
    // This is how policy/v1 shows an empty selector that was written in policy/v1beta1.
    [{}, ["pdb.kubernetes.io/deprecated-v1beta1-empty-selector-match Exists"], false],
  ];
  for (const [selector, requirements, expected] of cases)
    it(`${JSON.stringify(selector)} [${requirements.join(", ")}] ${expected ? "selects" : "does not select"} the pod`, () => {
      assert.equal(selectsPod(pdbWith(selector, requirements), { namespace: "demo" }, labels), expected);
      assert.equal(selectsPod(pdbWith(selector, requirements), { namespace: "other" }, labels), false);
    });
});

it("the probe queries every node, and quotes its name", () => {
  const script = pdbProbe([node, "m'; reboot"]);
  assert.match(script, / pods '\/api\/v1\/pods\?fieldSelector=spec\.nodeName=master-3\.example\.com'$/m);
  assert.match(script, /spec\.nodeName=m'\\''%3B%20reboot'$/m);
  assert.doesNotMatch(script, /jobs/);
  assert.match(pdbProbe([node], true), /^checked jobs /m);
});
