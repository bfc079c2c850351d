/** Checks the failures that pods may see through the `kubernetes` Service in a retirement (see docs/guarantees.md). */
import assert from "node:assert/strict";
import type { ServiceLoadResult } from "../../lab/service-load.ts";

/** Assumes four requests per second, while five API servers stop once each. */
export function assertOnlyStoppedApisFailed({ requests, failed, unexplained }: ServiceLoadResult): void {
  assert.deepEqual(unexplained, []);
  assert.ok(requests > 100, `only ${requests} requests`);
  // Each address gets about one request per second. Without the second withdrawal, it would be listed for 15 to 25 s.
  assert.ok(failed.length < 30, failed.join("\n"));
}
