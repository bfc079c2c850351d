import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { type LastUpState, currentIdentities, identitiesToKeep } from "../../../providers/checks/host-identities.ts";
import { checkChangedHosts } from "../../../providers/checks/reaching-the-hosts/changed-hosts.ts";
import { checkStaleRisks } from "../../../providers/checks/stale-risks.ts";
import { noDecision } from "../../../providers/engine/ledger/decision.ts";
import { fieldByHost } from "../../../providers/engine/ledger/ledger.ts";
import { isLeaving } from "../../../providers/engine/model/change-hosts.ts";
import type { Change, KnownIdentities, World } from "../../../providers/engine/model/world.ts";
import { isReachable } from "../../../providers/formats/facts.ts";
import { resourceChain } from "../../../providers/resources/chain.ts";
import { preflight } from "../../../providers/resources/preflight/resource.ts";
import { preflightTexts as judge, withRefusalMessages } from "../../support/preflight.ts";
import {
  changeWithout,
  master,
  mastersOf,
  memberIdOf,
  removalPlanOf,
  unreachable,
  withBalancer,
  withEtcd,
  withMaster,
} from "../../support/world.ts";

const [lb0, m3] = ["lb-0.example.com", master(3)];
const { world, change } = removalPlanOf(4, [3]);
const noChange = changeWithout(4, []);
const lastUpWith = (was: KnownIdentities, acknowledgedRisks: readonly string[] = []): LastUpState => ({
  identities: was,
  acknowledgedRisks,
});
const known = identitiesToKeep(world, noChange, lastUpWith({}));
const other = "0123456789abcdef0123456789abcdef";
/** The creation time of every Node in the test cluster. */
const node = "1698832800";
const machineIdOf = (state: World, n: number): string => {
  const facts = state.hosts[master(n)];
  return isReachable(facts) ? facts.identity.machineId : "";
};
const reinstalled = (n: number, state = world): World =>
  withMaster(state, master(n), ({ identity }) => ({ identity: { ...identity, machineId: other } }));
const replaced = (n: number): World =>
  withEtcd(world, ({ members }) => ({
    members: members.map((member) => (member.id === memberIdOf(n) ? { ...member, id: "1122334455667788" } : member)),
  }));
const withRisks = (change: Change, ...risks: readonly string[]): Change =>
  changeWithout(4, isLeaving(m3, change) ? [3] : [], risks);
const refusals = (state: World, requested: Change, was: KnownIdentities = known) =>
  judge(state, requested, mastersOf(4), was).refusals;

describe("the stored identities", () => {
  it("have the machine ids of masters and load balancers, and the members and Nodes of masters", () => {
    assert.deepEqual(known[master(1)], { machine: { machineId: machineIdOf(world, 1) }, member: memberIdOf(1), node });
    assert.match(known[lb0]?.machine?.machineId ?? "", /^[0-9a-f]{32}$/);
    assert.deepEqual(Object.keys(known).length, 6);
  });
  it("are kept for unreachable and retired hosts", () => {
    const state = unreachable(world, master(2));
    assert.deepEqual(identitiesToKeep(state, noChange, lastUpWith(known))[master(2)], known[master(2)]);
    assert.deepEqual(
      identitiesToKeep(removalPlanOf(3, []).world, changeWithout(3, []), lastUpWith(known))[master(3)],
      known[master(3)],
    );
  });
  it("are not replaced by a new machine id until that is acknowledged", () => {
    assert.deepEqual(identitiesToKeep(reinstalled(1), noChange, lastUpWith(known)), known);
    const risk = withRisks(noChange, `machine-changed:${master(1)}`);
    assert.deepEqual(identitiesToKeep(reinstalled(1), risk, lastUpWith(known))[master(1)], {
      machine: { machineId: other },
      member: memberIdOf(1),
      node,
    });
  });
  it("never include an invalid machine id", () => {
    const state = withMaster(world, master(1), ({ identity }) => ({
      identity: { ...identity, machineId: "cat: /etc/machine-id: No such file" },
    }));
    assert.deepEqual(currentIdentities(state, noChange)[master(1)], { member: memberIdOf(1), node });
    assert.deepEqual(refusals(state, change), []);
  });
  it("are kept in the ledger, and Preflight compares the hosts with them", () => {
    const ledger = preflight.recordObserved(world, noChange, noDecision);
    assert.deepEqual(fieldByHost(ledger, "identity"), known);
    assert.equal(
      preflight.checkChange(reinstalled(1), noChange, mastersOf(4), { ...noDecision, ledger }, resourceChain).refusals
        .length,
      1,
    );
    assert.deepEqual(
      preflight.checkChange(reinstalled(1), noChange, mastersOf(4), noDecision, resourceChain).refusals,
      [],
    );
  });
});

