/** The guards of the scripts that build and replace etcd's data, with a fake etcd. The lab's tests use a real one. */
import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import { relative } from "node:path";
import { describe, it, type TestContext } from "node:test";
import { findEtcdFolders } from "../../../providers/cluster/etcd/folders.ts";
import {
  buildMemberScript,
  replaceDataScript,
  uploadScript,
  type MemberBuild,
} from "../../../providers/cluster/recovery/data-scripts.ts";
import { FakeShellHost } from "../../support/fake-host.ts";
import { sha256OfText } from "../../support/world.ts";

type Files = Readonly<Record<string, string>>;

const memberIn = (folder: string, text: string): Files => ({
  [`${folder}/snap/db`]: text,
  [`${folder}/wal/0.wal`]: text,
});
const work = "recovery-work-id";
const [old, ready] = [memberIn("member", "old"), memberIn(`${work}/ready`, "new")];

const programs: Files = {
  flock: ":",
  ss: "echo State",
  unshare: "exit 1",
  etcd: 'mkdir -p "$4/member/snap"; printf forced >"$4/member/snap/db"; echo ready to serve client requests; exec sleep 60',
  etcdctl: `case $* in *"member list") echo one ;; *status*) echo '"revision":500,"dbSize":1' ;; esac`,
};

interface Case {
  readonly before: Files;
  readonly fakes?: Files;
  /** By default, the files stay as they were. */
  readonly after?: Files;
  /** By default, the script succeeds. */
  readonly error?: RegExp;
}

/** Runs the script in the data folder, and compares the files in that folder. */
async function check(
  t: TestContext,
  script: (build: MemberBuild) => string,
  { before, fakes, after = before, error }: Case,
): Promise<void> {
  const host = new FakeShellHost(["mkdir", "cp", "chown", "dd", "wc", "sha256sum"]);
  t.after(() => host.remove());
  const data = host.at("data");
  for (const [name, text] of Object.entries({ ...programs, ...fakes })) host.fake(name, text);
  for (const [path, text] of Object.entries(before)) host.file(`data/${path}`, text);
  const folders = findEtcdFolders(`ETCD_DATA_DIR=${data}`, "shell", []);
  const build = {
    id: "id",
    folders,
    member: { name: "m", peerURLs: ["https://m:2380"] },
    revision: "500",
    quotaBytes: 9,
  };
  const text = script(build).replaceAll("/etc/origin", host.folder);
  const { code, stderr } = await host.run(`cd "$HERE/data" 2>/dev/null || cd "$HERE" || exit; printf sent | (${text})`);
  assert.equal(code, error ? 1 : 0, stderr);
  assert.match(stderr, error ?? /^$/);
  const files = readdirSync(host.folder, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile() && entry.parentPath.startsWith(data))
    .map(({ parentPath, name }) => relative(data, `${parentPath}/${name}`))
    .filter((path) => !/\/(?:log|members)$/.test(path));
  assert.deepEqual(Object.fromEntries(files.map((path) => [path, host.read(`data/${path}`)])), after);
}

function checkAll(script: (build: MemberBuild) => string, cases: Readonly<Record<string, Case>>): void {
  for (const [title, each] of Object.entries(cases)) it(title, (t) => check(t, script, each));
}

const databaseInUse = { fakes: { flock: '[ "$1" = 9 ]' }, error: /a process still uses/ };
const portOpen = { fakes: { ss: "echo State; echo LISTEN" }, error: /port 2379 is still open/ };

describe("an upload", () => {
  const upload = (text: string) => (build: MemberBuild) => uploadScript(build, "snapshot.db", sha256OfText(text));
  checkAll(upload("sent"), {
    "is stored in the work folder": { before: old, after: { ...old, [`${work}/snapshot.db`]: "sent" } },
    "does not create a data folder that is not mounted": { before: {}, error: /does not exist/ },
  });
  checkAll(upload("sent in full"), {
    "is deleted if it is incomplete": { before: old, error: /did not arrive intact/ },
  });
});

