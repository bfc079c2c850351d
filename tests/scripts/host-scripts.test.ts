/** `npm run check` runs shellcheck on a list of all host scripts. This test checks that the list is complete. */
import assert from "node:assert/strict";
import { readFileSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { hostScripts } from "../../scripts/host-scripts.ts";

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
