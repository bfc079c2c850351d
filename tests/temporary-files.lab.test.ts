/**
 * Tests that the processes which a killed pulumi leaves behind use no CPU. It uses the real engine, with our package
 * either missing or replaced by a stub that never finishes and prints continuously. It also tests the files that
 * a kill or a full disk leaves.
 */
import assert from "node:assert/strict";
import { type ChildProcess, execFile, execFileSync, spawn } from "node:child_process";
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  readdirSync,
  readlinkSync,
  rmSync,
  statfsSync,
  symlinkSync,
  truncateSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, it } from "node:test";
import { promisify } from "node:util";
import { shim } from "../providers/dynamic.ts";
import { engine, hasEngine } from "../tools/engine.ts";
import { waitUntil } from "./remote/until.ts";

const sourceRoot = join(import.meta.dirname, "..");
const localStateFolder = mkdtempSync(join(tmpdir(), "left-behind-"));
const at = (name: string): string => join(localStateFolder, name);
const state = `file://${localStateFolder}`;

const stackProgram = `const { CustomResource } = require("@pulumi/pulumi");
new CustomResource("pulumi-nodejs:dynamic/openshift:Toy", "toy", { __provider: ${JSON.stringify(shim("Toy"))} });`;
/** Each method returns at once, except the one named in the file `hangs`. */
const runtime = `const { readFileSync, writeFileSync } = require("fs");
const method = (name, answer) => async () => {
  if (readFileSync("hangs", "utf8") !== name) return answer;
  setInterval(() => console.log("still at it"), 200);
  writeFileSync("reached", name);
  return new Promise(() => {});
};
exports.providers = { Toy: { check: method("check", { inputs: {} }), create: method("create", { id: "toy", outs: {} }),
  read: method("read", { id: "toy", props: {} }), diff: async () => ({ changes: false }) } };`;

let env: Record<string, string | undefined>;
before(async () => {
  if (!hasEngine()) return;
  env = {
    ...process.env,
    ...(await engine()).env,
    PULUMI_BACKEND_URL: `${state}?metadata=skip`,
    PULUMI_CONFIG_PASSPHRASE: "test",
  };
  mkdirSync(at("node_modules"));
  symlinkSync(join(sourceRoot, "node_modules/@pulumi"), at("node_modules/@pulumi"));
  writeFileSync(
    at("Pulumi.yaml"),
    "name: toy\nruntime: { name: nodejs, options: { typescript: false } }\noptions: { refresh: always }\n",
  );
  writeFileSync(at("package.json"), "{}");
  writeFileSync(at("index.js"), stackProgram);
  await ended(startPulumi("stack", "init", "toy"));
});
after(() => {
  for (const pid of leftoverPids()) process.kill(Number(pid), "SIGKILL");
  rmSync(localStateFolder, { recursive: true, force: true });
});

const startPulumi = (...words: readonly string[]): ChildProcess =>
  spawn("pulumi", ["--non-interactive", ...words], { cwd: localStateFolder, env, stdio: ["ignore", "pipe", "pipe"] });
const ended = (child: ChildProcess): Promise<void> => {
  child.stdout?.resume();
  child.stderr?.resume();
  return new Promise((resolve) => child.on("close", () => resolve()));
};

/** Returns the processes whose working directory is the project's folder. */
const leftoverPids = (): string[] =>
  readdirSync("/proc").filter((pid) => {
    try {
      return /^\d+$/.test(pid) && readlinkSync(`/proc/${pid}/cwd`) === localStateFolder;
    } catch {
      return false;
    }
  });
/** Returns the CPU ticks that those processes have used. */
const usedCpuTicks = (): number =>
  leftoverPids().reduce((sum, pid) => {
    try {
      const [user = 0, system = 0] = readFileSync(`/proc/${pid}/stat`, "latin1")
        .replace(/^.*\) /s, "")
        .split(" ")
        .slice(11, 13)
        .map(Number);
      return sum + user + system;
    } catch {
      return sum;
    }
  }, 0);

