/** Builds small Go programs, which need only the standard library, with the local Go compiler. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { existsSync, mkdirSync, mkdtempSync, readdirSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { after, before, suite, test } from "node:test";
import { goBuild } from "../../tools/go-build.ts";
import { hasGo } from "../../tools/requirements.ts";

let folder = "";
let cacheBefore: string | undefined;
before(() => {
  folder = mkdtempSync(join(tmpdir(), "go-build-test-"));
  cacheBefore = process.env["XDG_CACHE_HOME"];
  process.env["XDG_CACHE_HOME"] = join(folder, "cache");
});
after(() => {
  if (cacheBefore === undefined) delete process.env["XDG_CACHE_HOME"];
  else process.env["XDG_CACHE_HOME"] = cacheBefore;
  rmSync(folder, { recursive: true });
});

const cached = (...names: string[]) => join(folder, "cache/openshift-masters", ...names);

/** Creates a Go module whose programs print the version that the linker set. */
function module(name: string, sources: Record<string, string>): string {
  const path = join(folder, name);
  for (const [file, text] of Object.entries({ "go.mod": `module example.com/${name}\n\ngo 1.25\n`, ...sources })) {
    mkdirSync(dirname(join(path, file)), { recursive: true });
    writeFileSync(join(path, file), text);
  }
  return path;
}
const prints = (word: string) => `package main\n\nvar version string\n\nfunc main() { println("${word}", version) }\n`;
const output = (program: string) => spawnSync(program, { encoding: "utf8" }).stderr;

suite("goBuild", { skip: hasGo() ? false : "no Go here" }, () => {
  test("builds the folder's own package under the requested name", async () => {
    const modules = module("api", { "main.go": prints("api") });
    const bin = await goBuild({ modules, into: "lab-api-1", programs: [{ name: "openshift", package: "." }] });
    assert.equal(bin, cached("lab-api-1"));
    assert.equal(output(join(bin, "openshift")), "api \n");
    assert.deepEqual(readdirSync(modules).sort(), ["go.mod", "main.go"]);
  });

  test("builds several programs in one call, and only those that are missing", async () => {
    const modules = module("two", { "cmd/one/main.go": prints("one"), "cmd/other/main.go": prints("other") });
    const programs = ["one", "other"].map((name) => ({ name, package: `example.com/two/cmd/${name}` }));
    const order = { modules, into: "two-1", programs, ldflags: "-X main.version=v1" };
    const bin = await goBuild(order);
    assert.deepEqual(
      programs.map(({ name }) => output(join(bin, name))),
      ["one v1\n", "other v1\n"],
    );
    assert.deepEqual(readdirSync(bin).sort(), ["one", "other"]);

    const kept = statSync(join(bin, "one")).mtimeMs;
    rmSync(join(bin, "other"));
    await goBuild(order);
    assert.equal(output(join(bin, "other")), "other v1\n");
    assert.equal(statSync(join(bin, "one")).mtimeMs, kept);
  });

  test("can exclude a source file of a dependency", async () => {
    const sources = { "dep.go": "package dep\n\nconst Word = 1\n", "generated.go": "package dep\n\nconst Word = 2\n" };
    const dep = module("dep", sources);
    const modules = module("user", {
      "go.mod": `module example.com/user\n\ngo 1.25\n\nrequire example.com/dep v0.0.0\n\nreplace example.com/dep => ${dep}\n`,
      "main.go": 'package main\n\nimport "example.com/dep"\n\nfunc main() { println(dep.Word) }\n',
    });
    const order = { modules, into: join("lab", "user-1"), programs: [{ name: "user", package: "." }] };
    const bin = await goBuild({ ...order, without: ["example.com/dep/generated.go"] });
    assert.equal(output(join(bin, "user")), "1\n");
  });

  test("a failed build leaves no files, and reports the action and the path of the compiler's log", async () => {
    const modules = module("broken", { "a/main.go": prints("a"), "b/main.go": "package main\n\nfunc main() { x }\n" });
    const programs = ["a", "b"].map((name) => ({ name, package: `example.com/broken/${name}` }));
    await assert.rejects(goBuild({ modules, into: "broken-1", programs }), {
      name: "Failed",
      message:
        /^compiling broken-1 failed with exit code 1 \(after .*; full output in \S+\/log\/broken-1-broken\.log\)\n[^]*undefined: x/,
    });
    assert.equal(existsSync(cached("broken-1")), false);
    assert.equal(existsSync(cached("src", "broken-1-broken")), false);
  });

  test("concurrent calls all succeed, even for the same folder", async () => {
    const first = module("left", { "main.go": prints("left") });
    const other = module("right", { "main.go": prints("right") });
    const [left, right, again] = await Promise.all([
      goBuild({ modules: first, into: "both-1", programs: [{ name: "left", package: "." }] }),
      goBuild({ modules: other, into: "both-1", programs: [{ name: "right", package: "." }] }),
      goBuild({ modules: first, into: "both-1", programs: [{ name: "left", package: "." }] }),
    ]);
    assert.deepEqual([left, right, again], [cached("both-1"), cached("both-1"), cached("both-1")]);
    assert.deepEqual([output(join(left, "left")), output(join(left, "right"))], ["left \n", "right \n"]);
  });

  test("reports too little disk space up front, counting all running builds", async () => {
    const modules = module("large", { "main.go": prints("large") });
    const order = { modules, into: "large-1", programs: [{ name: "large", package: "." }], diskGiB: 1e9 };
    await assert.rejects(goBuild(order), { name: "Missing", message: /1000000000 GiB is needed/ });
    assert.equal(existsSync(cached("large-1")), false);
  });
});
