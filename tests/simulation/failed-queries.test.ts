/** Hosts that accept a login, but cannot be read. */
import assert from "node:assert/strict";
import { it } from "node:test";
import { sshDriver } from "../../providers/actions/ssh-driver.ts";
import type { Probes } from "../../providers/engine/lifecycle/probes.ts";
import type { RemoteHost } from "../../providers/remote/host/host.ts";
import { localRunner } from "../../providers/remote/machine/local-host.ts";
import { site } from "../../simulator/model/install.ts";
import { adoptedStack } from "../../simulator/prepared-stacks.ts";
import type { UpOptions } from "../../simulator/stack.ts";
import { kindsInOrder, masterName, nodeName } from "./support.ts";

const [m0, m1] = [masterName(0), masterName(1)];
const expired = "WARNING: Your password has expired.";

/** Runs the real probes against one host, whose shell runs `script` instead of any command. */
const answering =
  (name: string, script: string): UpOptions["probes"] =>
  (simulated) => {
    const ask: RemoteHost["ask"] = (_script, options) => localRunner.ask(script, options);
    const probesOf = (host: RemoteHost): Probes => (host.name === name ? sshDriver.probes : simulated);
    return {
      master: (host, ...rest) => probesOf(host).master({ ...host, ask }, ...rest),
      balancer: (host, ...rest) => probesOf(host).balancer({ ...host, ask }, ...rest),
      node: (host) => probesOf(host).node({ ...host, ask }),
      searchNode: (host, ...rest) => probesOf(host).searchNode({ ...host, ask }, ...rest),
    };
  };
const failingOn = (name: string): UpOptions["probes"] => answering(name, `echo '${expired}' >&2; exit 1`);

for (const [role, name] of Object.entries({
  "the master being retired": m0,
  "a remaining master": m1,
  "a load balancer": site.balancer(0).name,
}))
  it(`refuses a retirement and quotes the host if every command fails on ${role}`, async () => {
    const run = await (await adoptedStack()).deleteLine(m0).up({ probes: failingOn(name) });
    assert.deepEqual(run.steps, []);
    assert.ok(
      run.reasons.some(({ message }) => message.includes(name) && message.includes(expired)),
      run.refusal,
    );
  });

it("postpones the work on a node on which every command fails", async () => {
  const stack = (await adoptedStack()).deleteLine(m0);
  const { notes } = await stack.mustUp({ probes: failingOn(nodeName(0)) });
  assert.ok(notes.some((note) => note.includes("The next run tries again") && note.includes(expired)));
  const { steps } = await stack.mustUp();
  assert.deepEqual(kindsInOrder(steps.filter(({ host }) => host === nodeName(0))), ["edit", "restart-flannel"]);
});
