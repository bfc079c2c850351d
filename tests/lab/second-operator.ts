/** Three operators with separate states start the same change at the same time. Exactly one run may proceed. */
import assert from "node:assert/strict";
import { type ChildProcess, execFileSync } from "node:child_process";
import { existsSync, readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { before, test } from "node:test";
import { workFolder } from "../../lab/cluster.ts";
import { stackFiles } from "../../lab/stack.ts";
import { type PulumiRun, TestStack, eventually, runScriptOn } from "./stack.ts";

const fourMasters = ["master-0", "master-1", "master-2", "master-3"];
const operatorNames = ["first", "second", "third"];
const operatorArchive = (name: string) => join(workFolder, `backups-${name}`);
let stacks: TestStack[];

const createStacks = async () => {
  stacks = await Promise.all(
    operatorNames.map(async (name) => {
      const stack = await TestStack.create(name);
      return stack.edit((text) => text.replace(`archive: ${stackFiles.archive}`, `archive: ${operatorArchive(name)}`));
    }),
  );
};

/** A run creates a .gitignore and an empty transcript before it may change anything. Neither counts as work. */
const hasWorked = (name: string): boolean => {
  const folder = operatorArchive(name);
  return (
    existsSync(folder) &&
    readdirSync(folder).some((name) => name !== ".gitignore" && statSync(join(folder, name)).size > 0)
  );
};
/** Lists the backup files on a master. */
const backupFilesOn = async (host: string) =>
  (await runScriptOn(host, "find /backup -type f 2>/dev/null | sort")).output.split("\n").filter((line) => line !== "");
const runLockCommand = (stack: TestStack, verb: string) => {
  const tool = join(workFolder, "..", "commands", "cli.ts");
  const words = ["--disable-warning=ExperimentalWarning", tool, "lock", verb, "--quiet", "--config-file", stack.config];
  return execFileSync(process.execPath, words, { encoding: "utf8" });
};
const isFree = (stack: TestStack) =>
  runLockCommand(stack, "show").trim().split("\n").toSorted().join() ===
  fourMasters.map((host) => `${host}.example.com: free`).join();

/** Pauses the first run that finishes a step until the others have ended, so that it holds the lock for that long. */
async function upInParallel(): Promise<{ ran: PulumiRun[]; shown: string }> {
  let paused: ChildProcess | undefined;
  let [ended, shown] = [0, ""];
  const runs = stacks.map(async (stack) => {
    const run = await stack.watchedUp((output, child) => {
      if (paused === undefined && ended < stacks.length - 1 && /\d done in /.test(output))
        (paused = child).kill("SIGSTOP");
    });
    if ((ended += 1) !== stacks.length - 1) return run;
    try {
      shown = runLockCommand(stack, "show");
    } finally {
      paused?.kill("SIGCONT");
    }
    return run;
  });
  return { ran: await Promise.all(runs), shown };
}

/** Declares the tests. They need a lab of four masters that is not adopted yet, and leave only backup sets behind. */
export function secondOperatorTests(): void {
  before(createStacks);

  test("one of three parallel `up` runs proceeds, and the others report who holds the lock and touch nothing", async () => {
    const { ran, shown } = await upInParallel();
    const winner = ran.findIndex(({ code }) => code === 0);
    assert.deepEqual(
      ran.map(({ code }) => code === 0),
      operatorNames.map((_, n) => n === winner),
      ran.map(({ output }) => output.slice(-2000)).join("\n=====\n"),
    );
    const refusal =
      /Another run is working on this cluster\.\s+The lock \/run\/lock\/openshift-masters\.lock on master-\d\.example\.com is held by (run \S+ of \S+@\S+, process \d+, since \d{4}-\S+Z)\.\s+Wait/;
    const holders = ran
      .filter(({ code }) => code !== 0)
      .map(({ output }: PulumiRun) => refusal.exec(output)?.[1] ?? output.slice(-3000));
    assert.equal(new Set(holders).size, 1, holders.join("\n"));
    assert.ok(shown.includes(`master-0.example.com: held by ${holders[0] ?? ""}`), shown);
    assert.match(
      shown,
      /SSH connection from [\d.]+:\d+ \(established\)\n {2}the lock cannot be cleared: The run's process \d+ is still running on this machine/,
    );
    // Each master has one set, from the winning run. The other runs have not started a local set either.
    for (const host of fourMasters) {
      const archives = (await backupFilesOn(host)).filter(
        (path) => path.endsWith(".tar.gz") && (path.split("/").at(-1) ?? "").startsWith("master-"),
      );
      assert.equal(archives.length, 1, archives.join("\n"));
    }
    for (const [n, name] of operatorNames.entries()) assert.equal(hasWorked(name), n === winner, name);
  });

  test("after that run, the lock is free on every master, and the next operator can proceed", async () => {
    const stack = stacks[0] ?? assert.fail();
    await eventually("the lock is free", 10, () =>
      Promise.resolve(isFree(stack) ? undefined : runLockCommand(stack, "show")),
    );
    const [loser] = stacks.filter(({ name }) => !hasWorked(name));
    const ran = await (loser ?? assert.fail()).up();
    assert.equal(ran.code, 0, ran.output.slice(-4000));
    assert.ok(isFree(stack));
  });
}
