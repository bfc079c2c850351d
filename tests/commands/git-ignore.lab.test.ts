/** Asks git which of a project's files it would commit. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { projectText } from "../../commands/init/files.ts";
import { programCacheFolder } from "../../providers/cluster/drill/programs.ts";
import { backupLocation } from "../../providers/formats/backup-names.ts";
import { ignoreInGit } from "../../providers/remote/machine/git-ignore.ts";
import { Transcript, transcriptPathIn } from "../../providers/remote/record/transcript.ts";
import { startSshd } from "../remote/sshd.ts";
import { runCli, stackText, writeProject } from "./cli.ts";

const filesToCommit = (cwd: string): string[] =>
  execFileSync("sh", ["-c", "git init -q && git add . && git ls-files"], { cwd, encoding: "utf8" })
    .split("\n")
    .filter((path) => path !== "" && !path.endsWith(".gitignore"));

const run = { directory: "/backup", date: "20261123", run: "101500-abc123" };
const archiveFiles = (["master", "etcd-config", "etcd-snapshot", "etcd-v2"] as const)
  .map((kind) => `retired/${backupLocation(kind, "retired", run).file}`)
  .flatMap((path) => [path, `${path}.json`, `${path}.age`, `${path}.part`])
  .concat("transcript.jsonl", "_drills.json", "_drills-0123456789abcdef.json", `${programCacheFolder}/oc/abc`);

for (const archive of ["./backups", "."])
  test(`a command protects an existing project, but not the user's files (archive: ${archive})`, () => {
    const ownFiles = ["backup.pub", "state/notes.md", join(archive, "README.md"), join(archive, "files/site.tar.gz")];
    const secrets = [
      "backup.key",
      "keys/age[1]",
      "state/.pulumi/stacks/prod.json",
      ...archiveFiles.map((path) => join(archive, path)),
    ];
    const folder = writeProject({
      ".gitignore": "*.swp",
      "Pulumi.yaml": projectText("file://./state?metadata=skip"),
      "Pulumi.prod.yaml": stackText(`${archive}, identity: "keys/age[1]"`),
      ...Object.fromEntries([...ownFiles, ...secrets, "a.swp"].map((path) => [path, ""])),
    });
    assert.equal(runCli(["record", "-C", folder]).status, 0);
    assert.deepEqual(filesToCommit(folder), ["Pulumi.yaml", "Pulumi.prod.yaml", ...ownFiles].sort());
  });

test("init protects the state and the key in a repository that already has a .gitignore", async (context) => {
  const sshd = await startSshd(["ForceCommand true"]);
  context.after(() => sshd.stop());
  const hosts = `[masters]\nm0 ansible_host=127.0.0.1 ansible_port=${sshd.port}\n`;
  const folder = writeProject({ ".gitignore": "*.swp\n", "backup.key": "", hosts });
  rmSync(join(folder, "Pulumi.yaml"));
  const environment = {
    PULUMI_HOME: join(sshd.folder, "pulumi"),
    PULUMI_CONFIG_PASSPHRASE: "x",
    PULUMI_BACKEND_URL: "",
  };
  const { status, stderr } = runCli(
    ["init", "-C", folder, "--inventory", "hosts", "--key", sshd.clientKey, "--yes"],
    environment,
  );
  assert.equal(status, 0, stderr);
  assert.deepEqual(filesToCommit(folder), ["Pulumi.prod.yaml", "Pulumi.yaml", "hosts", "index.js", "known_hosts"]);
});

test("a new archive folder is protected when it is created", () => {
  const folder = writeProject({});
  new Transcript(transcriptPathIn(join(folder, "new/backups"))).prepare();
  assert.deepEqual(filesToCommit(folder), ["Pulumi.yaml"]);
});

test("a pattern is not repeated, and an unusable .gitignore is not an error", () => {
  const text = "/a\r\n# /b\n!/c\n";
  const folder = writeProject({ ".gitignore": text, "odd/.gitignore/file": "" });
  for (const name of [".", "odd", "missing"]) ignoreInGit(join(folder, name), ["/a", "/b", "/c"]);
  assert.equal(readFileSync(join(folder, ".gitignore"), "utf8"), text);
});
