/** Declaring a retired master again at another address gives exactly one refusal, whatever state the host is in. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { type Decision, noDecision } from "../../../providers/engine/ledger/decision.ts";
import { storedLedger } from "../../../providers/engine/lifecycle/resource-ledger.ts";
import type { World } from "../../../providers/engine/model/world.ts";
import { resourceChain } from "../../../providers/resources/chain.ts";
import { preflight } from "../../../providers/resources/preflight/resource.ts";
import { withRefusalMessages } from "../../support/preflight.ts";
import {
  changeWithout,
  healthyWorld,
  master,
  mastersOf,
  memberIdOf,
  probedAt,
  unreachable,
  withEtcd,
  withMaster,
} from "../../support/world.ts";

const m3 = master(3);
const change = changeWithout(4, []);
const four = healthyWorld(4);
/** Three working masters, and a fourth whose etcd member has been removed. */
const withoutFourthMember = withEtcd(four, ({ members }) => ({
  members: members.filter(({ id }) => id !== memberIdOf(3)),
}));
const formerAddress = "192.168.55.99";
const decided = (known: object): Decision => ({
  ...noDecision,
  oldLedger: storedLedger(preflight, { masters: mastersOf(3), retired: { [m3]: formerAddress }, known }),
});
const refusalsFor = (world: World, known: object) =>
  withRefusalMessages(preflight.checkChange(world, change, mastersOf(3), decided(known), resourceChain)).refusals;

const noEtcd = { etcd: undefined, etcdOutput: "nothing listens on port 2379" };
const worlds: [string, World][] = [
  [
    "it is unchanged since its retirement",
    withMaster(withoutFourthMember, m3, { ...noEtcd, pods: [], disabledPods: ["apiserver.yaml"], listeners: [] }),
  ],
  [
    "it was down and came back: its API and controllers run, but its etcd member was removed",
    withMaster(withoutFourthMember, m3, noEtcd),
  ],
  ["it is powered off", unreachable(withoutFourthMember, m3)],
];

describe("a retired master is declared again with another address", () => {
  for (const [what, world] of worlds)
    it(what, () =>
      assert.deepEqual(refusalsFor(world, { [m3]: { member: memberIdOf(3), left: String(probedAt) } }), [
        `${m3} cannot be restored at a different address. ${m3} was retired on 2023-11-15. Its address was ${formerAddress} then, but its entry in \`openshift-masters:masters\` now has 192.168.55.21. ` +
          `Set the address back to ${formerAddress}. Alternatively, delete the entry of ${m3} from \`openshift-masters:masters\`, set the host up as a new master with openshift-ansible, and then add the entry again. See docs/add-or-bring-back.md#use-the-playbooks.`,
      ]),
    );
  it("is refused without a date if an earlier release retired it", () =>
    assert.match(
      refusalsFor(unreachable(withoutFourthMember, m3), { [m3]: { member: memberIdOf(3) } }).join("\n"),
      /^master-3\S+ cannot be restored .* was retired earlier\. Its address was 192\.168\.55\.99 then/,
    ));
  it("is accepted as a new master if it was reinstalled and is an etcd member", () =>
    assert.deepEqual(refusalsFor(four, {}), []));
});
