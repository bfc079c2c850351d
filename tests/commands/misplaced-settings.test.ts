import assert from "node:assert/strict";
import { readFileSync, readdirSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { projectText } from "../../commands/init/files.ts";
import { findMisplacedSettings } from "../../providers/formats/misplaced-settings.ts";
import { simulatedProjectName } from "../../providers/remote/machine/simulation.ts";
import { adoptedStack } from "../harness/prepared-stacks.ts";
import { SimulatedProject } from "../../simulator/pulumi-project.ts";
import { runCli, stackText, writeProject } from "./cli.ts";

const findIn = (text: string) =>
  findMisplacedSettings("stack.yaml", text).flatMap(({ explanation }) => explanation.details);
const key = "openshift-masters:credentials";

test("a misplaced setting is listed with its line and without its value", () => {
  for (const [added, expected] of [
    [`${key}: destroy`, `6: \`${key}\` is at the top level`],
    [`"${key}": destroy`, `6: \`${key}\` is at the top level`],
    [`${key}:CANARY: x`, `6: \`${key}\` is at the top level`],
    [`\u00a0\u00a0${key}: destroy`, `6: \`${key}\` is at the top level`],
    ["credentials: destroy", "6: `credentials` is at the top level"],
    ["openshift-masters:\n  credentials: destroy", "6: `openshift-masters` is at the top level"],
    [`Config:\n  ${key}: destroy`, `7: \`${key}\` is nested under another key`],
    [`  pulumi:tags:\n    ${key}: destroy`, `7: \`${key}\` is nested under another key`],
    [`  openshift-masters:drain:\n    ${key}: destroy`, `7: \`${key}\` is nested under another key`],
    [`---\nconfig:\n  ${key}: destroy`, `8: \`${key}\` is in a second YAML document, after \`---\``],
  ] as const)
    assert.deepEqual(findIn(`${stackText()}${added}\n`), [`- line ${expected}`]);
});

test("settings that Pulumi reads, anchors and other keys are accepted", () => {
  for (const text of [
    "",
    `---\nencryptionsalt: x\nowner: ops\n${stackText()}# ${key}: destroy\n---\n`,
    `shared: &shared\n  ${key}: destroy\nconfig:\n  <<: [*shared]\n`,
    "ssh: &login { agent: true }\nconfig:\n  ssh: *login\n",
    `environment: { values: { pulumiConfig: { "${key}": destroy } } }`,
    `config: &self { <<: *self, "pulumi:tags": { "openshift-masters:owner": ops } }`,
  ])
    assert.deepEqual(findIn(text), [], text);
});

test("[slow] commands without the engine warn, and otherwise do what they do without the setting", () => {
  const folder = writeProject({
    "Pulumi.good.yaml": stackText(),
    "Pulumi.bad.yaml": `${stackText()}${key}: destroy\n`,
  });
  for (const command of ["backup", "record"]) {
    const run = (stack: string) => runCli([command, "--quiet", "-C", folder, "-s", stack]);
    const [good, bad] = [run("good"), run("bad")];
    const warning =
      /^Warning: \S+Pulumi\.bad\.yaml has a misplaced [^]*line 6: `openshift-masters:credentials`[^]*merge the two\.\n\n/;
    assert.match(bad.stderr, warning);
    assert.deepEqual({ ...bad, stderr: bad.stderr.replace(warning, "").replace("--stack bad", "--stack good") }, good);
  }
});

test("a misplaced key concerns the backups unless it is another setting", () => {
  for (const [added, count] of [
    ["openshift-masters:backup: { keep: 30 }", 1],
    ["backup.keep: 30", 1],
    ["encrypt: ./backup.pub", 1],
    ["openshift-masters:\n  backup: { keep: 30 }", 1],
    [`${key}: destroy`, 0],
  ] as const)
    assert.equal(findMisplacedSettings("stack.yaml", `${stackText()}${added}\n`, "backup").length, count, added);
});

const misplacedBackup = "openshift-masters:backup:\n  keep: 30\n";

test("[slow] with a misplaced `backup` setting, `backup` and `backup check` fail, and write nothing", () => {
  const folder = writeProject({ "Pulumi.prod.yaml": stackText() + misplacedBackup });
  for (const words of [["--quiet"], ["--host", "m0=127.0.0.1"], ["check"]]) {
    const { status, stdout, stderr } = runCli(["backup", ...words, "-C", folder]);
    assert.equal(status, 1);
    assert.match(
      stdout + stderr,
      /^(?:Error|FAILED: Stack prod): \S+ has a misplaced [^]*line 6: `openshift-masters:backup`/m,
    );
  }
  assert.deepEqual(readdirSync(folder), ["Pulumi.prod.yaml", "Pulumi.yaml"]);
});

test("[slow] it does not stop `recover`, whose backup is taken once the setting is in its place", async () => {
  const project = new SimulatedProject(writeProject({ "Pulumi.yaml": projectText(undefined, simulatedProjectName) }));
  project.reset((await adoptedStack()).cluster);
  const cli = (...args: string[]) => runCli([...args, "-C", project.folder]);
  const recover = ["recover", "--from", /backup set (\S+)\./.exec(cli("backup").stdout)?.[1] ?? "", "--roll-back"];
  const config = readFileSync(project.configFile, "utf8");
  writeFileSync(project.configFile, config + misplacedBackup);
  const { status, stderr } = cli(...recover, "--approved", /--approved (\S+)/.exec(cli(...recover).stderr)?.[1] ?? "");
  assert.equal(status, 1);
  assert.match(stderr, /The cluster is recovered, but its first backup failed[^]*misplaced/);
  writeFileSync(project.configFile, config + misplacedBackup.replaceAll(/^(?=.)/gm, "  "));
  assert.equal(cli("backup").status, 0);
});

test("a second `config:` is refused, with the advice to merge it", () => {
  const folder = writeProject({ "Pulumi.prod.yaml": `${stackText()}config:\n  ${key}: destroy\n` });
  const { status, stderr } = runCli(["record", "-C", folder]);
  assert.equal(status, 1);
  assert.match(stderr, /line 6, column 1 \(duplicate key\)[^]*Merge the contents/);
});
