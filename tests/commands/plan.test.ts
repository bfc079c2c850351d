/** Tests the options of `plan`, `doctor` and `up --approved`. */
import assert from "node:assert/strict";
import { existsSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { parseApprovedOption, upApproved } from "../../commands/approved.ts";
import { printOrWrite } from "../../commands/command-line.ts";
import { planFileVariable } from "../../providers/engine/lifecycle/approval.ts";
import { planDocument } from "../../providers/engine/pages/document.ts";
import { approvedPlanEnvVar } from "../../providers/remote/record/origin.ts";
import { planOf } from "../engine/pages/plan.ts";
import { mastersOf, removalPlanOf } from "../support/world.ts";

const split = (text: string): string[] => text.split(" ").filter(Boolean);

test("--approved is removed from pulumi's arguments, and requires a preview", () => {
  for (const words of ["up --approved 7f3a --yes", "up --approved=7f3a --yes"])
    assert.deepEqual(parseApprovedOption(split(words)), { approved: "7f3a", rest: ["up", "--yes"] });
  assert.throws(
    () => parseApprovedOption(split("up --approved")),
    /--approved needs a value\. Pass the ID of the plan/,
  );
  for (const skip of ["-f", "-yf", "-fy", "-yf=1", "--skip-preview=T", "-f=false -f"])
    assert.throws(() => parseApprovedOption(split(`up ${skip} --approved 7f3a`)), /Remove --skip-preview/, skip);
  for (const other of ["-f=false", "-f --skip-preview=0", "-m -f", "-ymf"])
    assert.equal(parseApprovedOption(split(`up ${other} --approved 7f3a`)).approved, "7f3a", other);
  assert.throws(
    () => parseApprovedOption(split("up --approved 7f3a"), { PULUMI_OPTION_SKIP_PREVIEW: "true" }),
    /Unset PULUMI_OPTION_SKIP_PREVIEW/,
  );
  assert.throws(() => parseApprovedOption(split("up -m --approved=7f3a")), /--approved needs a value/);
});

test("a preview that produces a different plan is refused, and the differences are shown", async (t) => {
  const folder = mkdtempSync(join(tmpdir(), "approved-"));
  const file = join(folder, "approved.json");
  t.after(() => rmSync(folder, { recursive: true }));
  const of = (acknowledge: string[]) => {
    const { world, change } = removalPlanOf(4, [3], acknowledge);
    return planDocument(planOf(world, change, mastersOf(4)), new Date());
  };
  const [approved, other] = [of([]), of(["authority-lost"])];
  // PowerShell adds a byte order mark.
  writeFileSync(file, `\uFEFF${JSON.stringify(approved)}\r\n`);
  const messages: string[] = [];
  t.mock.method(console, "error", (text: string) => messages.push(text));
  let used = "";
  const code = await upApproved(file, (environment) => {
    assert.equal(environment[approvedPlanEnvVar], approved.plan);
    used = environment[planFileVariable] ?? "";
    writeFileSync(used, JSON.stringify({ ...other, approval: { plan: other.plan, parts: [] } }));
    return Promise.resolve(255);
  });
  assert.equal(code, 255);
  assert.deepEqual(messages, [
    "Differences from the approved plan:\n  only in the current plan: acknowledged risk authority-lost",
  ]);
  assert.ok(!existsSync(used) && readFileSync(file, "utf8") !== "");
});

test("a missing plan file is refused before pulumi starts", () =>
  assert.rejects(
    upApproved("/nonexistent/plan.json", () => assert.fail()),
    /plan\.json does not exist/,
  ));

test("a plan file that cannot be read is not called invalid", () =>
  assert.rejects(
    upApproved(import.meta.dirname, () => assert.fail()),
    /cannot be read \(EISDIR\)/,
  ));

test("an approved run that succeeds without making a plan is reported as failed", () =>
  assert.rejects(
    upApproved("7f3a-91c2-0b5d", () => Promise.resolve(0)),
    /The preview made no plan/,
  ));

test("only its owner can read a new file from --output", (t) => {
  const [folder, umask] = [mkdtempSync(join(tmpdir(), "output-")), process.umask(0o022)];
  t.after(() => {
    process.umask(umask);
    rmSync(folder, { recursive: true });
  });
  printOrWrite("the plan", join(folder, "plan.md"));
  assert.equal(statSync(join(folder, "plan.md")).mode & 0o777, 0o600);
});
