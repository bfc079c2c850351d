import assert from "node:assert/strict";
import { test } from "node:test";
import { parseLabelsAndTaints } from "../../../providers/cluster/api/node-labels.ts";
import { rowOf } from "../../support/oc-output.ts";

const marksOf = (label: string[], taint: string[]) =>
  parseLabelsAndTaints(new URLSearchParams(rowOf({ label, taint }).trim()));

test("reads labels and taints, without the taints that the cluster sets itself", () => {
  const taints = ["own yes NoSchedule", "bare  NoExecute", "node.kubernetes.io/unschedulable  NoSchedule"];
  assert.deepEqual(marksOf(["empty ", "a.io/role true"], taints), {
    labels: ["a.io/role=true", "empty="],
    taints: ["own=yes:NoSchedule", "bare=:NoExecute"],
  });
});

test("ignores a label that could be taken for an option or a command", () => {
  assert.deepEqual(marksOf(["--all true", "a $(b)"], []), { labels: [], taints: [] });
});
