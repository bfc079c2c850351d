/** Uses only Pulumi's Automation API, which runs plain `pulumi`, on simulated hosts. */
import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { hostname, tmpdir, userInfo } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { LocalWorkspace } from "@pulumi/pulumi/automation/index.js";
import { writeDemoFiles } from "../../commands/demo/files.ts";
import { messageOf } from "../../providers/formats/text/explained-error.ts";
import { simulatedStack, simulationNotice } from "../../providers/remote/machine/simulation.ts";
import { installCluster } from "../../simulator/model/install.ts";
import { SimulatedProject } from "../../simulator/pulumi-project.ts";
import { pulumiProgram } from "../../tools/engine.ts";
import { oneLineOf } from "../simulation/support.ts";
import { assertRetirementDiffs, resourceDiffs } from "../support/pulumi-diff.ts";
import { declareMastersBut } from "../support/simulated-project.ts";

const leaving = "master-3.example.com";

test("plain Pulumi shows, applies and records a retirement", async (story) => {
  const project = new SimulatedProject(mkdtempSync(join(tmpdir(), "simulated-")));
  story.after(() => rmSync(project.folder, { recursive: true }));
  writeDemoFiles(project.folder);
  project.reset(installCluster());
  Object.assign(process.env, (await pulumiProgram()).env, { PULUMI_CONFIG_PASSPHRASE: "test" });
  const stack = await LocalWorkspace.createStack({ stackName: simulatedStack, workDir: project.folder });
  const plan = join(project.folder, "plan.json");
  const options = { diff: true, color: "never" } as const;
  const savePlan = async (): Promise<string> => (await stack.preview({ ...options, plan })).stdout;
  const countMembers = (): number => project.loadCluster().members.length;
  assert.ok((await stack.up()).stdout.includes(simulationNotice));

  await story.test("each diff has its resource's part, and idle resources are unchanged", async () => {
    declareMastersBut(project, 3);
    assertRetirementDiffs((await stack.preview(options)).stdout, "master-3");
    assertRetirementDiffs(await savePlan(), "master-3");
  });

  await story.test("a saved plan is refused before any step if the last file that it edits has changed", async () => {
    const before = readFileSync(join(project.folder, "cluster.bin"));
    const edited = project.loadCluster();
    edited.inventory.text += "# a colleague was here\n";
    project.saveCluster(edited);
    const error = await stack.up({ plan }).then(() => "", messageOf);
    assert.match(oneLineOf(error), /Nothing was changed\. Error: The current plan is not the plan that was saved\./);
    assert.equal(countMembers(), 4);
    writeFileSync(join(project.folder, "cluster.bin"), before);
  });

  await story.test("the saved plan retires the master, and the output ends with the summary", async () => {
    // Without --diff, Pulumi omits the outputs whenever a resource's refresh begins before the stack's.
    const { stdout, outputs } = await stack.up({ ...options, plan, message: "retire it" });
    assert.equal(countMembers(), 3);
    assert.match(stdout, /^ +[+~]? *summary *: \{\n(?: {4,}.*\n)+\n?Resources:/m);
    const { by, change, toDo } = outputs["summary"]?.value as Record<string, unknown>;
    assert.deepEqual([change, by], [`${leaving} is retired`, `${userInfo().username} on ${hostname()}`]);
    assert.match(String(toDo), /^destroy 1 credential/);
    const [latest] = await stack.history(1);
    assert.deepEqual([latest?.message, latest?.result], ["retire it", "succeeded"]);
    assert.doesNotMatch(JSON.stringify(latest?.config), /master-3/);
    assert.deepEqual((await stack.refresh()).summary.resourceChanges, { same: 20 });
  });

  await story.test("destroy says that no host changes, and what is forgotten", async () => {
    const { stdout } = await stack.previewDestroy({ color: "never" });
    assert.match(oneLineOf(stdout), /changes no host.* master-3\.example\.com can no longer be restored/);
  });

  await story.test("a restore shows the member, the servers and the host where they belong", async () => {
    declareMastersBut(project);
    const diffs = resourceDiffs(await savePlan());
    assert.match(diffs["etcd"] ?? "", /add the etcd member master-3/);
    assert.match(diffs["lb-1.example.com"] ?? "", /^ +\+ on lb-1: restore the missing server lines of master-3.*$/);
    assert.match(diffs["return"] ?? "", /1\. prepare host.*\n.*2\. etcd/);
    assert.match(diffs["inventory"] ?? "", /restore the lines of the configured master master-3/);
    await stack.up({ plan });
    assert.equal(countMembers(), 4);
  });

  await story.test("the next retirement shows nothing of the restore, and needs a plan of its own", async () => {
    declareMastersBut(project, 3);
    assertRetirementDiffs(await savePlan(), "master-3", ["return"]);
    await stack.up({ plan });
    assert.equal(countMembers(), 3);
    await assert.rejects(stack.up({ plan }), /not the plan that was saved|violates plan/);
  });
});
