/** Tests states with a retired master that commits 3785390 and ede7d90 wrote on the lab. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import { unhideProperties } from "../../providers/engine/lifecycle/provider.ts";
import type { KnownIdentities } from "../../providers/engine/model/world.ts";
import { mapValues } from "../../providers/formats/collections.ts";
import { addressesOf } from "../../providers/formats/roles.ts";
import { addMaster, addNode, installCluster, site } from "../../simulator/model/install.ts";
import { Stack } from "../harness/stack.ts";
import { type CheckpointResource, assumeIdentities, resourcesIn } from "./stored-state.ts";
import { assertNoAction, refusalOfUp } from "./support.ts";

const fourth = site.master(3);

for (const commit of ["3785390", "ede7d90"])
  describe(`a state of commit ${commit}`, () => {
    const file = join(import.meta.dirname, `../fixtures/states/retired-${commit}.json`);
    const resources = resourcesIn(JSON.parse(readFileSync(file, "utf8")) as CheckpointResource[]);
    const inputs = unhideProperties(resources["Preflight"]?.inputs ?? {});
    const known = inputs["known"] as KnownIdentities;

    /** Returns a stack with the recorded state, on a model of the lab with three masters. */
    function opened(): Stack {
      const cluster = installCluster({ masters: 3 });
      assumeIdentities(
        cluster,
        mapValues(known, ({ machine, member }) => ({ machine: machine?.machineId ?? "", member })),
      );
      return new Stack(cluster).restoreState({ resources });
    }

    it("records which master left, but not that its retirement is finished", () => {
      assert.deepEqual(
        [inputs["retired"], inputs["begun"], inputs["masters"]],
        [{ [fourth.name]: fourth.address }, undefined, addressesOf(opened().config.masters)],
      );
    });

    for (const isReinstalled of [false, true])
      for (const isDeclared of [false, true])
        it(`[slow] changes nothing in two runs if the machine is now a node${isReinstalled ? ", reinstalled" : ""}${isDeclared ? ", declared" : ""}`, async () => {
          const stack = opened();
          addNode(stack.cluster, fourth, isReinstalled ? undefined : known[fourth.name]?.machine?.machineId);
          if (isDeclared) stack.putLine(fourth.name);
          await assertNoAction(stack);
          await assertNoAction(stack);
        });

    it("refuses a host that is a master again until it is declared, and then accepts it unchanged", async () => {
      const stack = opened();
      addMaster(stack.cluster, fourth, { everywhere: true });
      assert.match(await refusalOfUp(stack), /was retired, but it is a master of the cluster again/);
      await assertNoAction(stack.putLine(fourth.name));
    });
  });
