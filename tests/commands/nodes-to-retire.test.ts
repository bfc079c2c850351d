/** Which nodes the history's message names. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { it } from "node:test";
import { nodesToRetire } from "../../commands/nodes-to-retire.ts";

function namedNodes(deployment: unknown, config: Readonly<Record<string, object>>): Promise<string[]> {
  return nodesToRetire((verb, _what, key = "") => {
    if (verb === "stack") return Promise.resolve({ deployment });
    const objectValue = config[key.replace("openshift-masters:", "")];
    return objectValue ? Promise.resolve({ objectValue }) : Promise.reject(new Error("configuration key not found"));
  }, []);
}

const [a, b] = [{ address: "192.0.2.1" }, { address: "192.0.2.2" }];
const stateWith = (preflight: object = {}) => ({
  resources: [
    { type: "pulumi:pulumi:Stack" },
    { type: "pulumi-nodejs:dynamic/openshift:Preflight", inputs: preflight },
    { type: "pulumi-nodejs:dynamic/openshift:FlannelNetwork", inputs: { __nodes: { a: a.address, b: b.address } } },
  ],
});

it("a deleted line is named, also the last, and also after a blocked drain", async () => {
  assert.deepEqual(await namedNodes(stateWith(), { nodes: { a, b } }), []);
  assert.deepEqual(await namedNodes(stateWith(), { nodes: { a } }), ["b"]);
  assert.deepEqual(await namedNodes(stateWith(), {}), ["a", "b"]);
  assert.deepEqual(await namedNodes(stateWith({ __knownNodes: { a }, __nodesOut: { b } }), { nodes: { a } }), ["b"]);
});

it("a line that is renamed or moved is not", async () => {
  for (const config of [
    { nodes: { a, other: b } },
    { nodes: { a, b: { address: "192.0.2.3" } } },
    { nodes: { a }, masters: { b } },
    { nodes: { a }, etcd: { hosts: { b } } },
    { nodes: { a }, loadBalancers: { lb: b, vip: { kind: "command" } } },
  ])
    assert.deepEqual(await namedNodes(stateWith(), config), [], JSON.stringify(config));
});

it("a host of etcd that was a node besides is named, and one that moved there in an unfinished run is not", async () => {
  const [config, etcdHosts] = [{ nodes: { a }, etcd: { hosts: { b } } }, { b: b.address }];
  assert.deepEqual(await namedNodes(stateWith({ etcdHosts, __knownNodes: { a, b } }), config), ["b"]);
  assert.deepEqual(await namedNodes(stateWith({ etcdHosts, __knownNodes: { a }, __nodesOut: { b } }), config), ["b"]);
  assert.deepEqual(await namedNodes(stateWith({ etcdHosts, __knownNodes: { a } }), config), []);
});

it("the states of earlier releases have their lists too", async () => {
  for (const name of ["released-3785390.json", "released-ede7d90.json"]) {
    const text = readFileSync(join(import.meta.dirname, "../fixtures/states", name), "utf8");
    const { checkpoint } = JSON.parse(text) as { checkpoint: { latest: unknown } };
    assert.match((await namedNodes(checkpoint.latest, {})).join(), /^node-0\./, name);
  }
});
