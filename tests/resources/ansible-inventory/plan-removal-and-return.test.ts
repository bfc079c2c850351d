/** Tests removals and returns in the same plan, and the `[etcd]` group for a returning master. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { AnsibleVerdict, AnsibleCheck } from "../../../providers/cluster/inventory/ansible-check.ts";
import type { InventoryFileFacts } from "../../../providers/cluster/inventory/facts.ts";
import { withReturning, withStaying } from "../../../providers/engine/model/change-edits.ts";
import { stayingHosts } from "../../../providers/engine/model/change-hosts.ts";
import { missingMasters } from "../../../providers/engine/model/inventory.ts";
import type { Step } from "../../../providers/engine/model/step.ts";
import type { Change, World } from "../../../providers/engine/model/world.ts";
import { editsOfStep } from "../../../providers/engine/pages/steps.ts";
import { filterKeys } from "../../../providers/formats/collections.ts";
import { InventoryTexts } from "../../../providers/formats/inventory/texts.ts";
import type { Role } from "../../../providers/formats/roles.ts";
import { localRunner } from "../../../providers/remote/machine/local-host.ts";
import { checkEditsWithAnsible } from "../../../providers/resources/ansible-inventory/collect.ts";
import { planInventoryReturn } from "../../../providers/actions/inventory/plan-return.ts";
import { planInventory } from "../../../providers/actions/inventory/plan.ts";
import { ansibleInventory } from "../../../providers/resources/ansible-inventory/resource.ts";
import { fileFactsOf, master, masterAddress, removalPlanOf, sha256OfText, worldAfter } from "../../support/world.ts";
import { retiredNode, retiringNodes } from "./leaving-node.ts";

const [m0, m1, m2] = [master(0), master(1), master(2)];
const node = "node-0.example.com";
const { world, change: atRest } = removalPlanOf(3, []);
const retiring = retiringNodes(retiredNode);

const file = (path: string, text: string, ...copies: readonly string[]): InventoryFileFacts => ({
  ...fileFactsOf(path, text),
  former: copies.map((copy, n) => fileFactsOf(`${path}.before-10101${n}-abcdef.cfg`, copy)),
});
const seen = (...files: readonly InventoryFileFacts[]): World => ({
  ...world,
  inventory: { texts: new InventoryTexts(files) },
});
const written = (steps: readonly Step[]): string[] => steps.flatMap(editsOfStep).map(({ after }) => after);

type Groups = Readonly<Record<string, readonly string[]>>;
const ini = (groups: Groups): string =>
  Object.entries(groups)
    .flatMap(([group, hosts]) => [`[${group}]`, ...hosts, ""].join("\n"))
    .join("");
const yaml = (groups: Groups): string =>
  Object.entries(groups)
    .map(([group, hosts]) => `${group}:\n  hosts:\n${hosts.map((host) => `    ${host}:\n`).join("")}`)
    .join("");
const [two, three] = [
  [m0, m1],
  [m0, m1, m2],
];

describe("a node leaves while a master is missing", () => {
  const now = ini({ masters: two, nodes: [...two, node] });
  const copy = ini({ masters: three, nodes: [...three, node] });
  const wanted = ini({ masters: three, nodes: three });
  const state = seen(file("/h", now, copy));

  it("each planner alone still plans only its part", () => {
    assert.deepEqual(written(planInventory(state, retiring)), [ini({ masters: two, nodes: two })]);
    assert.deepEqual(written(planInventoryReturn(state, retiring)), [copy]);
    assert.deepEqual(written(ansibleInventory.plan(state, retiring)), [wanted]);
  });

  async function askedWith(...answers: readonly AnsibleVerdict[]) {
    const checks: AnsibleCheck[] = [];
    const ansible = (_machine: unknown, check: AnsibleCheck): Promise<AnsibleVerdict> =>
      Promise.resolve(answers[checks.push(check) - 1] ?? { agrees: true });
    const asked: World = {
      ...state,
      ...(await checkEditsWithAnsible(localRunner, state, retiring, new Map(), { ansible })),
    };
    return { checks, asked };
  }

  it("ansible-inventory checks the removal first, and then the return with the final text", async () => {
    const { checks, asked } = await askedWith();
    const between = ini({ masters: two, nodes: two });
    assert.deepEqual(
      checks.map(({ inventory, edits, expected }) => [inventory.texts.files[0]?.text, edits[0]?.after, expected.back]),
      [
        [now, between, false],
        [between, wanted, true],
      ],
    );
    assert.deepEqual(asked.ansible, { agrees: true, back: [m2], alsoRemovesHosts: true });
  });

  it("a difference in the removal is refused, but a difference in the return does not block the removal", async () => {
    const { asked: refused } = await askedWith({ difference: "x" });
    assert.throws(() => ansibleInventory.plan(refused, retiring), /checked the automatic edit and found a problem: x/);
    const { asked } = await askedWith({ agrees: true }, { difference: "y" });
    assert.deepEqual(ansibleInventory.plan(asked, retiring), planInventory(state, retiring));
    assert.match(
      ansibleInventory.notes(asked, retiring).join(),
      /This run cannot add .* the automatic edit would give a wrong result: y/,
    );
  });

  const committing = (change: Change): Change => ({
    ...change,
    settings: { ...change.settings, inventory: { ...change.settings.inventory, commit: true } },
  });
  const inGit = (facts: InventoryFileFacts, head: string): InventoryFileFacts => ({
    ...facts,
    git: { top: "/", state: facts.text === head ? "clean" : "changed", head: Buffer.from(head) },
  });
  const commitsOf = (steps: readonly Step[]) =>
    steps.flatMap((step) => (step.do === "commit-inventory" ? [step.commit] : []));

  it("one commit has both edits, even after a kill, and never includes someone else's change", () => {
    const plan = (text: string) =>
      ansibleInventory.plan(seen(inGit(file("/h", text, copy), now)), committing(retiring));
    const subject = new RegExp(
      `^openshift-masters: ${node} retired; ${m2} restored\n\n- /h: remove .*; restore the lines of `,
    );
    for (const text of [now, wanted]) {
      const steps = plan(text);
      assert.deepEqual(written(steps), text === now ? [wanted] : []);
      assert.equal(commitsOf(steps).length, 1);
      assert.match(commitsOf(steps)[0]?.message ?? "", subject);
    }
    assert.deepEqual(plan(`${wanted}# mine\n`), []);
    assert.throws(() => plan(`${now}# mine\n`), /has uncommitted changes/);
  });

  it("a file is edited twice if aliases in a folder need opposite orders, and the next run finishes after any kill", () => {
    const [third, worker] = [`third ansible_host=${masterAddress(2)}\n`, "worker ansible_host=192.0.2.9\n"];
    const heads = [worker, ini({ masters: two, nodes: ["worker"] })];
    const copies = [third + worker, ini({ masters: [...two, "third"], nodes: ["worker"] })];
    const ends = [third, ini({ masters: [...two, "third"], nodes: [] })];
    const paths = ["/inv/addresses", "/inv/groups"];
    const plan = (texts: readonly string[]): Step[] =>
      ansibleInventory.plan(
        seen(...paths.map((path, n) => inGit(file(path, texts[n] ?? "", copies[n] ?? ""), heads[n] ?? ""))),
        committing(retiring),
      );
    const edits = plan(heads).flatMap(editsOfStep);
    assert.deepEqual(
      edits.map(({ before }) => before.path),
      ["/inv/groups", "/inv/addresses", "/inv/groups"],
    );
    const texts = [...heads];
    for (const [at, { before, after }] of edits.entries()) {
      assert.equal(before.sha256, sha256OfText(texts[paths.indexOf(before.path)] ?? ""));
      texts[paths.indexOf(before.path)] = after;
      const next = plan(texts);
      assert.equal(written(next).at(-1), at < edits.length - 1 ? ends[1] : undefined);
      assert.deepEqual(commitsOf(next)[0]?.paths, paths);
    }
    assert.deepEqual(texts, ends);
  });
});

describe("a returning master and the [etcd] group", () => {
  const returning = (...roles: readonly Role[]): Change =>
    withReturning(
      withStaying(
        atRest,
        filterKeys(stayingHosts(atRest), (name) => name !== m2),
      ),
      { [m2]: { address: masterAddress(2), roles, left: "1", wasOut: true, machine: { machineId: "" } } },
    );
  const [withMember, withoutMember] = [returning("master", "etcd", "node"), returning("master", "node")];
  const masters = { ...atRest.settings.masters, [m2]: { address: masterAddress(2), etcd: false as const } };
  const declaredWithout: Change = { ...atRest, settings: { ...atRest.settings, masters } };

  function assertWrites(state: World, change: Change, text: string): void {
    const steps = ansibleInventory.plan(state, change);
    assert.deepEqual(written(steps), [text]);
    assert.deepEqual(ansibleInventory.plan(steps.reduce(worldAfter, state), change), []);
  }

  for (const [path, form] of [
    ["/h", ini],
    ["/h.yml", yaml],
  ] as const) {
    const retired = form({ masters: two, etcd: two });
    const noMember = form({ masters: three, etcd: two });
    const whole = form({ masters: three, etcd: [m0, m2, m1] });

    it(`${path}: a master without an etcd member is not added to [etcd]`, () => {
      for (const change of [withoutMember, declaredWithout])
        assertWrites(seen(file(path, retired, whole)), change, noMember);
    });

    it(`${path}: a master with an etcd member gets its line from an older copy`, () => {
      for (const change of [withMember, atRest])
        assertWrites(seen(file(path, retired, noMember, whole)), change, whole);
      assertWrites(seen(file(path, noMember, retired, noMember, whole)), withMember, whole);
    });
  }

  it("an INI file gets a new line if no copy has one", () => {
    const state = seen(file("/h", ini({ masters: two, etcd: two }).trimEnd(), ini({ masters: three, etcd: two })));
    assertWrites(state, withMember, ini({ masters: three, etcd: three }));
    assert.match(ansibleInventory.plan(state, withMember)[0]?.title ?? "", /; add master-2\S+ to \[etcd\]$/);
  });

  it("if no copy has the line, a YAML file gets the other lines, and the plan reports the missing one", () => {
    const noMember = yaml({ masters: three, etcd: two });
    const state = seen(file("/h.yml", yaml({ masters: two, etcd: two }), noMember));
    assertWrites(state, withMember, noMember);
    assert.match(
      ansibleInventory.notes(state, withMember).join(),
      /^master-2\S+ is a configured master, but is missing from \[etcd\]/,
    );
  });

  it("a master counts as missing from [etcd] only if it has an etcd member", () => {
    const inventory = { texts: new InventoryTexts([file("/h", ini({ masters: three, etcd: two }))]) };
    assert.deepEqual([missingMasters(inventory, withMember), missingMasters(inventory, withoutMember)], [[m2], []]);
  });

  for (const [what, now, copy, note] of [
    [
      "[etcd] has all masters as a child group",
      ini({ masters: two, "etcd:children": ["masters"] }),
      ini({ masters: three, "etcd:children": ["masters"] }),
      /must stay out of \[etcd\]\. But one of the host's old groups is a part of \[etcd\]/,
    ],
    [
      "only its line in [etcd] has its login",
      ini({ masters: two, etcd: two }),
      ini({ masters: three, etcd: [...two, `${m2} ansible_user=ops`] }),
      /Set ansible_user on the host's new line\. The old value is in the backup copy \/h\.before-\S+ .* only the host's old \[etcd\] line sets ansible_user/,
    ],
  ] as const)
    it(`a master without an etcd member is reported if ${what}`, () => {
      const state = seen(file("/h", now, copy));
      assert.deepEqual(ansibleInventory.plan(state, withoutMember), []);
      assert.match(ansibleInventory.notes(state, withoutMember).join(), note);
    });
});
