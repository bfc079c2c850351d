/** Tests addresses and logins in real `host_vars` and `group_vars` files, with and without Ansible. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { chmodSync, existsSync, mkdirSync, readFileSync } from "node:fs";
import { resolve } from "node:path";
import { it } from "node:test";
import { hostsOfInventory } from "../../../commands/init/hosts.ts";
import { probeInventory } from "../../../providers/cluster/inventory/collect.ts";
import {
  type InventoryFacts,
  parseInventoryFacts,
  inventoryProbe,
} from "../../../providers/cluster/inventory/facts.ts";
import type { StepContext } from "../../../providers/engine/lifecycle/session.ts";
import { type Unreachable, isReachable } from "../../../providers/formats/facts.ts";
import { localRunner } from "../../../providers/remote/machine/local-host.ts";
import { moveHostVars, replaceInventoryFile } from "../../../providers/resources/ansible-inventory/apply.ts";
import { planInventory } from "../../../providers/actions/inventory/plan.ts";
import { putInHome, useEmptyHome } from "../../remote/home.ts";
import { preflightTexts } from "../../support/preflight.ts";
import { masterAddress, mastersOf, removalPlanOf } from "../../support/world.ts";
import { utf8Locale } from "../../support/machine-tool.ts";
import { withoutAnsible } from "./ansible.ts";

useEmptyHome();
const needsAnsible = { skip: withoutAnsible };

const readable = (facts: InventoryFacts | Unreachable) => (isReachable(facts) ? facts : assert.fail(facts.unreachable));
const withAnsible = async (path = "hosts", like?: InventoryFacts) =>
  readable(await probeInventory(localRunner, resolve(path), "master-3", like?.texts));
async function fromFiles(path = "hosts"): Promise<InventoryFacts> {
  const { stdout } = await localRunner.ask(inventoryProbe(resolve(path)), {
    what: "looking",
    deadline: 120,
    limit: 2 ** 26,
  });
  return readable(parseInventoryFacts(stdout, resolve(path)));
}
const hostsIn = ({ texts }: InventoryFacts) => hostsOfInventory(texts.read());

const aliasLines = (count: number): string =>
  ["masters", "etcd", "nodes"]
    .map((group) => `[${group}]\n${Array.from({ length: count }, (_, n) => `ocp-m${n}\n`).join("")}`)
    .join("");
const aliased = {
  hosts: aliasLines(4),
  ...Object.fromEntries([0, 1, 2, 3].map((n) => [`host_vars/ocp-m${n}.yml`, `ansible_host: ${masterAddress(n)}\n`])),
};
function adoptionWith(inventory: InventoryFacts) {
  const { world, change } = removalPlanOf(4, []);
  return preflightTexts({ ...world, inventory }, change, undefined);
}

it("masters whose addresses are only in host_vars are adopted, and none is reported as undeclared", async () => {
  putInHome(aliased);
  for (const inventory of [await fromFiles(), await withAnsible()]) {
    const { refusals, notes } = adoptionWith(inventory);
    assert.deepEqual([refusals, notes.filter((note) => note.includes("ocp-m"))], [[], []]);
  }
});

it("variable files have the same precedence as in Ansible, next to a file and in a folder", needsAnsible, async () => {
  const winners = {
    a: "group_vars/all",
    b: "group_vars/child.yaml",
    c: "line",
    d: "host_vars/d.json",
    e: "host_vars/e/sub/z.yml",
    f: "host_vars/f.yml",
    g: "group_vars/all",
    "h.example.com": "host_vars/h.example.com/vars",
  };
  const losers = [
    ...["group_vars/all.yml", "group_vars/parent.yml", "host_vars/f.yaml", "host_vars/g.yml", "host_vars/a.txt"],
    ...[".yml", "/Z", "/a.yml", "/z.txt", "/z~", "/.z", "/z.d/z.yml"].map((rest) => `host_vars/e${rest}`),
  ];
  for (const path of [...Object.values(winners), ...losers].filter((each) => each !== "line"))
    putInHome({ [`it's here/${path}`]: JSON.stringify({ ansible_user: path }) });
  mkdirSync("it's here/host_vars/g");
  putInHome({
    "it's here/hosts": `[masters]\na\nb\nc ansible_user=line\nd ansible_user=line\ne\nf\ng\nh.example.com
[masters:vars]\nansible_user=section\n[child]\nb\nc\n[parent:children]\nchild\n`,
  });
  for (const path of ["it's here/hosts", "it's here"]) {
    const asked = await withAnsible(path);
    assert.equal(asked.texts.varsFiles.byAnsible?.size, 8);
    for (const inventory of [asked, await fromFiles(path)])
      assert.deepEqual(Object.fromEntries(hostsIn(inventory).map(({ name, logIn }) => [name, logIn.user])), winners);
  }
});

it("values are read as Ansible reads them, however the file is saved", needsAnsible, async () => {
  const text = `\ufeff---\nx: &x { ansible_port: 2222 }\n<<: *x\nansible_user: first\nansible_user: !unsafe 'ops' # last
ansible_become: yes\nansible_host:\nansible_ssh_common_args: >\n  -o ProxyCommand="ssh\n  -W %h:%p j@b"
ansible_private_key_file: !vault |\n  $ANSIBLE_VAULT;1.1;AES256\n  3031\n`;
  putInHome({ hosts: "[masters]\nm\n", "group_vars/all.yml": text.replaceAll("\n", "\r\n"), "host_vars/m": "# none" });
  const [own, asked] = [await fromFiles(), await withAnsible()];
  assert.equal(asked.texts.varsFiles.byAnsible?.size, 1);
  assert.deepEqual(hostsIn(own), hostsIn(asked));
  assert.deepEqual(hostsIn(own)[0]?.logIn, {
    user: "ops",
    port: 2222,
    become: true,
    bastion: { host: "b", user: "j" },
  });
  assert.match(
    hostsIn(own)[0]?.notTaken.join() ?? "",
    /ansible_private_key_file from Ansible, because its value is encrypted/,
  );
  assert.match(adoptionWith(own).notes.join("\n"), /group_vars\/all\.yml sets a variable more than once \(line 5\)/);
});

it(
  "Ansible opens a vault without logging it, and the file is reported if the password is missing",
  needsAnsible,
  async () => {
    putInHome({ ...aliased, password: "secret\n" });
    const words = ["encrypt", "--vault-password-file", "password", "host_vars/ocp-m3.yml"];
    execFileSync("ansible-vault", words, { stdio: "ignore", env: { ...process.env, LC_ALL: utf8Locale } });
    const locked = await withAnsible();
    const { refusals, notes } = adoptionWith(locked);
    assert.match(
      refusals.join("\n"),
      /^master-3\S+ is missing from \[masters\] .*ocp-m3\.yml \(encrypted by ansible-vault\)/,
    );
    assert.match(notes.join("\n"), /ocp-m3 .* may be another name for master-3\.example\.com/);
    assert.doesNotMatch(notes.join("\n"), /host-gone/);
    const { world, change } = removalPlanOf(4, [3]);
    const leaving = preflightTexts({ ...world, inventory: locked }, change, mastersOf(4));
    assert.match(
      leaving.notes.join("\n"),
      /Could not find master-3\S+ in the inventory by name or by address\. Could not read the Ansible variables in \S+ocp-m3\.yml/,
    );
    putInHome({ password: '#!/bin/sh\necho "$VAULT_WORD"\n' });
    chmodSync("password", 0o700);
    process.env["VAULT_WORD"] = "secret";
    putInHome({ "ansible.cfg": "[defaults]\nvault_password_file = password\nlog_path = ansible.log\n" });
    assert.deepEqual(adoptionWith(await withAnsible()).refusals, []);
    assert.ok(!existsSync("ansible.log"));
  },
);

it("Ansible runs no inventory script, and is queried again only after a change", needsAnsible, async () => {
  putInHome({
    "d/hosts": "[masters]\nm\n",
    "d/host_vars/m": "ansible_host: a",
    "d/script": "#!/bin/sh\ntouch ~/ran\n",
  });
  chmodSync("d/script", 0o700);
  const first = await withAnsible("d");
  assert.ok(first.texts.varsFiles.byAnsible?.has("m") === true && !existsSync("ran"));
  assert.equal((await withAnsible("d", first)).texts.varsFiles, first.texts.varsFiles);
  putInHome({ "d/host_vars/m": "ansible_host: b" });
  assert.equal(hostsIn(await withAnsible("d", first))[0]?.reached, "b");
});

it("an unreadable file is reported with the cause but never quoted, and the other files are still used", async () => {
  putInHome({
    ...aliased,
    "group_vars/a": "# as in INI\nansible_password=canary\n",
    "group_vars/b": Buffer.from("x: canary", "utf16le"),
    "group_vars/c": `x: ${"canary".repeat(2 ** 20)}`,
  });
  const { refusals, notes } = adoptionWith(await fromFiles());
  assert.deepEqual(refusals, []);
  assert.match(notes.join("\n"), /\/a \(line 2 is not .*\/b \(.*UTF-16.*\/c \(.*total more than 4 MiB/);
  assert.doesNotMatch(notes.join("\n"), /canary/);
});

for (const [where, files, order] of [
  ["host_vars", aliased, ["edit-inventory", "move-host-vars"]],
  [
    "line",
    {
      ...aliased,
      hosts: aliasLines(4).replace("m3", `m3 ansible_host=${masterAddress(3)}`),
      "host_vars/ocp-m3.yml": "a: 1",
    },
    ["move-host-vars", "edit-inventory"],
  ],
] as const)
  it(`an alias with its address in its ${where} is removed completely, even if each run does only one step`, async () => {
    putInHome(files);
    const { world, change: plain } = removalPlanOf(4, [3]);
    const inventory = { ...plain.settings.inventory, moveHostVars: true };
    const change = { ...plain, settings: { ...plain.settings, inventory } };
    const context = { session: { run: "101010-abcdef" }, change } as unknown as StepContext;
    for (let done = 0; done <= order.length; done += 1) {
      const steps = planInventory({ ...world, inventory: await withAnsible() }, change);
      assert.deepEqual(
        steps.map((step) => step.do),
        order.slice(done),
      );
      if (steps[0]?.do === "edit-inventory") await replaceInventoryFile(context, steps[0]);
      if (steps[0]?.do === "move-host-vars") await moveHostVars(context, steps[0]);
    }
    assert.equal(readFileSync("hosts", "utf8"), aliasLines(3));
    assert.ok(existsSync("host_vars/retired-101010-abcdef/ocp-m3.yml"));
  });

it("a template in group_vars does not override the ansible_ssh_host on a host's line", async () => {
  const hosts = aliasLines(4).replace(/m(\d)/g, (name, n) => `${name} ansible_ssh_host=${masterAddress(Number(n))}`);
  putInHome({ hosts, "group_vars/all": 'ansible_host: "{{ inventory_hostname }}.example.com"' });
  assert.deepEqual(adoptionWith(await withAnsible()).refusals, []);
});

it("an address that group_vars assign to several hosts does not cause any of them to be removed", async () => {
  putInHome({ hosts: aliasLines(4), "group_vars/all": `ansible_host: ${masterAddress(3)}` });
  const { world, change } = removalPlanOf(4, [3]);
  for (const inventory of [await fromFiles(), await withAnsible()])
    assert.throws(
      () => planInventory({ ...world, inventory }, change),
      /Could not determine which inventory host is master-3/,
    );
});
