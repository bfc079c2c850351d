/** Detecting that leases are renewed, without trusting the clocks of their holders. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import {
  type LeaseRenewals,
  type LeaseHistories,
  describeStaleLeases,
  updateLeaseHistory,
} from "../../../providers/cluster/api/leases.ts";

const [manager, scheduler] = ["kube-controller-manager", "kube-scheduler"];
const renewal = (holder: string, renewed: string) => ({ holder, renewed });

/** Returns the problems that are reported after these query results, which arrive two seconds apart. */
function watchThrough(...answers: readonly LeaseRenewals[]): string[] {
  let [leases, at]: [LeaseHistories, number] = [{}, 100];
  for (const answer of answers) leases = updateLeaseHistory(leases, answer, (at += 2));
  return describeStaleLeases(leases, at);
}

describe("a lease counts as renewed", () => {
  it("once its renewal time has changed, even if that time is years off", () => {
    for (const year of ["1999", "2999"])
      assert.deepEqual(
        watchThrough(
          { [manager]: renewal("m1", `${year}-01-01T00:00:00Z`) },
          { [manager]: renewal("m1", `${year}-01-01T00:00:02Z`) },
        ),
        [],
      );
  });
  it("only after a second query, however recent its renewal time is", () =>
    assert.deepEqual(watchThrough({ [manager]: renewal("m1", "2026-01-01T00:00:00Z") }), [
      "m1 holds the leader lease kube-controller-manager, but has not renewed it for 0 s",
    ]));
  it("for 10 s after the last change, and no longer", () => {
    const [old, last] = [{ [manager]: renewal("m1", "a") }, { [manager]: renewal("m1", "b") }];
    assert.deepEqual(watchThrough(old, last, last, last, last, last, last), []);
    assert.deepEqual(watchThrough(old, last, last, last, last, last, last, last), [
      "m1 holds the leader lease kube-controller-manager, but has not renewed it for 12 s",
    ]);
  });
  it("if its holder has changed", () =>
    assert.deepEqual(watchThrough({ [manager]: renewal("m1", "a") }, { [manager]: renewal("m2", "b") }), []));
});

describe("a missing lease", () => {
  it("is reported if it existed before, even while the other leases are renewed", () =>
    assert.deepEqual(
      watchThrough(
        { [manager]: renewal("m1", "a"), [scheduler]: renewal("m1", "a") },
        { [manager]: renewal("m1", "b") },
      ),
      ["no host holds the leader lease kube-scheduler"],
    ));
  it("is reported as unknown if no query succeeded, but one failed query in between is ignored", () => {
    assert.deepEqual(watchThrough({}), ["could not query which host holds the controller leases"]);
    assert.deepEqual(watchThrough({ [manager]: renewal("m1", "a") }, {}, { [manager]: renewal("m1", "b") }), []);
  });
});
