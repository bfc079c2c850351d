/** Tests an inventory folder on a remote host through a real sshd. Every operation must happen on that host. */
import assert from "node:assert/strict";
import {
  chmodSync,
  chownSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  readdirSync,
  realpathSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { dirname, join } from "node:path";
import { after, before, beforeEach, describe, it } from "node:test";
import { sshDriver } from "../../../providers/actions/apply-over-ssh.ts";
import { hostPatterns } from "../../../providers/cluster/host/patterns.ts";
import { readInventoryBackups } from "../../../providers/cluster/inventory/collect.ts";
import {
  type InventoryFacts,
  parseInventoryFacts,
  inventoryFiles,
  inventoryProbe,
} from "../../../providers/cluster/inventory/facts.ts";
import type { StepContext } from "../../../providers/engine/lifecycle/session.ts";
import { withLeaving, withStaying } from "../../../providers/engine/model/change-edits.ts";
import { missingMasters } from "../../../providers/engine/model/inventory.ts";
import type { Step } from "../../../providers/engine/model/step.ts";
import type { Change } from "../../../providers/engine/model/world.ts";
import { asMasters } from "../../../providers/formats/roles.ts";
import { type RemoteHost, queryHost } from "../../../providers/remote/host/host.ts";
import { ConnectionPool } from "../../../providers/remote/ssh/connections.ts";
import { moveHostVars, replaceInventoryFile } from "../../../providers/resources/ansible-inventory/apply.ts";
import { checkEditsWithAnsible, collectGitStatus } from "../../../providers/resources/ansible-inventory/collect.ts";
import { ansibleInventory } from "../../../providers/resources/ansible-inventory/resource.ts";
import { type Sshd, startSshd } from "../../remote/sshd.ts";
import { preflightTexts as judge } from "../../support/preflight.ts";
import { mastersOf, removalPlanOf } from "../../support/world.ts";
import { ansibleAge, withoutAnsible } from "./ansible.ts";

const admin = { name: "admin.example.com", address: "127.0.0.1" };
let sshd: Sshd;
let connections: ConnectionPool;
let host: RemoteHost;
/** The configured path: a symbolic link to the folder, with special characters in its name. */
let path: string;
let folder: string;
before(async () => {
  sshd = await startSshd();
  connections = new ConnectionPool(sshd.settings());
  host = connections.host(admin);
});
after(async () => {
  await connections.close();
  await sshd.stop();
});

const isRoot = process.getuid?.() === 0;
const put = (name: string, text: string, mode = 0o644): string => {
  const at = join(folder, name);
  mkdirSync(dirname(at), { recursive: true });
  writeFileSync(at, text);
  chmodSync(at, mode);
  return at;
};
const get = (name: string): string => readFileSync(join(folder, name), "utf8");

const mastersIni = (count: number) => `[masters]\n# in room 1\nmaster-[0:${count - 1}].example.com x="a b" # all\n`;
const etcdYaml = (names: readonly number[]) =>
  `all:\n  children:\n    etcd:\n      hosts:\n${names.map((n) => `        master-${n}.example.com: { etcd_ip: 10.0.0.${n} } # ${n}\n`).join("")}`;
beforeEach(() => {
  const base = mkdtempSync(join(realpathSync(sshd.folder), "it's an $inventory "));
  folder = join(base, "real");
  put("01-masters", mastersIni(4), 0o640);
  put("02-etcd.yml", etcdYaml([0, 1, 2, 3]), 0o600);
  put("sub/nodes", "[nodes]\nmaster-3.example.com\nnode-0.example.com\n");
  put("zz-groups", "[OSEv3:children]\nmasters\netcd\nnodes\n");
  put("host_vars/master-3.example.com/main.yml", "password: canary\n", 0o600);
  put("host_vars/master-0.example.com.yml", "x: 1\n");
  put("group_vars/OSEv3.yml", "a: 1\nurl: https://192.168.55.21:8443 # canary\n");
  if (isRoot) chownSync(join(folder, "01-masters"), 1, 2);
  path = join(base, "-inventory");
  symlinkSync("real", path);
});

const { world, change: removing } = removalPlanOf(4, [3]);
/** Returns the Change with the remote inventory in its settings. */
const remoteChange = (change: Change, over: object = {}): Change => ({
  ...change,
  settings: {
    ...change.settings,
    backup: { ...change.settings.backup, keep: 2 },
    inventory: { ...change.settings.inventory, path, host: admin.name, address: admin.address, ...over },
  },
});

/** Collects the facts in the same way as a session. */
async function collectRemote(change: Change): Promise<InventoryFacts> {
  const words = hostPatterns("master-3.example.com", "192.168.55.21").whole;
  const asked = { what: "reading the inventory", deadline: 60, limit: 2 ** 26 };
  const facts = await queryHost(host, inventoryProbe(path, words), asked, (stdout) =>
    parseInventoryFacts(stdout, path),
  );
  assert.ok(!("unreachable" in facts), JSON.stringify(facts));
  return missingMasters(facts, change).length > 0 ? readInventoryBackups(host, facts) : facts;
}
const worldOf = async (change: Change) => ({ ...world, inventory: await collectRemote(change) });
const planRemote = async (change: Change): Promise<Step[]> => ansibleInventory.plan(await worldOf(change), change);

async function applyRemote(steps: readonly Step[], change: Change, run: string): Promise<void> {
  const session = { run, host: (name: string, address: string) => connections.host({ name, address }) };
  const context = { session, change } as unknown as StepContext;
  for (const step of steps)
    if (step.do === "edit-inventory") await replaceInventoryFile(context, step);
    else if (step.do === "move-host-vars") await moveHostVars(context, step);
    else assert.fail(step.do);
}
const kindsAndHosts = (steps: readonly Step[]) => steps.map((step) => [step.do, step.host]);
const testRunName = (n: number): string => `10101${n}-abcdef`;

describe("an inventory folder on another host", () => {
  it("is read on that host through its link, with the neighbouring files but without variable values", async () => {
    const facts = await collectRemote(remoteChange(removing));
    assert.deepEqual(
      inventoryFiles(facts).map((file) => [file.path, file.real]),
      ["01-masters", "02-etcd.yml", "sub/nodes", "zz-groups"].map((name) => [join(path, name), join(folder, name)]),
    );
    assert.deepEqual(
      facts.hostVars,
      ["master-0.example.com.yml", "master-3.example.com"].map((name) => join(path, "host_vars", name)),
    );
    assert.deepEqual(facts.named, [{ path: join(path, "group_vars/OSEv3.yml"), lines: [2] }]);
    assert.doesNotMatch(JSON.stringify([facts.hostVars, facts.named]), /canary/);
    const { notes } = judge({ ...world, inventory: facts }, remoteChange(removing), mastersOf(4));
    assert.match(
      notes.join("\n"),
      /^On admin\.example\.com: .*group_vars\/OSEv3\.yml refers to a host being retired \(line 2\)/m,
    );
    // The git status is only collected for a local inventory.
    assert.deepEqual(
      await collectGitStatus({ ...world, inventory: facts }, remoteChange(removing), sshDriver.probes),
      {},
    );
  });

  it("edits preserve owner, mode and link, limit the number of copies, and are safe to repeat", async () => {
    const change = remoteChange(removing);
    const before = statSync(join(folder, "01-masters"));
    for (let n = 0; n < 4; n += 1) {
      put("01-masters", mastersIni(4), 0o640);
      if (isRoot) chownSync(join(folder, "01-masters"), 1, 2);
      put("02-etcd.yml", etcdYaml([0, 1, 2, 3]), 0o600);
      put("sub/nodes", "[nodes]\nmaster-3.example.com\nnode-0.example.com\n");
      const steps = await planRemote(change);
      assert.deepEqual(kindsAndHosts(steps), Array(3).fill(["edit-inventory", admin.name]));
      await applyRemote(steps, change, testRunName(n));
      assert.deepEqual(await planRemote(change), []);
    }
    assert.deepEqual(
      [get("01-masters"), get("02-etcd.yml"), get("sub/nodes")],
      [mastersIni(3), etcdYaml([0, 1, 2]), "[nodes]\nnode-0.example.com\n"],
    );
    const now = statSync(join(folder, "01-masters"));
    assert.deepEqual([now.mode, now.uid, now.gid], [before.mode, before.uid, before.gid]);
    assert.equal(statSync(join(folder, "02-etcd.yml")).mode & 0o777, 0o600);
    for (const [at, name] of [
      ["", "01-masters"],
      ["", "02-etcd.yml"],
      ["sub", "nodes"],
    ] as const)
      // prettier-ignore
      assert.deepEqual(
        readdirSync(join(folder, at)).filter((entry) => entry.startsWith(`${name}.before-`)).toSorted(), // prettier-ignore
        [2, 3].map((n) => `${name}.before-${testRunName(n)}.cfg`),
      );
    assert.equal(realpathSync(path), folder);
  });

  it("a file that changed meanwhile is not written", async () => {
    const change = remoteChange(removing);
    const steps = await planRemote(change);
    put("01-masters", `${mastersIni(4)}# mine\n`);
    await assert.rejects(
      applyRemote(steps, change, testRunName(1)),
      /admin\.example\.com.*changed since this run read it/s,
    );
    assert.equal(get("01-masters"), `${mastersIni(4)}# mine\n`);
  });

  it("the leaving host's variables are moved aside on that host", async () => {
    const change = remoteChange(removing, { moveHostVars: true });
    const steps = await planRemote(change);
    assert.deepEqual(kindsAndHosts(steps)[0], ["move-host-vars", admin.name]);
    for (let n = 0; n < 2; n += 1) await applyRemote(steps.slice(0, 1), change, testRunName(1));
    const aside = join(folder, "host_vars", `retired-${testRunName(1)}`);
    assert.deepEqual(readdirSync(join(folder, "host_vars")), [
      ".gitignore",
      "master-0.example.com.yml",
      `retired-${testRunName(1)}`,
    ]);
    assert.equal(readFileSync(join(aside, "master-3.example.com/main.yml"), "utf8"), "password: canary\n");
    assert.equal(statSync(aside).mode & 0o777, 0o700);
    assert.ok(existsSync(join(folder, "group_vars/OSEv3.yml")));
  });

  it("Ansible runs on that host to check a removal and a return", { skip: withoutAnsible }, async () => {
    const change = remoteChange(removing);
    const agreed = { agrees: true, firstEtcdHost: `master-${ansibleAge().isOnPython2 ? 1 : 0}.example.com` };
    assert.deepEqual((await checkEditsWithAnsible(host, await worldOf(change), change)).ansible, agreed);
    await applyRemote(await planRemote(change), change, testRunName(1));
    const stays: Change = withLeaving(withStaying(change, asMasters(mastersOf(4))), {});
    assert.deepEqual((await checkEditsWithAnsible(host, await worldOf(stays), stays)).ansible, {
      ...agreed,
      back: ["master-3.example.com"],
    });
  });

  it("a missing master is restored byte for byte in every file, from the copies on that host", async () => {
    const change = remoteChange(removing);
    await applyRemote(await planRemote(change), change, testRunName(1));
    const stays: Change = withLeaving(withStaying(change, asMasters(mastersOf(4))), {});
    const steps = await planRemote(stays);
    assert.deepEqual(kindsAndHosts(steps), Array(3).fill(["edit-inventory", admin.name]));
    await applyRemote(steps, stays, testRunName(2));
    assert.deepEqual(
      [get("01-masters"), get("02-etcd.yml"), get("sub/nodes")],
      [mastersIni(4), etcdYaml([0, 1, 2, 3]), "[nodes]\nmaster-3.example.com\nnode-0.example.com\n"],
    );
    assert.deepEqual(await planRemote(stays), []);
  });
});
