/** Tests with real files how inventories are found, read and replaced, and which copies are kept. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import {
  chmodSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  readdirSync,
  realpathSync,
  rmSync,
  statSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { afterEach, beforeEach, describe, it } from "node:test";
import { hostPatterns } from "../../../providers/cluster/host/patterns.ts";
import {
  type InventoryFacts,
  inventoryCopiesProbe,
  inventoryFiles,
  inventoryProbe,
  parseInventoryFacts,
  withInventoryCopies,
} from "../../../providers/cluster/inventory/facts.ts";
import type { StepContext } from "../../../providers/engine/lifecycle/session.ts";
import { withLeaving, withStaying } from "../../../providers/engine/model/change-edits.ts";
import { leavingHosts, stayingAs, stayingHosts } from "../../../providers/engine/model/change-hosts.ts";
import type { Step } from "../../../providers/engine/model/step.ts";
import { renderSteps } from "../../../providers/engine/pages/steps.ts";
import { fileFromBytes } from "../../../providers/formats/facts.ts";
import { InventoryTexts } from "../../../providers/formats/inventory/texts.ts";
import { messageOf } from "../../../providers/formats/text/explained-error.ts";
import { sh } from "../../../providers/formats/text/quote.ts";
import type { ScriptRunner } from "../../../providers/remote/host/host.ts";
import { localRunner } from "../../../providers/remote/machine/local-host.ts";
import { moveHostVars, replaceInventoryFile } from "../../../providers/resources/ansible-inventory/apply.ts";
import { checkEditsWithAnsible } from "../../../providers/resources/ansible-inventory/collect.ts";
import { planInventory } from "../../../providers/actions/inventory/plan.ts";
import { preflightTexts as judge } from "../../support/preflight.ts";
import { inventoryText, removalPlanOf } from "../../support/world.ts";
import { utf8Locale } from "../../support/machine-tool.ts";
import { ansibleAge, withoutAnsible } from "./ansible.ts";

let folder: string;
beforeEach(() => {
  folder = mkdtempSync(join(realpathSync(tmpdir()), "it's an $inventory "));
});
afterEach(() => rmSync(folder, { recursive: true }));

const put = (name: string, text: string, mode = 0o644): string => {
  const path = join(folder, name);
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, text);
  chmodSync(path, mode);
  return path;
};
async function collectTestInventory(path = folder, words = "") {
  const { stdout } = await localRunner.run(inventoryProbe(path, words), {
    what: "looking",
    deadline: 60,
    limit: 2 ** 26,
  });
  return parseInventoryFacts(stdout, path);
}
async function readableInventory(path = folder, words = ""): Promise<InventoryFacts> {
  const facts = await collectTestInventory(path, words);
  assert.ok(!("unreachable" in facts), JSON.stringify(facts));
  return facts;
}
/** The files that openshift-ansible's playbooks ignore in an inventory folder. */
const playbookEnvironment = { ANSIBLE_INVENTORY_IGNORE: "secrets.py,.pyc,.cfg,.crt,.ini" };
/** Returns the hosts that Ansible lists, sorted. */
function hostsListedByAnsible(path: string, environment: Readonly<Record<string, string>> = {}): string[] {
  const output = execFileSync("ansible", ["-i", path, "all", "--list-hosts"], {
    encoding: "utf8",
    env: { ...process.env, LC_ALL: utf8Locale, ...environment },
    stdio: ["ignore", "pipe", "ignore"],
  });
  return [...output.matchAll(/^ {4}(\S+)$/gm)].map(([, name = ""]) => name).toSorted();
}
const namesOf = (paths: readonly string[]): string[] => paths.map((path) => path.slice(folder.length + 1));

