import assert from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import { createHash, generateKeyPairSync, randomBytes } from "node:crypto";
import {
  chmodSync,
  cpSync,
  createReadStream,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { type TestContext, after, before, describe, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { reserveClosedPort } from "../../../lab/ports.ts";
import { probeMachine } from "../../../providers/cluster/host/collect.ts";
import type { LogInSettings } from "../../../providers/formats/settings.ts";
import { sh } from "../../../providers/formats/text/quote.ts";
import { cleanupOnExit } from "../../../providers/formats/text/shell-cleanup.ts";
import { RemoteError } from "../../../providers/remote/host/errors.ts";
import type { RemoteHost } from "../../../providers/remote/host/host.ts";
import { ConnectionPool } from "../../../providers/remote/ssh/connections.ts";
import type { SshSettings } from "../../../providers/remote/ssh/settings.ts";
import { fc } from "../../support/fast-check.ts";
import { type Sshd, keygen, startSshd, testUser } from "../sshd.ts";
import { shortDeadline, waitUntil } from "../until.ts";

let sshd: Sshd;
const opened: ConnectionPool[] = [];
before(async () => {
  sshd = await startSshd();
});
after(async () => {
  await Promise.all(opened.map((c) => c.close()));
  await sshd.stop();
});

function connect(over: Partial<SshSettings> = {}): { connections: ConnectionPool; host: RemoteHost } {
  const connections = new ConnectionPool(sshd.settings(over));
  opened.push(connections);
  return { connections, host: connections.host({ name: "lb-0.example.com", address: "127.0.0.1" }) };
}

function keyless(over: Partial<SshSettings> = {}): SshSettings {
  const settings: { -readonly [K in keyof SshSettings]: SshSettings[K] } = sshd.settings(over);
  delete settings.privateKeyPath;
  return settings;
}

/** The default options. Tests that expect a timeout set a shorter deadline. */
const quick = { what: "testing", deadline: 60 };
/** The RemoteError a promise rejects with. */
async function failure(promise: Promise<unknown>): Promise<RemoteError> {
  const error: unknown = await promise.then(
    () => assert.fail("did not fail"),
    (e: unknown) => e,
  );
  assert.ok(error instanceof RemoteError, String(error));
  return error;
}

describe("host keys", () => {
  const place = () => `[127.0.0.1]:${String(sshd.port)}`;
  const withKnown = (...lines: string[]) =>
    connect({ knownHosts: sshd.knownHosts(...lines) }).host.run("echo in", quick);

  test("the entry of the declared name is accepted, for each key type alone", async () => {
    for (const type of ["ed25519", "rsa", "ecdsa"] as const)
      assert.equal((await withKnown(`[lb-0.example.com]:${String(sshd.port)} ${sshd.hostKey(type)}`)).stdout, "in\n");
  });

  test("entries that ssh-keygen -H hashed are accepted", async () => {
    const file = sshd.knownHosts(`${place()} ${sshd.hostKey("ed25519")}`);
    execFileSync("ssh-keygen", ["-q", "-H", "-f", file], { stdio: "ignore" });
    assert.match(readFileSync(file, "utf8"), /^\|1\|/);
    assert.equal((await connect({ knownHosts: file }).host.run("echo in", quick)).stdout, "in\n");
  });

  test("an unknown host is refused, with the fingerprint ssh-keygen would show", async () => {
    const error = await failure(withKnown("# nothing"));
    assert.equal(error.outcome, "not-done");
    assert.match(error.message, /has no host key for lb-0\.example\.com or 127\.0\.0\.1/);
    const [, shown = ""] = /SHA256:([A-Za-z0-9+/]{43})/.exec(error.message) ?? [];
    const keys = (["ed25519", "rsa", "ecdsa"] as const).map((type) =>
      Buffer.from(sshd.hostKey(type).split(" ")[1] ?? "", "base64"),
    );
    assert.ok(keys.some((key) => createHash("sha256").update(key).digest("base64") === `${shown}=`));
  });

  test("an entry without the port is not accepted", async () => {
    await failure(withKnown(`127.0.0.1 ${sshd.hostKey("ed25519")}`));
  });

  test("another key of the same type is refused", async () => {
    keygen(join(sshd.folder, "stranger"), "ed25519");
    const stranger = readFileSync(join(sshd.folder, "stranger.pub"), "utf8").trim();
    const error = await failure(withKnown("# first", `${place()} ${stranger}`));
    assert.match(
      error.message,
      /host key does not match .*known_hosts.* line 2\..*may be a different machine.*SHA256:/,
    );
  });

  test("the report distinguishes a changed key from an unknown one, and sends no command to either host", async () => {
    keygen(join(sshd.folder, "earlier"), "ed25519");
    const earlier = readFileSync(join(sshd.folder, "earlier.pub"), "utf8").trim();
    const probe = async (line: string) => {
      const { host, connections } = connect({ knownHosts: sshd.knownHosts(line) });
      return [Object.keys(await probeMachine(host)).filter((key) => key !== "systemUuid"), connections.stats.commands];
    };
    assert.deepEqual(await probe(`${place()} ${earlier}`), [["unreachable", "isOtherMachine"], 0]);
    assert.deepEqual(await probe("# nothing"), [["unreachable"], 0]);
    assert.deepEqual(await probe(`${place()} ${sshd.hostKey("ed25519")}`), [["machineId", "hostname"], 1]);
  });

  test("if the key belongs to another host, the error blames the address and not known_hosts", async () => {
    keygen(join(sshd.folder, "own"), "ed25519");
    const original = readFileSync(join(sshd.folder, "own.pub"), "utf8").trim();
    const others = `[master-2.example.com]:${sshd.port} ${sshd.hostKey("ed25519")}`;
    const known = await failure(withKnown(others, `[lb-0.example.com]:${sshd.port} ${original}`));
    assert.match(
      known.message,
      /the host key belongs to another host, according to .* line 1 \(\[master-2\.example\.com\]:\d+\).*The address configured for lb-0\.example\.com probably belongs to that other host\. Correct the address/,
    );
    assert.doesNotMatch(known.message, /replace the entry/);
    assert.match(
      (await failure(withKnown(others))).message,
      /has no host key for lb-0\.example\.com .*a key that the file lists under another name, in line 1 .*check the address configured for lb-0\.example\.com\. If the address belongs to that other host, correct the address and do not add the key.*ssh-keygen -lf.*If the output has the same fingerprint/,
    );
  });

  test("a revoked key is refused, even when it is also listed", async () => {
    const key = sshd.hostKey("ed25519");
    assert.match((await failure(withKnown(`${place()} ${key}`, `@revoked * ${key}`))).message, /is revoked in/);
    const all = (["ed25519", "rsa", "ecdsa"] as const).map((type) => `@revoked * ${sshd.hostKey(type)}`);
    assert.match((await failure(withKnown(...all))).message, /is revoked in/);
  });

  test("without a known_hosts file, no connection is made", async () => {
    await assert.rejects(connect({ knownHosts: "/nowhere/known_hosts" }).host.run("true", quick), {
      name: "Refusal",
      message: /Reading \/nowhere\/known_hosts failed with ENOENT/,
    });
  });
});

describe("a host that supports only group exchange", () => {
  const only = "KexAlgorithms diffie-hellman-group-exchange-sha256";
  const runOn = async (t: TestContext, ...options: string[]) => {
    const slow = await startSshd([only, ...options]);
    t.after(() => slow.stop());
    const connections = new ConnectionPool(slow.settings());
    opened.push(connections);
    return connections.host({ name: "x", address: "127.0.0.1" }).run("echo in", quick);
  };

  test("is logged in to with the shortest prime that is safe", async (t) =>
    assert.equal((await runOn(t)).stdout, "in\n"));

  test("is refused immediately if it needs the longest prime, which would block the process for a minute", async (t) =>
    assert.match(
      (await failure(runOn(t, "Ciphers aes256-ctr"))).message,
      /the host offers no usable key exchange algorithm.*Add curve25519-sha256.*KexAlgorithms/,
    ));
});

describe("the client key", () => {
  const key = (name: string) => join(sshd.folder, name);
  const refused = (over: Partial<SshSettings>, message: RegExp) =>
    assert.rejects(connect(over).host.run("true", quick), { name: "Refusal", message });

  test("an encrypted key works only with its passphrase", async () => {
    for (const type of ["ed25519", "rsa"]) {
      const privateKeyPath = key(`locked_${type}`);
      cpSync(key(`host_${type}`), privateKeyPath);
      execFileSync("ssh-keygen", ["-q", "-p", "-a", "1", "-N", "open sesame", "-f", privateKeyPath]);
      writeFileSync(key("more_keys"), readFileSync(key(`host_${type}.pub`)));
      assert.equal(
        (await connect({ privateKeyPath, sshPassphrase: "open sesame" }).host.run("echo in", quick)).stdout,
        "in\n",
      );
      await refused({ privateKeyPath }, /is encrypted, and no passphrase/);
      await refused({ privateKeyPath, sshPassphrase: "close sesame" }, /`ssh\.sshPassphrase` is not the passphrase of/);
    }
  });

  test("a key that is missing, public, readable by others or not configured is refused", async () => {
    await refused({ privateKeyPath: "/nowhere/key" }, /Reading \/nowhere\/key failed with ENOENT/);
    writeFileSync(key("public"), readFileSync(`${sshd.clientKey}.pub`), { mode: 0o600 });
    await refused({ privateKeyPath: key("public") }, /points to a public key/);
    keygen(key("open"), "ed25519");
    chmodSync(key("open"), 0o640);
    await refused({ privateKeyPath: key("open") }, /mode 0640.*chmod 600/);
    await assert.rejects(new ConnectionPool(keyless()).host({ name: "x", address: "127.0.0.1" }).run("true", quick), {
      name: "Refusal",
    });
  });

  test("a key that the host does not accept is reported", async () => {
    keygen(key("unknown"), "ed25519");
    const error = await failure(connect({ privateKeyPath: key("unknown") }).host.run("true", quick));
    assert.match(error.message, /rejected the SSH key.*authorized_keys/);
    assert.equal(error.outcome, "not-done");
  });

  test("a key in PKCS#8 format is refused, and the suggested fix works", async () => {
    const privateKeyPath = key("pkcs8");
    const { privateKey } = generateKeyPairSync("rsa", { modulusLength: 2048 });
    writeFileSync(privateKeyPath, privateKey.export({ type: "pkcs8", format: "pem" }), { mode: 0o600 });
    await refused({ privateKeyPath }, /is in PKCS#8 format.*`ssh-keygen -p -f .*pkcs8`/);
    execFileSync("ssh-keygen", ["-q", "-p", "-N", "", "-f", privateKeyPath]);
    writeFileSync(key("more_keys"), execFileSync("ssh-keygen", ["-y", "-f", privateKeyPath]));
    assert.equal((await connect({ privateKeyPath }).host.run("echo in", quick)).stdout, "in\n");
  });

  test("a key that needs its certificate is reported as unsupported", async () => {
    keygen(key("authority"), "ed25519");
    keygen(key("vouched"), "ed25519");
    execFileSync("ssh-keygen", ["-q", "-s", key("authority"), "-I", "me", "-n", testUser, key("vouched.pub")]);
    const error = await failure(connect({ privateKeyPath: key("vouched") }).host.run("true", quick));
    assert.match(error.message, /does not support SSH certificates, such as \S*vouched-cert\.pub.*authorized_keys/);
  });

  test("a host that requires more than a key is reported with its methods, for both a key file and the agent", async (t) => {
    const strict = await startSshd(["PasswordAuthentication yes", "AuthenticationMethods publickey,password"]);
    t.after(() => strict.stop());
    const wantsMore = /requires password authentication for .*, so an SSH key is not enough.* with only a key/;
    assert.match((await failure(log(strict.settings()))).message, wantsMore);
    await withAgent([strict.clientKey], async () =>
      assert.match((await failure(log(keyless({ ...strict.settings(), agent: true })))).message, wantsMore),
    );
  });

  test("a key can come from an agent", () =>
    withAgent([sshd.clientKey], async () => {
      const { stdout } = await log(keyless({ agent: true }), 'echo "in${SSH_AUTH_SOCK:-}"');
      assert.equal(stdout, "in\n", "logged in, and the agent was not forwarded");
    }));

  test("an agent with too many keys, an empty agent and a missing agent are each reported", async (t) => {
    const others = ["a", "b", "c", "d", "e", "f", "g"].map((name) => key(`agent_${name}`));
    for (const other of others) keygen(other, "ed25519");
    await withAgent([...others, sshd.clientKey], async () =>
      assert.match(
        (await failure(log(keyless({ agent: true })))).message,
        /too many keys were tried \(MaxAuthTries\), and the ssh-agent has 8 keys.*ssh\.privateKeyPath/,
      ),
    );
    await withAgent([], () =>
      assert.rejects(log(keyless({ agent: true })), {
        name: "Refusal",
        message: /the ssh-agent has no usable key.*ssh-add/,
      }),
    );
    const before = process.env["SSH_AUTH_SOCK"];
    t.after(() => {
      if (before === undefined) delete process.env["SSH_AUTH_SOCK"];
      else process.env["SSH_AUTH_SOCK"] = before;
    });
    process.env["SSH_AUTH_SOCK"] = "/nowhere/agent";
    await assert.rejects(log(keyless({ agent: true })), {
      name: "Refusal",
      message: /\/nowhere\/agent, but no agent responds/,
    });
  });

  const log = (settings: SshSettings, command = "true") => {
    const connections = new ConnectionPool(settings);
    opened.push(connections);
    return connections.host({ name: "x", address: "127.0.0.1" }).run(command, quick);
  };

  /** Runs `work` while this process uses an agent that holds these keys. */
  async function withAgent(keys: readonly string[], work: () => Promise<void>): Promise<void> {
    const socket = join(mkdtempSync(key("agent-")), "socket");
    const output = execFileSync("ssh-agent", ["-s", "-a", socket], { encoding: "utf8" });
    const pid = Number(/SSH_AGENT_PID=(\d+)/.exec(output)?.[1]);
    const before = process.env["SSH_AUTH_SOCK"];
    try {
      process.env["SSH_AUTH_SOCK"] = socket;
      if (keys.length > 0) execFileSync("ssh-add", ["-q", ...keys], { stdio: "ignore" });
      await work();
    } finally {
      process.kill(pid);
      if (before === undefined) delete process.env["SSH_AUTH_SOCK"];
      else process.env["SSH_AUTH_SOCK"] = before;
    }
  }
});

describe("commands", () => {
  test("arguments with special characters arrive unchanged", async () => {
    const { host } = connect();
    const letter = fc.integer({ min: 1, max: 0x10ffff }).filter((code) => code < 0xd800 || code > 0xdfff);
    const word = fc.array(letter, { maxLength: 10 }).map((codes) => String.fromCodePoint(...codes));
    const weird = fc.oneof(
      word,
      fc.string({ unit: fc.constantFrom("'", '"', "\\", "\n", "!", "$", "`", "%", "0", "~", "ü") }),
    );
    await fc.assert(
      fc.asyncProperty(fc.array(weird, { minLength: 10, maxLength: 30 }), async (words) => {
        const { bytes } = await host.run(sh`printf '%s\\0' ${words}`, quick);
        assert.deepEqual(bytes.toString("utf8").split("\0").slice(0, -1), words);
      }),
      { numRuns: 30 },
    );
  });

  test("a non-zero exit code is a failure, and the error has the details", async () => {
    const error = await failure(
      connect().host.run("echo out; echo 'bad \x1b[31mthing' >&2; exit 3", { ...quick, what: "reading x" }),
    );
    assert.equal(error.exit, 3);
    assert.equal(error.outcome, "failed");
    assert.deepEqual(error.lastLines, ["bad \\x1b[31mthing"]);
    assert.match(
      error.message,
      /^Reading x on lb-0\.example\.com failed after \d\.\d s: exit code 3\. Last lines of output:\n {2}\| bad/,
    );
  });

  test("exit codes listed in `ok` are not failures", async () => {
    const { host } = connect();
    assert.equal((await host.run("exit 3", { ...quick, ok: [0, 3] })).code, 3);
    assert.equal((await host.run("exit 7", { ...quick, ok: "any" })).code, 7);
    await failure(host.run("exit 0", { ...quick, ok: [3] }));
  });

  test("secrets do not appear in errors", async () => {
    const { host } = connect();
    const error = await failure(host.run("echo hunter2 >&2; exit 1", { ...quick, secrets: ["hunter2"] }));
    assert.doesNotMatch(`${error.message}${error.command ?? ""}${error.lastLines.join()}`, /hunter2/);
  });

  test("death by signal is a failure", async () => {
    const error = await failure(connect().host.run("kill -9 $$", { ...quick, ok: "any" }));
    assert.ok(error.exit === null || error.exit === 137);
  });

  test("stdin from a stream arrives unchanged, and a local read error is reported and stops the command", async () => {
    const { host } = connect();
    const bytes = randomBytes(9_000_000);
    const file = join(sshd.folder, "stream");
    writeFileSync(file, bytes);
    const { stdout } = await host.run("sha256sum", { ...quick, stdin: () => createReadStream(file) });
    assert.ok(stdout.startsWith(createHash("sha256").update(bytes).digest("hex")));
    const early = await host.run("echo enough", { ...quick, stdin: () => createReadStream(file) });
    assert.equal(early.stdout, "enough\n");
    const gone = host.run("cat >/dev/null", { ...quick, stdin: () => createReadStream(join(sshd.folder, "nowhere")) });
    await assert.rejects(gone, /input could not be read on this machine: ENOENT/);
  });

  test("stdin bytes arrive unchanged, and a command without stdin reads end of file", async () => {
    const { host } = connect();
    const stdin = randomBytes(3_000_000);
    assert.ok((await host.run("cat", { ...quick, stdin })).bytes.equals(stdin));
    assert.equal((await host.run("cat; echo done", quick)).stdout, "done\n");
    assert.equal((await host.run("cat; echo done", { ...quick, stdin: "" })).stdout, "done\n");
  });

  test("commands run in the C locale, with separate stdout and stderr", async () => {
    const { stdout, stderr } = await connect().host.run('echo "$LC_ALL"; echo err >&2', quick);
    assert.deepEqual([stdout, stderr], ["C\n", "err\n"]);
  });

  test("output over the limit is an error, and is not silently truncated", async () => {
    const { host } = connect();
    const error = await failure(
      host.run("head -c 200000 /dev/zero; sleep 120", { ...quick, deadline: 120, limit: 100_000 }),
    );
    assert.match(error.message, /more than 100000 bytes/);
    assert.equal((await host.run("head -c 100000 /dev/zero", { ...quick, limit: 100_000 })).stdout.length, 100_000);
  });

  test("a deadline stops the command locally and on the host, where its traps still run", async () => {
    const { host } = connect();
    const deadline = await shortDeadline(host);
    for (const stdin of [undefined, "x"]) {
      const mark = join(sshd.folder, `mark_${stdin ?? ""}`);
      const script = `${sh`mark=${mark}`}; ${cleanupOnExit('rm "$mark"')}; echo $$ >"$mark"; echo begun; sleep 120 & wait; echo after`;
      const error = await failure(
        host.run(script, { what: "waiting", deadline, ...(stdin === undefined ? {} : { stdin }) }),
      );
      assert.match(
        error.message,
        /^Waiting on .* failed after [\d.]+ s: the command timed out \(limit: [\d.]+ s\) and was stopped/,
      );
      assert.equal(error.outcome, "unknown");
      assert.deepEqual(error.lastLines, ["begun"]);
      // Wait for the trap to run.
      await waitUntil(() => !existsSync(mark));
    }
    assert.equal((await host.run("echo on", quick)).stdout, "on\n", "the connection is still good");
  });

  test("20 concurrent commands share one connection", async () => {
    const { connections, host } = connect();
    const runs = Array.from({ length: 20 }, (_, i) => host.run(`sleep 0.2; echo ${String(i)}`, quick));
    assert.deepEqual(
      (await Promise.all(runs)).map((r) => Number(r.stdout)),
      [...runs.keys()],
    );
    assert.deepEqual(connections.stats, { connections: 1, commands: 20 });
  });

  test("commands still succeed on a host that allows fewer sessions than expected", async () => {
    const narrow = await startSshd(["MaxSessions 2"], sshd);
    const connections = new ConnectionPool(narrow.settings());
    try {
      const host = connections.host({ name: "narrow", address: "127.0.0.1" });
      const runs = Array.from({ length: 12 }, (_, i) => host.run(`sleep 0.1; echo ${String(i)}`, quick));
      assert.deepEqual(
        (await Promise.all(runs)).map((r) => Number(r.stdout)),
        [...runs.keys()],
      );
      assert.equal(connections.stats.connections, 1);
    } finally {
      await connections.close();
      await narrow.stop();
    }
  });

  test("a refused connection is reported, with nothing done", async () => {
    const { port, free } = await reserveClosedPort();
    const error = await failure(connect({ port, knownHosts: sshd.knownHosts("# none") }).host.run("true", quick));
    free();
    assert.match(error.message, /no SSH connection to .*@127\.0\.0\.1:\d+: .*ECONNREFUSED.*The command was not run/);
  });
});

describe("an idle connection", () => {
  test("is closed after a while, and the next command opens another", async () => {
    const { connections, host } = connect();
    await host.run("true", quick);
    connections.closeIdle(60);
    await host.run("true", quick);
    assert.equal(connections.stats.connections, 1);
    connections.closeIdle(0);
    await host.run("true", quick);
    assert.equal(connections.stats.connections, 2);
  });
  test("is replaced for a command that arrives while it is being closed", async () => {
    const { connections, host } = connect();
    await host.run("true", quick);
    connections.closeIdle(0);
    assert.equal((await host.run("echo here", quick)).stdout, "here\n");
    const coming = host.run("echo again", quick);
    connections.closeIdle(0);
    assert.equal((await coming).stdout, "again\n");
  });
  test("is not closed while a command runs", async () => {
    const { connections, host } = connect();
    await host.run("true", quick);
    const goOn = join(sshd.folder, "go on");
    const running = host.run(sh`until [ -e ${goOn} ]; do sleep 0.05; done; echo done`, quick);
    await waitUntil(() => connections.stats.commands === 2);
    connections.closeIdle(0);
    await sleep(50);
    writeFileSync(goOn, "");
    assert.equal((await running).stdout, "done\n");
    assert.equal(connections.stats.connections, 1);
  });
});

describe("a connection that is lost", () => {
  test("during a command gives the outcome unknown, and the next command reconnects", async () => {
    const { connections, host } = connect();
    const running = failure(host.run("echo begun; sleep 60", quick));
    await waitUntil(() => connections.stats.commands === 1);
    sshd.cutConnections();
    const error = await running;
    assert.equal(error.outcome, "unknown");
    assert.equal(error.exit, null);
    assert.match(
      error.message,
      /after .* s: the connection was lost .*The command may have run completely, partly or not at all/,
    );
    assert.equal((await host.run("echo back", quick)).stdout, "back\n");
    assert.equal(connections.stats.connections, 2);
  });

  test("while commands are queued is replaced, and they are sent over the new connection", async () => {
    const { connections, host } = connect();
    // Otherwise all eight would first check the login shell. A busy sshd frees those sessions late, and refuses others.
    await host.run("true", quick);
    const running = Array.from({ length: 8 }, () => failure(host.run("sleep 60", quick)));
    await waitUntil(() => connections.stats.commands === 9);
    const waiting = Array.from({ length: 4 }, () => host.run("echo late", quick));
    await sleep(50);
    assert.equal(connections.stats.commands, 9, "they wait");
    sshd.cutConnections();
    for (const error of await Promise.all(running)) assert.equal(error.outcome, "unknown");
    for (const result of await Promise.all(waiting)) assert.equal(result.stdout, "late\n");
  });

  test("no command is sent after close", async () => {
    const { connections, host } = connect();
    await host.run("true", quick);
    await connections.close();
    assert.equal((await failure(host.run("true", quick))).outcome, "not-done");
  });
});

test("close also disconnects from an sshd that hangs", async () => {
  const { connections, host } = connect();
  // The shell is a child of `timeout`, which sshd started.
  const hung = Number((await host.run("ps -o ppid= -p $PPID", quick)).stdout);
  process.kill(hung, "SIGSTOP");
  try {
    const slow = sleep(60_000, "slow", { ref: false });
    assert.notEqual(await Promise.race([connections.close(), slow]), "slow");
  } finally {
    process.kill(hung, "SIGCONT");
  }
});

describe("streams", () => {
  const read = async (stream: AsyncIterable<Buffer>) => {
    const chunks: Buffer[] = [];
    for await (const chunk of stream) chunks.push(chunk);
    return Buffer.concat(chunks);
  };
  const options = { what: "copying", deadline: 60, idle: 60 };

  test("20 MB arrive complete, with the exit code and stderr", async () => {
    const { stdout, done } = await connect().host.stream("head -c 20000000 /dev/zero; echo hm >&2; exit 4", options);
    assert.equal((await read(stdout)).length, 20_000_000);
    assert.deepEqual(await done, { code: 4, stderr: "hm\n" });
  });

  test("the idle timeout, the deadline and a lost connection each destroy the stream", async () => {
    const { connections, host } = connect();
    const short = await shortDeadline(host);
    const begun = connections.stats.commands;
    const table: [script: string, options: { deadline: number; idle: number }, seen: RegExp][] = [
      ["echo a; sleep 120", { deadline: 60, idle: short }, /printed nothing for [\d.]+ s/],
      ["while :; do echo a; sleep 0.1; done", { deadline: short, idle: 60 }, /timed out \(limit: [\d.]+ s\)/],
    ];
    for (const [script, limits, seen] of table) {
      const { stdout, done } = await host.stream(script, { what: "copying", ...limits });
      await assert.rejects(read(stdout), seen);
      await assert.rejects(done, seen);
    }
    const { stdout, done } = await host.stream("echo a; sleep 60", options);
    const reading = assert.rejects(read(stdout), /connection was lost/);
    assert.equal(connections.stats.commands, begun + 3);
    sshd.cutConnections();
    await reading;
    await assert.rejects(done, /connection was lost/);
  });

  test("a timeout is reported even if the host's own `timeout` fires slightly before ours", async (context) => {
    const { host } = connect();
    const goOn = join(sshd.folder, "ended there");
    const { stdout, done } = await host.stream(sh`until [ -e ${goOn} ]; do sleep 0.05; done; exit 124`, options);
    const ended = [assert.rejects(read(stdout), /timed out/), assert.rejects(done, /timed out \(limit: 60 s\)/)];
    const now = performance.now.bind(performance);
    context.mock.method(performance, "now", () => now() + 60_000);
    writeFileSync(goOn, "");
    await Promise.all(ended);
  });

  test("a slow reader does not trigger the idle timeout, and a reader that closes the stream stops the command", async () => {
    const { host } = connect();
    const idle = await shortDeadline(host);
    const slow = await host.stream("head -c 10000000 /dev/zero", { ...options, idle });
    await sleep(2000 * idle);
    assert.equal((await read(slow.stdout)).length, 10_000_000);
    const left = await host.stream("while :; do echo a; sleep 0.05; done", options);
    left.stdout.destroy();
    await assert.rejects(
      left.done,
      /this machine stopped receiving the data that the host was sending, so the command on the host was stopped/,
    );
  });
});

describe("a held command", () => {
  test("returns its first line, and runs until it is released", async () => {
    const { host } = connect();
    const mark = join(sshd.folder, "held");
    const held = await host.hold(sh`touch ${mark}; echo 'got it'; cat >/dev/null; rm ${mark}`, {
      what: "locking",
      deadline: 60,
    });
    assert.equal(held.line, "got it");
    await sleep(100);
    assert.ok(existsSync(mark));
    held.release();
    await waitUntil(() => !existsSync(mark));
  });

  test("reports an exit or a timeout before the first line, and an exit or a lost connection after it", async () => {
    const { host } = connect();
    const options = { what: "locking", deadline: 60 };
    assert.match(
      (await failure(host.hold("echo taken >&2; exit 1", options))).message,
      /exit code 1\..*\n {2}\| taken/,
    );
    const deadline = await shortDeadline(host);
    assert.match(
      (await failure(host.hold("sleep 120", { ...options, deadline }))).message,
      /timed out \(limit: [\d.]+ s\)/,
    );
    const ended = await host.hold("echo in; exit 2", options);
    assert.equal((await ended.lost).exit, 2);
    const cut = await host.hold("echo in; cat", options);
    sshd.cutConnections();
    assert.match((await cut.lost).message, /connection was lost/);
  });
});

describe("becoming root", () => {
  const noSudo = spawnSync("sudo", ["-n", "true"]).status === 0 ? false : "no sudo without a password here";

  test("with sudo, stdin, exit codes and special characters work as they do without it", { skip: noSudo }, async () => {
    const { host } = connect({ become: true });
    const word = "a'b\\n\\\\ !$(x)\n\u00fc";
    assert.equal((await host.run(sh`id -u; printf %s ${word}; cat`, { ...quick, stdin: "in" })).stdout, `0\n${word}in`);
    assert.equal((await failure(host.run("exit 5", quick))).exit, 5);
  });

  test("if sudo requires a password or otherwise refuses, the error includes the fix", async () => {
    const path = join(sshd.folder, "path");
    mkdirSync(path);
    const strict = await startSshd([`SetEnv PATH=${path}:/usr/bin:/bin`], sshd);
    const connections = new ConnectionPool(strict.settings({ become: true }));
    const host = connections.host({ name: "strict", address: "127.0.0.1" });
    const table: [says: string, seen: RegExp][] = [
      [
        "sudo: a password is required",
        /sudo requires a password for .*The command was not run\. Add `.* NOPASSWD: ALL` to a file in \/etc\/sudoers\.d/,
      ],
      ["sudo: sorry, you must have a tty to run sudo", /sudo requires a terminal.*!requiretty/],
      [
        "Sorry, user ops is not allowed to execute '/bin/sh' as root on lb-0.",
        /does not allow .* to run commands as root/,
      ],
    ];
    try {
      for (const [message, seen] of table) {
        writeFileSync(join(path, "sudo"), sh`#!/bin/sh\necho ${message} >&2; exit 1\n`, { mode: 0o755 });
        const error = await failure(host.run("echo never", { ...quick, ok: "any" }));
        assert.match(error.message, seen);
        assert.equal(error.outcome, "not-done");
        assert.match((await failure(host.hold("echo never", quick))).message, seen);
      }
    } finally {
      await connections.close();
      await strict.stop();
    }
  });
});

describe("per-host login settings", () => {
  const nobody = { user: "nobody-there", port: 1, privateKeyPath: "/nowhere" };
  const logIn = () => ({ user: testUser, port: sshd.port, privateKeyPath: sshd.clientKey });
  const reach = (logIn: LogInSettings, common: Partial<SshSettings> = {}, address = "127.0.0.1") => {
    const { connections } = connect(common);
    return connections.host({ name: "lb-0.example.com", address, logIn });
  };
  test("a host's user, port and key override the common ones, and other hosts are unaffected", async () => {
    assert.equal((await reach(logIn(), nobody).run("echo in", quick)).stdout, "in\n");
    await assert.rejects(reach({}, nobody).run("true", quick), /nowhere failed with ENOENT/);
  });
  test("the SSH address can differ from the host's address in the cluster", async () => {
    const host = reach({ sshAddress: "127.0.0.1" }, {}, "192.0.2.7");
    assert.equal((await host.run("echo in", quick)).stdout, "in\n");
    assert.equal(host.address, "192.0.2.7");
  });
  test("a host can bypass the common bastion, or use a bastion with its own key", async () => {
    const bastion = { host: "127.0.0.1", user: testUser, port: 1 };
    assert.equal((await reach({ bastion: false }, { bastion }).run("echo in", quick)).stdout, "in\n");
    const through = { host: "127.0.0.1", user: testUser, port: sshd.port };
    assert.equal((await reach({ bastion: through }).run("echo in", quick)).stdout, "in\n");
    const other = { ...through, privateKeyPath: "/nowhere" };
    await assert.rejects(reach({ bastion: other }).run("true", quick), /nowhere failed with ENOENT/);
  });
});

test("connects through a bastion, whose host key is verified too", async () => {
  const bastion = await startSshd([], sshd);
  const entry = (port: number, key: string) => `[127.0.0.1]:${String(port)} ${key}`;
  const inner = entry(sshd.port, sshd.hostKey("ed25519"));
  const place = { host: "127.0.0.1", user: testUser, port: bastion.port };
  try {
    const both = sshd.knownHosts(inner, entry(bastion.port, bastion.hostKey("ed25519")));
    const { connections, host } = connect({ bastion: place, knownHosts: both });
    const second = connections.host({ name: "other", address: "127.0.0.1" });
    const [a, b] = await Promise.all([host.run("echo $SSH_CONNECTION", quick), second.run("echo in", quick)]);
    assert.deepEqual([a.stdout.trim().split(" ")[3], b.stdout], [String(sshd.port), "in\n"]);
    assert.equal(connections.stats.connections, 3, "one bastion, two hosts");
    const cut = failure(host.run("sleep 60", quick));
    await waitUntil(() => connections.stats.commands === 3);
    bastion.cutConnections();
    await cut;
    assert.equal((await host.run("echo back", quick)).stdout, "back\n");
    const error = await failure(
      connect({ bastion: place, knownHosts: sshd.knownHosts(inner) }).host.run("true", quick),
    );
    assert.match(error.message, /bastion: no SSH connection .* has no host key for 127\.0\.0\.1/);
    const wrong = sshd.knownHosts(
      entry(sshd.port, bastion.hostKey("ed25519")),
      entry(bastion.port, bastion.hostKey("ed25519")),
    );
    assert.match(
      (await failure(connect({ bastion: place, knownHosts: wrong }).host.run("true", quick))).message,
      /host key does not match/,
    );
    const { port, free } = await reserveClosedPort();
    const closed = { ...sshd.settings({ bastion: place, knownHosts: both }), port };
    assert.match(
      (await failure(new ConnectionPool(closed).host({ name: "x", address: "127.0.0.1" }).run("true", quick))).message,
      /bastion could not reach/,
    );
    free();
  } finally {
    await Promise.all(opened.map((c) => c.close()));
    await bastion.stop();
  }
});
