import assert from "node:assert/strict";
import { describe, it } from "node:test";
import {
  type HolderConnection,
  type LocalMachine,
  type LockOwner,
  checkOwnerGone,
  describeOwner,
  formatOwnerLine,
  peerAddress,
  parseLockLine,
} from "../../../providers/remote/lock/owner.ts";
import { checkLockClearable, parseLockFacts, formatLock } from "../../../providers/remote/lock/status.ts";
import { fc } from "../../support/fast-check.ts";

const origin = { machine: "aa11", boot: "bb22", pidns: "4026531836", start: "700", engine: "127.0.0.1:4711" };
const owner: LockOwner = {
  run: "101500-ab12cd",
  user: "ops",
  host: "desk",
  pid: 42,
  since: "2026-11-30T10:15:00.000Z",
  origin,
};
const link: HolderConnection = { peer: "10.0.0.9:50000", state: "ESTAB", timer: "keepalive,118min,0" };
const hereIs = (over: Partial<LocalMachine> = {}): LocalMachine => ({
  ...{ machine: "aa11", boot: "bb22", pidns: "4026531836", host: "desk", bootedAt: Date.parse("2026-11-29T00:00:00Z") },
  ...{ addresses: ["127.0.0.1", "10.0.0.9"], startTimeOf: (pid: number) => (pid === 42 ? "700" : undefined) },
  ...over,
});
const rebooted = hereIs({ boot: "cc33", bootedAt: Date.parse("2026-11-30T10:16:00Z"), startTimeOf: () => undefined });

describe("the line in the lock file", () => {
  it("is parsed as it was written, with the holder that the host appends", () => {
    const word = fc.stringMatching(/^[\w.@+-]{1,20}$/);
    const hex = fc.stringMatching(/^[0-9a-f]{16}$/);
    const number = fc.nat().map(String);
    const origins = fc.record(
      {
        machine: hex,
        boot: hex,
        pidns: number,
        start: number,
        engine: fc.option(fc.constant("127.0.0.1:4711"), { nil: undefined }),
      },
      { noNullPrototype: true },
    );
    const noNullPrototype = { noNullPrototype: true };
    const owners = fc.record(
      {
        run: word,
        user: word,
        host: word.filter((word) => !word.includes("@")),
        pid: fc.nat(),
        since: fc.constant(owner.since),
        origin: fc.option(origins, { nil: undefined }),
      },
      noNullPrototype,
    );
    fc.assert(
      fc.property(owners, fc.record({ pid: fc.nat(), start: number }, noNullPrototype), (first, holder) => {
        const line = `${formatOwnerLine(first)}; holder ${holder.pid} start ${holder.start} `;
        const read = parseLockLine(line);
        // The last @ separates the user from the host.
        assert.ok(read !== undefined);
        assert.equal(describeOwner(read.owner), describeOwner(first));
        assert.deepEqual([read.owner.origin, read.holder], [first.origin, holder]);
      }),
    );
  });
  it("has no owner if it lacks the holder", () => {
    assert.equal(parseLockLine(formatOwnerLine(owner)), undefined);
  });
  it("from another program has no owner", () => {
    for (const line of [
      "",
      " ",
      "hello",
      `${formatOwnerLine(owner)}; and more`,
      `x ${formatOwnerLine(owner)}`,
      "run a of b",
    ])
      assert.equal(parseLockLine(line), undefined, line);
  });
});

describe("deciding whether the owner is gone", () => {
  const table: [
    what: string,
    owner: LockOwner | undefined,
    here: LocalMachine,
    link: HolderConnection | undefined,
    gone: boolean,
    says: RegExp,
  ][] = [
    ["its process is running", owner, hereIs(), link, false, /process 42 is still running on this machine/],
    [
      "its process no longer exists",
      owner,
      hereIs({ startTimeOf: () => undefined }),
      link,
      true,
      /process 42 no longer exists on this machine/,
    ],
    [
      "its process id was reused",
      owner,
      hereIs({ startTimeOf: () => "701" }),
      link,
      true,
      /42 now belongs to a different process/,
    ],
    ["/proc hides it", owner, hereIs({ startTimeOf: () => "" }), link, false, /may not inspect it/],
    [
      "in a container on this machine",
      owner,
      hereIs({ pidns: "9", startTimeOf: () => undefined }),
      link,
      false,
      /another PID namespace/,
    ],
    [
      "a clone of this machine, made while it was running",
      owner,
      hereIs({ addresses: ["10.0.0.8"], startTimeOf: () => undefined }),
      link,
      false,
      /connected from \S+, which is not this machine/,
    ],
    [
      "through a bastion",
      owner,
      hereIs({ startTimeOf: () => undefined }),
      { ...link, peer: "10.0.0.1:22" },
      false,
      /bastion or NAT/,
    ],
    ["no connection is found", owner, hereIs({ startTimeOf: () => undefined }), undefined, false, /not found/],
    [
      "on another machine",
      owner,
      hereIs({ machine: "dd", boot: "ee", startTimeOf: () => undefined }),
      link,
      false,
      /Run this command on desk/,
    ],
    [
      "on a machine with the same id and another name",
      owner,
      { ...rebooted, host: "lap" },
      link,
      false,
      /Run this command on desk/,
    ],
    ["this machine has rebooted since", owner, rebooted, link, true, /rebooted since then, at 2026-11-30T10:16/],
    [
      "a clone that has booted since",
      owner,
      { ...rebooted, addresses: ["10.0.0.8"] },
      link,
      false,
      /connected from \S+, which is not this machine/,
    ],
    [
      "another machine with the same ids",
      owner,
      { ...rebooted, bootedAt: 0 },
      link,
      false,
      /a clone of this machine, with the same host name and machine id/,
    ],
    [
      "a machine without /proc",
      { ...owner, origin: undefined },
      hereIs({ startTimeOf: () => undefined }),
      link,
      false,
      /without \/proc/,
    ],
    [
      "a machine without /proc that closed its connection",
      { ...owner, origin: undefined },
      rebooted,
      { ...link, state: "CLOSE-WAIT" },
      true,
      /has closed/,
    ],
    [
      "an owner on any machine that closed its connection",
      owner,
      hereIs({ machine: "d", boot: "e" }),
      { ...link, state: "CLOSE-WAIT" },
      true,
      /has closed/,
    ],
    [
      "an owner that does not answer and may come back",
      owner,
      hereIs({ machine: "d", boot: "e" }),
      { ...link, timer: "on,1min,9" },
      false,
      /Run this command on desk/,
    ],
    [
      "an unknown owner that closed its connection",
      undefined,
      hereIs(),
      { ...link, state: "CLOSE-WAIT" },
      false,
      /not written by openshift-masters/,
    ],
  ];
  for (const [what, who, here, by, gone, message] of table)
    it(`${what}: ${gone ? "yes" : "not proved"}`, () => {
      const verdict = checkOwnerGone(who, here, by);
      assert.equal(verdict.gone, gone, JSON.stringify(verdict));
      assert.match(verdict.gone ? verdict.proof : verdict.why, message);
    });
  it("parses addresses in the formats that ss prints", () => {
    const forms = ["10.0.0.9:5", "[::ffff:10.0.0.9]:5", "[fe80::1]%eth0:5", "[2001:db8::1]:5", "::ffff:10.0.0.9:5"];
    assert.deepEqual(forms.map(peerAddress), ["10.0.0.9", "10.0.0.9", "fe80::1", "2001:db8::1", "10.0.0.9"]);
  });
});

