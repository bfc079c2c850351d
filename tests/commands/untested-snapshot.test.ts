/** The commands say in their result if a snapshot could not be test-restored. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { projectText } from "../../commands/init/files.ts";
import { simulatedProjectName } from "../../providers/remote/machine/simulation.ts";
import { adoptedStack } from "../harness/prepared-stacks.ts";
import { SimulatedProject } from "../../simulator/pulumi-project.ts";
import { masterName, oneLineOf } from "../simulation/support.ts";
import { runCli, writeProject } from "./cli.ts";

const note = "The etcd snapshot was not test-restored: no sandbox.";

async function stackWithoutEtcd() {
  const stack = await adoptedStack();
  stack.cluster.whyNoTestRestore = "no sandbox";
  return stack;
}

test("[slow] up notes it in its summary", async () => {
  const { summary } = await (await stackWithoutEtcd()).deleteLine(masterName(3)).mustUp();
  assert.ok(oneLineOf(summary).includes(note), summary);
});

test("[slow] backup says it even with --quiet, and recover says it of the snapshots before and after a roll-back", async () => {
  const stack = await stackWithoutEtcd();
  const folder = writeProject({ "Pulumi.yaml": projectText(undefined, simulatedProjectName) });
  new SimulatedProject(folder).reset(stack.cluster);
  const cli = (...args: string[]) => runCli([...args, "-C", folder]);
  const backup = cli("backup");
  assert.ok(backup.status === 0 && backup.stdout.endsWith(`an etcd snapshot.\n${note}\n`), JSON.stringify(backup));
  const quiet = cli("backup", "--quiet");
  assert.ok(quiet.status === 0 && quiet.stderr.endsWith(`Warning: ${note}\n`), JSON.stringify(quiet));

  const [, set = ""] = /backup set (\S+)\./.exec(backup.stdout) ?? [];
  const recover = ["recover", "--from", set, "--roll-back"];
  const [, id = ""] = /--approved (\S+)/.exec(cli(...recover).stderr) ?? [];
  const { status, stdout, stderr } = cli(...recover, "--approved", id);
  assert.deepEqual([status, oneLineOf(stdout).split(note).length - 1], [0, 2], stdout + stderr);
});
