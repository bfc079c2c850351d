/** Tests bundling the program into one file, with a small fake checkout and with the real one. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdirSync, mkdtempSync, readFileSync, readdirSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, it } from "node:test";
import { codeFolder } from "../../../providers/formats/text/own-command.ts";
import { loadBundled } from "../../../providers/remote/machine/bundled.ts";
import { resourceChain } from "../../../providers/resources/chain.ts";

describe("a small checkout", () => {
  let root = "";
  const cache = "node_modules/.cache/openshift-masters";
  const write = (path: string, text: string): void => writeFileSync(join(root, path), text);
  const setWord = (word: string): void => write("providers/word.ts", `export const word: string = "${word}";\n`);
  const loadedWord = (): string => (loadBundled("components/entry.ts", root) as { word: string }).word;
  const bundles = (): string[] => readdirSync(join(root, cache));

  beforeEach(() => {
    root = mkdtempSync(join(tmpdir(), "bundled-"));
    for (const folder of ["providers", "components", "node_modules"]) mkdirSync(join(root, folder));
    symlinkSync(join(codeFolder, "node_modules/esbuild"), join(root, "node_modules/esbuild"));
    write("package.json", '{ "type": "module" }');
    write("package-lock.json", "{}");
    write("components/entry.ts", 'export { word } from "../providers/word.ts";\n');
    setWord("first");
  });
  afterEach(() => rmSync(root, { recursive: true }));

  it("is bundled once, and the bundle is what is loaded", () => {
    const loaded = loadBundled("components/entry.ts", root);
    const [bundle = "", ...others] = bundles();
    assert.match(bundle, /^entry\.[0-9a-f]{32}\.cjs$/);
    assert.deepEqual([others, loadedWord()], [[], "first"]);
    write(join(cache, bundle), "kept");
    assert.equal(loadBundled("components/entry.ts", root), loaded);
    assert.equal(readFileSync(join(root, cache, bundle), "utf8"), "kept");
  });

  it("loads an edited source, deletes its old bundle, and keeps the bundle of another entry", () => {
    loadBundled("providers/word.ts", root);
    loadedWord();
    const [old = "", other = ""] = bundles().toSorted();
    setWord("other");
    assert.equal(loadedWord(), "other");
    assert.deepEqual([bundles().length, bundles().includes(old), bundles().includes(other)], [2, false, true]);
  });

  it("is bundled again when the package versions change", () => {
    loadedWord();
    const before = bundles();
    write("package-lock.json", '{ "version": "2" }');
    loadedWord();
    assert.notDeepEqual(bundles(), before);
  });

  it("falls back to its sources if the cache cannot be created", () => {
    write("node_modules/.cache", "");
    assert.equal(loadedWord(), "first");
  });

  it("falls back to its sources if esbuild is missing", () => {
    rmSync(join(root, "node_modules/esbuild"));
    assert.deepEqual([loadedWord(), bundles()], ["first", []]);
  });

  it("lets Node report an error in a source file, and does not run an older bundle instead", () => {
    loadedWord();
    write("components/entry.ts", 'export { word } from "../providers/missing.ts";\n');
    assert.throws(loadedWord, /Cannot find module .*missing\.ts/);
  });
});

describe("this checkout", () => {
  it("has a provider of every type in its bundle", async () => {
    const [bundled, sources] = await Promise.all([
      import("../../../providers/runtime.ts"),
      import("../../../providers/engine-providers.ts"),
    ]);
    assert.notEqual(bundled.providers, sources.providersByType, "no bundle was made");
    assert.deepEqual(Object.keys(bundled.providers), [...resourceChain.map(({ type }) => type), "MachineGuard"]);
  });

  it("[slow] can be loaded from its sources when the engine has set up ts-node", () => {
    const script = `require.extensions[".ts"] = () => { throw new Error("ts-node"); };
console.log(typeof require("./components/control-plane.mjs").ControlPlane);`;
    const words = ["--no-warnings", "--input-type=commonjs", "-e", script];
    assert.equal(execFileSync(process.execPath, words, { cwd: codeFolder, encoding: "utf8" }), "function\n");
  });

  it("uses import.meta in only one file, and only in the form that the bundle supports", () => {
    const uses = ["providers", "components"].flatMap((folder) =>
      readdirSync(join(codeFolder, folder), { recursive: true, encoding: "utf8" })
        .filter((name) => name.endsWith(".ts"))
        .flatMap((name) => {
          const text = readFileSync(join(codeFolder, folder, name), "utf8");
          return (text.match(/(?<!")import\.meta(?:\.\w+)?/g) ?? []).map((use) => `${folder}/${name}: ${use}`);
        }),
    );
    assert.deepEqual([...new Set(uses)], ["providers/formats/text/own-command.ts: import.meta.filename"]);
  });
});
