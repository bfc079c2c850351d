/** Tests which results `npm run test:all` remembers, and that a release needs all of them. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { type TestContext, test } from "node:test";
import { checkRelease } from "../../scripts/testing/release-check.ts";
import { TestResults } from "../../scripts/testing/results.ts";

const guide = "docs/how-to/restore-a-cluster.md";
const [passes, fails] = [() => Promise.resolve(true), () => Promise.resolve(false)];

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
  write("package.json", '{ "name": "openshift-masters", "version": "1.2.3" }');
  write("CHANGELOG.md", "# Changes\n\n## 1.2.3\n");
  write("index.ts", "1");
  write(guide, "Run this:\n\n```sh\nls\n```\n");
  git("init", "-q");
  git("add", ".");
  git("commit", "-qm", "First");
  return { checkout, write, git, results: () => new TestResults(checkout) };
}

test("a result survives changes to the prose and to recorded results, and a commit", async (context) => {
  const { write, git, results } = createCheckout(context);
  write("new.ts", "2");
  await results().record("story", passes);
  for (const path of ["README.md", "lab/README.md", "docs/demo.svg", "tests/grid/faults.json"]) write(path, "new");
  write(guide, "Type this:\n\n```sh\nls\n```\n");
  git("add", ".");
  git("commit", "-qm", "Second");
  assert.ok(results().hasPassed("story"));
});

test("a clone continues with the committed results", async (context) => {
  const { checkout, git, results } = createCheckout(context);
  await results().record("first", passes);
  git("add", ".");
  git("commit", "-qm", "Results");
  git("clone", "-q", ".", "../clone");
  const inClone = new TestResults(join(checkout, "../clone"));
  await inClone.record("second", passes);
  assert.match(inClone.format(["first", "second"]), /^2 of 2 have passed /m);
});

test("a result does not apply to other source, or to other commands in a guide that a story runs", async (context) => {
  for (const [path, text] of Object.entries({ "index.ts": "2", "new.ts": "", [guide]: "```sh\nrm\n```\n" })) {
    const { write, results } = createCheckout(context);
    await results().record("story", passes);
    write(path, text);
    assert.ok(!results().hasPassed("story"), path);
    await results().record("other story", passes);
    assert.ok(!results().hasPassed("story"), path);
  }
});

test("a result is not stored if the source changed while the test ran", async (context) => {
  const { write, results } = createCheckout(context);
  await results().record("story", () => {
    write("index.ts", "2");
    return passes();
  });
  assert.ok(!results().hasPassed("story"));
  write("index.ts", "1");
  assert.ok(!results().hasPassed("story"));
});

test("a release is refused until the latest run of every part has passed", async (context) => {
  const { checkout, git, results } = createCheckout(context);
  const parts = ["first", "second", "third"];
  await results().record("first", passes);
  await results().record("second", passes);
  await results().record("second", fails);
  assert.match(results().format(parts), /^first +passed .*\nsecond +FAILED .*\nthird +not run\n1 of 3 have passed /);
  git("add", ".");
  git("commit", "-qm", "Some results");
  await assert.rejects(checkRelease(checkout, results(), parts), /have failed or have not run: second, third\./);
  for (const part of parts) await results().record(part, passes);
  git("commit", "-qam", "All results");
  assert.equal(await checkRelease(checkout, results(), parts), "1.2.3");
});

test("a release is refused with uncommitted changes, without a changelog section, and for an existing tag", async (context) => {
  const { checkout, write, git, results } = createCheckout(context);
  write("CHANGELOG.md", "# Changes\n\n## Unreleased\n");
  await assert.rejects(checkRelease(checkout, results(), []), /uncommitted changes/);
  git("commit", "-qam", "Second");
  await assert.rejects(checkRelease(checkout, results(), []), /no section "## 1\.2\.3"/);
  git("tag", "v1.2.3");
  await assert.rejects(checkRelease(checkout, results(), []), /v1\.2\.3 already exists/);
});
