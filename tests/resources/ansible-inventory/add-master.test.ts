/** Tests that a new master is appended to the inventory, as Preflight and as the resource see it. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { checkInventory } from "../../../providers/checks/inventory.ts";
import {
  withAdoptions,
  withLeaving,
  withReturning,
  withStaying,
} from "../../../providers/engine/model/change-edits.ts";
import { stayingHosts } from "../../../providers/engine/model/change-hosts.ts";
import type { Step } from "../../../providers/engine/model/step.ts";
import type { Change, World } from "../../../providers/engine/model/world.ts";
import { readInventoryPart } from "../../../providers/formats/inventory/files.ts";
import { noVarsFiles } from "../../../providers/formats/inventory/model/inventory.ts";
import { InventoryTexts } from "../../../providers/formats/inventory/texts.ts";
import type { Role } from "../../../providers/formats/roles.ts";
import { checkEditsWithAnsible } from "../../../providers/resources/ansible-inventory/collect.ts";
import { ansibleInventory } from "../../../providers/resources/ansible-inventory/resource.ts";
import { localRunner } from "../../../providers/remote/machine/local-host.ts";
import { fc } from "../../support/fast-check.ts";
import {
  fileFactsOf,
  inventoryOfFile,
  master,
  masterAddress,
  mastersOf,
  removalPlanOf,
  worldAfter,
} from "../../support/world.ts";

const [m0, m1, m2] = [master(0), master(1), master(2)];
const [name, address] = ["new.example.com", "192.0.2.9"];
const all = "master-[0:2].example.com";
const { world } = removalPlanOf(3, []);

interface Options {
  readonly etcd?: false;
  readonly leaving?: readonly number[];
  readonly commit?: boolean;
  readonly login?: { sshAddress: string; port: number };
}

/** The Change with the new master as a returning host, and as an adopted one. */
function views({ etcd, leaving = [], commit = false, login }: Options = {}): Change[] {
  const { change: base } = removalPlanOf(3, leaving);
  const masters = { ...base.settings.masters, [name]: { address, ...login } };
  const settings = { ...base.settings, masters, inventory: { ...base.settings.inventory, commit } };
  const change = { ...base, settings } as Change;
  const roles = (stayingHosts(change)[m1]?.roles ?? []).filter((role: Role) => etcd !== false || role !== "etcd");
  const staying = withStaying(change, { ...stayingHosts(change), [name]: { address, roles } });
  return [
    withReturning(change, {
      [name]: { address, roles, left: "", wasOut: true, machine: { machineId: "" }, isNew: true },
    }),
    withAdoptions(staying, { [name]: { after: "addition" } }),
  ];
}

const withText = (text: string, path = "/h"): World => ({ ...world, inventory: inventoryOfFile(path, text) });
const written = (steps: readonly Step[]) =>
  steps.flatMap((step) => (step.do === "edit-inventory" ? step.edit.after : []));
function check(state: World, change: Change) {
  const { refusals = [], notes = [] } = checkInventory(state, change, mastersOf(3), [], []);
  return { refusals: refusals.map(({ code, message }) => `${code}: ${message}`), notes };
}

