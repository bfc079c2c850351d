/** Reads the resources' own diffs from the output of `pulumi preview --diff`, without our plan page. */
import assert from "node:assert/strict";

/** Returns the added and deleted lines of each updated resource, by its name in the stack. */
export function resourceDiffs(output: string): Record<string, string> {
  const resource = /^ +~ pulumi-nodejs:\S+ \(update\)\n.*\n +\[urn=.*::(.*)\]\n((?: {6}.*\n)*)/gm;
  const diffs = Array.from(output.matchAll(resource), ([, name = "", text = ""]) => [
    name,
    (text.match(/^ +[-+] .*/gm) ?? []).join("\n"),
  ]);
  return Object.fromEntries(diffs) as Record<string, string>;
}

/** Asserts on every diff of a retirement of masters that hold no CA. `others` are the other resources to update. */
export function assertRetirementDiffs(output: string, host: string, others: readonly string[] = []): void {
  const diffs = resourceDiffs(output);
  const pool = (name: string) => `${name}: remove .*${host}.* from the pools`;
  const expected = {
    preflight: `^ +- ${host}\\.example\\.com: `,
    backup: "back up: \\d masters",
    snapshot: "back up etcd: snapshot on master-\\d",
    controllers: `stop the controllers.*${host}|${host}.*stop the controllers`,
    "lb-0.example.com": pool("lb-0"),
    "lb-1.example.com": pool("lb-1"),
    drain: `drain: .*${host}`,
    "static-pods": `stop the API server.*${host}|${host}.*stop the API server`,
    etcd: `etcd: remove member .*[0-9a-f]{8,16} \\(${host}\\)`,
    "master-config": "restart API: master-\\d",
    flannel: "update etcd endpoints",
    endpoints: "kubernetes service",
    nodes: `node: .*${host}.*delete the Node`,
    inventory: `remove .*${host}.* from every group`,
    report: "check cluster health",
  };
  assert.deepEqual(Object.keys(diffs).sort(), [...Object.keys(expected), ...others].sort());
  for (const [name, pattern] of Object.entries(expected)) {
    const diff = diffs[name] ?? "";
    assert.match(diff, new RegExp(pattern, "m"), name);
    assert.ok(diff.split("\n").length <= 8, diff);
    if (name !== "preflight") assert.doesNotMatch(diff, /^ +- /m, "a diff shows an old value");
  }
  assert.doesNotMatch(output, /\(refresh\)\n.*\n.*\n +--outputs:--/, "the refresh shows old outputs");
}
