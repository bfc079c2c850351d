/** Tests which of the file copies kept by retirements are read, and how a file is restored from them. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync, symlinkSync, utimesSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { parseCopyTexts, copyTextsProbe } from "../../../providers/cluster/host/kept-copies.ts";
import { hostPatterns } from "../../../providers/cluster/host/patterns.ts";
import { restoreFromSavedCopy } from "../../../providers/engine/model/joining.ts";
import { fc } from "../../support/fast-check.ts";

test("reads each copy that mentions the host once, newest first, from the folder of the link's target", (t) => {
  const folder = mkdtempSync(join(tmpdir(), "kept texts-"));
  t.after(() => rmSync(folder, { recursive: true }));
  const [path, link] = [join(folder, "a.cfg"), join(folder, "link")];
  const copies = {
    "230000-aaaaaa": "10.0.0.12 oldest\n",
    "010000-bbbbbb.~1~": "10.0.0.12 newer\r\n",
    "010000-bbbbbb.~2~": "10.0.0.12 newer\r\n",
    "010000-bbbbbb": "# 10.0.0.12 was here\n10.0.0.120\n",
  };
  writeFileSync(path, "");
  symlinkSync(path, link);
  for (const [at, [run, text]] of Object.entries(copies).entries()) {
    writeFileSync(`${path}.before-${run}`, text);
    utimesSync(`${path}.before-${run}`, 1000 + at, 1000 + at);
  }
  const paths = [join(folder, "absent"), link];
  const stdout = execFileSync("sh", ["-c", copyTextsProbe(paths, hostPatterns("m.example.com", "10.0.0.12").short)]);
  assert.deepEqual(Object.values(parseCopyTexts(String(stdout), paths)), [
    [],
    ["10.0.0.12 newer\r\n", "10.0.0.12 oldest\n"],
  ]);
});

const without = (text: string): string => text.replace(/^.*HOST.*(?:\n|$)/gm, "");

test("an unchanged file is restored byte for byte, and a changed file keeps every change", () => {
  const lines = fc.array(fc.constantFrom("a\n", "b\r\n", "\n", "# c\n", "  HOST 1\n", "HOST 2 # d\n"), {
    maxLength: 12,
  });
  fc.assert(
    fc.property(lines, lines, (former, later) => {
      const copy = former.join("");
      assert.equal(restoreFromSavedCopy(without(copy), [without(copy), copy], without), copy);
      const changed = without(later.join("") + copy);
      assert.equal(without(restoreFromSavedCopy(changed, [copy], without)), changed);
    }),
    { seed: 36, numRuns: 300 },
  );
});

test("a line is restored between its former neighbours, and is never duplicated", () => {
  assert.equal(restoreFromSavedCopy("new\na\nb\n", ["a\nHOST\nb\n"], without), "new\na\nHOST\nb\n");
  assert.equal(restoreFromSavedCopy("HOST\na\nb\n", ["a\nHOST\nb\n"], without), "HOST\na\nb\n");
});
