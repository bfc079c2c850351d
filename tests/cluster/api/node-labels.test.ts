/** A Node's labels and taints, as the `oc` of 3.11 and later ones print them. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { readNodeMarks } from "../../../providers/cluster/api/node-labels.ts";

const marks = { labels: ["a.io/role=true", "empty="], taints: ["own=yes:NoSchedule", "bare=:NoExecute"] };

test("as Go prints them, without the taints that the cluster sets itself", () => {
  const taints =
    "[map[value:yes effect:NoSchedule key:own timeAdded:<nil>] map[effect:NoExecute key:bare timeAdded:2026-01-01T10:00:00Z] map[effect:NoSchedule key:node.kubernetes.io/unschedulable]]";
  assert.deepEqual(readNodeMarks("map[empty: a.io/role:true]", taints), marks);
});

test("as JSON", () => {
  const taints = '[{"effect":"NoSchedule","key":"own","value":"yes"},{"effect":"NoExecute","key":"bare"}]';
  assert.deepEqual(readNodeMarks('{"a.io/role":"true","empty":""}', taints), marks);
});

test("what could be taken for an option is no label", () => {
  assert.deepEqual(readNodeMarks("map[--all:true a:$(b)]", ""), { labels: [], taints: [] });
});
