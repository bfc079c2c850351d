import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { parse } from "yaml";
import { z } from "zod";
import { programRoot } from "../../providers/formats/text/own-command.ts";
import { stackSchema } from "../../scripts/manual/stack-schema.ts";
import { renderTerminal } from "../../scripts/manual/terminal-picture.ts";

const stackFile = z.fromJSONSchema(stackSchema());
const isValid = (key: string, value: unknown): boolean =>
  stackFile.safeParse({ config: { [`openshift-masters:${key}`]: value } }).success;

test("the schema accepts the example stack, and what Pulumi itself writes into a stack's file", () => {
  const example = parse(readFileSync(join(programRoot, "Pulumi.prod.yaml"), "utf8")) as { config: object };
  stackFile.parse({ encryptionsalt: "v1:abc", config: { ...example.config, "pulumi:tags": { team: "ops" } } });
  const secret = { secure: "v1:abc" };
  assert.ok(isValid("ssh", { agent: true, sshPassphrase: secret }));
  assert.ok(
    isValid("loadBalancers", { f5: { kind: "command", set: "a", verify: "b", environment: { PASS: secret } } }),
  );
  assert.ok(isValid("retireNodes", "true"));
  assert.ok(isValid("nodes", null));
  assert.ok(isValid("etcd", { hosts: null }));
});

test("the schema rejects a misspelled key, a missing address, a wrong value and an unknown risk", () => {
  for (const [key, value] of [
    ["ssh", { usr: "root" }],
    ["masters", { "master-0": {} }],
    ["masters", null],
    ["restart", "never"],
    ["drain", { timeout: 1 }],
    ["acknowledge", ["everything"]],
  ] as const)
    assert.ok(!isValid(key, value), `${key}: ${JSON.stringify(value)}`);
});

test("the schema rejects a setting at the top level", () =>
  assert.ok(!stackFile.safeParse({ config: {}, "openshift-masters:credentials": "destroy" }).success));

test("the picture of a terminal has each line as text, with markup escaped", () => {
  const picture = renderTerminal("$ up <host>\n\n  done & verified\n", "A run");
  assert.deepEqual(
    [...picture.matchAll(/<text [^>]*>(.*)<\/text>/g)].map(([, text]) => text),
    ["$ up &#60;host&#62;", "  done &#38; verified"],
  );
});
