/** What pods may see of a retirement through the `kubernetes` service; docs/limits.md states it. */
import assert from "node:assert/strict";
import type { ServiceLoadResult } from "../../lab/service-load.ts";

/** For four requests a second, while five APIs stop once each. */
export function assertOnlyStoppedApisFailed({ requests, failed, unexplained }: ServiceLoadResult): void {
  assert.deepEqual(unexplained, []);
  assert.ok(requests > 100, `only ${requests} requests`);
  // An address gets about one request a second. Without the second withdrawal, each would stay for 15 to 25 s.
  assert.ok(failed.length < 30, failed.join("\n"));
}
