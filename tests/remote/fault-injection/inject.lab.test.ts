/**
 * Injects every kind of fault over a real sshd, and checks the effect on the host and the reported error. Faults that
 * kill a process are tested in a separate process.
 */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  readdirSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, afterEach, before, beforeEach, describe, it, mock } from "node:test";
import { takeArchive } from "../../../providers/backup/apply-archive.ts";
import { etcdConfigContent } from "../../../providers/cluster/archive/script.ts";
import { loadFaults, runWithFaults } from "../../../providers/remote/fault-injection/inject.ts";
import { RemoteError } from "../../../providers/remote/host/errors.ts";
import type { RemoteHost } from "../../../providers/remote/host/host.ts";
import { localRunner } from "../../../providers/remote/machine/local-host.ts";
import { ConnectionPool } from "../../../providers/remote/ssh/connections.ts";
import { type Sshd, startSshd } from "../sshd.ts";
import { waitUntil } from "../until.ts";

const point = { resource: "MasterConfig", number: 1, does: "edit", host: "master-5.example.com" };
const here = { ...point, host: "this machine" };
let sshd: Sshd;
let connections: ConnectionPool;
let host: RemoteHost;
let folder: string;
const printed: string[] = [];
before(async () => (sshd = await startSshd()));
after(() => sshd.stop());
beforeEach(() => {
  connections = new ConnectionPool(sshd.settings());
  host = connections.host({ name: "master-5.example.com", address: "127.0.0.1" });
  folder = mkdtempSync(join(tmpdir(), "faults-"));
  printed.length = 0;
  mock.method(console, "log", (line: string) => printed.push(line));
});
afterEach(async () => {
  setFaults("", false);
  mock.restoreAll();
  await connections.close();
  rmSync(folder, { recursive: true });
});

function setFaults(faults: string, isLab = true): void {
  process.env["OPENSHIFT_MASTERS_FAULT"] = faults;
  loadFaults(isLab);
  delete process.env["OPENSHIFT_MASTERS_FAULT"];
}
const file = (name: string): string => join(folder, name);
/** A step with two commands, of which the first only reads. */
const readAndWrite = () =>
  runWithFaults(
    point,
    async () => {
      await host.ask("true", { what: "looking at the file", deadline: 60 });
      await host.run(`sleep 0.5; echo x >${file("written")}`, { what: "writing the file", deadline: 60 });
    },
    () => connections.dropConnection(host.name),
  );
const errorOf = (work: Promise<unknown>): Promise<Error> =>
  work.then(
    () => assert.fail("it did not fail"),
    (error: unknown) => (error instanceof Error ? error : assert.fail(String(error))),
  );
const outcome = async (): Promise<string> => {
  const error = await errorOf(readAndWrite());
  return error instanceof RemoteError ? error.outcome : "no RemoteError";
};
const written = (): string | undefined =>
  existsSync(file("written")) ? readFileSync(file("written"), "utf8") : undefined;
/** The error messages of bash and of dash. */
const full = /File too large|I\/O error/;

