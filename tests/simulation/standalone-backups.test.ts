/** Tests MasterBackup and EtcdSnapshot without a ControlPlane. `tests/examples/` runs them with the engine. */
import assert from "node:assert/strict";
import { beforeEach, it, mock, afterEach } from "node:test";
import { providersWith } from "../../providers/engine-providers.ts";
import type { DynamicProvider } from "../../providers/engine/lifecycle/provider.ts";
import { simulatedDriver } from "../../simulator/driver/driver.ts";
import { Interrupter } from "../harness/interruption.ts";
import { adoptedStack } from "../harness/prepared-stacks.ts";
import type { Stack } from "../harness/stack.ts";
import { masterName, oneLineOf, powerOff } from "./support.ts";

// Without the engine, the plan and the progress go to stdout.
beforeEach(() => mock.method(console, "log", () => undefined));
afterEach(() => mock.restoreAll());

async function configuredProvider({ cluster, config }: Stack, type: string) {
  const observer = new Interrupter(undefined, () => undefined);
  const provider = providersWith(simulatedDriver(cluster, observer))[type] as Required<DynamicProvider>;
  const get = (key: string): string => JSON.stringify(Reflect.get(config, key.replace("openshift-masters:", "")));
  await provider.configure({ config: { get, require: get } });
  return { provider, steps: observer.steps };
}

const inputs = { triggers: { values: ["3.11.1"] } };
const preview = { ...inputs, __preview: true };

for (const [type, output, kinds] of [
  ["MasterBackup", "backups", ["backup"]],
  ["EtcdSnapshot", "snapshot", ["backup", "snapshot"]],
] as const)
  it(`${type} is refused while a master is down, and works once that master is left out`, async () => {
    const stack = powerOff(await adoptedStack(), masterName(3));
    const refused = await configuredProvider(stack, type);
    const { failures = [] } = await refused.provider.check({}, preview);
    assert.match(oneLineOf(failures[0]?.reason ?? ""), /master-3\S+ was not backed up.* leave them out/);
    await assert.rejects(refused.provider.create(inputs), /needs every declared master/);
    assert.deepEqual(refused.steps, []);
    // A backup that is not due again must not block the retirement of that master.
    assert.equal((await refused.provider.check(inputs, preview)).failures, undefined);

    const { provider, steps } = await configuredProvider(stack.deleteLine(masterName(3)), type);
    const { outs = {} } = await provider.create(inputs);
    assert.ok(output in outs);
    assert.deepEqual([...new Set(steps.map((step) => step.do))], kinds);
    assert.equal((await provider.diff("id", outs, inputs)).changes, false);
    assert.equal((await provider.diff("id", outs, { triggers: { values: ["3.11.2"] } })).changes, true);
  });
