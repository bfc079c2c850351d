/**
 * Compares our parser with Ansible's, before and after an edit. Both must give the same hosts, groups, order and typed
 * variables, and reject the same input. No playbook is run: Ansible's library parses all texts in one process.
 */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { readFileSync, readdirSync } from "node:fs";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { readInventory } from "../../../providers/formats/inventory/file.ts";
import { type InventoryFormat, detectInventoryFormat } from "../../../providers/formats/inventory/model/inventory.ts";
import { possibleFirstHosts } from "../../../providers/formats/inventory/model/move-to-front.ts";
import { type ResolvedInventory, resolveInventory } from "../../../providers/formats/inventory/model/resolve.ts";
import { Refusal } from "../../../providers/formats/text/refusal.ts";
import {
  type AnsibleCase,
  type AnsibleReading,
  ansibleAge,
  readWithAnsible,
  withoutAnsible,
} from "../../resources/ansible-inventory/ansible.ts";
import { fc } from "../../support/fast-check.ts";
import { extension, iniInventory, yamlInventory } from "./forms.ts";
import { editInventory, resolveOneFile } from "./one-file.ts";
import { mergedVariables } from "./read.ts";

type FormText = readonly [form: InventoryFormat, text: string];

const { isBefore28, isOnPython2 } = ansibleAge();

/** Before 2.8, Ansible rejects a bare `hosts:` or `vars:`. Only inputs are adapted, so an edit must not leave one. */
const withoutBareKeys = (text: string): string =>
  isBefore28 ? text.replaceAll(/^( *)(?:hosts|vars):(?=\r?$)(?!\r?\n\1 )/gm, "$& {}") : text;
const readableYaml = yamlInventory.map(withoutBareKeys);

interface OurResult {
  /** The files in the order in which Ansible reads them. */
  readonly files: readonly FormText[];
  /** Undefined if our parser refuses the inventory. */
  readonly resolved: ResolvedInventory | undefined;
  readonly why?: string;
}

function read(...files: readonly FormText[]): OurResult {
  try {
    // A single file is parsed in the same way as the planner parses it.
    const inventories = files.map(([form, text]) => readInventory(text, form));
    return {
      files,
      resolved: resolveInventory(inventories.map(({ inventory }) => inventory)),
    };
  } catch (error) {
    if (!(error instanceof Refusal)) throw error;
    return { files, resolved: undefined, why: error.message };
  }
}

const valuesIn = (resolved: ResolvedInventory | undefined): (readonly [InventoryFormat, string])[] => {
  const found = new Map<string, readonly [InventoryFormat, string]>();
  for (const host of resolved?.hosts.values() ?? [])
    for (const { form, text } of mergedVariables(host).values()) found.set(`${form} ${text}`, [form, text]);
  return [...found.values()];
};

const caseOf = ({ files, resolved }: OurResult): AnsibleCase => ({
  files: files.map(([form, text], n) => [`${n}-${extension[form]}`, text]),
  values: valuesIn(resolved),
});

/** Converts our result to the form of an `AnsibleReading`. */
function toAnsibleReading(resolved: ResolvedInventory, seen: Exclude<AnsibleReading, { error: string }>) {
  const values = new Map(valuesIn(resolved).map(([form, text], at) => [`${form} ${text}`, seen.values[at] ?? ""]));
  const hosts = [...resolved.hosts].map(([name, host]) => {
    const variables = [...mergedVariables(host)].map(([key, { form, text }]) => [key, values.get(`${form} ${text}`)]);
    return [name, { groups: host.groups, variables: Object.fromEntries(variables) as Record<string, string> }] as const;
  });
  return {
    hosts: Object.fromEntries(hosts),
    groups: Object.fromEntries([...resolved.groups].map(([name, { hosts: members }]) => [name, members])),
  };
}

/** Ansible iterates over a set for groups nested three levels deep, and before 2.8 for all child groups. */
function isOrdered(resolved: ResolvedInventory, group: string): boolean {
  const children = resolved.groups.get(group)?.children ?? [];
  // These two groups are filled from a `dict`.
  if (isOnPython2 && (group === "all" || group === "ungrouped")) return false;
  if (isBefore28) return children.length === 0;
  return children.every((child) => (resolved.groups.get(child)?.children ?? []).length === 0);
}

/** Returns each host's groups and variables, or only its groups if the variables are not certain. */
const comparable = (hosts: Readonly<Record<string, { groups: readonly string[] }>>, onlyGroups: boolean): object =>
  onlyGroups ? Object.fromEntries(Object.entries(hosts).map(([name, { groups }]) => [name, groups])) : hosts;

