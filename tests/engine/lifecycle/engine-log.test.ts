import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { it } from "node:test";
import { engineCommand } from "../../../providers/engine/lifecycle/engine-log.ts";
import { PulumiArgs } from "../../../providers/formats/pulumi-args.ts";

const always = "name: x\noptions:\n  refresh: always # a comment\n";

const cases: readonly (readonly [command: string, project: string, expected: boolean, variable?: string])[] = [
  ["up --yes", always, true],
  ["-s prod preview", always, true],
  ["up --refresh=false", always, false],
  ["up", always, false, "false"],
  ["up --refresh", "name: x\n", true],
  ["up -r", "", true],
  ["up -yr", "", true],
  ["up -yr=false", always, false],
  ["up -m refresh", always, true],
  ["up", "name: x\n", false],
  ["up", "{", false],
  ["up", '{"options": {"refresh": "always"}}', true],
  ["refresh --yes", always, false],
  ["refresh --stack up", always, false],
  ["preview --expect-no-changes", always, true],
  ["preview --save-plan=plan.json", always, true],
  ["up --plan plan.json", always, true],
  ["destroy", always, false],
];

for (const [command, project, expected, variable] of cases)
  it(`${command} with ${JSON.stringify([project, variable])}: ${expected}`, (t) => {
    const folder = mkdtempSync(join(tmpdir(), "project-"));
    t.after(() => rmSync(folder, { recursive: true }));
    writeFileSync(join(folder, "Pulumi.yaml"), project);
    const args = new PulumiArgs(command.split(" "), { PULUMI_OPTION_REFRESH: variable });
    assert.equal(engineCommand(args, "", folder).isRefreshedPlan, expected);
  });

it("the value of an option is not taken for a command or another option", () => {
  const read = (words: string) => engineCommand(new PulumiArgs(words.split(" ")), "/dev/pts/0");
  const plain = {
    showsDiff: false,
    isRefresh: false,
    isRefreshedPlan: false,
    isTty: true,
    isDestroy: false,
    expectsNoChanges: false,
    savesPlan: false,
    planFile: undefined,
  };
  assert.deepEqual(read("up -r=0 -s refresh -m --diff"), plain);
  assert.deepEqual(read("refresh -yj --non-interactive"), { ...plain, showsDiff: true, isRefresh: true, isTty: false });
});

it("an up that pulumi holds to its own preview counts as saving a plan", () => {
  const savesPlan = (words: string, PULUMI_EXPERIMENTAL?: string) =>
    engineCommand(new PulumiArgs(words.split(" "), { PULUMI_EXPERIMENTAL }), "").savesPlan;
  assert.deepEqual(
    [savesPlan("up --strict"), savesPlan("up", "true"), savesPlan("preview", "1"), savesPlan("up")],
    [true, true, false, false],
  );
});
