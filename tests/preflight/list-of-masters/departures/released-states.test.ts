/**
 * States in which commits 3785390 and ede7d90 remember a retired master, as they wrote them on the lab: the master is
 * over for them too.
 */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import type { RememberedHosts } from "../../../../providers/change/world.ts";
import { unhideProperties } from "../../../../providers/lifecycle/provider.ts";
import type { Inputs } from "../../../../providers/lifecycle/resource-definition.ts";
import { Site } from "./site.ts";
import { type StackRun, Stack } from "./stack.ts";

interface Stored {
  readonly urn: string;
  readonly inputs: Inputs;
  readonly outputs: Inputs;
}

const [m3, at3] = ["master-3.example.com", "192.168.55.21"];
const releasedMasters = {
  "master-0.example.com": "192.168.55.8",
  "master-1.example.com": "192.168.55.12",
  "master-2.example.com": "192.168.55.13",
};
const releasedBalancers = { "lb-0.example.com": "192.168.55.5", "lb-1.example.com": "192.168.55.6" };
const releasedNodes = { "node-0.example.com": "192.168.55.31" };

const quiet = ({ refusals, harm, steps }: StackRun): void => {
  assert.deepEqual([refusals, harm, steps.map(({ title }) => title)], [[], [], []]);
};

for (const commit of ["3785390", "ede7d90"])
  describe(`a state of commit ${commit}`, () => {
    const file = join(import.meta.dirname, `../../../fixtures/states/retired-${commit}.json`);
    const stored = JSON.parse(readFileSync(file, "utf8")) as readonly Stored[];
    const state = Object.fromEntries(
      stored.map(({ urn, inputs, outputs }) => {
        const [, type = "", name = ""] = /:(\w+)::([^:]+)$/.exec(urn) ?? [];
        return [`${type} ${name}`, { inputs: unhideProperties(inputs), outputs: unhideProperties(outputs) }];
      }),
    );
    const known = state["Preflight preflight"]?.inputs["known"] as RememberedHosts;

    /** The lab as it was then, with something at the retired master's address. */
    function site(role: "node" | "master", isInstalledAnew: boolean): Site {
      const found = new Site();
      found.add("inventory", "ansible.example.com", "192.168.55.4");
      for (const [name, address] of Object.entries(releasedBalancers))
        found.add("balancer", name, address, known[name]?.machine);
      for (const [name, address] of Object.entries(releasedNodes)) found.add("node", name, address);
      for (const [name, address] of Object.entries(releasedMasters))
        found.add("master", name, address, known[name]?.machine).member = known[name]?.member ?? "";
      found.add(role, m3, at3, isInstalledAnew ? undefined : known[m3]?.machine);
      return found;
    }

    it("knows who left, and not that it is over", () => {
      const { retired, begun, masters: list } = state["Preflight preflight"]?.inputs ?? {};
      assert.deepEqual([retired, begun, list], [{ [m3]: at3 }, undefined, releasedMasters]);
    });
    for (const isInstalledAnew of [false, true])
      for (const isDeclared of [false, true])
        it(`its machine is a node now${isInstalledAnew ? ", installed anew" : ""}${isDeclared ? ", declared" : ""}: nothing is done, twice`, async () => {
          const stack = new Stack(site("node", isInstalledAnew), structuredClone(state));
          const asked = {
            masters: releasedMasters,
            loadBalancers: releasedBalancers,
            nodes: { ...releasedNodes, ...(isDeclared && { [m3]: at3 }) },
          };
          quiet(await stack.up(asked));
          quiet(await stack.up(asked));
        });
    it("it is a master again: declared, it is taken as it is; not declared, it is refused", async () => {
      const stack = new Stack(site("master", true), structuredClone(state));
      const { refusals, harm } = await stack.up({
        masters: releasedMasters,
        loadBalancers: releasedBalancers,
        nodes: releasedNodes,
      });
      assert.deepEqual(harm, []);
      assert.match(refusals.join(), /left, and is a master of the cluster again/);
      quiet(
        await stack.up({
          masters: { ...releasedMasters, [m3]: at3 },
          loadBalancers: releasedBalancers,
          nodes: releasedNodes,
        }),
      );
    });
  });
