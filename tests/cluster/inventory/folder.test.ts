/** Tests an inventory folder that has more than static inventories. */
import assert from "node:assert/strict";
import { chmodSync, rmSync } from "node:fs";
import { resolve } from "node:path";
import { describe, it } from "node:test";
import { findProjectSetup } from "../../../commands/init/setup.ts";
import { probeInventory } from "../../../providers/cluster/inventory/collect.ts";
import type { InventoryFacts } from "../../../providers/cluster/inventory/facts.ts";
import { ifReachable } from "../../../providers/formats/facts.ts";
import { localRunner } from "../../../providers/remote/machine/local-host.ts";
import { putInHome, useEmptyHome } from "../../remote/home.ts";
import { preflightTexts } from "../../support/preflight.ts";
import { removalPlanOf } from "../../support/world.ts";

useEmptyHome();

const hosts = "[masters]\nm[0:2].example.com\n[infra]\ni0 ansible_host=192.0.2.7\n";
async function probeWith(files: Readonly<Record<string, string>>, pattern = ""): Promise<InventoryFacts> {
  putInHome({ "site/hosts": hosts, ...files });
  return ifReachable(await probeInventory(localRunner, resolve("site"), pattern)) ?? assert.fail("it is unreadable");
}

describe("a file that cannot be parsed", () => {
  it("is skipped and listed if it is not an inventory", async () => {
    const others = {
      "site/cloud.ini.sample": "# Fill this in.\n[cloud]\nregions = all\n",
      "site/files/play.yml": "- hosts: masters\n  tasks: []\n",
      "site/tidy.sh": "#!/bin/sh\nset -e\noc get nodes\n",
    };
    const { texts, notRead } = await probeWith(others);
    assert.equal(texts.read().resolved.groups.get("masters")?.hosts.length, 3);
    assert.deepEqual(
      notRead,
      Object.keys(others).map((name) => resolve(name)),
    );
  });

  for (const [what, text, pattern] of [
    ["names a host", "[other]\nM1.example.com oops\n"],
    ["names a host's address", "[other]\n192.0.2.7:22 oops\n"],
    ["names a host that leaves", "[other]\nold.example.com oops\n", String.raw`old\.example\.com`],
    ["has a group of the cluster", "[nodes\nn0 oops\n"],
    ["has a group of another file", "[infra:vars]\noops\n"],
    ["has a range", "[other]\nn[0:3].example.com oops\n"],
    ["is encrypted", "$ANSIBLE_VAULT;1.1;AES256\n3061\n"],
  ] as const)
    it(`is refused if it ${what}`, async () => {
      const { texts } = await probeWith({ "site/more": text }, pattern);
      assert.throws(() => texts.read(), /site\/more/);
    });

  it("is refused if the folder has nothing else", async () => {
    const { texts } = await probeWith({ "site/hosts": "regions = all\n" });
    assert.throws(() => texts.read(), /not a valid host line/);
  });
});

describe("a dynamic inventory script", () => {
  const named = /site\/cloud\.sh is a dynamic inventory script\..* Use a static inventory/s;
  function putScript(): void {
    putInHome({ "site/cloud.sh": "#!/bin/sh\necho '{}'\n", "site/hosts": "[tag]\n[masters:children]\ntag\n" });
    chmodSync("site/cloud.sh", 0o755);
  }

  it("is named when `init` finds no master", async () => {
    putScript();
    rmSync(".ssh/config");
    const options = { inventory: resolve("site"), user: undefined, key: undefined, yes: true };
    await assert.rejects(findProjectSetup(options), named);
  });

  it("is named when a declared master is missing", async () => {
    putScript();
    const { world, change } = removalPlanOf(4, [3]);
    const { refusals } = preflightTexts({ ...world, inventory: await probeWith({}) }, change, undefined);
    assert.match(refusals.find((text) => text.includes("missing from [masters]")) ?? "", named);
  });
});
