/** A master that runs a pod with a volume is backed up, retired, and restored from that backup on a new machine. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { resetLab } from "../../lab/lab.ts";
import { assertMembers, assertNothingToDo } from "./members.ts";
import { assertSavedWithoutVolume, addSpecialFiles, masterFilesOn, readyMachineFor } from "./replacements.ts";
import { assertBack } from "./returns.ts";
import { TestStack, assertSucceeded, runScriptOn } from "./stack.ts";

const allMasters = ["master-0", "master-1", "master-2", "master-3"];

test("a master with a mounted volume is backed up, retired, and restored from that backup", async () => {
  await resetLab({ masters: 4 });
  await addSpecialFiles("master-3");
  const stack = await TestStack.create("volumes", 4);
  assertSucceeded(await stack.up());
  const [config, files] = [readFileSync(stack.config, "utf8"), await masterFilesOn("master-3")];

  assertSucceeded(await stack.drop("master-3").up());
  await assertSavedWithoutVolume("master-3", stack);

  const risk = await readyMachineFor("master-3");
  const ran = await stack
    .edit(() => config)
    .acknowledge(risk)
    .up();
  assertSucceeded(ran);
  assert.equal(await masterFilesOn("master-3"), files);
  assert.equal((await runScriptOn("master-3", "cat /var/lib/origin/.docker/config.json")).output, "{}\n");
  await assertMembers(allMasters, allMasters);
  await assertBack("master-3", stack);
  await assertNothingToDo(stack);
});
