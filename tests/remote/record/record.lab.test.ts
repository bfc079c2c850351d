/** Tests a run's audit record against a real sshd, with a fake `logger` that writes to a file. The lab tests journald. */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { chmodSync, mkdirSync, mkdtempSync, readFileSync, rmSync, statSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, afterEach, before, beforeEach, describe, it } from "node:test";
import { reserveClosedPort } from "../../../lab/ports.ts";
import { localRunner } from "../../../providers/remote/machine/local-host.ts";
import { parseRecord, describeRunEnd } from "../../../providers/remote/record/read.ts";
import { type Recorder, RecordingRun, entrySummary, parseEntries, startRecorder } from "./recorder.ts";

let recorder: Recorder;
let folder: string;
let candidate: RecordingRun;
const opened: RecordingRun[] = [];
const newRun = (archive: string, run?: string) => {
  const made = new RecordingRun(archive, recorder.sshd.settings(), run);
  opened.push(made);
  return made;
};
before(async () => {
  recorder = await startRecorder();
});
after(() => recorder.stop());
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "record-"));
  recorder.journal();
  candidate = newRun(join(folder, "archive"));
});
afterEach(async () => {
  for (const each of opened.splice(0)) {
    each.record.end();
    await each.connections.close();
  }
  rmSync(folder, { recursive: true, force: true });
});

const quick = { deadline: 60 };
const journalSummary = () => parseEntries(recorder.journal()).map(entrySummary);