function assertAgrees(ours: OurResult, seen: AnsibleReading): void {
  const shown = ours.files.map(([, text]) => `${JSON.stringify(text)}\n${text}`).join("\n");
  if ("error" in seen) {
    assert.equal(ours.resolved, undefined, `Ansible refuses, we do not: ${seen.error}\n${shown}`);
    return;
  }
  // In this case Ansible makes the group a child of "ungrouped", and we refuse on purpose.
  if (/twice: for a group, and for a host that is not in any group/.test(ours.why ?? "")) return;
  assert.ok(ours.resolved, `we refuse, Ansible does not: ${ours.why ?? ""}\n${shown}`);
  const { resolved } = ours;
  const mine = toAnsibleReading(resolved, seen);
  // Python 2 reads YAML mappings in hash order, which also decides between two values of one variable.
  const hasHashOrder = isOnPython2 && ours.files.some(([form]) => form === "yaml");
  assert.deepEqual(comparable(mine.hosts, hasHashOrder), comparable(seen.hosts, hasHashOrder), shown);
  const orders = (groups: Readonly<Record<string, readonly string[]>>) =>
    Object.fromEntries(
      Object.entries(groups).map(([name, members]) => [
        name,
        !hasHashOrder && isOrdered(resolved, name) ? members : members.toSorted(),
      ]),
    );
  assert.deepEqual(orders(mine.groups), orders(seen.groups), shown);
  const hosts = ours.files.flatMap(([form, text]) => readInventory(text, form).inventory.hosts);
  for (const group of hasHashOrder ? [] : ["masters", "etcd"]) {
    const [first] = seen.groups[group] ?? [];
    assert.ok(first === undefined || possibleFirstHosts({ hosts }, resolved, group).includes(first), shown);
  }
}

const who = (name: string, ...addresses: string[]) => ({ name, addresses });

/** Compares each inventory with Ansible's result: unedited, with each host removed, and with each host moved first. */
function compareWithAnsible(
  texts: readonly string[],
  form: InventoryFormat,
  hosts: readonly ReturnType<typeof who>[],
): string {
  const before = texts.map((text) => read([form, text]));
  const readable = texts.filter((_, at) => before[at]?.resolved);
  const edited = readable.flatMap((text) =>
    hosts.flatMap((host) => [
      ...textAfterEdit(text, () => editInventory(text, form, [host])),
      ...(["masters", "etcd"] as const).flatMap((group) =>
        textAfterEdit(text, () => editInventory(text, form, [], [{ group, host }])),
      ),
    ]),
  );
  const all = [...before, ...edited.map((text) => read([form, text]))];
  const seen = readWithAnsible(all.map(caseOf));
  for (const [at, ours] of all.entries()) assertAgrees(ours, seen[at] ?? { error: "no answer" });
  assert.ok(readable.length > texts.length / 2, `only ${readable.length} of ${texts.length} can be read`);
  assert.ok(edited.length > readable.length / 2, `only ${edited.length} edits of ${readable.length} inventories`);
  return `${texts.length} inventories, ${readable.length} of them readable, ${edited.length} edits`;
}

/** Returns the edited text, if the edit changes it. */
function textAfterEdit(text: string, edit: () => { text: string }): string[] {
  try {
    const { text: now } = edit();
    return now === text ? [] : [now];
  } catch (error) {
    if (error instanceof Refusal) return [];
    throw error;
  }
}

const leaving = [who("m1", "10.0.0.2"), who("m2"), who("mb.example.com", "10.0.0.3")];
const runs = { numRuns: Number(process.env["RUNS"] ?? 100), seed: Number(process.env["SEED"] ?? 20261130) };

test("agrees with Ansible on generated INI inventories", { skip: withoutAnsible }, (t) =>
  t.diagnostic(compareWithAnsible(fc.sample(iniInventory, runs), "ini", leaving)),
);
test("agrees with Ansible on generated YAML inventories", { skip: withoutAnsible }, (t) =>
  t.diagnostic(compareWithAnsible(fc.sample(readableYaml, runs), "yaml", leaving)),
);

test("agrees with Ansible on inventories with several files", { skip: withoutAnsible }, (t) => {
  const some = { numRuns: 40, seed: runs.seed + 1 };
  const [ini, more, yaml] = [
    fc.sample(iniInventory, some),
    fc.sample(iniInventory, { ...some, seed: 7 }),
    fc.sample(readableYaml, some),
  ];
  const all = ini.flatMap((text, at) => {
    const [first, second, third]: FormText[] = [
      ["ini", text],
      ["ini", more[at] ?? ""],
      ["yaml", yaml[at] ?? ""],
    ];
    const parts = [first, second, third].filter(
      (form): form is FormText => form !== undefined && read(form).resolved !== undefined,
    );
    return [read(...parts), read(...parts.toReversed())];
  });
  const seen = readWithAnsible(all.map(caseOf));
  for (const [at, ours] of all.entries()) assertAgrees(ours, seen[at] ?? { error: "no answer" });
  t.diagnostic(`${all.length} times several files`);
});

