/** Tests the `report` command after simulated retirements. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdtempSync, readFileSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, it } from "node:test";
import { reportHtml, reportText } from "../../commands/documents/report-page.ts";
import type { FollowUpReport } from "../../providers/checks/follow-up/report.ts";
import { masterPaths } from "../../providers/cluster/paths.ts";
import { hostsFilePath } from "../../providers/formats/hosts-file.ts";
import type { StackConfig } from "../../simulator/config.ts";
import { killAt } from "../harness/interruption.ts";
import { addNode, reinstall, setPower, site } from "../../simulator/model/install.ts";
import { nodeUnit, textOf } from "../../simulator/model/machine.ts";
import { nfsVolume } from "../../simulator/model/workloads.ts";
import { adoptedStack } from "../harness/prepared-stacks.ts";
import { asFirstRelease, asFormat2 } from "../harness/released-state.ts";
import type { Stack, UpOptions } from "../harness/stack.ts";

const [m0, m3] = [site.master(0).name, site.master(3).name];
const nodes = [0, 1, 2].map((n) => site.node(n).name);
const bothOptions = { etcHosts: "clean", credentials: "destroy" } as const;

const newStack = (more: Partial<StackConfig> = {}): Promise<Stack> =>
  adoptedStack({ hostsFiles: true, nodes: 4 }, { retireNodes: true, ...more });

async function afterRetirement(more: Partial<StackConfig> = {}): Promise<Stack> {
  const stack = await newStack(more);
  await stack.deleteLine(m3).mustUp();
  return stack;
}

const kindsIn = ({ actions }: FollowUpReport): string[] => actions.map(({ kind }) => kind);
const followUpLines = (summary: string): string[] => /^ +follow-up[^]*/m.exec(summary)?.[0].split("\n") ?? [];

/** Fails the test if anything other than the machine id is read from the address. */
const probesForbiddenAt =
  (address: string): UpOptions["probes"] =>
  (probes) =>
    Object.fromEntries(
      Object.entries(probes).map(([name, probe]: [string, (...all: unknown[]) => unknown]) => [
        name,
        (...all: unknown[]) => {
          const isThere = all.some((each) => (each as { address?: string } | undefined)?.address === address);
          assert.ok(name === "machine" || !isThere, `${name} was run there`);
          return probe(...all);
        },
      ]),
    );