describe("finding an inventory", () => {
  it("finds a file by its name, with its real path and its kept copies", async () => {
    const real = put("real", "[masters]\nm1\n");
    put("real.before-101010-abcdef", "");
    put("real.before-by-me", "");
    put("real.before-101010-abcdef.orig.~1~", "");
    symlinkSync("nowhere", join(folder, "real.before-101011-abcdef"));
    symlinkSync("real", join(folder, "hosts.yml"));
    const facts = await readableInventory(join(folder, "hosts.yml"));
    const [file, ...none] = inventoryFiles(facts);
    assert.ok(file !== undefined && none.length === 0);
    assert.deepEqual([file.path, file.real, file.text], [join(folder, "hosts.yml"), real, "[masters]\nm1\n"]);
    assert.deepEqual(file.kept?.toSorted(), ["real.before-101010-abcdef", "real.before-101010-abcdef.orig.~1~"]);
    assert.equal(facts.folder, undefined);
  });

  it("reads a folder in the same way as Ansible", { skip: withoutAnsible }, async () => {
    // On Python 2, Ansible crashes if a file in the folder has a name that is not ASCII.
    const read = ["01-a", "B.yml", "a", "sub/deeper/z", "sub/x.json", ansibleAge().isOnPython2 ? "u b" : "ü b"];
    // prettier-ignore
    const strays = [
      "a.before-101010-abcdef.orig", "a.bak", "a.md", "a.orig", "a.retry", "a.rpm", "a.rst", "a.swp", "a.txt", "a~",
      "old.bak/hosts",
    ];
    // prettier-ignore
    const left = [
      ".hidden", "a.cfg", "a.ini", "a.pyc", "a.before-101010-abcdef.cfg", "a.before-101010-abcdef.2.cfg",
      "host_vars/x", "group_vars/all", "vars_plugins/x", "sub/.git/x",
    ];
    for (const [at, name] of [...read, ...strays, ...left].entries()) {
      const isYaml = /\.(yml|json)$/.test(name);
      const isVars = /_vars\//.test(name);
      put(name, isVars ? "{}" : isYaml ? `{ "all": { "hosts": { "h${at}": {} } } }` : `h${at}\n`);
    }
    const facts = await readableInventory();
    assert.deepEqual(namesOf(inventoryFiles(facts).map(({ path }) => path)), read);
    assert.equal(facts.folder, folder);
    assert.deepEqual(namesOf((facts.ignoredFiles ?? []).map(({ path }) => path)).toSorted(), strays.toSorted());
    assert.deepEqual(namesOf(facts.notRead ?? []), ["a.cfg", "a.ini", "a.pyc"]);
    const hosts = (count: number): string[] => Array.from({ length: count }, (_, at) => `h${at}`).toSorted();
    assert.deepEqual(hostsListedByAnsible(folder), hosts(read.length));
    assert.deepEqual(hostsListedByAnsible(folder, playbookEnvironment), hosts(read.length + strays.length));
  });

  const refused: [what: string, make: () => string, why: RegExp][] = [
    ["a path that does not exist", () => join(folder, "none"), /none does not exist$/],
    [
      "UTF-16",
      () => {
        writeFileSync(join(folder, "utf16"), Buffer.from("\ufeff[masters]\nm1\n", "utf16le"));
        return join(folder, "utf16");
      },
      /utf16 contains NUL bytes, so Ansible cannot read it\. .* UTF-16 on Windows\. Save the file as UTF-8$/,
    ],
    [
      "an empty folder",
      () => folder,
      /has no file that Ansible would read\. Give the path of the inventory file instead of the folder$/,
    ],
    [
      "only files that are not read",
      () => dirname(put("hosts.ini", "")),
      /When Ansible reads a folder, it skips .*hosts\.ini\. Give the path of the inventory file instead of the folder$/,
    ],
    [
      "a script",
      () => put("hosts", "#!/bin/sh\necho {}\n", 0o755),
      /hosts is a dynamic inventory script\. This program does not run/,
    ],
    [
      "a script in a folder",
      () => dirname(put("hosts", "#!/bin/sh\necho {}\n", 0o755)),
      /hosts is a dynamic inventory script\. This program does not run/,
    ],
    ["a plugin's YAML", () => put("x.aws_ec2.yml", "---\nplugin: aws_ec2\n"), /configures a dynamic inventory plugin/],
    [
      "a large file",
      () => put("hosts", "#".repeat(4 * 2 ** 20 + 1)),
      /hosts is too large\. .* 4 MiB for one inventory file/,
    ],
    [
      "files that are too large in total",
      () => {
        for (let n = 0; n < 5; n += 1) put(`hosts${n}`, "#".repeat(3.9 * 2 ** 20));
        return folder;
      },
      /is too large\. .* 16 MiB for an inventory folder/,
    ],
    [
      "too many files",
      () => {
        for (let n = 0; n <= 100; n += 1) put(`hosts${n}`, "");
        return folder;
      },
      /more than 100 files/,
    ],
    [
      "a file and a link to it",
      () => {
        symlinkSync(put("a", "h\n"), join(folder, "b"));
        return folder;
      },
      /lead to the same file: .*\/a, .*\/b\. Remove symbolic links/,
    ],
    [
      "a dangling link",
      () => {
        put("a", "h\n");
        symlinkSync("nowhere", join(folder, "b"));
        return folder;
      },
      /b does not exist/,
    ],
  ];
  for (const [what, make, why] of refused)
    it(`refused: ${what}`, async () => {
      const facts = await collectTestInventory(make());
      assert.ok("unreachable" in facts, JSON.stringify(Object.keys(facts)));
      assert.match(facts.unreachable, why);
    });

  it("reads an executable file that is not a script, and a script that is not executable, as text", async () => {
    put("a", "h1\n", 0o755);
    put("b", "#!/bin/sh\n", 0o644);
    assert.equal(inventoryFiles(await readableInventory()).length, 2);
  });
});

