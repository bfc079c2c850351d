/** Tests what the audit record says about runs of plain `pulumi` and of our commands, in a git checkout. */
import assert from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import { appendFileSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { LocalWorkspace } from "@pulumi/pulumi/automation/index.js";
import { writeDemoFiles } from "../../commands/demo/files.ts";
import { sha256Hex } from "../../providers/formats/text/sha256.ts";
import { programRoot } from "../../providers/formats/text/own-command.ts";
import { simulatedStack } from "../../providers/remote/machine/simulation.ts";
import { programVersion, projectCommit } from "../../providers/remote/record/origin.ts";
import { installCluster } from "../../simulator/model/install.ts";
import { SimulatedProject } from "../../simulator/pulumi-project.ts";
import { pulumiProgram } from "../../tools/engine.ts";
import { declareMastersBut } from "../support/simulated-project.ts";
import { runCli } from "./cli.ts";

const author = "Alice <alice@example.com>";

function temporaryFolder(context: TestContext): string {
  const folder = mkdtempSync(join(tmpdir(), "audited-"));
  context.after(() => rmSync(folder, { recursive: true }));
  return folder;
}

/** Commits one file, and returns the commit. */
function commitFile(folder: string, file: string): string {
  const git = (...args: string[]): string =>
    execFileSync("git", ["-c", "user.name=Alice", "-c", "user.email=alice@example.com", ...args], { cwd: folder })
      .toString()
      .trim();
  git("init", "-q");
  git("add", file);
  git("commit", "-qm", "Change the stack");
  return git("rev-parse", "HEAD");
}

test("the stack file is compared with the commit, also in a subfolder and if it is ignored", async (context) => {
  const root = temporaryFolder(context);
  const folder = join(root, "prod");
  const [file, ignored] = [join(folder, "Pulumi.prod.yaml"), join(folder, "ignored.yaml")];
  mkdirSync(folder);
  for (const path of [file, ignored]) writeFileSync(path, "config: {}\n");
  writeFileSync(join(root, ".gitignore"), "ignored.yaml\n");
  assert.deepEqual(await projectCommit(file, folder), {});
  const commit = commitFile(root, file);
  assert.deepEqual(await projectCommit(file, folder), { commit, author, stackFile: "unchanged" });
  appendFileSync(file, "# edited\n");
  const states = await Promise.all([file, ignored, import.meta.filename].map((path) => projectCommit(path, folder)));
  assert.deepEqual(
    states.map(({ stackFile }) => stackFile),
    ["modified", "not committed", "unknown"],
  );
});

test("an edit of a stack's file is no change to the program, but any other edit is", async (context) => {
  const folder = temporaryFolder(context);
  const files = ["Pulumi.prod.yaml", "Pulumi.yaml"].map((name) => join(folder, name));
  for (const file of files) writeFileSync(file, "config: {}\n");
  const commit = commitFile(folder, ".");
  const versions: string[] = [];
  for (const file of files) {
    appendFileSync(file, "# edited\n");
    versions.push(await programVersion(folder));
  }
  assert.deepEqual(versions, [commit, `${commit}+changes`]);
});

test("the record has the stack, commit, CI job, risks and saved plan of each run", async (context) => {
  const project = new SimulatedProject(temporaryFolder(context));
  const { folder } = project;
  writeDemoFiles(folder);
  project.reset(installCluster());
  const ci = { CI_JOB_URL: "https://ci:LEAKED@git.example/jobs/7", GITLAB_USER_LOGIN: "bob", CI_JOB_TOKEN: "LEAKED" };
  Object.assign(process.env, (await pulumiProgram()).env, { PULUMI_CONFIG_PASSPHRASE: "" }, ci);
  const stack = await LocalWorkspace.createStack({ stackName: simulatedStack, workDir: folder });
  const stackFile = join(folder, `Pulumi.${simulatedStack}.yaml`);
  const commit = commitFile(folder, stackFile);
  const { program, env } = await pulumiProgram();
  const upOfSelectedStack = (...args: string[]): unknown =>
    execFileSync(program, ["up", "--yes", "--skip-preview", ...args], { cwd: folder, env: { ...env, ...process.env } });
  upOfSelectedStack();
  // From here on, the selected stack is not the only one.
  writeFileSync(join(folder, "Pulumi.other.yaml"), "config: {}\n");
  declareMastersBut(project, 3);
  await stack.setConfig("openshift-masters:acknowledge", { value: '["even-members"]' });
  const plan = join(folder, "plan.json");
  await stack.preview({ plan });
  upOfSelectedStack("--plan", plan);
  const cli = (...args: string[]): string => {
    const { stdout, stderr } = runCli([...args, "-C", folder]);
    return stdout || assert.fail(stderr);
  };
  cli("backup");

  type Run = Record<string, unknown> & { run: string; operations: { text: string }[] };
  const runsOf = (...args: string[]): Run[] => (JSON.parse(cli("record", "--json", ...args)) as { runs: Run[] }).runs;
  const runs = runsOf();
  const savedPlan = sha256Hex(readFileSync(plan));
  assert.deepEqual(
    runs.map((run) => [run.operations[0]?.text, run["stackFile"], run["accepted"], run["savedPlan"]]),
    [
      ["adopt 4 masters", "unchanged", [], undefined],
      ["retire master-3.example.com", "modified", ["even-members"], savedPlan],
      ["take backups", "modified", ["even-members"], undefined],
    ],
  );
  const common = { stack: simulatedStack, commit, author, job: "https://git.example/jobs/7", ciUser: "bob" };
  for (const run of runs) assert.deepEqual({ ...run, ...common, result: "done" }, run);
  assert.doesNotMatch(readFileSync(join(folder, "backups/transcript.jsonl"), "utf8"), /LEAKED/);

  const [adoption = "", retirement = ""] = runs.map(({ run }) => run);
  assert.match(cli("record", adoption), /^approved plan +none: no plan was approved/m);
  assert.match(cli("record"), /stack simulated, by \S+ for bob, commit \w{12} \(stack file: modified\)/);
  assert.match(JSON.stringify(runsOf(retirement)[0]?.["steps"]), /remove etcd member[^}]*"result":"done"/);
  for (const page of [cli("record", retirement), cli("record", retirement, "--html")])
    for (const fact of [simulatedStack, commit, "alice@example.com", common.job, "bob", "even-members", savedPlan])
      assert.ok(page.includes(fact), fact);

  for (const command of ["report", "doctor"]) {
    assert.match(cli(command), /^Stack simulated: /);
    assert.match(cli(command, "--html"), /<h1>[^<]*tack simulated/);
    assert.equal((JSON.parse(cli(command, "--json")) as Run)["stack"], simulatedStack);
  }
});

