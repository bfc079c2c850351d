/** Who leads the controllers, by every form in which clusters tell it. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { leaseHolders, describeRemainingLeader, leasesFrom } from "../../../providers/cluster/api/leases.ts";
import { parseFramedOutput } from "../../../providers/cluster/host/framed-output.ts";
import { leaderRowOf, leasesPart, rowOf, rowsPart } from "../../support/oc-output.ts";
import { type Given, probed } from "../../support/world.ts";

const [openshift, manager, scheduler] = ["openshift-master-controllers", "kube-controller-manager", "kube-scheduler"];
const uuid = "5f0d39c8-7d1c-11ee-9f2a-525400d2a1b0";
const holders = (rows: readonly string[], leases: Given = leasesPart({})) =>
  leasesFrom(parseFramedOutput(probed({ leaders: rowsPart(...rows), leases })));

describe("who holds a lease", () => {
  const cases: [what: string, identity: string, host: string][] = [
    ["a bare host name", "master-3.example.com", "master-3.example.com"],
    ["host_uuid", `master-3.example.com_${uuid}`, "master-3.example.com"],
    ["host-uuid", `master-3-${uuid}`, "master-3"],
    ["as the vendor's guide shows it", "master-master-3.example.com-192.168.55.21-a1b2c3d4", "master-3.example.com"],
    ["the same with an IPv6 address", "master-master-3.example.com-fd00::15-a1b2c3d4", "master-3.example.com"],
    ["a host whose name begins like that", "master-3-a1b2c3d4", "master-3-a1b2c3d4"],
    ["one that a terminal would obey", "m\x1b[2J", "m\\x1b[2J"],
  ];
  for (const [what, identity, host] of cases)
    it(what, () => {
      assert.deepEqual(holders([], leasesPart({ [scheduler]: { holderIdentity: identity } })), { [scheduler]: host });
      assert.deepEqual(holders([leaderRowOf(manager, identity)]), { [manager]: host });
    });
  it("nobody: none is told, none is held, and those of others are no matter", () =>
    assert.deepEqual(
      holders([rowOf({ name: openshift }), leaderRowOf(manager, ""), leaderRowOf("cluster-autoscaler", "m1")]),
      {},
    ));
  it("told twice: the one that was renewed last", () => {
    const [old, fresh] = ["2026-01-01T00:00:00Z", "2026-01-01T00:00:07Z"];
    const rows = [leaderRowOf(manager, "m1", old), leaderRowOf(manager, "m2", fresh), leaderRowOf(manager, "m3")];
    assert.deepEqual(holders(rows), { [manager]: "m2" });
  });
  it("one that an upgrade left behind is nobody's", () => {
    const rows = [
      leaderRowOf(manager, "m3", "2024-05-01T00:00:00Z"),
      leaderRowOf(openshift, "m1", "2026-01-01T00:00:00Z"),
    ];
    assert.deepEqual(holders(rows), { [openshift]: "m1" });
    assert.deepEqual(holders(rows.slice(0, 1)), { [manager]: "m3" });
  });
  it("is unknown for all leases if the list of Lease objects was cut off", () =>
    assert.deepEqual(holders([leaderRowOf(manager, "m1")], ['{\n    "items": [\n', 0]), {}));
});

describe("whether a host still leads", () => {
  const others = { [openshift]: "master-1", [manager]: "master-1", [scheduler]: "master-0.example.com" };
  it("not when others hold all that there are", () => {
    assert.equal(describeRemainingLeader(others, "master-3.example.com"), undefined);
    assert.equal(describeRemainingLeader({ [openshift]: "master-1" }, "master-3.example.com"), undefined);
    assert.deepEqual(leaseHolders(others), ["master-1", "master-0.example.com"]);
  });
  it("by any of them, whatever it calls itself", () => {
    for (const called of ["master-3", "master-3.example.com", "Master-3.Example.com"])
      assert.equal(
        describeRemainingLeader({ ...others, [scheduler]: called }, "master-3.example.com"),
        "master-3.example.com (kube-scheduler)",
      );
    assert.match(describeRemainingLeader({ [manager]: "master-3.example.com" }, "master-3") ?? "", /^master-3 /);
  });
  it("perhaps, while nobody can say", () =>
    assert.equal(describeRemainingLeader({}, "master-3"), "nobody that can be asked"));
});
