/** Tests the `lock` command against a temporary master. The lock's owners are runs in separate processes. */
import assert from "node:assert/strict";
import { type ChildProcess, spawn } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, afterEach, before, describe, it } from "node:test";
import { sh } from "../../providers/formats/text/quote.ts";
import type { RemoteHost } from "../../providers/remote/host/host.ts";
import { probeHostLock } from "../../providers/remote/lock/inspect.ts";
import { describeOwner } from "../../providers/remote/lock/owner.ts";
import { clearLockScript, lockPath, takeLockScript } from "../../providers/remote/lock/script.ts";
import { ConnectionPool } from "../../providers/remote/ssh/connections.ts";
import { FreezableLink, LockRun } from "../remote/lock/lock-run.ts";
import { type Sshd, startMaster, testUser } from "../remote/sshd.ts";

const name = "master-1.example.com";
let sshd: Sshd;
let host: RemoteHost;
let connections: ConnectionPool;
const links: FreezableLink[] = [];
const runs: LockRun[] = [];
before(async () => {
  sshd = await startMaster();
  connections = new ConnectionPool(sshd.settings({ knownHosts: sshd.knownHosts(`* ${sshd.hostKey("ed25519")}`) }));
  host = connections.host({ name, address: "127.0.0.1" });
});
afterEach(async () => {
  await Promise.all(runs.splice(0).map((run) => run.end("SIGKILL")));
  for (const link of links.splice(0)) link.close();
  await free();
});
after(async () => {
  await connections.close();
  await sshd.stop();
});

const outputOnHost = async (script: string) =>
  (await host.ask(script, { what: "looking", deadline: 30 })).stdout.trim();
const free = () => outputOnHost(sh`touch ${lockPath}; flock -w 20 ${lockPath} true`);
const inode = () => outputOnHost(sh`stat -c %i ${lockPath}`);

function runLockCli(...args: string[]): Promise<{ code: number | null; output: string }> {
  const config = join(sshd.folder, "Pulumi.test.yaml");
  const { clientKey: key } = sshd;
  const known = sshd.knownHosts(`* ${sshd.hostKey("ed25519")}`);
  writeFileSync(
    config,
    `config:
  openshift-masters:ssh: { user: ${testUser}, privateKeyPath: ${key}, knownHosts: ${known}, port: ${sshd.port} }
  openshift-masters:masters: { ${name}: { address: 127.0.0.1 } }
  openshift-masters:inventory: { path: ./hosts }
`,
  );
  const script = join(import.meta.dirname, "../../commands/cli.ts");
  const child = spawn(process.execPath, [
    "--disable-warning=ExperimentalWarning",
    script,
    "lock",
    "--quiet",
    ...args,
    "--config-file",
    config,
  ]);
  return outputOf(child);
}
function outputOf(child: ChildProcess): Promise<{ code: number | null; output: string }> {
  let output = "";
  for (const stream of [child.stdout, child.stderr])
    stream?.setEncoding("utf8").on("data", (text: string) => (output += text));
  return new Promise((resolve) => child.once("close", (code) => resolve({ code, output })));
}

/** Starts a run that holds the lock, over a connection that can be made half-open. */
async function startLockOwner(): Promise<{ run: LockRun; link: FreezableLink }> {
  const link = await new FreezableLink(sshd.port).listen();
  const settings = sshd.settings({ port: link.port, knownHosts: sshd.knownHosts(`* ${sshd.hostKey("ed25519")}`) });
  const run = new LockRun({ run: "a", masters: [{ name, address: "127.0.0.1", settings }] });
  links.push(link);
  runs.push(run);
  const answer = await run.answer();
  assert.equal(answer.did, "locked", answer.why);
  return { run, link };
}

it("both subcommands report a free lock", async () => {
  assert.deepEqual(await runLockCli("show"), { code: 0, output: `${name}: free\n` });
  assert.deepEqual(await runLockCli("clear"), { code: 0, output: `${name}: free\n` });
});