/** In each text, `«…»` marks what is added. */
const cases: readonly (readonly [title: string, text: string, options?: Options & { note?: RegExp }])[] = [
  [
    "ranges, with shared variables",
    `[masters]\n${all}\n«${name}\n»\n[etcd]\n${all}\n«${name}\n»[nodes]\n${all} openshift_node_group_name='m' l="{'a': \\"b\\"}" # c\nn1 x=1\n«${name} openshift_node_group_name=m l="{'a': \\"b\\"}"\n»# end\n`,
  ],
  ["CRLF without a final line ending", `[masters]\r\n${all}«\r\n${name}\r\n»`],
  ["no member", `[masters]\n${all}\n«${name}\n»[etcd:children]\ne\n[e]\n${all}\n`, { etcd: false }],
  ["only some masters have a member", `[masters]\n${all}\n«${name}\n»[etcd]\n${m0}\ne1\n«${name}\n»`],
  ["only other hosts are in [etcd]", `[masters]\n${all}\n«${name}\n»[etcd]\ne1 x=1\n«${name}\n»`],
  [
    "other groups",
    `[masters]\n${all}\n«${name}\n»[a]\n${all}\n«${name}\n»[b]\n${m0}\n[lb]\n${all}\n[glusterfs]\n${all}\n`,
  ],
  ["a common child group", `[masters:children]\ncp\n[etcd:children]\ncp\n[cp]\n${all}\n«${name}\n»[cp:vars]\na=1\n`],
  ["several child groups", `[masters:children]\na\nb\n[a]\n${m0}\n[b]\n${m1}\n${m2}\n«${name}\n»`],
  [
    "aliases",
    `[masters]\n${[0, 1, 2].map((n) => `m${n} ansible_host=${masterAddress(n)}\n`).join("")}«${name} ansible_host=${address}\n»[nodes]\nm[0:2]\n«${name}\n»`,
  ],
  [
    "its own SSH settings",
    `[masters]\n${all} ansible_port=22\n«${name} ansible_port=2222 ansible_ssh_host=10.9.9.9\n»[x]\n${m0} ansible_ssh_host=10.1.1.1\n`,
    { login: { sshAddress: "10.9.9.9", port: 2222 } },
  ],
  [
    "partly listed under an alias",
    `[masters]\n${all} a=1\nx ansible_host=${address} a=2\n[nodes]\n${all} a=1 b=1\n«x b=1\n»`,
  ],
  [
    "variables of other hosts",
    `[masters]\n${all} peer=https://${m0}:1 openshift_public_ip=1.1.1.1\n«${name}\n»[nodes]\n${m0} z=a\n${m1} z=b\n${m2} z=b\n«${name}\n»`,
    { note: /manually set these for new\.example\.com if it needs them: peer, openshift_public_ip, z\./ },
  ],
  [
    "YAML",
    `masters:\n  hosts:\n    ${all}:\n«    ${name}:\n»nodes:\n  hosts:\n    ${all}:\n      g: m # c\n      l:\n        - a b\n«    ${name}:\n      g: m\n      l: [a b]\n»  vars: {}\n`,
  ],
  ["YAML with CRLF", `masters:\r\n  hosts:\r\n    ${all}:«\r\n    ${name}:\r\n»`],
  ["a YAML alias", `masters:\n  hosts: &m\n    ${all}:\n«    ${name}:\n»etcd:\n  hosts: *m\n`],
  [
    "JSON",
    `{"masters": {"hosts": {${[0, 1, 2].map((n) => `"m${n}": {"a": true, "ansible_host": "${masterAddress(n)}"}`).join(", ")}«, "${name}": {"a": true, "ansible_host": "${address}"}»}}}\n`,
  ],
];

