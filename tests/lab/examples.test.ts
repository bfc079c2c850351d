/** Runs the example programs from the packed package. The lab's containers are the second example's machines. */
import assert from "node:assert/strict";
import { existsSync, readFileSync, rmSync } from "node:fs";
import { test } from "node:test";
import { parse } from "yaml";
import { containerName, hostExists } from "../../lab/hosts.ts";
import { resetLab } from "../../lab/lab.ts";
import { stackFiles } from "../../lab/stack.ts";
import { addressesOf } from "../../providers/formats/roles.ts";
import type { Settings } from "../../providers/formats/settings.ts";
import { runMachinesExample } from "../examples/machines.ts";
import type { ExampleSite } from "../examples/project.ts";
import { runSnapshotExample } from "../examples/snapshot.ts";
import { memberIdsOn } from "./stack.ts";

async function labSite(): Promise<ExampleSite> {
  await resetLab({ masters: 4 });
  const text = readFileSync(stackFiles.config, "utf8").replaceAll("openshift-masters:", "");
  const { masters, ...settings } = (parse(text) as { config: Settings }).config;
  return {
    masters: addressesOf(masters),
    settings,
    destroyCommand: `podman rm --force --time 0 --volumes "${containerName("${host%%.*}")}"`,
    connect: () => undefined,
    countMembers: async () => (await memberIdsOn("master-0")).length,
    isRunning: (host) => hostExists(host.replace(/\..*/, "")),
  };
}

test("a snapshot before a change", async (story) => {
  const project = await runSnapshotExample(story, await labSite());
  const snapshotFile = async (): Promise<string> => (await project.succeeds("stack output snapshotFile")).trim();

  await story.test("a lost snapshot is taken again, and the audit record has every run", async () => {
    rmSync(await snapshotFile());
    await project.succeeds("up --skip-preview");
    assert.ok(existsSync(await snapshotFile()));
    assert.doesNotMatch(await project.succeeds("record"), /interrupted|killed/);
    assert.match(await project.succeeds("backup check"), /OK: /);
  });
});

test("machines with their control plane", async (story) => runMachinesExample(story, await labSite()));
