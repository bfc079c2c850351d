/** Tests that the host variables which a retirement moved aside are restored with the master's inventory lines. */
import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, readFileSync, readdirSync, rmSync, utimesSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { probeInventory } from "../../../providers/cluster/inventory/collect.ts";
import type { StepContext } from "../../../providers/engine/lifecycle/session.ts";
import { withReturning } from "../../../providers/engine/model/change-edits.ts";
import type { Change } from "../../../providers/engine/model/world.ts";
import { localRunner } from "../../../providers/remote/machine/local-host.ts";
import { restoreHostVars } from "../../../providers/resources/ansible-inventory/apply.ts";
import { planInventoryReturn } from "../../../providers/actions/inventory/plan-return.ts";
import { changeWithout, healthyWorld, inventoryText, master, masterAddress } from "../../support/world.ts";

test("the newest variables are moved back, and the variables of other hosts are left alone", async (t) => {
  const folder = mkdtempSync(join(tmpdir(), "host-vars-"));
  t.after(() => rmSync(folder, { recursive: true }));
  const file = `${master(3)}.yml`;
  const aside = { "retired-230000-aaaaaa": [file, "other.yml"], "retired-010000-bbbbbb": [file] };
  writeFileSync(join(folder, "hosts"), inventoryText(3));
  for (const [at, [name, files]] of Object.entries(aside).entries()) {
    mkdirSync(join(folder, "host_vars", name), { recursive: true });
    for (const each of files) writeFileSync(join(folder, "host_vars", name, each), `age: ${at}\n`);
    utimesSync(join(folder, "host_vars", name), 1000 + at, 1000 + at);
  }
  const back = {
    address: masterAddress(3),
    roles: ["master", "node"],
    left: "1",
    wasOut: true,
    machine: { machineId: "" },
  } as const;
  const change: Change = withReturning(changeWithout(3, []), { [master(3)]: back });
  const planned = async () => {
    const inventory = await probeInventory(localRunner, join(folder, "hosts"), "master-3");
    return planInventoryReturn({ ...healthyWorld(4), inventory }, change);
  };
  const [step] = await planned();
  assert.equal(step?.do, "restore-host-vars");
  await restoreHostVars({} as StepContext, step);
  assert.equal(readFileSync(join(folder, "host_vars", file), "utf8"), "age: 1\n");
  assert.deepEqual(readdirSync(join(folder, "host_vars")).toSorted(), [file, "retired-230000-aaaaaa"]);
  assert.deepEqual(await planned(), []);
});
