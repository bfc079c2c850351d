import assert from "node:assert/strict";
import { spawn, spawnSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, it } from "node:test";
import { poolCommand, poolEnvironment } from "../../components/pool-command.ts";
import { waitForFile } from "../remote/until.ts";

/** Runs the script with `/bin/sh -c`, as the plugin does. */
function runPoolScript(set: string, verify: string, env: Record<string, string> = {}) {
  const { status, stdout, stderr } = spawnSync("/bin/sh", ["-c", poolCommand("f5", { set, verify })], {
    encoding: "utf8",
    env: { PATH: "/usr/bin:/bin", ...env },
  });
  return { status, stdout, stderr };
}

describe("the pool command", () => {
  it("runs `set` and then `verify`", () =>
    assert.deepEqual(runPoolScript("echo set", "echo verified"), { status: 0, stdout: "set\nverified\n", stderr: "" }));

  const failures: [what: string, set: string, verify: string, status: number, stdout: string, stderr: RegExp][] = [
    ["set fails", "exit 7", "echo verified", 7, "", /^f5: set failed, verify was not run; exit status 7\n$/],
    ["verify fails", "echo set", "exit 9", 9, "set\n", /^f5: verify failed; exit status 9\n$/],
    ["set is killed", "kill -9 $$", "echo verified", 137, "", /set failed.* 137\n$/],
    [
      "set is not a command",
      "./no-such-script",
      "echo verified",
      127,
      "",
      /no-such-script.*not found\n.*set failed.* 127\n$/s,
    ],

    ["an early step of set fails", "false && echo set", "echo verified", 1, "", /set failed/],
  ];
  for (const [what, set, verify, status, stdout, stderr] of failures)
    it(what, () => {
      const ran = runPoolScript(set, verify);
      assert.deepEqual([ran.status, ran.stdout], [status, stdout]);
      assert.match(ran.stderr, stderr);
    });

  it("confines a syntax error in `set` to that command", () => {
    const ran = runPoolScript("echo 'a", "echo verified");
    assert.notEqual(ran.status, 0);
    assert.equal(ran.stdout, "");
    assert.match(ran.stderr, /f5: set failed/);
  });

  const texts: [what: string, set: string, stdout: string][] = [
    ["a comment", "echo a # && false", "a\n"],
    ["quotes", `echo "it's" '"'`, `it's "\n`],
    ["a variable, expanded where it runs", 'echo "$OPENSHIFT_MASTERS_LOAD_BALANCER" $((1+1))', "f5 2\n"],
    ["an exit that succeeds", "echo a; exit 0", "a\n"],
    ["a change of folder that verify does not see", "cd /; pwd", "/\n"],
  ];
  for (const [what, set, stdout] of texts)
    it(`runs a \`set\` command with ${what}`, () =>
      assert.deepEqual(runPoolScript(set, "true", poolEnvironment("f5", {})), { status: 0, stdout, stderr: "" }));
});

it("Ctrl-C kills only the shell, but its child processes stop too, after running their traps", async (t) => {
  const folder = mkdtempSync(join(tmpdir(), "pool-"));
  t.after(() => rmSync(folder, { recursive: true }));
  const set =
    "trap 'echo cleared up >after; exit 1' TERM; sh -c 'echo >begun; sleep 3000 & wait; echo more'; sleep 3000";
  const child = spawn("/bin/sh", ["-c", poolCommand("f5", { set, verify: "echo verified" })], {
    cwd: folder,
    stdio: ["ignore", "pipe", "pipe"],
  });
  let printed = "";
  for (const stream of [child.stdout, child.stderr]) stream.on("data", (part: Buffer) => (printed += part.toString()));
  await waitForFile(join(folder, "begun"));
  // Like `close`, the plugin waits for the pipes, which stay open while any child process is running.
  const closed = new Promise((resolve) => child.once("close", resolve));
  child.kill("SIGKILL");
  await closed;
  assert.equal(readFileSync(join(folder, "after"), "utf8"), "cleared up\n");
  assert.doesNotMatch(printed, /more|verified/);
});

it("the environment contains the whole pool as JSON, and the load balancer's name", () =>
  assert.deepEqual(poolEnvironment("f5", { a: "10.0.0.1:8443", b: "[fd00::1]:8443" }), {
    OPENSHIFT_MASTERS_LOAD_BALANCER: "f5",
    OPENSHIFT_MASTERS_POOL: '{"loadBalancer":"f5","servers":{"a":"10.0.0.1:8443","b":"[fd00::1]:8443"}}',
  }));
