import assert from "node:assert/strict";
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { open } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { suite, test } from "node:test";
import { locked } from "../../providers/remote/machine/process-lock.mjs";
import { runCommand, runTogether } from "../../tools/command.ts";
import { type MachineFacts, type Requirements, isVersionAtLeast, requireMachine } from "../../tools/requirements.ts";

const right: MachineFacts = { platform: "linux", uid: 0, goVersion: () => "1.26.8", freeGiB: () => 100 };

suite("requireMachine", () => {
  const everything: Requirements = { root: true, linux: true, go: "1.26", diskGiB: 20, path: "/data" };
  test("passes if all requirements are met", () => assert.doesNotThrow(() => requireMachine(everything, right)));
  test("checks only the given requirements", () =>
    assert.doesNotThrow(() => requireMachine({ linux: true }, { ...right, uid: 1000, goVersion: () => undefined })));

  const sentences: [string, Partial<MachineFacts>, RegExp][] = [
    [
      "not Linux",
      { platform: "darwin" },
      /^This command requires Linux, but this machine runs darwin\. Run it on a Linux machine/,
    ],
    [
      "not root",
      { uid: 1000 },
      /^This command must run as root, but it runs as user id 1000\. Run it again from a root shell/,
    ],
    ["no Go", { goVersion: () => undefined }, /^Go is not installed\. Install Go 1\.26 or newer/],
    ["an old Go", { goVersion: () => "1.9.7" }, /^Go 1\.9\.7 is too old\. Install Go 1\.26 or newer/],
    [
      "a full disk",
      { freeGiB: () => 3.21 },
      /^Not enough disk space for \/data: 3\.2 GiB is free, and 20 GiB is needed\. Free some/,
    ],
  ];
  for (const [what, fact, message] of sentences)
    test(`${what}: gives a one-sentence error`, () =>
      assert.throws(() => requireMachine(everything, { ...right, ...fact }), { name: "Missing", message }));

  test("the free space of a folder that does not exist yet is that of its disk", () =>
    assert.throws(
      () => requireMachine({ diskGiB: 1e9, path: "/tmp/not/yet/there" }),
      /^Missing: Not enough disk space for \/tmp\/not\/yet\/there/,
    ));
});

test("versions are compared number by number", () => {
  for (const [version, wanted, answer] of [
    ["1.26.8", "1.26", true],
    ["1.26", "1.26", true],
    ["1.26rc1", "1.26", true],
    ["1.9", "1.26", false],
    ["2.0", "1.26", true],
    ["3.199.9", "3.200.0", false],
  ] as const)
    assert.equal(isVersionAtLeast(version, wanted), answer, `${version} at least ${wanted}`);
});

suite("runCommand", () => {
  test("returns stdout and logs all of the output", async () => {
    const folder = mkdtempSync(join(tmpdir(), "run-test-"));
    const log = join(folder, "deep", "run.log");
    assert.equal(await runCommand("sh", ["-c", "echo out; echo err >&2"], { log }), "out\n");
    assert.deepEqual(readFileSync(log, "utf8").split("\n").sort(), ["", "err", "out"]);
    rmSync(folder, { recursive: true });
  });
  test("reports the exit code and the last lines of output", () =>
    assert.rejects(runCommand("sh", ["-c", "seq 100; exit 3"]), (error: Error) => {
      assert.match(error.message, /^sh -c seq 100; exit 3 failed with exit code 3 \(after 0\.\d s\)\n86\n/);
      return error.message.endsWith("\n100");
    }));
  test("reports a command that does not exist", () =>
    assert.rejects(runCommand("not-a-command", []), {
      name: "Failed",
      message: /^not-a-command could not be started: .*ENOENT/,
    }));
  test("kills the command's children too on a timeout", async () => {
    const folder = mkdtempSync(join(tmpdir(), "run-test-"));
    const pipe = join(folder, "pipe");
    await runCommand("mkfifo", [pipe]);
    // The reader gets the end of the file once every writer has gone.
    const [writer, reader] = [await open(pipe, "r+"), await open(pipe, "r")];
    const grandchild = `(sleep 20; echo alive) >${pipe} & wait`;
    await assert.rejects(runCommand("sh", ["-c", grandchild], { timeoutSeconds: 0.3 }), /timed out and was stopped/);
    await writer.close();
    assert.equal(await reader.readFile("utf8"), "");
    await reader.close();
    rmSync(folder, { recursive: true });
  });
});

