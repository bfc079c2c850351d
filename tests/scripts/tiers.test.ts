/** Every test file is run by exactly one command, and the arguments of those commands select the right files. */
import assert from "node:assert/strict";
import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { codeFolder } from "../../providers/formats/text/own-command.ts";
import { selectLabTests, selectQuickTests } from "../../scripts/testing/selection.ts";
import { hostScriptTests, mainStories, testFilesOf, tierPatterns } from "../../scripts/testing/tiers.ts";

const sourceOf = (path: string): string => readFileSync(join(codeFolder, path), "utf8");

test("each test file is in exactly one tier", () => {
  const files = globSync("{bench,commands,components,lab,providers,scripts,tests,tools}/**/*.{test,spec}.*", {
    cwd: codeFolder,
  });
  assert.ok(files.length > 200, `only ${files.length} files were found`);
  assert.deepEqual(
    files.filter((path) => Object.values(tierPatterns).filter((pattern) => pattern.test(path)).length !== 1),
    [],
  );
  assert.deepEqual(
    mainStories.filter((path) => !testFilesOf("story").includes(path)),
    [],
  );
});

test("no file of npm test starts a server of the lab or depends on the user", () => {
  const needsMore = /\/(?:sshd|(?<!variables\/)ansible|browser|loopback-etcd|lab\/lab)\.ts";|process\.getuid/;
  assert.deepEqual(
    testFilesOf("quick").filter((path) => needsMore.test(sourceOf(path))),
    [],
  );
});

test("a file runs again with old tools if it starts a shell, itself or through the files that it imports", () => {
  const selected = hostScriptTests();
  for (const name of [
    "formats/text/quote",
    "cluster/haproxy/scripts",
    "commands/backup-host",
    "resources/retirement-report/destroy",
  ])
    assert.ok(selected.includes(`tests/${name}.test.ts`), name);
  for (const name of ["formats/etcd/manifest", "scripts/run-quick", "commands/help"])
    assert.ok(!selected.includes(`tests/${name}.test.ts`), name);
});

test("npm test takes a file, a folder, a part of a path or a part of a title", () => {
  for (const word of [
    "tests/formats/text/quote.test.ts",
    join(codeFolder, "tests/formats/text/quote.test.ts"),
    "text/quote",
  ])
    assert.deepEqual(selectQuickTests([word]), { files: ["tests/formats/text/quote.test.ts"] });
  assert.deepEqual(
    selectQuickTests(["tests/backup/"]).files,
    testFilesOf("quick").filter((path) => path.startsWith("tests/backup/")),
  );
  const title = "is in exactly one tier";
  assert.deepEqual(selectQuickTests([title]), { files: ["tests/scripts/tiers.test.ts"], title });
});

test("a story's name selects only that story", () =>
  assert.deepEqual(selectLabTests(["replace", "replacement"]), [
    "tests/lab/replace.test.ts",
    "tests/grid/replacement.test.ts",
  ]));

test("an argument for another tier, or for no tier, is refused with the command to run", () => {
  const unknown = ["no", "such", "test"].join("_");
  assert.throws(() => selectQuickTests(["decommission"]), /Run: npm run test:lab -- decommission$/);
  assert.throws(() => selectLabTests(["text/quote"]), /Run: npm test -- text\/quote$/);
  assert.throws(() => selectQuickTests([unknown]), /No test matches/);
  assert.throws(() => selectLabTests([unknown]), /test:lab -- --list$/);
});
