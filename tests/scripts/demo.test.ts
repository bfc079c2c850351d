/** Tests the output of `npm run demo`, using pulumi output that record-demo.ts recorded on the lab. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { suite, test } from "node:test";
import { type MasterMentions, comparisonTable, mastersByPlace } from "../../scripts/demo/comparison.ts";
import { extractMessages, extractPlanPage } from "../../scripts/demo/pulumi-output.ts";

const captured = (name: string): string =>
  readFileSync(join(import.meta.dirname, "../fixtures/demo", `${name}.txt`), "utf8");

suite("extracting the program's messages", () => {
  test("keeps the whole plan of a preview, and drops pulumi's own output", () => {
    const lines = extractPlanPage(captured("preview-diff")).split("\n");
    assert.equal(lines[0], "    Retire master-3.example.com (192.168.55.21)");
    assert.equal(lines[10], "      4 load balancer lb-0, lb-1: remove master-3 from pools, reload       14 s");
    assert.equal(lines.at(-1), "        plan fa94-961c-a7f7");
    assert.equal(lines.length, 31);
    assert.ok(lines.every((line) => line.length <= 80));
  });

  test("keeps the summary of an adopted cluster", () => {
    assert.equal(
      extractMessages(captured("adopt")),
      `    4 masters adopted: 11 steps in 7.6 s
      4 of 4 masters ready, 4 of 4 etcd members healthy, 4 of 4 nodes ready
        backups       /srv/master/.lab/backups`,
    );
  });

  test("keeps every reason of a refusal, and the line to paste", () => {
    const page = extractMessages(captured("refused"));
    assert.match(page, /^ {4}The change was refused\. [^]*Error 1 of 2: [^]*Error 2 of 2: /);
    assert.ok(page.includes("\n      openshift-masters:acknowledge: [below-three-masters, even-members]\n"));
    assert.ok(page.endsWith("\n    See /srv/master/docs/reference/configuration.md#risks"));
  });

  test("keeps the failed step, the cluster's state and the next action after a failure", () => {
    assert.deepEqual(extractMessages(captured("up-failed")).split("\n"), [
      "    fault: fail before StaticPods 1 (disable-manifest)",
      "",
      "    The run stopped.",
      "",
      "    Error: fault: the step failed on purpose, before it was done.",
      "",
      "    The step that was running (for 0.0 s): master-3.example.com: stop the API",
      "    server (move apiserver.yaml to disabled/) and wait until port 8443 is",
      "    closed.",
      "    Cluster status: 3 of 3 masters ready, 4 of 4 etcd members healthy, 4 of 4",
      "    nodes ready.",
      "    No further step was started. Fix the cause, then run `npm run pulumi -- up`",
      "    to continue.",
    ]);
  });

  test("keeps pulumi's own error if it could not start", () => {
    assert.equal(extractMessages("error: no stack named 'lab' found\n"), "    error: no stack named 'lab' found");
  });

  test("keeps what happens to the resources of the user's own program", () => {
    const rows = [" -  aws:ec2:Instance master-3 delete ", " +- aws:ec2:Instance lb replace [diff: ~ami]"];
    const routine = ["    aws:ec2:Instance master-0  ", " ~  aws:ec2:Instance master-0 refreshing "];
    const output = captured("adopt").replace("Diagnostics:", `${[...routine, ...rows].join("\n")}\n$&`);
    assert.deepEqual(extractMessages(output).split("\n").slice(0, 3), [...rows.map((row) => `    ${row}`), ""]);
  });
});

test("the table shows where each master is listed before and after, whatever the servers are named", () => {
  const hosts = {
    "lb-0": "192.168.55.5",
    "master-0": "192.168.55.8",
    "master-1": "192.168.55.12",
    "master-3": "192.168.55.21",
  };
  const members = `2a371dd20f21ca8d, started, master-1.example.com, https://192.168.55.12:2380, https://192.168.55.12:2379
40bef1f6c79b3163, started, master-0.example.com, https://192.168.55.8:2380, https://192.168.55.8:2379
`;
  const servers = `    server      master0 192.168.55.8:8443 check
    server      master1 192.168.55.12:8443 check
`;
  const after: MasterMentions = {
    members,
    servers: { "lb-0": servers },
    endpoints: "192.168.55.12 192.168.55.21 192.168.55.8",
    inventory: "[masters]\nmaster-[0:1].example.com\n",
  };
  const before: MasterMentions = {
    members: `${members}29f84db73e0511d0, started, master-3.example.com, https://192.168.55.21:2380, https://192.168.55.21:2379\n`,
    servers: { "lb-0": `${servers}    server      master2 192.168.55.21:8443 check\n` },
    endpoints: after.endpoints,
    inventory: `${after.inventory}master-3.example.com # the last one\n`,
  };
  assert.equal(
    comparisonTable(mastersByPlace(before, hosts), mastersByPlace(after, hosts)),
    `          etcd member  backend on lb-0  Endpoints  inventory
master-0  yes          yes              yes        yes
master-1  yes          yes              yes        yes
master-3  yes → no     yes → no         yes        yes → no`,
  );
});
