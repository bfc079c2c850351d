/** Tests malicious arguments and output over a real sshd. Each must give one safe error and leave nothing half done. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { chmodSync, existsSync, mkdirSync, readFileSync, readdirSync, writeFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { after, afterEach, before, describe, it } from "node:test";
import { takeArchive } from "../../../providers/backup/apply-archive.ts";
import { maxFileBytes, withFramedOutput } from "../../../providers/cluster/host/framed-output.ts";
import { parseMasterFacts } from "../../../providers/cluster/master/facts.ts";
import { masterProbe } from "../../../providers/cluster/master/probe.ts";
import { sh } from "../../../providers/formats/text/quote.ts";
import { type RemoteHost, queryHost } from "../../../providers/remote/host/host.ts";
import { lockAllHosts } from "../../../providers/remote/lock/take-lock.ts";
import { ConnectionPool } from "../../../providers/remote/ssh/connections.ts";
import { printMarkerShell } from "../../../providers/remote/ssh/send-command.ts";
import { fc } from "../../support/fast-check.ts";
import { type Sshd, startMaster, startSshd } from "../sshd.ts";

let sshd: Sshd;
const others: Sshd[] = [];
const opened: ConnectionPool[] = [];
before(async () => {
  sshd = await startSshd();
});
afterEach(async () => {
  await Promise.all(opened.splice(0).map((connections) => connections.close()));
  await Promise.all(others.splice(0).map((sshd) => sshd.stop()));
});
after(() => sshd.stop());

const name = "master-6.example.com";
const quick = { what: "testing", deadline: 60 };
function openHost(at: Sshd): RemoteHost {
  const connections = new ConnectionPool(at.settings());
  opened.push(connections);
  return connections.host({ name, address: "127.0.0.1" });
}
async function startOther(options: readonly string[], master = false): Promise<Sshd> {
  const other = await (master ? startMaster(sshd, options) : startSshd(options, sshd));
  others.push(other);
  return other;
}
/** Starts an sshd that runs `script` instead of every command. The requested command is in $SSH_ORIGINAL_COMMAND. */
async function forced(script: string): Promise<Sshd> {
  const path = join(sshd.folder, `forced-${Math.random().toString(36).slice(2)}`);
  writeFileSync(path, `#!/bin/bash\n${script}\n`);
  chmodSync(path, 0o755);
  return startOther([`ForceCommand ${path}`]);
}

it("truncated probe output is not quoted in errors, because it contains whole files", async () => {
  const script = `${withFramedOutput("part secrets seq 1000")}; exit 3`;
  await assert.rejects(openHost(sshd).ask(script, quick), ({ message }: Error) => {
    assert.match(message, /exit code 3[^]*\(encoded\)/);
    return !/[A-Za-z\d+/]{60}/.test(message);
  });
});

