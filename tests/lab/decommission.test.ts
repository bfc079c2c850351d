/**
 * The main scenario on real hosts: adopt, preview, go from five masters to three, repair drift, restore a master,
 * retire it again, destroy. The leaving masters include the etcd leader, and a member whose name differs from its
 * host's. Many assertions share one lab and one retirement.
 */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { appendFileSync, existsSync, readFileSync, readdirSync, rmSync, statSync } from "node:fs";
import { hostname, userInfo } from "node:os";
import { join } from "node:path";
import { before, test } from "node:test";
import { connect } from "node:tls";
import { resetLab } from "../../lab/lab.ts";
import { type LoadResult, describeLoad, startLoad } from "../../lab/load.ts";
import { type ServiceLoadResult, startServiceLoad } from "../../lab/service-load.ts";
import { commandLog, stackFiles } from "../../lab/stack.ts";
import { type WriteResult, describeWrites, startWriter } from "../../lab/writer.ts";
import { removeEndpointScript } from "../../providers/cluster/api/change-scripts.ts";
import { planFileVariable } from "../../providers/engine/lifecycle/approval.ts";
import { type PlanDocument, planSchema } from "../../providers/engine/pages/document.ts";
import type { RecordEntry } from "../../providers/remote/record/entries.ts";
import { approvedPlanEnvVar } from "../../providers/remote/record/origin.ts";
import { parseRecord } from "../../providers/remote/record/read.ts";
import { assertRetirementDiffs } from "../support/pulumi-diff.ts";
import { isFullRun, onlyWithAll } from "../support/samples.ts";
import { controlPlaneProcesses, etcdOfApi } from "./control-plane.ts";
import { bootedBy } from "./drills.ts";
import { ObservedEffects } from "./effects.ts";
import { assertNothingIsLeft, assertPastedCommandsFinish } from "./follow-up.ts";
import { assertReturnWithDegradedMaster, diagnosisOf } from "./health.ts";
import { assertLabIsIsolated } from "./isolation.ts";
import { assertHalfRetirementIsReversed } from "./reversal.ts";
import { assertOnlyStoppedApisFailed } from "./service-failures.ts";
import {
  type PulumiRun,
  TestStack,
  assertSucceeded,
  countLoginsOn,
  cutLink,
  eventually,
  fingerprintOf,
  labEtcdctl,
  makeLeader,
  memberIdsOn,
  runScriptOn,
  waitForSsh,
} from "./stack.ts";
import { placeWebPodOn } from "./web-pods.ts";

const threeStaying = ["master-0", "master-1", "master-2"];
const leaving = ["master-3", "master-4"];
const allHosts = [...threeStaying, ...leaving, "lb-0", "lb-1", "node-0"];
/** The name of master-4's etcd member. */
const otherName = "etcd-of-the-fifth";
const stayingHostNames = [...threeStaying, "node-0"];
/** A pool with only two of the remaining masters, so that it depends on one while the other restarts. */
const poolOfTwo = `
listen api-of-two
    bind *:9443
    mode tcp
    balance source
    server two0 192.168.55.8:8443 check
    server two1 192.168.55.12:8443 check
`;
/** Returns docker's start time. Unless prevented, a restart of flanneld also restarts docker and every container. */
const dockerSince = async (host: string): Promise<string> => {
  const { output } = await runScriptOn(host, "systemctl show docker -p ActiveState -p ActiveEnterTimestampMonotonic");
  assert.match(output, /ActiveState=active/, host);
  return output;
};
let docker: string[];
let stack: TestStack;
let clients: LoadResult;
let serviceLoad: ServiceLoadResult;
let written: WriteResult;
/** The output of the run that retired the two masters. */
let shown = "";
/** The previewed plan of that run, which is compared with what the run did. */
const planFile = join(stackFiles.config, "..", "plan.json");
let approvedPlan: PlanDocument;
const savedPlan = join(stackFiles.config, "..", "saved-plan.json");
let effects: ObservedEffects;
/** This looks like leftover template syntax, which the engine would mistake for one of its colour tags. */
const colleague = "# <{%if managed%}> a colleague was here\n";
/** Matches private keys, and the marker that the lab plants wherever secrets are. */
const secret = /LABCANARY|BEGIN [A-Z ]*PRIVATE KEY/;

before(async () => {
  await resetLab({ masters: 5 });
  await runScriptOn(
    "master-4",
    `sed -i -e 's/^ETCD_NAME=.*/ETCD_NAME=${otherName}/' -e 's#master-4\\.example\\.com=https#${otherName}=https#' /etc/etcd/etcd.conf; master-restart etcd`,
  );
  await eventually("the member of master-4 has its other name", 90, async () => {
    const { output } = await labEtcdctl("master-0", "member list");
    return output.includes(`started, ${otherName},`) ? undefined : output;
  });
  await runScriptOn("lb-0", `echo '${poolOfTwo}' >>/etc/haproxy/haproxy.cfg; systemctl reload haproxy`);
  await runScriptOn("lb-1", `echo '${colleague.trim()}' >>/etc/haproxy/haproxy.cfg; systemctl reload haproxy`);
  stack = await TestStack.create("decommission", 5);
  // By then, requests from before the drain have been answered, however busy the machine is.
  stack.edit((text) => text.replaceAll("drain: 2", "drain: 5"));
});

test("an invalid configuration is refused with the key, the value and what is expected", onlyWithAll, async () => {
  const text = readFileSync(stack.config, "utf8");
  stack.edit((config) =>
    config.replace("192.168.55.21", "192.168.55.999").replace("acknowledge: []", "acknowledge: [yolo]"),
  );
  const refused = await stack.preview();
  assert.notEqual(refused.code, 0);
  assert.match(
    refused.output,
    /openshift-masters:masters\.master-3\.example\.com\.address: expected an IP address or a host name, but found "192\.168\.55\.999"/,
  );
  assert.match(refused.output, /openshift-masters:acknowledge\[0\]: .*but found "yolo"/);
  assert.doesNotMatch(refused.output, /at .*\.ts:\d+/, "no stack trace for an administrator's slip");
  stack.edit(() => text);
  stack.edit((config) => config.replace("openshift-masters:nodes:", "openshift-masters:noeds:"));
  assert.match(
    (await stack.preview()).output,
    /Unknown key in the stack configuration: openshift-masters:noeds\.\s+The valid keys .* are ssh, masters, /,
  );
  stack.edit(() => text);
});

