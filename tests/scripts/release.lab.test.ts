/** Tests which results `npm run test:all` remembers, and which of them a release needs. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { type TestContext, test } from "node:test";
import { checkRelease } from "../../scripts/testing/release-check.ts";
import { TestResults, rhel7Parts } from "../../scripts/testing/results.ts";
import { goldenScriptsFolder } from "../../scripts/testing/source-tree.ts";

const guide = "docs/restore-files.md";
const [passes, fails] = [() => Promise.resolve(true), () => Promise.resolve(false)];

const manifest = (version: string): string => JSON.stringify({ name: "openshift-masters", version }, null, 2);

function createCheckout(context: TestContext) {
  const folder = mkdtempSync(join(tmpdir(), "release-"));
  context.after(() => rmSync(folder, { recursive: true }));
  const checkout = join(folder, "checkout");
  const write = (path: string, text: string): void => {
    mkdirSync(dirname(join(checkout, path)), { recursive: true });
    writeFileSync(join(checkout, path), text);
  };
  const git = (...args: readonly string[]) =>
    execFileSync("git", ["-c", "user.name=Test", "-c", "user.email=test@example.com", ...args], { cwd: checkout });
  write("package.json", manifest("1.2.3"));
  write("CHANGELOG.md", "# Changes\n\n## 1.2.3\n");
  write("index.ts", "1");
  write(guide, "Run this:\n\n```sh\nls\n```\n");
  const commit = (files: Record<string, string> = {}): string => {
    for (const [path, text] of Object.entries(files)) write(path, text);
    git("add", ".");
    git("commit", "-qm", "Change");
    return git("rev-parse", "--short=12", "HEAD").toString().trim();
  };
  git("init", "-q");
  return { checkout, write, git, commit, first: commit(), results: new TestResults(checkout) };
}

test("a result stays current after changes to the prose and to recorded results", async (context) => {
  const { write, commit, results } = createCheckout(context);
  write("README.md", "uncommitted");
  await results.record("story", passes);
  for (const path of ["README.md", "lab/README.md", "docs/demo.svg", "tests/grid/faults.json"]) write(path, "new");
  commit({ [guide]: "Type this:\n\n```sh\nls\n```\n" });
  assert.equal(results.statusOf("story"), "current");
});

test("a clone continues with the committed results", async (context) => {
  const { checkout, git, commit, results } = createCheckout(context);
  await results.record("first", passes);
  commit();
  git("clone", "-q", ".", "../clone");
  const inClone = new TestResults(join(checkout, "../clone"));
  await inClone.record("second", passes);
  assert.match(inClone.format(["first", "second"]), /^2 of 2 count for a release/m);
});

test("a result is older than other source, and than other commands in a guide that a story runs", async (context) => {
  for (const [path, text] of Object.entries({ "index.ts": "2", "new.ts": "", [guide]: "```sh\nrm\n```\n" })) {
    const { write, commit, results } = createCheckout(context);
    await results.record("story", passes);
    write(path, text);
    assert.equal(results.statusOf("story"), "older", path);
    commit();
    await results.record("other story", passes);
    assert.deepEqual([results.statusOf("story"), results.statusOf("other story")], ["older", "current"], path);
  }
});

test("a result is not stored if the source was not committed at the start or at the end of the run", async (context) => {
  const { write, results } = createCheckout(context);
  for (const text of ["2", "1"]) {
    await results.record("story", () => {
      write("index.ts", text);
      return passes();
    });
    assert.equal(results.statusOf("story"), "missing");
  }
});

test("a release is refused until the latest run of every part has passed", async (context) => {
  const { checkout, commit, results } = createCheckout(context);
  const parts = ["first", "second", "third"];
  await results.record("first", passes);
  await results.record("second", passes);
  await results.record("second", fails);
  commit();
  assert.match(results.format(parts), /^first .* passed\nsecond .* FAILED\nthird +NOT RUN\n1 of 3 count /);
  await assert.rejects(checkRelease(checkout, results, parts), /must run again: second, third\./);
  for (const part of parts) await results.record(part, passes);
  commit();
  assert.equal(await checkRelease(checkout, results, parts), "1.2.3");
});

test("after a fix, a release needs only CI's parts again, and reports the others as older", async (context) => {
  const { checkout, commit, first, results } = createCheckout(context);
  const ciParts = ["npm test", "npm run check", "local tests", "decommission"];
  const parts = [...ciParts, "story"];
  for (const part of parts) await results.record(part, passes);
  const fix = commit({ "index.ts": "2" });
  for (const part of ciParts) {
    await assert.rejects(checkRelease(checkout, results, parts), new RegExp(`must run again: ${part}`));
    await results.record(part, passes);
    commit();
  }
  assert.equal(await checkRelease(checkout, results, parts), "1.2.3");
  assert.match(results.format(parts), new RegExp(`^npm test +${fix} .* passed$`, "m"));
  assert.match(results.format(parts), new RegExp(`^story +${first} .* passed, older than the source$`, "m"));
});

test("a result counts only from a commit after the previous release, which is in this history", async (context) => {
  const { git, commit, results } = createCheckout(context);
  const runAfter = async (part: string, files: Record<string, string>): Promise<void> => {
    commit(files);
    await results.record(part, passes);
  };
  await runAfter("released", { "index.ts": "2" });
  git("tag", "v1.2.3");
  await runAfter("later", { "index.ts": "3" });
  await runAfter("next version", { "package.json": manifest("1.3.0") });
  await runAfter("amended", { "index.ts": "4" });
  git("commit", "-q", "--amend", "-m", "Another commit");
  commit({ "index.ts": "5" });
  const counting = () =>
    ["released", "later", "next version", "amended"].filter((part) => results.countsForRelease(part));
  assert.deepEqual(counting(), ["later", "next version"]);
  git("tag", "--delete", "v1.2.3");
  assert.deepEqual(counting(), ["next version"]);
});

test("a release is refused with uncommitted changes, without a changelog section, and for an existing tag", async (context) => {
  const { checkout, write, git, results } = createCheckout(context);
  write("CHANGELOG.md", "# Changes\n\n## Unreleased\n");
  await assert.rejects(checkRelease(checkout, results, []), /uncommitted changes/);
  git("commit", "-qam", "Second");
  await assert.rejects(checkRelease(checkout, results, []), /no section "## 1\.2\.3"/);
  git("tag", "v1.2.3");
  await assert.rejects(checkRelease(checkout, results, []), /v1\.2\.3 already exists/);
});

test("a release is refused while a changed host script has not passed every part on RHEL 7's tools", async (context) => {
  const { checkout, commit, results } = createCheckout(context);
  const golden = (name: string): string => `${goldenScriptsFolder}/${name}.sh`;
  const [first = "", ...others] = rhel7Parts;
  const releaseAfter = async (parts: readonly string[], run = passes): Promise<string> => {
    for (const part of parts) await results.record(part, run);
    commit({ "README.md": parts.join() + run.toString() });
    return checkRelease(checkout, results, []);
  };
  commit({ [golden("reload")]: "1", [golden("drain")]: "1" });
  await assert.rejects(releaseAfter([first]), /new or have changed: drain, reload\./);
  commit({ [golden("reload")]: "2" });
  await assert.rejects(releaseAfter(others), /new or have changed: reload\./);
  assert.deepEqual(
    rhel7Parts.filter((part) => results.hasPassedWithCurrentScripts(part)),
    others,
  );
  await assert.rejects(releaseAfter([first], fails), /new or have changed: reload\./);
  assert.equal(await releaseAfter([first]), "1.2.3");
  commit({ "index.ts": "2" });
  assert.equal(await checkRelease(checkout, results, []), "1.2.3");
  commit({ [golden("drain")]: "2", [golden("new")]: "1" });
  await assert.rejects(checkRelease(checkout, results, []), /new or have changed: drain, new\./);
});