describe("10,000 shell arguments", () => {
  const nasty = [
    "'",
    '"',
    "\\",
    "$(touch /tmp/owned)",
    "`id`",
    "\n",
    "\r",
    "\t",
    "-",
    "--",
    "-rf",
    "!",
    "*",
    "?",
    "~",
    "#",
    ";",
    "&",
    "|",
    "<",
    ">",
    "%s",
    "\\0",
    "\x1b[2J",
    "\x7f",
    "\u0085",
    "\u202e",
    "{a,b}",
    "=",
    " ",
  ];
  const word = fc.oneof(
    fc.array(fc.constantFrom(...nasty), { maxLength: 6 }).map((parts) => parts.join("")),
    fc.string({ unit: "binary", maxLength: 12 }).filter((word) => !/\0|\p{Surrogate}/u.test(word)),
    fc
      .integer({ min: 1, max: 0x10ffff })
      .filter((code) => code < 0xd800 || code > 0xdfff)
      .map((code) => `-${String.fromCodePoint(code)}`),
  );

  it("pass unchanged through sshd and sh, and cover every byte that UTF-8 uses", async () => {
    const host = openHost(sshd);
    const everyByte = Array.from({ length: 0x24f }, (_, code) => String.fromCodePoint(code + 1));
    const leads = [
      0x800, 0x1000, 0x2000, 0x3000, 0x4000, 0x5000, 0x6000, 0x7000, 0x8000, 0x9000, 0xa000, 0xb000, 0xc000, 0xd000,
      0xe000, 0xf000,
    ];
    const higher = [
      0x250, 0x3c0, 0x400, 0x440, 0x480, 0x4c0, 0x500, 0x540, 0x580, 0x5c0, 0x600, 0x640, 0x680, 0x6c0, 0x700, 0x740,
      0x780, 0x7c0,
    ];
    const planes = [0x10000, 0x40000, 0x80000, 0xc0000, 0x100000];
    const fixed = [
      ...everyByte,
      ...[0x280, 0x2c0, 0x300, 0x340, 0x380, ...higher, ...leads, ...planes].map((code) => String.fromCodePoint(code)),
    ];
    const words = [...fixed, ...fc.sample(word, 10_000 - fixed.length)];
    const bytes = new Set(Buffer.from(words.join("")));
    assert.deepEqual(
      Array.from({ length: 256 }, (_, byte) => byte).filter((byte) => !bytes.has(byte)),
      [0, 0xc0, 0xc1, 0xf5, 0xf6, 0xf7, 0xf8, 0xf9, 0xfa, 0xfb, 0xfc, 0xfd, 0xfe, 0xff],
    );
    for (let at = 0; at < words.length; at += 700) {
      const some = words.slice(at, at + 700);
      const { bytes } = await host.run(sh`printf '%s\\0' ${some}`, quick);
      assert.deepEqual(bytes.toString("utf8").split("\0").slice(0, -1), some);
    }
  });

  it("an argument that is too long for the kernel (128 KiB) is reported, and nothing is run", async () => {
    const failed = openHost(sshd).run(sh`printf '%s' ${"a b".repeat(350_000)}; echo ran`, quick);
    await assert.rejects(failed, (error: Error) => {
      assert.match(error.message, /^Testing on master-6\.example\.com failed( after [\d.]+ s)?: /);
      assert.ok(error.message.length < 4000, `${error.message.length}`);
      return !/ran$/.test(error.message);
    });
  });
});

describe("a host that returns arbitrary output", () => {
  // The host prints the marker, so it passes the login shell check.
  const wanted = printMarkerShell.replace(/; $/, "");
  const noResponse = /the host's response was empty or cut off/;
  const cases: [what: string, script: string, seen: RegExp][] = [
    ["garbage", `${wanted}; head -c 200000 /dev/urandom`, noResponse],
    ["one line of a megabyte", `${wanted}; head -c 1000000 /dev/zero | tr '\\0' x`, noResponse],
    [
      "invalid UTF-8 formatted like a part",
      `${wanted}; printf 'hostname 0 \\377\\376\\n\\300\\257 0 eA==\\n'`,
      noResponse,
    ],
    [
      "terminal escapes, inside and outside base64",
      `${wanted}; printf '\\033[2Jhostname 0 G1sySg==\\nhostname 0 G1sySg==\\n'`,
      noResponse,
    ],
    ["endless output", `${wanted}; exec yes garbage`, /printed more than \d+ bytes and was stopped/],
    [
      "terminal escapes on stderr",
      `${wanted}; printf '\\033]0;owned\\007' >&2; kill -9 $$`,
      /killed|no exit code|exit code 137/,
    ],
  ];
  for (const [what, script, seen] of cases)
    it(`${what}: gives a short error, no facts, and no terminal control characters`, async () => {
      const host = openHost(await forced(script));
      const asked = { what: "asking for the state of things", deadline: 60, limit: 8 * maxFileBytes };
      const probe = masterProbe({ address: "127.0.0.1", backupFolder: "/backup" });
      const facts = await queryHost(host, probe, asked, parseMasterFacts);
      assert.ok("unreachable" in facts);
      assert.match(facts.unreachable, seen);
      assert.doesNotMatch(facts.unreachable, /[\x00-\x09\x0b-\x1f\x7f-\x9f]/);
      assert.ok(facts.unreachable.length < 5000);
    });
});