describe("inspecting the lock", () => {
  const line = `${formatOwnerLine(owner)}; holder 900 start 55 `;
  const held = (...more: string[]) => parseLockFacts(["state held", `line ${line}`, ...more, ""].join("\n"));
  const holdersOf = (collectFacts: ReturnType<typeof parseLockFacts>) =>
    collectFacts.state === "held" ? collectFacts.holders.map(({ pid }) => pid) : "free";

  it("takes the holder from the kernel, or else from the lock file, and ignores processes that only try to lock", () => {
    assert.deepEqual(holdersOf(held("open 900 55 yes sh", "open 901 60 no sh")), [900]);
    assert.deepEqual(holdersOf(held("open 900 55 no sh", "open 901 60 no sh")), [900]);
    assert.deepEqual(holdersOf(held("open 900 56 yes sh")), []);
    const old = parseLockFacts(`state held\nline ${describeOwner(owner)} \nopen 900 55 no sh\nopen 901 60 no cat\n`);
    assert.deepEqual(holdersOf(old), [900, 901]);
  });
  it("does not clear the lock if no holder can be identified, even if the owner is gone", () => {
    const collectFacts = held(
      "open 901 60 no sh",
      'sock CLOSE-WAIT 0 0 10.0.0.1:22 10.0.0.9:50000 users:(("sshd",pid=800,fd=4))',
      "kin 901 800",
    );
    assert.equal(collectFacts.state === "held" && checkLockClearable(collectFacts, hereIs()).gone, false);
  });
  for (const users of [
    '(("sshd",pid=800,fd=4))',
    '(("sshd",800,4))',
    '(("sshd-session",pid=801,fd=7),("sshd-session",pid=800,fd=7))',
  ])
    it(`finds the holder's connection through an sshd among its ancestors: ${users}`, () => {
      const sockets = [
        'sock LISTEN 0 128 *:22 *:* users:(("sshd",pid=800,fd=3))',
        'sock ESTAB 0 0 10.0.0.1:22 10.0.0.7:1 users:(("sshd",pid=80,fd=4)) timer:(keepalive,9min,0)',
        `sock ESTAB 0 36 10.0.0.1:22 10.0.0.9:50000 users:${users} timer:(on,1.2sec,4)`,
      ];
      const collectFacts = held(
        "open 900 55 yes sh",
        "kin 900 850",
        "kin 900 800",
        "kin 900 1",
        "kin 7 80",
        ...sockets,
      );
      assert.deepEqual(collectFacts.state === "held" && collectFacts.connection, {
        peer: "10.0.0.9:50000",
        state: "ESTAB",
        timer: "on,1.2sec,4",
      });
      assert.deepEqual(formatLock(collectFacts, hereIs()).slice(0, 2), [
        `held by ${describeOwner(owner)}`,
        "  process on the master: 900 (sh), SSH connection from 10.0.0.9:50000 (client not responding: 4 retransmissions so far, next in 1.2sec)",
      ]);
    });
  it("escapes text from the host, and reports output that cannot be parsed", () => {
    const evil = parseLockFacts("state held\nline \x1b[2J\x1b]0;gotcha\x07\u202e\nopen 900 55 yes \x1b[31msh\n");
    const shown = formatLock(evil, hereIs()).join("\n");
    assert.doesNotMatch(shown, /[\x00-\x09\x0b-\x1f\u202e]/);
    assert.match(shown, /an unknown owner \(lock file: \\x1b\[2J/);
    for (const answer of ["", "hello\x1b[2J", "state held\n", "state\n"])
      assert.throws(
        () => parseLockFacts(answer),
        (error: Error) =>
          /^The host's reply is incomplete or invalid\. The lock may be held or free\. .* The reply was: [^\x00-\x1f]*$/.test(
            error.message,
          ),
      );
  });
});