describe("the transcript", () => {
  it("records the start and end of every step and changing command, but no queries, in a private file", async () => {
    await candidate.begin();
    await candidate.step("node-1", "edit", async () => {
      await candidate.host("node-1").ask("echo seen", { what: "asking for x", ...quick });
      await candidate.host("node-1").ask("echo seen", { what: "replacing x", ...quick });
      await candidate.host("lb-0").run("exit 1", { what: "draining y", ...quick, ok: "any" });
      await localRunner.run("true", { what: "committing", ...quick });
    });
    candidate.record.ended("FlannelNetwork");
    candidate.record.end();
    assert.deepEqual(candidate.lines(), [
      "run begin",
      "step begin edit",
      "command begin lb-0 draining y",
      "command end lb-0 draining y done 1",
      "command begin this machine committing",
      "command end this machine committing done 0",
      "step end edit done",
      "resource end done",
      "run end done",
    ]);
    assert.deepEqual([statSync(candidate.path).mode & 0o777, statSync(candidate.archive).mode & 0o777], [0o600, 0o700]);
    const [first] = candidate.entries();
    assert.ok(first?.kind === "run" && first.state === "begin" && first.pid === process.pid);
    assert.match(first.program, /^[0-9a-f]{40}(\+changes)?$|^version /);
    assert.deepEqual([first.leaves, first.stays], [["master-3"], ["master-0", "master-1"]]);
  });

  it("has a command's line before the command is sent", async () => {
    await candidate.begin();
    const seen = await candidate.step("node-1", "edit", () =>
      candidate.host("node-1").run(`cat ${candidate.path}`, { what: "draining y", ...quick }),
    );
    assert.deepEqual(parseEntries(seen.stdout.trimEnd().split("\n")).map(entrySummary), [
      "run begin",
      "step begin edit",
      "command begin node-1 draining y",
    ]);
  });

  it("records the outcome of each command", async () => {
    await candidate.begin();
    const host = candidate.host("node-1");
    const { port, free } = await reserveClosedPort();
    const silent = new RecordingRun(candidate.archive, { ...recorder.sshd.settings(), port });
    await candidate.step("node-1", "edit", async () => {
      await host.run("exit 3", { what: "a", ...quick, ok: [3] });
      await assert.rejects(host.run("exit 4", { what: "b", ...quick }));
      await assert.rejects(host.run("sleep 9", { what: "c", deadline: 0.5 }));
      await assert.rejects(silent.host("node-2").run("true", { what: "d", ...quick }));
      const { stdout, done } = await host.stream("exit 5", { what: "e", deadline: 60, idle: 60 });
      stdout.resume();
      await done;
    });
    await silent.connections.close();
    free();
    assert.deepEqual(
      candidate.lines().filter((line) => line.startsWith("command end")),
      [
        "command end node-1 a done 3",
        "command end node-1 b failed 4",
        "command end node-1 c unknown -",
        "command end node-2 d not-done -",
        "command end node-1 e done 5",
      ],
    );
  });

  it("records a failed step in one line, a skipped host as left behind, and the run as failed", async () => {
    await candidate.begin();
    const failing = () =>
      candidate.host("node-1").run("printf 'LAB%s\\n' CANARY >&2; exit 1", { what: "restarting x", ...quick });
    await assert.rejects(candidate.step("node-1", "first", failing));
    await assert.rejects(candidate.step("node-1", "second", failing, true));
    candidate.record.leftBehind("FlannelNetwork", "node-1", "first\nsecond");
    candidate.record.readBack("FlannelNetwork", { host: "node-2", title: "restart it" });
    candidate.record.ended("FlannelNetwork", new Error("no\nmore"));
    candidate.record.end();
    const ends = candidate.entries().filter((entry) => "reason" in entry || entry.kind === "run");
    assert.deepEqual(
      ends.slice(1).map((entry) => ("result" in entry ? entry.result : entry.state)),
      ["failed", "left behind", "left behind", "read back", "failed", "failed"],
    );
    assert.match(candidate.text(), /"reason":"Restarting x on node-1 failed after [\d.]+ s: exit code 1\."/);
    assert.match(candidate.text(), /"reason":"no"/);
    assert.doesNotMatch(candidate.text(), /LABCANARY/);
  });

  it("contains no declared secrets, keys, likely secrets, or command input", async () => {
    await candidate.begin();
    const script = `: LABCANARY1
: password=LABCANARY2
: '-----BEGIN RSA PRIVATE KEY-----
LABCANARY3
-----END RSA PRIVATE KEY-----'
cat >/dev/null`;
    const options = { what: "writing", ...quick, stdin: "LABCANARY4", secrets: ["LABCANARY1"] };
    await candidate.step("node-1", "edit", () => candidate.host("node-1").run(script, options));
    await candidate.connections.flushJournals();
    for (const text of [candidate.text(), recorder.journal().join("\n")]) {
      assert.match(text, /cat >\/dev\/null/);
      assert.doesNotMatch(text, /LABCANARY/);
    }
  });

  it("assigns commands to the right step when steps run concurrently", async () => {
    await candidate.begin();
    await Promise.all(
      Array.from({ length: 5 }, (_, n) =>
        candidate.step(`node-${n}`, `step ${n}`, async () => {
          for (const what of [`first ${n}`, `second ${n}`])
            await candidate.host(`node-${n}`).run("true", { what, ...quick });
        }),
      ),
    );
    const run = parseRecord(candidate.text().split("\n")).runs[0] ?? assert.fail();
    for (const [number, { begin }] of run.steps) {
      const n = begin.title.replace("step ", "");
      const commands = [...run.commands.values()].filter((command) => command.begin.step === number);
      assert.deepEqual(
        commands.map(({ begin: { what, host } }) => [what, host]),
        [
          [`first ${n}`, `node-${n}`],
          [`second ${n}`, `node-${n}`],
        ],
      );
    }
    assert.equal(run.steps.size, 5);
  });

  it("is appended to by each run, even after a partial line, and is made private if it was not", async () => {
    await candidate.begin();
    candidate.record.end();
    writeFileSync(candidate.path, '{"at":', { flag: "a" });
    chmodSync(candidate.path, 0o644);
    const two = newRun(candidate.archive, "two");
    await two.begin();
    two.record.end();
    const { runs, invalidLineCount } = parseRecord(two.text().split("\n"));
    assert.deepEqual([runs.map((run) => run.run), invalidLineCount], [["095129-a1b2c3", "two"], 1]);
    assert.equal(statSync(candidate.path).mode & 0o777, 0o600);
  });
});