describe("in a step", () => {
  it("fail: the command returns an error, and nothing was done", async () => {
    setFaults("MasterConfig:edit:in:fail");
    assert.equal(await outcome(), "failed");
    assert.equal(written(), undefined);
    assert.deepEqual(printed, ["fault: fail in MasterConfig 1 (edit)"]);
    await readAndWrite();
    assert.equal(written(), "x\n", "a fault is met once");
  });
  it("hang: the command times out locally and on the host, and the error has the host and the elapsed time", async () => {
    setFaults("MasterConfig:edit:in:hang");
    const error = await errorOf(readAndWrite());
    assert.match(
      error.message,
      /^Writing the file on master-5\.example\.com failed after \d[.\d]* s: the command timed out \(limit: 3 s\) and was stopped\. The command may have run completely, partly or not at all/,
    );
    assert.equal(written(), undefined);
  });
  it("disk-full: no command of the step can write to a file", async () => {
    setFaults("MasterConfig:edit:in:disk-full");
    const error = await errorOf(
      runWithFaults(
        point,
        async () => {
          await host.run("true", { what: "writing nothing", deadline: 60 });
          await host.run(`echo x >${file("written")}`, { what: "writing the file", deadline: 60 });
        },
        () => Promise.resolve(),
      ),
    );
    assert.match(error.message, full);
    assert.equal(written(), "");
    await readAndWrite();
    assert.equal(written(), "x\n", "the next step has room again");
  });
  it("lose-answer: the command ran, but its outcome is reported as unknown", async () => {
    setFaults("MasterConfig:edit:in:lose-answer");
    assert.equal(await outcome(), "unknown");
    assert.equal(written(), "x\n");
    assert.equal(connections.stats.connections, 1, "the link itself stays");
  });
  it("drop-link: the connection is lost, the command continues on the host, and the next command reconnects", async () => {
    setFaults("MasterConfig:edit:in:drop-link");
    assert.equal(await outcome(), "unknown");
    assert.equal(written(), undefined, "cut off before it ended");
    await waitUntil(() => written() === "x\n");
    await host.run("true", { what: "going on", deadline: 60 });
    assert.equal(connections.stats.connections, 2);
  });
  it("local commands get the same faults as remote ones, except that there is no connection to drop", async () => {
    const step = () =>
      runWithFaults(
        here,
        () => localRunner.run(`echo x >${file("written")}`, { what: "writing the file", deadline: 60 }),
        () => Promise.resolve(),
      );
    setFaults("MasterConfig:edit:in:drop-link,MasterConfig:edit:in:lose-answer");
    await step();
    assert.deepEqual(printed, []);
    for (const [kind, message] of [
      ["fail", /exit code 1/],
      ["disk-full", full],
    ] as const) {
      setFaults(`MasterConfig:edit:in:${kind}`);
      const error = await errorOf(step());
      assert.ok(error instanceof RemoteError);
      assert.match(error.message, message);
    }
  });
});

it("commands that the step sends to another host are not affected", async () => {
  setFaults("MasterConfig:edit:in:fail");
  const balancer = connections.host({ name: "127.0.0.1", address: "127.0.0.1" });
  await runWithFaults(
    point,
    () => balancer.run("true", { what: "taking it out", deadline: 60 }),
    () => Promise.resolve(),
  );
  assert.deepEqual(printed, []);
});

describe("before and after a step", () => {
  it("fail: before the step nothing is done, and after the step everything is done", async () => {
    setFaults("MasterConfig:1:before:fail");
    assert.match((await errorOf(readAndWrite())).message, /fault: the step failed on purpose, before it was done/);
    assert.equal(written(), undefined);
    setFaults("MasterConfig:1:after:fail");
    assert.match((await errorOf(readAndWrite())).message, /after it was done/);
    assert.equal(written(), "x\n");
  });
  it("drop-link: a held command is reported as lost, and the step itself reconnects", async () => {
    const held = await host.hold("echo locked; cat", { what: "taking the lock", deadline: 60 });
    setFaults("MasterConfig:1:before:drop-link");
    await readAndWrite();
    assert.equal(written(), "x\n");
    assert.equal((await held.lost).outcome, "unknown");
    assert.equal(connections.stats.connections, 2);
  });
});

it("outside a lab, the variable is ignored even if it is invalid", async () => {
  setFaults("MasterConfig:edit:in:fail,nonsense", false);
  await readAndWrite();
  assert.deepEqual([printed, written()], [[], "x\n"]);
});

