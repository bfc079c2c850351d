import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdtempSync, readFileSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";

test("[slow] only the declarations that an entry uses are kept, also through `export *`", (context) => {
  const folder = mkdtempSync(join(tmpdir(), "declarations-"));
  context.after(() => rmSync(folder, { recursive: true }));
  const files = {
    "entry.d.ts": 'export * from "./public.ts";',
    "public.d.ts": 'import type { Used, Unused } from "./mixed.ts";\nexport type Public = Used[];',
    "mixed.d.ts": 'import type { Link } from "./ssh.ts";\nexport type Used = string;\nexport type Unused = Link;',
    "ssh.d.ts": 'export type Link = import("ssh2").Client;',
  };
  for (const [name, text] of Object.entries(files)) writeFileSync(join(folder, name), text);
  const script = `import { trimDeclarations } from "${import.meta.resolve("../../scripts/declarations.mjs")}";
trimDeclarations(process.cwd(), [process.cwd() + "/entry.d.ts"]);`;
  const { status, stderr } = spawnSync(process.execPath, ["-e", script], { cwd: folder, encoding: "utf8" });
  assert.equal(status, 0, stderr);
  assert.deepEqual(
    Object.fromEntries(readdirSync(folder).map((name) => [name, readFileSync(join(folder, name), "utf8")])),
    {
      "entry.d.ts": 'export * from "./public.js";\nexport {};\n',
      "public.d.ts": 'import type { Used } from "./mixed.js";\nexport type Public = Used[];\nexport {};\n',
      "mixed.d.ts": "export type Used = string;\nexport {};\n",
    },
  );
});