describe("editing an inventory", () => {
  const { world, change } = removalPlanOf(4, [3]);
  const keeping = (keep: number) => ({
    ...change,
    settings: { ...change.settings, backup: { ...change.settings.backup, keep } },
  });
  async function carryOut(path: string, keep: number, run: string): Promise<Step[]> {
    const steps = planInventory({ ...world, inventory: await readableInventory(path) }, keeping(keep));
    const context = { session: { run }, change: keeping(keep) } as unknown as StepContext;
    for (const step of steps) {
      assert.ok(step.do === "edit-inventory");
      await replaceInventoryFile(context, step);
    }
    return steps;
  }
  const run = (n: number): string => `10101${n}-abcdef`;

  it("preserves the file's mode and symbolic link, and limits the number of copies", async () => {
    const real = put("real", inventoryText(4), 0o640);
    symlinkSync("real", join(folder, "hosts"));
    const others = ["real.before-mine", "real.before-101010-abcdef.txt", "reala.before-101010-abcdef.orig"];
    for (const name of others) put(name, "mine");
    utimesSync(real, 1000, 1000);
    for (let n = 0; n < 5; n += 1) {
      put("real", inventoryText(4), 0o640);
      await carryOut(join(folder, "hosts"), 3, run(n));
      assert.equal(readFileSync(real, "utf8"), inventoryText(3));
    }
    assert.equal(statSync(real).mode & 0o777, 0o640);
    assert.ok(existsSync(join(folder, "hosts")));
    const copies = readdirSync(folder).filter((name) => /^real\.before-.*\.cfg$/.test(name));
    assert.deepEqual(
      copies.toSorted(),
      [2, 3, 4].map((n) => `real.before-${run(n)}.cfg`),
    );
    for (const name of copies) {
      assert.equal(readFileSync(join(folder, name), "utf8"), inventoryText(4));
      assert.equal(statSync(join(folder, name)).mode & 0o777, 0o600);
    }
    for (const name of others) assert.ok(existsSync(join(folder, name)), name);
  });

  it("removes nothing if the file has changed since this run read it", async () => {
    const path = put("hosts", inventoryText(4));
    for (const n of [1, 2, 3]) put(`hosts.before-${run(n)}`, "");
    const [step] = planInventory({ ...world, inventory: await readableInventory(path) }, keeping(1));
    assert.ok(step?.do === "edit-inventory");
    assert.equal(step.surplus.length, 3);
    writeFileSync(path, `${inventoryText(4)}# mine\n`);
    const context = { session: { run: run(4) }, change } as unknown as StepContext;
    await assert.rejects(replaceInventoryFile(context, step), /changed since this run read it/);
    assert.equal(readdirSync(folder).filter((name) => name !== ".gitignore").length, 4);
  });

  it("edits each file of a folder, and Ansible does not read the kept copies", { skip: withoutAnsible }, async () => {
    put("01", "[masters]\nmaster-[0:3].example.com\n");
    put("02.yml", "etcd:\n  hosts:\n    master-3.example.com: # leader\n    master-0.example.com:\n");
    assert.equal((await carryOut(folder, 7, run(1))).length, 2);
    assert.equal(readFileSync(join(folder, "01"), "utf8"), "[masters]\nmaster-[0:2].example.com\n");
    assert.deepEqual(readdirSync(folder).toSorted(), [
      ".gitignore",
      "01",
      `01.before-${run(1)}.cfg`,
      "02.yml",
      `02.yml.before-${run(1)}.cfg`,
    ]);
    const listed = execFileSync("ansible-inventory", ["-i", folder, "--list"], {
      encoding: "utf8",
      env: { ...process.env, LC_ALL: utf8Locale },
    });
    assert.ok(!listed.includes("master-3"), listed);
    assert.deepEqual(await carryOut(folder, 7, run(2)), []);
  });
});

