import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { existsSync, mkdtempSync, readFileSync, readdirSync, rmSync, utimesSync } from "node:fs";
import { hostname, tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import zlib, { gzipSync, zstdCompressSync } from "node:zlib";
import { describeBackend, findLocalBackend, keepGoodStates, repairStates } from "../../tools/local-state.ts";
import { putFilesIn } from "../remote/home.ts";

const state = "stacks/p/prod.json";
const bak = `${state}.bak`;
const lock = "locks/organization/p/prod/id.json";
const start = 1_700_000_000;
const past = (second: number, kind = "checkpoint"): string =>
  `history/p/prod/prod-${start + second}000000000.${kind}.json`;
const good = (note: string, stack = "prod"): string =>
  JSON.stringify({ version: 3, checkpoint: { stack: `organization/p/${stack}`, note } });
const lockOf = (pid: number, host = hostname()): string => JSON.stringify({ pid, hostname: host });
const cut = good("cut").slice(0, 20);

function backendIn(t: TestContext) {
  const folder = mkdtempSync(join(tmpdir(), "local-state-"));
  t.after(() => rmSync(folder, { recursive: true }));
  const printed = t.mock.method(console, "error", () => undefined);
  const backend = { url: "", folder, project: "p" };
  let second = 0;
  /** Replaces the files as Pulumi does, one in each second. */
  const write = (files: Readonly<Record<string, string | Buffer>>): void => {
    for (const [name, content] of Object.entries(files)) {
      rmSync(join(folder, name), { force: true });
      putFilesIn(folder, { [name]: content });
      second += 1;
      utimesSync(join(folder, name), start + second, start + second);
    }
  };
  const read = (name: string): string => readFileSync(join(folder, name), "latin1");
  const repair = (): string => (repairStates(backend), String(printed.mock.calls.at(-1)?.arguments[0] ?? ""));
  return { backend, folder, write, read, repair };
}

const gone = spawnSync("true").pid;
const usual = { [past(1)]: good("old"), [bak]: good("bak") };
for (const [title, files, expected] of [
  ["comes back from its .bak file", usual, good("bak")],
  ["comes back from a newer update", { ...usual, [past(3)]: good("new") }, good("new")],
  ["comes back from the history if the .bak file is damaged too", { ...usual, [bak]: "" }, good("old")],
  ["comes back although a killed run has locked it", { ...usual, [lock]: lockOf(gone) }, good("bak")],
  ["stays while a run holds it", { ...usual, [lock]: lockOf(process.pid) }, cut],
  ["stays while another machine holds it", { ...usual, [lock]: lockOf(gone, "elsewhere") }, cut],
  ["is not replaced with a removed stack's", { [bak]: good("removed") }, cut],
  ["is not replaced with one from before its history", { [bak]: good("removed"), [past(2)]: cut }, cut],
  [
    "is not replaced with another stack's",
    { [past(1)]: good("renamed", "a"), "stacks/p/a.json.bak": good("", "a") },
    cut,
  ],
] as const)
  test(`a damaged state ${title}`, (t) => {
    const { folder, write, read, repair } = backendIn(t);
    write({ ...files, [state]: cut });
    assert.match(repair(), expected === cut ? /It was not repaired/ : /replaced with the last good state/);
    assert.equal(read(state), expected);
    const kept = readdirSync(join(folder, "stacks/p")).filter((name) => name.includes(".damaged-"));
    assert.deepEqual(
      kept.map((name) => read(`stacks/p/${name}`)),
      expected === cut ? [] : [cut],
    );
  });

test("the command that the warning prints for another machine's lock lets the repair go ahead", (t) => {
  const { write, read, repair } = backendIn(t);
  write({ ...usual, [lock]: lockOf(1, "elsewhere"), [state]: "" });
  spawnSync("sh", ["-c", /`(rm .*)`/.exec(repair())?.[1] ?? "false"]);
  repair();
  assert.equal(read(state), good("bak"));
});

for (const [file, pack] of [
  [state, (text: string) => Buffer.from(text)],
  [`${state}.gz`, gzipSync],
  [`${state}.zst`, zstdCompressSync],
  ["stacks/prod.json", (text: string) => Buffer.from(text)],
] as const)
  test(`${file} survives two failed writes, the second of which damages the .bak file`, (t) => {
    const { backend, write, read, repair } = backendIn(t);
    const [first, last] = [pack(good("first")), pack(good("last"))];
    write({ [file]: first });
    keepGoodStates(backend);
    assert.equal(repair(), "");
    write({ [`${file}.bak`]: last, [file]: last.subarray(0, 20) });
    keepGoodStates(backend);
    write({ [`${file}.bak`]: last.subarray(0, 20), [file]: "" });
    keepGoodStates(backend);
    repair();
    assert.equal(read(file), last.toString("latin1"));
  });

test("a state that Node 20 cannot decompress does not count as damaged", (t) => {
  const { write, read, repair } = backendIn(t);
  const [packed, { zstdDecompressSync }] = [zstdCompressSync(good("new")), zlib];
  Object.assign(zlib, { zstdDecompressSync: undefined });
  t.after(() => Object.assign(zlib, { zstdDecompressSync }));
  write({ ...usual, [`${state}.zst`]: packed });
  assert.deepEqual([repair(), read(`${state}.zst`)], ["", packed.toString("latin1")]);
  write({ [`${state}.zst.bak`]: packed, [`${state}.zst`]: "" });
  assert.match(repair(), /not repaired: .*prod\.json\.zst\.bak needs Node 22\.15/);
});

test("a removed stack stays removed, and only empty side files are deleted", (t) => {
  const { folder, write, repair } = backendIn(t);
  const empty = ["meta.yaml.attrs", `${bak}.attrs`, past(2, "history"), lock, `${lock}.18f7.tmp`];
  const others = { ...usual, [past(1, "history")]: "{}", "locks/organization/p/a/id.json": lockOf(gone) };
  write({ ...others, ...Object.fromEntries(empty.map((name) => [name, ""])) });
  assert.equal(repair(), "");
  const left = [state, ...empty, ...Object.keys(others)].filter((name) => existsSync(join(folder, name)));
  assert.deepEqual(left, Object.keys(others));
});

test("a local backend gets metadata=skip, wherever its URL is set", (t) => {
  const { folder, write } = backendIn(t);
  const urlWith = (PULUMI_BACKEND_URL = "") =>
    findLocalBackend(folder, { PULUMI_HOME: folder, PULUMI_BACKEND_URL })?.url;
  assert.equal(urlWith(), undefined);
  write({ "credentials.json": '{ "current": "file://~" }' });
  assert.equal(urlWith(), "file://~?metadata=skip");
  write({ "Pulumi.yaml": "name: p\nbackend: { url: file://./state }" });
  assert.equal(urlWith(), "file://./state?metadata=skip");
  assert.equal(urlWith("file:///a?no_tmp_dir=1"), "file:///a?no_tmp_dir=1&metadata=skip");
  assert.equal(urlWith("file:///a?metadata=skip"), "file:///a?metadata=skip");
  assert.equal(urlWith("s3://bucket"), undefined);
});

test("the backend is described with what chose it, and without credentials", (t) => {
  const { folder, write } = backendIn(t);
  const described = (PULUMI_BACKEND_URL = ""): string =>
    describeBackend(folder, { PULUMI_HOME: folder, PULUMI_BACKEND_URL });
  assert.match(described(), /^Could not find out/);
  write({ "credentials.json": '{ "current": "https://api.example.com" }' });
  assert.match(described(), / in https:\/\/api\.example\.com, from your last `pulumi login`\.$/);
  write({ "Pulumi.yaml": "name: p\nbackend: { url: file://./state?metadata=skip }" });
  assert.match(described(), / in file:\/\/\.\/state, from Pulumi\.yaml\.$/);
  assert.match(
    described("postgres://ops:se/c@ret@db/state?password=secret"),
    / in postgres:\/\/db\/state, from PULUMI_/,
  );
  for (const rest of ["db/state?user=ops@db&password=secret", "ops:se?cret@db", "ops:123?x@db", "ops:1/a@b?c@db"])
    assert.match(described(`postgres://${rest}`), / in postgres:\/\/\[masked\], from /);
  assert.match(described("postgres://ops:secret@db:5432/state"), / in postgres:\/\/db:5432\/state, from /);
});
