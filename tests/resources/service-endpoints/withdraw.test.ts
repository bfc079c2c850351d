/** Tests how an API's address is removed from the `kubernetes` service, and on which hosts the commands run. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { withdrawEndpoint } from "../../../providers/actions/apply-withdraw-endpoint.ts";
import { removeEndpointScript } from "../../../providers/cluster/api/change-scripts.ts";
import type { StepContext } from "../../../providers/engine/lifecycle/session.ts";
import { withStaying } from "../../../providers/engine/model/change-edits.ts";
import { stayingHosts } from "../../../providers/engine/model/change-hosts.ts";
import { noSharedFacts } from "../../../providers/engine/model/shared-facts.ts";
import type { Change } from "../../../providers/engine/model/world.ts";
import { FakeShellHost, shells } from "../../support/fake-host.ts";
import { master, removalPlanOf } from "../../support/world.ts";

const [m0, m1, m2, m3] = [0, 1, 2, 3].map(master) as [string, string, string, string];
const { change } = removalPlanOf(4, [3]);

/** Returns the Change with etcd members on only these masters. */
const withMembersOn = (...members: readonly string[]): Change =>
  withStaying(
    change,
    Object.fromEntries(
      Object.entries(stayingHosts(change)).map(([name, host]) => {
        const others = host.roles.filter((role) => role !== "etcd");
        return [name, members.includes(name) ? host : { ...host, roles: others }];
      }),
    ),
  );

/** Returns the commands (`lease` and `endpoint`) that each host receives, in order. */
async function commandsByHost(name: string, wanted: Change, broken = ""): Promise<{ asked: string[]; said: string[] }> {
  const [all, lines]: [string[], string[]] = [[], []];
  const host = (called: string, address: string) => ({
    name: called,
    address,
    run: (script: string) => {
      const does = [
        ...(script.includes("masterleases") ? ["lease"] : []),
        ...(script.includes("patch endpoints") ? ["endpoint"] : []),
      ];
      all.push(`${called}: ${does.join(", ")}`);
      return called === broken ? Promise.reject(new Error("it is away")) : Promise.resolve({ code: 0, stdout: "" });
    },
  });
  const session = { host } as unknown as StepContext["session"];
  await withdrawEndpoint(
    { session, change: wanted, sharedFacts: noSharedFacts, log: (text) => lines.push(text) },
    name,
  );
  return { asked: all, said: lines };
}

describe("an API's address is removed from the kubernetes service", () => {
  it("through one other master that also runs an etcd member", async () => {
    assert.deepEqual((await commandsByHost(m0, change)).asked, [`${m1}: lease, endpoint`]);
    assert.deepEqual((await commandsByHost(m3, change)).asked, [`${m0}: lease, endpoint`]);
  });
  it("with separate etcd hosts, through an etcd host for the lease and through a master for the endpoint", async () => {
    const [name, address] = ["etcd-0.example.com", "192.0.2.50"];
    const apart = withStaying(change, {
      ...stayingHosts(withMembersOn()),
      [name]: { address, roles: ["etcd"] as const },
    });
    assert.deepEqual((await commandsByHost(m0, apart)).asked, [`${name}: lease`, `${m1}: endpoint`]);
  });
  it("preferably through a master that runs etcd, if only some masters do", async () => {
    assert.deepEqual((await commandsByHost(m0, withMembersOn(m0, m2))).asked, [`${m2}: lease, endpoint`]);
    assert.deepEqual((await commandsByHost(m0, withMembersOn(m0))).asked, [`${m0}: lease`, `${m1}: endpoint`]);
  });
  it("a failure is reported with its consequence, and does not stop the run", async () => {
    const { said } = await commandsByHost(m0, change, m1);
    assert.deepEqual(said, [
      `could not remove ${m0} (192.168.55.8) from the kubernetes Service. Requests from pods may fail for up to 25 s after its API server stops. The run continues, and no action is needed. Cause: it is away`,
    ]);
  });
});

const [own, other, third] = ["192.0.2.1", "192.0.2.10", "192.0.2.11"];
const three = [other, third, own];
/** Each case: a title, the addresses at each query, each patch's exit status, the patched indexes, the final status. */
const races: [string, string[][], number[], number[], number][] = [
  ["it is still there", [three], [0], [2], 0],
  ["it is gone before the read", [[other, third]], [], [], 0],
  ["it disappears between the read and the patch", [three, [other, third]], [1], [2], 0],
  ["another address disappears between the read and the patch", [three, [other, own]], [1, 0], [2, 1], 0],
  ["every patch is refused", [three, three], [1, 1], [2, 2], 1],
  ["it is the last one", [[own]], [], [], 1],
];

for (const shell of shells)
  describe(`the other APIs change the service at the same time (${shell})`, () => {
    for (const [what, looks, patches, places, code] of races)
      it(what, async (context) => {
        const host = new FakeShellHost();
        context.after(() => host.remove());
        host.file("looks", looks.map((addresses) => `${addresses.join(" ")}\n`).join(""));
        host.file("patches", patches.map((status) => `${status}\n`).join(""));
        host.fake(
          "oc",
          `next() { head -n 1 "$HERE/$1"; sed -i 1d "$HERE/$1"; }
case $* in *" get "*) next looks | tr ' ' '\\n' ;; *) echo "$*" >>"$HERE/told"; exit "$(next patches)" ;; esac`,
        );
        const answer = await host.run(removeEndpointScript(own), shell);
        const patched = [...host.read("told").matchAll(/"remove","path":"\/subsets\/0\/addresses\/(\d+)"/g)];
        assert.deepEqual([patched.map(([, place]) => Number(place)), answer.code], [places, code], answer.stderr);
      });
  });
