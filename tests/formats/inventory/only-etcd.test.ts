/** Tests a host that leaves `[etcd]` but remains in its other groups. */
import assert from "node:assert/strict";
import { it } from "node:test";
import type { InventoryFormat } from "../../../providers/formats/inventory/model/inventory.ts";
import { editInventory } from "./one-file.ts";

const host = { name: "b", addresses: ["192.0.2.2"], onlyEtcd: true } as const;
const edited = (text: string, form: InventoryFormat = "ini"): string => editInventory(text, form, [host]).text;

it("keeps the host's lines in other groups", () => {
  assert.equal(
    edited("[masters]\na\nb x=1\n[etcd]\nh[1:2]\nb\n[nodes]\nb\n"),
    "[masters]\na\nb x=1\n[etcd]\nh[1:2]\n[nodes]\nb\n",
  );
  const yaml = "masters:\n  hosts:\n    a:\n    b:\netcd:\n  hosts:\n    a:\n";
  assert.equal(edited(`${yaml}    b:\n`, "yaml"), yaml);
});

it("completely removes a dedicated etcd host, also from a child group of [etcd] and under an alias", () => {
  assert.equal(
    edited("[etcd:children]\neast\n[east]\na\nsecond ansible_host=192.0.2.2\n"),
    "[etcd:children]\neast\n[east]\na\n",
  );
});

it("removes a retired master from every group in the same edit", () => {
  const { text } = editInventory("[masters]\na\nb\nc\n[etcd]\na\nb\nc\n", "ini", [host, { name: "c", addresses: [] }]);
  assert.equal(text, "[masters]\na\nb\n[etcd]\na\n");
});

it("refuses if [etcd] gets its hosts from [masters]", () => {
  assert.throws(
    () => edited("[masters]\na\nb\n[etcd:children]\nmasters\n"),
    /in \[etcd\] through the child group \[masters\]\. List the etcd hosts directly/,
  );
});

it("refuses if another role gets its hosts from [etcd], or shares its lines", () => {
  assert.throws(
    () => edited("[etcd]\na\nb\n[nodes:children]\netcd\n"),
    /\[etcd\] and \[nodes\] share one line .* from both groups/,
  );
  assert.throws(
    () => edited("masters:\n  hosts: &all\n    a:\n    b:\netcd:\n  hosts: *all\n", "yaml"),
    /\[etcd\] and \[masters\] share one line .* from both groups/,
  );
});

it("refuses if the host would lose a variable that its other roles may need", () => {
  assert.throws(
    () => edited("[etcd]\na\nb ansible_user=ops\n[nodes]\nb\n"),
    /ansible_user, which is set only on its line in \[etcd\]/,
  );
});