suite("locked", () => {
  const inLock = async (body: (lock: string) => Promise<void>) => {
    const folder = mkdtempSync(join(tmpdir(), "lock-test-"));
    await body(join(folder, "lock"));
    rmSync(folder, { recursive: true });
  };
  test("lets only one process run at a time", () =>
    inLock(async (lock) => {
      const module = new URL("../../providers/remote/machine/process-lock.mjs", import.meta.url).href;
      const counter = `${lock}.counter`;
      writeFileSync(counter, "0");
      const program = `
        import { locked } from ${JSON.stringify(module)}; import { readFileSync, writeFileSync } from "node:fs";
        for (let i = 0; i < 3; i++) await locked(process.argv[1], async () => {
          const before = Number(readFileSync(process.argv[2]));
          await new Promise((done) => setTimeout(done, 30));
          writeFileSync(process.argv[2], String(before + 1));
        });`;
      const single = () => runCommand(process.execPath, ["--input-type=module", "-e", program, lock, counter]);
      await Promise.all([single(), single(), single(), single()]);
      assert.equal(readFileSync(counter, "utf8"), "12");
      assert.equal(existsSync(lock), false);
    }));
  test("takes over the lock of a killed process", () =>
    inLock(async (lock) => {
      const module = new URL("../../providers/remote/machine/process-lock.mjs", import.meta.url).href;
      const program = `import { locked } from ${JSON.stringify(module)};
        await locked(process.argv[1], () => process.kill(process.pid, "SIGKILL"));`;
      await assert.rejects(
        runCommand(process.execPath, ["--input-type=module", "-e", program, lock]),
        /was killed by SIGKILL/,
      );
      assert.equal(existsSync(lock), true);
      assert.equal(await locked(lock, () => "mine"), "mine");
    }));
  test("can abort the wait for another process", () =>
    inLock(async (lock) => {
      const giveUp = new AbortController();
      await locked(lock, () =>
        assert.rejects(
          locked(
            lock,
            () => assert.fail("it is held"),
            () => giveUp.abort(),
            giveUp.signal,
          ),
          { name: "AbortError" },
        ),
      );
    }));
  test("is released when the work throws", () =>
    inLock(async (lock) => {
      await assert.rejects(
        locked(lock, () => Promise.reject(new Error("work"))),
        /work/,
      );
      assert.equal(existsSync(lock), false);
    }));
});

suite("runTogether", () => {
  const forever = ["-c", "echo begun; sleep 1000"] as const;
  test("stops the other tasks at the first failure, and throws that failure", async () => {
    const ended: unknown[] = [];
    const other = () => runCommand("sh", forever).catch((error: unknown) => ended.push(error));
    await assert.rejects(
      runTogether(other, () => runCommand("sh", ["-c", "exit 3"], { as: "the first step" })),
      /^Failed: the first step failed with exit code 3/,
    );
    assert.match(String(ended[0]), /^Stopped: Stopped because a parallel task failed\.$/);
  });
  test("lets a command with `toItsEnd` finish", async () => {
    let done = "";
    const slow = async () => (done = await runCommand("sh", ["-c", "sleep 0.5; echo whole"], { toItsEnd: true }));
    await assert.rejects(
      runTogether(slow, () => Promise.reject(new Error("no"))),
      /no/,
    );
    assert.equal(done, "whole\n");
  });
  test("starts nothing after a failure, even in a nested call", async () => {
    let late: unknown;
    const inner = async () => {
      await runCommand("sh", forever).catch(() => undefined);
      late = await runCommand("sh", ["-c", "exit 0"]).catch((error: unknown) => error);
    };
    await assert.rejects(
      runTogether(
        () => runTogether(inner),
        () => Promise.reject(new Error("no")),
      ),
      /no/,
    );
    assert.match(String(late), /^Stopped: /);
  });
  test("completes all tasks if none fails", async () => {
    const done: string[] = [];
    await runTogether(...["a", "b"].map((word) => async () => done.push(await runCommand("echo", [word]))));
    assert.deepEqual(done.sort(), ["a\n", "b\n"]);
  });
});
