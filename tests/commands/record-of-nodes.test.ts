/** Tests that the record lists the nodes that a run retires, and its other changes. */
import assert from "node:assert/strict";
import { it } from "node:test";
import { recordHtml } from "../../commands/documents/record-html.ts";
import { evidenceOf } from "../../commands/evidence.ts";
import { compareWithJournals } from "../../providers/remote/record/compare.ts";
import { type RecordEntry, formatJournalLine, formatRecordLine } from "../../providers/remote/record/entries.ts";
import { parseRecord } from "../../providers/remote/record/read.ts";
import { formatRunDetails, formatRunList } from "../../providers/remote/record/show.ts";

const begin = (run: string, nodes?: readonly string[]): RecordEntry => ({
  ...{ at: "2026-12-20T10:00:00Z", run, kind: "run", state: "begin", user: "root", machine: "vm", pid: 1 },
  ...{ program: "x", leaves: [], stays: ["m-0"], ...(nodes && { nodes }) },
});

/** Renders the page of the last run. */
function pageOf(lines: readonly string[]): string {
  const { runs } = parseRecord(lines);
  const last = runs.at(-1);
  assert.ok(last !== undefined);
  return recordHtml(evidenceOf({ lines, runs, archive: "", journals: undefined }, last, () => false));
}

it("the nodes appear in the table, the step list and the page, and a run without nodes mentions none", () => {
  const lines = [begin("old"), begin("new", ["n-1"])].map(formatRecordLine);
  const { runs } = parseRecord(lines);
  assert.match(
    formatRunList(runs, () => false).join("\n"),
    /^old .*\n +no step was started.*\n.*\nnew .*\n +retire node n-1 /m,
  );
  const [old, story] = runs.map((run) => [...formatRunDetails(run, false, false)].join("\n"));
  assert.match(story ?? "", /^operation +retire node n-1$/m);
  assert.doesNotMatch(`${old ?? ""}${pageOf(lines.slice(0, 1))}`, /node/i);
  assert.match(pageOf(lines), /<h1>Retire node n-1<\/h1>/);
});

it("many nodes give a short title and a complete list, and still fit into one journal line", () => {
  const names = Array.from({ length: 80 }, (_, n) => `node-${n}.example.com`);
  const [line, short] = [formatRecordLine(begin("a", names)), formatJournalLine(begin("a", names))];
  assert.ok(short.length < line.length);
  for (const text of [line, short]) assert.match(pageOf([text]), /<h1>Retire nodes node-0.* and 77 more</);
  assert.ok(pageOf([line]).includes(names.join(", ")));
  assert.deepEqual(compareWithJournals([line], { "m-0": [short] }), { same: 1, others: [] });
});

it("an unfinished run is an earlier attempt only if it was about one of the same nodes", () => {
  const lines = [begin("a", ["n-9"]), begin("b", ["n-1", "n-2"]), begin("c", ["n-2"])].map(formatRecordLine);
  assert.deepEqual(pageOf(lines).match(/(?<=<h2>Run )\w/g), ["b", "c"]);
});

it("every kind of change is listed in the table, the step list and the page", () => {
  const subject = { leaves: ["m-1"], members: ["m-0", "e-1"], returns: ["m-3"], joins: ["m-4"], adopts: ["m-5"] };
  const lines = [formatRecordLine({ ...begin("a"), ...subject, ...{ replaces: ["m-6"], accepted: [] } })];
  const { runs } = parseRecord(lines);
  const changes =
    "dopt m-5; retire m-1, e-1; remove m-0 from etcd; rejoin m-4 to etcd; restore m-3; replace m-6 with a new machine, from its backup";
  assert.ok(formatRunList(runs, () => false)[1]?.includes(changes));
  assert.ok(
    runs
      .flatMap((run) => [...formatRunDetails(run, false, false)])
      .join()
      .includes(changes),
  );
  assert.ok(pageOf(lines).includes(`<h1>A${changes}</h1>`));
});

it("an unfinished run of another stack is not an earlier attempt", () => {
  const lines = ["prod", "test", "prod"].map((stack, at) =>
    formatRecordLine({ ...begin(`r${at}`, ["n-1"]), ...{ stack } }),
  );
  assert.deepEqual(pageOf(lines).match(/(?<=<h2>Run )\w+/g), ["r0", "r2"]);
});

it("a journal's shortened line still has the members that rejoin and the masters that are adopted", () => {
  const names = Array.from({ length: 80 }, (_, n) => `node-${n}.example.com`);
  const { runs } = parseRecord([formatJournalLine({ ...begin("a", names), ...{ joins: ["m-4"], adopts: ["m-5"] } })]);
  assert.deepEqual([runs[0]?.begin?.joins, runs[0]?.begin?.adopts], [["m-4"], ["m-5"]]);
});
