/** Tests a node that leaves every group except `[etcd]`. */
import assert from "node:assert/strict";
import { it } from "node:test";
import type { InventoryFormat } from "../../../providers/formats/inventory/model/inventory.ts";
import { editInventory } from "./one-file.ts";

const host = { name: "b", addresses: ["192.0.2.2"], keeps: ["etcd"] } as const;
const edited = (text: string, form: InventoryFormat = "ini"): string => editInventory(text, form, [host]).text;
const isRefused = (text: string, message: RegExp, form?: InventoryFormat): void =>
  assert.throws(() => edited(text, form), { code: "group-shared", message });

it("keeps the host's line in [etcd] or a child group, removes its other lines and node variables, and is idempotent", () => {
  const etcd = "[etcd:children]\neast\n[east]\na\nb etcd_ip=192.0.2.2\n";
  const after = edited(`${etcd}[nodes]\n[a:c] openshift_node_group_name=x\n[infra]\nb\n`);
  assert.equal(after, `${etcd}[nodes]\na openshift_node_group_name=x\nc openshift_node_group_name=x\n[infra]\n`);
  assert.equal(edited(after), after);
});

it("keeps a line that only sets variables for the host", () => {
  const top = "all:\n  hosts:\n    b: { ansible_user: ops }\n  children:\n    etcd:\n      hosts:\n        b:\n";
  const nodes = "    nodes:\n      hosts:\n        a:\n";
  assert.equal(edited(`${top}${nodes}        b:\n`, "yaml"), top + nodes);
  assert.equal(edited("b ansible_user=ops\n[etcd]\nb\n[nodes]\nb\n"), "b ansible_user=ops\n[etcd]\nb\n[nodes]\n");
});

it("completely removes an alias that is used only for the node", () => {
  assert.equal(edited("[etcd]\nb\n[nodes]\nworker ansible_host=192.0.2.2\n"), "[etcd]\nb\n[nodes]\n");
});

it("refuses if one line puts the host into both groups", () => {
  const both =
    /Cannot keep b in \[etcd\] and remove it from its other inventory groups\. The host would still be in \[nodes\]/;
  isRefused("[etcd]\nb\n[nodes:children]\netcd\n", both);
  isRefused("[infra]\nb\n[nodes:children]\ninfra\n[etcd:children]\ninfra\n", both);
  isRefused(
    "etcd:\n  hosts: &all\n    a:\n    b:\nnodes:\n  hosts: *all\n",
    /\[etcd\] and another group share one line .* would remove the host from both groups/,
    "yaml",
  );
});

it("refuses if the host would lose a connection variable, unless its line in [etcd] sets the same value", () => {
  isRefused(
    "[etcd]\nb\n[nodes]\nb ansible_host=192.0.2.2\n",
    /lose the variable ansible_host, which comes from a group that it leaves/,
  );
  const nodes = "[nodes]\nb\n[nodes:vars]\nansible_user=ops\nzone=a\n";
  isRefused(`[etcd]\nb\n${nodes}`, /lose the variable ansible_user, which comes from a group that it leaves/);
  assert.doesNotMatch(edited(`[etcd]\nb ansible_user=ops\n${nodes}`), /^b$/m);
});

it("a master that remains a load balancer keeps only [lb], and needs its address in that group", () => {
  const master = { ...host, keeps: ["lb"] } as const;
  const inventory = (lines: string, lb: string): string =>
    `[masters]\na\n${lines}[etcd:children]\nmasters\n[lb]\n${lb}\n`;
  const line = "b ansible_host=192.0.2.2 openshift_master_debug_level=4\n";
  for (const lb of ["b ansible_host=192.0.2.2", "alias ansible_host=192.0.2.2"])
    assert.equal(editInventory(inventory(line, lb), "ini", [master]).text, inventory("", lb));
  assert.throws(
    () => editInventory(inventory(line, "b"), "ini", [master]),
    /Set ansible_host on the host's line in \[lb\]/,
  );
  assert.throws(
    () => editInventory("[masters]\na\nb\n[lb:children]\nmasters\n", "ini", [master]),
    /would still be in \[masters\]/,
  );
});