test("the lab has no route to the outside, and unknown names fail at once on hosts and in pods", () =>
  assertLabIsIsolated(allHosts));

/** Returns the number of chunks in which each of several responses arrived on one connection. */
async function countChunks(host: string, answers: number): Promise<number[]> {
  const socket = connect({ host, port: 8443, rejectUnauthorized: false });
  const seen: number[] = [];
  try {
    while (seen.length < answers) {
      socket.write("GET /version HTTP/1.1\r\nHost: api\r\n\r\n");
      let text = "";
      let count = 0;
      while (!/\r\n\r\n\{[^]*\}\s*$/.test(text)) {
        const [piece] = (await once(socket, "data", { signal: AbortSignal.timeout(30_000) })) as [Buffer];
        text += piece.toString();
        count += 1;
      }
      seen.push(count);
    }
  } finally {
    socket.destroy();
  }
  return seen;
}

test("the lab's API sends a short response in one chunk, like 3.11, so that a shutdown truncates none", async () => {
  assert.deepEqual(await countChunks("192.168.55.8", 50), Array<number>(50).fill(1));
});

test("the address of an API that keeps its lease is patched out of the kubernetes service, and comes back", async () => {
  const address = "192.168.55.22";
  const service = "/api/v1/namespaces/default/endpoints?fieldSelector=metadata.name=kubernetes";
  let version = "";
  const isListed = async (): Promise<string | undefined> => {
    const { output } = await runScriptOn("master-0", `oc get --raw '${service}'`);
    version = /"resourceVersion":"(\d+)"/.exec(output)?.[1] ?? "";
    return output.includes(`"${address}"`) ? undefined : output;
  };
  await eventually("it is listed", 120, isListed);
  await eventually("the service was without it", 120, async () => {
    const withdrawn = await runScriptOn("master-0", removeEndpointScript(address));
    if (withdrawn.code !== 0) return withdrawn.output;
    // The API server may restore the address at any moment, so read every state since the patch.
    const since = `oc get --raw '${service}&watch=1&timeoutSeconds=1&resourceVersion=${version}'`;
    const { output } = await runScriptOn("master-0", since);
    const states = output.split("\n").filter((line) => line.includes('"addresses"'));
    return states.some((state) => !state.includes(`"${address}"`)) ? undefined : output;
  });
  await eventually("it is listed again", 120, isListed);
});

test("the first up adopts the cluster and touches nothing but the backups", async () => {
  const etc = await Promise.all(
    allHosts.map((host) => runScriptOn(host, "find /etc -xdev -type f -exec sha256sum {} + | sort | sha256sum")),
  );
  const adopted = await stack.up();
  assertSucceeded(adopted);
  assert.match(adopted.output, /MasterBackup.*master-3\.example\.com: back up/);
  const after = await Promise.all(
    allHosts.map((host) => runScriptOn(host, "find /etc -xdev -type f -exec sha256sum {} + | sort | sha256sum")),
  );
  assert.deepEqual(
    after.map((ran) => ran.output),
    etc.map((ran) => ran.output),
  );
  const outputs = await stack.outputs();
  assert.deepEqual(outputs["masters"], [
    "master-0.example.com",
    "master-1.example.com",
    "master-2.example.com",
    "master-3.example.com",
    "master-4.example.com",
  ]);
  const { members } = outputs["etcd"] as { members: Record<string, { id: string; peerURL: string }> };
  const listed = (await labEtcdctl("master-0", "member list")).output;
  for (const [name, { id, peerURL }] of Object.entries(members))
    assert.match(
      listed,
      new RegExp(`${id}, started, ${name === "master-4.example.com" ? otherName : name}, ${peerURL}`),
    );
  assert.deepEqual(outputs["certificateAuthorities"], {
    openshift: "master-0.example.com",
    etcd: "master-0.example.com",
  });
});

test("doctor reports for each master whether it could be retired, and which risks to accept", async () => {
  const { hosts, masters, differences, expiringCertificates, unchecked } = await diagnosisOf(stack);
  assert.deepEqual([differences, expiringCertificates, unchecked, hosts.flatMap(({ faults }) => faults)].flat(), []);
  const ofPool = ["master-0.example.com", "master-1.example.com"];
  for (const { name, answer, risks, against } of masters) {
    const wanted = ["even-members", ...(ofPool.includes(name) ? ["lone-server:api-of-two"] : [])];
    assert.deepEqual([answer, risks], ["with a risk", wanted], `${name}: ${against.join("; ")}`);
  }
  assert.equal(hosts.filter(({ etcd }) => etcd === "leads").length, 1);
  for (const { api, pools, backup = "" } of hosts) {
    assert.deepEqual([api, ...Object.values(pools)], ["ready", "up", "up"]);
    assert.ok(Date.now() - Date.parse(backup) < 3_600_000, backup);
  }
});

