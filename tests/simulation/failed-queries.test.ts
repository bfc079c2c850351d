/** Hosts that accept a login, but cannot be read. */
import assert from "node:assert/strict";
import { it } from "node:test";
import { sshDriver } from "../../providers/actions/apply-over-ssh.ts";
import { withFramedOutput } from "../../providers/cluster/host/framed-output.ts";
import type { Probes } from "../../providers/engine/lifecycle/probes.ts";
import { hostsFilePath } from "../../providers/formats/hosts-file.ts";
import type { RemoteHost } from "../../providers/remote/host/host.ts";
import { localRunner } from "../../providers/remote/machine/local-host.ts";
import { site } from "../../simulator/model/install.ts";
import { nodeUnit, textOf } from "../../simulator/model/machine.ts";
import { adoptedStack } from "../harness/prepared-stacks.ts";
import type { UpOptions } from "../harness/stack.ts";
import { kindsInOrder, masterName, nodeName, powerOff, refusalOfUp } from "./support.ts";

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
  it(`[slow] refuses a retirement and quotes the host if every command fails on ${role}`, async () => {
    const run = await (await adoptedStack()).deleteLine(m0).up({ probes: failingOn(name) });
    assert.deepEqual(run.steps, []);
    assert.ok(
      run.reasons.some(({ message }) => message.includes(name) && message.includes(expired)),
      run.refusal,
    );
  });

it("[slow] postpones the work on a node on which every command fails", async () => {
  const stack = (await adoptedStack()).deleteLine(m0);
  const { notes } = await stack.mustUp({ probes: failingOn(nodeName(0)) });
  assert.ok(notes.some((note) => note.includes("The next run tries again") && note.includes(expired)));
  const { steps } = await stack.mustUp();
  assert.deepEqual(kindsInOrder(steps.filter(({ host }) => host === nodeName(0))), ["edit", "restart-flannel"]);
});

it("[slow] quotes a login that prints a message instead of running the command, and exits with 0", async () => {
  const run = await (await adoptedStack()).deleteLine(m0).up({ probes: answering(m0, "echo Please log in as centos") });
  assert.match(run.refusal, /Please log in as centos/);
});

for (const name of [m0, nodeName(0)])
  it(`[slow] ${name} is not gone while it accepts a login, and can leave once it is repaired or off`, async () => {
    const stack = (await adoptedStack({ nodes: 2 }, { retireNodes: true }))
      .deleteLine(name)
      .acknowledge(`host-gone:${name}`);
    stack.cluster.machine(name).commandError = expired;
    const { reasons, steps } = await stack.up();
    assert.deepEqual([reasons.map(({ code, risks }) => [code, risks]), steps], [[["leaving-unreachable", []]], []]);
    assert.match(reasons[0]?.message ?? "", /accepts a login.*password has expired.*Power \S+ off/s);
    await powerOff(stack.copy(), name).mustUp();
    stack.cluster.machine(name).commandError = undefined;
    await stack.mustUp();
  });

it("[slow] a machine that cannot be read is gone only if its machine id is another one", async () => {
  const stack = powerOff(await adoptedStack(), m0)
    .deleteLine(m0)
    .acknowledge(`host-gone:${m0}`);
  const withId = (id: string) => ({ probes: answering(m0, withFramedOutput(`value machine-id ${id}`)) });
  assert.match((await stack.up(withId(stack.cluster.machine(m0).id))).refusal, /accepts a login/);
  await stack.mustUp(withId("0123abcd"));
});

it("[slow] a master whose API server is an endpoint is not gone, although its Node is NotReady", async () => {
  const stack = (await adoptedStack()).deleteLine(m0).acknowledge(`host-gone:${m0}`);
  stack.cluster.stopService(Object.assign(stack.cluster.machine(m0), { ssh: false }), nodeUnit);
  assert.match(await refusalOfUp(stack), /acknowledged as gone, but it is still running/);
  await powerOff(stack, m0).mustUp();
});

it("[slow] the report does not call a retired host off while it accepts a login", async () => {
  const stack = (await adoptedStack()).deleteLine(m0);
  await stack.mustUp();
  stack.cluster.machine(m0).commandError = expired;
  const { done, hosts } = await stack.acknowledge(`host-gone:${m0}`).report();
  assert.deepEqual([done, hosts[0]?.state], [false, "unchecked"]);
});

it("keeps an /etc/hosts entry until every file that may need it has been searched", async () => {
  const stack = (await adoptedStack({ hostsFiles: true }, { etcHosts: "clean" })).deleteLine(m0);
  const hasEntry = (): boolean => textOf(stack.cluster.machine(m1), hostsFilePath).includes(m0);
  const hostLeftovers = () => Promise.resolve({ named: [], unread: ["/etc/fstab could not be read"], cut: "" });
  await stack.mustUp({ probes: () => ({ hostLeftovers }) });
  assert.equal(hasEntry(), true);
  await stack.mustUp();
  assert.equal(hasEntry(), false);
});
