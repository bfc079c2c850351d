import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import * as etcdctl from "../../../providers/formats/etcd/etcdctl-output.ts";
import { fc } from "../../support/fast-check.ts";
import { samples } from "../../support/samples.ts";

const fixture = (name: string): string =>
  readFileSync(new URL(`../../fixtures/etcdctl/${name}`, import.meta.url), "utf8");
const refusal = (message: RegExp): { name: string; message: RegExp } => ({ name: "Refusal", message });

const MEMBERS = [
  {
    id: "2a529ba1840722c0",
    name: "master-0.example.com",
    peerURLs: ["https://192.168.55.8:2380"],
    clientURLs: ["https://192.168.55.8:2379"],
    started: true,
    learner: false,
  },
  {
    id: "5ee217d19001",
    name: "master-1.example.com",
    peerURLs: ["https://192.168.55.12:2380"],
    clientURLs: ["https://192.168.55.12:2379"],
    started: true,
    learner: false,
  },
  {
    id: "8372784203e11288",
    name: "",
    peerURLs: ["https://192.168.55.21:2380"],
    clientURLs: [],
    started: false,
    learner: false,
  },
  {
    id: "ed4f0efd277d7599",
    name: "master-2.example.com",
    peerURLs: ["https://192.168.55.13:2380"],
    clientURLs: ["https://192.168.55.13:2379", "https://10.1.0.13:2379"],
    started: true,
    learner: false,
  },
];

for (const form of ["v2-member-list.txt", "v3.2-member-list.txt", "v3.4-member-list.txt"]) {
  test(`parses the member list of ${form}`, () => {
    // Learners exist only in etcd 3.4 and later.
    const members = MEMBERS.map((member) => ({ ...member, learner: form.startsWith("v3.4") && !member.started }));
    assert.deepEqual(etcdctl.parseMembers(fixture(form)), members);
    assert.deepEqual(etcdctl.parseMembers(fixture(form).replaceAll("\n", "\r\n").trim()), members);
  });
}

/** Log lines as etcdctl 3.2 to 3.4 prints them, about its environment, a retry and a connection. */
const LOGGED = [
  "2024-01-01 00:00:00.000000 I | warning: anything that etcdctl logs",
  "2026-12-18 04:14:18.178659 W | pkg/flags: unrecognized environment variable ETCDCTL_FOO=1",
  '{"level":"warn","ts":"2026-12-18T04:14:23.179Z","caller":"clientv3/retry_interceptor.go:62","msg":"retrying of unary invoker failed","attempt":0}',
  "WARNING: 2026/12/18 04:14:23 [core]Adjusting keepalive ping interval to minimum period of 10s",
];
/** Fatal errors, after which etcdctl prints no result: the format of 3.4, the same as JSON, and the usual format. */
const FATAL = [
  '2026-12-18 04:14:23.333948 C | pkg/flags: conflicting environment variable "ETCDCTL_DIAL_TIMEOUT" is shadowed by corresponding command-line flag (either unset environment variable or disable flag)',
  '{"level":"fatal","ts":1797567183.3,"caller":"flags/flag.go:85","msg":"conflicting environment variable is shadowed"}',
  "Error: context deadline exceeded",
];

test("ignores log lines before, between and after members and alarms", () => {
  for (const [name, read] of [
    ["v3.2-member-list.txt", etcdctl.parseMembers],
    ["v3.4-member-list.txt", etcdctl.parseMembers],
    ["v3-alarm-list.txt", etcdctl.parseAlarms],
  ] as const)
    for (const line of LOGGED) {
      const answer = fixture(name);
      assert.deepEqual(read(`${line}\n${answer.replaceAll("\n", `\n${line}\n`)}`), read(answer), line);
    }
});
test("reads output with only log lines as no alarms, but refuses it as a member list", () => {
  assert.deepEqual(etcdctl.parseAlarms(LOGGED.join("\n")), []);
  assert.throws(() => etcdctl.parseMembers(LOGGED.join("\n")), refusal(/printed no members/));
});
test("refuses output with a fatal error, whatever was logged before it", () => {
  for (const line of FATAL)
    for (const read of [etcdctl.parseMembers, etcdctl.parseAlarms])
      assert.throws(() => read([...LOGGED, line].join("\n")), refusal(/Could not parse the output/), line);
});

test("parses an old v2 member list without isLeader and with upper-case ids", () => {
  const [member] = etcdctl.parseMembers("8E9E05C52164694D: name=m peerURLs=http://a:2380 clientURLs=http://a:2379\n");
  assert.equal(member?.id, "8e9e05c52164694d");
});

