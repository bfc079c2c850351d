/**
 * Previews each sickness on a leaving and on a remaining master, and compares the refusals with the simulator's.
 * `doctor` must name the sickness.
 */
import assert from "node:assert/strict";
import { copyFileSync, readFileSync, writeFileSync } from "node:fs";
import { before, test } from "node:test";
import { breakHost, cureHost } from "../../lab/break.ts";
import { resetLab } from "../../lab/lab.ts";
import { sicknesses } from "../../lab/sicknesses.ts";
import { assertDiagnosed } from "../simulation/expected-diagnoses.ts";
import { simulatedRefusals } from "../simulation/sick-matrix.ts";
import { TestStack, assertSucceeded } from "./stack.ts";

const sick = "master-1";
const retiredHosts = { leaving: sick, remaining: "master-3" };
type Place = keyof typeof retiredHosts;

let stack: TestStack;
const configPathAt = (place: string): string => stack.config.replace(/\.yaml$/, `-${place}.yaml`);

before(async () => {
  await resetLab({ masters: 4 });
  stack = await TestStack.create("sick-matrix");
  assertSucceeded(await stack.up());
  const complete = readFileSync(stack.config);
  for (const [place, host] of Object.entries(retiredHosts)) {
    copyFileSync(stack.drop(host).config, configPathAt(place));
    writeFileSync(stack.config, complete);
  }
});

async function labRefusals(place: Place, ignored: readonly string[] = []): Promise<string[]> {
  const ran = await stack.pulumi(
    "preview",
    "--stack",
    stack.name,
    "--config-file",
    configPathAt(place),
    "--non-interactive",
  );
  const codes = new Set(ran.output.match(/(?<=Error code: )[\w-]+/g));
  assert.equal(ran.code === 0, codes.size === 0, ran.output);
  return [...codes].filter((code) => !ignored.includes(code)).sort();
}

for (const sickness of sicknesses)
  test(`${sickness}: the lab and the simulator give the same refusals, and doctor names the cause`, async (t) => {
    t.after(() => cureHost(sick, sickness));
    await breakHost(sick, sickness);
    const { output: page } = await stack.own("doctor", "--quiet");
    console.log(page);
    assertDiagnosed(page, sickness);
    // The kubelet may switch between the two manifests at any time, which restarts the API server.
    const ignored = sickness === "stray-manifest" ? ["api-not-ready", "api-unreachable-via-balancer"] : [];
    const [leaving, remaining] = await Promise.all([
      labRefusals("leaving", ignored),
      labRefusals("remaining", ignored),
    ]);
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
