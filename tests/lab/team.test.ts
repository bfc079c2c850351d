/**
 * Tests a team setup: the state in an S3-compatible store, the project in git, and the manual's pipeline with each job
 * in its own clone. The pipeline refuses a plan that has changed since its review, and finishes an interrupted one.
 * While it retires a master, a colleague's run reports who holds the lock.
 */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { appendFileSync, copyFileSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { after, before, test } from "node:test";
import { parse } from "yaml";
import { resetLab } from "../../lab/lab.ts";
import { type Store, startStore } from "../../lab/store.ts";
import {
  type CommandEnvironment,
  type ProcessResult,
  checkoutRoot,
  installationFolder,
  inventoryOfLab,
  makeProjectFolder,
  runWithEnvironment,
  tarball,
  tryCommand,
  withShortDrain,
} from "./installed.ts";
import { eventually, memberIdsOn, runScriptOn } from "./stack.ts";

const plans = join(installationFolder, "plans");
const origin = join(installationFolder, "origin.git");
let store: Store | undefined;
let env: CommandEnvironment;

/** The pipeline definition from the manual. */
const pipeline = parse(
  /```yaml\n(default:.*?)```/s.exec(readFileSync(join(checkoutRoot, "docs/teams.md"), "utf8"))?.[1] ??
    assert.fail("no pipeline"),
) as Record<"default" | "plan" | "up", { before_script?: string[]; script?: string[] }>;

let jobs = 0;
/** Runs a job as a CI runner does: in a new clone with a detached HEAD, one script line after the other. */
async function job(name: "plan" | "up", branch: string): Promise<ProcessResult> {
  const where = join(installationFolder, `job-${++jobs}`);
  await runWithEnvironment(installationFolder, env, "git", "clone", "-q", origin, where);
  await runWithEnvironment(where, env, "git", "checkout", "-q", "--detach", `origin/${branch}`);
  const lines = [...(pipeline.default.before_script ?? []), ...(pipeline[name].script ?? [])];
  return tryCommand(
    where,
    { ...env, CI: "true", CI_DEFAULT_BRANCH: "main", PLANS: plans },
    "bash",
    "-ec",
    lines.join("\n"),
  );
}

/** Creates a colleague's clone, and returns a function that runs git in it. */
async function clone(name: string): Promise<(...words: readonly string[]) => Promise<string>> {
  await runWithEnvironment(installationFolder, env, "git", "clone", "-q", origin, join(installationFolder, name));
  return (...words) => runWithEnvironment(join(installationFolder, name), env, "git", ...words);
}

const assertPassed = ({ code, stdout, stderr }: ProcessResult): void =>
  assert.equal(code, 0, stdout.slice(-4000) + stderr);

before(async () => {
  store = await startStore();
  const home = join(installationFolder, "home");
  for (const folder of [home, plans]) mkdirSync(folder);
  writeFileSync(join(home, ".gitconfig"), "[user]\n\tname = Pipeline\n\temail = pipeline@example.com\n");
  env = {
    ...store.env,
    HOME: home,
    npm_config_cache: join(installationFolder, "npm"),
    npm_config_prefer_offline: "true",
    // Other stories install the package with its scripts, which double the time of each installation.
    npm_config_ignore_scripts: "true",
  };
});
after(() => store?.stop());

test("a merge applies only the reviewed plan, a retry finishes it, and a colleague waits", async () => {
  await resetLab({ masters: 4 });
  const first = makeProjectFolder("first");
  const packed = await tarball();
  copyFileSync(packed, join(first, basename(packed)));
  writeFileSync(join(first, "hosts"), inventoryOfLab());
  await runWithEnvironment(first, env, "npm", "install", `./${basename(packed)}`);
  await runWithEnvironment(first, env, "npx", "openshift-masters", "init", "--inventory", "hosts", "--yes");
  const config = join(first, "Pulumi.prod.yaml");
  const written = withShortDrain(readFileSync(config, "utf8"));
  writeFileSync(config, written.replace("{ path: ./hosts }", "{ path: ./hosts, commit: true }"));
  appendFileSync(config, `  openshift-masters:backup: { archive: ${join(installationFolder, "backups")} }\n`);
  // Other stories restart the API servers.
  appendFileSync(config, "  openshift-masters:restart: later\n");
  await runWithEnvironment(installationFolder, env, "git", "init", "-q", "--bare", "-b", "main", origin);
  for (const words of [
    ["init", "-q", "-b", "main"],
    ["add", "."],
    ["commit", "-qm", "Our masters"],
    ["remote", "add", "origin", origin],
    ["push", "-q", "origin", "main"],
  ])
    await runWithEnvironment(first, env, "git", ...words);
  const unreviewed = await job("up", "main");
  assert.match(unreviewed.stderr, /\.json does not exist/);
  assertPassed(await job("plan", "main"));
  assertPassed(await job("up", "main"));

  const git = await clone("alice");
  await git("switch", "-qc", "retire-master-3");
  const hers = join(installationFolder, "alice", "Pulumi.prod.yaml");
  writeFileSync(hers, readFileSync(hers, "utf8").replace(/^ +master-3\.example\.com:.*\n/m, ""));
  await git("commit", "-qam", "Retire master-3");
  await git("push", "-q", "origin", "retire-master-3");
  assertPassed(await job("plan", "retire-master-3"));
  const shown = readFileSync(join(installationFolder, `job-${jobs}`, "plan.md"), "utf8");
  assert.match(shown, /^# Retire master-3\.example\.com.*\n\nstack prod /);
  const id = /Plan `([\w-]+)`/.exec(shown)?.[1] ?? assert.fail(shown);
  await git("switch", "-q", "main");
  await git("merge", "-q", "--no-ff", "-m", "Merge the retirement", "retire-master-3");
  await git("push", "-q", "origin", "main");

  await runScriptOn("lb-0", "echo '# changed after the review' >>/etc/haproxy/haproxy.cfg");
  const changed = await job("up", "main");
  assert.notEqual(changed.code, 0);
  assert.match(changed.stdout, /Error code: not-approved/);
  assert.match(changed.stderr, /lb-0\S+ \/etc\/haproxy\/haproxy\.cfg was modified after the approved plan/);
  assert.doesNotMatch(changed.stdout, /^ +\d+ running/m);
  await runScriptOn("lb-0", "sed -i '$d' /etc/haproxy/haproxy.cfg");
  assert.equal((await memberIdsOn("master-0")).length, 4);

  await clone("bob");
  const his = join(installationFolder, "bob");
  await runWithEnvironment(his, env, "npm", "ci");
  const merged = job("up", "main");
  await eventually("the pipeline works", 300, async () =>
    (await runScriptOn("master-0", "cat /run/lock/openshift-masters.lock")).output.trim() === "" ? "nobody" : undefined,
  );
  const refused = await tryCommand(
    his,
    env,
    "npx",
    "openshift-masters",
    "up",
    "--stack",
    "prod",
    "--yes",
    "--skip-preview",
  );
  assert.notEqual(refused.code, 0);
  assert.match(refused.stdout + refused.stderr, /currently locked by 1 lock.*\n.*created by \S+ \(pid \d+\) at /s);

  await eventually("the controllers are stopped", 300, async () =>
    (await runScriptOn("master-3", "ls /etc/origin/node/pods/disabled/controller.yaml")).code === 0 ? undefined : "no",
  );
  // A runner cancels a job with SIGTERM.
  execFileSync("pkill", ["-TERM", "-f", `^node .* --approved ${plans}/`]);
  const cancelled = await merged;
  assert.notEqual(cancelled.code, 0);
  assert.match(cancelled.stdout, /^ +1 running[^]*^ +1 done +back up[^]*^ +\d+ not run +verify/m);
  assert.equal((await memberIdsOn("master-0")).length, 4);

  const done = await job("up", "main");
  assertPassed(done);
  assert.match(done.stdout, /^Continue retiring master-3/m);
  assert.match(done.stdout, /master-3\.example\.com is retired/);
  assert.equal((await memberIdsOn("master-0")).length, 3);

  await runWithEnvironment(his, env, "git", "pull", "-q");
  assert.doesNotMatch(readFileSync(join(his, "hosts"), "utf8"), /master-3/);
  // The pipeline's rule skips the inventory's commit by this title.
  assert.match(await runWithEnvironment(his, env, "git", "log", "-1", "--format=%s"), /^openshift-masters:/);
  const ask = (...words: readonly string[]) =>
    runWithEnvironment(his, env, "npx", "openshift-masters", ...words, "--stack", "prod");
  assert.match(await ask("preview"), /^Nothing to do/m);
  assert.match(await ask("stack", "history"), new RegExp(`retire master-3\\.example\\.com .*approved plan ${id}`));
});