const WRONG_LISTS: [output: string, message: RegExp][] = [
  ["", /printed no members/],
  ["Component etcd is stopped or not running\n", /The unexpected output is "Component etcd is/],
  ["Error:  context deadline exceeded", /Could not parse the output/],
  ["10501334649042878790, started, m, http://a:1, http://a:2", /Could not parse the output/],
  ["1a, started, , http://a:1, http://a:2", /Could not parse the output/],
  ["1a, unstarted, m, http://a:1, ", /Could not parse the output/],
  ["1a, started, m, http://a:1", /Could not parse the output/],
  ["1a, started, m, http://a:1, http://a:2, maybe", /Could not parse the output/],
  ["1a, started, m, http://a:1, http://a:2, false, more", /Could not parse the output/],
  ["1a: name=m peerURLs=http://a:1", /Could not parse the output/],
  ["1a, started, m, http://a:1, http://a:2\n1A, started, n, http://b:1, http://b:2", /printed member 1a twice/],
];
for (const [output, message] of WRONG_LISTS) {
  test(`refuses the member list ${JSON.stringify(output)}`, () =>
    assert.throws(() => etcdctl.parseMembers(output), refusal(message)));
}

test("parses endpoint status of 3.2 without rounding, and reports a missing leader as 0", () => {
  const common = { version: "3.2.32", dbSize: 25165824 };
  assert.deepEqual(etcdctl.parseEndpointStatus(fixture("v3.2-endpoint-status.json")), [
    {
      endpoint: "https://192.168.55.8:2379",
      clusterId: "cdf818194e3a8c32",
      memberId: "91bc3c398fb3c146",
      leaderId: "ed4d2d8e7e88f599",
      revision: "9223372036854775807",
      ...common,
    },
    {
      endpoint: "https://192.168.55.12:2379",
      clusterId: "cdf818194e3a8c32",
      memberId: "5ee0b4528001",
      leaderId: "0",
      revision: "0",
      ...common,
    },
  ]);
});

test("parses endpoint status of 3.4", () => {
  const [status, ...more] = etcdctl.parseEndpointStatus(fixture("v3.4-endpoint-status.json"));
  assert.deepEqual(more, []);
  assert.equal(status?.memberId, "91bc3c398fb3c146");
  assert.equal(status.leaderId, status.memberId);
  assert.equal(status.revision, "18014398509481985");
});

test("accepts an empty endpoint status, and refuses an invalid one", () => {
  assert.deepEqual(etcdctl.parseEndpointStatus("null\n"), []);
  for (const wrong of ["", "{}", "[{}]", "[1", '[{"Endpoint":"x","Status":{"header":{}}}]', "Error: x"]) {
    assert.throws(() => etcdctl.parseEndpointStatus(wrong), refusal(/endpoint status|printed the id ""/), wrong);
  }
});

test("preserves every 64-bit id and revision in endpoint status, and the digits inside strings", () => {
  const u64 = fc.bigInt({ min: 0n, max: (1n << 64n) - 1n });
  fc.assert(
    fc.property(u64, u64, u64, fc.string(), (id, leader, revision, version) => {
      const json = `[{"Endpoint":"h:1","Status":{"header":{"member_id":${id},"revision": ${revision}},"leader":${leader},"version":${JSON.stringify(version)}}}]`;
      const [status] = etcdctl.parseEndpointStatus(json);
      assert.deepEqual(
        [status?.memberId, status?.leaderId, status?.revision, status?.version],
        [id.toString(16), leader.toString(16), String(revision), version],
      );
      assert.equal(etcdctl.formatMemberId(String(id)), id.toString(16));
    }),
    { numRuns: samples(2000) },
  );
});

test("formats member ids as hex", () => {
  assert.equal(etcdctl.formatMemberId("18446744073709551615"), "ffffffffffffffff");
  for (const wrong of ["", "-1", "1.5", "18446744073709551616", "0x1f", "ab"]) {
    assert.throws(
      () => etcdctl.formatMemberId(wrong),
      refusal(/printed the id ".*", but a decimal number of at most 64 bits/),
      wrong,
    );
  }
});

test("parses endpoint health of 3.2 and 3.4, ignoring log lines", () => {
  const healthy = (name: string): unknown[] =>
    etcdctl.parseHealth(fixture(name)).map((each) => [each.endpoint, each.healthy]);
  const [a, b, c] = ["https://192.168.55.8:2379", "https://192.168.55.12:2379", "https://192.168.55.21:2379"];
  assert.deepEqual(healthy("v3.2-endpoint-health.txt"), [
    [a, true],
    [b, true],
    [c, false],
  ]);
  assert.deepEqual(healthy("v3.4-endpoint-health.txt"), [
    [a, true],
    [b, false],
    [c, false],
  ]);
  assert.match(etcdctl.parseHealth(fixture("v3.4-endpoint-health.txt"))[1]?.detail ?? "", /NOSPACE$/);
});

test("parses the alarm list", () => {
  assert.deepEqual(etcdctl.parseAlarms(fixture("v3-alarm-list.txt")), [
    { memberId: "91bc3c398fb3c146", alarm: "NOSPACE" },
    { memberId: "5ee0b4528001", alarm: "CORRUPT" },
  ]);
  assert.deepEqual(etcdctl.parseAlarms("\n"), []);
  assert.throws(() => etcdctl.parseAlarms("alarm:NOSPACE \n"), refusal(/The unexpected output is "alarm:NOSPACE"/));
});

test("parses snapshot status", () => {
  assert.deepEqual(etcdctl.parseSnapshotStatus(fixture("v3-snapshot-status.json")), {
    revision: "9007199254740993",
    keys: 7,
  });
  for (const wrong of ["", "{}", fixture("v3-snapshot-status.txt"), "Error: x"])
    assert.throws(() => etcdctl.parseSnapshotStatus(wrong), refusal(/snapshot status/), wrong);
});

test("parses the key count and exact revision of a range, reads a missing count as 0, and ignores other lines", () => {
  const json = `{"header":{"cluster_id":1,"member_id":2,"revision":9223372036854775807,"raft_term":2},"kvs":[{"key":"ImNvdW50Ijo5","create_revision":2,"mod_revision":7,"version":2}],"more":true,"count":41}`;
  assert.deepEqual(etcdctl.parseKeyCount(`${json}\n`), { revision: "9223372036854775807", count: 41 });
  assert.deepEqual(etcdctl.parseKeyCount(`a warning\n{"header":{"revision":3}}`), { revision: "3", count: 0 });
  for (const text of ["", "no pod", "{}", `{"header":{"revision":3},"count":"x"}`, `{"header":`])
    assert.throws(() => etcdctl.parseKeyCount(text), refusal(/^Could not parse the output of `etcdctl get`/), text);
});