test("the backups are complete and private, both on the host and on this machine", async () => {
  const backups = await stack.backups();
  const { snapshot } = (await stack.outputs()) as {
    snapshot: { archive: string; path: string; sha256: string; keys: number };
  };
  assert.equal(Object.keys(backups).length, 5);
  for (const [host, record] of Object.entries(backups)) {
    assert.equal(statSync(record.archive).mode & 0o777, 0o600);
    assert.equal(sha256(record.archive), record.sha256);
    const there = await runScriptOn(
      host.split(".")[0] ?? "",
      `sha256sum ${record.path}; stat -c '%a' ${record.path} $(dirname ${record.path})`,
    );
    assert.match(there.output, new RegExp(`^${record.sha256} .*\\n600\\n700\\n$`));
    const listed = execFileSync("tar", ["-tzf", record.archive], { encoding: "utf8" });
    for (const wanted of [
      "etc/origin/master/master-config.yaml",
      "etc/origin/master/ca.key",
      "etc/etcd/etcd.conf",
      "etc/sysconfig/flanneld",
      "etc/dnsmasq.conf",
      "packages.txt",
    ])
      assert.ok(listed.includes(wanted), `${host}: ${wanted}`);
    assert.doesNotMatch(listed, /sysconfig\/sysconfig/);
    if (host === "master-0.example.com") assert.match(listed, /etc\/etcd\/ca\/serial\n/);
  }
  assert.equal(statSync(snapshot.archive).size % 512, 32);
  assert.equal(sha256(snapshot.archive), snapshot.sha256);
  assert.ok(snapshot.keys > 100);
  assert.equal(
    (await runScriptOn("master-0", "ls /var/lib/etcd")).output,
    "member\n",
    "nothing is left in etcd's folder",
  );
});

test(
  "their set boots, and is compared with the live cluster",
  { skip: isFullRun && "part of the story drill" },
  async () => {
    const { snapshot } = (await stack.outputs()) as { snapshot: { revision: string } };
    const { master, revision, objects } = await bootedBy(stack, "--master", "master-2.example.com");
    assert.deepEqual(
      [master, revision, objects[0]],
      ["master-2.example.com", snapshot.revision, { kind: "Nodes", backup: 5, today: 5 }],
    );
  },
);

test("the state holds no key material, and the provider's text is small and constant", () => {
  const state = stack
    .stateFiles()
    .map((path) => readFileSync(path, "utf8"))
    .join("");
  assert.doesNotMatch(state, secret);
  const texts = new Set([...state.matchAll(/"__provider":\s*"((?:[^"\\]|\\.)*)"/g)].map((match) => match[1] ?? ""));
  assert.equal(texts.size, 17, "one text for each type");
  for (const text of texts) assert.ok(text.length < 3000, `${text.length} bytes`);
});

test("a missing copy and an altered copy count as drift, and up repairs both", onlyWithAll, async () => {
  const { backups, snapshot } = (await stack.outputs()) as {
    backups: Record<string, { archive: string }>;
    snapshot: { archive: string };
  };
  const gone = backups["master-2.example.com"]?.archive ?? "";
  rmSync(gone);
  appendFileSync(snapshot.archive, "x");
  const refreshed = await stack.refresh();
  assertSucceeded(refreshed);
  assert.match(
    refreshed.output,
    /MasterBackup\] drift: .*master-2\.example\.com.* is missing.*`pulumi up --stack .*` to back up every master again/,
  );
  assert.match(
    refreshed.output,
    /EtcdSnapshot\] drift: .*etcd-snapshot.* is damaged or modified.*`pulumi up --stack .*` to take a new snapshot/,
  );
  const mended = await stack.up();
  assertSucceeded(mended);
  assert.match(mended.output, /3 updated/);
  const after = (await stack.outputs()) as typeof backups & { backups: typeof backups };
  const fresh = after.backups["master-2.example.com"]?.archive ?? "";
  assert.ok(fresh !== gone && existsSync(fresh));
});

