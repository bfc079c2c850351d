/** Tells the master being retired from another machine at its address. */
import assert from "node:assert/strict";
import { it } from "node:test";
import { withoutForeignMachines } from "../../../providers/engine/model/foreign-machines.ts";
import type { World } from "../../../providers/engine/model/world.ts";
import { ifReachable, isReachable } from "../../../providers/formats/facts.ts";
import { machineOf } from "../../../providers/formats/machines.ts";
import { master, removalPlanOf } from "../../support/world.ts";

const name = master(3);
const { world, change } = removalPlanOf(4, [3]);
const facts = ifReachable(world.hosts[name]) ?? assert.fail();
const [own, other] = [machineOf(facts.identity.machineId), machineOf("0".repeat(32))];
const probeFailure = { unreachable: "Input/output error" };

const cases: readonly (readonly [string, World["hosts"][string], boolean])[] = [
  ["has the stored machine id", facts, false],
  ["has another machine id", { ...facts, identity: { ...facts.identity, ...other } }, true],
  ["does not answer", probeFailure, false],
  ["accepts a login, but reports nothing", { ...probeFailure, answered: {} }, false],
  ["reports only the stored machine id", { ...probeFailure, answered: { machine: own } }, false],
  ["reports only another machine id", { ...probeFailure, answered: { machine: other } }, true],
];

for (const [what, seen, isOther] of cases)
  it(`a host that ${what} is ${isOther ? "" : "not "}taken for another machine`, () => {
    const state = { ...world, hosts: { ...world.hosts, [name]: seen } };
    const result = withoutForeignMachines(state, change, { [name]: { machine: own } }).hosts[name];
    if (isOther) assert.equal(!isReachable(result) && result?.isOtherMachine, true);
    else assert.deepEqual(result, seen);
  });