describe("a load balancer that is no longer declared", () => {
  const others = <T>(all: Readonly<Record<string, T>>): Record<string, T> =>
    Object.fromEntries(Object.entries(all).filter(([name]) => name !== lb0));
  const without = (of: Change): Change => {
    const loadBalancers = others(of.settings.loadBalancers);
    return { ...of, settings: { ...of.settings, loadBalancers } };
  };
  const balancers = others(world.balancers);
  const state = { ...world, balancers };
  it("is refused if a master leaves, because its pools would keep that master", () => {
    const found = refusals(state, without(change));
    assert.equal(found.length, 1, found.join("\n"));
    assert.match(
      found[0] ?? "",
      /^The load balancer lb-0\.example\.com was deleted from the stack configuration\. .* its pools would still contain master-3/,
    );
  });
  it("is forgotten once that is acknowledged, and is accepted if no host leaves or it was only renamed", () => {
    const accepting = without(withRisks(change, `balancer-forgotten:${lb0}`));
    assert.deepEqual(refusals(state, accepting), []);
    assert.ok(!(lb0 in identitiesToKeep(state, accepting, lastUpWith(known))));
    assert.deepEqual(refusals(state, without(noChange)), [], "nobody leaves");
    const renamed = { ...state, balancers: { ...balancers, "lb-x": world.balancers[lb0] ?? assert.fail() } };
    assert.deepEqual(refusals(renamed, without(change)), [], "it has another name now");
  });
});

describe("a different host at a known address", () => {
  for (const [what, requested] of [
    ["nobody leaves", noChange],
    ["during a removal", change],
  ] as const)
    it(`another machine is refused: ${what}`, () =>
      assert.deepEqual(refusals(reinstalled(1), requested), [
        `master-1.example.com (192.168.55.12) is a different machine now. Its machine id is ${other} instead of ${machineIdOf(world, 1)}, which the last run saw. ` +
          "If its address in the stack configuration is wrong, correct it. If you reinstalled the host, acknowledge `machine-changed:master-1.example.com`. You can remove the acknowledgement after the next successful run.",
      ]));
  it("another machine is also refused for the leaving master and for a load balancer", () => {
    assert.match(
      refusals(reinstalled(3), change).join(),
      /^master-3\.example\.com \(192\.168\.55\.21\) is a different machine/,
    );
    const state = withBalancer(world, lb0, ({ identity }) => ({ identity: { ...identity, machineId: other } }));
    assert.match(
      refusals(state, noChange).join(),
      /^lb-0\.example\.com is a different machine .*`machine-changed:lb-0\.example\.com`/,
    );
  });
  it("another machine is accepted only by `machine-changed` with that host's name", () => {
    assert.deepEqual(refusals(reinstalled(1), withRisks(noChange, `machine-changed:${master(1)}`)), []);
    assert.equal(refusals(reinstalled(1), withRisks(noChange, `machine-changed:${master(2)}`)).length, 1);
    assert.equal(refusals(reinstalled(1), withRisks(noChange, `member-changed:${master(1)}`)).length, 1);
  });

  it("another etcd member is refused if a master leaves", () =>
    assert.deepEqual(refusals(replaced(1), change), [
      `The etcd member on master-1.example.com (192.168.55.12) has been replaced. Its member id is 1122334455667788 instead of ${memberIdOf(1)}, which the last run saw. ` +
        "If you did not expect this, find out who replaced the member. If it was replaced on purpose, acknowledge `member-changed:master-1.example.com`. You can remove the acknowledgement after the next successful run.",
    ]));
  it("another etcd member gets a note in every run in which no host leaves", () => {
    const { refusals: none, notes } = judge(replaced(1), noChange, mastersOf(4), known);
    assert.deepEqual(none, []);
    assert.match(notes.join("\n"), /^The etcd member on master-1\.example\.com .* has been replaced/m);
    assert.deepEqual(identitiesToKeep(replaced(1), noChange, lastUpWith(known)), known);
  });
  it("another etcd member is stored once it is acknowledged", () => {
    const risk = withRisks(change, `member-changed:${master(1)}`);
    assert.deepEqual(refusals(replaced(1), risk), []);
    assert.equal(identitiesToKeep(replaced(1), risk, lastUpWith(known))[master(1)]?.member, "1122334455667788");
  });
  it("every member is reported if all member ids have changed", () => {
    const state = withEtcd(world, ({ members }) => ({
      members: members.map((member) => ({ ...member, id: `a${member.id.slice(1)}` })),
    }));
    assert.equal(
      checkChangedHosts(state, noChange, lastUpWith(known)).notes.length,
      Object.entries(mastersOf(4)).length,
    );
  });
  it("the removed member of the leaving master does not count as changed", () => {
    const state = withEtcd(world, ({ members }) => ({ members: members.filter(({ id }) => id !== memberIdOf(3)) }));
    assert.deepEqual(checkChangedHosts(state, change, lastUpWith(known)), {
      refusals: [],
      transient: [],
      notes: [],
      left: [],
    });
  });
  it("an acknowledgement that is no longer needed is reported", () => {
    const risk = withRisks(noChange, `machine-changed:${master(1)}`);
    assert.deepEqual(checkStaleRisks({ world, change: risk }, known).notes, [
      "Remove `machine-changed:master-1.example.com` from `openshift-masters:acknowledge`. It is not needed now, and a later run could use it without asking you.",
    ]);
    assert.deepEqual(checkStaleRisks({ world: reinstalled(1), change: risk }, known).notes, []);
  });
});

