/**
 * Previews each sickness on a leaving and on a remaining master, and compares the refusals with the simulator's.
 * `doctor` must name the sickness. Both sides preview with the simulator's engine, so only the hosts differ.
 */
import assert from "node:assert/strict";
import { before, describe, test } from "node:test";
import { readStackConfig } from "../../commands/stack-file.ts";
import { settingsFromConfig } from "../../commands/stack-settings.ts";
import { breakHost, cureHost } from "../../lab/break.ts";
import { everyHost, qualifiedName } from "../../lab/cluster.ts";
import { resetLab } from "../../lab/lab.ts";
import { type Sickness, sicknesses } from "../../simulator/model/sicknesses.ts";
import { sshDriver } from "../../providers/actions/apply-over-ssh.ts";
import { filterKeys } from "../../providers/formats/collections.ts";
import { type StackState, runPass } from "../harness/engine.ts";
import { assertDiagnosed } from "../simulation/expected-diagnoses.ts";
import { simulatedRefusals } from "../simulation/sick-matrix.ts";
import { type CheckpointResource, resourcesIn } from "../simulation/stored-state.ts";
import { assertRemoteInventoryIsRepaired } from "./inventory-elsewhere.ts";
import { runsControllers } from "./reversal.ts";
import { secondFailureTests } from "./second-failure.ts";
import { TestStack, assertSucceeded, eventually, outputOn } from "./stack.ts";

const sick = "master-1";
const others = ["master-0", "master-2", "master-3"];
const retiredHosts = { leaving: sick, remaining: "master-3" };

let stack: TestStack;
let adopted: StackState;

before(async () => {
  await resetLab({ masters: 4 });
  stack = await TestStack.create("sick-matrix");
  assertSucceeded(await stack.up());
  const { output } = await stack.pulumi("stack", "export", "--stack", stack.name);
  const { deployment } = JSON.parse(output) as { deployment: { resources: CheckpointResource[] } };
  adopted = { resources: resourcesIn(deployment.resources) };
});

async function labRefusals(place: keyof typeof retiredHosts, ignored: readonly string[] = []): Promise<string[]> {
  const settings = settingsFromConfig(readStackConfig(stack.config), {});
  const masters = filterKeys(settings.masters, (name) => name !== qualifiedName(retiredHosts[place]));
  const options = { isPreview: true, isKilled: () => false };
  const { refusal, reasons, page } = await runPass(adopted, { ...settings, masters }, sshDriver, options);
  if (reasons.length === 0) assert.ok(page.includes(`Retire ${qualifiedName(retiredHosts[place])}`), refusal || page);
  else assert.notEqual(refusal, "");
  return [...new Set(reasons.map(({ code }) => code))].filter((code) => !ignored.includes(code)).sort();
}

/** Controllers exit if their API server stalls, and `doctor` reports that until the kubelet has started them again. */
async function waitForControllers(hosts: readonly string[]): Promise<void> {
  for (const host of hosts)
    await eventually(`the controllers of ${host} run`, 300, async () =>
      (await runsControllers(host)) ? undefined : "they do not listen",
    );
}

/** After a partition, the other API servers stall until their connections to the sick member have timed out. */
async function waitForOtherApis(): Promise<void> {
  const connections = `ss -Htn state established dst ${everyHost[sick] ?? ""}:2379`;
  for (const host of others)
    await eventually(
      `${host} has no connection to ${sick}`,
      240,
      async () => (await outputOn(host, connections)) || undefined,
    );
  await waitForControllers(others);
}

/** The sicknesses that are not cured yet, the newest first. */
const uncured: Sickness[] = [];

async function cure(): Promise<void> {
  for (const sickness of uncured.splice(0)) await cureHost(sick, sickness);
  await waitForControllers([sick, ...others]);
}

for (const [at, sickness] of sicknesses.entries())
  test(`${sickness}: the lab and the simulator give the same refusals, and doctor names the cause`, async (t) => {
    // A crashing kubelet replaces the stopped one, which saves a second wait until the Node is not ready.
    if (sickness !== "kubelet-stopped" || sicknesses[at + 1] !== "kubelet-crashing") t.after(cure);
    uncured.unshift(sickness);
    await breakHost(sick, sickness);
    const settled = sickness === "partitioned" ? waitForOtherApis() : Promise.resolve();
    // The kubelet may switch between the two manifests at any time, which restarts the API server.
    const ignored = sickness === "stray-manifest" ? ["api-not-ready", "api-unreachable-via-balancer"] : [];
    const [{ output: page }, leaving, remaining] = await Promise.all([
      stack.own("doctor", "--quiet"),
      settled.then(() => labRefusals("leaving", ignored)),
      settled.then(() => labRefusals("remaining", ignored)),
    ]);
    console.log(page);
    assertDiagnosed(page, sickness);
    assert.deepEqual(
      { leaving, remaining },
      {
        leaving: await simulatedRefusals(sickness, "leaving"),
        remaining: await simulatedRefusals(sickness, "remaining"),
      },
    );
  });

test("after all cures, both retirements are accepted", async () => {
  assert.deepEqual(await Promise.all([labRefusals("leaving"), labRefusals("remaining")]), [[], []]);
});

// These tests reuse the lab, because no sickness has changed it.
test("a run with a new stamp restores a missing master to both files of an inventory on another host", () =>
  assertRemoteInventoryIsRepaired());
describe("another member fails during a retirement", () => secondFailureTests(() => stack));