it("no failed backup is left under its final name, and the next backup completes and cleans up", async () => {
  mkdirSync(file("src"));
  writeFileSync(file("src/a"), "x".repeat(100_000));
  const content = { ...etcdConfigContent, paths: [file("src")] };
  const run = (name: string) =>
    runWithFaults(
      { ...point, resource: "MasterBackup", does: "backup" },
      () =>
        takeArchive(host, {
          directory: file("backup"),
          archive: file("archive"),
          run: name,
          date: "20261130",
          log: () => undefined,
          kind: "etcd-config",
          content,
        }),
      () => connections.dropConnection(host.name),
    );
  const sets = () =>
    readdirSync(folder, { recursive: true, encoding: "utf8" }).filter((name) => name.endsWith(".tar.gz"));
  for (const [kind, seen] of [
    [
      "disk-full",
      /(?:Creating the backup|Preparing) .* failed.*: exit code 1.*(?:Check whether the disk is full|could not write to)/s,
    ],
    ["hang", /timed out \(limit: 3 s\)/],
    ["lose-answer", /the connection was lost/],
    ["drop-link", /the connection was lost/],
  ] as const) {
    setFaults(`MasterBackup:1:in:${kind}`);
    assert.match((await errorOf(run(kind.replace("-", "")))).message, seen);
    assert.deepEqual(sets(), [], kind);
  }
  await run("whole");
  assert.equal(sets().length, 2, "there, and here");
  setFaults("MasterBackup:1:in:fail");
  assert.equal((await run("again")).path, "", "one failed command costs only the host's copy");
  assert.equal(sets().length, 3);
  const left = readdirSync(folder, { recursive: true, encoding: "utf8" });
  assert.deepEqual(
    left.filter((name) => /\.(part|work)/.test(name)),
    [],
  );
});

describe("faults that kill a process, tested under a parent process named `pulumi`", () => {
  /** Runs a step that writes a local file, as a child of a process named pulumi. Returns how both processes exited. */
  function runUnderPulumi(fault: string): { engine: string; said: string } {
    const engine = file("pulumi");
    symlinkSync(process.execPath, engine);
    const provider = `
      const { loadFaults, runWithFaults } = await import(${JSON.stringify(new URL("../../../providers/remote/fault-injection/inject.ts", import.meta.url).href)});
      const { localRunner } = await import(${JSON.stringify(new URL("../../../providers/remote/machine/local-host.ts", import.meta.url).href)});
      loadFaults(true);
      await runWithFaults(${JSON.stringify(here)}, () => localRunner.run("echo x >${file("written")}", { what: "writing", deadline: 60 }), async () => {});
      require("node:fs").writeFileSync(${JSON.stringify(file("outlived"))}, "");`;
    const parent = `
      const child = require("node:child_process").spawn(${JSON.stringify(process.execPath)}, ["--input-type=module", "-e", ${JSON.stringify(
        provider.replace('require("node:fs")', '(await import("node:fs"))'),
      )}], { stdio: "inherit" });
      child.on("exit", (code, signal) => console.log("provider: " + (signal ?? code)));`;
    const { signal, status, stdout } = spawnSync(engine, ["-e", parent], {
      encoding: "utf8",
      env: { ...process.env, OPENSHIFT_MASTERS_FAULT: fault, NODE_OPTIONS: "" },
      timeout: 120_000,
    });
    return { engine: signal ?? String(status), said: stdout };
  }
  it("kill-engine: pulumi dies, and the provider finishes its step", async () => {
    const { engine, said } = runUnderPulumi("MasterConfig:1:in:kill-engine");
    assert.equal(engine, "SIGKILL");
    assert.match(said, /^fault: kill-engine in MasterConfig 1 \(edit\)$/m);
    await waitUntil(() => existsSync(file("outlived")));
    assert.equal(written(), "x\n");
  });
  it("kill-provider: the provider dies immediately, and pulumi notices", () => {
    const { engine, said } = runUnderPulumi("MasterConfig:1:before:kill-provider");
    assert.equal(engine, "0");
    assert.equal(said, "fault: kill-provider before MasterConfig 1 (edit)\nprovider: SIGKILL\n");
    assert.deepEqual([existsSync(file("outlived")), written()], [false, undefined]);
  });
});
