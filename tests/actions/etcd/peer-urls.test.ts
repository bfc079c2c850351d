/** Which peer URLs lead to their member, and which members are in one cluster. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { refuseOwnPeerUrl, refuseWrongPeerUrls } from "../../../providers/actions/etcd/peer-urls.ts";
import type { EtcdFacts } from "../../../providers/cluster/master/facts.ts";
import { withHostNames } from "../../../providers/engine/model/change-edits.ts";
import { currentEtcdMembers, separateClusters } from "../../../providers/engine/model/members.ts";
import type { World } from "../../../providers/engine/model/world.ts";
import type { EndpointStatus } from "../../../providers/formats/etcd/etcdctl-output.ts";
import {
  master,
  masterAddress,
  memberIdOf,
  removalPlanOf,
  withEtcd,
  withFile,
  withMaster,
} from "../../support/world.ts";

const { world, change } = removalPlanOf(3, []);
const [host, own] = [master(1), `https://${masterAddress(1)}:2380`];

const listing = (state: World, ...peerURLs: string[]): World =>
  withEtcd(state, ({ members }) => ({
    members: members.map((member) => (member.id === memberIdOf(1) ? { ...member, peerURLs } : member)),
  }));
const advertising = (url: string): World =>
  withFile(world, host, "etcdConf", (text) => `${text}ETCD_INITIAL_ADVERTISE_PEER_URLS=${url}\n`);

describe("a member's peer URL", () => {
  const withAlias = withHostNames(change, { [host]: { others: ["10.9.9.9"] } });
  const twoAddresses = withMaster(world, host, ({ identity }) => ({
    identity: { ...identity, addresses: ["10.1.1.1"] },
  }));
  const cases: readonly (readonly [boolean, string, World])[] = [
    [true, "its address", world],
    [true, "its name", listing(world, `https://${host}:2380`)],
    [true, "its second address", listing(twoAddresses, "https://10.1.1.1:2380")],
    [true, "an alias in its etcd.conf", listing(advertising("https://e1.corp:2380"), "https://e1.corp:2380")],
    [false, "localhost", listing(world, "http://localhost:2380")],
    [false, "localhost in etcd.conf too", listing(advertising("https://localhost:2380"), "https://localhost:2380")],
    [false, "127.0.0.1", listing(world, "https://127.0.0.1:2380")],
    [false, "::1", listing(world, "https://[::1]:2380")],
    [false, "0.0.0.0", listing(world, "https://0.0.0.0:2380")],
    [false, "a former address that the state knows", listing(world, "https://10.9.9.9:2380")],
    [false, "another master's address", listing(world, `https://${masterAddress(2)}:2380`)],
    [false, "http", listing(world, own.replace("https", "http"))],
    [false, "another port", listing(world, own.replace("2380", "7001"))],
    [false, "a wrong one beside the right one", listing(world, own, "http://localhost:2380")],
  ];
  for (const [isUsable, what, state] of cases)
    it(`is ${isUsable ? "usable" : "corrected"} with ${what}`, () =>
      assert.deepEqual(
        refuseWrongPeerUrls(state, withAlias).map(({ message }) =>
          /member update [^`]*/.exec(message)?.[0].replaceAll("'", ""),
        ),
        isUsable ? [] : [`member update ${memberIdOf(1)} --peer-urls=${own}`],
      ));

  it("must be where a joining host listens", () => {
    assert.deepEqual(refuseOwnPeerUrl(host, world, change), []);
    const [refusal] = refuseOwnPeerUrl(host, advertising(own.replace("https", "http")), change);
    assert.ok(refusal?.message.includes(`Set ETCD_INITIAL_ADVERTISE_PEER_URLS to ${own} `));
  });
});

describe("a member is in a cluster of its own", () => {
  const reporting = (state: World, n: number, status: Partial<EndpointStatus>, rest: Partial<EtcdFacts> = {}): World =>
    withEtcd(state, (etcd) => ({ status: etcd.status && { ...etcd.status, ...status }, ...rest }), master(n));
  const alone = (n: number, id: string): Partial<EtcdFacts> => ({
    members: [{ id, name: master(n), peerURLs: [], clientURLs: [], started: true, learner: false }],
  });
  const [id, twin] = [memberIdOf(1), { memberId: memberIdOf(0) }];
  const cases: readonly (readonly [boolean, string, World])[] = [
    [false, "in a healthy cluster", world],
    [false, "during an election", reporting(world, 1, { leaderId: id })],
    [false, "while it has an old member list", reporting(world, 1, {}, alone(1, id))],
    [false, "if it reports no cluster ID", reporting(world, 1, { clusterId: "0" })],
    [true, "with another cluster ID", reporting(world, 1, { clusterId: "c2" })],
    [true, "with another cluster ID and no quorum", reporting(world, 1, { clusterId: "c2" }, { healthy: false })],
    [true, "after --force-new-cluster", reporting(world, 1, { leaderId: id }, alone(1, id))],
    [true, "if a restore has given it the IDs of another", reporting(world, 1, twin, alone(1, twin.memberId))],
  ];
  for (const [isApart, when, state] of cases)
    it(`${isApart ? "" : "not "}${when}`, () => {
      assert.deepEqual(separateClusters(state), isApart ? [[master(0), master(2)], [host]] : []);
      assert.equal(currentEtcdMembers(state, change)?.find(({ name }) => name === host)?.healthy, !isApart);
    });
});
