/** Removes one host from every inventory in tests/fixtures/inventory, and checks exactly which lines change. */
import assert from "node:assert/strict";
import { readFileSync, readdirSync } from "node:fs";
import { describe, it } from "node:test";
import { detectInventoryFormat } from "../../../providers/formats/inventory/model/inventory.ts";
import { editInventory } from "./one-file.ts";

const folder = new URL("../../fixtures/inventory/", import.meta.url);
const fixtureText = (name: string): string => readFileSync(new URL(name, folder), "utf8");
const leaving = { name: "master-1.example.com", addresses: ["192.168.55.12"] };
const hostNamed = (name: string) => ({ name, addresses: [] });

interface ExpectedLines {
  readonly host?: { readonly name: string; readonly addresses: readonly string[] };
  /** Maps a 1-based line number to the lines that replace it, without line endings. */
  readonly lines: Readonly<Record<number, readonly string[]>>;
}
const linesGone = (...lines: number[]): ExpectedLines => ({
  lines: Object.fromEntries(lines.map((line) => [line, []])),
});

const corpus: Record<string, readonly ExpectedLines[]> = {
  "native-ha.ini": [
    {
      lines: {
        ...linesGone(28, 33, 40).lines,
        43: [
          "master-0.example.com openshift_node_group_name='node-config-master' # all masters",
          "master-2.example.com openshift_node_group_name='node-config-master' # all masters",
        ],
      },
    },
    {
      host: hostNamed("node-01.example.com"),
      lines: {
        45: ["node-[02:12].example.com openshift_node_group_name='node-config-compute' openshift_hostname_check=false"],
      },
    },
    {
      host: hostNamed("infra-b.example.com"),
      lines: { 44: ["infra-a.example.com openshift_node_group_name='node-config-infra'"] },
    },
  ],
  "glusterfs.ini": [linesGone(15, 20, 25, 33, 38)],
  "etcd-apart.ini": [
    linesGone(14, 21),
    { host: hostNamed("node-2.example.com"), lines: { 33: ["node-0.example.com", "node-4.example.com"] } },
  ],
  "single-master.ini": [linesGone(2, 21, 24)],
  "vendor.ini": [linesGone(8, 13, 19), { ...linesGone(9, 14, 20), host: hostNamed("master-2.example.com") }],
  "crlf-tabs.ini": [linesGone(5, 11, 14, 22)],
  "names.ini": [
    {
      lines: {
        ...linesGone(3, 8, 14).lines,
        17: ["192.168.55.[10:11]", "192.168.55.[13:14]"],
      },
    },
  ],
  "ranges-nasty.ini": [
    { host: hostNamed("m2"), lines: { 2: ["m1 k=1", "m3 k=1"], 16: ["m0", "m[4:10:2]"] } },
    {
      host: hostNamed("m-c.example.com"),
      lines: { 5: ["m-[a:b].example.com", "m-[d:e].example.com"], 6: ["m-a.example.com", "m-e.example.com"] },
    },
    {
      host: hostNamed("m002.example.com"),
      lines: {
        9: [
          "\"m001.example.com:2222\" a='b c' # quoted, with a port",
          "\"m003.example.com:2222\" a='b c' # quoted, with a port",
        ],
      },
    },
    { host: hostNamed("m09"), lines: { 10: ["m08", "m[10:12]"] } },
    {
      host: hostNamed("m2-b.example.com"),
      lines: { 13: ['m1-[a:c].example.com x="y # z"', 'm2-a.example.com x="y # z"', 'm2-c.example.com x="y # z"'] },
    },
    { host: hostNamed("m5"), lines: { 17: ["m[1:3:2]:22", "m[7:9:2]:22"] } },
    { host: hostNamed("m1"), lines: { 2: ["m[2:3] k=1"], 17: ["m[3:9:2]:22"], 20: [] } },
  ],
  "anchors.yml": [
    // The first master defines the anchor that the others use.
    {
      host: hostNamed("master-0.example.com"),
      lines: {
        ...linesGone(16, 17, 18).lines,
        21: [
          "              <<: &master",
          "                openshift_node_group_name: node-config-master",
          '                labels: [a, "b # c"]',
        ],
      },
    },
    {
      lines: {
        ...linesGone(20, 21, 22).lines,
        34: ["        lb: { hosts: { lb-0.example.com: { x: 1 } }, vars: { y: 1:30 } }"],
        37: [],
      },
    },
    {
      host: hostNamed("node-1.example.com"),
      lines: {
        30: [
          "            node-0.example.com: # compute",
          "              openshift_node_group_name: node-config-compute",
          "            node-2.example.com: # compute",
        ],
      },
    },
  ],
  "flow.json": [
    {
      lines: {
        7: ['          "master-0.example.com": { "ansible_host": "192.168.55.8" }'],
        8: [],
        11: ['      "etcd": { "hosts": { "master-0.example.com": {} } },'],
        ...linesGone(15, 16, 17, 18).lines,
      },
    },
  ],
  "vault.yml": [linesGone(13)],
  "nested.yaml": [
    { lines: { ...linesGone(4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 18, 23).lines, 22: ["          hosts: {}"] } },
  ],
  "aliases.ini": [linesGone(3, 8, 15)],
  "ose.ini": [linesGone(18, 24, 32)],
  "ose-crlf.ini": [linesGone(18, 24, 32)],
  "ose.yaml": [{ lines: { ...linesGone(12, 17, 25, 26, 27, 28, 29, 30, 31, 40).lines, 39: ["          hosts: {}"] } }],
  "ranges.ini": [{ host: hostNamed("late.test.example.com"), lines: { 16: [] } }],
};

describe("the fixture inventories", () => {
  for (const [name, all] of Object.entries(corpus))
    for (const { host = leaving, lines } of all)
      it(`${name} without ${host.name}`, () => {
        const before = fixtureText(name);
        const eol = before.includes("\r\n") ? "\r\n" : "\n";
        const expected = before
          .split(/(?<=\n)/)
          .flatMap((line, at) => lines[at + 1]?.map((each) => each + (line.endsWith("\n") ? eol : "")) ?? [line])
          .join("");
        const { text: after } = editInventory(before, detectInventoryFormat({ path: name, text: before }), [host]);
        assert.equal(after, expected);
        assert.equal(editInventory(after, detectInventoryFormat({ path: name, text: before }), [host]).text, after);
      });

  it("are all covered by these cases", () => assert.deepEqual(readdirSync(folder).sort(), Object.keys(corpus).sort()));
});
