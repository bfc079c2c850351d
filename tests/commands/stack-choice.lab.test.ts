/** Tests that commands that run without the engine read a stack's configuration as the engine does. */
import assert from "node:assert/strict";
import { existsSync, mkdirSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { projectText } from "../../commands/init/files.ts";
import { chooseStack, readStackConfig } from "../../commands/stack-file.ts";
import { settingsFromConfig } from "../../commands/stack-settings.ts";
import { readProject } from "../../providers/remote/machine/project-files.ts";
import { writeProject, runCli, stackText } from "./cli.ts";

test("the keys match those that the engine gives the program, and `stack select` is ignored", () => {
  const folder = writeProject({
    "Pulumi.yaml": `${projectText("file://./state")}stackConfigDir: stacks
config:
  openshift-masters:restart: later
  credentials: destroy
  flannel: { default: { atOnce: 3 }, type: object }
`,
    "stacks/Pulumi.prod.yaml": `config:
  masters:
    m0: &first { address: 127.0.0.1, user: ops }
    m1: { <<: *first, address: 127.0.0.2 }
  backup: { encrypt: ./backup.pub }
  credentials: keep
  openshift-masters:config:inventory: { path: ./hosts }
`,
    "stacks/Pulumi.staging.yaml": stackText(),
  });
  mkdirSync(join(folder, "state"));
  const project = readProject(folder);
  const ours = readStackConfig(chooseStack(project, { stack: "prod" }, undefined).file, project);
  const environment = { PULUMI_HOME: join(folder, "home"), PULUMI_CONFIG_PASSPHRASE: "x", PULUMI_BACKEND_URL: "" };
  const pulumi = (...words: string[]): string => {
    const { status, stdout, stderr } = runCli(["-C", folder, ...words], environment);
    assert.equal(status, 0, stderr);
    return stdout;
  };
  pulumi("stack", "select", "--create", "prod");
  const engines = JSON.parse(pulumi("config", "--json")) as Record<string, { value: string; objectValue?: object }>;
  assert.deepEqual(
    ours,
    Object.fromEntries(Object.entries(engines).map(([key, { value, objectValue }]) => [key, objectValue ?? value])),
  );
  assert.equal(settingsFromConfig(ours, {}).backup.encrypt, "./backup.pub");
  const inSubfolder = runCli(["-C", join(folder, "stacks"), "stack", "export", "--file", "state.json"], environment);
  assert.ok(existsSync(join(folder, "stacks/state.json")), inSubfolder.stderr);
  assert.match(runCli(["record", "-C", folder], environment).stderr, /The project has several stacks/);
});