describe("a new master is appended to the inventory", () => {
  for (const [title, text, options] of cases)
    it(title, () => {
      const state = withText(text.replace(/«[^»]*»/g, ""));
      for (const change of views(options)) {
        const steps = ansibleInventory.plan(state, change);
        assert.deepEqual(written(steps), [text.replace(/[«»]/g, "")]);
        assert.deepEqual(ansibleInventory.plan(steps.reduce(worldAfter, state), change), []);
        const { refusals, notes } = check(state, change);
        assert.deepEqual(refusals, []);
        assert.match(notes.filter((note) => note.includes(name)).join("\n"), options?.note ?? /^$/);
      }
    });

  it("in each file of a folder, and a killed run is finished", () => {
    const files = [
      fileFactsOf("/i/a", `[masters]\n${all}\n`),
      fileFactsOf("/i/b.yml", `nodes:\n  hosts:\n    ${all}:\n`),
    ];
    const state: World = { ...world, inventory: { texts: new InventoryTexts(files), folder: "/i" } };
    for (const change of views()) {
      const steps = ansibleInventory.plan(state, change);
      assert.deepEqual(written(steps), [
        `nodes:\n  hosts:\n    ${all}:\n    ${name}:\n`,
        `[masters]\n${all}\n${name}\n`,
      ]);
      assert.deepEqual(ansibleInventory.plan(steps.slice(0, 1).reduce(worldAfter, state), change), steps.slice(1));
    }
  });

  it("with a note if the other masters have host_vars", () => {
    const varsFiles = { ...noVarsFiles, hosts: new Map([[m1, new Map()]]) };
    const texts = new InventoryTexts([fileFactsOf("/h", `[masters]\n${all}\n`)], undefined, varsFiles);
    for (const change of views())
      assert.match(
        check({ ...world, inventory: { texts } }, change).notes.join(),
        /variables in host_vars\/master-1\./,
      );
  });

  it("in the same edit and commit as a removal, also after a kill before the commit", () => {
    const groups = (hosts: string) => ["nodes", "etcd", "masters"].map((group) => `[${group}]\n${hosts}\n`).join("");
    const [head, moved] = [groups(`${m0}\n${m1}\n${m2}`), groups(`${m0}\n${m1}\n${name}`)];
    const inGit = (text: string): World => {
      const git = { top: "/", state: text === head ? "clean" : "changed", head: Buffer.from(head) } as const;
      return { ...world, inventory: inventoryOfFile("/h", text, { git }) };
    };
    const message = (steps: readonly Step[]) =>
      steps.map((step) => (step.do === "commit-inventory" ? step.commit.message : step.do));
    const start = `openshift-masters: ${m2} retired; ${name} added\n\n- /h: remove ${m2} from every group; add`;
    for (const change of views({ leaving: [2], commit: true })) {
      const steps = ansibleInventory.plan(inGit(head), change);
      assert.deepEqual(written(steps), [moved]);
      assert.deepEqual(message(steps), ["edit-inventory", `${start} ${name} to [masters], [etcd], [nodes]\n`]);
      assert.deepEqual(message(ansibleInventory.plan(inGit(moved), change)), [`${start} the new master ${name}\n`]);
      assert.match(check(inGit(`${head}# x\n`), withLeaving(change, {})).refusals.join(), /uncommitted changes/);
    }
  });

  it("only if ansible-inventory agrees", async () => {
    const state = withText(`[masters]\n${all}\n`);
    for (const change of views()) {
      const verdict = await checkEditsWithAnsible(localRunner, state, change, new Map(), {
        ansible: (_, { expected }) => Promise.resolve({ difference: `${[...expected.names].join()} is odd` }),
      });
      assert.match(
        check({ ...state, ...verdict }, change).refusals.join(),
        /^master-not-listed: .*new\.example\.com is odd/,
      );
    }
  });

  it("so that removing it gives the original text", () => {
    const value = fc.string({ unit: fc.constantFrom(..."ab \"'\\#:{}=".split("")), maxLength: 6 });
    fc.assert(
      fc.property(
        value,
        fc.boolean(),
        fc.constantFrom("\n", "\r\n"),
        fc.subarray(["etcd", "nodes", "x"]),
        (v, isYaml, eol, groups) => {
          const quoted = JSON.stringify(v);
          const section = (group: string) =>
            isYaml ? `${group}:\n  hosts:\n    ${all}:\n      v: ${quoted}\n\n` : `[${group}]\n${all} v=${quoted}\n\n`;
          const text = [...groups, "masters"].map(section).join("").replaceAll("\n", eol);
          for (const change of views()) {
            const file = readInventoryPart(
              { path: "/h", text: written(ansibleInventory.plan(withText(text), change)).join() },
              false,
            );
            const values = file.inventory.hosts.flatMap((host) =>
              host.name === name ? (host.variables.get("v")?.text ?? []) : [],
            );
            assert.deepEqual(values, [isYaml ? quoted : v]);
            assert.equal(file.drop(new Set([name])), text);
          }
        },
      ),
      { numRuns: 40 },
    );
  });
});

const refused: readonly (readonly [title: string, text: string, reason: RegExp, options?: Options])[] = [
  [
    "it is in [new_masters]",
    `[masters]\n${all}\n[new_masters]\n${name}\n`,
    /from \[new_masters\] \(line 4\) to \[masters\]/,
  ],
  ["it is in [new_etcd]", `[masters]\n${all}\n[new_etcd]\n${name}\n`, /from \[new_etcd\] \(line 4\) to \[etcd\]/],
  [
    "it would join [etcd] without a member",
    `[masters]\n${all}\n[etcd:children]\nmasters\n`,
    /also join \[etcd\]/,
    { etcd: false },
  ],
  ["it would join [lb]", `masters:\n  hosts: &m\n    ${all}:\nlb:\n  hosts: *m\n`, /also join \[lb\]/],
  [
    "it would get one zone's variables",
    `[masters:children]\na\nb\n[a]\n${m0}\n[b]\n${m1}\n${m2}\n[b:vars]\nzone=b\n`,
    /also join \[b\]/,
  ],
  [
    "another host's variable would change",
    `masters:\n  hosts:\n    ${all}:\n      a: |+\n        x\n\n`,
    /would change another host/,
  ],
  ["the hosts are in YAML's short form", `masters:\n  hosts: ${all}\n`, /short form/],
  ["no other master is listed", "[masters]\n", /lists none of the other masters/],
];

describe("Preflight refuses a new master, and no edit is planned, if", () => {
  for (const [title, text, reason, options] of refused)
    it(title, () => {
      for (const change of views(options)) {
        const [refusal = "", ...others] = check(withText(text), change).refusals;
        assert.match(refusal, /^master-not-listed: Cannot add the new master new\.example\.com .* Add it manually/);
        assert.match(refusal, reason);
        assert.deepEqual([others, ansibleInventory.plan(withText(text), change)], [[], []]);
      }
    });
});