describe("an acknowledgement left from the last `up`", () => {
  const [risk, lastUp] = [`machine-changed:${master(1)}`, lastUpWith(known, [`machine-changed:${master(1)}`])];
  const refusalsWith = (state: World, ...risks: readonly string[]) =>
    withRefusalMessages(checkChangedHosts(state, withRisks(noChange, ...risks), lastUp)).refusals;

  it("does not accept another new machine, and the refusal offers one with that machine's id", () => {
    const [refusal = "", ...more] = refusalsWith(reinstalled(1), risk);
    assert.deepEqual(more, []);
    assert.ok(
      refusal.endsWith(
        `If you reinstalled the host, acknowledge \`${risk}:01234567\`. The \`${risk}\` that is already in the list was used for an earlier replacement, and does not apply again.`,
      ),
      refusal,
    );
    assert.deepEqual(identitiesToKeep(reinstalled(1), withRisks(noChange, risk), lastUp)[master(1)], known[master(1)]);
  });
  it("keeps accepting a machine if it includes that machine's id", () => {
    const accepting = withRisks(noChange, risk, `${risk}:01234567`);
    assert.deepEqual(refusalsWith(reinstalled(1), risk, `${risk}:01234567`), []);
    assert.equal(identitiesToKeep(reinstalled(1), accepting, lastUp)[master(1)]?.machine?.machineId, other);
    assert.equal(refusalsWith(reinstalled(1), `${risk}:76543210`).length, 1);
  });
  it("has no effect for a leaving master", () => {
    const requested = withRisks(change, `machine-changed:${m3}`, `member-changed:${m3}`);
    assert.match(
      withRefusalMessages(checkChangedHosts(reinstalled(3), requested, lastUpWith(known))).refusals.join(),
      /^master-3\S+ \(192\.168\.55\.21\) is a different machine .* would retire the new master instead, so you must first confirm the replacement\. Put the entry .* back .*:\n {2}master-3\S+: \{ address: 192\.168\.55\.21 \}\nThen add `machine-changed:master-3\.example\.com` .* To retire the replacement too, delete the entry again afterwards\.$/,
    );
  });
  it("is not needed for a master that is declared again, because the stored identity is the retired one's", () => {
    const before = mastersOf(3);
    assert.deepEqual(checkChangedHosts(reinstalled(3), noChange, { ...lastUpWith(known), before }).refusals, []);
    assert.equal(
      identitiesToKeep(reinstalled(3), noChange, { ...lastUpWith(known), before })[m3]?.machine?.machineId,
      other,
    );
  });
});

it("a removal risk that is acknowledged for a remaining master is reported, because it would apply silently later", () => {
  const risks = [`host-gone:${master(1)}`, `host-gone:${m3}`, "even-members"];
  const { notes } = judge(world, changeWithout(4, [3], risks), mastersOf(4), known);
  assert.deepEqual(
    notes.filter((note) => note.includes("is not needed now")),
    [
      `Remove \`host-gone:${master(1)}\` from \`openshift-masters:acknowledge\`. It is not needed now, and a later run could use it without asking you.`,
    ],
  );
});