describe("a transcript that cannot be written", () => {
  it("causes a refusal before anything is changed", () => {
    mkdirSync(candidate.path, { recursive: true });
    assert.throws(() => candidate.record.prepare(), { name: "Refusal", message: /nothing was changed.*EISDIR/ });
    rmSync(candidate.path, { recursive: true });
    symlinkSync("/dev/null", candidate.path);
    assert.throws(() => candidate.record.prepare(), { name: "Refusal", message: /ELOOP/ });
  });
  it("causes a refusal if the run's first line fails, and is tried again on the next attempt", async () => {
    candidate.record.prepare();
    rmSync(candidate.path);
    mkdirSync(candidate.path);
    const subject = { leaves: [], stays: [] };
    await assert.rejects(candidate.record.begin(subject), { name: "Refusal", message: /nothing was changed/ });
    rmSync(candidate.path, { recursive: true });
    await candidate.record.begin(subject);
    assert.deepEqual(candidate.lines(), ["run begin"]);
  });
  it("during a run lets the current step finish, warns once, and blocks further steps until it is writable", async () => {
    await candidate.begin();
    const before = candidate.text();
    const did = await candidate.step("node-1", "first", async () => {
      rmSync(candidate.path);
      mkdirSync(candidate.path);
      await candidate.host("node-1").run("true", { what: "changing", ...quick });
      return (await candidate.host("node-1").run("echo done", { what: "changing again", ...quick })).stdout;
    });
    assert.equal(did, "done\n");
    assert.equal(candidate.told.length, 1);
    assert.match(candidate.told[0] ?? "", /^Warning: The audit record of this run is incomplete\..*EISDIR/);
    assert.throws(() => candidate.record.require(), /no further step was started/);
    const never = () => assert.fail("it was begun");
    await assert.rejects(candidate.step("node-1", "second", never), /no further step was started.*try again/);
    rmSync(candidate.path, { recursive: true });
    writeFileSync(candidate.path, before);
    await candidate.step("node-1", "third", () => Promise.resolve());
    const [run] = parseRecord(candidate.text().split("\n")).runs;
    assert.equal(run?.lostLineCount, 6);
    assert.match(candidate.text(), /"third"/);
  });
});

