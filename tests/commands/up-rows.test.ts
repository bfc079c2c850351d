/** Tests the lines of the progress display, and when `up` uses it. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { canDisplayProgress } from "../../commands/pulumi-args.ts";
import { relevantOutput } from "../../commands/up/pulumi-output.ts";
import { PlanRows } from "../../commands/up/rows.ts";
import type { DisplayRow, ProgressEvent } from "../../providers/engine/lifecycle/progress-events.ts";
import { fc } from "../support/fast-check.ts";

const planRow = (what: string, ...resources: string[]): DisplayRow => ({
  key: what,
  what,
  on: `the ${what} of master-3`,
  resources,
});
const [backup, pools, drain] = [
  planRow("backup", "Backup"),
  planRow("pools", "lb-0", "lb-1"),
  planRow("drain", "Drain"),
];
const step = (row: DisplayRow, resource: string): ProgressEvent => ({ is: "step", row, resource, text: "1/1 work …" });
const end = (resource: string, hasFailed = false): ProgressEvent => ({ is: "end", resource, hasFailed });

/** The events are one second apart. */
function rowsAfter(plan: readonly DisplayRow[], ...events: readonly ProgressEvent[]): PlanRows {
  const rows = new PlanRows();
  for (const [at, event] of [{ is: "plan", id: "7f3a", rows: plan } as const, ...events].entries())
    rows.take({ ...event, at: at * 1000 });
  return rows;
}

const halfway = [step(backup, "Backup"), end("Backup"), step(pools, "lb-0"), end("lb-0"), step(pools, "lb-1")];
const statesOf = (rows: PlanRows) => rows.rowLines(79, 9000).map(({ state }) => state);

test("shows each row's state and time, and what the running step waits for", () => {
  const rows = rowsAfter([backup, pools, drain], ...halfway, {
    is: "status",
    resource: "lb-1",
    text: "waiting for \x1b[2J",
  });
  assert.deepEqual(
    rows.liveLines(64, 24, 20_000, "idle").map(({ text }) => text),
    [
      "  1 done    backup        the backup of master-3           1.0 s",
      "  2 running pools         the pools of master-3             17 s",
      "            1/1 work",
      "            waiting for \\x1b[2J",
      "  3 waiting drain         the drain of master-3",
    ],
  );
});

test("a log gets a whole line when a row starts or ends, and one that says what it waits for", () => {
  const long = { ...pools, on: "a long text, ".repeat(20) };
  const rows = rowsAfter([backup, long, drain]);
  const linesAt = (at: number) => rows.newLogLines(at).map(({ text }) => text);
  assert.equal(rows.waitLine(0, "idle").text, "idle");
  const lines = halfway.flatMap((event, n) => {
    rows.take({ ...event, at: n * 1000 });
    return linesAt(n * 1000);
  });
  assert.deepEqual(lines, [
    "  1 running backup        the backup of master-3",
    "  1 done    backup        1.0 s",
    `  2 running pools         ${long.on.trim()}`,
  ]);
  rows.take({ is: "status", resource: "lb-1", text: "   waiting for \x1b[2J", at: 5000 });
  assert.equal(
    rows.waitLine(20_000, "idle").text,
    "  2 running pools         for 18 s: 1/1 work; waiting for \\x1b[2J",
  );
  rows.finish(false, 21_000);
  assert.deepEqual(linesAt(21_000), [
    "  2 stopped pools         19 s",
    "  3 not run drain         the drain of master-3",
  ]);
});

test("names the slow queries below everything else, until they have finished", () => {
  const wait = { is: "wait", text: "waiting for master-0 (collecting facts)" } as const;
  const linesAfter = (...events: ProgressEvent[]) =>
    rowsAfter([], ...events)
      .liveLines(64, 24, 9000, "idle")
      .map(({ text }) => text);
  assert.deepEqual(linesAfter(wait), ["idle", wait.text]);
  assert.deepEqual(linesAfter(wait, { is: "wait", text: "" }), ["idle"]);
});

