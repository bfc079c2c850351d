/**
 * Masters that left, and that the cluster names again: told with the remedy, or refused where etcd has them; never
 * touched.
 */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { withRetired } from "../../../../providers/engine/model/change-edits.ts";
import type { Change, World } from "../../../../providers/engine/model/world.ts";
import { preflightTexts as judge } from "../../../support/preflight.ts";
import {
  changeWithout,
  healthyWorld,
  inventoryOfFile,
  inventoryText,
  master,
  masterAddress,
  mastersOf,
  memberIdOf,
  withCluster,
  withEtcd,
} from "../../../support/world.ts";

const m3 = master(3);
const change: Change = withRetired(changeWithout(3, []), { [m3]: masterAddress(3) });
const judgedAgain = (world: World, asked = change) => {
  const { refusals, notes } = judge(world, asked, mastersOf(3));
  return { refusals, notes: notes.filter((note) => note.startsWith(m3)) };
};
const whole = healthyWorld(3);
const { cluster: ofFour } = healthyWorld(4);

describe("a master that left, and is named again", () => {
  it("nowhere: no word", () => assert.deepEqual(judgedAgain(whole), { refusals: [], notes: [] }));

  it("in a text: where, and what to do", () =>
    assert.deepEqual(judgedAgain({ ...whole, inventory: inventoryOfFile("/srv/stack/hosts", inventoryText(4)) }), {
      refusals: [],
      notes: [
        `${m3} (192.168.55.21) left, and is named again in the inventory's [masters], [etcd]; nothing is done about that: take it out there, or, if it is a master again, declare it`,
      ],
    }));

  it("by the cluster, since the old machine was switched on: what ends it", () => {
    const { refusals, notes } = judgedAgain({ ...whole, cluster: ofFour });
    assert.deepEqual(refusals, []);
    assert.match(
      notes.join(),
      /^master-3\S+ \(192\.168\.55\.21\) left, and is in the Nodes, the kubernetes service again; .*move apiserver\.yaml, .*`systemctl disable --now` origin-node or .*`oc delete node master-3\.example\.com` \(docs\/retired-host\.md#may-i-switch-it-on\)$/,
    );
  });

  it("as a node that is no master: no word", () => {
    const again = withCluster({ ...whole, cluster: ofFour }, ({ nodes, endpoints }) => ({
      nodes: nodes.map((node) => (node.name === m3 ? { ...node, master: false } : node)),
      endpoints: { ...endpoints, addresses: endpoints.addresses.slice(0, 3) },
    }));
    assert.deepEqual(judgedAgain(again), { refusals: [], notes: [] });
  });

  const member = withEtcd(whole, ({ members }) => ({
    members: [
      ...members,
      {
        id: memberIdOf(5),
        name: m3,
        started: true,
        learner: false,
        peerURLs: [`https://${masterAddress(3)}:2380`],
        clientURLs: [],
      },
    ],
  }));
  it("by etcd: refused once, with the line that declares it", () =>
    assert.deepEqual(judgedAgain(member).refusals, [
      `${m3} (192.168.55.21) left, and is a master of the cluster again, in etcd (member ${memberIdOf(5)}): declare it, as \`${m3}: { address: 192.168.55.21 }\` below openshift-masters:masters`,
    ]));
  it("by etcd, and the state knows of nobody who left: a member that nobody declares", () =>
    assert.match(
      judgedAgain(member, changeWithout(3, [])).refusals.join(),
      /^etcd has a member that is not declared: c9d21f3e5a7b6c80/,
    ));
});
