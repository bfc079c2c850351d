/** Packs and installs the package, and runs it without any host. A checkout can work while its package does not. */
import assert from "node:assert/strict";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { before, test } from "node:test";
import { programText, projectText } from "../commands/init/files.ts";
import { packageVersion } from "../providers/remote/record/origin.ts";
import { stackText } from "./commands/cli.ts";
import { folderWithPackage, runInFolder, shellIn } from "./lab/installed.ts";

const cli = "node_modules/.bin/openshift-masters";
let folder: string;
before(async () => {
  folder = await folderWithPackage("installation");
  mkdirSync(join(folder, "state"));
  writeFileSync(join(folder, "Pulumi.yaml"), projectText("file://./state"));
  writeFileSync(join(folder, "Pulumi.prod.yaml"), stackText());
  writeFileSync(join(folder, "index.js"), programText);
});

test("the installed command runs", async () => {
  assert.equal(await runInFolder(folder, cli, "version"), `openshift-masters ${packageVersion()}\n`);
  assert.match(await runInFolder(folder, cli, "plan", "--schema"), /"\$schema"/);
});

test("every exported file exists, and the library loads with import and with require", async () => {
  const installed = join(folder, "node_modules/openshift-masters");
  const { exports } = JSON.parse(readFileSync(join(installed, "package.json"), "utf8")) as {
    exports: Record<string, string | Record<string, string>>;
  };
  await runInFolder(
    installed,
    "ls",
    ...Object.values(exports).flatMap((entry) => (typeof entry === "string" ? entry : Object.values(entry))),
  );
  const script = `const { providers } = require("openshift-masters/runtime");
import("openshift-masters").then(({ ControlPlane }) => console.log(typeof ControlPlane, typeof providers.Preflight));`;
  assert.equal(await runInFolder(folder, "node", "-e", script), "function object\n");
});

test("a preview loads the exported program and its providers, and gets as far as the missing SSH key", async () => {
  await runInFolder(folder, cli, "stack", "init", "prod");
  assert.match(await shellIn(folder).failed(`${cli} preview`), /Could not read the SSH key in `ssh\.privateKeyPath`/);
});
