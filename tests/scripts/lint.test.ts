import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { suite, test } from "node:test";
import { fileURLToPath } from "node:url";
import { ESLint } from "eslint";
import tseslint from "typescript-eslint";

const root = fileURLToPath(new URL("../..", import.meta.url));
// The rules under test need no type information, which would take most of the time to load.
const eslint = new ESLint({ cwd: root, overrideConfig: tseslint.configs.disableTypeChecked });

/** Lints a text as if it were the content of an existing file, and returns each finding as `rule: message`. */
async function lintFindings(file: string, text: string): Promise<string[]> {
  assert.ok(existsSync(join(root, file)), `there is no ${file}`);
  const results = await eslint.lintText(text, { filePath: join(root, file) });
  return results.flatMap(({ messages }) => messages.map(({ ruleId, message }) => `${ruleId ?? "fatal"}: ${message}`));
}

const pure: [string, string][] = [
  [`export const a = (text: string): string => text.trim();\n`, "text processing"],
  [`import { parse } from "yaml";\nexport const a: unknown = parse("a: 1");\n`, "a parser"],
  [
    `import { createHash } from "node:crypto";\nexport const a = createHash("sha256").update("a").digest("hex");\n`,
    "a hash",
  ],
  [`export const a = new Date(0).toISOString();\n`, "a given time"],
];

const impure: [string, RegExp][] = [
  [`import { readFileSync } from "node:fs";\nexport const a = readFileSync("/a", "utf8");\n`, /imports: .*no file/],
  [`import * as fs from "fs";\nexport const a = fs.existsSync("/a");\n`, /imports: .*no file/],
  [`import { readFile } from "fs/promises";\nexport const a = readFile;\n`, /imports: .*no file/],
  [`import { spawnSync } from "node:child_process";\nexport const a = spawnSync;\n`, /imports: .*no file/],
  [`import { env } from "node:process";\nexport const a = env;\n`, /imports: .*environment/],
  [`import { randomUUID } from "node:crypto";\nexport const a = randomUUID();\n`, /imports: .*no chance/],
  [`import { a } from "../../remote/ssh/connections.ts";\nexport const b: unknown = a;\n`, /imports: .*effects live/],
  [
    `import type { A } from "../../remote/ssh/connections.ts";\nexport const b = (a: A): A => a;\n`,
    /imports: .*effects live/,
  ],
  [`export * from "../../remote/ssh/connections.ts";\n`, /imports: .*effects live/],
  [`import { a } from "./collect.ts";\nexport const b: unknown = a;\n`, /imports: .*effects live/],
  [`import { a } from "./apply-wait.ts";\nexport const b: unknown = a;\n`, /imports: .*effects live/],
  [
    `import type { A } from "../../engine/lifecycle/session.ts";\nexport const b = (a: A): A => a;\n`,
    /imports: .*effects live/,
  ],
  [`import * as pulumi from "@pulumi/pulumi";\nexport const a = pulumi.getStack();\n`, /imports: .*engine/],
  [`import { Client } from "ssh2";\nexport const a = new Client();\n`, /imports: .*engine nor SSH/],
  [`export const a = import("node:fs");\n`, /syntax: .*at run time/],
  [`export const a = new Date();\n`, /syntax: .*no clock/],
  [`export const a = Date();\n`, /syntax: .*no clock/],
  [`export const a = Date.now();\n`, /syntax: .*no clock/],
  [`export const a = Math.random();\n`, /syntax: .*no chance/],
  [`export const a = process.env["HOME"];\n`, /globals: .*process/],
  [`export const a = globalThis.process;\n`, /globals: .*globalThis/],
  [`export const a = fetch("https://example.com");\n`, /globals: .*fetch/],
  [`export const a = setTimeout(() => undefined, 1);\n`, /globals: .*setTimeout/],
];

suite("lint forbids side effects in files whose names do not allow them", () => {
  for (const [text, name] of pure)
    test(`allowed: ${name}`, async () =>
      assert.deepEqual(await lintFindings("providers/resources/node-drain/plan.ts", text), []));
  for (const [text, expected] of impure)
    test(`refused: ${text.split("\n")[0] ?? ""}`, async () => {
      const found = await lintFindings("providers/resources/node-drain/plan.ts", text);
      assert.ok(
        found.some((message) => /^no-restricted-/.test(message) && expected.test(message)),
        found.join("\n") || "nothing was found",
      );
    });
  const clock = `export const a = Date.now();\n`;
  for (const file of [
    "components/pool-command.ts",
    "providers/formats/inventory/yaml/read.ts",
    "providers/remote/lock/owner.ts",
    "providers/remote/record/read.ts",
    "providers/formats/settings.ts",
  ])
    test(`${file} must not read the clock`, async () =>
      assert.match((await lintFindings(file, clock)).join("\n"), /syntax: .*no clock/));
  for (const file of [
    "providers/resources/node-drain/apply.ts",
    "providers/actions/collect-cluster.ts",
    "providers/actions/apply-over-ssh.ts",
    "providers/remote/lock/take-lock.ts",
  ])
    test(`${file} may read the clock`, async () => assert.deepEqual(await lintFindings(file, clock), []));
  test("own-command.ts must not read the environment", async () => {
    const found = await lintFindings("providers/formats/text/own-command.ts", "export const a = process.env;\n");
    assert.match(found.join("\n"), /globals: .*process/);
  });
  test("a pure file in remote/ must not import its neighbours", async () => {
    const text = `import { a } from "./take-lock.ts";\nexport const b: unknown = a;\n`;
    assert.match((await lintFindings("providers/remote/lock/owner.ts", text)).join("\n"), /imports: .*beside it/);
  });
});

