/** Checks of leaving nodes that the simulated cluster cannot reach. */
import assert from "node:assert/strict";
import { it } from "node:test";
import { withNodesLeaving } from "../../providers/openshift/host/change-edits.ts";
import { asNodes } from "../../providers/openshift/host/roles.ts";
import { judgeChange } from "../../providers/preflight/judge.ts";
import { refuseManyNodes } from "../../providers/preflight/shared-runs.ts";
import { refusalTexts } from "../../providers/text/refusal.ts";
import { workerAddresses, worldWithWorkers } from "../change/nodes-world.ts";
import { changeWithout, mastersOf } from "../change/world.ts";

it("more than a hundred nodes in one change are refused", () => {
  const refused = (count: number): string[] => refuseManyNodes(count).map(({ code }) => code);
  assert.deepEqual([refused(100), refused(101)], [[], ["nodes-too-many"]]);
});

it("Preflight waits while the pods' requests cannot be queried", () => {
  const change = withNodesLeaving(changeWithout(4, []), asNodes({ "node-1": workerAddresses["node-1"] ?? "" }));
  const world = { ...worldWithWorkers(), room: { unknown: "no answer" } };
  const { refusals, passing } = judgeChange(world, change, mastersOf(4));
  assert.deepEqual(refusals, []);
  assert.match(refusalTexts(passing).join("\n"), /could not be asked/);
});
