/** Runs the completion script in bash, as if the user had pressed Tab at the end of a line. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { test } from "node:test";
import { completionScript } from "../../commands/completion.ts";
import { writeProject } from "./cli.ts";

const cwd = writeProject({
  "Pulumi.prod.yaml": "config:\n  openshift-masters:masters:\n    m0: { address: a }\n    m1:\n      address: b\n",
  "Pulumi.staging.yaml": "",
});

function complete(line: string): string {
  const press =
    'COMP_WORDS=("$@"); COMP_CWORD=$(($# - 1)); $(complete -p "$1" | sed "s/.*-F //; s/ .*//"); echo "${COMPREPLY[*]}"';
  return execFileSync("bash", ["-c", `${completionScript([])}${press}`, "bash", ...line.split(" ")], {
    cwd,
    encoding: "utf8",
  }).trim();
}

for (const [line, choices] of [
  ["npx open", "openshift-masters"],
  ["npx openshift-masters doc", "doctor"],
  ["openshift-masters doctor --str", "--strict"],
  ["npx openshift-masters backup ch", "check"],
  ["npx openshift-masters stack h", "history"],
  ["npx openshift-masters up --stack ", "prod staging"],
  ["npx openshift-masters recover --gone ", "m0 m1"],
  ["npx eslint doc", ""],
] as const)
  test(`${line}<Tab>`, () => assert.equal(complete(line), choices));
