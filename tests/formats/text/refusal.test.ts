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
const duplicateKey = { summary: "The key etcd is set twice." };
const line = new Refusal("key-duplicate", duplicateKey, { about: "line 3" });

describe("a refusal", () => {
  it("has a code, a subject and risks", () => {
    const explanation = { summary: "m-1 has data.", details: "It would be lost.", fix: "Copy it." };
    const { name, message, code, about, risks } = new Refusal("local-data", explanation, {
      about: "m-1",
      risks: [risk],
    });
    assert.deepEqual([name, code, about, risks], ["Refusal", "local-data", "m-1", [risk]]);
    assert.equal(message, "m-1 has data. It would be lost. Copy it.");
  });
  it("may have no subject and no risks", () => {
    const refusal = new Refusal("etcd-down", { summary: "No member responds." });
    assert.deepEqual([refusal.about, refusal.risks], ["", []]);
    assert.equal("cause" in refusal, false);
  });
  it("keeps its cause", () => {
    const cause = new Error("EACCES");
    assert.equal(new Refusal("private-key", { summary: "Could not read the key." }, { cause }).cause, cause);
  });
  it("is the base class of FactsUnavailable", () => {
    const refusal = new FactsUnavailable({ summary: "Could not query m-1." }, { about: "m-1" });
    assert.ok(refusal instanceof Refusal);
    assert.deepEqual([refusal.name, refusal.code, refusal.about], ["Refusal", "facts-unavailable", "m-1"]);
  });
});

describe("with a location prefix", () => {
  it("a refusal keeps its code and risks", () => {
    const refusal = new Refusal("pool-emptied", { summary: "The pool would be empty." }, { risks: [risk] });
    const { message, code, about, risks } = refusal.at("lb-0");
    assert.deepEqual([message, code, about, risks], ["lb-0: The pool would be empty.", "pool-emptied", "lb-0", [risk]]);
  });
  it("the same line on two hosts gives two different refusals", () => {
    const [refusal, other] = [line.at("/etc/a").at("m-0"), line.at("/etc/a").at("m-1")];
    assert.deepEqual(
      [refusal.message, refusal.about],
      ["m-0: /etc/a: The key etcd is set twice.", "m-0: /etc/a: line 3"],
    );
    assert.equal(refusal.isSameAs(other), false);
  });
});

describe("the remedies of a refusal", () => {
  const refusal = new Refusal(
    "local-data",
    { summary: "Data would be lost." },
    { about: "m-1", risks: [risk], remedies: ["repair", { do: "manual" }] },
  );
  const expected = [{ do: "acknowledge", risk }, { do: "repair", hosts: ["m-1"] }, { do: "manual" }];
  it("include its risks, and apply to its host by default", () => assert.deepEqual(refusal.remedies, expected));
  it("stay the same when the refusal gets a location or is combined with others", () => {
    for (const { remedies, risks } of [refusal.at("lb-0"), Refusal.ofAll("removal-unsafe", [refusal, line], "Unsafe.")])
      assert.deepEqual([remedies, risks], [expected, [risk]]);
  });
});

describe("several refusals combined into one", () => {
  const both = [
    new Refusal("even-members", { summary: "Four members would remain." }, { risks: ["even-members"] }),
    new Refusal("bare-pods", { summary: "A pod has no controller." }, { risks: [risk] }),
  ];
  it("keep all their messages and risks", () => {
    const { explanation, code, risks } = Refusal.ofAll("removal-unsafe", both, "The removal is not safe.");
    assert.deepEqual(explanation.details, ["- Four members would remain.", "- A pod has no controller."]);
    assert.deepEqual([code, risks], ["removal-unsafe", ["even-members", risk]]);
  });
  it("start with a summary that says what was refused", () =>
    assert.equal(
      Refusal.ofAll("member-not-removed", both, "The member was not removed.").message,
      "The member was not removed.\n- Four members would remain.\n- A pod has no controller.",
    ));
  it("report each missing risk once", () => assert.deepEqual(missingRisks([...both, ...both]), ["even-members", risk]));
});

describe("duplicate refusals", () => {
  const found = [
    line,
    new Refusal("key-duplicate", { summary: "The same problem, in other words." }, { about: "line 3" }),
    new Refusal("key-duplicate", duplicateKey, { about: "line 4" }),
    new Refusal("key-merged", duplicateKey, { about: "line 3" }),
    line,
  ];
  it("have the same code and subject, whatever their messages, and the first is kept", () =>
    assert.deepEqual(dedupeRefusals(found), [found[0], found[2], found[3]]));
  it("are not found among different refusals", () =>
    assert.deepEqual(refusalTexts(dedupeRefusals(found.slice(1, 3))), refusalTexts(found.slice(1, 3))));
});
