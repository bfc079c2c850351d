/** The story of `examples/machines`: no way of running Pulumi deletes a machine before its master is retired. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { resourceChain } from "../../providers/resources/chain.ts";
import { releaseVariable } from "../../providers/resources/machine-guard/refusals.ts";
import { onlyWithAll } from "../support/samples.ts";
import { ExampleProject, machineScript } from "./project.ts";
import { simulatedSite } from "./simulated-site.ts";

const leaving = "master-3.example.com";
const machineUrn = `urn:pulumi:prod::machines::pulumi-nodejs:dynamic:Resource::${leaving}`;
const guardUrn = `urn:pulumi:prod::machines::pulumi-nodejs:dynamic/openshift:MachineGuard::${leaving}`;
/** Pulumi cannot refresh only these targets, because it does not load their provider. */
const withDependents = `--skip-preview --refresh=false --target ${machineUrn} --target-dependents`;
const replaced =
  /The machine of master-3\S+ would be replaced.* OPENSHIFT_MASTERS_RELEASE=master-3\S+ Error code: machine-g/;

const fault = (kind: string) => ({ OPENSHIFT_MASTERS_FAULT: `EtcdMembership:remove-member:before:${kind}` });

test("machines with their control plane, on simulated hosts", async (story) => {
  const site = simulatedSite();
  const project = await ExampleProject.create("machines", site, machineScript(site));
  const program = project.read("index.ts");
  const deleteLines = (pattern: string): void =>
    project.write("index.ts", program.replaceAll(new RegExp(`^ +"master-${pattern}\\..*\n`, "gm"), ""));
  project.write("calls.log", "");
  const calls = (verb: string): string[] => project.read("calls.log").match(new RegExp(`(?<=^${verb} ).*`, "gm")) ?? [];
  const survives = (what: string, work: () => Promise<void>): Promise<void> =>
    story.test(`the machine survives ${what}`, onlyWithAll, async () => {
      await work().finally(() => project.write("index.ts", program));
      assert.deepEqual(calls("delete"), []);
      assert.ok(await site.isRunning(leaving));
    });

  await story.test("a preview without addresses plans nothing, and cannot be approved", async () => {
    assert.match(await project.fails("up --approved 7f3a-91c2-0b5d"), /The preview made no plan.* not-approved/);
    assert.deepEqual(calls("create"), []);
    const output = await project.succeeds("up");
    assert.match(
      output,
      /Nothing was planned or checked .*`masters\.master-0\.example\.com\.address`.* 4 masters adopted/,
    );
  });
  const adopted = await project.resources();
  const importAdopted = () => project.succeeds("stack import --force --file state.json");

  await survives("a refused retirement", async () => {
    deleteLines("[23]");
    assert.match(await project.fails("up --skip-preview --continue-on-error"), /below-three-masters/);
  });

  await survives("--target and --exclude", async () => {
    await importAdopted();
    deleteLines("3");
    assert.match(await project.fails(`up --skip-preview --target ${machineUrn}`), replaced);
    await project.succeeds(`up --skip-preview --exclude ${guardUrn} --exclude **:Preflight::* --exclude-dependents`);
    assert.match(await project.fails(`destroy ${withDependents}`), replaced);
  });

  await survives("a replacement that creates the new machine first", async () => {
    await importAdopted();
    assert.match(await project.fails(`up --replace ${machineUrn}`), replaced);
    await project.succeeds(`preview --replace ${machineUrn}`, { [releaseVariable]: leaving });
    assert.equal(calls("create").length, 4);
    assert.match(await project.fails(`up --skip-preview --target-replace ${machineUrn}`), replaced);
    assert.match(await project.fails("up --skip-preview --continue-on-error"), replaced);
  });

  await survives("a replacement that deletes the old machine first", async () => {
    await importAdopted();
    project.write(
      "index.ts",
      program.replace("{ command, host })", "{ command, host }, { deleteBeforeReplace: true })"),
    );
    const output = await project.fails(`up --skip-preview --continue-on-error --replace ${machineUrn}`);
    assert.match(output, replaced);
  });

  await survives("destroy, and so does the state", async () => {
    await importAdopted();
    assert.match(await project.fails("destroy --skip-preview --continue-on-error"), /is still part of the cluster/);
    assert.equal((await project.resources()).length, adopted.length);
  });

  await survives("a failed retirement, and two failing runs with --continue-on-error", async () => {
    deleteLines("3");
    assert.match(await project.fails("up --skip-preview", fault("fail")), /failed on purpose/);
    for (let run = 0; run < 2; run += 1)
      assert.match(await project.fails("up --skip-preview --continue-on-error", fault("fail")), /failed on purpose/);
  });

  await survives("a killed retirement, and partial runs after it", async () => {
    deleteLines("3");
    await project.fails("up --skip-preview", fault("kill-engine"));
    await project.succeeds("cancel");
    assert.match(await project.fails(`up ${withDependents}`), replaced);
    const excluded = resourceChain.slice(1).map(({ type }) => `--exclude **:${type}::*`);
    assert.match(await project.fails(`up --skip-preview ${excluded.join(" ")}`), /Its retirement is not finished/);
    project.write("index.ts", program);
    await project.succeeds("up --skip-preview");
    assert.equal(await site.countMembers(), 4);
  });

  await story.test("one approved `up` retires the master, and then deletes its machine", async () => {
    deleteLines("3");
    const [, plan = ""] = /plan ([\da-f-]{14})/.exec(await project.succeeds("preview")) ?? [];
    assert.match(await project.succeeds(`up --approved ${plan}`), /master-3\S+ is retired/);
    assert.deepEqual(
      [calls("delete"), await site.isRunning(leaving), await site.countMembers()],
      [[leaving], false, 3],
    );
    assert.match(await project.succeeds("up --expect-no-changes"), /Nothing to do/);
  });

  await story.test("the variable lets `destroy` delete every machine", onlyWithAll, async () => {
    await project.succeeds("destroy --skip-preview", { [releaseVariable]: "all" });
    assert.deepEqual(calls("delete").toSorted(), Object.keys(site.masters));
    assert.deepEqual(await project.resources(), []);
  });
});