describe("a shell rc file that prints text", () => {
  const expected =
    /the login shell prints text of its own, .* The command was not run\. Make the shell's startup files .* print nothing/;

  it("is reported with its output before anything is changed, and is not mistaken for a held lock", async () => {
    const home = join(sshd.folder, "home");
    mkdirSync(home);
    writeFileSync(join(home, ".bashrc"), "echo 'Welcome to \x1b[31mthe machine'\n");
    const loud = await startOther([`SetEnv HOME=${home}`], true);
    const failed = (error: Error) =>
      expected.test(error.message) && error.message.includes("Welcome to \\x1b[31mthe machine");
    await assert.rejects(openHost(loud).run("echo in", quick), failed);
    await assert.rejects(lockAllHosts([openHost(loud)], "a"), failed);
    const [host, trace] = [openHost(loud), join(home, "trace")];
    await assert.rejects(host.ask(":", quick), failed, "a query checks it on the way");
    await assert.rejects(host.run(sh`touch ${trace}`, quick), failed, "also on the same connection");
    assert.equal(existsSync(trace), false);
    writeFileSync(join(home, ".bashrc"), "echo quiet >&2\n");
    assert.equal((await openHost(loud).run("echo in", quick)).stdout, "in\n", "what goes to stderr is nobody's answer");
  });
  it("is detected by a query without an extra command, and without using up its output limit", async () => {
    const log = join(sshd.folder, "commands");
    const host = openHost(await forced(sh`echo >>${log}; exec sh -c "$SSH_ORIGINAL_COMMAND"`));
    assert.equal((await host.ask("printf abc", { ...quick, limit: 3 })).stdout, "abc");
    assert.equal((await host.run("printf abc", quick)).stdout, "abc");
    assert.equal(readFileSync(log, "utf8"), "\n\n");
  });
  it("is also reported for a forced command that prints forever", async () => {
    const host = openHost(await forced("exec yes"));
    await assert.rejects(host.run("echo in", quick), expected);
    await assert.rejects(host.ask("echo in", quick), expected);
  });
  it("is also reported for an account that may not log in", async () => {
    const script = "echo 'This account is currently not available.'; exit 1";
    await assert.rejects(
      openHost(await forced(script)).run("echo in", quick),
      /not available.*The command was not run/,
    );
  });
});

describe("an unusable backup folder", () => {
  const order = (directory: string) => {
    const more = { archive: join(sshd.folder, "archive"), run: "1", date: "20261130", log: () => undefined };
    return {
      directory,
      ...more,
      kind: "etcd-config" as const,
      content: { paths: ["/etc/passwd", "/nowhere"], notedIfMissing: [], packages: false },
    };
  };
  const cases: [what: string, mount: string, fill: string, seen: RegExp][] = [
    ["read-only", "-o ro,size=64k", "true", /could not create the backup folder/],
    [
      "full",
      "-o size=64k",
      'head -c 1m /dev/zero >"$1/filler" 2>/dev/null; true',
      /\d+ KiB is free, but the backup needs \d+ KiB \(twice its size\)|could not (create|write to)/,
    ],
  ];
  for (const [what, options, fill, seen] of cases)
    it(`${what}: is reported, and the only copy is the local one`, async () => {
      const at = join(sshd.folder, `disk-${what}`);
      mkdirSync(at);
      execFileSync("sh", ["-c", `mount -t tmpfs ${options} none "$1"; ${fill}`, "sh", at]);
      try {
        const before = readdirSync(at);
        const { noHostCopy = "", archive, bytes } = await takeArchive(openHost(sshd), { ...order(at), run: what });
        assert.match(noHostCopy, seen);
        assert.equal(statSync(archive).size, bytes);
        const left = readdirSync(at, { recursive: true }).filter((path) => !before.includes(String(path)));
        assert.deepEqual(
          left.filter((path) => /\.(tar|gz|part|work|json)/.test(String(path))),
          [],
        );
      } finally {
        execFileSync("umount", [at]);
      }
    });
});
