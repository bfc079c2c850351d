/** Scripts get the old tools in each way that tests start them, and a run without those tools says so. */
import assert from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import { suite, test } from "node:test";
import { toolsVariable } from "../../lab/host-tools.ts";
import { codeFolder } from "../../providers/formats/text/own-command.ts";
import { localRunner } from "../../providers/remote/machine/local-host.ts";
import { ConnectionPool } from "../../providers/remote/ssh/connections.ts";
import { oldToolsVariable } from "../../scripts/testing/old-tools.ts";
import { createPlainPath } from "../../scripts/testing/plain-path.ts";
import { rhel7Versions } from "../../scripts/testing/rhel7.ts";
import { startSshd } from "../remote/sshd.ts";
import { FakeShellHost } from "../support/fake-host.ts";
import { machineTool } from "../support/machine-tool.ts";

const condaVersions = {
  "sh --version": "4.4.18",
  "stat --version": "8.31",
  "find --version": "4.6.0",
  "awk --version": "5.0.1",
  "gzip --version": "1.10",
  "sed --version": "4.2.2",
  "tar --version": "1.32",
  "curl --version": "7.52.1",
  "openssl version": "1.0.2k",
};
const versions: Readonly<Record<string, string>> = toolsVariable in process.env ? rhel7Versions : condaVersions;
const allCommands = Object.keys(condaVersions);

async function assertVersions(
  run: (script: string) => { stdout: string } | Promise<{ stdout: string }>,
  commands = allCommands,
): Promise<void> {
  for (const command of commands)
    for (const path of command.startsWith("sh ") ? ["", "/bin/"] : [""]) {
      const { stdout } = await run(path + command);
      assert.ok(stdout.includes(versions[command] ?? "unknown"), `${command}: ${stdout}`);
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
    return assertVersions(
      (script) => spawnSync("sh", ["-c", script], { env, encoding: "utf8" }),
      allCommands.slice(0, -2),
    );
  });

  test("a script that inherits the test's environment gets them", () =>
    assertVersions((script) => spawnSync("sh", ["-c", script], { encoding: "utf8" })));

  test("the locale C.UTF-8 is absent, as on RHEL 7", () => {
    const set = (locale: string) => spawnSync("sh", ["-c", `LC_ALL=${locale}`], { encoding: "utf8" }).stderr;
    assert.match(set("C.UTF-8"), /cannot change locale/);
    assert.equal(set("en_US.UTF-8"), "");
  });

  test("a fixture can get this machine's OpenSSL", () =>
    assert.doesNotMatch(execFileSync(machineTool("openssl"), ["version"], { encoding: "utf8" }), /^OpenSSL 1\.0/));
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
