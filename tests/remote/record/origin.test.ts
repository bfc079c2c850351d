/** Tests what a run's first line says about its commit and its CI job, and that the line fits into a journal. */
import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { it } from "node:test";
import { compareWithJournals } from "../../../providers/remote/record/compare.ts";
import {
  type RecordEntry,
  formatJournalLine,
  formatRecordLine,
  maxJournalLineBytes,
} from "../../../providers/remote/record/entries.ts";
import { ciJob, projectCommit } from "../../../providers/remote/record/origin.ts";
import { parseRecord, parseRecordEntry } from "../../../providers/remote/record/read.ts";
import { factsOfRun } from "../../../providers/remote/record/show.ts";

const github = { GITHUB_SERVER_URL: "https://github.example", GITHUB_REPOSITORY: "ops/prod", GITHUB_RUN_ID: "7" };

const jobs: Record<string, [env: Record<string, string>, expected: object]> = {
  "no CI": [{ CI: "true", CI_JOB_TOKEN: "secret", CI_JOB_URL: "" }, {}],
  GitLab: [
    { CI_JOB_URL: "https://git.example/ops/-/jobs/7", CI_JOB_ID: "7", GITLAB_USER_LOGIN: "alice" },
    { job: "https://git.example/ops/-/jobs/7", ciUser: "alice" },
  ],
  "GitHub Actions, run again by another user": [
    { ...github, GITHUB_ACTOR: "alice", GITHUB_TRIGGERING_ACTOR: "bob" },
    { job: "https://github.example/ops/prod/actions/runs/7", ciUser: "bob" },
  ],
  "Jenkins, with credentials in its URL": [
    { BUILD_URL: "https://ci:secret@ci.example:8443/job/up/7/?token=secret#secret", BUILD_USER_ID: "alice" },
    { job: "https://ci.example:8443/job/up/7/", ciUser: "alice" },
  ],
  "a password that looks like a port and a path": [
    { BUILD_URL: "https://ci:12/secret@ci.example/job/7", BUILD_TAG: "jenkins-up-7" },
    { job: "jenkins-up-7" },
  ],
  "a URL without a scheme": [{ CI_JOB_URL: "ci:secret@git.example/7", CI_JOB_ID: "7" }, { job: "7" }],
};
for (const [title, [env, expected]] of Object.entries(jobs))
  it(`the CI job: ${title}`, () => assert.deepEqual(ciJob(env), expected));

const stays = [0, 1, 2, 3, 4].map((n) => `master-${n}.prod.example.com`);
const begin = {
  ...{ at: "2026-12-20T10:00:00.000Z", run: "100000-abcdef", kind: "run", state: "begin", user: "gitlab-runner" },
  ...{ machine: "runner-1.example.com", pid: 123456, project: "clusters", plan: "7f3a-91c2-0b5d", stack: "prod" },
  ...{ program: "version 0.17.0", version: "0.17.0", accepted: ["even-members"], leaves: ["master-5"], stays },
  ...{ commit: "c".repeat(40), stackFile: "unchanged", author: "Alice Example <alice@example.com>" },
  ...{ job: "https://git.example.com/platform/clusters/-/jobs/1234567", ciUser: "alice" },
} as RecordEntry;

it("a usual first line reaches the journals whole", () =>
  assert.equal(formatJournalLine(begin), formatRecordLine(begin)));

it("the longest first line fits into a journal, keeps its run and its stack, and matches the record", () => {
  const long = "名".repeat(200);
  const texts = "user sudo from machine project plan author job ciUser savedPlan preliminary".split(" ");
  const lists = "leaves stays members nodes returns replaces joins adopts adds accepted".split(" ");
  const fields = [...texts.map((key) => [key, long]), ...lists.map((key) => [key, [...stays, ...stays]])];
  const entry = { ...begin, ...(Object.fromEntries(fields) as object) };
  const line = formatJournalLine(entry);
  assert.ok(line.length <= maxJournalLineBytes);
  assert.deepEqual([parseRecordEntry(line)?.at, parseRecordEntry(line)?.run], [begin.at, begin.run]);
  assert.match(line, /"stack":"prod"/);
  assert.deepEqual(compareWithJournals([formatRecordLine(entry)], { m0: [line] }), { same: 1, others: [] });
});

it("a checkout that git cannot read is not recorded as no checkout", async (t) => {
  const root = mkdtempSync(join(tmpdir(), "checkout-"));
  t.after(() => rmSync(root, { recursive: true }));
  const project = join(root, "prod");
  const shownCommit = async (): Promise<string> => {
    const entry = { ...begin, commit: undefined, stackFile: undefined, ...(await projectCommit(undefined, project)) };
    const [run = assert.fail()] = parseRecord([JSON.stringify(entry)]).runs;
    return new Map(factsOfRun(run, false)).get("commit") ?? "";
  };
  mkdirSync(project);
  assert.equal(await shownCommit(), "none: the project is not in a git checkout");
  mkdirSync(join(root, ".git"));
  assert.equal(await shownCommit(), "unknown: git could not read a commit from the project's checkout");
});
