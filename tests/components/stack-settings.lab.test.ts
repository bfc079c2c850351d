/** Tests the program's checks of the configuration with the real engine. The program declares no resources. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { before, test } from "node:test";
import { projectText } from "../../commands/init/files.ts";
import { programRoot } from "../../providers/formats/text/own-command.ts";
import { pulumiProgram } from "../../tools/engine.ts";
import { runCli, stackText, writeProject } from "../commands/cli.ts";
import { unwrappedErrors } from "../support/environment.ts";

const misplaced = `${stackText()}openshift-masters:credentials: destroy\n`;
const folder = writeProject({
  "Pulumi.yaml": `${projectText()}main: start.mjs\n`,
  "package.json": '{ "type": "module" }',
  "start.mjs": `import { stackSettings } from ${JSON.stringify(join(programRoot, "components/stack-settings.ts"))};
export default () => void stackSettings({});\n`,
  "sub/good.yaml": stackText(),
});
const environment = {
  ...unwrappedErrors,
  PULUMI_HOME: join(folder, "home"),
  PULUMI_CONFIG_PASSPHRASE: "x",
  PULUMI_BACKEND_URL: `file://${folder}/state?metadata=skip`,
};
const { program: pulumiPath, env } = await pulumiProgram();

function pulumi(command: string, succeeds: boolean): string {
  const options = { cwd: folder, env: { ...env, ...environment }, encoding: "utf8" } as const;
  const { status, stdout, stderr } = spawnSync(pulumiPath, command.split(" "), options);
  assert.equal(status === 0, succeeds, stdout + stderr);
  return stdout + stderr;
}

let salt = "";
const saveStack = (text: string, file = "Pulumi.prod.yaml"): void => writeFileSync(join(folder, file), text + salt);

before(() => {
  mkdirSync(join(folder, "state"));
  symlinkSync(join(programRoot, "node_modules"), join(folder, "node_modules"));
  pulumi("stack init prod", true);
  salt = readFileSync(join(folder, "Pulumi.prod.yaml"), "utf8");
});

test("preview, up and plan refuse a misplaced setting, and refresh reports it", () => {
  saveStack(misplaced);
  const message = /Pulumi\.prod\.yaml has a misplaced setting[^]*line 6: `openshift-masters:credentials`[^]*Move/;
  assert.match(pulumi("preview", false), message);
  assert.match(pulumi("up --yes --skip-preview", false), message);
  assert.match(pulumi("-s prod refresh --run-program --yes --skip-preview", true), message);
  const { status, stderr } = runCli(["plan", "-C", folder], environment);
  assert.equal(status, 1);
  assert.match(stderr, message);
});

test("with --config-file, that file is checked instead", () => {
  saveStack(misplaced);
  saveStack(misplaced, "sub/bad.yaml");
  assert.match(pulumi("-C sub preview --config-file bad.yaml", false), /sub\/bad\.yaml has a misplaced setting/);
  pulumi("preview --config-file=sub/good.yaml", true);
  assert.match(readFileSync(join(folder, "state/.gitignore"), "utf8"), /^\/\.pulumi\/$/m);
});

test("a second `config:` is refused", () => {
  saveStack(`${stackText()}config:\n  openshift-masters:credentials: destroy\n`);
  assert.match(pulumi("preview", false), /line 6: mapping key "config" already defined/);
});

test("a key in place of its path is refused, and is in neither the output nor the state", () => {
  saveStack(stackText(`./backups, identity: AGE-SECRET-KEY-1${"CANARY".repeat(9)}`));
  const output = pulumi("up --yes --skip-preview", false);
  assert.match(output, /private key in place of a path[^]*openshift-masters:backup\.identity/);
  assert.doesNotMatch(output + pulumi("stack export --show-secrets", true), /CANARY/);
});
