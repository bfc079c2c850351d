/** Tests the output of `npm run demo`, using pulumi output that record-demo.ts recorded on the lab. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { suite, test } from "node:test";
import { type MasterMentions, comparisonTable, mastersByPlace } from "../../scripts/demo/comparison.ts";
import { PlanProgress } from "../../scripts/demo/plan-progress.ts";
import {
  countPendingResources,
  parseInterruption,
  extractDiagnostics,
  extractPlanPage,
  parseResourceRow,
} from "../../scripts/demo/pulumi-output.ts";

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
      extractDiagnostics(captured("adopt")),
      `    4 masters adopted: 11 steps in 7.6 s
      4 of 4 masters ready, 4 of 4 etcd members healthy, 4 of 4 nodes ready
        backups       /srv/master/.lab/backups`,
    );
  });

  test("keeps every reason of a refusal, and the line to paste", () => {
    const page = extractDiagnostics(captured("refused"));
    assert.match(page, /^ {4}error: .*\n {4}The change was refused\. [^]*Error 1 of 2: [^]*Error 2 of 2: /);
    assert.ok(page.includes("\n      openshift-masters:acknowledge: [below-three-masters, even-members]\n"));
    assert.ok(page.endsWith("\n    See /srv/master/docs/reference/risks.md"));
  });

  test("keeps the failed step, the cluster's state and the next action after a failure", () => {
    assert.deepEqual(extractDiagnostics(captured("up-failed")).split("\n"), [
      "    fault: fail before StaticPods 1 (disable-manifest)",
      "",
      "    error: 1 error occurred:",
      "    \t* The run stopped.",
      "    ",
      "    Error: fault: the step failed on purpose, before it was done.",
      "    ",
      "    The step that was running (for 0.0 s): master-3.example.com: stop the API",
      "    server (move apiserver.yaml to disabled/) and wait until port 8443 is",
      "    closed.",
      "    Cluster status: 3 of 3 masters ready, 4 of 4 etcd members healthy, 4 of 4",
      "    nodes ready.",
      "    No further step was started. Fix the cause, then run `npm run pulumi -- up`",
      "    to continue.",
    ]);
  });

  test("returns nothing if pulumi itself could not start", () => {
    assert.equal(extractDiagnostics("error: no stack named 'lab' found\n"), "");
  });
});

suite("the progress display", () => {
  /** Returns the content of the screen after each write. */
  function screensOf(run: string): string[] {
    const after = [""];
    const write = (text: string) => after.push((after.at(-1) ?? "") + text);
    const progress = new PlanProgress(
      extractPlanPage(captured("preview-diff")),
      countPendingResources(captured("preview-diff")),
      write,
    );
    for (const line of captured(run).split("\n")) {
      const row = parseResourceRow(line);
      if (row !== undefined) progress.take(row);
      const interruption = parseInterruption(line);
      if (interruption !== undefined) progress.log(interruption);
    }
    progress.stop();
    return after;
  }

  test("shows each part with its number and text from the plan, and its duration", () => {
    assert.equal(
      screensOf("up").at(-1),
      `      1 back up       4 masters, saved on each host and in …                 2 s
      2 back up etcd  snapshot on master-0, /etc/etcd of every member        5 s
      3 controllers   stop the controllers on master-3; they fail over       1 s
      4 load balancer lb-0, lb-1: remove master-3 from pools, reload         4 s
      5 drain         master-3: evict 1 pod (demo/web-5469c7c458-j6cff)      1 s
      6 stop API      stop the API server on master-3                        1 s
      7 etcd          remove member 29f84db73e0511d0 (master-3)              5 s
      8 restart API   master-0, master-1, master-2, one at a time …         81 s
      9 flannel       4 hosts: update etcd endpoints, restart flanneld …     3 s
     10 endpoints     wait until the kubernetes service lists 3 masters      1 s
     11 node          master-3: stop the node service, delete the Node       1 s
     12 inventory     edit /srv/master/.lab/hosts                            1 s
     13 verify        check cluster health; list what still refers to …     10 s
`,
    );
  });

  test("shows a part as soon as it starts, and never changes what was printed", () => {
    const after = screensOf("up");
    assert.equal(after[1], "      1 back up       4 masters, saved on each host and in …");
    assert.ok(after.every((text, at) => text.startsWith(after[at - 1] ?? "")));
  });

  test("marks the part that failed, and shows no later part", () => {
    const lines = (screensOf("up-failed").at(-1) ?? "").trimEnd().split("\n");
    assert.equal(lines.at(-1), "      6 stop API      stop the API server on master-3                   not done");
    assert.equal(lines.length, 6);
  });

  test("reports an interruption immediately", () => {
    const lines = (screensOf("up-interrupted").at(-1) ?? "").split("\n").slice(4);
    assert.deepEqual(lines, [
      "      5 drain         master-3: evict 1 pod (demo/web-5469c7c458-j6cff)        …",
      "    Interrupted. Waiting for the running step to finish on master-0.example.com: cordon master-3.example.com. No further step will start. Run `npm run pulumi -- up` to continue.",
      "      5 drain         master-3: evict 1 pod (demo/web-5469c7c458-j6cff) not done",
      "",
    ]);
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
