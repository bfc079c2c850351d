/** A retired master that reappears gets a note with advice, or a refusal if it is an etcd member. It is never touched. */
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
const resultFor = (world: World, requested = change) => {
  const { refusals, notes } = judge(world, requested, mastersOf(3));
  return { refusals, notes: notes.filter((note) => note.startsWith(m3)) };
};
const healthy = healthyWorld(3);
const { cluster: fourMasterCluster } = healthyWorld(4);

describe("a retired master", () => {
  it("is not mentioned if nothing refers to it", () =>
    assert.deepEqual(resultFor(healthy), { refusals: [], notes: [] }));

  it("gets a note with the location and advice if the inventory lists it again", () =>
    assert.deepEqual(resultFor({ ...healthy, inventory: inventoryOfFile("/srv/stack/hosts", inventoryText(4)) }), {
      refusals: [],
      notes: [
        `${m3} (192.168.55.21) was retired, but appears again in the inventory under [masters], [etcd]. If it is a master again, add it to \`openshift-masters:masters\`. Otherwise, remove these references manually.`,
      ],
    }));

  it("gets a note on how to stop it if its old machine was started and has registered again", () => {
    const { refusals, notes } = resultFor({ ...healthy, cluster: fourMasterCluster });
    assert.deepEqual(refusals, []);
    assert.match(
      notes.join(),
      /^master-3\S+ \(192\.168\.55\.21\) was retired, but appears again in the Node list and in the endpoints of the kubernetes service\. .*move apiserver\.yaml, .*`systemctl disable --now` for origin-node or .*`oc delete node master-3\.example\.com`\. See docs\/finish-a-retirement\.md#start-a-retired-host\.$/,
    );
  });

  it("is not mentioned if it is now an ordinary node", () => {
    const again = withCluster({ ...healthy, cluster: fourMasterCluster }, ({ nodes, endpoints }) => ({
      nodes: nodes.map((node) => (node.name === m3 ? { ...node, master: false } : node)),
      endpoints: { ...endpoints, addresses: endpoints.addresses.slice(0, 3) },
    }));
    assert.deepEqual(resultFor(again), { refusals: [], notes: [] });
  });

  const member = withEtcd(healthy, ({ members }) => ({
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
  it("is refused once, with the line to declare it, if it is an etcd member again", () =>
    assert.deepEqual(resultFor(member).refusals, [
      `${m3} was retired, but it is a master of the cluster again. ${m3} (192.168.55.21) is not in the stack configuration, but it appears in:\n- etcd's member list (id ${memberIdOf(5)})\nAdd this entry to \`openshift-masters:masters\`:\n  ${m3}: { address: 192.168.55.21 }`,
    ]));
  it("is refused as an undeclared etcd member if the state has no record of its retirement", () =>
    assert.match(
      resultFor(member, changeWithout(3, [])).refusals.join(),
      /^The etcd member c9d21f3e5a7b6c80 is not in the stack configuration/,
    ));
});
