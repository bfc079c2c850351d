/** Tests how programs from a local folder are installed on the lab's hosts. */
import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { programVolumes } from "../../lab/programs.ts";

test("each program replaces the lab's own on the right hosts, and is read-only there", async (t) => {
  const folder = mkdtempSync(join(tmpdir(), "programs-"));
  t.after(() => rmSync(folder, { recursive: true }));
  for (const name of ["oc", "haproxy", "haproxy-systemd-wrapper", "openshift"])
    writeFileSync(join(folder, name), "#!/bin/sh\n", { mode: 0o755 });
  const given = { etcd: "3.4", folder } as const;
  const [master, balancer] = [await programVolumes("master-0", given), await programVolumes("lb-0", given)];
  assert.ok(master.includes(`${folder}/oc:/usr/local/bin/oc:ro`));
  assert.ok(master.includes(`${folder}:/opt/lab/programs:ro`), "openshift is looked for there by the static pods");
  assert.ok(!master.some((word) => word.includes("haproxy")));
  const wrapper = "haproxy-systemd-wrapper";
  assert.deepEqual(
    balancer.filter((word) => word !== "-v"),
    [
      `${folder}:/opt/lab/programs:ro`,
      `${folder}/haproxy:/usr/sbin/haproxy:ro`,
      `${folder}/${wrapper}:/usr/sbin/${wrapper}:ro`,
    ],
  );
  assert.deepEqual(await programVolumes("node-0", { etcd: "3.4" }), []);
});
