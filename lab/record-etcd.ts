/**
 * `node lab/record-etcd.ts VERSION [FOLDER]` records the output of that version's etcdctl in
 * tests/fixtures/etcdctl/recorded/VERSION.json. Without a FOLDER that has `etcd` and `etcdctl`, it builds them. It
 * takes a few minutes.
 */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { formatMemberId, parseMembers } from "../providers/formats/etcd/etcdctl-output.ts";
import { Failed } from "../tools/command.ts";
import { main, showProgress } from "../tools/progress.ts";
import { isOldEtcd, oldEtcd } from "./etcd32.ts";
import { type EtcdctlRecording, LoopbackEtcd, type MemberName } from "./loopback-etcd.ts";

const allMembers: MemberName[] = ["m1", "m2", "m3"];
/** Each version has its own range of ports, so that several versions can be recorded concurrently. */
const firstPort = (minor: number): number => 23_000 + 100 * minor;
/** etcd counts a member as connected only after 5 s. */
const connectDelayMs = 6000;

type Recordings = Record<string, EtcdctlRecording>;
interface Leadership {
  readonly leader: MemberName;
  readonly followers: readonly [MemberName, MemberName];
  readonly ids: Readonly<Record<string, string>>;
}

/** Records one command. `again` has the arguments of the second run, or is `noSecondRun` if it must not be repeated. */
type RecordCommand = (name: string, api: 2 | 3, args: string, at?: readonly MemberName[], again?: string) => void;
const noSecondRun = "";
const oneMember: readonly MemberName[] = ["m1"];

async function recordScenarios(
  etcd: LoopbackEtcd,
  into: Recordings,
  scenes: (etcd: LoopbackEtcd, record: RecordCommand) => Promise<void>,
): Promise<void> {
  const split = (args: string): string[] => args.split(" ").map((word) => (word === "''" ? "" : word));
  try {
    await etcd.begin();
    await scenes(etcd, (name, api, args, at = oneMember, again = args) => {
      showProgress(name);
      into[name] = etcd.record(api, split(args), at, again === noSecondRun ? undefined : split(again));
    });
  } finally {
    await etcd.end();
  }
}

async function recordMembership(etcd: LoopbackEtcd, record: RecordCommand, minor: number): Promise<void> {
  record("version", 3, "version");
  record("v2 version", 2, "--version");
  record("v2 ls, nothing", 2, "ls /");
  for (const key of ["a", "b", "c"]) etcd.record(3, ["put", key, key], oneMember);
  etcd.record(2, ["set", "/coreos.com/network/config", "{}"], oneMember);
  await sleep(connectDelayMs);

  record("member list", 3, "member list");
  record("member list, json", 3, "member list -w json");
  record("v2 member list", 2, "member list");
  record("v2 cluster-health", 2, "cluster-health", allMembers);
  record("v2 ls", 2, "ls /");
  record("endpoint status", 3, "endpoint status", allMembers);
  record("endpoint status, json", 3, "endpoint status -w json", allMembers);
  record("endpoint health", 3, "endpoint health", allMembers);
  record("endpoint health of one", 3, "endpoint health");
  record("alarm list, none", 3, "alarm list");
  record("endpoint hashkv", 3, "endpoint hashkv", allMembers);
  record("endpoint hashkv, json", 3, "endpoint hashkv -w json", allMembers);
  record("endpoint hashkv at a revision, json", 3, "endpoint hashkv --rev 3 -w json", allMembers);
  record("endpoint hashkv at a future revision, json", 3, "endpoint hashkv --rev 3000 -w json", allMembers);
  record("get, count", 3, "get '' --prefix --keys-only --limit=1 -w json");
  record("get, count of none", 3, "get nothing --prefix --keys-only --limit=1 -w json");
  record("snapshot save", 3, "snapshot save one.db", oneMember, "snapshot save two.db");
  record("snapshot status", 3, "snapshot status one.db");
  record("snapshot status, json", 3, "snapshot status -w json one.db");
  record("snapshot status of no snapshot", 3, "snapshot status peer.crt");

  recordLeaderMoves(etcd, record);
  await recordUnstartedMember(etcd, record, minor);
  await recordMemberDown(etcd, record);

  const { ids } = leaderAndFollowers(etcd);
  record("member remove", 3, `member remove ${ids["m3"] ?? ""}`, oneMember, noSecondRun);
  await sleep(2000);
  record("member list, one removed", 3, "member list");
  record("member list of the removed", 3, "member list", ["m3"]);
  record("member remove of the removed", 3, `member remove ${ids["m3"] ?? ""}`);
  etcd.record(3, ["compact", "4"], oneMember);
  record("get, compacted", 3, "get '' --prefix --rev=2 --keys-only --limit=1 -w json");
  record("endpoint hashkv, compacted, json", 3, "endpoint hashkv --rev 2 -w json");
}