test("tells a failure from an interruption, and from work that was not needed", () => {
  const ended = (hasSucceeded: boolean, ...events: ProgressEvent[]) => {
    const rows = rowsAfter([backup, pools, drain], ...halfway, ...events);
    rows.finish(hasSucceeded, 9000);
    return statesOf(rows);
  };
  assert.deepEqual(ended(false, end("lb-1", true)), ["done", "failed", "not run"]);
  assert.deepEqual(ended(false, { is: "interrupted", text: "" }, end("lb-1", true)), ["done", "stopped", "not run"]);
  assert.deepEqual(ended(true, end("lb-1")), ["done", "done", "skipped"]);
});

test("without a preview, a row appears when it starts", () =>
  assert.deepEqual(statesOf(rowsAfter([], ...halfway)), ["done", "running"]));

test("fits any terminal, and keeps the running row on it", () => {
  const plan = Array.from({ length: 16 }, (_, n) => planRow(`row ${n}`, `r${n}`));
  const sizes = fc.tuple(
    fc.integer({ min: 20, max: 200 }),
    fc.integer({ min: 1, max: 40 }),
    fc.nat(15),
    fc.string({ maxLength: 400, size: "max" }),
  );
  fc.assert(
    fc.property(sizes, ([width, height, current, text]) => {
      const events = plan.slice(0, current + 1).flatMap((row, n) => [step(row, `r${n}`), end(`r${n}`)]);
      const rows = rowsAfter(plan, ...events.slice(0, -1), { is: "status", resource: `r${current}`, text });
      const lines = rows.liveLines(width, height, 60_000, "idle");
      assert.ok(lines.length <= height && lines.every((line) => line.text.length <= width));
      assert.ok(lines.some(({ state }) => state === "running"));
    }),
    { seed: 1 },
  );
});

test("pulumi's own output is kept for every option that the display does not know", () => {
  const isDisplayed = (words: string, environment = {}, isTerminal = true): boolean =>
    canDisplayProgress(words.split(" "), environment, isTerminal);
  assert.deepEqual(
    ["preview", "up", "up -y --non-interactive"].map((words) => isDisplayed(words, {}, false)),
    [true, true, true],
  );
  assert.deepEqual(
    ["up", "-s prod up -m text", "up -yf", "preview"].filter((words) => !isDisplayed(words)),
    [],
  );
  const others = [
    "preview --diff",
    "up --table",
    "up --diff",
    "up --json",
    "up -t urn",
    "up -f",
    "up --yes=false",
    "refresh",
  ];
  assert.deepEqual(
    others.filter((words) => isDisplayed(words)),
    [],
  );
  assert.equal(isDisplayed("up", { PULUMI_OPTION_DIFF: "1" }), false);
});

test("without a preview, a shared row has the text of each resource", () => {
  const [first, second] = ["lb-0", "lb-1"].map((name) => step({ ...pools, on: name, resources: [name] }, name));
  const rows = rowsAfter([], first ?? assert.fail(), second ?? assert.fail(), end("lb-0"));
  assert.match(rows.rowLines(79, 9000)[0]?.text ?? "", /running pools +lb-0; lb-1 /);
});

test("a warning that Pulumi repeats for every resource is shown once", () => {
  const warnings = ["Preflight (preflight)", "NodeDrain (drain)"].flatMap((name) => [
    `  pulumi-nodejs:dynamic/openshift:${name}:`,
    "    warning: The inputs are not known.",
    "",
  ]);
  assert.equal(relevantOutput(["Diagnostics:", ...warnings]), "warning: The inputs are not known.");
});

test("a row is dropped although it follows pulumi's sign of life on the same line", () => {
  const row = " ~  pulumi-nodejs:dynamic/openshift:CertificateAuthority certificate-authority updating (0s) ";
  assert.equal(relevantOutput([`@ updating....${row}`, "@ updating.....", "error: cancelled"]), "error: cancelled");
});
