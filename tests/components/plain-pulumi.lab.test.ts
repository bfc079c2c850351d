/** Uses only Pulumi's Automation API, which runs plain `pulumi`, on simulated hosts. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { hostname, tmpdir, userInfo } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { LocalWorkspace, type Stack } from "@pulumi/pulumi/automation/index.js";
import { writeDemoFiles } from "../../commands/demo/files.ts";
import { ledgerInState } from "../../commands/stack-state.ts";
import { fieldByHost } from "../../providers/engine/ledger/ledger.ts";
import { mapValues, valueAt } from "../../providers/formats/collections.ts";
import { messageOf } from "../../providers/formats/text/explained-error.ts";
import { programRoot } from "../../providers/formats/text/own-command.ts";
import { simulatedProjectName, simulatedStack, simulationNotice } from "../../providers/remote/machine/simulation.ts";
import { preflight } from "../../providers/resources/preflight/resource.ts";
import { newMachineRisk } from "../../simulator/config.ts";
import { installCluster, reinstall, site } from "../../simulator/model/install.ts";
import { SimulatedProject } from "../../simulator/pulumi-project.ts";
import { pulumiProgram } from "../../tools/engine.ts";
import { type CheckpointResource, assumeIdentities } from "../simulation/stored-state.ts";
import { filesOfSite, masterName, oneLineOf } from "../simulation/support.ts";
import { fullyRecorded, readRecordings } from "../states/recording.ts";
import { assertRetirementDiffs, resourceDiffs } from "../support/pulumi-diff.ts";
import { onlyWithAll } from "../support/samples.ts";
import { declareMastersBut, useHeldProviders } from "../support/simulated-project.ts";

const leaving = "master-3.example.com";

async function newProject(context: TestContext): Promise<{ project: SimulatedProject; stack: Stack }> {
  const project = new SimulatedProject(mkdtempSync(join(tmpdir(), "simulated-")));
  context.after(() => rmSync(project.folder, { recursive: true }));
  writeDemoFiles(project.folder);
  project.reset(installCluster());
  Object.assign(process.env, (await pulumiProgram()).env, { PULUMI_CONFIG_PASSPHRASE: "test" });
  return { project, stack: await LocalWorkspace.createStack({ stackName: simulatedStack, workDir: project.folder }) };
}

function assertAtMost(limit: number, output: string): void {
  const { length } = output.trimEnd().split("\n");
  assert.ok(length > 50 && length <= limit, `${length} lines:\n${output}`);
}

test("plain Pulumi shows, applies and records a retirement", async (story) => {
  const { project, stack } = await newProject(story);
  const plan = join(project.folder, "plan.json");
  const options = { diff: true, color: "never" } as const;
  const savePlan = async (): Promise<string> => (await stack.preview({ ...options, plan })).stdout;
  const countMembers = (): number => project.loadCluster().members.length;
  assert.ok((await stack.up()).stdout.includes(simulationNotice));

  await story.test("each diff has its resource's part, and idle resources are unchanged", async () => {
    declareMastersBut(project, 3);
    const { stdout, stderr } = await stack.preview(options);
    assertRetirementDiffs(stdout, "master-3");
    assert.match(stdout + stderr, /etcdctl member remove/);
    assertAtMost(250, stdout + stderr);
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
    assertAtMost(150, stdout.slice(stdout.lastIndexOf("--outputs:--")));
    assert.equal(outputs["report"], undefined);
    assert.deepEqual(Object.keys((outputs["retired"]?.value as Record<string, object>)[leaving] ?? {}), ["at"]);
    const { by, change, toDo } = outputs["summary"]?.value as Record<string, unknown>;
    assert.deepEqual([change, by], [`${leaving} is retired`, `${userInfo().username} on ${hostname()}`]);
    assert.match(String(toDo), /^destroy 1 credential/);
    const [latest] = await stack.history(1);
    assert.deepEqual([latest?.message, latest?.result], ["retire it", "succeeded"]);
    assert.doesNotMatch(JSON.stringify(latest?.config), /master-3/);
    assert.deepEqual((await stack.refresh()).summary.resourceChanges, { same: 20 });
  });

  await story.test("`report --json` has the stored report and steps, also without the key's passphrase", () => {
    const config = readFileSync(project.configFile, "utf8");
    const report = (): Record<string, unknown> => {
      const args = [join(programRoot, "commands/cli.ts"), "report", "master-3", "--json", "--cwd", project.folder];
      const { status, stdout, stderr } = spawnSync(process.execPath, args, { encoding: "utf8" });
      assert.equal(status, 1, stderr);
      return JSON.parse(stdout) as Record<string, unknown>;
    };
    const { stored, actions } = report();
    assert.ok(Array.isArray(actions));
    assert.match(JSON.stringify(valueAt(stored, ["report", leaving, "credentials"])), /master-config\.yaml/);
    const steps = valueAt(stored, ["retired", leaving, "steps"]) as { step: string }[];
    assert.match(
      steps.map(({ step }) => step).join(),
      /^MasterBackup: .*Pool: .*remove etcd member.*RetirementReport: /,
    );

    const secret = "$&  openshift-masters:ssh: { sshPassphrase: { secure: v1:AAAA } }\n";
    writeFileSync(project.configFile, config.replace("config:\n", secret));
    const locked = report();
    writeFileSync(project.configFile, config);
    assert.deepEqual([locked["stored"], locked["done"], locked["actions"]], [stored, false, undefined]);
    assert.match(String(locked["error"]), /cannot decrypt the passphrase/);
  });

  await story.test("destroy says that no host changes, and what is forgotten", async () => {
    const { stdout } = await stack.previewDestroy({ color: "never" });
    assert.match(oneLineOf(stdout), /changes no host.* master-3\.example\.com can no longer be restored/);
  });

  await story.test("a restore shows the member, the servers and the host where they belong", async () => {
    declareMastersBut(project);
    const diffs = resourceDiffs(await savePlan());
    assert.match(diffs["etcd"] ?? "", /^ +\+ member master-3\S+ \(.*\) *: \{\}$/);
    assert.match(diffs["lb-1.example.com"] ?? "", /^ +\+ server master-3.*$/);
    assert.match(diffs["return"] ?? "", /^ +\+ steps: .*$/);
    assert.match(diffs["inventory"] ?? "", /^ +\+ host master-3.*$/);
    await stack.up({ plan });
    assert.equal(countMembers(), 4);
  });

  await story.test("a move shows both masters and nothing of the restore, and needs a plan of its own", async () => {
    const cluster = project.loadCluster();
    const machine = reinstall(cluster, site.master(4));
    project.saveCluster(cluster);
    const config = readFileSync(project.configFile, "utf8")
      .replace(/master-3.*/, `${machine.name}: { address: ${machine.address} }`)
      .replace("config:\n", `$&  openshift-masters:acknowledge: ["${newMachineRisk(machine)}"]\n`);
    writeFileSync(project.configFile, config);
    const diffs = resourceDiffs(await savePlan());
    for (const name of ["etcd", "lb-0.example.com", "inventory"])
      assert.match(diffs[name] ?? "", /^ +- \w+ master-3.*\n +\+ \w+ master-4.*$/, name);
    assert.match(diffs["return"] ?? "state only", /^[ +]*state only.*$/);
    await stack.up({ plan });
    const members = project.loadCluster().members.map(({ name }) => name);
    assert.deepEqual(members.sort(), [0, 1, 2, 4].map(masterName));
    await assert.rejects(stack.up({ plan }), /not the plan that was saved|violates plan/);
  });
});

