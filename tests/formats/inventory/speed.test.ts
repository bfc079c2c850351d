import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { InventoryTexts } from "../../../providers/formats/inventory/texts.ts";
import { cpuMilliseconds } from "../../support/cpu-time.ts";
import { largeInventory } from "./large.ts";
import { dropFromInventory, editInventory } from "./one-file.ts";

const leaving = { name: "master-1.example.com", addresses: ["10.255.0.1"] };

describe("an inventory of 5,000 hosts", () => {
  const { text, gone } = largeInventory(5000);
  const lines = text.split("\n");

  it("loses exactly the intended lines", () => {
    const { text: after } = editInventory(text, "ini", [leaving]);
    assert.equal(after, lines.filter((_, at) => !gone.includes(at + 1)).join("\n"));
    assert.deepEqual(
      dropFromInventory(text, leaving, "ini").dropped.map(({ line }) => line),
      gone,
    );
  });

  // The limit is several times the usual duration, since machines differ. Worse than linear time exceeds it by far.
  it("is edited quickly", () => {
    const took = cpuMilliseconds(400, () => dropFromInventory(text, leaving, "ini"));
    assert.ok(took < 400, `${took.toFixed(0)} ms`);
  });

  it("is edited and verified in less than 800 ms, and a repeated edit is cached", () => {
    let runs = 0;
    const took = cpuMilliseconds(800, () => editInventory(`${text}# ${(runs += 1)}\n`, "ini", [leaving]));
    assert.ok(took < 800, `${took.toFixed(0)} ms`);
    const texts = new InventoryTexts([{ path: "hosts", text }]);
    texts.planEdits([leaving], []);
    const again = cpuMilliseconds(5, () => texts.planEdits([leaving], []));
    assert.ok(again < 5, `${again.toFixed(1)} ms`);
  });
});
