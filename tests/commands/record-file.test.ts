/** Tests `record` on transcripts that are long, truncated or altered. */
import assert from "node:assert/strict";
import { appendFileSync, existsSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { recordHtml } from "../../commands/documents/record-html.ts";
import { evidenceOf } from "../../commands/evidence.ts";
import { verifyRecord } from "../../commands/recorded-lines.ts";
import { parseRecord } from "../../providers/remote/record/read.ts";
import { formatRunDetails, formatRunList } from "../../providers/remote/record/show.ts";
import { type CliResult, writeProject, runCli, stackText } from "./cli.ts";
import { nightlyRun, sealedRun } from "./sealed-run.ts";

const retirement = sealedRun("120000-aaaaaa", 1, { leaves: ["m3"] });
const withoutSeals = (lines: readonly string[]): string[] => lines.map((line) => line.replace(/"after":"\w+",/, ""));
const folderWith = (lines: readonly string[]): string => writeProject({ "transcript.jsonl": `${lines.join("\n")}\n` });
const recordOf = (lines: readonly string[], ...words: string[]): CliResult =>
  runCli(["record", "--archive", folderWith(lines), ...words]);

test("[slow] a retirement is found behind more nightly backups than fit into memory", () => {
  const folder = folderWith(retirement);
  for (let night = 2; night < 500; night += 1)
    appendFileSync(join(folder, "transcript.jsonl"), `${nightlyRun(night).join("\n")}\n`);
  // The transcript has 40 MiB.
  const record = (...words: string[]): string => {
    const ran = runCli(["record", "--archive", folder, ...words], { NODE_OPTIONS: "--max-old-space-size=32" });
    assert.equal(ran.status, 0, ran.stderr);
    return ran.stdout;
  };
  assert.match(record("120000"), /^operation +retire m3$[^]*^user +ops@vm/m);
  assert.match(record("--html"), /<h1>Retire m3<\/h1>[^]*All checksums are valid/);
  assert.match(record(), /^Not shown: 449 earlier runs[^]*\(steps: 1, commands: 35\)\n.*\n$/);
});

test("[slow] two runs that got the same id on different days are two runs", () => {
  const lines = [...sealedRun("021500-bbbbbb", 1), ...sealedRun("021500-bbbbbb", 900)];
  const { status, stdout } = recordOf(lines);
  assert.deepEqual([status, stdout.match(/^021500-bbbbbb/gm)?.length], [0, 2]);
  assert.match(recordOf(lines, "021500-bbbbbb").stdout, /m0: day 900$/m);
  assert.match(recordOf(lines, "20260101-021500-bbbbbb").stdout, /m0: day 1$/m);
});

test("a run whose first line is missing is reported as altered, on the terminal and on the page", () => {
  const [first = "", ...rest] = retirement;
  for (const lines of [rest.slice(2), [first.slice(0, 60), ...rest], withoutSeals(rest)])
    assert.match(
      verifyRecord(lines).lines.join("\n"),
      /^ALTERED.*\n {2}run 120000-aaaaaa: the first lines are missing/,
    );
  for (const words of [[], ["--html"]]) {
    const { status, stdout } = recordOf([first.slice(0, 60), ...rest], ...words);
    assert.equal(status, 1);
    assert.match(stdout, /ALTERED/);
    assert.match(stdout, /has 1 invalid line\. Invalid lines are ignored/);
    assert.doesNotMatch(stdout, /All checksums are valid/);
  }
});

test("[slow] a run without seals is reported as altered if its version wrote seals, and otherwise only gets a note", () => {
  const bare = (begin: object): string[] => withoutSeals(sealedRun("120000-aaaaaa", 1, begin));
  const commit = (start: string): string => start.padEnd(40, "0");
  for (const begin of [
    ...["version 0.2.0", "version 0.12.0", "version 1.0.0", commit("b761816e")].map((program) => ({ program })),
    { program: `${commit("1234567")}+changes`, version: "0.13.0" },
  ])
    assert.match(
      verifyRecord(bare(begin)).lines.join("\n"),
      /^ALTERED.*\n.* may have been edited, because their hashes are missing \(the version .* that wrote these lines always adds hashes\)/,
    );
  for (const program of ["version 0.1.0", commit("3785390"), "unknown"]) {
    const { good, sealed, lines } = verifyRecord(bare({ program }));
    assert.deepEqual([good, sealed, lines.length], [true, false, 1]);
  }
  for (const words of [[], ["--html"]]) {
    const { status, stdout } = recordOf(bare({ program: "version 0.1.0" }), ...words);
    assert.equal(status, 0);
    assert.match(stdout, /Tampering cannot be detected in run 120000-aaaaaa, .* no checksums before version 0\.2\.0/);
  }
});

test("a transcript of random data is reported as altered, even if it is one endless line", () => {
  const { status, stderr } = recordOf(["noise", "x".repeat(3 * 2 ** 20)]);
  assert.equal(status, 1);
  assert.match(stderr, /^Error: .* ALTERED .* no valid line\.\s+\S+ has \d lines that cannot be parsed/);
});

test("a transcript that was copied through Windows keeps its seals", () => {
  const { status, stdout } = recordOf(retirement.map((line, at) => `${at === 0 ? "\uFEFF" : ""}${line}\r`));
  assert.equal(status, 0, stdout);
});

test("[slow] a folder without a transcript is refused if it was given explicitly, or if a page is requested", () => {
  const folder = writeProject({ "Pulumi.prod.yaml": stackText() });
  for (const words of [
    ["--archive", "typo"],
    ["--html", "--output", "done.html"],
  ]) {
    const { status, stderr } = runCli(["record", "--quiet", "-C", folder, ...words]);
    assert.equal(status, 1);
    assert.match(
      stderr,
      /^Error: The audit record (?:\S+typo\/transcript\.jsonl does not exist\.\s+Check|has no runs)/,
    );
  }
  assert.ok(!existsSync(join(folder, "done.html")));
});

test("a dangling link next to the backups does not break the page", () => {
  const folder = folderWith(retirement);
  symlinkSync("nowhere", join(folder, "link"));
  assert.equal(runCli(["record", "--archive", folder, "--html"]).status, 0);
});

test("[slow] escape sequences in an altered transcript reach neither the terminal nor the page", () => {
  const hostile = "\x1b[2J\u202e";
  const lines = sealedRun(`a${hostile}`, 1, { leaves: [hostile] }).filter((_, at) => at !== 2);
  for (const words of [[], ["--html"]]) {
    const { stdout, stderr } = recordOf(lines, ...words);
    assert.match(stdout, /ALTERED[^]*a\\x1b\[2J\\u202e: the hash chain is broken between/);
    assert.doesNotMatch(stdout + stderr, /[\x1b\u202e]/);
  }
});

test("a line with any field missing or replaced by a list still gives a table, a step list and a page", () => {
  for (const [at, line] of retirement.entries())
    for (const key of Object.keys(JSON.parse(line) as object))
      for (const value of [undefined, [{}]]) {
        const lines = retirement.with(at, JSON.stringify({ ...(JSON.parse(line) as object), [key]: value }));
        const { runs } = parseRecord(lines);
        const run = runs[0] ?? assert.fail();
        assert.equal(formatRunList(runs, () => false).length, 3);
        assert.match([...formatRunDetails(run, false, true)].join("\n"), /120000-aaaaaa/);
        const page = recordHtml(evidenceOf({ lines, runs, archive: "", journals: undefined }, run, () => false));
        // The last line has no seal after it.
        assert.match(page, at < retirement.length - 1 ? /ALTERED/ : /<h1>Retire m3/, `${at} ${key}`);
      }
});
