/** Runs the counting script with a fake `oc` that responds like an unhealthy cluster. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { describeUnreadKinds, objectCountsProbe, parseObjectCounts } from "../../../providers/cluster/drill/objects.ts";
import { QueryFailed } from "../../../providers/formats/facts.ts";

const folder = mkdtempSync(join(tmpdir(), "objects-"));
after(() => rmSync(folder, { recursive: true }));
const uid = "0f0e0d0c-0b0a-0908-0706-050403020100";

function countedWith(cases: string, server?: string): ReturnType<typeof parseObjectCounts> {
  writeFileSync(
    join(folder, "oc"),
    `#!/bin/sh\ncase $1 in --server=*) shift ;; esac\ncase $3 in\n${cases}\nnamespace) printf ${uid} ;;\n*) echo '{"items":[]}' ;; esac\n`,
    { mode: 0o755 },
  );
  return parseObjectCounts(
    execFileSync("sh", ["-c", objectCountsProbe(server)], {
      env: { PATH: `${folder}:/usr/bin:/bin` },
      encoding: "utf8",
    }),
  );
}

test("counts rows despite warnings, and reports truncated lists and kinds that only the live cluster has", () => {
  const booted = countedWith(`*/nodes?*) echo 'Warning: old' >&2; echo '{"items":[{},{},{}]}' ;;
*/secrets?*continue=*) echo 'Error from server: no matching prefix found' >&2; exit 1 ;;
*/secrets?*) echo '{"metadata":{"continue":"t"},"items":[{}]}' ;;
*/routes?*) echo "Error from server (NotFound): the server could not find the requested resource" >&2; exit 1 ;;`);
  assert.ok("counts" in booted);
  assert.deepEqual(
    ["Nodes", "pods", "secrets", "routes"].map((kind) => booted.counts[kind]),
    [3, 0, undefined, undefined],
  );
  const secrets = "secrets (Error from server: no matching prefix found)";
  assert.deepEqual(describeUnreadKinds(booted, undefined), [secrets]);
  assert.deepEqual(describeUnreadKinds(booted, { cluster: uid, counts: { routes: 2 }, unread: {} }), [
    "routes (the restored API server does not have this resource type)",
    secrets,
  ]);
});

test("counts the lines of `oc get` in a sandbox", () => {
  const cases = `nodes) echo 'Warning: old' >&2; seq 3 ;;
secrets) seq 500; echo 'no matching prefix found' >&2; exit 1 ;;
routes.*) echo "error: the server doesn't have a resource type" >&2; exit 1 ;;`;
  const booted = countedWith(cases, "https://localhost");
  assert.ok("counts" in booted);
  assert.deepEqual([booted.counts["Nodes"], booted.unread], [3, { secrets: "no matching prefix found" }]);
});

test("reports oc's error if the API does not respond", () => {
  assert.deepEqual(countedWith("*) echo 'The connection was refused' >&2; exit 1 ;;"), {
    unreachable: "The connection was refused",
  });
  assert.throws(() => parseObjectCounts("garbage"), QueryFailed);
});