describe("building from a member's data", () =>
  checkAll((build) => buildMemberScript(build, "member"), {
    "changes only a copy": {
      before: { ...old, ...ready },
      after: { ...old, ...memberIn(`${work}/ready`, "old"), [`${work}/ready/snap/db`]: "forced" },
    },
    "copies nothing while etcd has the database open": { before: old, ...databaseInUse },
    "fails without the log": { before: { "member/snap/db": "old" }, error: /could not copy/ },
    "deletes nothing outside the work folder": {
      before: { ...old, "old/file": "kept" },
      fakes: { mkdir: "exit 1" },
      error: /could not write/,
    },
    "keeps no result with a second member": {
      before: old,
      fakes: { etcdctl: programs["etcdctl"]?.replace("echo one", "echo one; echo two") ?? "" },
      error: /exactly one member/,
    },
    "keeps no result that lacks writes": {
      before: old,
      fakes: { etcdctl: programs["etcdctl"]?.replace("500", "499") ?? "" },
      error: /should have at least 500/,
    },
  }));

describe("building from a snapshot", () =>
  checkAll((build) => buildMemberScript(build, "snapshot"), {
    "starts no empty etcd if the restore fails": {
      before: old,
      fakes: { etcdctl: `case $* in *restore*) exit 1 ;; esac; ${programs["etcdctl"] ?? ""}` },
      error: /could not be restored/,
    },
  }));

describe("replacing the first member's data", () => {
  const [before, replaced] = [
    { ...old, ...ready },
    { ...memberIn("member.old", "old"), ...memberIn("member", "new") },
  ];
  checkAll((build) => replaceDataScript(build, ".old", true), {
    "keeps the old data under another name": { before, after: replaced },
    "continues after the old data was renamed": {
      before: { ...memberIn("member.old", "old"), ...ready },
      after: replaced,
    },
    "does nothing a second time": { before: memberIn("member", "new") },
    "fails if there is no data at all": { before: { "recovery-work-other/ready/snap/db": "new" }, error: /is missing/ },
    "waits for an earlier script": { before, fakes: { flock: '[ "$1" != 9 ]' }, error: /could not lock/ },
    "moves nothing while etcd has the database open": { before, ...databaseInUse },
    "moves nothing while etcd's port is open": { before, ...portOpen },
    "keeps the new data if it cannot be moved": {
      before: { ...ready, "member.old/snap/db": "old" },
      fakes: { mv: 'mkdir "$3"; echo "disk error" >&2; exit 1' },
      error: /disk error/,
    },
  });
});

describe("renaming another member's data", () =>
  checkAll((build) => replaceDataScript(build, ".old", false), {
    "puts nothing in its place": {
      before: { ...old, ...ready },
      after: { ...memberIn("member.old", "old"), ...ready },
    },
    "moves nothing while etcd has the database open": { before: old, ...databaseInUse },
    "moves nothing while etcd's port is open": { before: old, ...portOpen },
  }));

describe("a log in a folder of its own", () => {
  const before = { "member/snap/db": "old", "ssd/0.wal": "old", ...ready };
  const after = { "member.old/snap/db": "old", "ssd.old/0.wal": "old", "member/snap/db": "new", "ssd/0.wal": "new" };
  checkAll(
    ({ id, folders }) => replaceDataScript({ id, folders: { ...folders, wal: `${folders.data}/ssd` } }, ".old", true),
    {
      "is replaced together with the data": { before, after },
      "is not overwritten while etcd's port is open": { before, ...portOpen },
      "must be complete before the new data is moved": {
        before: ready,
        fakes: { cp: 'echo "disk error" >&2; exit 1' },
        after: { [`${work}/ready/snap/db`]: "new", [`${work}/wal/0.wal`]: "new" },
        error: /disk error/,
      },
    },
  );
});
