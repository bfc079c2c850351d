/** Clones of one VM template share their machine id, so only the system UUID tells them apart. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { type MachineIdentity, confirmsMachine, isSameMachine, machineOf } from "../../providers/formats/machines.ts";

const [uuid, otherUuid] = ["421e2b1a-0c5d-11aa-8054-b4c04f4e3332", "4c4c4544-0042-3510-8054-b4c04f4e3332"];
const [machine, clone, stranger] = [machineOf("ab12", uuid), machineOf("ab12", otherUuid), machineOf("cd34")];

describe("a machine", () => {
  const cases: readonly (readonly [string, seen: MachineIdentity, known: MachineIdentity, boolean])[] = [
    ["both ids are equal", machine, machine, true],
    ["its UUID has the other byte order", machineOf("ab12", "1a2b1e42-5d0c-aa11-8054-b4c04f4e3332"), machine, true],
    ["no UUID was known", machine, machineOf("ab12"), true],
    ["it has another UUID", clone, machine, false],
    ["its UUID was known, but cannot be read", machineOf("ab12", "Permission denied"), machine, false],
    ["it was reinstalled", machineOf("cd34", uuid), machine, false],
    ["neither machine id is known", machineOf(""), machineOf(""), false],
  ];
  for (const [when, seen, known, isSame] of cases)
    it(`is ${isSame ? "" : "not "}recognized if ${when}`, () => assert.equal(isSameMachine(seen, known), isSame));
});

describe("an acknowledgement", () => {
  const cases: readonly (readonly [string, string, others: MachineIdentity[], boolean])[] = [
    ["a machine id that no other machine has", "ab", [machine, stranger], true],
    ["another machine id", "cd", [], false],
    ["only a machine id that a clone shares", "ab", [stranger, clone], false],
    ["a shared machine id and the machine's UUID", `ab:${uuid}`, [stranger, clone], true],
    ["a shared machine id and the clone's UUID", `ab:${otherUuid}`, [stranger, clone], false],
  ];
  for (const [what, text, others, confirms] of cases)
    it(`with ${what} is ${confirms ? "accepted" : "not accepted"}`, () =>
      assert.equal(confirmsMachine(text, machine, others), confirms));
});
