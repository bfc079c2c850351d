/** Leases that are renewed, whatever the clocks of their holders say. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import {
  type Renewals,
  type WatchedLeases,
  unrenewedLeases,
  watchLeases,
} from "../../../providers/cluster/api/leases.ts";

const [manager, scheduler] = ["kube-controller-manager", "kube-scheduler"];
const by = (holder: string, renewed: string) => ({ holder, renewed });

/** What is told after the last of these answers, one every two seconds. */
function watchThrough(...answers: readonly Renewals[]): string[] {
  let [leases, at]: [WatchedLeases, number] = [{}, 100];
  for (const answer of answers) leases = watchLeases(leases, answer, (at += 2));
  return unrenewedLeases(leases, at);
}

describe("a lease is renewed", () => {
  it("once its time was seen to change, be it years behind or ahead", () => {
    for (const year of ["1999", "2999"])
      assert.deepEqual(
        watchThrough(
          { [manager]: by("m1", `${year}-01-01T00:00:00Z`) },
          { [manager]: by("m1", `${year}-01-01T00:00:02Z`) },
        ),
        [],
      );
  });
  it("not by one answer, however new it looks", () =>
    assert.deepEqual(watchThrough({ [manager]: by("m1", "2026-01-01T00:00:00Z") }), [
      "the lease kube-controller-manager is with m1, which did not renew it for 0 s",
    ]));
  it("for 10 s after the last change, and no longer", () => {
    const [old, last] = [{ [manager]: by("m1", "a") }, { [manager]: by("m1", "b") }];
    assert.deepEqual(watchThrough(old, last, last, last, last, last, last), []);
    assert.deepEqual(watchThrough(old, last, last, last, last, last, last, last), [
      "the lease kube-controller-manager is with m1, which did not renew it for 12 s",
    ]);
  });
  it("by another holder too: it was written", () =>
    assert.deepEqual(watchThrough({ [manager]: by("m1", "a") }, { [manager]: by("m2", "b") }), []));
});

describe("a lease is not held", () => {
  it("that was there and is no more; the others do not hide it", () =>
    assert.deepEqual(
      watchThrough({ [manager]: by("m1", "a"), [scheduler]: by("m1", "a") }, { [manager]: by("m1", "b") }),
      ["nobody holds the lease kube-scheduler"],
    ));
  it("perhaps, where nobody can say; an answer that is lost in between changes nothing", () => {
    assert.deepEqual(watchThrough({}), ["who leads the controllers cannot be asked"]);
    assert.deepEqual(watchThrough({ [manager]: by("m1", "a") }, {}, { [manager]: by("m1", "b") }), []);
  });
});
