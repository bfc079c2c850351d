/** Tests the checks of leaving nodes that the simulated cluster cannot trigger. */
import assert from "node:assert/strict";
import { it } from "node:test";
import { refuseTooManyNodes } from "../../providers/checks/shared-runs.ts";
import { withNodesLeaving } from "../../providers/engine/model/change-edits.ts";
import { asNodes } from "../../providers/formats/roles.ts";
import { refusalTexts } from "../../providers/formats/text/refusal.ts";
import { resourceChain } from "../../providers/resources/chain.ts";
import { runPreflightChecks } from "../../providers/resources/preflight/run-checks.ts";
import { workerAddresses, worldWithWorkers } from "../support/nodes-world.ts";
import { changeWithout, mastersOf } from "../support/world.ts";

it("more than a hundred nodes in one change are refused", () => {
  const refused = (count: number): string[] => refuseTooManyNodes(count).map(({ code }) => code);
  assert.deepEqual([refused(100), refused(101)], [[], ["nodes-too-many"]]);
});

it("Preflight waits while the pods' requests cannot be queried", () => {
  const change = withNodesLeaving(changeWithout(4, []), asNodes({ "node-1": workerAddresses["node-1"] ?? "" }));
  const world = { ...worldWithWorkers(), room: { unknown: "no answer" } };
  const { refusals, transient } = runPreflightChecks(world, change, mastersOf(4), resourceChain);
  assert.deepEqual(refusals, []);
  assert.match(
    refusalTexts(transient).join("\n"),
    /^Could not check whether the evicted pods fit on the remaining nodes\. No answer\./,
  );
});