describe("a host's journal", () => {
  it("gets the run's first line, and each step's start and result, without an extra command", async () => {
    await candidate.begin();
    const { stdout } = await candidate.step("master-0", "restart", async () => {
      await candidate.host("lb-0").run("true", { what: "draining y", ...quick });
      await candidate.host("lb-0").ask("exit 2", { what: "asking", ...quick, ok: "any" });
      return candidate.host("master-0").run(`cat ${recorder.told}`, { what: "restarting", ...quick });
    });
    assert.deepEqual(parseEntries(stdout.trimEnd().split("\n")).map(entrySummary), [
      ...["run begin", "step begin restart", "command end lb-0 draining y done 0"],
      ...["run begin", "step begin restart"],
    ]);
    const commands = candidate.connections.stats.commands;
    await candidate.host("lb-0").ask("true", { what: "asking", ...quick });
    await candidate.connections.flushJournals();
    // The lines for lb-0 were sent with a query. Those for master-0 needed a separate command.
    assert.equal(candidate.connections.stats.commands, commands + 2);
    assert.deepEqual(journalSummary().slice(5), [
      "step end restart done",
      "command end master-0 restarting done 0",
      "step end restart done",
    ]);
    await candidate.connections.flushJournals();
    assert.equal(candidate.connections.stats.commands, commands + 2);
  });

  it("gets no lines if the host is only queried", async () => {
    await candidate.begin();
    await candidate.step("node-1", "edit", () => candidate.host("node-1").ask("true", { what: "asking", ...quick }));
    await candidate.connections.flushJournals();
    assert.deepEqual(journalSummary(), []);
  });

  it("does not affect the command's input, output, exit code, variables or shell options", async () => {
    await candidate.begin();
    const script = 'cat; echo "${j-unset} ${t-unset} $-"; echo said >&2; exit 3';
    const options = { what: "changing", ...quick, ok: [3], stdin: "input\n" };
    const plain = await candidate.host("node-1").run(script, options);
    const carrying = await candidate.step("node-1", "edit", () => candidate.host("node-1").run(script, options));
    assert.equal(journalSummary().length, 2);
    assert.deepEqual([carrying.code, carrying.stdout, carrying.stderr], [plain.code, plain.stdout, plain.stderr]);
    const streamed = await candidate.step("node-1", "edit", async () => {
      const { stdout, done } = await candidate
        .host("node-1")
        .stream("echo out; echo err >&2", { what: "x", deadline: 60, idle: 60 });
      const parts: unknown[] = [];
      for await (const part of stdout) parts.push(part);
      return [parts.join(""), (await done).stderr];
    });
    assert.deepEqual(streamed, ["out\n", "err\n"]);
  });

  const failures: [what: string, logger: string, seen: RegExp][] = [
    ["that cannot be written", "echo 'socket /dev/log: no such file' >&2; exit 1", /socket \/dev\/log: no such file/],
    ["that hangs", "exec sleep 60", /the logger command timed out/],
  ];
  for (const [what, logger, seen] of failures)
    it(`${what} causes no failure, is reported once, and is not written to again`, async (context) => {
      const printed: string[] = [];
      context.mock.method(console, "log", (line: string) => printed.push(line));
      recorder.logger(logger);
      try {
        await candidate.begin();
        const result = await candidate.step("node-1", "edit", async () => {
          await candidate.host("node-1").run("true", { what: "first", ...quick });
          return candidate.host("node-1").run("echo out; echo err >&2", { what: "second", ...quick });
        });
        await candidate.connections.flushJournals();
        assert.deepEqual([result.stdout, result.stderr], ["out\n", "err\n"]);
        assert.equal(printed.length, 1, printed.join("\n"));
        assert.match(
          printed[0] ?? "",
          /^Warning: Could not write the audit record to the journal of node-1\. The run continues without that copy/,
        );
        assert.match(printed[0] ?? "", seen);
        assert.equal(candidate.lines().at(-1), "step end edit done");
      } finally {
        recorder.logger();
      }
    });
});

describe("a run that is killed", () => {
  const begun = async () => {
    const child = spawn(
      process.execPath,
      [
        "--disable-warning=ExperimentalWarning",
        join(import.meta.dirname, "recorded-run.ts"),
        candidate.archive,
        JSON.stringify(recorder.sshd.settings()),
      ],
      { stdio: ["ignore", "pipe", "inherit"] },
    );
    const ended = new Promise<NodeJS.Signals | number | null>((resolve) =>
      child.once("exit", (code, signal) => resolve(signal ?? code)),
    );
    await Promise.race([
      new Promise((resolve) => child.stdout.once("data", resolve)),
      ended.then(() => assert.fail("it ended")),
    ]);
    return { child, ended };
  };
  it("is recorded locally and on the host, up to the last action that it started", async () => {
    const { child, ended } = await begun();
    const during = parseRecord(candidate.text().split("\n")).runs[0] ?? assert.fail();
    child.kill("SIGKILL");
    assert.equal(await ended, "SIGKILL");
    assert.deepEqual(candidate.lines(), [
      ...["run begin", "step begin first", "command begin node-1 changing", "command end node-1 changing done 0"],
      ...["step end first done", "step begin second", "command begin node-1 restarting"],
    ]);
    assert.deepEqual(
      [describeRunEnd(during, true), describeRunEnd(during, false)],
      ["still running in step 1/2 of FlannelNetwork on node-1", "killed in step 1/2 of FlannelNetwork on node-1"],
    );
    assert.deepEqual(journalSummary(), [
      ...["run begin", "step begin first", "command end node-1 changing done 0", "step end first done"],
      "step begin second",
    ]);
  });
  for (const signal of ["SIGINT", "SIGHUP"] as const)
    it(`by ${signal} records its end, and still dies from that signal`, async () => {
      const { child, ended } = await begun();
      child.kill(signal);
      assert.equal(await ended, signal);
      assert.equal(candidate.lines().at(-1), "run end interrupted");
      assert.ok(readFileSync(candidate.path, "utf8").endsWith("\n"));
    });
});
