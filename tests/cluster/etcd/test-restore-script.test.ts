import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { describe, test } from "node:test";
import {
  parseTestRestoreOutput,
  testRestoreLimits,
  testRestoreScript,
  type TestRestoreScriptOptions,
} from "../../../providers/cluster/etcd/test-restore-script.ts";
import { Refusal } from "../../../providers/formats/text/refusal.ts";

const sampleOptions: TestRestoreScriptOptions = {
  version: "3.4.23",
  etcd: "/opt/a b/etcd",
  etcdctl: "/usr/bin/etcdctl",
  restorer: "/usr/bin/etcdctl",
  bytes: 24_608,
  revision: "8",
};

describe("the limits", () => {
  const [MiB, GiB] = [2 ** 20, 2 ** 30];
  test("scale with the size of the snapshot", () => {
    assert.deepEqual(testRestoreLimits(MiB), {
      room: 195 * MiB,
      memory: 514 * MiB,
      file: 129 * MiB,
      receive: 120,
      restore: 120,
      serve: 60,
      whole: 330,
    });
    assert.equal(testRestoreLimits(200 * MiB).memory, 912 * MiB);
  });
  test("keep even the largest restore under the hour after which its folder would be removed", () => {
    const { whole } = testRestoreLimits(8 * GiB);
    assert.ok(whole < 3600, String(whole));
  });
  for (const bytes of [0, -1, 1.5, NaN, 9 * GiB])
    test(`refuse a size of ${bytes} bytes`, () => assert.throws(() => testRestoreLimits(bytes), Refusal));
});

describe("the script", () => {
  for (const shell of ["dash", "bash"])
    test(`is valid syntax for ${shell}`, () => {
      const { status, stderr } = spawnSync(shell, ["-n", "-c", testRestoreScript(sampleOptions)], { encoding: "utf8" });
      assert.deepEqual([status, stderr], [0, ""]);
    });
  test("listens only on unix sockets, and uses TCP addresses only as their names", () => {
    const script = testRestoreScript(sampleOptions);
    assert.deepEqual(
      [...script.matchAll(/--\S*(?:listen|advertise)\S*urls (\S+)/g)].map(([, to]) => to),
      ["unix://127.0.0.2:0", "unix://127.0.0.2:0", "unix://127.0.0.1:0", "unix://127.0.0.1:0", "unix://127.0.0.2:0"],
    );
    const others = script.replaceAll(/(?:unix:\/|-S work)\/127\.0\.0\.[12]:0\b/g, "");
    assert.doesNotMatch(others, /https?:|\d+\.\d+\.\d+\.\d+/);
  });
  test("reads the free space of a device that has a space in its name", () => {
    const df = "df() { echo Filesystem; echo '//nas/our share  9000000  8999993  7  100% /tmp'; }";
    const options = { encoding: "utf8", input: "" } as const;
    const { stderr } = spawnSync("sh", ["-c", `${df}\n${testRestoreScript(sampleOptions)}`], options);
    assert.match(stderr, /: 7 KiB is free/);
  });
  test("quotes paths", () => assert.match(testRestoreScript(sampleOptions), /part 60 '\/opt\/a b\/etcd' /));
  for (const overrides of [{ revision: "" }, { revision: "1;id" }, { bytes: 0 }])
    test(`refuses ${JSON.stringify(overrides)}`, () =>
      assert.throws(() => testRestoreScript({ ...sampleOptions, ...overrides }), Refusal));
});

describe("the script's output", () => {
  test("is parsed", () =>
    assert.deepEqual(parseTestRestoreOutput("etcd 3.4.23\nrevision 8\ncount 4\n"), {
      etcd: "3.4.23",
      revision: "8",
      keys: 4,
    }));
  for (const text of [
    "",
    "etcd 3.4.23\nrevision 8\n",
    "etcd 3.4.23\nrevision 8\ncount -4\n",
    "x\netcd 3\nrevision 8\ncount 4\n",
  ])
    test(`is refused if it is ${JSON.stringify(text)}`, () =>
      assert.throws(() => parseTestRestoreOutput(text), Refusal));
});
