/** Tests the last section of the demo's log, using files like those of a real run. */
import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { type DemoResult, demoSummary } from "../../scripts/summary.ts";

const folder = mkdtempSync(join(tmpdir(), "summary-test-"));
after(() => rmSync(folder, { recursive: true }));
const file = (name: string, text: string): string => {
  mkdirSync(join(folder, name, ".."), { recursive: true });
  writeFileSync(join(folder, name), text);
  return join(folder, name);
};

const run = "20261123-101500-abc123";
for (const host of ["master-1.example.com", "master-0.example.com"]) {
  file(`backups/${host}/${host}-${run}.tar.gz`, "archive");
  file(`backups/${host}/${host}-${run}.tar.gz.json`, "{}");
}
file("backups/transcript.jsonl", "x".repeat(3000));

const demoResult: DemoResult = {
  before: {
    members: "29f84db73e0511d0, started, master-3\n",
    servers: { "lb-0": "    server master3 192.168.55.21:8443 check\n", "lb-1": "" },
    endpoints: "192.168.55.8 192.168.55.21",
    inventory: "[masters]\nmaster-0\nmaster-3\n",
  },
  after: {
    members: "1d1a4b0c7a5f2e11, started, master-0\n",
    servers: { "lb-0": "    server master0 192.168.55.8:8443 check\n", "lb-1": "" },
    endpoints: "192.168.55.8",
    inventory: "[masters]\nmaster-0\n",
  },
  archive: join(folder, "backups"),
  state: file("state/lab.json", "x".repeat(2048)),
  took: { adopt: "21 s", decommission: "3 min 36 s" },
};

test("lists everything that the run created, including files outside the hosts' folders", () => {
  const message = demoSummary(demoResult);
  assert.match(
    message,
    /\n== backups, off the hosts, in \S+\nmaster-0\.example\.com: 2 files\nmaster-1\.example\.com: 2 files\ntranscript\.jsonl: 3 KiB\n/,
  );
  assert.match(message, /\n== etcd members before\n29f8.*\n\n== etcd members after\n1d1a.*\n/);
  assert.match(message, /\n== servers of lb-0 after\n {4}server master0 .*\n/);
  assert.match(message, /\n== addresses of the kubernetes service before\n192\.168\.55\.8 192\.168\.55\.21\n/);
  assert.match(message, /\n master-0\n-master-3\n/);
  assert.match(message, /\nadopt: 21 s\ndecommission: 3 min 36 s\nstate: 2 KiB\n$/);
});

test("omits files that do not exist", () => {
  const message = demoSummary({ ...demoResult, archive: join(folder, "none"), state: join(folder, "none") });
  assert.match(message, /== servers of lb-1 before\nnone\n/);
  assert.match(message, /== backups, off the hosts, in \S+\nnone\n\n== what it took\n/);
  assert.doesNotMatch(message, /state:/);
});
