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
  // The line about a resource's work has no value in a saved plan.
  const line = (key: string, text: string): string =>
    `^ +\\+ step ${key} *: (?:\\[unknown\\]|".*(?:${text}|listed in the plan).*")$`;
  const removed = (what: string): string => `^(?: +- ${what} \\S+ \\(.+\\) *: \\{\\}\\n?)+$`;
  const expected = {
    preflight: `^ +- ${host}\\.example\\.com: `,
    backup: line("back up", "\\d masters"),
    snapshot: line("back up etcd", "snapshot on master-\\d"),
    controllers: line("controllers", host),
    "lb-0.example.com": removed("server"),
    "lb-1.example.com": removed("server"),
    drain: line("drain", host),
    "static-pods": line("stop API", host),
    etcd: removed("member"),
    "master-config": line("restart API", "master-\\d"),
    flannel: line("flannel", "update etcd endpoints"),
    endpoints: line("endpoints", "kubernetes service"),
    nodes: line("node", "delete the Node"),
    inventory: removed("host"),
    report: line("verify", "check cluster health"),
  };
  assert.deepEqual(Object.keys(diffs).sort(), [...Object.keys(expected), ...others].sort());
  for (const [name, pattern] of Object.entries(expected)) {
    const diff = diffs[name] ?? "";
    assert.match(diff, new RegExp(pattern), name);
    if (pattern.includes("- ")) assert.ok(diff.includes(` ${host}.example.com`), diff);
    assert.doesNotMatch(diff, /\.\.\."/, "Pulumi has cut off a value");
  }
  assert.doesNotMatch(output, /^ {2}[-+] \w+ *: /m, "an input has replaced an output of the stack");
  assert.doesNotMatch(output, /\(refresh\)\n.*\n.*\n +--outputs:--/, "the refresh shows old outputs");
}
