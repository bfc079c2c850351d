/** An inventory may mix UTF-8 values with a Latin-1 comment. Every byte outside an edit stays the same. */
import assert from "node:assert/strict";
import { it } from "node:test";
import { editsOfStep } from "../../../providers/engine/pages/steps.ts";
import { fileFromBytes, fileWithText } from "../../../providers/formats/facts.ts";
import { InventoryTexts } from "../../../providers/formats/inventory/texts.ts";
import { sha256Hex } from "../../../providers/formats/text/sha256.ts";
import { ansibleInventory } from "../../../providers/resources/ansible-inventory/resource.ts";
import { changeWithout, healthyWorld, inventoryText, master } from "../../support/world.ts";

const latin1Comment = Buffer.from("# geändert von Jürgen\n", "latin1");
const withComment = (text: string): Buffer => Buffer.concat([latin1Comment, Buffer.from(text)]);
const withSite = (site: string): string => inventoryText(4).replace(`${master(3)}\n`, `${master(3)} site=${site}\n`);

/** Returns the hash that the inventory has after the planned edit. */
function hashAfterEdit(bytes: Buffer, leaving: readonly number[], copy?: Buffer): string {
  const file = fileFromBytes("/srv/hosts", bytes);
  const former = copy ? [fileFromBytes("/srv/hosts.before-101010-abcdef.cfg", copy)] : [];
  const world = { ...healthyWorld(4), inventory: { texts: new InventoryTexts([{ ...file, former }]) } };
  const [edit] = ansibleInventory.plan(world, changeWithout(4, leaving)).flatMap(editsOfStep);
  return fileWithText(file, edit?.after ?? assert.fail("no edit")).sha256;
}

it("restores a UTF-8 value from a copy that has a Latin-1 comment", () => {
  const hash = hashAfterEdit(Buffer.from(inventoryText(3)), [], withComment(withSite("Zürich")));
  assert.equal(hash, sha256Hex(withSite("Zürich")));
});

it("restores a UTF-8 value into a file that has got a Latin-1 comment since", () => {
  const hash = hashAfterEdit(withComment(inventoryText(3)), [], Buffer.from(withSite("Łódź")));
  assert.equal(hash, sha256Hex(withComment(withSite("Łódź"))));
});

it("accepts a UTF-8 Å beside a Latin-1 comment, and changes neither", () => {
  const bytesWith = (masters: number) => withComment(`${inventoryText(masters)}[all:vars]\nsite=Århus\n`);
  assert.equal(hashAfterEdit(bytesWith(4), [3]), sha256Hex(bytesWith(3)));
});
