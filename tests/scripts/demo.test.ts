/** Tests the output of `npm run demo`, using pulumi output that was recorded in real lab runs. */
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
    assert.equal(lines[7], "      3 balancers     lb-0, lb-1: master-3 out of the pools, reload        10 s");
    assert.equal(lines.at(-1), "        plan 6f60-61a9-fe98");
    assert.equal(lines.length, 25);
    assert.ok(lines.every((line) => line.length <= 80));
  });

  test("keeps the summary of an adopted cluster", () => {
    assert.equal(
      extractDiagnostics(captured("adopt")),
      `    4 masters adopted: 9 steps in 10 s
      4 of 4 masters ready, etcd 4 of 4 healthy, 4 of 4 nodes ready
        backups       /srv/master/.lab/backups`,
    );
  });

  test("keeps every reason of a refusal, and the line to paste", () => {
    const page = extractDiagnostics(captured("refused"));
    assert.match(page, /^ {4}error: .* refused, nothing was touched: 2 reasons, to be mended in this order\n/);
    assert.ok(page.endsWith("\n      openshift-masters:acknowledge: [below-three-masters, even-members]"));
  });

  test("keeps the failed step, the cluster's state and the next action after a failure", () => {
    assert.equal(
      extractDiagnostics(captured("up-failed")),
      `    fault: fail before StaticPods 2 (disable-manifest)

    error: 1 error occurred:
    \t* fault: the step failed on purpose, before it was done
    in this step: master-3.example.com: API off: apiserver.yaml to disabled/, until port 8443 is closed, 4.5 s after it began
    the cluster now: 3 of 3 masters ready, etcd 4 of 4 healthy, 4 of 4 nodes ready
    nothing else was begun; mend the cause, then \`pulumi up\` goes on from here`,
    );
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
      `      1 back up       4 masters, there and in /srv/master/.lab/backups      6 s
      2 snapshot      etcd, from master-0; /etc/etcd of each member         8 s
      3 balancers     lb-0, lb-1: master-3 out of the pools, reload         6 s
      4 drain         master-3: 1 pod moves: demo/web-5469c7c458-sn9zc     11 s
      5 switch off    master-3: controllers, then API                       7 s
      6 etcd          remove member 29f84db73e0511d0 (master-3)            10 s
      7 restart API   master-0, master-1, master-2, one by one, out of …   76 s
      8 flannel       4 hosts: its etcd endpoints, restart without …        5 s
      9 endpoints     the kubernetes service names 3 masters                1 s
     10 node          master-3: node service off, Node deleted              9 s
     11 inventory     /srv/master/.lab/hosts                                1 s
     12 report        Nodes and controllers; who still names master-3; …   18 s
`,
    );
  });

  test("shows a part as soon as it starts, and never changes what was printed", () => {
    const after = screensOf("up");
    assert.match(after[1] ?? "", /^ {6}1 back up {7}4 masters, there and in \S+$/);
    assert.ok(after.every((text, at) => text.startsWith(after[at - 1] ?? "")));
  });

  test("marks the part that failed, and shows no later part", () => {
    const lines = (screensOf("up-failed").at(-1) ?? "").trimEnd().split("\n");
    assert.equal(lines.at(-1), "      5 switch off    master-3: controllers, then API                  not done");
    assert.equal(lines.length, 5);
  });

  test("reports an interruption immediately", () => {
    const lines = (screensOf("up-interrupted").at(-1) ?? "").split("\n").slice(3);
    assert.deepEqual(lines, [
      "      4 drain         master-3: 1 pod moves: demo/web-5469c7c458-sn9zc        …",
      "    Interrupted. Waiting for the running step to finish on master-0.example.com: make master-3.example.com unschedulable. No further step will start. Run `npm run pulumi -- up` to continue.",
      "      4 drain         master-3: 1 pod moves: demo/web-5469c7c458-sn9zc not done",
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