test("the record of a program with only a standalone backup has the stack", async (context) => {
  const project = new SimulatedProject(temporaryFolder(context));
  const { folder } = project;
  writeDemoFiles(folder);
  project.reset(installCluster());
  const classes = JSON.stringify(join(programRoot, "components/resource-classes.ts"));
  const source = `import { EtcdSnapshot } from ${classes};\nexport default () => void new EtcdSnapshot("before", {});\n`;
  writeFileSync(join(folder, "start.mjs"), source);
  writeFileSync(join(folder, "package.json"), '{ "type": "module" }');
  appendFileSync(join(folder, "Pulumi.yaml"), "main: start.mjs\n");
  // Neither an option nor the only stack file shows which stack is selected.
  writeFileSync(join(folder, "Pulumi.other.yaml"), "config: {}\n");
  const { program, env } = await pulumiProgram();
  const options = { cwd: folder, env: { ...process.env, ...env, PULUMI_CONFIG_PASSPHRASE: "" } };
  execFileSync(program, ["stack", "init", simulatedStack], options);
  const up = spawnSync(program, ["up", "--yes", "--skip-preview"], { ...options, encoding: "utf8" });
  assert.equal(up.status, 0, up.stdout + up.stderr);
  const { stdout } = runCli(["record", "--archive", join(folder, "backups")]);
  assert.match(stdout, /^ +take backups .*\n +stack simulated, by /m);
});
