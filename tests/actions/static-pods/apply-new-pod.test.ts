/** Runs the scripts in the local shell, on a pod folder below a temporary root. */
import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, readFileSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { endBackOff, readHostTime } from "../../../providers/actions/static-pods/apply-new-pod.ts";
import { withRestartAnnotation } from "../../../providers/cluster/master/restart-annotation.ts";
import { masterPaths } from "../../../providers/cluster/paths.ts";
import type { RemoteHost } from "../../../providers/remote/host/host.ts";
import { localRunner } from "../../../providers/remote/machine/local-host.ts";

const now = 1_800_000_000;
const stock = "kind: Pod\nmetadata:\n  name: master-etcd\n";
const annotatedAgo = (seconds: number): string => withRestartAnnotation(stock, `${now - seconds}-earlier`) ?? "";
const pgrepExits = { running: 0, crashed: 1, unknown: 127 };

const cases: readonly (readonly [string, path: string, text: string, keyof typeof pgrepExits, isNew: boolean])[] = [
  ["a disabled pod", "disabled/apiserver.yaml", stock, "running", true],
  ["a disabled pod that was just started", "disabled/etcd.yaml", annotatedAgo(5), "crashed", true],
  ["a disabled pod whose manifest cannot be edited", "disabled/etcd.yaml", "{ metadata: {} }", "crashed", false],
  ["an enabled member that has crashed", "etcd.yaml", annotatedAgo(60), "crashed", true],
  ["a member that may be running", "etcd.yaml", stock, "unknown", false],
  ["a member that may still be starting", "etcd.yaml", annotatedAgo(5), "crashed", false],
  ["an enabled API server", "apiserver.yaml", stock, "crashed", false],
];

for (const [title, path, text, etcd, isNew] of cases)
  test(`${title} ${isNew ? "becomes a new pod" : "stays the same pod"}`, async (t) => {
    const root = mkdtempSync(join(tmpdir(), "pods-"));
    t.after(() => rmSync(root, { recursive: true }));
    const pods = root + masterPaths.pods;
    mkdirSync(root + masterPaths.disabled, { recursive: true });
    writeFileSync(join(pods, path), text);
    const ss = `timeout() { if [ "$2" = ss ]; then echo State; else command timeout "$@"; fi; }`;
    const run: RemoteHost["run"] = (script, options) =>
      localRunner.run(`${ss}; pgrep() { return ${pgrepExits[etcd]}; }; date() { echo ${now}; }\n${script}`, options);
    await endBackOff({ name: "m0", ask: run, run } as RemoteHost, "run", path.replace("disabled/", ""), root);
    assert.equal(readFileSync(join(pods, path), "utf8"), isNew ? withRestartAnnotation(text, `${now}-run`) : text);
    assert.deepEqual(readdirSync(pods, { recursive: true }).sort(), ["disabled", path].sort());
  });

test("a clock that prints no time is an error", async () => {
  const ask: RemoteHost["ask"] = (_script, options) => localRunner.run("echo %s", options);
  await assert.rejects(readHostTime({ name: "m0", ask } as RemoteHost), /unexpected output: %s/);
});

test("a manifest that cannot be read is unknown: nothing is edited, and the cause is returned", async () => {
  const ask: RemoteHost["ask"] = (script, options) =>
    options.what === `reading ${masterPaths.pods}/etcd.yaml`
      ? Promise.reject(new Error("Input/output error\nand more"))
      : localRunner.run(script, options);
  assert.equal(await endBackOff({ name: "m0", ask } as RemoteHost, "run", "etcd.yaml"), "Input/output error");
});