describe("a lock that is held", () => {
  it("by a live run is shown but not cleared, and the run continues", async () => {
    const { run } = await startLockOwner();
    const pid = run.child.pid ?? 0;
    const shown = await runLockCli("show");
    assert.equal(shown.code, 0);
    const [who, there, why] = shown.output.split("\n");
    assert.match(who ?? "", new RegExp(`^${name}: held by run a of \\S+@\\S+, process ${pid}, since 20\\S+Z$`));
    assert.match(
      there ?? "",
      /^ {2}process on the master: \d+ \(sh\), SSH connection from 127\.0\.0\.1:\d+ \(established\)$/,
    );
    assert.equal(
      why,
      `  the lock cannot be cleared: The run's process ${pid} is still running on this machine. Wait until it exits, or stop it.`,
    );
    const cleared = await runLockCli("clear");
    assert.deepEqual(
      [cleared.code, cleared.output.includes(`not cleared: The run's process ${pid}`)],
      [1, true],
      cleared.output,
    );
    assert.equal((await run.told("verify")).did, "verify");
  });

  it("by a killed run over a half-open connection is cleared by stopping the holder, never by deleting the file", async () => {
    const { run, link } = await startLockOwner();
    const before = await inode();
    link.freeze();
    await run.end("SIGKILL");
    const collectFacts = await probeHostLock(host);
    const holder = collectFacts.state === "held" ? collectFacts.holders : [];
    assert.equal(holder.length, 1, JSON.stringify(collectFacts));
    const { code, output } = await runLockCli("clear");
    assert.match(
      output,
      new RegExp(
        `was cleared\\. .* process ${run.child.pid ?? 0} no longer exists on this machine\n.* stopped the run's leftover process on ${name}`,
      ),
    );
    assert.equal(code, 0);
    assert.equal(
      await outputOnHost(sh`[ -e ${`/proc/${holder[0]?.pid ?? 0}`} ] && echo there; flock -n ${lockPath} echo free`),
      "free",
    );
    assert.equal(await inode(), before);
  });

  it("from a machine without /proc is reported, and cleared only once the other end has closed the connection", async () => {
    const line = describeOwner({ run: "old", user: "ops", host: "desk", pid: 1, since: "2026-11-30T00:00:00.000Z" });
    const script = takeLockScript(line);
    const theirs = new ConnectionPool(sshd.settings({ knownHosts: sshd.knownHosts(`* ${sshd.hostKey("ed25519")}`) }));
    const held = await theirs.host({ name, address: "127.0.0.1" }).hold(script, { what: "locking", deadline: 10 });
    assert.match(held.line, /^locked /);
    const refused = await runLockCli("clear");
    assert.match(
      refused.output,
      /held by run old of ops@desk, process 1.*\n.*process on the master: \d+ \(sh\).*\n {2}The lock was not cleared: The lock does not identify its process/,
    );
    const collectFacts = await probeHostLock(host);
    assert.ok(collectFacts.state === "held" && collectFacts.connection !== undefined);
    const stopped = await stopSshd(collectFacts.connection.peer);
    try {
      await theirs.close();
      const { code, output } = await runLockCli("clear");
      assert.match(
        output,
        /The lock was cleared\. .*: the run's machine \(127\.0\.0\.1:\d+\) has closed the run's SSH connection[^]*Before it was cleared, the lock was held by run old .*\n.*\(CLOSE-WAIT\)$/m,
      );
      assert.equal(code, 0);
      assert.equal(await outputOnHost(sh`flock -n ${lockPath} echo free`), "free");
    } finally {
      for (const pid of stopped) process.kill(pid, "SIGCONT");
    }
  });
});

/** Freezes the sshd processes of a connection. */
async function stopSshd(peer: string): Promise<number[]> {
  const sockets = await outputOnHost(sh`ss -tnp | grep -F ${` ${peer} `} | grep sshd`);
  const pids = [...sockets.matchAll(/"sshd[^"]*",pid=(\d+)/g)].map(([, pid]) => Number(pid));
  assert.ok(pids.length > 0, sockets);
  for (const pid of pids) process.kill(pid, "SIGSTOP");
  return pids;
}

it("does not clear a lock that changed after the check: another line, a reused pid, or a process without the file open", async () => {
  const { run } = await startLockOwner();
  const collectFacts = await probeHostLock(host);
  assert.ok(collectFacts.state === "held");
  const [holder] = collectFacts.holders;
  assert.ok(holder !== undefined);
  const cases: [line: string, pid: number, start: string][] = [
    [`${collectFacts.line}x`, holder.pid, holder.start],
    [collectFacts.line, holder.pid, `${holder.start}0`],
    [
      collectFacts.line,
      process.pid,
      readFileSync(`/proc/${process.pid}/stat`, "utf8")
        .replace(/^.*\) /, "")
        .split(" ")[19] ?? "",
    ],
  ];
  for (const [line, pid, start] of cases)
    assert.equal(await outputOnHost(clearLockScript(line, [{ pid, start }])), "changed");
  assert.equal((await run.told("verify")).did, "verify");
});

it("reports a master that cannot be queried, and exits with an error", async () => {
  const port = sshd.port;
  const closed = Object.create(sshd, { port: { value: 1 } }) as Sshd;
  sshd = closed;
  try {
    const { code, output } = await runLockCli("show");
    assert.match(
      output,
      /^master-1\.example\.com: could not check the lock: Checking the lock on master-1\S* failed.*SSH connection/,
    );
    assert.equal(code, 1);
  } finally {
    sshd = Object.getPrototypeOf(closed) as Sshd;
    assert.equal(sshd.port, port);
  }
});