describe("files that only openshift-ansible's playbooks read", () => {
  const { world, change } = removalPlanOf(4, [3]);
  const masters = (count: number): string =>
    `[masters]\n${Array.from({ length: count }, (_, n) => `master-${n}.example.com\n`).join("")}`;
  const plan = async () => planInventory({ ...world, inventory: await readableInventory() }, change);
  const notes = async (of = change) =>
    judge({ ...world, inventory: await readableInventory() }, of, stayingAs(of, "master")).notes.filter((note) =>
      /playbooks/.test(note),
    );
  async function carryOut(run = "101010-abcdef"): Promise<void> {
    for (const step of await plan()) {
      assert.ok(step.do === "edit-inventory");
      await replaceInventoryFile({ session: { run }, change } as unknown as StepContext, step);
    }
  }

  it("are edited like the other files", { skip: withoutAnsible }, async () => {
    put("hosts", masters(4));
    put("more.txt", "[nodes]\nmaster-3.example.com\nnode-0.example.com\n");
    put("site.retry", "master-3.example.com\nmaster-0.example.com\n");
    assert.ok(hostsListedByAnsible(folder, playbookEnvironment).includes("master-3.example.com"));
    const steps = await plan();
    assert.deepEqual(
      steps.map(({ title }) => title.replace(`${folder}/`, "").replace(/:.*/, "")),
      ["hosts", "more.txt", "site.retry"],
    );
    assert.match(
      renderSteps(steps.slice(1, 2)),
      /a suffix that Ansible normally skips, .* playbooks do read this file, so it is edited too/,
    );
    await carryOut();
    assert.equal(readFileSync(join(folder, "more.txt"), "utf8"), "[nodes]\nnode-0.example.com\n");
    assert.deepEqual(
      hostsListedByAnsible(folder, playbookEnvironment),
      [0, 1, 2].map((n) => `master-${n}.example.com`).concat("node-0.example.com"),
    );
    assert.deepEqual(await plan(), []);
  });

  it("a backup file is not edited, and the suggested command moves it aside", { skip: withoutAnsible }, async () => {
    put("hosts", masters(4));
    put("hosts.bak", `${masters(4)}master-9.example.com\n`);
    put("hosts~", masters(3));
    const why = await plan().then(() => "", messageOf);
    assert.match(
      why,
      /playbooks read \S.*\/hosts\.bak, although plain Ansible ignores it\. The playbooks would reinstall master-3\.example\.com\. Rename the file/,
    );
    const { refusals } = judge({ ...world, inventory: await readableInventory() }, change, stayingAs(change, "master"));
    assert.equal(refusals.filter((message) => message.includes("hosts.bak")).length, 1);
    assert.match(
      (await notes()).join("\n"),
      /the playbooks also run on master-9\.example\.com\. To make the playbooks ignore/,
    );
    const command = /\n {2}(.*)$/.exec(why)?.[1] ?? "false";
    execFileSync("sh", ["-c", command]);
    assert.equal(readFileSync(join(folder, "hosts.bak.cfg"), "utf8"), `${masters(4)}master-9.example.com\n`);
    await carryOut();
    assert.ok(!hostsListedByAnsible(folder, playbookEnvironment).some((name) => /master-[39]/.test(name)));
  });

  it("several backup files are moved by one command", async () => {
    put("hosts", masters(4));
    for (const name of ["hosts~", "it's ours.bak"]) put(name, masters(4));
    const why = await plan().then(() => "", messageOf);
    execFileSync("sh", ["-c", /\n {2}(.*)$/.exec(why)?.[1] ?? "false"]);
    assert.equal((await plan()).length, 1);
  });

  it("a copy from an earlier release is reported with the command, and does not block the run", async () => {
    put("hosts", masters(4));
    put("hosts.before-101010-abcdef.orig", masters(4));
    assert.equal((await plan()).length, 1);
    assert.match(
      (await notes()).join("\n"),
      /ignores .*\.orig, but openshift-ansible's playbooks read it as inventory\. .* run `mv -n -- /,
    );
  });

  it("plain text is only relevant where Ansible parses it as hosts", { skip: withoutAnsible }, async () => {
    put("hosts", masters(4));
    const readme = put(
      "README.md",
      "# The cluster\nmaster-3.example.com is the last that was added.\nmaster-3.example.com\n",
    );
    assert.equal((await plan()).length, 1);
    assert.deepEqual(await notes(), []);
    writeFileSync(readme, "master-3.example.com\nand some words\n");
    await assert.rejects(plan(), /playbooks read .*README\.md, although plain Ansible ignores it/);
    put("hosts", masters(3));
    assert.ok(hostsListedByAnsible(folder, playbookEnvironment).includes("master-3.example.com"));
  });

  it("two edits in one run keep two copies, which Ansible ignores", async () => {
    for (let n = 0; n < 2; n += 1) {
      put("hosts", masters(4));
      await carryOut();
    }
    const names = ["hosts", "hosts.before-101010-abcdef.2.cfg", "hosts.before-101010-abcdef.cfg"];
    assert.deepEqual(readdirSync(folder).toSorted(), [".gitignore", ...names]);
    assert.equal(inventoryFiles(await readableInventory())[0]?.kept?.length, 2);
  });
});

