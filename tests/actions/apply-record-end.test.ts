/** Tests the script that records finished operations, in a real shell and a temporary folder. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdirSync, mkdtempSync, readFileSync, readdirSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { after, describe, it } from "node:test";
import { recordEndScript } from "../../providers/actions/apply-record-end.ts";
import { finishedMarkers } from "../../providers/engine/ledger/finished-operations.ts";

const root = mkdtempSync(join(tmpdir(), "apply-end-"));
after(() => rmSync(root, { recursive: true, force: true }));

/** @param text the file's content; if omitted, neither the file nor its folder exists */
function finishedFile(text?: string): string {
  const path = join(mkdtempSync(join(root, "host-")), "var lib", "finished");
  if (text === undefined) return path;
  mkdirSync(dirname(path));
  writeFileSync(path, text, { mode: 0o644 });
  return path;
}

const modeOf = (path: string): number => statSync(path).mode & 0o777;
const idsUpTo = (count: number): string[] => Array.from({ length: count }, (_item, n) => `20260101-120000-abcdef-${n}`);

for (const shell of ["sh", "bash"])
  describe(`in ${shell}, the script`, () => {
    function record(path: string, ...lines: readonly string[]): string[] {
      execFileSync(shell, ["-c", recordEndScript(lines, path)], { stdio: "pipe" });
      return readFileSync(path, "utf8").split("\n").slice(0, -1);
    }

    it("creates the folder and the file with access for their owner only", () => {
      const path = finishedFile();
      assert.deepEqual(record(path, "a", "b"), ["a", "b"]);
      assert.deepEqual([modeOf(dirname(path)), modeOf(path)], [0o700, 0o600]);
    });

    it("adds each line once, however often it runs", () => {
      const path = finishedFile("a\n");
      for (let run = 0; run < 2; run += 1) assert.deepEqual(record(path, "b", "a"), ["a", "b"]);
    });

    it("records the end of an operation after its follow-up", () => {
      const path = finishedFile();
      record(path, ...finishedMarkers(["a"], true));
      assert.deepEqual(record(path, ...finishedMarkers(["a"], false)), ["a+follow-up", "a"]);
    });

    it("keeps the newest 1,000 lines", () => {
      const ids = idsUpTo(1002);
      assert.deepEqual(record(finishedFile(`${ids.slice(0, 1000).join("\n")}\n`), ...ids.slice(1000)), ids.slice(2));
    });

    it("starts a new line after a damaged end, and keeps only the end of a huge file", () => {
      const path = finishedFile("x".repeat(2 ** 20));
      assert.equal(record(path, "a").at(-1), "a");
      assert.ok(statSync(path).size < 2 ** 18);
    });

    it("replaces an interrupted run's temporary file, and fixes a mode that lets others read", () => {
      const path = finishedFile("a\n");
      writeFileSync(`${path}.new`, "half", { mode: 0o666 });
      assert.deepEqual(record(path, "b"), ["a", "b"]);
      assert.deepEqual([modeOf(path), readdirSync(dirname(path))], [0o600, ["finished"]]);
    });

    it("fails and keeps the file if it cannot write the new one", () => {
      const path = finishedFile("a\n");
      mkdirSync(`${path}.new`);
      assert.throws(() => record(path, "b"));
      assert.equal(readFileSync(path, "utf8"), "a\n");
    });
  });