/** The checkpoint of a stack with four masters, in each format. */
const earlierStates: Readonly<Record<string, () => string>> = Object.fromEntries([
  ...["3785390", "ede7d90"].map((commit) => {
    const file = join(import.meta.dirname, `../fixtures/states/released-${commit}.json`);
    return [commit, () => readFileSync(file, "utf8")] as const;
  }),
  ...["b761816e", ...fullyRecorded].map(
    (commit) => [commit, () => readRecordings(commit)["member-in finished"]?.state ?? ""] as const,
  ),
]);

for (const [commit, readState] of Object.entries(earlierStates))
  test(
    `the first \`up\` with a state of ${commit} changes no host, and the next one changes nothing`,
    commit === "3785390" ? {} : onlyWithAll,
    async (context) => {
      const { project, stack } = await newProject(context);
      useHeldProviders(project);
      const text = readState()
        .replaceAll(
          /urn:pulumi:[\w-]+::openshift-masters::/g,
          `urn:pulumi:${simulatedStack}::${simulatedProjectName}::`,
        )
        .replaceAll(/(?<=Stack::)openshift-masters-[\w-]+/g, `${simulatedProjectName}-${simulatedStack}`)
        .replaceAll("/home/admin/openshift-masters", project.folder);
      const { resources } = (JSON.parse(text) as { checkpoint: { latest: { resources: CheckpointResource[] } } })
        .checkpoint.latest;
      const cluster = project.loadCluster();
      const ledger = ledgerInState({ deployment: { resources } }, preflight) ?? assert.fail("no ledger");
      const identities = mapValues(fieldByHost(ledger, "identity"), ({ machine, member, node }) => ({
        ...{ machine: machine?.machineId ?? "", member },
        ...(node && { node: Number(node) }),
      }));
      assumeIdentities(cluster, identities);
      project.saveCluster(cluster);
      const { deployment } = (await stack.exportStack()) as { deployment: object };
      await stack.importStack({ version: 3, deployment: { ...deployment, resources } });

      await stack.up();
      const record = readFileSync(join(project.folder, "backups/transcript.jsonl"), "utf8");
      const kinds = new Set(record.match(/(?<="does":"simulated )[^"]+/g));
      assert.deepEqual(
        [...kinds].filter((kind) => !["backup", "snapshot", "prune", "record-end"].includes(kind)),
        [],
      );
      assert.deepEqual(filesOfSite(project.loadCluster()), filesOfSite(cluster));
      const { summary, outputs } = await stack.up({ expectNoChanges: true });
      assert.deepEqual([summary.resourceChanges, outputs["report"]], [{ same: 20 }, undefined]);
    },
  );