suite("layers", () => {
  const drain = "providers/resources/node-drain/apply.ts";
  const imports: [file: string, module: string, complaint?: RegExp][] = [
    [drain, "./plan.ts"],
    [drain, "../../checks/drain.ts"],
    [drain, "../static-pods/resource.ts", /another resource/],
    [drain, "../chain.ts", /another resource, or from the chain/],
    [drain, "../../../tools/progress.ts", /resources\/ must not import from \.\./],
    ["providers/resources/chain.ts", "./static-pods/resource.ts"],
    ["providers/checks/drain.ts", "../resources/node-drain/plan.ts", /checks\/ must not import from resources/],
    [
      "providers/engine/lifecycle/session.ts",
      "../../actions/apply-over-ssh.ts",
      /engine\/ must not import from actions/,
    ],
    ["providers/engine/lifecycle/session.ts", "../../runtime.ts", /engine\/ must not import from runtime/],
    ["providers/formats/settings.ts", "../cluster/paths.ts", /formats\/ must not import from cluster/],
  ];
  for (const [file, module, expected] of imports)
    test(`${file} ${expected ? "must not" : "may"} import ${module}`, async () => {
      const from = JSON.stringify(module);
      const forms = [
        `import { a } from ${from};`,
        `import type { A } from ${from};`,
        `export * from ${from};`,
        `export type B = import(${from}).A;`,
        `export const b = import(${from});`,
      ];
      const found = (await lintFindings(file, forms.join("\n"))).filter((text) => text.startsWith("local/layers"));
      assert.equal(found.length, expected ? forms.length : 0, found.join("\n"));
      for (const text of found) assert.match(text, expected ?? /^$/);
    });
});

test("only providers/remote/ssh/ may import the SSH library", async () => {
  const text = `import { Client } from "ssh2";\nexport const a = new Client();\n`;
  const rule = /^no-restricted-imports: .*only providers\/remote\/ssh\/ speaks SSH/;
  for (const file of [
    "tools/progress.ts",
    "providers/remote/lock/take-lock.ts",
    "providers/resources/node-drain/apply.ts",
  ])
    assert.ok((await lintFindings(file, text)).some((message) => rule.test(message)));
  assert.deepEqual(await lintFindings("providers/remote/ssh/connect.ts", text), []);
});

test("code that works on hosts must not import the Pulumi SDK", async () => {
  const text = `import * as pulumi from "@pulumi/pulumi";\nexport const a = pulumi.getStack();\n`;
  for (const file of [
    "providers/engine/lifecycle/session.ts",
    "providers/resources/chain.ts",
    "providers/resources/node-drain/resource.ts",
  ])
    assert.match((await lintFindings(file, text)).join("\n"), /no-restricted-imports: .*speak to the engine/);
  for (const file of ["providers/engine-providers.ts", "components/control-plane.ts"])
    assert.deepEqual(await lintFindings(file, text), []);
});

test("only one file may use private parts of a library", async () => {
  const text = `export const a = (client: { _sock: number }): number => client._sock;\n`;
  assert.match((await lintFindings("providers/remote/ssh/connection.ts", text)).join("\n"), /no-underscore-dangle/);
  assert.deepEqual(await lintFindings("providers/remote/library-internals.ts", text), []);
});

test("typed rules are enabled for every TypeScript file", async () => {
  const typed = new ESLint({ cwd: root });
  for (const file of ["providers/formats/text/quote.ts", "tools/progress.ts", "tests/scripts/lint.test.ts"]) {
    const { rules, languageOptions } = (await typed.calculateConfigForFile(file)) as {
      rules: Record<string, [severity: number]>;
      languageOptions: { parserOptions: { projectService: unknown } };
    };
    assert.equal(rules["@typescript-eslint/no-floating-promises"]?.[0], 2, file);
    assert.equal(languageOptions.parserOptions.projectService, true, file);
  }
});
