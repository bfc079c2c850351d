import assert from "node:assert/strict";
import { it } from "node:test";
import { isRefreshedPlan } from "../../../providers/engine/lifecycle/refresh-option.ts";

const always = "name: x\noptions:\n  refresh: always # a comment\n";

const cases: readonly (readonly [command: string, project: string, expected: boolean, variable?: string])[] = [
  ["up --yes", always, true],
  ["-s prod preview", always, true],
  ["up --refresh=false", always, false],
  ["up", always, false, "false"],
  ["up --refresh", "name: x\n", true],
  ["up -r", "", true],
  ["up", "name: x\n", false],
  ["up", "{", false],
  ["up", '{"options": {"refresh": "always"}}', true],
  ["refresh --yes", always, false],
  ["refresh --stack up", always, false],
  ["preview --expect-no-changes", always, false],
  ["preview --save-plan=plan.json", always, false],
  ["up --plan plan.json", always, false],
  ["destroy", always, false],
];

for (const [command, project, expected, variable] of cases)
  it(`${command} with ${JSON.stringify([project, variable])}: ${expected}`, () =>
    assert.equal(isRefreshedPlan(command.split(" "), { PULUMI_OPTION_REFRESH: variable }, project), expected));