describe("host variables next to an inventory", () => {
  const { world, change } = removalPlanOf(4, [3]);
  const words = hostPatterns("master-3.example.com", "192.168.55.21").whole;
  const inventory = { ...change.settings.inventory, moveHostVars: true };
  const checkWithAnsible = { ...change, settings: { ...change.settings, inventory } };

  it("are searched up to a limit, and the first file beyond it is reported", async () => {
    const files = Array.from({ length: 502 }, (_, n) => put(`host_vars/n${1000 + n}`, ""));
    const facts = await readableInventory(put("hosts", "master-3.example.com\n"), words);
    assert.deepEqual(facts.unsearchedFrom, [files[500]]);
  });

  it("are found next to a file and in a folder, without collecting their values", async () => {
    const path = put("hosts", "master-3.example.com\n");
    const hostVars = put("host_vars/master-3.example.com/main.yml", "password: canary\nname: master-3.example.com\n");
    put("host_vars/m1.yml", "# master-33.example.com\n");
    put("host_vars/retired-101010-abcdef/master-3.example.com", "at: 192.168.55.21\n");
    const group = put("group_vars/OSEv3/a b.yml", "x: 1\nurl: https://192.168.55.21:2379 # canary\n");
    for (const place of [path, folder]) {
      const facts = await readableInventory(place, words);
      assert.deepEqual(facts.named, [
        { path: group, lines: [2] },
        { path: hostVars, lines: [2] },
      ]);
      const names = ["m1.yml", "master-3.example.com", "retired-101010-abcdef"];
      assert.deepEqual(
        facts.hostVars,
        names.map((name) => join(folder, "host_vars", name)),
      );
      assert.ok(!JSON.stringify(facts).includes("canary"));
    }
    assert.deepEqual((await readableInventory(path)).named, []);
  });

  it(
    "are moved to a folder that Ansible ignores, and a second move changes nothing",
    { skip: withoutAnsible },
    async () => {
      const path = put("hosts", "master-3.example.com\nm1\nalias ansible_host=192.168.55.21\n");
      put("host_vars/master-3.example.com/main.yml", "canary: 1\n");
      put("host_vars/alias.yml", "canary: 2\n", 0o600);
      put("host_vars/m1", "other: 3\n");
      const steps = planInventory({ ...world, inventory: await readableInventory(path, words) }, checkWithAnsible);
      const [step] = steps;
      assert.ok(step?.do === "move-host-vars");
      const context = { session: { run: "101010-abcdef" }, change: checkWithAnsible } as unknown as StepContext;
      for (let n = 0; n < 2; n += 1) await moveHostVars(context, step);
      const at = join(folder, "host_vars");
      assert.deepEqual(readdirSync(at).toSorted(), [".gitignore", "m1", "retired-101010-abcdef"]);
      assert.deepEqual(readdirSync(join(at, "retired-101010-abcdef")).toSorted(), [
        "alias.yml",
        "master-3.example.com",
      ]);
      assert.equal(statSync(join(at, "retired-101010-abcdef")).mode & 0o777, 0o700);
      const listed = execFileSync("ansible-inventory", ["-i", path, "--list"], {
        encoding: "utf8",
        env: { ...process.env, LC_ALL: utf8Locale },
      });
      assert.ok(!listed.includes("canary") && listed.includes('"other": 3'), listed);
      // An existing file of the same name is not overwritten.
      put("host_vars/alias.yml", "canary: 4\n");
      await assert.rejects(moveHostVars(context, step), /already exists/);
      assert.equal(readFileSync(join(at, "alias.yml"), "utf8"), "canary: 4\n");
      assert.deepEqual(
        planInventory({ ...world, inventory: await readableInventory(path, words) }, checkWithAnsible).map(
          (step) => step.do,
        ),
        ["move-host-vars", "edit-inventory"],
      );
    },
  );
});

