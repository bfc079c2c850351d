/** Tests which stack a command chooses without the engine, and that it reads the stack as `up` does. */
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { chooseStack, readStackConfig } from "../../commands/stack-file.ts";
import { programRoot } from "../../providers/formats/text/own-command.ts";
import { readProject } from "../../providers/remote/machine/project-files.ts";
import { writeProject, runCli, stackText } from "./cli.ts";

const two = writeProject({
  "Pulumi.prod.yaml": stackText("./of-prod"),
  "Pulumi.staging.yaml": stackText("./of-staging"),
  "sub/folder/notes": "",
});

/** Returns the backup folder that `record` uses with these arguments. */
function archiveOf(words: readonly string[], environment = {}): string {
  const { status, stdout, stderr } = runCli(words, environment);
  assert.equal(status, 0, stderr);
  return /\((.*)\/transcript\.jsonl\)/.exec(stdout)?.[1] ?? stdout;
}

test("[slow] with two stacks, every command refuses to guess", () => {
  for (const command of ["backup", "drill", "doctor", "record", "lock show", "restore --host m0 --from a.tar"]) {
    const { status, stderr } = runCli([...command.split(" "), "--cwd", two]);
    assert.equal(status, 2, command);
    assert.match(
      stderr,
      /^Error: The project has several stacks: prod, staging\.\s+Select a stack with --stack/,
      command,
    );
  }
});

test("[slow] a stack that does not exist has its own exit status, and is no finding about the backups", () => {
  for (const command of ["backup check", "backup list", "backup", "doctor", "report", "recover", "lock show"]) {
    const { status, stdout, stderr } = runCli([...command.split(" "), "--stack", "nope", "--cwd", two]);
    assert.deepEqual([status, stdout], [2, ""], command);
    assert.match(
      stderr,
      /^Error: The stack configuration \S+nope\.yaml does not exist[^]*code: stack-unknown/,
      command,
    );
  }
});

test("`backup check` names its stack, and reports no missing set if it could not look", () => {
  const check = (folder: string, ...words: string[]) => runCli(["backup", "check", "-C", folder, ...words]);
  assert.match(check(two, "--help").stdout, /^ +2 +The stack or project does not exist/m);
  const empty = check(two, "--stack", "prod");
  assert.equal(empty.status, 1);
  assert.match(empty.stdout, /^FAILED: Stack prod: .* No usable set was found/);
  const broken = check(writeProject({ "Pulumi.only.yaml": "config: [" }), "--json");
  const unknown = check(two, "--stack", "nope", "--json");
  const [ofBroken, ofUnknown] = [broken, unknown].map(({ stdout }) => JSON.parse(stdout) as Record<string, unknown>);
  assert.deepEqual([broken.status, ofBroken?.["stack"], unknown.status, ofUnknown?.["ok"]], [1, "only", 2, false]);
  assert.doesNotMatch(broken.stdout + unknown.stdout, /usable set/);
});

test("the options come first, then PULUMI_STACK, then the only stack", () => {
  const fileOf = (folder: string, choice: object, environment?: string): string =>
    chooseStack(readProject(folder), choice, environment).file.replace(`${folder}/`, "");
  const configFile = join(two, "Pulumi.staging.yaml");
  assert.equal(fileOf(two, { configFile, stack: "prod" }, "prod"), "Pulumi.staging.yaml");
  assert.equal(fileOf(two, { stack: "prod" }, "staging"), "Pulumi.prod.yaml");
  assert.equal(fileOf(two, { stack: "acme/openshift-masters/prod" }), "Pulumi.prod.yaml");
  assert.equal(archiveOf(["record", "-C", two], { PULUMI_STACK: "staging" }), join(two, "of-staging"));
  assert.equal(fileOf(writeProject({ "Pulumi.prod.yaml": "" }), {}, ""), "Pulumi.prod.yaml");
  assert.throws(() => fileOf(two, {}, "gone"), /\S+Pulumi\.gone\.yaml does not exist/);
  assert.throws(() => fileOf(two, { stack: "" }, "prod"), /The stack configuration \S+ does not exist/);
  assert.throws(() => fileOf(writeProject({}), {}), /To create one, run .* init.* folder with --cwd/);
  const copy = writeProject({ "Pulumi.prod.yaml": "", "Pulumi.prod.old.yaml": "" });
  assert.throws(() => fileOf(copy, {}), /several stacks: prod, prod\.old\./);
});

test("only the checkout's own `prod` is an example", () => {
  assert.equal(readProject(programRoot).exampleStack, "prod");
  assert.equal(readProject(two).exampleStack, undefined);
  const chosen = (folder: string) => chooseStack({ ...readProject(folder), exampleStack: "prod" }, {}, undefined).name;
  assert.deepEqual([chosen(two), chosen(writeProject({ "Pulumi.prod.yaml": "" }))], ["staging", "prod"]);
});

test("[slow] pulumi's spellings of the options work, and the project is found from a subfolder", () => {
  for (const words of [
    ["record", "-s", "prod", "--cwd", two],
    ["record", "-sprod", `-C${two}`],
    ["record", "-s=prod", `--cwd=${two}`],
    ["-C", two, "--stack", "prod", "record"],
    ["record", "-C", join(two, "sub/folder"), "--stack=prod"],
    ["record", "-C", join(two, "sub"), "--config-file", "../Pulumi.prod.yaml"],
  ])
    assert.equal(archiveOf(words), join(two, "of-prod"), words.join(" "));
});

test("[slow] a path on the command line is relative to where the command was typed", () => {
  runCli(["drill", "-s", "prod", "-C", join(two, "sub"), "--json", "--output", "drill.json"]);
  assert.ok(existsSync(join(two, "sub/drill.json")));
});

test("[slow] the stack's name is printed on stderr, unless --quiet is given", () => {
  const words = ["record", "-C", two, "-s", "prod"];
  assert.equal(runCli(words).stderr, `Stack: prod (${two}/Pulumi.prod.yaml)\n`);
  assert.equal(runCli([...words, "--quiet"]).stderr, "");
});

test("a misspelt prefix is refused, as `up` refuses it", () => {
  const folder = writeProject({
    "Pulumi.prod.yaml": `${stackText()}  openshift-master:backup: { encrypt: ./a.pub }\n`,
  });
  const { status, stderr } = runCli(["backup", "--quiet", "-C", folder]);
  assert.equal(status, 1);
  assert.match(stderr, /Pulumi\.prod\.yaml: .* misspelled prefix in openshift-master:backup\./);
});

test("a file with a byte order mark, other line breaks or a Latin-1 comment has the same keys, and UTF-16 is refused", () => {
  const read = (content: string | Buffer) =>
    readStackConfig(join(writeProject({ "Pulumi.prod.yaml": content }), "Pulumi.prod.yaml"));
  const text = `\uFEFF${stackText().replaceAll("\n", "\r\n")}`;
  for (const content of [text, text.replaceAll("\n", ""), Buffer.from(`# Jürgen\n${stackText()}`, "latin1")])
    assert.deepEqual(read(content), read(stackText()));
  assert.throws(() => read(Buffer.from(text, "utf16le")), { message: /UTF-16 on Windows\. Save the file as UTF-8/ });
});
