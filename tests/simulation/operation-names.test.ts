/** Tests that the audit record calls each operation as its plan does. */
import assert from "node:assert/strict";
import { it } from "node:test";
import { operationsText, operationsOfRun } from "../../providers/remote/record/operations.ts";
import { parseRecord } from "../../providers/remote/record/read.ts";
import { factsOfRun } from "../../providers/remote/record/show.ts";
import { newMachineRisk } from "../../simulator/config.ts";
import { installCluster, reinstall, site } from "../../simulator/model/install.ts";
import { shortName } from "../../simulator/model/texts.ts";
import { failAt, killAt } from "../harness/interruption.ts";
import { adoptedStack } from "../harness/prepared-stacks.ts";
import { Stack } from "../harness/stack.ts";
import { declareNewMaster, masterName, quickUp } from "./support.ts";

function recordedRun(begin: object, steps: readonly object[]) {
  const entries = [
    { kind: "run", state: "begin", version: "0.17.0", ...begin },
    ...steps.map((step) => ({ kind: "step", state: "begin", host: "m0", title: "", ...step })),
    { kind: "run", state: "end", result: "done" },
  ];
  return parseRecord(entries.map((entry) => JSON.stringify({ at: "", run: "r", ...entry }))).runs[0] ?? assert.fail();
}

function lastRun({ cluster }: Stack): { operation: string; keys: string } {
  const { subject, steps } = Object.values(cluster.journal).at(-1) ?? assert.fail();
  const facts = new Map(factsOfRun(recordedRun(subject, steps), false));
  return { operation: shortName(facts.get("operation") ?? ""), keys: shortName(facts.get("private keys") ?? "") };
}

it("a replacement is not called a restore, even when it is continued, and shows where the keys went", async () => {
  const stack = await adoptedStack({});
  stack.acknowledge(newMachineRisk(reinstall(stack.cluster, site.master(2))));
  const operation = "replace master-2 with a new machine, from its backup";
  await quickUp(stack, killAt("join-member"));
  assert.deepEqual(lastRun(stack), { operation, keys: "sent to a new machine: master-2" });
  await quickUp(stack);
  assert.deepEqual(lastRun(stack), { operation, keys: "" });
});

for (const step of ["backup", "snapshot"] as const)
  it(`the retry of a first up that failed at its ${step} is an adoption`, async () => {
    const stack = new Stack(installCluster());
    await stack.up({ skipPreview: true, stop: failAt(step) });
    await quickUp(stack);
    assert.equal(Object.keys(stack.cluster.journal).length, 2);
    assert.equal(lastRun(stack).operation, "adopt 4 masters");
  });

it("[slow] a later cleanup of /etc/hosts is neither drift nor, although its resource is new, an adoption", async () => {
  const stack = await adoptedStack({ hostsFiles: true });
  await quickUp(stack.deleteLine(masterName(3)));
  await quickUp(stack.configure({ etcHosts: "clean" }));
  assert.equal(lastRun(stack).operation, "remove the remaining references to retired hosts");
});

it("[slow] an adoption, a retirement, a restore and a move have their names", async () => {
  const stack = await adoptedStack({});
  assert.equal(lastRun(stack).operation, "adopt 4 masters");
  await quickUp(stack.deleteLine(masterName(3)));
  assert.equal(lastRun(stack).operation, "retire master-3");
  await quickUp(stack.putLine(masterName(3)));
  assert.deepEqual(lastRun(stack), { operation: "restore master-3", keys: "" });
  await quickUp(declareNewMaster(stack.deleteLine(masterName(3)), 4));
  assert.deepEqual(lastRun(stack), { operation: "move master-3 to master-4", keys: "sent to a new machine: master-4" });
});

const [backup, edit] = [{ resource: "MasterBackup" }, { resource: "MasterConfig" }];
const derived: [text: string, begin: object, steps: object[]][] = [
  ["take backups", {}, [backup, { resource: "EtcdSnapshot" }]],
  ["repair drift", {}, [backup, edit]],
  ["remove the remaining references to retired hosts", {}, [{ resource: "HostsFile" }]],
  ["not recorded", { version: undefined }, [edit]],
  ["no step was started", {}, []],
  ["recover etcd", { only: "recover" }, [backup]],
  ["restore files on m0", { stays: ["m0"] }, [{ resource: "restore" }]],
  ["Put m0 back into service", { preliminary: "Put m0 back into service", returns: ["m0"] }, [edit]],
  ["restore m0", { returns: ["m0"] }, [backup, edit]],
  ["restore or replace m0 (not recorded)", { returns: ["m0"] }, [edit]],
  ["add a, b; retire c", { adds: "a, b", leaves: "c" }, []],
];
for (const [text, begin, steps] of derived)
  it(`a run is called "${text}"`, () => assert.equal(operationsText(operationsOfRun(recordedRun(begin, steps))), text));
