/** Installs prebuilt programs from conda-forge with a real conda tool, if this machine has one. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { existsSync, mkdirSync, mkdtempSync, readFileSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { homedir, tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, suite, test } from "node:test";
import { type CondaPackage, condaTool, installFromConda } from "../../tools/conda.ts";

const folder = mkdtempSync(join(tmpdir(), "conda-test-"));
const cacheBefore = process.env["XDG_CACHE_HOME"];
before(() => (process.env["XDG_CACHE_HOME"] = join(folder, "cache")));
after(() => {
  if (cacheBefore === undefined) delete process.env["XDG_CACHE_HOME"];
  else process.env["XDG_CACHE_HOME"] = cacheBefore;
  rmSync(folder, { recursive: true });
});

const tini: CondaPackage = {
  name: "tini",
  version: "0.19.0",
  build: "h166bdaf_1",
  sha256: "08708cf9126263c860f53134d2ed5701c223cf73612404564246c5ea4341b16b",
  programs: ["tini"],
};
const tool = condaTool();
const answers =
  tool !== undefined &&
  spawnSync(tool, ["search", "--override-channels", "--channel", "conda-forge", tini.name]).status === 0;
/** Reads conda's own list of environments. */
const environments = (): string => {
  const list = join(homedir(), ".conda/environments.txt");
  return existsSync(list) ? readFileSync(list, "utf8") : "";
};
const foldersLeft = () => readdirSync(join(folder, "cache/openshift-masters/src"));

suite(
  "installFromConda",
  { skip: answers ? false : "there is no micromamba, mamba or conda that reaches conda-forge" },
  () => {
    test("keeps the requested programs, and leaves nothing else on the machine", async () => {
      const target = join(folder, "tini-0.19.0");
      await installFromConda([tini], target, tool ?? "");
      assert.deepEqual(readdirSync(target), ["tini"]);
      assert.deepEqual(foldersLeft(), []);
      assert.ok(!environments().includes(folder));
    });

    test("refuses a package that does not match its pinned hash, and leaves no files", async () => {
      const target = join(folder, "other");
      for (const [other, message] of [
        [
          { sha256: "00" },
          `tini 0.19.0 from conda-forge has the wrong checksum. Its SHA-256 is ${tini.sha256}, but 00 is expected.`,
        ],
        [{ version: "0.0.1" }, /tini[^]*0\.0\.1/],
      ] as const) {
        await assert.rejects(installFromConda([{ ...tini, ...other }], target, tool ?? ""), {
          name: "Failed",
          message,
        });
        assert.equal(existsSync(target), false);
      }
      assert.deepEqual(foldersLeft(), []);
    });
  },
);

test("prefers micromamba, then mamba, then conda on PATH", () => {
  const [first, other] = [join(folder, "one"), join(folder, "other-bin")];
  for (const bin of [first, other]) mkdirSync(bin);
  writeFileSync(join(first, "conda"), "");
  writeFileSync(join(other, "mamba"), "");
  const found = process.arch === "x64" && process.platform === "linux";
  assert.equal(condaTool(`${first}:${other}`), found ? join(other, "mamba") : undefined);
  assert.equal(condaTool(first), found ? join(first, "conda") : undefined);
  assert.equal(condaTool(join(folder, "nowhere")), undefined);
});
