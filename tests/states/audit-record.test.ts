/** The audit records that earlier releases wrote on the lab can still be read and verified. */
import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { runsOnlyInJournals, verifyRecord } from "../../commands/recorded-lines.ts";
import { compareWithJournals } from "../../providers/remote/record/compare.ts";
import { operationsText, operationsOfRun } from "../../providers/remote/record/operations.ts";
import { summarizeRecord } from "../../providers/remote/record/read.ts";
import { type RecordingName, fullyRecorded, operationStories, operationsOf, readRecordings } from "./recording.ts";

for (const commit of fullyRecorded)
  describe(commit, () => {
    const recordings = readRecordings(commit);

    function recordOf(name: RecordingName) {
      const { transcript, journals = {} } = recordings[name] ?? assert.fail("not recorded");
      return { lines: transcript.trimEnd().split("\n"), journals: { lines: journals, silent: {} } };
    }

    for (const [operation] of operationStories.flatMap(operationsOf))
      for (const name of [`${operation} killed`, `${operation} finished`] as const)
        test(`${name}: every line is read, the seals verify, and every line of the journals matches`, () => {
          const { lines, journals } = recordOf(name);
          assert.equal(summarizeRecord(lines).invalidLineCount, 0);
          assert.deepEqual(verifyRecord(lines), { good: true, sealed: true, lines: [] });
          const same = Object.values(journals.lines).flat().length;
          assert.ok(same > 0);
          assert.deepEqual(compareWithJournals(lines, journals.lines), { same, others: [] });
        });

    test("a run is named only as far as its lines show the operation", () => {
      const namesIn = (name: RecordingName): string[] =>
        summarizeRecord(recordOf(name).lines).runs.map((run) => operationsText(operationsOfRun(run)));
      assert.deepEqual(namesIn("replace finished"), [
        "take backups",
        "replace master-2.example.com with a new machine, from its backup",
        "restore or replace master-2.example.com (not recorded)",
      ]);
      assert.equal(namesIn("member-out finished").at(-1), "remove master-3.example.com from etcd");
    });

    test("a changed or removed line breaks the seals, and differs from the journals", () => {
      const { lines, journals } = recordOf("retire finished");
      const at = lines.findIndex((line) => line.includes('"does":"remove-member"'));
      for (const altered of [
        lines.with(at, lines[at]?.replaceAll("master-3", "master-2") ?? ""),
        lines.toSpliced(at, 1),
      ]) {
        assert.equal(verifyRecord(altered).good, false);
        assert.match(verifyRecord(altered, journals).lines.join("\n"), /^ALTERED: [^]*^DIFFERENT: /m);
      }
    });

    test("without the transcript, its runs are found in the journals", () => {
      const { lines, journals } = recordOf("restore finished");
      assert.deepEqual(
        runsOnlyInJournals([], journals).runs.map(({ run }) => run),
        summarizeRecord(lines).runs.map(({ run }) => run),
      );
    });
  });