function recordLeaderMoves(etcd: LoopbackEtcd, record: RecordCommand): void {
  const { leader, followers, ids } = leaderAndFollowers(etcd);
  const [to, other] = followers.map((name) => ids[name] ?? "");
  record("move-leader to no member", 3, "move-leader 1234abcd", [leader]);
  record("move-leader to no id", 3, "move-leader m1", [leader]);
  record("move-leader asked of a follower", 3, `move-leader ${to ?? ""}`, [followers[1]]);
  record("move-leader to itself", 3, `move-leader ${ids[leader] ?? ""}`, [leader]);
  record("move-leader", 3, `move-leader ${to ?? ""}`, allMembers, `move-leader ${other ?? ""}`);
}

async function recordUnstartedMember(etcd: LoopbackEtcd, record: RecordCommand, minor: number): Promise<void> {
  const add = `member add m4 --peer-urls=${etcd.peer("m4")}`;
  record("member add", 3, add, oneMember, noSecondRun);
  record("member list, one unstarted", 3, "member list");
  record("member list, one unstarted, json", 3, "member list -w json");
  record("v2 member list, one unstarted", 2, "member list");
  record("v2 cluster-health, one unstarted", 2, "cluster-health");
  record("member remove of the unstarted", 3, `member remove ${idsOf(etcd)["m4"] ?? ""}`, oneMember, noSecondRun);
  record("member remove of no member", 3, "member remove 1234abcd");
  record("member remove of no id", 3, "member remove m1");
  record("member add of a learner", 3, `${add} --learner`, oneMember, noSecondRun);
  if (minor < 4) return;
  record("member list, a learner unstarted", 3, "member list");
  etcd.start("m4", "existing");
  await sleep(connectDelayMs);
  record("member list, a learner", 3, "member list");
  record("member list, a learner, json", 3, "member list -w json");
  record("endpoint status, a learner, json", 3, "endpoint status -w json", [...allMembers, "m4"]);
  record("endpoint health, a learner", 3, "endpoint health", [...allMembers, "m4"]);
  record("v2 member list, a learner", 2, "member list");
  record("member remove of a learner", 3, `member remove ${idsOf(etcd)["m4"] ?? ""}`, oneMember, noSecondRun);
  await etcd.stop("m4");
}

async function recordMemberDown(etcd: LoopbackEtcd, record: RecordCommand): Promise<void> {
  const { ids } = leaderAndFollowers(etcd);
  etcd.signal("m3", "SIGSTOP");
  await sleep(connectDelayMs);
  recordState(record, "one stalled");
  etcd.signal("m3", "SIGCONT");
  await etcd.stop("m3");
  await sleep(connectDelayMs);
  recordState(record, "one down");
  record("endpoint status of the one down, json", 3, "endpoint status -w json", ["m3"]);
  record("endpoint health of the one down", 3, "endpoint health", ["m3"]);
  record("member list of the one down", 3, "member list", ["m3"]);
  record("member remove of a healthy one, one down", 3, `member remove ${ids["m2"] ?? ""}`, oneMember, noSecondRun);
  etcd.start("m3", "new");
  await etcd.healthy(...allMembers);
  record("member remove just after a restart", 3, `member remove ${ids["m2"] ?? ""}`, oneMember, noSecondRun);
  await sleep(connectDelayMs);
}

/** Many of these commands wait for a timeout, so they run only once. */
function recordState(record: RecordCommand, what: string): void {
  record(`endpoint status, ${what}, json`, 3, "endpoint status -w json", allMembers, noSecondRun);
  record(`endpoint health, ${what}`, 3, "endpoint health", allMembers, noSecondRun);
  record(`endpoint hashkv, ${what}, json`, 3, "endpoint hashkv -w json", allMembers, noSecondRun);
  record(`alarm list, ${what}`, 3, "alarm list", oneMember, noSecondRun);
  record(`v2 cluster-health, ${what}`, 2, "cluster-health", oneMember, noSecondRun);
}

