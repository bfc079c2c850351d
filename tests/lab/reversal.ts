/** A retirement stops at the drain, and the administrator picks another master instead. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { qualifiedName } from "../../lab/cluster.ts";
import { masterPaths } from "../../providers/cluster/paths.ts";
import { describeOrigin } from "../../providers/remote/record/origin.ts";
import { assertMembers, assertNothingToDo } from "./members.ts";
import { assertBack, editedFilesOn } from "./returns.ts";
import { type TestStack, assertSucceeded, fingerprintOf, runScriptOn } from "./stack.ts";

const finishedOn = (masters: readonly string[]): Promise<string[]> =>
  Promise.all(masters.map(async (host) => (await runScriptOn(host, `cat ${masterPaths.finished} 2>/dev/null`)).output));

export const runsControllers = async (host: string): Promise<boolean> =>
  (await runScriptOn(host, "ss -Hltn 'sport = :8444'")).output.includes("LISTEN");

const nodeRowOf = async (host: string): Promise<string> =>
  (await runScriptOn("master-0", `oc get node ${qualifiedName(host)} --no-headers`)).output;

/** Switching to another master is refused. Restoring the line, as the refusal advises, reverses the retirement. */
export async function assertHalfRetirementIsReversed(host: string, stack: TestStack): Promise<void> {
  const masters = ((await stack.outputs())["masters"] as string[]).map((name) => name.split(".")[0] ?? name);
  const other = masters.findLast((name) => name !== host) ?? assert.fail("there is no other master");
  const everyone = [...masters, "lb-0", "lb-1", "node-0"];
  const config = readFileSync(stack.config, "utf8");
  const [files, finished] = [await editedFilesOn(everyone), await finishedOn(masters)];

  const stopped = await stack.drop(host).meeting(["NodeDrain:drain:after:fail"], () => stack.upInBrief());
  assert.notEqual(stopped.code, 0);
  assert.equal(await runsControllers(host), false);
  assert.match(await nodeRowOf(host), /SchedulingDisabled/);

  const fingerprints = await Promise.all(everyone.map(fingerprintOf));
  stack.edit(() => config).drop(other);
  const refused = await stack.upInBrief();
  assert.notEqual(refused.code, 0);
  const [kept, picked] = [qualifiedName(host), qualifiedName(other)];
  const refusal = `cannot combine the restore of ${kept} with the retirement of ${picked}. Make one change at a time. Undo your change for ${picked} in the stack configuration and run`;
  assert.ok(refused.output.replaceAll(/\s+/g, " ").includes(refusal), refused.output.slice(-4000));
  assert.deepEqual(await Promise.all(everyone.map(fingerprintOf)), fingerprints);
  assert.match(await nodeRowOf(host), /SchedulingDisabled/);
  assert.match(await nodeRowOf(other), / Ready /);
  assert.deepEqual(await finishedOn(masters), finished);

  assertSucceeded(await stack.edit(() => config).own("up", "--yes", "--skip-preview", "--stack", stack.name));
  for (const master of masters) assert.ok(await runsControllers(master), master);
  await assertBack(host, stack);
  await assertMembers(masters, masters);
  assert.deepEqual(await editedFilesOn(everyone), files);
  const history = await stack.pulumi("stack", "history", "--stack", stack.name, "--json");
  const [latest] = JSON.parse(history.output.slice(history.output.indexOf("["))) as { message: string }[];
  assert.equal(latest?.message, `restore ${kept} (by ${describeOrigin()})`);
  const ended = await finishedOn(masters);
  const added = ended.map((text, index) => text.slice(finished[index]?.length));
  assert.match(added[0] ?? "", /^[^\s+]+\n$/, "one operation has ended, without a follow-up");
  assert.equal(new Set(added).size, 1, added.join());

  await assertNothingToDo(stack);
  assert.deepEqual(await finishedOn(masters), ended);
}
