/** Checks that the list of host scripts is complete, and that its golden files are current. */
import assert from "node:assert/strict";
import { readFileSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { renderGoldenScripts } from "../../scripts/golden-scripts.ts";
import { hostScripts } from "../../scripts/host-scripts.ts";
import { goldenScriptsFolder } from "../../scripts/testing/source-tree.ts";

const providersFolder = join(import.meta.dirname, "../../providers");

test("every function that generates a script or a probe is in the list", () => {
  const files = readdirSync(providersFolder, { recursive: true, encoding: "utf8" }).filter((file) =>
    file.endsWith(".ts"),
  );
  const composed = files.flatMap((file) => {
    const exported = /^export (?:const|function) (\w+(?:Script|Probe))\b/gm;
    return [...readFileSync(join(providersFolder, file), "utf8").matchAll(exported)].map(([, name = ""]) => name);
  });
  assert.ok(composed.length > 30, "the functions are not found");
  const listed = Object.keys(hostScripts());
  assert.deepEqual(
    composed.filter((name) => !listed.includes(name)),
    [],
  );
});

test("no script gives ps a list of untitled columns, of which RHEL 7's prints only the first", () =>
  assert.deepEqual(
    Object.entries(hostScripts()).flatMap(([name, script]) => (/\bps\b[^|;\n]*=,/.test(script) ? name : [])),
    [],
  ));

test("the golden files have the scripts' current text", () => {
  const folder = join(import.meta.dirname, "../..", goldenScriptsFolder);
  const [rendered, committed] = [renderGoldenScripts(), readdirSync(folder)];
  const outdated = [...new Set([...committed, ...Object.keys(rendered)])].filter(
    (name) => !committed.includes(name) || readFileSync(join(folder, name), "utf8") !== rendered[name],
  );
  assert.deepEqual(outdated, [], `Run \`npm run docs\`, and review the changes in ${outdated.join(", ")}.`);
});
