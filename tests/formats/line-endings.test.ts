/** A carriage return without a line feed looks like a line break in an editor, but our readers do not split there. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { it } from "node:test";
import { parseInitialCluster } from "../../providers/formats/etcd/conf.ts";
import { parseFlannelEndpoints } from "../../providers/formats/flanneld.ts";
import { HaproxyConfig } from "../../providers/formats/haproxy/config.ts";
import { parseInventoryOption } from "../../providers/formats/inventory/ansible-cfg.ts";

const fixture = (name: string): string => readFileSync(new URL(`../fixtures/${name}`, import.meta.url), "utf8");

const readers: Record<string, { text: string; read: (text: string) => unknown }> = {
  "etcd.conf": { text: fixture("etcd.conf"), read: parseInitialCluster },
  flanneld: { text: fixture("flanneld"), read: parseFlannelEndpoints },
  "haproxy.cfg": {
    text: fixture("haproxy/forms/options.cfg"),
    read: (text) => new HaproxyConfig([{ path: "haproxy.cfg", text }]).servers.map(({ name }) => name),
  },
  "ansible.cfg": {
    text: "# site\n[defaults]\ninventory = /srv/hosts\n",
    read: (text) => parseInventoryOption(text, "ansible.cfg"),
  },
};

for (const [name, { text, read }] of Object.entries(readers)) {
  it(`${name} with CR line endings is refused, instead of being read as empty`, () => {
    assert.throws(() => read(`# edited\n${text.replaceAll("\n", "\r")}`), {
      name: "Refusal",
      code: "encoding",
      message: /line 2: .*carriage return \(CR\).*Save the file with LF line endings/s,
    });
  });

  it(`${name} is read as before if a CR hides no setting`, () => {
    assert.deepEqual(read(`# edited\r# twice\r\r\n${text.replaceAll("\n", "\r\n")}`), read(text));
  });
}
