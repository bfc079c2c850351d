/** Runs `up` in a real terminal of 80 columns and 24 lines, with the real engine and simulated hosts. */
import assert from "node:assert/strict";
import { existsSync, readFileSync, readdirSync, rmSync, writeFileSync, cpSync, renameSync } from "node:fs";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { writeDemoFiles } from "../../commands/demo/files.ts";
import { projectText } from "../../commands/init/files.ts";
import { filterKeys } from "../../providers/formats/collections.ts";
import { programRoot } from "../../providers/formats/text/own-command.ts";
import { simulatedStack } from "../../providers/remote/machine/simulation.ts";
import { installCluster } from "../../simulator/model/install.ts";
import { SimulatedProject } from "../../simulator/pulumi-project.ts";
import { putFilesIn } from "../remote/home.ts";
import { waitUntil } from "../remote/until.ts";
import { declareMastersBut, useHeldProviders } from "../support/simulated-project.ts";
import { Terminal } from "../support/tmux.ts";
import { stackText } from "./cli.ts";

const project = new SimulatedProject(join(programRoot, ".demo-terminal"));
const cli = `'${process.execPath}' --no-warnings commands/cli.ts -C .demo-terminal`;
const hasEnded = /^exit status \d+$/m;
let terminal: Terminal;
let env: NodeJS.ProcessEnv;

const holdStep = (kind: string): void => writeFileSync(join(project.folder, "hold"), kind);

async function run(words: string, prefix = ""): Promise<string> {
  await terminal.start(`${prefix} ${cli} ${words}`);
  await terminal.waitFor(hasEnded);
  return terminal.screen("-J", "-S-").replaceAll(/\s+/g, " ");
}

before(async () => {
  rmSync(project.folder, { recursive: true, force: true });
  writeDemoFiles(project.folder);
  project.reset(installCluster());
  useHeldProviders(project);
  const inherited = filterKeys(process.env, (name) => !/^(?:PULUMI_|CI$|NO_COLOR$|COLUMNS$|TMUX)/.test(name));
  env = { ...inherited, PULUMI_HOME: join(project.folder, "home"), PULUMI_CONFIG_PASSPHRASE: "canary" };
  terminal = new Terminal(80, 24, programRoot, env);
  assert.match(await run(`stack init ${simulatedStack}`), /exit status 0/);
  // Without a preview, the two backups are listed in the order in which they happen to start.
  assert.match(await run("up -yf"), /1 done back up .* 2 done back up .* 4 masters adopted.* exit status 0/);
});

after(() => {
  terminal.close();
  rmSync(project.folder, { recursive: true });
});

test("a real stack's passphrase is asked for without an echo", async () => {
  const real = join(project.folder, "real");
  writeDemoFiles(real);
  putFilesIn(real, { "Pulumi.yaml": projectText("file://."), "Pulumi.prod.yaml": stackText() });
  const inReal = `${cli}/real`;
  await terminal.start(`${inReal} stack init prod && env -u PULUMI_CONFIG_PASSPHRASE ${inReal} up`);
  await terminal.waitFor(/Enter the passphrase/);
  terminal.press("canary", "Enter");
  await terminal.waitFor(hasEnded);
  assert.match(terminal.screen("-S-"), /Could not read the SSH key/);
  assert.doesNotMatch(terminal.screen("-S-"), /canary|simulated/);
});

test("a retirement fits on a few screens", async () => {
  const [folder, saved] = [project.folder, `${project.folder}-saved`];
  cpSync(folder, saved, { recursive: true });
  declareMastersBut(project, 3);
  const printedLines = async (): Promise<string[]> => {
    await terminal.waitFor(hasEnded);
    return /^Retire master-3[^]*?(?=\s*^exit status 0)/m.exec(terminal.screen("-S-"))?.[0].split("\n") ?? assert.fail();
  };
  await terminal.start(`${cli} preview`);
  // The notice about the simulated hosts comes first.
  assert.ok((await printedLines()).length + 1 <= 35, terminal.screen("-S-"));
  assert.doesNotMatch(terminal.screen("-S-"), /pulumi:Stack|Diagnostics/);
  await terminal.start(`${cli} up --yes`);
  // Without --yes, the question adds one line.
  assert.ok((await printedLines()).length + 2 <= 50, terminal.screen("-S-"));
  rmSync(folder, { recursive: true });
  renameSync(saved, folder);
});

test("a plan that changes during the question is not applied", async () => {
  declareMastersBut(project, 2);
  await terminal.start(`${cli} up`);
  await terminal.waitFor(/apply this plan\? \(yes\/no\)/);
  declareMastersBut(project, 3);
  terminal.press("yes", "Enter");
  assert.match(await terminal.waitFor(hasEnded), /Error code: not-approved[^]*exit status [1-9]/);
  assert.equal(project.loadCluster().members.length, 4);
});