test("an edit changes no other host, even with hash_behaviour = merge", { skip: withoutAnsible }, (t) => {
  const dicts = `[all:vars]
x={'a': 1, 'b': 1}
[OSEv3:children]
masters
nodes
[OSEv3:vars]
x={'b': 2}
[masters]
m[1:3] x="{'c': 3}"
m2 y=1
[nodes]
m[1:4] x="{'d': {'e': 4}}"
`;
  const nested =
    "all:\n  vars: {x: {a: 1}}\n  children:\n    masters:\n      hosts:\n        m[1:3]: {x: {b: 2}}\n    nodes:\n      hosts:\n        m1: {x: {c: 3}}\n        m2: {x: {d: 4}}\n";
  const some = { numRuns: 30, seed: runs.seed + 2 };
  const texts: FormText[] = [
    ["ini", dicts],
    ["yaml", nested],
    ...fc.sample(iniInventory, some).map((text): FormText => ["ini", text]),
    ...fc.sample(readableYaml, some).map((text): FormText => ["yaml", text]),
  ];
  const edits = texts.flatMap(([form, text]) =>
    textAfterEdit(text, () => editInventory(text, form, [who("m1")])).map((now) => [
      [form, text] as FormText,
      [form, now] as FormText,
    ]),
  );
  const all = edits
    .flat()
    .map((form): AnsibleCase => ({ ...caseOf({ files: [form], resolved: undefined }), merge: true }));
  const seen = readWithAnsible([...all, ...all.slice(0, 4).map((example) => ({ ...example, merge: false }))]);
  const hostsOf = (at: number) => {
    const reading = seen[at];
    assert.ok(reading !== undefined && !("error" in reading), JSON.stringify(reading));
    return reading.hosts;
  };
  for (const at of edits.keys()) {
    const { m1, ...rest } = hostsOf(2 * at);
    assert.ok(m1);
    const hasHashOrder = isOnPython2 && edits[at]?.[0]?.[0] === "yaml";
    assert.deepEqual(comparable(hostsOf(2 * at + 1), hasHashOrder), comparable(rest, hasHashOrder));
  }
  // Check that the merge setting has an effect at all.
  for (const at of [0, 2]) assert.notDeepEqual(hostsOf(at), hostsOf(all.length + at));
  t.diagnostic(`${edits.length} edits`);
});

test("`ansible-inventory` gives the same result as Ansible's library", { skip: withoutAnsible }, () => {
  const path = fileURLToPath(new URL("native-ha.ini", fixtures));
  const { stdout } = spawnSync("ansible-inventory", ["-i", path, "--list", "--export"], { encoding: "utf8" });
  const { _meta, ...rest } = JSON.parse(stdout) as { _meta: { hostvars: Record<string, Record<string, unknown>> } };
  const groups = rest as Record<string, { hosts?: string[]; children?: string[] }>;
  const resolved = resolveOneFile(readFileSync(path, "utf8"), "ini");
  for (const [name, { hosts, children }] of Object.entries(groups)) {
    const ours = resolved.groups.get(name);
    // Older versions sort this output.
    assert.deepEqual(hosts?.toSorted() ?? [], ours?.children.length === 0 ? ours.hosts.toSorted() : [], name);
    assert.deepEqual(children?.toSorted() ?? [], ours?.children.toSorted(), name);
  }
  const { openshift_node_group_name: group } = _meta.hostvars["master-1.example.com"] ?? {};
  assert.equal(group, "node-config-master");
  assert.equal(Object.keys(groups).filter((name) => name !== "ungrouped").length, 7);
});
const fixtures = new URL("../../fixtures/inventory/", import.meta.url);
test("agrees with Ansible on the fixture inventories", { skip: withoutAnsible }, (t) => {
  for (const form of ["ini", "yaml"] as const) {
    const files = readdirSync(fixtures).filter(
      (name) => detectInventoryFormat({ path: name, text: readFileSync(new URL(name, fixtures), "utf8") }) === form,
    );
    const texts = files
      .map((name) => withoutBareKeys(readFileSync(new URL(name, fixtures), "utf8")))
      // In older versions, only a string can be `!unsafe`.
      .map((text) => (isBefore28 || isOnPython2 ? text.replace(/ !unsafe$/m, "") : text));
    const hosts = [
      "master-1.example.com",
      "master-0.example.com",
      "ose3-master2.test.example.com",
      "node-2.example.com",
      "m1",
    ];
    t.diagnostic(
      compareWithAnsible(
        texts,
        form,
        hosts.map((name) => (name === "master-1.example.com" ? who(name, "192.168.55.12") : who(name))),
      ),
    );
  }
});
