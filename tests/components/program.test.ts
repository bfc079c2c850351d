/** Runs `index.ts` on Pulumi's mocks with an empty Pulumi home, so that the @pulumi/command plugin is missing. */
import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, beforeEach, it, mock } from "node:test";
import * as pulumi from "@pulumi/pulumi";
import { settingsWith, mastersOf } from "../support/world.ts";
import { unwrappedErrors } from "../support/environment.ts";
import { registeredOutputs } from "./mocks.ts";

const home = mkdtempSync(join(tmpdir(), "program-"));
const pulumiEnvironment = { PULUMI_HOME: home, PULUMI_IGNORE_AMBIENT_PLUGINS: "1", ...unwrappedErrors };
const switchOff = "PULUMI_DISABLE_AUTOMATIC_PLUGIN_ACQUISITION";
const savedEnvironment = { ...process.env };
const registered: string[] = [];
const warned = mock.fn<(text: string) => Promise<void>>(() => Promise.resolve());

before(() => {
  Object.assign(process.env, pulumiEnvironment);
  mock.method(pulumi.log, "warn", warned);
});
beforeEach(async () => {
  registered.length = 0;
  warned.mock.resetCalls();
  await pulumi.runtime.setMocks(
    {
      call: () => ({}),
      newResource: ({ name }) => {
        registered.push(name);
        return { id: name, state: {} };
      },
    },
    "openshift-masters",
  );
});
after(() => {
  for (const key of [...Object.keys(pulumiEnvironment), switchOff]) {
    if (savedEnvironment[key] === undefined) Reflect.deleteProperty(process.env, key);
    else process.env[key] = savedEnvironment[key];
  }
  rmSync(home, { recursive: true });
});

let runs = 0;
/** Runs the whole program with these load balancers. */
async function runStackProgram(loadBalancers: object): Promise<void> {
  const config = Object.entries({ ...settingsWith(mastersOf(4)), loadBalancers });
  pulumi.runtime.setAllConfig(
    Object.fromEntries(config.map(([key, value]) => [`openshift-masters:${key}`, JSON.stringify(value)])),
  );
  await Promise.all([registeredOutputs(), import(`../../index.ts?run=${++runs}`)]);
}
const f5 = { kind: "command", set: "./f5.sh set", verify: "./f5.sh verify", environment: { F5_TOKEN: "hunter2" } };

it("[slow] refuses before registering anything if Pulumi may not download the plugin", async () => {
  process.env[switchOff] = "1";
  await assert.rejects(runStackProgram({ f5 }), (error: unknown) => {
    assert.ok(pulumi.RunError.isInstance(error), String(error));
    assert.match(
      error.message,
      /Nothing was changed\.\s+Error: Pulumi is not allowed to download the missing plugin "command"\.[^]*`kind: command` in `openshift-masters:loadBalancers\.f5`/,
    );
    assert.match(
      error.message,
      /plugin install resource command [^]*\n {2}See \/.*\/docs\/load-balancers\.md#install-the-command-plugin$/,
    );
    assert.doesNotMatch(error.message, /hunter2/);
    return true;
  });
  assert.deepEqual(registered, []);
});

it("warns and registers the provider first if Pulumi may download the plugin", async () => {
  process.env[switchOff] = "0";
  await runStackProgram({ f5 });
  assert.match(
    warned.mock.calls[0]?.arguments[0] ?? "",
    /plugin install resource command [^]*\nA failed download changes nothing on the hosts\.$/,
  );
  assert.deepEqual(registered.slice(0, 3), ["control-plane", "command", "preflight"]);
});

it("reports nothing if the stack does not need the plugin", async () => {
  process.env[switchOff] = "1";
  await runStackProgram({ "lb-0.example.com": { address: "192.168.55.5" } });
  assert.equal(warned.mock.callCount(), 0);
  assert.ok(registered.includes("lb-0.example.com"));
});