const projectFileText = (name: string): string =>
  existsSync(join(project.folder, name)) ? readFileSync(join(project.folder, name), "utf8") : "";
const lastRecordLine = (): string => projectFileText("backups/transcript.jsonl").trimEnd().split("\n").at(-1) ?? "";
const hasRunEnded = (): boolean => lastRecordLine().includes('"kind":"run","state":"end"');
const isLocked = (): boolean =>
  readdirSync(join(project.folder, "state/.pulumi/locks"), { recursive: true }).join().includes(".json");

async function startHeld(where: Terminal, output: string): Promise<void> {
  const known = projectFileText("backups/transcript.jsonl").length;
  holdStep("snapshot");
  await where.start(`${cli} up -yf ${output}`);
  await waitUntil(() => projectFileText("backups/transcript.jsonl").includes("simulated snapshot", known));
}

async function assertStopsAfterStep(): Promise<void> {
  holdStep("");
  await waitUntil(hasRunEnded);
  assert.match(lastRecordLine(), /"result":"interrupted"/);
  await waitUntil(() => !isLocked());
}

test("a hang-up lets the running step finish, and leaves no lock", async () => {
  const dropped = new Terminal(80, 24, programRoot, env);
  await startHeld(dropped, ">.demo-terminal/log").finally(() => dropped.close());
  await waitUntil(() => /Interrupted\. Waiting/.test(projectFileText("log")) || hasRunEnded());
  await assertStopsAfterStep();
});

test("so does a Ctrl-C that also ends `tee`", async () => {
  await startHeld(terminal, "2>&1 | tee /dev/null");
  terminal.press("C-c");
  await terminal.waitFor(/Interrupted\. Waiting for the running step to finish\. A second Ctrl-C/);
  await assertStopsAfterStep();
  await terminal.waitFor(/^\S*[$#]\s*$/m);
});

test("the running step and its wait are on the screen, and Ctrl-C says what happens", async () => {
  holdStep("remove-member");
  await terminal.start(`${cli} up`);
  await terminal.waitFor(/apply this plan\? \(yes\/no\)/);
  terminal.press("yes", "Enter");
  const running = await terminal.waitFor(/waiting until the step is released[^]* 13 waiting verify/);
  assert.match(running, /^ {2}6 done {4}stop API .* s\n {2}7 running etcd +remove member .* s\n {12}1\/\d master-0/m);

  terminal.press("C-c");
  await terminal.waitFor(/Interrupted\. Waiting for the running step to finish/);
  holdStep("");
  const stopped = await terminal.waitFor(hasEnded);
  assert.match(stopped, /Run `npm run pulumi -- up --cwd \.demo-terminal` to continue\.\s+exit status [1-9]/);
  assert.match(terminal.screen("-S-"), /^ {2}7 stopped etcd .*\n {2}8 not run restart API/m);
  assert.ok(terminal.screen("-e", "-S-").includes("\x1b[32mdone"));
  assert.equal(terminal.screen("-S-").match(/1 (?:done {3}|not run) back up/g)?.length, 1, terminal.screen("-S-"));
});

test("the next run finishes, without colours if NO_COLOR is set", async () => {
  assert.match(
    await run("doctor", "env -u PULUMI_CONFIG_PASSPHRASE"),
    /A run that changes master-3\S+ was interrupted at the step ".* started it/,
  );
  await terminal.start(`NO_COLOR=1 ${cli} up --yes`);
  assert.match(await terminal.waitFor(hasEnded), /done {4}verify[^]*master-3\S+ is retired[^]*exit status 0/);
  assert.ok(!terminal.screen("-e", "-S-").includes("\x1b["));
});

test("the other commands work on the simulated hosts, or refuse", async () => {
  assert.match(await run("report"), /Destroy the credentials/);
  assert.match(await run("record"), /interrupted .*retire master-3\S+ .* exit status 0/);
  const id = /.*(\d{6}-[0-9a-f]{6})(?:(?!\d{6}-[0-9a-f]{6}).)*interrupted/.exec(await run("record"))?.[1] ?? "";
  assert.match(await run(`record ${id}`), / plan [0-9a-f-]{14}, confirmed at the prompt /);
  const history = await run("stack history | cat");
  assert.match(
    history,
    /retire master-3\S+ \(by \S.* on \S+\) .*retire master-3\S+ \(by .*, confirmed plan [0-9a-f-]{14}\)/,
  );
  assert.match(await run("lock show"), /needs real hosts/);
});