/** Starts `up`, kills it once the condition holds, and waits until the leftover processes are idle for a second. */
async function killUpWhen(isReached: (output: string) => boolean): Promise<void> {
  const child = startPulumi("up", "--yes", "--skip-preview", "--stack", "toy");
  let output = "";
  for (const stream of [child.stdout, child.stderr]) stream?.on("data", (part: Buffer) => (output += String(part)));
  let isClosed = false;
  child.on("close", () => (isClosed = true));
  await waitUntil(() => isReached(output) || isClosed);
  child.kill("SIGKILL");
  assert.ok(isReached(output), output);
  let before = -1;
  await waitUntil(async () => {
    const now = usedCpuTicks();
    const isStill = now === before;
    before = now;
    if (!isStill) await new Promise((resolve) => setTimeout(resolve, 1000));
    return isStill;
  });
  await ended(startPulumi("cancel", "--yes", "--stack", "toy"));
}

const options = hasEngine() ? {} : { skip: "npm run test:lab builds pulumi first" };
const reached = (method: string) => (): boolean =>
  existsSync(at("reached")) && readFileSync(at("reached"), "utf8") === method;

it("leftover processes are idle if the package is missing", options, async () => {
  await killUpWhen((output) => output.includes("Cannot find module 'openshift-masters/runtime'"));
});

it("leftover processes are idle after a kill during a resource's check, create or read", options, async () => {
  mkdirSync(at("node_modules/openshift-masters"));
  writeFileSync(at("node_modules/openshift-masters/runtime.js"), runtime);
  for (const method of ["check", "create"]) {
    writeFileSync(at("hangs"), method);
    await killUpWhen(reached(method));
  }
  writeFileSync(at("hangs"), "");
  await ended(startPulumi("up", "--yes", "--skip-preview", "--stack", "toy"));
  writeFileSync(at("hangs"), "read");
  await killUpWhen(reached("read"));
});

it("our command gets past an empty .attrs file, a full disk and a stale lock", options, async (t) => {
  const disk = at("disk");
  mkdirSync(disk);
  execFileSync("mount", ["-t", "tmpfs", "-o", "size=1m", "none", disk]);
  t.after(() => execFileSync("umount", ["--lazy", disk]));
  const run = (program: string, ...words: readonly string[]) =>
    promisify(execFile)(program, words, {
      cwd: localStateFolder,
      env: { ...env, PULUMI_BACKEND_URL: `file://${disk}` },
    });
  const cli = (...words: readonly string[]) =>
    run(process.execPath, join(sourceRoot, "commands/cli.ts"), "-C", localStateFolder, "-s", "full", ...words);
  const [file, locks] = [`${disk}/.pulumi/stacks/toy/full.json`, `${disk}/.pulumi/locks/organization/toy/full`];
  writeFileSync(at("hangs"), "");
  await run("pulumi", "stack", "init", "full");
  truncateSync(`${file}.attrs`);
  await assert.rejects(run("pulumi", "stack", "export"), /failed to load checkpoint: EOF/);
  await cli("up", "-yf");
  assert.ok(!existsSync(`${file}.attrs`));

  const saved = readFileSync(file, "utf8");
  rmSync(`${disk}/.pulumi/history`, { recursive: true });
  // One page stays free, for the lock.
  writeFileSync(`${disk}/fill`, Buffer.alloc((statfsSync(disk).bfree - 1) * statfsSync(disk).bsize));
  const failed = assert.rejects(cli("up", "-yf"), /replaced with the last good state/);
  await waitUntil(() => readFileSync(file, "utf8") === "");
  // Pulumi would retry for half a minute.
  const { pid } = JSON.parse(readFileSync(join(locks, readdirSync(locks)[0] ?? ""), "utf8")) as { pid: number };
  process.kill(pid, "SIGKILL");
  await failed;
  assert.equal(readFileSync(file, "utf8"), saved);

  rmSync(`${disk}/fill`);
  await assert.rejects(cli("up", "-yf"), /lock file with `npm .*run pulumi -- cancel --stack full --cwd \S+`/);
  await cli("cancel", "--yes");
  await cli("up", "-yf");
});