test("a preview of retiring two masters lists every host's changes, and leaves every host byte-identical", async () => {
  await makeLeader("master-3", "master-4");
  for (const going of leaving) stack.drop(going);
  const prints = await Promise.all(allHosts.map(fingerprintOf));
  const seen = await stack.with({ [planFileVariable]: planFile }, () => stack.preview());
  assertSucceeded(seen);
  assert.deepEqual(await Promise.all(allHosts.map(fingerprintOf)), prints);
  approvedPlan = planSchema.parse(JSON.parse(readFileSync(planFile, "utf8")));
  assert.match(seen.output, new RegExp(`^ +plan ${approvedPlan.plan}$`, "m"));
  assert.equal(seen.output.match(/- master-3\.example\.com: "192\.168\.55\.21/g)?.length, 1, "the list changes once");
  assertRetirementDiffs(seen.output, "master-3");
  assert.match(seen.output, /-\s+server\s+master3 192\.168\.55\.21:8443 check/);
  assert.equal(new Set(seen.output.match(/etcdctl member remove [0-9a-f]{8,16}/g)).size, 2);
  assert.match(
    seen.output,
    /etcd goes from 5 to 3 members \(quorum 2\)\. It will tolerate 1 member failure \(before this change: 2\)/,
  );
  // The leader is removed last. etcd 3.2 cannot transfer leadership, so its pod is stopped first.
  const [first, moved, last] = [
    seen.output.indexOf("etcdctl member remove"),
    seen.output.search(
      /is the etcd leader\. It is stopped before its removal, because etcd(ctl)? 3\.2\.32 cannot transfer leadership/,
    ),
    seen.output.lastIndexOf("etcdctl member remove"),
  ];
  assert.ok(first < moved && moved < last, `${first} ${moved} ${last}`);
  assert.doesNotMatch(seen.output, /etcdctl move-leader/);
  assert.match(
    seen.output,
    /note: Could not verify that all etcd members hold the same data: .*cannot compute a data hash/,
  );
  assert.match(
    seen.output,
    /note: This change removes the references to master-3\.example\.com from these places: (?:.*; )?\/etc\/etcd\/etcd\.conf on 3 hosts \(step EtcdMembership\)/,
  );
  assert.match(
    seen.output,
    /note: This run does not remove the reference to master-3\.example\.com, master-4\.example\.com in \/etc\/hosts \(line \d+, \d+\) on master-0\.example\.com, /,
  );
  for (const host of threeStaying)
    assert.match(seen.output, new RegExp(`${host}\\.example\\.com(?:, \\S+)*: /etc/etcd/etcd\\.conf: remove master-3`));
  for (const line of [
    /node-0\.example\.com(?:, \S+)*: \/etc\/sysconfig\/flanneld/,
    /-\s*master-3\.example\.com openshift_node_group_name/,
    /mv .*apiserver\.yaml/,
    /oc delete node master-3/,
  ])
    assert.match(seen.output, line);
  assert.doesNotMatch(seen.output, /LABCANARY/);
});

test("without --diff a preview ends with the steps on one screen, then the manual steps", onlyWithAll, async () => {
  const seen = await stack.previewInBrief();
  assertSucceeded(seen);
  const [, page = ""] = /\nDiagnostics:\n.*\n([^]*?)\n\n(?:Outputs|Resources):/.exec(seen.output) ?? [];
  const lines = page.split("\n");
  assert.ok(lines.findIndex((line) => line.includes("manual steps")) <= 40, page);
  for (const line of lines) assert.ok(line.length <= 80 || line.includes("--config-file"), line);
  for (const part of [
    /^ {4}Retire master-3\.example\.com \(192\.168\.55\.21\), master-4/,
    /masters: 5 → 3 · etcd members: 5 \(5 healthy\) → 3$/m,
    /^ +etcd will tolerate 1 failure \(now: 2\)$/m,
    /takes about .+ · to undo, put the entries back$/m,
    /^ +\d+ etcd +remove member [0-9a-f]+ \(master-[34]\),/m,
    /^ +manual steps +Fix the reference to master-3\.example\.com,\s+master-4\.example\.com in \/etc\/hosts /m,
  ])
    assert.match(page, part);
  assert.doesNotMatch(seen.output, /\$ etcdctl member remove/);
});

test("no cluster secret appears in a JSON preview, or in pulumi's own log of a preview", onlyWithAll, async () => {
  const words = ["preview", "--stack", stack.name, "--config-file", stack.config, "--non-interactive"];
  for (const [more, atLeast] of [
    [["--json", "--diff"], 10_000],
    [["--logtostderr", "-v=9"], 1_000_000],
  ] as const) {
    const ran = await stack.pulumi(...words, ...more);
    assertSucceeded(ran);
    // The log shows the traffic between the engine and the providers, including file diffs.
    assert.ok(ran.output.length > atLeast && ran.output.includes("master-3.example.com"), `${ran.output.length}`);
    assert.doesNotMatch(ran.output, secret, more.join(" "));
  }
});

test(
  "a PDB that appears after the dry run blocks the drain: it is reported, the master is put back, and etcd is untouched",
  onlyWithAll,
  async () => {
    await placeWebPodOn("master-4");
    const before = readFileSync(stack.config, "utf8");
    stack.set("drain", "{ timeout: 10, blocked: put-back }");
    const budget =
      '{"apiVersion":"policy/v1beta1","kind":"PodDisruptionBudget","metadata":{"name":"none-may-go","namespace":"demo"},"spec":{"minAvailable":4,"selector":{"matchLabels":{"app":"web"}}}}';
    let made: Promise<PulumiRun> | undefined;
    const ran = await stack
      .watchedUp((output) => {
        if (output.includes("[LoadBalancerPool lb-0.example.com] 1/"))
          made ??= runScriptOn("master-0", `echo '${budget}' | oc create -f -`);
      })
      .finally(() => stack.edit(() => before));
    const created = await made;
    await runScriptOn("master-0", "oc delete pdb none-may-go -n demo");
    assert.match(created?.output ?? ran.output.slice(-4000), /created/);
    assert.notEqual(ran.code, 0, ran.output.slice(-4000));
    assert.match(ran.output, /demo\/web-[^]*none-may-go/);
    // A master that was already drained has no reason to come back, so it stays out.
    const expected = /(master-[34])\.example\.com is back in the pools of lb-1\.example\.com \(verified as UP\)/g;
    const back = new Set([...ran.output.matchAll(expected)].map(([, name = ""]) => name));
    assert.ok(back.size > 0, ran.output.slice(-4000));
    assert.equal((await labEtcdctl("master-0", "member list")).output.trim().split("\n").length, 5);
    const nodes = (await runScriptOn("master-0", "oc get nodes --no-headers")).output;
    for (const name of back) {
      assert.doesNotMatch(nodes, new RegExp(`${name}.*SchedulingDisabled`));
      assert.match((await runScriptOn(name, "ss -Hltn 'sport = :8444'")).output, /LISTEN/, "its controllers run again");
      const row = `echo show stat | socat stdio /var/lib/haproxy/stats | grep '^atomic-openshift-api,${name.replace("-", "")}' | cut -d, -f18`;
      for (const balancer of ["lb-0", "lb-1"]) assert.equal((await runScriptOn(balancer, row)).output, "UP\n");
    }
  },
);

/** The environment with which `up --approved` starts pulumi, without the preceding preview. */
const approved = (name = approvedPlan.plan) => ({ [planFileVariable]: planFile, [approvedPlanEnvVar]: name });

test("an approved or saved plan is refused before anything is touched when a byte of one of its files has changed", async () => {
  assertSucceeded(await stack.own("plan", "--json", "--output", planFile, "--stack", stack.name));
  // An approved update reads the file that its preview has written, which has more than the command's document.
  const toFile = { [planFileVariable]: planFile };
  assertSucceeded(await stack.with(toFile, () => stack.previewInBrief("--save-plan", savedPlan)));
  approvedPlan = planSchema.parse(JSON.parse(readFileSync(planFile, "utf8")));
  await runScriptOn("lb-1", "echo >>/etc/haproxy/haproxy.cfg");
  assert.match((await stack.upInBrief("--plan", savedPlan)).output, /The current plan is not the plan that was saved/);
  const refused = await stack.with(approved(), () => stack.upInBrief());
  assert.notEqual(refused.code, 0);
  assert.match(
    refused.output,
    /lb-1\.example\.com: \/etc\/haproxy\/haproxy\.cfg has changed since the plan was approved/,
  );
  await runScriptOn("lb-1", "truncate -s -1 /etc/haproxy/haproxy.cfg");
});

test("pulumi up --plan goes from five masters to three under API and etcd load, and replans where a file has changed", async () => {
  docker = await Promise.all(stayingHostNames.map(dockerSince));
  effects = await ObservedEffects.on(allHosts);
  // The clients share the processors with five masters. At their full rate they saturate a slow machine, on which
  // Preflight then rightly refuses to begin. So CI sends a third of it.
  const pace = isFullRun ? 1 : 3;
  const load = await startLoad(["192.168.55.5", "192.168.55.6", "192.168.55.5:9443"], {
    fresh: 500 * pace,
    kept: 400 * pace,
    reads: 2000 * pace,
    watches: true,
  });
  const writer = startWriter(
    [8, 12, 13, 21, 22].map((last) => `192.168.55.${last}`),
    3,
    60 * pace,
  );
  const pods = await startServiceLoad("192.168.55.5", 250);
  const ran = await stack
    .with(approved(), () => stack.upInBrief("--plan", savedPlan, "-m", "five to three"))
    .finally(async () => {
      [clients, written, serviceLoad] = await Promise.all([load.stop(), writer.stop("192.168.55.12"), pods.stop()]);
    });
  assertSucceeded(ran);
  console.log(`decommission 5→3: ${ran.took.toFixed(0)} s; clients: ${describeLoad(clients)}`);
  console.log(`decommission 5→3: ${describeWrites(written)}`);
  console.log(
    `decommission 5→3: through the kubernetes service ${serviceLoad.requests} requests, ${serviceLoad.failed.length} failed`,
  );
  for (const failure of serviceLoad.failed) console.log(`  ${failure}`);
  shown = ran.output;
});

test("… and showed each step once, followed by a summary and the manual follow-up steps", () => {
  const steps = shown.match(/ updating \(\d+s\) .*?\d+\/\d+ .*/g) ?? [];
  const titles = steps.map((line) => line.replace(/^ updating \(\d+s\) /, ""));
  // With --all, an earlier run has already done the steps up to the blocked drain.
  const least = onlyWithAll.skip === undefined ? 30 : 40;
  assert.ok(titles.some((title) => /remove etcd member/.test(title)) && titles.length > least, titles.join("\n"));
  assert.deepEqual(
    titles.filter((title, at) => titles[at - 1] === title),
    [],
  );
  const [, page = ""] = /\nDiagnostics:\n.*\n([^]*?)\n\n/.exec(shown) ?? [];
  const lines = page.split("\n").map((line) => line.trim());
  // The command for the details has a line of its own, because of its options.
  assert.ok(lines.length <= 25, page);
  assert.match(
    lines[0] ?? "",
    /^master-3\.example\.com, master-4\.example\.com are retired: stack \S+ · took \d+ min \d+ s$/,
  );
  assert.equal(lines[1], "3 of 3 masters ready, 3 of 3 etcd members healthy, 3 of 3 nodes ready");
  const all = lines.join(" ");
  for (const part of [
    // With --all, the earlier run took the backups.
    ...(onlyWithAll.skip === undefined ? [] : [/ backups +\//]),
    / follow-up +destroy \d+ credentials on the retired hosts; edit \/etc\/hosts on 6 hosts for details, run `npm run report -- --stack \S+ --config-file \S+`$/,
  ])
    assert.match(all, part);
});

test("… no write that etcd acknowledged is lost", () => {
  assert.deepEqual(written.lost, []);
  assert.ok(written.acknowledged > 100, describeWrites(written));
});

test("… no request failed, and connections that the API closed were retried at once", () => {
  assert.deepEqual(clients.failed, []);
  assert.ok(clients.requests > 1000, describeLoad(clients));
  assert.ok(clients.connections > 0.3 * clients.requests, "many of them with a TLS connection of their own");
  assert.ok(clients.reads.requests > 100, "some of them were answered from etcd");
  assert.ok(clients.ended.watches > 0, "a watch lasts until the API ends it");
  const maxClosed = 2 * 5 * 15; // Stopped APIs times keep-alive connections, doubled as a margin.
  assert.ok(clients.ended.kept <= maxClosed, `${clients.ended.kept} kept connections were ended`);
});

test("… through the kubernetes service, only requests to a stopped API failed, until its address was withdrawn", () =>
  assertOnlyStoppedApisFailed(serviceLoad));

test("… etcd has three healthy members, without the retired ones", async () => {
  for (const host of threeStaying) {
    const listed = (await labEtcdctl(host, "member list")).output.trim().split("\n");
    assert.equal(listed.length, 3, listed.join("\n"));
    assert.ok(listed.every((line) => line.includes(", started, ") && !/192\.168\.55\.2[12]/.test(line)));
    assert.match((await labEtcdctl(host, "endpoint health")).output, /is healthy/);
    assert.match(
      (await runScriptOn(host, "grep ^ETCD_INITIAL_CLUSTER= /etc/etcd/etcd.conf")).output,
      /^ETCD_INITIAL_CLUSTER=master-0\.example\.com=https:\/\/192\.168\.55\.8:2380,master-1\.example\.com=https:\/\/192\.168\.55\.12:2380,master-2\.example\.com=https:\/\/192\.168\.55\.13:2380\n$/,
    );
  }
});

test("… each load balancer has two fewer server lines, and has loaded that configuration", async () => {
  for (const balancer of ["lb-0", "lb-1"]) {
    const config = (await runScriptOn(balancer, "cat /etc/haproxy/haproxy.cfg")).output;
    assert.deepEqual(config.match(/^ +server .*$/gm), [
      "    server      master0 192.168.55.8:8443 check",
      "    server      master1 192.168.55.12:8443 check",
      "    server      master2 192.168.55.13:8443 check",
      ...(balancer === "lb-0" ? (poolOfTwo.match(/^ +server .*$/gm) ?? []) : []),
    ]);
    assert.equal(config.endsWith(colleague), balancer === "lb-1", "every other line is as it was");
    const stats = (await runScriptOn(balancer, "echo show stat | socat stdio /var/lib/haproxy/stats")).output;
    const rows = stats.split("\n").filter((line) => line.startsWith("atomic-openshift-api,master"));
    assert.equal(rows.length, 3);
    assert.ok(
      rows.every((row) => row.split(",")[17] === "UP"),
      rows.join("\n"),
    );
    const kept = (await runScriptOn(balancer, "ls /etc/haproxy | grep before-; stat -c %a /etc/haproxy/*before-*"))
      .output;
    assert.match(kept, /haproxy\.cfg\.before-/);
    assert.doesNotMatch(kept, /^6[4-7]4$/m);
  }
});

test("… the remaining masters' configuration lists only them, and their APIs run with it", async () => {
  for (const host of threeStaying) {
    const config = (await runScriptOn(host, "cat /etc/origin/master/master-config.yaml")).output;
    assert.doesNotMatch(config, /master-[34]/);
    assert.match(config, /^ {2}masterCount: 3$/m);
    assert.match(config, /bindPassword: LABCANARYbindpassword/, "everything else is as it was");
    assert.doesNotMatch(
      (await runScriptOn(host, "cat /etc/origin/master/master.env")).output,
      /master-[34]|192\.168\.55\.2[12]/,
    );
    assert.deepEqual(await etcdOfApi(host), [
      "https://master-0.example.com:2379",
      "https://master-1.example.com:2379",
      "https://master-2.example.com:2379",
    ]);
  }
});

test("… the retired hosts run no control plane, and their data is still there", async () => {
  for (const host of leaving) {
    const { output } = await runScriptOn(
      host,
      `ls /etc/origin/node/pods; ls /etc/origin/node/pods/disabled; ls /var/lib/etcd; systemctl is-active origin-node; systemctl is-enabled origin-node; pidof ${controlPlaneProcesses}; ss -ltnH 'sport = :8443 or sport = :2379' | wc -l`,
    );
    assert.equal(output, "disabled\napiserver.yaml\ncontroller.yaml\netcd.yaml\nmember\ninactive\ndisabled\n0\n");
  }
});

test("… the changes on the hosts match the plan, and each edited file has its old copy next to it", async () => {
  assert.deepEqual(await effects.against(approvedPlan), []);
});

test("… the cluster knows three masters", async () => {
  const endpoints = (
    await runScriptOn("master-0", "oc get endpoints kubernetes -n default -o jsonpath='{.subsets[0].addresses[*].ip}'")
  ).output;
  assert.deepEqual(endpoints.split(" ").sort(), ["192.168.55.12", "192.168.55.13", "192.168.55.8"]);
  const nodes = (await runScriptOn("master-0", "oc get nodes -o name")).output;
  assert.equal(nodes, "node/master-0.example.com\nnode/master-1.example.com\nnode/master-2.example.com\n");
  const holders = (
    await runScriptOn("master-0", 'oc get configmaps -n kube-system -o yaml | grep -o \'holderIdentity":"[^"]*\'')
  ).output;
  assert.equal(holders.trim().split("\n").length, 3, "three leases of the controllers");
  assert.doesNotMatch(holders, /master-[34]/);
  await eventually("four web pods run on the rest", 60, async () => {
    const pods = (await runScriptOn("master-0", "oc get pods -n demo -l app=web -o wide --no-headers")).output;
    return (pods.match(/ Running /g) ?? []).length === 4 && !/master-[34]/.test(pods) ? undefined : pods;
  });
});

test("… flannel was restarted with three endpoints on the masters and the node, and docker kept running", async () => {
  assert.deepEqual(await Promise.all(stayingHostNames.map(dockerSince)), docker);
  for (const host of stayingHostNames) {
    assert.doesNotMatch((await runScriptOn(host, "cat /etc/sysconfig/flanneld")).output, /master-[34]/);
    const started = (await runScriptOn(host, "tail -n 1 /var/log/flanneld-endpoints; systemctl is-active flanneld"))
      .output;
    assert.match(
      started,
      /Z https:\/\/master-0\.example\.com:2379,https:\/\/master-1\.example\.com:2379,https:\/\/master-2\.example\.com:2379\nactive\n$/,
    );
  }
});

test("… the inventory lost exactly the entries of the retired hosts", () => {
  const text = readFileSync(stackFiles.inventory, "utf8");
  assert.doesNotMatch(text, /master-[34]/);
  assert.match(text, /\[etcd\]\nmaster-\[0:2\]\.example\.com\n/);
  const [kept = ""] = readdirSync(join(stackFiles.inventory, "..")).filter((name) => name.startsWith("hosts.before-"));
  const before = readFileSync(join(stackFiles.inventory, "..", kept), "utf8");
  const restored = text
    .replace("master-[0:2]", "master-[0:4]")
    .replace(
      "[masters]\nmaster-0.example.com\nmaster-1.example.com\nmaster-2.example.com\n",
      (whole) => `${whole}master-3.example.com\nmaster-4.example.com\n`,
    )
    .replace(
      "master-2.example.com openshift_node_group_name='node-config-master'\n",
      (whole) =>
        whole + leaving.map((name) => `${name}.example.com openshift_node_group_name='node-config-master'\n`).join(""),
    );
  assert.equal(restored, before, "every other byte is as it was");
});

test("… the outputs and the history show the retirement", async () => {
  const outputs = await stack.outputs();
  const { retired, etcd, endpoints, inventory, summary } = outputs as {
    summary: { change: string };
    retired: Record<string, { at: string }>;
    etcd: { members: object; faultTolerance: number };
    endpoints: { https: string[] };
    inventory: Record<string, string[]>;
  };
  assert.deepEqual(Object.keys(retired).sort(), ["master-3.example.com", "master-4.example.com"]);
  const stored = (await stack.stored()).retired["master-3.example.com"] ?? assert.fail("no steps are stored");
  assert.deepEqual(retired["master-3.example.com"], { at: stored.at });
  const steps = (stored.steps as { step: string }[]).map((step) => step.step);
  const isRemoval = (step: string): boolean => /^EtcdMembership: .*remove etcd member/.test(step);
  assert.ok(steps.findIndex((step) => step.startsWith("EtcdSnapshot")) < steps.findIndex(isRemoval));
  assert.equal(steps.filter(isRemoval).length, 2);
  assert.ok(steps.some((step) => step.startsWith("NodeRemoval: delete the Node")));
  assert.deepEqual(
    Object.keys(etcd.members),
    threeStaying.map((name) => `${name}.example.com`),
  );
  assert.equal(etcd.faultTolerance, 1);
  assert.equal(endpoints.https.length, 3);
  assert.deepEqual(
    inventory["etcd"],
    threeStaying.map((name) => `${name}.example.com`),
  );
  const history = await stack.pulumi("stack", "history", "--stack", stack.name, "--json");
  const runs = JSON.parse(history.output.slice(history.output.indexOf("["))) as Record<string, unknown>[];
  const { kind, result, message, config } = runs[0] ?? {};
  assert.deepEqual([kind, result, message], ["update", "succeeded", "five to three"]);
  assert.doesNotMatch(JSON.stringify(config), /master-[34]/);
  assert.equal(summary.change, "master-3.example.com, master-4.example.com are retired");
});

test("… the record shows the run, its user and every step, both next to the backups and in each host's journal", async () => {
  const path = join(stackFiles.archive, "transcript.jsonl");
  const text = readFileSync(path, "utf8");
  assert.equal(statSync(path).mode & 0o777, 0o600);
  assert.doesNotMatch(text, /LABCANARY|PRIVATE KEY/);
  const run = parseRecord(text.split("\n")).runs.at(-1) ?? assert.fail("there is no run");
  assert.deepEqual(
    [run.begin?.user, run.begin?.machine, run.begin?.plan, run.begin?.leaves.toSorted()],
    [userInfo().username, hostname(), approvedPlan.plan, leaving.map((name) => `${name}.example.com`)],
  );
  assert.equal(run.end?.result, "done", "the engine lets its provider say so");
  for (const { begin, end } of run.steps.values()) assert.equal(end?.result, "done", begin.title);
  const commands = [...run.commands.values()].map(({ begin }) => begin);
  for (const host of allHosts) {
    const touching = new Set(commands.filter((command) => command.host.startsWith(`${host}.`)).map(({ step }) => step));
    assert.ok(touching.size > 0, `nothing was changed on ${host}`);
    const { output } = await runScriptOn(
      host,
      `journalctl -t openshift-masters -o cat --no-pager | grep '"run":"${run.run}"'`,
    );
    assert.doesNotMatch(output, /LABCANARY|PRIVATE KEY/);
    const lines = output.trim().split("\n");
    const entries = lines.map((line) => JSON.parse(line) as RecordEntry);
    // Concurrent commands write their lines in any order, but each line has a timestamp.
    const [first, ...again] = entries.filter(({ kind }) => kind === "run");
    assert.deepEqual([first?.state, again, first?.at], ["begin", [], entries.map(({ at }) => at).toSorted()[0]], host);
    for (const state of ["begin", "end"]) {
      const reported = entries.flatMap((entry) => (entry.kind === "step" && entry.state === state ? [entry.step] : []));
      assert.deepEqual(new Set(reported), touching, `${host}: ${state} of its steps`);
    }
  }
  const compared = await stack.own("record", run.run, "--journals");
  assertSucceeded(compared);
  assert.match(
    compared.output,
    /^No differences were found: \d+ lines in the journals of 6 hosts match the audit record\.$/m,
  );
});

test("… independent steps ran concurrently, and steps that safety requires in order did not", () => {
  const lines = readFileSync(join(stackFiles.archive, "transcript.jsonl"), "utf8").split("\n");
  const runs = parseRecord(lines).runs.map((run) => [...run.steps.values()]);
  const steps = runs.at(-1) ?? [];
  // With --all, an earlier run took the backups and stopped at the drain.
  const firstTry = runs.findLast((some) => some.some(({ begin }) => begin.resource === "MasterBackup")) ?? [];
  const span = (resource: string, does?: string): { from: number; until: number } => {
    const own = firstTry.filter(({ begin }) => begin.resource === resource && begin.does === (does ?? begin.does));
    assert.ok(own.length > 0, resource);
    const times = own.flatMap(({ begin, end }) => [begin.at, end?.at ?? ""].map(Date.parse));
    return { from: Math.min(...times), until: Math.max(...times) };
  };
  const [files, snapshot] = [span("MasterBackup"), span("EtcdSnapshot", "snapshot")];
  const [controllers, pools] = [span("Controllers"), span("LoadBalancerPool")];
  assert.ok(snapshot.from < files.until, "the snapshot waited for the files");
  assert.ok(controllers.from < pools.until, "the controllers waited for the pools");
  assert.ok(Math.max(files.until, snapshot.until) <= Math.min(controllers.from, pools.from), "before the backups");
  assert.ok(Math.max(controllers.until, pools.until) <= span("NodeDrain").from, "drained too early");
  const restarts = steps.filter(({ begin }) => begin.does === "restart-master");
  assert.equal(restarts.length, 3);
  for (const [at, { begin }] of restarts.entries())
    assert.ok((restarts[at - 1]?.end?.at ?? "") <= begin.at, "two APIs were away");
});

test("… the report lists the remaining references to each host and the credentials on it, but shows no key", async () => {
  const { reports: report } = await stack.stored();
  const record = report["master-3.example.com"];
  assert.ok(record?.reachable);
  assert.deepEqual([record.notMended, record.notSwept], [[], []]);
  assert.equal(record.stillNamed.length, 1, record.stillNamed.join("\n"));
  assert.match(record.stillNamed[0] ?? "", /^\/etc\/hosts \(line \d+\) on .*Delete the line/);
  const admin = record.credentials.find(({ path }) => path === "/etc/origin/master/admin.kubeconfig");
  assert.equal(admin?.subject, "CN=system:admin,O=system:cluster-admins+O=system:masters");
  assert.ok(Date.parse(admin.notAfter ?? "") > Date.now());
  for (const path of [
    "/etc/origin/master/ca.key",
    "/etc/etcd/peer.key",
    "/etc/origin/node/node.kubeconfig",
    "/var/lib/etcd",
  ])
    assert.ok(
      record.credentials.some((credential) => credential.path === path),
      path,
    );
  assert.doesNotMatch(JSON.stringify(report), /LABCANARY|PRIVATE KEY|[A-Za-z0-9+/]{60}/);
  // The commands that the report prints can be pasted.
  const commands = record.destroy.join("\n");
  assert.equal((await runScriptOn("master-3", `sh -n <<'X'\n${commands}\nX`)).code, 0, commands);
});

test("a further up has nothing to do", async () => {
  const again = await stack.up();
  assertSucceeded(again);
  assert.match(again.output, /20 unchanged/);
});

test("no cluster secret appears in the history, the checkpoints and their copies, the output, or a host's journal", async () => {
  const history = await stack.pulumi("stack", "history", "--json", "--show-secrets=false", "--stack", stack.name);
  assertSucceeded(history);
  const kept = stack.stateFiles();
  assert.ok(
    kept.some((path) => path.includes("/history/")) && kept.some((path) => path.includes("/backups/")),
    kept.join("\n"),
  );
  const texts = [
    ["history", history.output],
    ...[...kept, commandLog].map((path) => [path, readFileSync(path, "latin1")]),
  ];
  for (const [where = "", text = ""] of texts) assert.ok(!secret.test(text), where);
  for (const host of allHosts) {
    const { output } = await runScriptOn(
      host,
      "journalctl -q --no-pager | wc -l; journalctl -q --no-pager | grep -cE 'LABCANARY|PRIVATE KEY'",
    );
    const [lines = 0, found] = output.trim().split("\n").map(Number);
    assert.ok(lines > 10 && found === 0, `${host}: ${output}`);
  }
});

test(
  "a manually restored line of a retired master is reported, and a working master's lost line is restored exactly",
  onlyWithAll,
  async () => {
    const text = (await runScriptOn("lb-1", "cat /etc/haproxy/haproxy.cfg")).output;
    await runScriptOn(
      "lb-0",
      "echo '    server      master3 192.168.55.21:8443 check' >> /etc/haproxy/haproxy.cfg; systemctl reload haproxy",
    );
    await runScriptOn("lb-1", "sed -i '/192.168.55.12:/d' /etc/haproxy/haproxy.cfg; systemctl reload haproxy");
    const refreshed = await stack.refresh();
    assertSucceeded(refreshed);
    assert.doesNotMatch(refreshed.output, /drift: .*master-3/);
    assert.match(
      refreshed.output,
      /LoadBalancerPool lb-1\.example\.com\] drift: .*restore the missing server lines of master-1\.example\.com/,
    );
    const repaired = await stack.up();
    assertSucceeded(repaired);
    assert.match(repaired.output, /2 updated/);
    assert.match(
      repaired.output.replace(/\s+/g, " "),
      /master-3\.example\.com \(192\.168\.55\.21\) was retired, but appears again in the haproxy backend on lb-0\.example\.com \(server master3, line \d+\)\. If it is a master again, .*?\. Otherwise, remove these references manually/,
    );
    const line = "/etc/haproxy/haproxy.cfg && systemctl reload haproxy";
    assert.equal((await runScriptOn("lb-0", `grep -c master3 ${line}`)).output, "1\n");
    assertSucceeded(await runScriptOn("lb-0", `sed -i '/ master3 /d' ${line}`));
    assert.equal((await runScriptOn("lb-1", "cat /etc/haproxy/haproxy.cfg")).output, text);
    const row =
      "echo show stat | socat stdio /var/lib/haproxy/stats | grep ^atomic-openshift-api,master1 | cut -d, -f18";
    assert.equal((await runScriptOn("lb-1", row)).output, "UP\n");
  },
);

test("the next plan mentions only the next master, and does not need the hosts retired earlier", async () => {
  const config = readFileSync(stack.config, "utf8");
  stack.drop("master-2").acknowledge("below-three-masters", "even-members");
  const logins = await countLoginsOn("master-4");
  const reconnect = cutLink("master-4");
  const seen = await stack.previewInBrief().finally(reconnect);
  stack.edit(() => config);
  assertSucceeded(seen);
  assert.match(seen.output, /Retire master-2\.example\.com \(192\.168\.55\.13\)/);
  assert.match(seen.output, /back up {7}3 masters/);
  assert.doesNotMatch(seen.output.slice(seen.output.indexOf("Retire master-2")), /master-[34]/);
  await waitForSsh("master-4");
  assert.equal(await countLoginsOn("master-4"), logins + 2);
});

test(
  "a retired master is refused until it has the new front-proxy CA, then returns under load despite a degraded master",
  onlyWithAll,
  () => assertReturnWithDegradedMaster("master-3", stack),
);

test(
  "a retirement that stopped at the drain cannot be swapped for another, and is reversed by restoring its line",
  onlyWithAll,
  () => assertHalfRetirementIsReversed("master-3", stack),
);

test("the commands of the report finish a retirement when they are pasted", () =>
  assertPastedCommandsFinish("master-4", stack));

test(
  "with both options only the disk is left to wipe, and a return restores /etc/hosts byte for byte",
  onlyWithAll,
  () => assertNothingIsLeft("master-3", stack, "master-4"),
);

test("destroy harms nothing", async () => {
  const prints = await Promise.all(allHosts.map(fingerprintOf));
  const ids = await memberIdsOn("master-0");
  assertSucceeded(await stack.destroy());
  assert.deepEqual(await Promise.all(allHosts.map(fingerprintOf)), prints);
  assert.deepEqual(await memberIdsOn("master-0"), ids);
  assert.ok(existsSync(stackFiles.archive));
});

const sha256 = (path: string): string => execFileSync("sha256sum", [path], { encoding: "utf8" }).split(" ")[0] ?? "";
