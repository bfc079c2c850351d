/** Finding the leader of the controllers, in every format in which clusters store it. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { describeHeldLeases, leaseHolders, parseLeases } from "../../../providers/cluster/api/leases.ts";
import { parseFramedOutput } from "../../../providers/cluster/host/sections.ts";
import { leaderRowOf, leasesPart, rowOf, rowsPart } from "../../support/oc-output.ts";
import { type FakePart, probeOutput } from "../../support/world.ts";

const [openshift, manager, scheduler] = ["openshift-master-controllers", "kube-controller-manager", "kube-scheduler"];
const uuid = "5f0d39c8-7d1c-11ee-9f2a-525400d2a1b0";
const holders = (rows: readonly string[], leases: FakePart = leasesPart({})) =>
  parseLeases(parseFramedOutput(probeOutput({ leaders: rowsPart(...rows), leases })));

describe("the holder of a lease", () => {
  const cases: [what: string, identity: string, host: string][] = [
    ["a bare host name", "master-3.example.com", "master-3.example.com"],
    ["host_uuid", `master-3.example.com_${uuid}`, "master-3.example.com"],
    ["host-uuid", `master-3-${uuid}`, "master-3"],
    ["the form in Red Hat's guide", "master-master-3.example.com-192.168.55.21-a1b2c3d4", "master-3.example.com"],
    ["that form with an IPv6 address", "master-master-3.example.com-fd00::15-a1b2c3d4", "master-3.example.com"],
    ["a host name that resembles that form", "master-3-a1b2c3d4", "master-3-a1b2c3d4"],
    ["a name with terminal control characters", "m\x1b[2J", "m\\x1b[2J"],
  ];
  for (const [what, identity, host] of cases)
    it(what, () => {
      assert.deepEqual(holders([], leasesPart({ [scheduler]: { holderIdentity: identity } })), { [scheduler]: host });
      assert.deepEqual(holders([leaderRowOf(manager, identity)]), { [manager]: host });
    });
  it("is absent for a missing annotation, an empty holder and an unrelated lease", () =>
    assert.deepEqual(
      holders([rowOf({ name: openshift }), leaderRowOf(manager, ""), leaderRowOf("cluster-autoscaler", "m1")]),
      {},
    ));
  it("is found beside an object without the annotation", () =>
    assert.deepEqual(holders([leaderRowOf(manager, "m1"), rowOf({ name: scheduler })]), { [manager]: "m1" }));
  it("is unknown for all leases if one annotation cannot be parsed", () =>
    assert.deepEqual(holders([leaderRowOf(manager, "m1"), rowOf({ name: scheduler, leader: "{holder" })]), {}));
  it("is unknown for all leases if a warning has split a row, but not if it is between rows", () => {
    const [first, second, warning] = [leaderRowOf(manager, "m1"), leaderRowOf(scheduler, "m2"), "W1 GET /?a=1&b=2\n"];
    assert.deepEqual(holders([first, second.replace("&leader", `${warning}&leader`)]), {});
    assert.deepEqual(holders([first, warning.trim(), second]), {});
    assert.deepEqual(holders([first, warning, second]), { [manager]: "m1", [scheduler]: "m2" });
  });
  it("is taken from the latest renewal if the lease is stored twice", () => {
    const [old, fresh] = ["2026-01-01T00:00:00Z", "2026-01-01T00:00:07Z"];
    const rows = [leaderRowOf(manager, "m1", old), leaderRowOf(manager, "m2", fresh), leaderRowOf(manager, "m3")];
    assert.deepEqual(holders(rows), { [manager]: "m2" });
  });
  it("is ignored for a lease that an upgrade left behind", () => {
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

describe("a host", () => {
  const others = { [openshift]: "master-1", [manager]: "master-1", [scheduler]: "master-0.example.com" };
  it("is not a leader if other hosts hold all leases", () => {
    assert.equal(describeHeldLeases(others, "master-3.example.com"), undefined);
    assert.equal(describeHeldLeases({ [openshift]: "master-1" }, "master-3.example.com"), undefined);
    assert.deepEqual(leaseHolders(others), ["master-1", "master-0.example.com"]);
  });
  it("is a leader if it holds any lease, under its short or full name", () => {
    for (const called of ["master-3", "master-3.example.com", "Master-3.Example.com"])
      assert.equal(
        describeHeldLeases({ ...others, [scheduler]: called }, "master-3.example.com"),
        "master-3.example.com is still the leader for kube-scheduler",
      );
    assert.match(describeHeldLeases({ [manager]: "master-3.example.com" }, "master-3") ?? "", /^master-3 /);
  });
  it("may still be a leader while the holders are unknown", () =>
    assert.equal(describeHeldLeases({}, "master-3"), "could not query which host holds the controller leases"));
});
