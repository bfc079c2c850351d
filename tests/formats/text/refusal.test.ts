/** Tests the fields of a refusal, and when two refusals count as duplicates. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import {
  Refusal,
  FactsUnavailable,
  missingRisks,
  refusalTexts,
  dedupeRefusals,
} from "../../../providers/formats/text/refusal.ts";

const risk = "local-data:m-1";
const line = new Refusal("key-duplicate", "etcd stands there twice", { about: "line 3" });

describe("a refusal", () => {
  it("has a code, a subject and risks", () => {
    const { name, message, code, about, risks } = new Refusal("local-data", "m-1 has data", {
      about: "m-1",
      risks: [risk],
    });
    assert.deepEqual([name, message, code, about, risks], ["Refusal", "m-1 has data", "local-data", "m-1", [risk]]);
  });
  it("may have no subject and no risks", () => {
    const { about, risks } = new Refusal("etcd-down", "no member answers");
    assert.deepEqual([about, risks], ["", []]);
    assert.equal("cause" in new Refusal("etcd-down", "no member answers"), false);
  });
  it("keeps its cause", () => {
    const cause = new Error("EACCES");
    assert.equal(new Refusal("private-key", "the key cannot be read", { cause }).cause, cause);
  });
  it("is the base class of FactsUnavailable", () => {
    const refusal = new FactsUnavailable("m-1 could not be asked", { about: "m-1" });
    assert.ok(refusal instanceof Refusal);
    assert.deepEqual([refusal.name, refusal.code, refusal.about], ["Refusal", "unanswered", "m-1"]);
  });
});

describe("with a location prefix", () => {
  it("a refusal keeps its code and risks", () => {
    const { message, code, about, risks } = new Refusal("pool-emptied", "line 3 is the last", { risks: [risk] }).at(
      "lb-0",
    );
    assert.deepEqual([message, code, about, risks], ["lb-0: line 3 is the last", "pool-emptied", "lb-0", [risk]]);
  });
  it("the same line on two hosts gives two different refusals", () => {
    const [refusal, other] = [line.at("/etc/a").at("m-0"), line.at("/etc/a").at("m-1")];
    assert.deepEqual([refusal.message, refusal.about], ["m-0: /etc/a: etcd stands there twice", "m-0: /etc/a: line 3"]);
    assert.equal(refusal.isSameAs(other), false);
  });
});

describe("several refusals combined into one", () => {
  const both = [
    new Refusal("even-members", "four", { risks: ["even-members"] }),
    new Refusal("bare-pods", "a pod", { risks: [risk] }),
  ];
  it("keep all their messages and risks", () => {
    const { message, code, risks } = Refusal.ofAll("removal-unsafe", both);
    assert.deepEqual([message, code, risks], ["four; a pod", "removal-unsafe", ["even-members", risk]]);
  });
  it("can have a prefix that says what was refused", () =>
    assert.equal(Refusal.ofAll("member-not-removed", both, "not removed: ").message, "not removed: four; a pod"));
  it("report each missing risk once", () => assert.deepEqual(missingRisks([...both, ...both]), ["even-members", risk]));
});

describe("duplicate refusals", () => {
  const found = [
    line,
    new Refusal("key-duplicate", "the same in other words", { about: "line 3" }),
    new Refusal("key-duplicate", "etcd stands there twice", { about: "line 4" }),
    new Refusal("key-merged", "etcd stands there twice", { about: "line 3" }),
    line,
  ];
  it("have the same code and subject, whatever their messages, and the first is kept", () =>
    assert.deepEqual(dedupeRefusals(found), [found[0], found[2], found[3]]));
  it("are not found among different refusals", () =>
    assert.deepEqual(refusalTexts(dedupeRefusals(found.slice(1, 3))), refusalTexts(found.slice(1, 3))));
});