async function recordNoQuorum(etcd: LoopbackEtcd, record: RecordCommand): Promise<void> {
  const { ids } = leaderAndFollowers(etcd);
  for (const name of ["m2", "m3"] as const) await etcd.stop(name);
  await sleep(connectDelayMs);
  recordState(record, "no quorum");
  record("member list, no quorum", 3, "member list");
  record("v2 member list, no quorum", 2, "member list");
  record("v2 ls, no quorum", 2, "ls /");
  record("member remove, no quorum", 3, `member remove ${ids["m3"] ?? ""}`, oneMember, noSecondRun);
  etcd.start("m2", "new");
  await etcd.healthy("m1", "m2");
  await sleep(connectDelayMs);
  record("member list, quorum again", 3, "member list");
}

async function recordNoSpace(etcd: LoopbackEtcd, record: RecordCommand): Promise<void> {
  const value = "x".repeat(100_000);
  for (let i = 0; i < 40; i += 1) if (etcd.record(3, ["put", `k${i}`, value], oneMember).code !== 0) break;
  await sleep(1000);
  record("put, NOSPACE", 3, "put k v");
  record("alarm list, NOSPACE", 3, "alarm list");
  record("endpoint status, NOSPACE, json", 3, "endpoint status -w json", allMembers);
  record("endpoint health, NOSPACE", 3, "endpoint health", allMembers);
  record("v2 cluster-health, NOSPACE", 2, "cluster-health");
  record("member list, NOSPACE", 3, "member list");
}

/** Returns the hexadecimal member ids by name, as the plain `member list` shows them. */
function idsOf(etcd: LoopbackEtcd): Record<string, string> {
  const members = parseMembers(etcd.record(3, ["member", "list"], oneMember).stdout);
  return Object.fromEntries(members.map(({ id, peerURLs: [peer = ""] }) => [nameAt(etcd, peer), id]));
}
const nameAt = (etcd: LoopbackEtcd, peer: string): string =>
  ([...allMembers, "m4"] as const).find((name) => etcd.peer(name) === peer) ?? peer;

/** @throws Failed if no leader is known */
function leaderAndFollowers(etcd: LoopbackEtcd): Leadership {
  const ids = idsOf(etcd);
  const status = etcd.record(3, ["endpoint", "status", "-w", "json"], oneMember).stdout;
  const leaderId = formatMemberId(/"leader":(\d+)/.exec(status)?.[1] ?? "0");
  const leader = allMembers.find((name) => ids[name] === leaderId);
  const [follower, other] = allMembers.filter((name) => name !== leader);
  if (leader === undefined || follower === undefined || other === undefined) throw new Failed(`no leader: ${status}`);
  return { leader, followers: [follower, other], ids };
}

await main(async () => {
  const [version = "", given] = process.argv.slice(2);
  if (!/^3\.\d+\.\d+$/.test(version) || (given === undefined && !isOldEtcd(version)))
    throw new Failed("usage: record-etcd.ts VERSION [FOLDER of its etcd and etcdctl; built for 3.2.32 and 3.3.25]");
  const programs = given ?? (isOldEtcd(version) ? await oldEtcd(version) : "");
  const minor = Number(version.split(".")[1]);
  const options = minor >= 4 ? ["--enable-v2"] : [];
  const recordings: Recordings = {};
  const small = [...options, "--quota-backend-bytes=1048576"];
  try {
    await recordScenarios(new LoopbackEtcd(programs, firstPort(minor), options), recordings, (etcd, record) =>
      recordMembership(etcd, record, minor),
    );
    await recordScenarios(new LoopbackEtcd(programs, firstPort(minor) + 10, options), recordings, recordNoQuorum);
    await recordScenarios(new LoopbackEtcd(programs, firstPort(minor) + 20, small), recordings, recordNoSpace);
  } finally {
    const folder = join(import.meta.dirname, "../tests/fixtures/etcdctl/recorded");
    mkdirSync(folder, { recursive: true });
    writeFileSync(join(folder, `${version}.json`), `${JSON.stringify(recordings, undefined, 1)}\n`);
  }
  return 0;
});
