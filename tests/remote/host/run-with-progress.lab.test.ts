/** Tests `runWithProgress` against a real sshd: lines arrive immediately, and the call returns whatever a host prints. */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { sh } from "../../../providers/formats/text/quote.ts";
import { RemoteError } from "../../../providers/remote/host/errors.ts";
import { runWithProgress } from "../../../providers/remote/host/run-with-progress.ts";
import { ConnectionPool } from "../../../providers/remote/ssh/connections.ts";
import { type Sshd, startSshd } from "../sshd.ts";
import { shortDeadline } from "../until.ts";

let sshd: Sshd;
let connections: ConnectionPool;
before(async () => {
  sshd = await startSshd();
  connections = new ConnectionPool(sshd.settings());
});
after(async () => {
  await connections.close();
  await sshd.stop();
});

const most = 2 ** 20;
const host = () => connections.host({ name: "lb-0.example.com", address: "127.0.0.1" });
const drainWith = (script: string, onLine: (line: string) => void = () => undefined, over: object = {}) =>
  runWithProgress(host(), script, { what: "draining master3", deadline: 60, idle: 60, ...over }, onLine);
async function failure(promise: Promise<unknown>): Promise<RemoteError> {
  const error: unknown = await promise.then(
    () => assert.fail("did not fail"),
    (value: unknown) => value,
  );
  assert.ok(error instanceof RemoteError, String(error));
  return error;
}

describe("lines", () => {
  test("are passed on as they arrive, not at the end", async () => {
    const all: string[] = [];
    // The script prints each line only after the previous one was received here.
    const { code, lines } = await drainWith(
      sh`heard() { until [ -e ${join(sshd.folder, "heard ")}"$1" ]; do sleep 0.05; done; }
echo one; heard one; printf 'tw'; sleep 0.3; echo o; heard two; echo three`,
      (line) => {
        all.push(line);
        writeFileSync(join(sshd.folder, `heard ${line}`), "");
      },
    );
    assert.deepEqual([code, lines, all], [0, ["one", "two", "three"], ["one", "two", "three"]]);
  });
  test("include a last line that has no newline, and no extra empty line", async () => {
    const received: string[] = [];
    const { lines } = await drainWith("printf 'a\\n\\nb'", (line) => received.push(line));
    assert.deepEqual(
      [lines, received],
      [
        ["a", "", "b"],
        ["a", ""],
      ],
    );
    assert.deepEqual((await drainWith("true")).lines, []);
    assert.deepEqual((await drainWith("echo a")).lines, ["a"]);
  });
  test("keep multi-byte characters that are split across packets", async () => {
    const { lines } = await drainWith("printf 'caf\\303'; sleep 0.3; printf '\\251 ok\\n'");
    assert.deepEqual(lines, ["café ok"]);
  });
  test("are returned with the exit code and stderr", async () => {
    const { code, lines, stderr } = await drainWith("echo a; echo hm >&2; exit 87");
    assert.deepEqual([code, lines, stderr], [87, ["a"], "hm\n"]);
  });
});

describe("limits", () => {
  test("exactly one mebibyte of output is accepted", async () => {
    const { lines } = await drainWith(`head -c ${most} /dev/zero | tr '\\0' x`);
    assert.deepEqual(
      lines.map((line) => line.length),
      [most],
    );
  });
  for (const size of [most + 1, 2 * most, 20 * most])
    test(`${size} bytes of output cause an error`, async () => {
      const error = await failure(drainWith(`head -c ${size} /dev/zero | tr '\\0' x`));
      assert.equal(error.outcome, "unknown");
      assert.match(
        error.message,
        /^Draining master3 on lb-0\.example\.com failed: the command printed more than 1048576 bytes and was stopped/,
      );
    });
  test("a host that prints forever is stopped", async () => {
    let count = 0;
    const error = await failure(drainWith("exec yes", () => (count += 1)));
    assert.match(error.message, /printed more than 1048576 bytes/);
    assert.ok(count <= most / 2, String(count));
  });
});

test("the idle timeout and the deadline both stop the command", async () => {
  const short = await shortDeadline(host());
  assert.match(
    (await failure(drainWith("echo a; sleep 120", undefined, { idle: short }))).message,
    /printed nothing for [\d.]+ s/,
  );
  const slow = "while :; do echo a; sleep 0.1; done";
  assert.match(
    (await failure(drainWith(slow, undefined, { deadline: short }))).message,
    /timed out \(limit: [\d.]+ s\)/,
  );
});
test("a lost connection is an error, regardless of the output so far", async () => {
  const received: string[] = [];
  const lost = drainWith("echo a; sleep 60", (line) => {
    received.push(line);
    sshd.cutConnections();
  });
  assert.equal((await failure(lost)).outcome, "unknown");
  assert.deepEqual(received, ["a"]);
});
