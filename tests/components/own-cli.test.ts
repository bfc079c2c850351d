/** The processes that pulumi starts learn from its process and their environment how the user types commands. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { test } from "node:test";
import { ownCliVariable, programRoot } from "../../providers/formats/text/own-command.ts";
import { writeProject } from "../commands/cli.ts";

/** Bash stands in for pulumi, so its first argument is a script. */
const up = '"$NODE" -p "$PRINT"; exit';
const project = writeProject({ up, "Pulumi.yaml": "name: p", "Pulumi.prod.yaml": "", "Pulumi.test.yaml": "" });
const load = (file: string): string => `require(${JSON.stringify(join(programRoot, file))})`;

/** Runs a script as the child of a process named `pulumi`, and returns the `up` that it then suggests. */
function suggestedUp(script: string, args: readonly string[], more: NodeJS.ProcessEnv = {}): string {
  const print = `${script}; ${load("providers/formats/text/own-command.ts")}.pulumiCli("up")`;
  const env = { ...process.env, PULUMI_STACK: undefined, NODE: process.execPath, PRINT: print, ...more };
  const { stdout, stderr } = spawnSync("bash", ["up", ...args], {
    argv0: "pulumi",
    cwd: project,
    env,
    encoding: "utf8",
  });
  return stdout.trim() || stderr;
}

for (const entry of ["providers/engine-providers.ts", "components/control-plane.ts"])
  test(`[slow] ${entry} shows commands as they are typed through our command line`, () => {
    const env = { [ownCliVariable]: programRoot, PULUMI_NODEJS_STACK: "test" };
    assert.equal(suggestedUp(load(entry), [], env), `npm run pulumi -- up --stack test --cwd ${project}`);
  });

test("[slow] a provider under plain pulumi repeats its options, and names the selected stack of its resource", () => {
  const engine = load("providers/remote/machine/engine-command.ts");
  assert.equal(
    suggestedUp(engine, ["-s", "prod", "--config-file", "a b", "-C", "."]),
    `pulumi up --stack prod --config-file '${project}/a b' --cwd ${project}`,
  );
  const read = `${load("providers/engine-providers.ts")}.providersByType.Preflight.read`;
  assert.equal(
    suggestedUp(`${read}("", { __urn: "urn:pulumi:test::p::t::n" })`, []),
    `pulumi up --stack test --cwd ${project}`,
  );
});
