/** Scripts get the old tools in each way that tests start them, and a run without those tools says so. */
import assert from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import { suite, test } from "node:test";
import { codeFolder } from "../../providers/formats/text/own-command.ts";
import { localRunner } from "../../providers/remote/machine/local-host.ts";
import { ConnectionPool } from "../../providers/remote/ssh/connections.ts";
import { oldToolsVariable } from "../../scripts/testing/old-tools.ts";
import { createPlainPath } from "../../scripts/testing/plain-path.ts";
import { startSshd } from "../remote/sshd.ts";
import { FakeShellHost } from "../support/fake-host.ts";

const basicTools = {
  "/bin/sh": "4.4.18",
  sh: "4.4.18",
  stat: "8.31",
  find: "4.6.0",
  awk: "5.0.1",
  gzip: "1.10",
  sed: "4.2.2",
  tar: "1.32",
};
const allTools = { ...basicTools, curl: "7.52.1", openssl: "1.0.2k" };

async function assertVersions(
  run: (script: string) => { stdout: string } | Promise<{ stdout: string }>,
  versions: Readonly<Record<string, string>> = allTools,
): Promise<void> {
  assert.match((await run("echo $BASH_VERSION")).stdout, /^4\.4\.18/);
  for (const [tool, version] of Object.entries(versions)) {
    const { stdout } = await run(tool === "openssl" ? "openssl version" : `${tool} --version`);
    assert.equal(/\d+\.[\w.]+/.exec(stdout)?.[0], version, tool);
  }
}

suite("with old tools", { skip: !(oldToolsVariable in process.env) && "this run has no old tools" }, () => {
  const options = { what: "reading a version", deadline: 60 };

  test("a script on a fake host gets them", async (t) => {
    const host = new FakeShellHost(["find", "gzip", "tar", "curl", "openssl"]);
    t.after(() => host.remove());
    await assertVersions((script) => host.run(script));
  });

  test("a script that is sent over SSH gets them", async (t) => {
    const sshd = await startSshd();
    const connections = new ConnectionPool(sshd.settings());
    t.after(() => connections.close().then(() => sshd.stop()));
    const host = connections.host({ name: "master-0.example.com", address: "127.0.0.1" });
    await assertVersions((script) => host.ask(script, options));
  });

  test("a local script gets them", () => assertVersions((script) => localRunner.ask(script, options)));

  test("a script with the PATH of npm test gets them", () => {
    const env = { ...process.env, PATH: createPlainPath() };
    return assertVersions((script) => spawnSync("sh", ["-c", script], { env, encoding: "utf8" }), basicTools);
  });

  test("a fixture gets this machine's OpenSSL", () =>
    assert.doesNotMatch(execFileSync("openssl", ["version"], { encoding: "utf8" }), /^OpenSSL 1\.0/));
});

test("without conda, a run ends by saying that the old tools were not tested", () => {
  const args = ["scripts/test.ts", "--old-tools", "text/quote"];
  const { status, stderr } = spawnSync(process.execPath, args, {
    cwd: codeFolder,
    env: { PATH: "" },
    encoding: "utf8",
  });
  assert.match(stderr, /NOT TESTED with old tools, .* conda on PATH\.\n$/);
  assert.equal(status, 1);
});
