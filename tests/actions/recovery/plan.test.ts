/** The order of a recovery's steps keeps clients away from the old data. */
import assert from "node:assert/strict";
import { it } from "node:test";
import { planRecovery } from "../../../providers/actions/recovery/plan.ts";
import { decideScope } from "../../../providers/actions/recovery/scope.ts";
import { diskAt, recoveryRequestFrom, surveyOf, worldWithoutQuorum } from "../../support/recovery-survey.ts";
import { master } from "../../support/world.ts";

const [m0, m1, m2] = [master(0), master(1), master(2)];

for (const [what, leaveOut, members] of [
  ["all members take part", [], [m0, m1, m2]],
  ["a member is left out", [m2], [m0, m1]],
] as const)
  it(`if ${what}, every API server and then every old member stops before any data is replaced`, () => {
    const world = worldWithoutQuorum;
    const scope = decideScope(surveyOf(world), recoveryRequestFrom({ member: m0 }, { leaveOut: [...leaveOut] }), "new");
    const actions = planRecovery({ ...scope, world, data: diskAt(500), backup: undefined }).flatMap((step) => {
      if (step.do === "stop-pods") return `${step.host}: stop ${step.manifests.join()}`;
      return step.do === "replace-data" ? `${step.host}: replace data` : [];
    });
    assert.deepEqual(actions, [
      ...[m0, m1, m2].map((host) => `${host}: stop apiserver.yaml,controller.yaml`),
      ...[m0, m1, m2].map((host) => `${host}: stop etcd.yaml`),
      ...members.map((host) => `${host}: replace data`),
    ]);
  });
