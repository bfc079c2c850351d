import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { buildSync } from "esbuild";
import { programRoot } from "../../../providers/formats/text/own-command.ts";
import { type RunOptions, invocationOf } from "../../../providers/remote/machine/invocation.ts";
import { runCli, stackText, writeProject } from "../../commands/cli.ts";

const files = { "Pulumi.yaml": "name: p", "Pulumi.prod.yaml": "", "sub/file": "" };
const single = writeProject({ ...files, "node_modules/.bin/openshift-masters": "" });
const two = writeProject({ ...files, "Pulumi.test.yaml": "" });

test("the stack is named unless it is the only one, and no option chose it", () => {
  const cases: [project: string, run: RunOptions, stack: string | undefined][] = [
    [single, { chosenStack: "prod" }, undefined],
    [single, { stack: "prod", chosenStack: "prod" }, "prod"],
    [single, { chosenStack: "acme/p/prod" }, "acme/p/prod"],
    [single, { chosenStack: "prod", configFile: "/other.yaml" }, "prod"],
    [two, { chosenStack: "prod" }, "prod"],
  ];
  for (const [project, run, stack] of cases) assert.equal(invocationOf(true, project, project, run).stack, stack);
});

test("the package suggests npx only where it is installed, and --cwd only outside the project", () => {
  // The sources tell from their own file name that they are the package.
  const dist = join(writeProject({}), "my package/dist");
  const contents = ["formats/text/own-command", "formats/text/invocation", "remote/machine/invocation"]
    .map((name) => `export * from "./${name}.ts";`)
    .join("");
  const { outputFiles } = buildSync({
    stdin: { contents, resolveDir: join(programRoot, "providers") },
    define: { "import.meta.filename": JSON.stringify(join(dist, "providers/formats/text/own-command.js")) },
    ...{ bundle: true, platform: "node", write: false },
  });
  mkdirSync(dist, { recursive: true });
  writeFileSync(join(dist, "bundle.cjs"), outputFiles[0]?.text ?? "");
  const node = `node '${dist}/commands/cli.js'`;
  const cases = [
    [single, single, "npx openshift-masters doctor"],
    [join(single, "sub"), single, "npx openshift-masters doctor"],
    [single, two, `npx openshift-masters doctor --cwd ${two}`],
    [two, two, `${node} doctor`],
    [two, single, `${node} doctor --cwd ${single}`],
  ];
  const script = `const p = require("./bundle.cjs");
    for (const [user, project] of ${JSON.stringify(cases)}) {
      p.setInvocation(p.invocationOf(true, user, project, { chosenStack: "" }));
      console.log(p.cliCommand("doctor"));
    }`;
  const printed = execFileSync(process.execPath, ["-e", script], { cwd: dist, encoding: "utf8" });
  assert.deepEqual(
    printed.trim().split("\n"),
    cases.map((each) => each[2]),
  );
});

test("[slow] a command that gets only a configuration file suggests its stack too", () => {
  const file = stackText();
  const project = writeProject({ ...files, "Pulumi.test.yaml": file });
  const { stdout } = runCli(["backup", "list", "-C", project, "--config-file", "Pulumi.test.yaml"]);
  assert.ok(
    stdout.includes(`\`npm run backup -- --stack test --config-file Pulumi.test.yaml --cwd ${project}\``),
    stdout,
  );
});
