/** Tests the reasons not to add a master to etcd. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { hostJoinRefusals, memberJoinRefusals } from "../../../providers/actions/etcd/join-refusals.ts";
import { withRejoining } from "../../../providers/engine/model/change-edits.ts";
import type { World } from "../../../providers/engine/model/world.ts";
import type { ListedMember } from "../../../providers/formats/etcd/etcdctl-output.ts";
import { checkedRefusals } from "../../support/preflight.ts";
import {
  ca,
  changeWithout,
  healthyWorld,
  master,
  masterAddress,
  memberIdOf,
  probedAt,
  unreachable,
  withEtcd,
  withFile,
  withMaster,
} from "../../support/world.ts";

const host = master(3);
const joining = (...risks: string[]) => withRejoining(changeWithout(4, [], risks), [host]);
const withFirstMembers = (count: number, state: World): World =>
  withEtcd(state, ({ members }) => ({ members: members.slice(0, count) }));
const world = withFirstMembers(3, withMaster(healthyWorld(4), host, { etcd: undefined }));

describe("the current members", () => {
  const withSecondMember = (patch: Partial<ListedMember>): World =>
    withEtcd(world, ({ members }) => ({ members: members.map((each, n) => (n === 1 ? { ...each, ...patch } : each)) }));
  const withAlarm = (n: number, state: World): World =>
    withEtcd(state, { alarms: [{ memberId: memberIdOf(n), alarm: "NOSPACE" }] });
  const advertisingElsewhere = withFile(world, host, "etcdConf", (text) =>
    text.replace(`PEER_URLS=https://${masterAddress(3)}:2380\nETCD_INITIAL`, "PEER_URLS=https://x:1\nETCD_INITIAL"),
  );
  const cases: Record<string, [World, refusals: RegExp[], risks?: string[]]> = {
    "three are healthy": [world, []],
    "two are healthy": [withFirstMembers(2, world), []],
    "one is unhealthy": [withEtcd(world, { healthy: false }, master(1)), [/^join-unsafe .*master-1\S+ is unhealthy/]],
    "one has not started": [withSecondMember({ started: false }), [/^join-unsafe .*master-1\S+ has not started/]],
    "one has an alarm": [withAlarm(1, world), [/^join-unsafe .*master-1\S+ has an active alarm/]],
    "one has a wrong peer URL": [
      withSecondMember({ peerURLs: ["https://localhost:2380"] }),
      [/^peer-url-wrong .* on master-1/],
    ],
    "the new member would have a wrong peer URL": [advertisingElsewhere, [/^peer-url-wrong master-3/]],
    "none answers": [withEtcd(world, { healthy: false }), [/^etcd-down/]],
    "there is only one": [withFirstMembers(1, world), [/^second-member/]],
    "there is only one, which is acknowledged": [withFirstMembers(1, world), [], ["second-member"]],
    "the only one has an alarm": [withAlarm(0, withFirstMembers(1, world)), [/^join-unsafe/, /^second-member/]],
  };
  for (const [when, [state, expected, risks = []]] of Object.entries(cases))
    it(`${expected.length === 0 ? "allow" : "prevent"} a join if ${when}`, () => {
      const refusals = checkedRefusals(memberJoinRefusals(host, state, joining(...risks)));
      const texts = refusals.map(({ code, message }) => `${code} ${message}`);
      assert.equal(texts.length, expected.length, texts.join("\n"));
      for (const [n, pattern] of expected.entries()) assert.match(texts[n] ?? "", pattern);
    });
});

describe("the joining host", () => {
  const trusting = (name: string, ...etcd: string[]): World =>
    withMaster(world, name, ({ trust }) => ({ trust: { ...trust, etcd } }));
  const withExpired = (path: string): World =>
    withMaster(world, host, ({ certificates }) => ({
      certificates: certificates.map((each) => (each.path === path ? { ...each, ends: probedAt } : each)),
    }));
  const cases: Record<string, [World, ...codes: string[]]> = {
    "it is unreachable, which another check refuses": [unreachable(world, host)],
    "its manifest is disabled": [withMaster(world, host, { pods: [], disabledPods: ["etcd.yaml"] })],
    "it has no manifest": [withMaster(world, host, { pods: [] }), "join-no-manifest"],
    "it trusts the members' CA, among others": [trusting(host, "other", ca.etcd)],
    "it trusts only another CA": [trusting(host, "other"), "join-wrong-ca"],
    "it trusts no CA": [trusting(host), "join-wrong-ca"],
    "the members' CA is unknown": [trusting(master(0))],
    "its peer certificate has expired": [withExpired("/etc/etcd/peer.crt"), "etcd-certificate-expiry"],
    "only its API's certificate has expired": [withExpired("/etc/origin/master/master.server.crt")],
  };
  for (const [when, [state, ...codes]] of Object.entries(cases))
    it(`is ${codes.length === 0 ? "not refused" : "refused"} if ${when}`, () =>
      assert.deepEqual(
        [...hostJoinRefusals(host, state, joining())].map((refusal) => [refusal.code, refusal.host]),
        codes.map((code) => [code, host]),
      ));
});
