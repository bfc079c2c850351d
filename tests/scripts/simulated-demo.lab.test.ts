/** Runs `npm run demo` as a non-root user, which uses the real engine and the simulated cluster. */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { join } from "node:path";
import { test } from "node:test";
import { promisify } from "node:util";
import { programRoot } from "../../providers/formats/text/own-command.ts";

test("without root, the demo simulates the hosts and says so", async () => {
  // In its own user namespace, the process is `nobody` and has no capabilities.
  const asNobody = ["--user", "--map-user=65534", "--map-group=65534"];
  const demo = [process.execPath, join(programRoot, "scripts/demo.ts")];
  const { stdout, stderr } = await promisify(execFile)("unshare", [...asNobody, ...demo]);
  assert.match(stderr, /simulating the hosts, because the lab .* needs root/);
  const inOrder = [
    "THE HOSTS ARE SIMULATED",
    "4 of 4 members work",
    "The change was refused. Nothing was changed.",
    "Retire master-3.example.com",
    "Killed",
    "master-3 +on +- +- +- +Ready +yes\n",
    "master-3.example.com is retired",
    "master-3 +on +- +- +- +- +-\n",
    "master-3.example.com is restored",
    "etcd has no quorum: 2 of 4",
    "etcd has lost its quorum",
    "The API accepts writes",
    "master-1 +on +member +ready +listed",
  ];
  assert.match(stdout, new RegExp(inOrder.join("[^]*")));
});
