/** Helpers that the tests of the resources' planners share. */
import assert from "node:assert/strict";
import type { Step } from "../../providers/engine/model/step.ts";
import type { World } from "../../providers/engine/model/world.ts";
import { editsOfStep } from "../../providers/engine/pages/steps.ts";
import { withEtcd, worldAfter } from "../support/world.ts";

export const briefSteps = (steps: readonly Step[]): string[] => steps.map((step) => `${step.do} ${step.host}`);

export const onlyStep = (steps: readonly Step[]): Step => {
  const [step, ...more] = steps;
  assert.ok(step !== undefined && more.length === 0, `one step expected, got: ${briefSteps(steps).join(", ")}`);
  return step;
};

/** The lines that an edit takes out and puts in, without context. */
export const changedText = (step: Step | undefined): string[] =>
  (step === undefined ? [] : editsOfStep(step)).flatMap(({ before, after: text }) => {
    const [old, young] = [before.text.split("\n"), text.split("\n")];
    const context = old.filter((line) => young.includes(line)).join("\n");
    assert.equal(young.filter((line) => old.includes(line)).join("\n"), context, "the other lines stay as they were");
    return [
      ...old.filter((line) => !young.includes(line)).map((line) => `-${line}`),
      ...young.filter((line) => !old.includes(line)).map((line) => `+${line}`),
    ];
  });

export const withEtcdVersion = (version: string, world: World): World =>
  withEtcd(world, ({ status }) => ({ status: status && { ...status, version } }));

export const worldAfterSteps = (world: World, steps: readonly Step[]): World => steps.reduce(worldAfter, world);
