/** A recovery must not discard the data of a working cluster, or start a second cluster beside the old one. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { decideScope } from "../../../providers/actions/recovery/scope.ts";
import type { RecoverySurvey } from "../../../providers/actions/recovery/survey.ts";
import { refuseRecovery } from "../../../providers/checks/recovery/refusals.ts";
import type { RecoveryRequest } from "../../../providers/formats/recovery-record.ts";
import {
  recoveryRequestFrom,
  snapshotSetOf,
  surveyOf,
  withSilentMembers,
  worldWithQuorum,
  worldWithoutQuorum,
} from "../../support/recovery-survey.ts";
import { master, masterAddress, unreachable } from "../../support/world.ts";

const [set, member] = [{ set: snapshotSetOf(1).name }, { member: master(0) }];

const codesOf = (survey: RecoverySurvey, request: RecoveryRequest): string[] =>
  refuseRecovery(survey, decideScope(survey, request, "new")).map(({ code }) => code);

describe("the sources that a recovery accepts", () => {
  const requests = {
    member: recoveryRequestFrom(member),
    set: recoveryRequestFrom(set),
    "roll-back": recoveryRequestFrom(set, { rollBack: true }),
  };
  const cases = [
    ["with a quorum", worldWithQuorum, ["roll-back"]],
    ["while the members run, but do not answer", withSilentMembers(worldWithQuorum, 0, 1, 2), ["member", "roll-back"]],
    ["without a quorum", worldWithoutQuorum, ["member", "set", "roll-back"]],
  ] as const;
  for (const [when, world, accepted] of cases)
    it(`${when}: ${accepted.join(", ")}`, () => {
      for (const [name, request] of Object.entries(requests))
        assert.deepEqual(
          codesOf(surveyOf(world), request),
          accepted.some((each) => each === name) ? [] : ["quorum-present"],
          name,
        );
    });
});

describe("a recovery without an unreachable master", () => {
  const world = unreachable(worldWithoutQuorum, master(2));
  const request = recoveryRequestFrom(member, { gone: [master(2)] });
  const withPortCheck = (result: RecoverySurvey["ports"][string]): RecoverySurvey =>
    surveyOf(world, { ports: { [master(0)]: { open: [] }, [master(1)]: result } });

  it("needs --gone", () => {
    assert.deepEqual(codesOf(surveyOf(world), { ...request, gone: [] }), ["gone-not-confirmed"]);
    assert.deepEqual(codesOf(surveyOf(world), request), []);
  });

  for (const port of [2379, 2380, 8443])
    it(`is refused while any survivor gets an answer from the master's port ${port}`, () =>
      assert.deepEqual(codesOf(withPortCheck({ open: [`${masterAddress(2)}:${port}`] }), request), [
        "gone-host-answers",
      ]));

  it("is refused if a survivor could not check the master's ports", () =>
    assert.deepEqual(codesOf(withPortCheck({ unknown: "curl: command not found" }), request), ["host-check-failed"]));

  it("is refused while the master accepts a login, although its ports are closed", () => {
    const hosts = { ...world.hosts, [master(2)]: { unreachable: "Input/output error", answered: {} } };
    assert.deepEqual(codesOf(surveyOf({ ...world, hosts }), request), ["gone-host-answers"]);
  });
});