it("[slow] with `credentials: destroy` and `etcHosts: clean`, the summary and the report list only wiping the disk", async () => {
  const stack = await newStack(bothOptions);
  const { summary } = await stack.deleteLine(m3).mustUp();
  assert.match(summary, /follow-up +wipe each retired host's disk, unless you still use the\s+host\n +for details/);
  const report = await stack.report();
  assert.deepEqual([report.done, kindsIn(report)], [true, ["wipe-disk"]]);
  assert.match(reportText(report), /^The only remaining manual step concerns the retired host's disk\./);
  for (const machine of stack.cluster.machines) setPower(stack.cluster, machine, false);
  assert.equal((await stack.report()).done, false, "nothing is known while no host answers");
});

describe("the API's audit logs", () => {
  const log = "/var/lib/origin/audit/audit.log";
  const warning = new RegExp(`Before the disk of ${m3} is wiped, copy ${log} from it`);

  async function audited(names: readonly string[], more: Partial<StackConfig> = {}): Promise<Stack> {
    const stack = await newStack(more);
    for (const machine of names.map((name) => stack.cluster.machine(name))) {
      stack.cluster.edit(machine, masterPaths.masterConfig, (text) => `${text}auditConfig:\n  auditFilePath: ${log}\n`);
      machine.files[log] = { text: "{}", modified: stack.cluster.tick(10) };
      stack.cluster.restart(machine, "apiserver.yaml");
    }
    return stack;
  }

  it("[slow] must be moved before the disk is wiped, even if the configuration that named them is destroyed", async () => {
    const stack = await audited([m3], bothOptions);
    const { summary } = await stack.deleteLine(m3).mustUp();
    assert.match(followUpLines(summary).join(), /^ +follow-up +copy the audit logs from the retired host,(?!.*wipe)/);
    const report = await stack.report();
    assert.deepEqual([report.done, kindsIn(report)], [false, ["move-data"]]);
    assert.match(report.actions[0]?.details[0] ?? "", new RegExp(`in no backup: ${log}`));
    const unknown = await stack.report([], () => ({ auditLogs: () => Promise.resolve({ unreachable: "it hangs" }) }));
    assert.deepEqual(kindsIn(unknown), ["check-again"]);
    Reflect.deleteProperty(stack.cluster.machine(m3).files, log);
    const { actions } = await stack.report();
    assert.deepEqual(
      actions.map(({ kind, details }) => [kind, warning.test(details.join())]),
      [["wipe-disk", false]],
    );
  });

  it("[slow] of a dead master are assumed to be where the other masters have theirs", async () => {
    const stack = await audited([m0], { acknowledge: [`host-gone:${m3}`] });
    setPower(stack.cluster, stack.cluster.machine(m3), false);
    await stack.deleteLine(m3).mustUp();
    assert.match((await stack.report()).actions.find(({ kind }) => kind === "wipe-disk")?.details[0] ?? "", warning);
  });
});

it("[slow] the report names the folders to wipe, which may be on several disks", async () => {
  const stack = await newStack(bothOptions);
  stack.cluster.edit(stack.cluster.machine(m3), masterPaths.etcdConf, (text) => `${text}ETCD_WAL_DIR=/fast/wal\n`);
  await stack.deleteLine(m3).mustUp();
  const report = await stack.report([], () => ({
    credentials: (_host, table) => {
      const found = table
        .filter(({ neededForUndo }) => neededForUndo)
        .flatMap((of) => (of.folders ?? []).map((path) => ({ path, of, handling: "wipe" as const })));
      return Promise.resolve({ found, whole: true, openssl: true });
    },
  }));
  assert.match(JSON.stringify(report.actions), /wipe each one that holds any of these: [^"]*\/fast\/wal/);
});

it("a stack without a retired host has no follow-up actions", async () => {
  const stack = await newStack();
  assert.equal(reportText(await stack.report()), "This stack has no retired hosts.\n");
  await assert.rejects(
    stack.report([m0]),
    /master-0.example.com is not a retired host of this stack. The stack has no retired hosts/,
  );
});

it("[slow] an action disappears once it is done", async () => {
  const stack = await afterRetirement();
  const report = await stack.report(["master-3"]);
  assert.deepEqual([report.done, kindsIn(report)], [false, ["remove-references", "destroy-credentials", "wipe-disk"]]);
  assert.equal(report.actions[0]?.on.length, 9);
  assert.deepEqual(report.actions[1]?.commands, [`shred -u -- ${masterPaths.masterConfig}`]);
  Reflect.deleteProperty(stack.cluster.machine(m3).files, masterPaths.masterConfig);
  assert.deepEqual(kindsIn(await stack.report()), ["remove-references", "wipe-disk"]);
  await stack.configure({ etcHosts: "clean" }).mustUp();
  assert.equal((await stack.report()).done, true);
});

it("[slow] three nodes share the same actions, which take three lines of the summary", async () => {
  const stack = await newStack();
  for (const name of nodes) stack.deleteLine(name);
  const { summary, notes } = await stack.mustUp();
  assert.ok(followUpLines(summary).length <= 3);
  assert.match(summary, /edit \/etc\/hosts on 6 hosts\n +for details, run `npm run report`/);
  assert.equal(notes.filter((note) => /does not remove the reference to .* in \/etc\/hosts/.test(note)).length, 1);
  const { actions } = await stack.report();
  assert.deepEqual(
    actions.map(({ kind, retired, on }) => [kind, retired, on.length]),
    [
      ["remove-references", nodes, 7],
      ["wipe-disk", nodes, 3],
    ],
  );
});

it("[slow] the command for /etc/hosts deletes the entries and keeps a copy that a return can use", async (t) => {
  const stack = await afterRetirement();
  const [command = ""] = (await stack.report()).actions[0]?.commands ?? [];
  const folder = mkdtempSync(join(tmpdir(), "report-"));
  t.after(() => rmSync(folder, { recursive: true }));
  const before = `${textOf(stack.cluster.machine(m0), hostsFilePath)}192.168.55.21 ${m3} master-3 api\n`;
  writeFileSync(join(folder, "hosts"), before);
  execFileSync("sh", ["-c", command.replace(/ \/etc\/hosts$/, " hosts")], { cwd: folder });
  assert.equal(readFileSync(join(folder, "hosts"), "utf8"), before.replace(`192.168.55.21 ${m3} master-3\n`, ""));
  assert.match(readdirSync(folder).join(), /hosts\.before-\d+/);
});

describe("no further command is run at an address", () => {
  const { address } = site.master(3);

  it("[slow] that belongs to another machine", async () => {
    const stack = await afterRetirement({ etcHosts: "clean" });
    reinstall(stack.cluster, site.master(3));
    const report = await stack.report([], probesForbiddenAt(address));
    assert.deepEqual([report.done, report.hosts[0]?.state, report.actions[0]?.on], [true, "replaced", []]);
  });

  it("[slow] with another host key", async () => {
    const stack = await afterRetirement({ etcHosts: "clean" });
    const machine = () => Promise.resolve({ unreachable: "the host key has changed", isOtherMachine: true } as const);
    const { hosts } = await stack.report([], (probes) => ({ ...probesForbiddenAt(address)?.(probes), machine }));
    assert.equal(hosts[0]?.reason, "the SSH host key at this address has changed");
  });

  it("that a new Node has", async () => {
    const stack = await afterRetirement();
    addNode(stack.cluster, { name: "new.example.com", address });
    const report = await stack.report([], probesForbiddenAt(address));
    assert.deepEqual([report.hosts[0]?.state, kindsIn(report)], ["reused", ["wipe-disk"]]);
  });
});

describe("no destructive command is suggested", () => {
  const assertNoShred = (report: FollowUpReport): void => {
    assert.equal(report.done, false);
    assert.doesNotMatch(JSON.stringify(report), /shred/);
  };

  it("[slow] while the retirement is unfinished", async () => {
    for (const at of ["remove-member", "record-end"] as const) {
      const stack = await newStack();
      await stack.deleteLine(m3).mustUp({ stop: killAt(at) });
      const report = await stack.report();
      assert.deepEqual(kindsIn(report), ["finish-retirement"]);
      assertNoShred(report);
    }
  });

  it("[slow] on a host that has registered its Node again", async () => {
    const stack = await afterRetirement();
    stack.cluster.startService(stack.cluster.machine(m3), nodeUnit);
    stack.cluster.settle();
    const report = await stack.report();
    assert.equal(report.hosts[0]?.state, "rejoined");
    assertNoShred(report);
  });

  it("[slow] while the cluster cannot be queried", async () => {
    const stack = await afterRetirement();
    assertNoShred(await stack.report([], () => ({ cluster: () => Promise.resolve({ unreachable: "refused" }) })));
  });
});

describe("an unreachable host", () => {
  it("[slow] is not done until it is acknowledged as gone", async () => {
    const stack = await afterRetirement({ etcHosts: "clean" });
    setPower(stack.cluster, stack.cluster.machine(m3), false);
    assert.deepEqual(kindsIn(await stack.report()), ["check-again"]);
    const report = await stack.acknowledge(`host-gone:${m3}`).report();
    assert.equal(report.done, true);
    assert.match(reportText(report), /rotate\s+the\s+credentials\s+that\s+were\s+on\s+it/);
  });

  it("[slow] is done if its credentials were destroyed", async () => {
    const stack = await afterRetirement(bothOptions);
    setPower(stack.cluster, stack.cluster.machine(m3), false);
    assert.equal((await stack.report()).done, true);
  });

  it("[slow] leaves the search incomplete if it is declared", async () => {
    const stack = await afterRetirement(bothOptions);
    stack.cluster.machine(site.node(0).name).ssh = false;
    assert.deepEqual(kindsIn(await stack.report()), ["check-again", "wipe-disk"]);
  });
});

it("[slow] a pending restart is listed first, and the /etc/hosts entries wait for it", async () => {
  const report = await (await afterRetirement({ ...bothOptions, restart: "later" })).report();
  assert.deepEqual(kindsIn(report), ["restart-apis", "remove-references", "wipe-disk"]);
  assert.match(report.actions[1]?.title ?? "", /^Keep .* in \/etc\/hosts for now$/);
  assert.match(
    report.actions[1]?.details[0] ?? "",
    /^The entries for master-3\S* must stay, because the API servers may use these names until they restart/,
  );
  assert.deepEqual(report.actions[1]?.commands, []);
});

it("[slow] a volume on the host has to be moved first", async () => {
  const stack = await afterRetirement(bothOptions);
  stack.cluster.volumes.push(nfsVolume("registry", m3));
  assert.deepEqual(kindsIn(await stack.report()), ["move-data", "wipe-disk"]);
});

it("[slow] a master that only left etcd is not wiped, and a master that is back is not listed", async () => {
  const stack = await afterRetirement(bothOptions);
  await stack.putLine(m3).mustUp();
  assert.deepEqual((await stack.report()).hosts, []);
  await stack.putLine(m3, { etcd: false }).mustUp();
  const report = await stack.report();
  assert.deepEqual([report.hosts[0]?.retiredAs, report.actions], ["staying master", []]);
});

it("[slow] a retired master that is now a node is not done while it has the master's credentials", async () => {
  const stack = await afterRetirement();
  const machine = stack.cluster.machine(m3);
  stack.putLine(m3, {}, "nodes");
  for (const hasRun of [false, true]) {
    if (hasRun) await stack.mustUp();
    const report = await stack.report();
    assert.deepEqual(
      [report.done, report.hosts[0]?.state, kindsIn(report)],
      [false, "checked", ["review-credentials"]],
    );
    assert.match(report.actions[0]?.details[0] ?? "", /^\/etc\/origin\/master\/master-config\.yaml on master-3/);
    assert.doesNotMatch(JSON.stringify(report), /shred/);
  }
  Reflect.deleteProperty(machine.files, masterPaths.masterConfig);
  assert.equal((await stack.report()).done, true);
  machine.ssh = false;
  assert.deepEqual(kindsIn(await stack.report()), ["check-again"]);
});

it("[slow] a retired node that the stack has forgotten is not done until it is acknowledged as gone", async () => {
  const stack = await newStack();
  const { name } = site.node(0);
  stack.cluster.write(stack.cluster.machine(name), masterPaths.nodeKubeconfig, "");
  await stack.deleteLine(name).mustUp();
  await stack.configure({ retireNodes: false }).mustUp();
  assert.match(
    reportText(await stack.report()),
    /Not checked: node-0\.example\.com\. The Pulumi state no longer tracks this\s+retired host/,
  );
  assert.equal((await stack.report()).done, false);
  assert.equal((await stack.acknowledge(`host-gone:${name}`).report()).done, true);
});

it("[slow] reads the states of earlier releases", async () => {
  for (const asReleased of [asFirstRelease, asFormat2]) {
    const stack = await afterRetirement();
    stack.state = asReleased(stack.state);
    assert.deepEqual(kindsIn(await stack.report()), ["remove-references", "destroy-credentials", "wipe-disk"]);
  }
});

it("[slow] text that comes from a host is escaped in the output", async () => {
  const stack = await afterRetirement();
  const report = await stack.report([], () => ({ machine: () => Promise.resolve({ unreachable: "<b>\u001b[2J" }) }));
  assert.match(reportText(report), /<b>\\x1b\[2J/);
  assert.match(reportHtml(report), /&lt;b&gt;\\x1b\[2J/);
});

it("[slow] is not done while the volumes cannot be listed, because the host may serve one", async () => {
  const storage = () => Promise.resolve({ unknown: "Forbidden" });
  const report = await (await afterRetirement(bothOptions)).report([], () => ({ storage }));
  assert.deepEqual([report.done, kindsIn(report)], [false, ["check-again", "wipe-disk"]]);
});
