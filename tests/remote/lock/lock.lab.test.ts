/** Tests the lock against real sshds, each acting as a master with its own /run/lock. */
import assert from "node:assert/strict";
import { createServer } from "node:net";
import { dirname } from "node:path";
import { after, afterEach, before, describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { ocSetupShell } from "../../../providers/cluster/api/oc-environment.ts";
import { runCachePath } from "../../../providers/formats/text/run-cache.ts";
import type { RemoteHost } from "../../../providers/remote/host/host.ts";
import { probeHostLock } from "../../../providers/remote/lock/inspect.ts";
import { lockPath } from "../../../providers/remote/lock/script.ts";
import { type LockTimeouts, lockAllHosts } from "../../../providers/remote/lock/take-lock.ts";
import { ConnectionPool } from "../../../providers/remote/ssh/connections.ts";
import type { SshSettings } from "../../../providers/remote/ssh/settings.ts";
import { type Sshd, startMaster } from "../sshd.ts";
import { FreezableLink, LockRun } from "./lock-run.ts";
import type { LockRunOptions } from "./lock-runner.ts";

const masterSshds: Sshd[] = [];
const runs: LockRun[] = [];
const links: FreezableLink[] = [];
const opened: ConnectionPool[] = [];
before(async () => {
  const listen = (n: number) => [`ListenAddress 127.0.0.${n + 1}`];
  const first = await startMaster(undefined, listen(0));
  masterSshds.push(first, await startMaster(first, listen(1)), await startMaster(first, listen(2)));
});
afterEach(async () => {
  await Promise.all(runs.splice(0).map((run) => run.end("SIGKILL")));
  await Promise.all(opened.splice(0).map((connections) => connections.close()));
  for (const link of links.splice(0)) link.close();
});
after(() => Promise.all(masterSshds.map((sshd) => sshd.stop())));

/** With these timeouts, no host frees the lock during a test, even on a heavily loaded machine. */
const longTimeouts: LockTimeouts = { freedAfter: 120, heartbeatInterval: 1, ending: 0.4, orphanWait: 240 };
/** Returns the shortest timeouts that a busy machine does not exceed by chance. */
async function shortTimeouts(): Promise<LockTimeouts> {
  const asked = performance.now();
  await probeHostLock(masterHost(target(0)));
  return { ...longTimeouts, freedAfter: Math.max(6, Math.ceil((performance.now() - asked) / 50)) };
}
const place = (n: number) => masterSshds[n] ?? assert.fail();
/** Returns the SSH target of master `n`. Each has its own loopback address, so that the masters have an order. */
const target = (n: number, over: Partial<SshSettings> = {}): LockRunOptions["masters"][number] => {
  const address = `127.0.0.${n + 1}`;
  const knownHosts = place(n).knownHosts(`* ${place(n).hostKey("ed25519")}`);
  return { name: `master-${n}.example.com`, address, settings: place(n).settings({ knownHosts, ...over }) };
};
function begin(order: Partial<LockRunOptions> = {}, engine?: string): LockRun {
  const run = new LockRun({ run: "a", masters: [target(0)], times: longTimeouts, ...order }, engine);
  runs.push(run);
  return run;
}
function masterHost({ settings, ...at }: LockRunOptions["masters"][number]): RemoteHost {
  const connections = new ConnectionPool(settings);
  opened.push(connections);
  return connections.host(at);
}
/** Waits until the lock is free, and returns that time in milliseconds since the epoch. */
async function freeAt(n: number): Promise<number> {
  const waiting = { what: "waiting for the lock", deadline: 240 };
  return Number((await masterHost(target(n)).run(`flock ${lockPath} date +%s%3N`, waiting)).stdout);
}
const isFree = async (n: number) => (await probeHostLock(masterHost(target(n)))).state === "free";
const worked = async (n: number) =>
  (
    await masterHost(target(n)).run("cat /run/lock/work 2>/dev/null; rm -f /run/lock/work", {
      what: "",
      deadline: 60,
      ok: "any",
    })
  ).stdout;

describe("the time for which the lock was free", () => {
  const onHost = (n: number, script: string): Promise<unknown> =>
    masterHost(target(n)).run(script, { what: "preparing the lock's file", deadline: 60 });
  const freedAgo = (n: number, seconds: number): Promise<unknown> =>
    onHost(n, `touch -d @$(($(date +%s) - ${seconds})) ${lockPath}`);
  async function freeForOn(...masters: readonly number[]): Promise<number> {
    const lock = await lockAllHosts(
      masters.map((n) => masterHost(target(n))),
      "a",
      longTimeouts,
    );
    lock.release();
    await Promise.all(masters.map(freeAt));
    return lock.freeSeconds;
  }

  it("is unlimited if the lock was never held, and otherwise counts from the end of the last run", async () => {
    await onHost(0, `rm -f ${lockPath}`);
    const began = Date.now();
    assert.ok((await freeForOn(0)) >= Math.floor(began / 1000));
    const free = await freeForOn(0);
    assert.ok(free >= 0 && free <= (Date.now() - began) / 1000 + 1, `${free} s`);
  });
  it("is taken from the master on which the lock was held most recently", async () => {
    await freeForOn(0, 1);
    await Promise.all([freedAgo(0, 7200), freedAgo(1, 3600)]);
    const free = await freeForOn(0, 1);
    assert.ok(free >= 3600 && free < 7200, `${free} s`);
  });
  it("is zero if a killed holder left its line in the lock file", async () => {
    await onHost(0, `echo 'run b; holder 4711 start 1' >${lockPath}`);
    await freedAgo(0, 3600);
    assert.equal(await freeForOn(0), 0);
  });
});

describe("the run's cache", () => {
  const onHost = async (script: string): Promise<string> =>
    (await masterHost(target(0)).run(script, { what: "using the cache", deadline: 60 })).stdout;
  const folder = dirname(runCachePath);
  /** Acts like `oc`: writes under HOME, and prints what was already there. */
  const useHome = (): Promise<string> => onHost(`${ocSetupShell}\nls -A "$HOME"; : >"$HOME/groups"`);
  async function whileLocked(work: () => Promise<void>): Promise<void> {
    const lock = await lockAllHosts([masterHost(target(0))], "a", longTimeouts);
    await work().finally(() => lock.release());
    await freeAt(0);
  }
  afterEach(() => onHost(`rm -rf ${folder} /run/lock/other`));

  it("is shared by the commands of one run, and by no others", async () => {
    assert.deepEqual([await useHome(), await useHome(), await onHost(`find ${folder} -type f || :`)], ["", "", ""]);
    await onHost(`mkdir -p -m 700 ${folder} ${runCachePath}; : >${runCachePath}/of-a-killed-run`);
    await whileLocked(async () => assert.deepEqual([await useHome(), await useHome()], ["", "groups\n"]));
    assert.deepEqual([await useHome(), await onHost(`ls -A ${folder}`)], ["", ""]);
  });
  it("is accessible only to root", () =>
    whileLocked(async () => assert.equal(await onHost(`stat -c %a ${folder} ${runCachePath}`), "700\n700\n")));
  for (const [what, make] of [
    ["another user's folder", `mkdir -p ${runCachePath}; chown nobody ${folder}`],
    ["a link", `mkdir -p /run/lock/other/run; ln -s other ${folder}`],
  ])
    it(`is neither used nor emptied if its path is ${what}`, async () => {
      await onHost(`${make}; : >${runCachePath}/theirs`);
      await whileLocked(async () => assert.deepEqual([await useHome(), await useHome()], ["", ""]));
      assert.equal(await onHost(`ls -A ${runCachePath}`), "theirs\n");
    });
});

describe("several runs at once", () => {
  it("exactly one of six runs gets the lock, regardless of host order and names, and the others see its owner", async () => {
    const all = [0, 1, 2].map((n) => target(n));
    const started = Array.from({ length: 6 }, (_, n) => {
      const renamed = all.map((entry) => ({ ...entry, name: `${n}-${entry.name}` }));
      const turned = [...renamed.slice(n % 3), ...renamed.slice(0, n % 3)];
      return begin({ run: `run-${n}`, masters: n % 2 === 0 ? turned : turned.toReversed() });
    });
    const answers = await Promise.all(started.map((run) => run.answer()));
    const winners = answers.flatMap(({ did }, n) => (did === "locked" ? [n] : []));
    assert.equal(winners.length, 1, JSON.stringify(answers));
    const [winner = 0] = winners;
    const expected = new RegExp(
      `^Another run is working on this cluster\\. The lock ${lockPath} on \\d-master-0.* is held by run run-${winner} of \\S+@\\S+, process ${started[winner]?.child.pid ?? 0}, since 20.*Z\\. Wait`,
    );
    for (const [n, { why }] of answers.entries()) if (n !== winner) assert.match(why ?? "", expected);
    assert.equal((await started[winner]?.told("verify"))?.did, "verify");
    await started[winner]?.end();
    await freeAt(2);
  });

  it("a run that cannot lock all hosts releases every lock", async () => {
    const run = begin({ masters: [target(1)] });
    assert.equal((await run.answer()).did, "locked");
    const other = begin({ masters: [target(0), target(1), target(2)] });
    assert.match((await other.answer()).why ?? "", /on master-1\.example\.com is held by/);
    await freeAt(0);
    assert.deepEqual([await isFree(1), await isFree(2)], [false, true]);
  });

  it("waits for a local run whose engine has died, but not for one whose engine still responds", async () => {
    const engine = createServer((socket) => socket.destroy());
    await new Promise<void>((resolve) => engine.listen(0, "127.0.0.1", resolve));
    const at = engine.address();
    const run = begin({}, `127.0.0.1:${typeof at === "object" ? (at?.port ?? 0) : 0}`);
    assert.equal((await run.answer()).did, "locked");
    const held = { name: "Refusal", message: /is held by run a of/ };
    await assert.rejects(lockAllHosts([masterHost(target(0))], "b", { ...longTimeouts, orphanWait: 600 }), held);
    await new Promise((resolve) => engine.close(resolve));
    await assert.rejects(lockAllHosts([masterHost(target(0))], "b", { ...longTimeouts, orphanWait: 0.5 }), held);
    const waiting = lockAllHosts([masterHost(target(0))], "b", { ...longTimeouts, orphanWait: 600 });
    assert.equal(await Promise.race([waiting, sleep(1500, "waits")]), "waits");
    void run.end();
    (await waiting).release();
  });
});

describe("an owner that is gone", () => {
  it("if it is killed, the lock is free immediately", async () => {
    const run = begin();
    assert.equal((await run.answer()).did, "locked");
    assert.equal(await isFree(0), false);
    const killed = Date.now();
    run.child.kill("SIGKILL");
    assert.ok((await freeAt(0)) - killed < (longTimeouts.freedAfter * 1000) / 2);
  });

  it("on a half-open connection, it notices the loss before the host frees the lock automatically", async () => {
    const link = await new FreezableLink(place(0).port).listen();
    links.push(link);
    const times = await shortTimeouts();
    const run = begin({ masters: [target(0, { port: link.port })], times });
    assert.equal((await run.answer()).did, "locked");
    // The lock is held beyond the host's timeout, because the heartbeats still arrive.
    await sleep(times.freedAfter * 1000 + 1000);
    assert.equal((await run.told("verify")).did, "verify");
    const free = freeAt(0);
    await sleep(500);
    link.freeze();
    let answer = await run.told("verify");
    while (answer.did === "verify") answer = await run.told("verify");
    assert.match(
      answer.why ?? "",
      /This run lost its lock on the masters\..* makes no further changes\. Cause: master-0\S* did not confirm the lock within \d+ s/,
    );
    assert.ok(answer.at < (await free), `known at ${answer.at}, free at ${await free}`);
    (await lockAllHosts([masterHost(target(0))], "b", longTimeouts)).release();
  });

  it("if it is suspended between verifying the lock and sending a command, it does not send the command", async () => {
    const run = begin({ masters: [target(0), target(1)], times: await shortTimeouts() });
    assert.equal((await run.answer()).did, "locked");
    assert.equal((await run.told("work")).did, "work");
    assert.deepEqual([await worked(0), await worked(1)], ["worked\n", "worked\n"]);
    const woken = run.told("sleep");
    await Promise.all([freeAt(0), freeAt(1)]);
    const other = await lockAllHosts([masterHost(target(0)), masterHost(target(1))], "b", longTimeouts);
    run.child.kill("SIGCONT");
    assert.match(
      (await woken).why ?? "",
      /Working on master-0\S* failed after [\d.]+ s: the command was not run\. This run lost its lock on the masters/,
    );
    assert.match((await run.told("work")).why ?? "", /the command was not run\. This run lost its lock on the masters/);
    assert.deepEqual([await worked(0), await worked(1)], ["", ""]);
    await other.verify();
    other.release();
  });

  it("if it is suspended only briefly, it verifies the lock again and continues", async () => {
    const { freedAfter } = await shortTimeouts();
    const run = begin({ times: { ...longTimeouts, freedAfter: 2 * freedAfter } });
    assert.equal((await run.answer()).did, "locked");
    const woken = run.told("sleep");
    // The pause is over a third of the timeout, which forces a new verification, but under the full timeout.
    await sleep(800 * freedAfter);
    run.child.kill("SIGCONT");
    assert.equal((await woken).did, "sleep");
    assert.equal(await worked(0), "worked\n");
  });
});

describe("side effects of the lock", () => {
  it("one session per connection (MaxSessions 1) is enough for both the lock and other commands", async () => {
    const narrow = await startMaster(place(0), ["MaxSessions 1"]);
    try {
      const knownHosts = narrow.knownHosts(`* ${narrow.hostKey("ed25519")}`);
      const run = begin({ masters: [{ ...target(0), settings: narrow.settings({ knownHosts }) }] });
      assert.equal((await run.answer()).did, "locked");
      assert.equal((await run.told("work")).did, "work");
      await run.end();
    } finally {
      await narrow.stop();
    }
  });

  it("the lock file is made accessible only to root, because anyone who can open it can lock it", async () => {
    const host = masterHost(target(2));
    const run = (script: string) => host.run(script, { what: "", deadline: 60 });
    await run(`: >>${lockPath}; chmod 666 ${lockPath}`);
    const inode = (await run(`stat -c %i ${lockPath}`)).stdout;
    const lock = await lockAllHosts([host], "a", longTimeouts);
    assert.equal((await run(`stat -c %a ${lockPath}`)).stdout, "600\n");
    lock.release();
    await freeAt(2);
    assert.equal((await run(`stat -c %i ${lockPath}`)).stdout, inode);
  });
});

it("verifying the lock leaves no timer that would keep a finished process alive", async () => {
  const timers = (): number => process.getActiveResourcesInfo().filter((kind) => kind === "Timeout").length;
  const lock = await lockAllHosts([masterHost(target(0))], "a", longTimeouts);
  const before = timers();
  await lock.verify(0);
  const left = timers();
  lock.release();
  assert.ok(left <= before, `${left} timers, and ${before} before`);
});