describe("checking an edit with ansible-inventory", () => {
  const { world, change } = removalPlanOf(4, [3]);
  const checkWithAnsible = async (path: string, machine: ScriptRunner = localRunner) =>
    (await checkEditsWithAnsible(machine, { ...world, inventory: await readableInventory(path) }, change)).ansible;
  /** Returns a runner for this machine that uses a fake ansible-inventory. */
  const withProgram = (text: string): ScriptRunner => {
    const bin = dirname(put("bin/ansible-inventory", `#!/bin/sh\n${text}\n`, 0o755));
    return {
      ...localRunner,
      ask: (script, options) => localRunner.ask(`${sh`PATH=${bin}:"$PATH"`}\n${script}`, options),
    };
  };

  it("confirms the edit of a file, and of a folder with every format", { skip: withoutAnsible }, async () => {
    assert.deepEqual(await checkWithAnsible(put("hosts", inventoryText(4))), { agrees: true });
    const texts = {
      "d/01 masters":
        "[masters]\nmaster-[0:3].example.com openshift_x='{\"a\": 1}'\n[new_nodes]\n[lb]\nmaster-3.example.com\n",
      "d/02.yml": "etcd:\n  hosts:\n    master-3.example.com: { a: 1 }\n    master-0.example.com: { b: [1, 2] }\n",
      "d/sub/03": "[OSEv3:children]\nmasters\netcd\n[OSEv3:vars]\nx=Grüße\n",
    };
    for (const [name, text] of Object.entries(texts)) put(name, text, 0o755);
    assert.deepEqual(await checkWithAnsible(join(folder, "d")), {
      agrees: true,
      firstEtcdHost: "master-0.example.com",
    });
    assert.deepEqual(readdirSync(join(folder, "d")).toSorted(), ["01 masters", "02.yml", "sub"]);
  });

  it("confirms an edit that empties a YAML group", { skip: withoutAnsible }, async () => {
    const text = "masters:\n  hosts:\n    master-[0:3].example.com:\nspare:\n  hosts:\n    master-3.example.com:\n";
    assert.deepEqual(await checkWithAnsible(put("hosts.yml", text)), { agrees: true });
  });

  it("reports the etcd host that Ansible puts first, which on Python 2 is not the file's", async () => {
    const hosts = [0, 1, 2, 3].map((n) => `    master-${n}.example.com:\n`).join("");
    const firstEtcdHost = `master-${ansibleAge().isOnPython2 ? 1 : 0}.example.com`;
    assert.deepEqual(await checkWithAnsible(put("hosts.yml", `etcd:\n  hosts:\n${hosts}`)), {
      agrees: true,
      firstEtcdHost,
    });
  });

  it("is skipped if there is nothing to edit", async () => {
    const path = put("hosts", inventoryText(3));
    assert.equal(await checkWithAnsible(path), undefined);
  });

  /** Returns a command that prints these groups as `ansible-inventory --list` does. */
  const list = (hostsByGroup: Readonly<Record<string, readonly string[]>>, hostvars: object = {}): string => {
    const groups = Object.entries(hostsByGroup).map(([name, hosts]) => [name, { hosts }] as const);
    return sh`echo ${JSON.stringify({ _meta: { hostvars }, ...Object.fromEntries(groups) })}`;
  };
  const beforeAndAfter = (before: string, after: string): string =>
    `case $* in *after*) ${after} ;; *) ${before} ;; esac`;
  const [m1, m3] = ["m1", "master-3.example.com"];

  const answers: [what: string, program: string, says: object][] = [
    [
      "cannot read the inventory",
      "exit 5",
      { unanswered: "Ansible could not read the current inventory (exit status 5)" },
    ],
    [
      "does not print JSON",
      "echo canary",
      { unanswered: "Ansible could not read the current inventory (its output is not an inventory in JSON)" },
    ],
    [
      "cannot read the edited inventory",
      beforeAndAfter(list({ masters: [m1] }), "exit 4"),
      { difference: "Ansible could not read an edited test copy of the inventory (exit status 4)" },
    ],
    [
      "still lists the host",
      list({ masters: [m3] }),
      { difference: "master-3.example.com would still be in the group masters" },
    ],
    [
      "loses another host",
      beforeAndAfter(list({ masters: ["m0", m1] }), list({ masters: ["m0"] })),
      { difference: "m1 would be removed from the group masters" },
    ],
    [
      "shows a changed variable",
      beforeAndAfter(list({ a: [m1] }, { m1: { k: "canary" } }), list({ a: [m1] }, { m1: { k: "1" } })),
      { difference: "the value of k would change for m1" },
    ],
  ];
  for (const [what, program, expected] of answers)
    it(`reports if ansible-inventory ${what}`, async () => {
      const path = put("hosts", inventoryText(4));
      assert.deepEqual(await checkWithAnsible(path, withProgram(program)), expected);
    });

  it("a difference causes a refusal, also in Preflight, and a check that could not run causes a note", async () => {
    const inventory = await readableInventory(put("hosts", inventoryText(4)));
    const no = { ...world, inventory, ansible: { difference: "m1 would be removed from the group masters" } };
    assert.throws(
      () => planInventory(no, change),
      /`ansible-inventory` checked the automatic edit and found a problem: m1 would be removed/,
    );
    assert.equal(
      judge(no, change, stayingAs(change, "master")).refusals.filter((message) =>
        /The inventory cannot be edited safely/.test(message),
      ).length,
      1,
    );
    const { refusals, notes } = judge(
      { ...no, ansible: { unanswered: "it is not there" } },
      change,
      stayingAs(change, "master"),
    );
    assert.deepEqual(
      [refusals, notes.filter((message) => /second check with `ansible-inventory` was skipped/.test(message)).length],
      [[], 1],
    );
  });

  describe("for a returning master", () => {
    const stays = withLeaving(withStaying(change, { ...stayingHosts(change), ...leavingHosts(change) }), {});
    const former = (path: string, text: string) =>
      fileFromBytes(`${path}.before-101010-abcdef.orig`, Buffer.from(text));
    const back = async (path: string, text: string, machine: ScriptRunner = localRunner) => {
      const files = inventoryFiles(await readableInventory(path)).map((file) => ({
        ...file,
        former: [former(path, text)],
      }));
      const inventory = { texts: new InventoryTexts(files) };
      return (await checkEditsWithAnsible(machine, { ...world, inventory }, stays)).ansible;
    };
    const yaml = (lines: readonly string[]) =>
      `masters:\n  hosts:\n${lines.map((line) => `    ${line}\n`).join("")}etcd:\n  hosts:\n    master-3.example.com:\n`;
    const masters = [0, 1, 2, 3].map((n) => `master-${n}.example.com: { x: ${n} }`);

    it("confirms the edit of INI and YAML files", { skip: withoutAnsible }, async () => {
      const agreed = { agrees: true, back: ["master-3.example.com"] };
      assert.deepEqual(await back(put("hosts", inventoryText(3)), inventoryText(4)), agreed);
      assert.deepEqual(await back(put("hosts.yml", yaml(masters.slice(0, 3))), yaml(masters)), {
        ...agreed,
        firstEtcdHost: m3,
      });
    });

    it("does not object to filling the bare `hosts:` that 0.16.0 wrote", { skip: withoutAnsible }, async () => {
      const others = "masters:\n  hosts:\n    master-[0:2].example.com:\n";
      const verdict = await back(
        put("hosts.yml", `${others}lb:\n  hosts:\n`),
        `${others}    ${m3}:\nlb:\n  hosts:\n    ${m3}:\n`,
      );
      assert.ok(verdict !== undefined && !("difference" in verdict), JSON.stringify(verdict));
    });

    const differences: [what: string, program: string, says: string][] = [
      [
        "the host would not be added",
        list({ etcd: [m3] }),
        "master-3.example.com would still be missing from the inventory",
      ],
      [
        "the host would leave another group",
        beforeAndAfter(list({ b: [m3] }), list({ a: [m3], c: [m3] })),
        "master-3.example.com would be removed from the group b",
      ],
      [
        "another host would be added with it",
        beforeAndAfter(list({ a: [m1] }), list({ a: [m1, "m9", m3] })),
        "m9 would be added to the group a",
      ],
    ];
    for (const [what, program, difference] of differences)
      it(`reports that ${what}`, async () => {
        const expected = await back(put("hosts", inventoryText(3)), inventoryText(4), withProgram(program));
        assert.deepEqual(expected, { difference, back: ["master-3.example.com"] });
      });
  });

  it("handles a machine without ansible-inventory", async () => {
    const path = put("hosts", inventoryText(4));
    const bin = mkdirSync(join(folder, "none"), { recursive: true }) ?? "";
    for (const name of ["head", "base64", "rm", "mkdir", "mktemp", "timeout"])
      symlinkSync(`/usr/bin/${name}`, join(bin, name));
    const bare: ScriptRunner = {
      ...localRunner,
      ask: (script, options) => localRunner.ask(`${sh`PATH=${bin}`}\n${script}`, options),
    };
    assert.deepEqual(await checkWithAnsible(path, bare), {
      unanswered: "Ansible is not installed on the machine that has the inventory",
    });
  });
});

describe("reading kept copies", () => {
  it("reads the newest eight copies of each file if a master is missing", async () => {
    put("01", "[masters]\n");
    put("02", "[etcd]\n");
    for (const n of [1, 2, 3, 4, 5, 6, 7, 8, 9]) {
      put(`01.before-10101${n}-abcdef.orig`, `[masters]\nm${n}\n`);
      await new Promise((resolve) => setTimeout(resolve, 20));
    }
    const facts = await readableInventory();
    const { stdout } = await localRunner.ask(inventoryCopiesProbe(facts), { what: "reading", deadline: 30 });
    const [first, second] = inventoryFiles(withInventoryCopies(facts, stdout));
    assert.deepEqual(
      first?.former?.map(({ text }) => text),
      [9, 8, 7, 6, 5, 4, 3, 2].map((n) => `[masters]\nm${n}\n`),
    );
    assert.deepEqual([first.path, second?.former], [join(folder, "01"), []]);
  });
});
