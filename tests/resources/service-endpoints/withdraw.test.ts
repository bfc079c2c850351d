/** How an API's address is taken out of the `kubernetes` service, and through whom: etcd may run elsewhere. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { withdrawEndpoint } from "../../../providers/actions/apply-withdraw-endpoint.ts";
import { endpointScript } from "../../../providers/cluster/api/endpoint-scripts.ts";
import type { StepContext } from "../../../providers/engine/lifecycle/session.ts";
import { withStaying } from "../../../providers/engine/model/change-edits.ts";
import { stayingHosts } from "../../../providers/engine/model/change-hosts.ts";
import { noSharedFacts } from "../../../providers/engine/model/shared-facts.ts";
import type { Change } from "../../../providers/engine/model/world.ts";
import { PlayedHost, shells } from "../../support/fake-host.ts";
import { master, removalPlanOf } from "../../support/world.ts";

const [m0, m1, m2, m3] = [0, 1, 2, 3].map(master) as [string, string, string, string];
const { change } = removalPlanOf(4, [3]);

/** The same change, with members of etcd on these masters alone. */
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

/** What each host is asked for, in order: `lease` and `endpoint`. */
async function asked(name: string, wanted: Change, broken = ""): Promise<{ asked: string[]; said: string[] }> {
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
  await withdrawEndpoint({ session, change: wanted, learnt: noSharedFacts, say: (text) => lines.push(text) }, name);
  return { asked: all, said: lines };
}

describe("an API's address goes out of the kubernetes service", () => {
  it("through one other master, which has a member of etcd too", async () => {
    assert.deepEqual((await asked(m0, change)).asked, [`${m1}: lease, endpoint`]);
    assert.deepEqual((await asked(m3, change)).asked, [`${m0}: lease, endpoint`]);
  });
  it("with etcd on hosts of its own: the lease through one of them, the endpoint through a master", async () => {
    const [name, address] = ["etcd-0.example.com", "192.0.2.50"];
    const apart = withStaying(change, {
      ...stayingHosts(withMembersOn()),
      [name]: { address, roles: ["etcd"] as const },
    });
    assert.deepEqual((await asked(m0, apart)).asked, [`${name}: lease`, `${m1}: endpoint`]);
  });
  it("with etcd on some masters: rather through one of those", async () => {
    assert.deepEqual((await asked(m0, withMembersOn(m0, m2))).asked, [`${m2}: lease, endpoint`]);
    assert.deepEqual((await asked(m0, withMembersOn(m0))).asked, [`${m0}: lease`, `${m1}: endpoint`]);
  });
  it("what fails is told with what it means, and ends nothing", async () => {
    const { said } = await asked(m0, change, m1);
    assert.deepEqual(said, [`pods may be sent to the API of ${m0} for up to 25 s after its end: it is away`]);
  });
});

const [own, other, third] = ["192.0.2.1", "192.0.2.10", "192.0.2.11"];
const three = [other, third, own];
/** The service's addresses at each look, the exit status of each patch, the places patched, and the script's status. */
const races: [string, string[][], number[], number[], number][] = [
  ["it is still there", [three], [0], [2], 0],
  ["it is gone before the look", [[other, third]], [], [], 0],
  ["it goes between the look and the patch", [three, [other, third]], [1], [2], 0],
  ["another goes between the look and the patch", [three, [other, own]], [1, 0], [2, 1], 0],
  ["every patch is refused", [three, three], [1, 1], [2, 2], 1],
  ["it is the last one", [[own]], [], [], 1],
];

for (const shell of shells)
  describe(`the other APIs change the service at the same time (${shell})`, () => {
    for (const [what, looks, patches, places, code] of races)
      it(what, async (context) => {
        const host = new PlayedHost();
        context.after(() => host.remove());
        host.file("looks", looks.map((addresses) => `${addresses.join(" ")}\n`).join(""));
        host.file("patches", patches.map((status) => `${status}\n`).join(""));
        host.fake(
          "oc",
          `next() { head -n 1 "$HERE/$1"; sed -i 1d "$HERE/$1"; }
case $* in *" get "*) next looks | tr ' ' '\\n' ;; *) echo "$*" >>"$HERE/told"; exit "$(next patches)" ;; esac`,
        );
        const answer = await host.run(endpointScript(own), shell);
        const patched = [...host.read("told").matchAll(/"remove","path":"\/subsets\/0\/addresses\/(\d+)"/g)];
        assert.deepEqual([patched.map(([, place]) => Number(place)), answer.code], [places, code], answer.stderr);
      });
  });
