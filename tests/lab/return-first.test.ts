/** The first master is retired, its credentials are destroyed, and it is brought back with a kill after every step. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { resetLab } from "../../lab/lab.ts";
import { assertMembers, assertNothingToDo, besideClients } from "./members.ts";
import { assertBack, editedFilesOn } from "./returns.ts";
import { TestStack, assertSucceeded, faultsMetIn, runScriptOn } from "./stack.ts";

const stay = ["master-1", "master-2", "master-3"];
const others = [...stay, "lb-0", "lb-1", "node-0"];
const listCredentials = `find /etc/origin/master /etc/origin/node /etc/etcd /root/.kube/config -type f \\
  \\( -name '*.key' -o -name '*config' -o -name htpasswd -o -name master-config.yaml \\) \\
  -printf '%m %U:%G ' -exec sha256sum {} \\; | sort -k 4`;

test("the first master comes back from its archive, and is the first again", async () => {
  await resetLab({ masters: 4 });
  const stack = (await TestStack.create("return-first", 4)).edit((text) =>
    text.replace(/^ {2}openshift-masters:acknowledge/m, "  openshift-masters:credentials: destroy\n$&"),
  );
  assertSucceeded(await stack.up());
  // as openshift-ansible does it: the archive has only one of the two names as a file
  const links = "cd /etc/origin && mkdir -p generated-configs/a && ln master/master.server.key generated-configs/a/";
  assertSucceeded(await runScriptOn("master-0", links));
  const [config, files] = [readFileSync(stack.config, "utf8"), await editedFilesOn(others)];
  const credentials = (await runScriptOn("master-0", listCredentials)).output;
  assertSucceeded(await stack.drop("master-0").up());
  assert.equal((await runScriptOn("master-0", "ls /etc/origin/master/*.key 2>/dev/null")).output, "");
  stack.edit(() => config);
  await besideClients("the first master comes back", stay, async () => {
    await stack.killedBy("MasterReturn:restore-credentials:in:kill-engine");
    let kills = 0;
    for (; ; kills += 1) {
      const ran = await stack.withFaults(["MasterReturn:1:after:kill-engine"], () => stack.up());
      if (faultsMetIn(ran).length === 0) {
        assertSucceeded(ran);
        break;
      }
      assert.ok(kills < 40, "the return does not end");
      await stack.cancel();
    }
    console.log(`killed after each of ${kills} steps`);
    assert.ok(kills > 20);
  });
  assert.deepEqual(await editedFilesOn(others), files);
  assert.equal((await runScriptOn("master-0", listCredentials)).output, credentials);
  await assertMembers(["master-0", ...stay], ["master-0", ...stay]);
  await assertBack("master-0", stack);
  await assertNothingToDo(stack);
  assert.deepEqual((await stack.outputs())["certificateAuthorities"], {
    openshift: "master-0.example.com",
    etcd: "master-0.example.com",
  });
});
