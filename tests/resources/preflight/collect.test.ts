/** Tests reading the kept copies of haproxy.cfg with a real shell, and a session that finds an undeclared master. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync, symlinkSync, utimesSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, afterEach, beforeEach, describe, it, mock } from "node:test";
import { sshDriver } from "../../../providers/actions/apply-over-ssh.ts";
import { newestCopiesProbe, parseNewestCopies } from "../../../providers/cluster/host/kept-copies.ts";
import { Session } from "../../../providers/engine/lifecycle/session.ts";
import { withLeaving, withStaying } from "../../../providers/engine/model/change-edits.ts";
import { checkSettings } from "../../../providers/formats/check-settings.ts";
import { isReachable } from "../../../providers/formats/facts.ts";
import { asMasters } from "../../../providers/formats/roles.ts";
import type { RemoteHost } from "../../../providers/remote/host/host.ts";
import { retirementChain } from "../../../providers/resources/chain.ts";
import { nodeDrain } from "../../../providers/resources/node-drain/resource.ts";
import { preflight } from "../../../providers/resources/preflight/resource.ts";
import { fitnessFactsOf } from "../../../simulator/model/sickness.ts";
import { decisionToRetire, retirementsIn } from "../../engine/ledger/ledgers.ts";
import { plainProvider } from "../../engine/lifecycle/plain-provider.ts";
import { manualReference, refusedHeading } from "../../support/preflight.ts";
import {
  type FakePart,
  balancerParts,
  clusterParts,
  haproxyText,
  inventoryText,
  master,
  masterAddress,
  masterParts,
  mastersOf,
  membersText,
  nodeParts,
  pdbParts,
  probeOutput,
  probedAt,
  settingsWith,
} from "../../support/world.ts";

const stackFolder = mkdtempSync(join(tmpdir(), "undeclared-"));
after(() => rmSync(stackFolder, { recursive: true }));

describe("the copies kept next to a file", () => {
  const asked = (...paths: string[]) =>
    parseNewestCopies(
      execFileSync("sh", ["-c", newestCopiesProbe(paths)], { encoding: "utf8", stdio: ["ignore", "pipe", "ignore"] }),
      paths,
    );
  const file = (name: string, text: string): string => {
    writeFileSync(join(stackFolder, name), text);
    return join(stackFolder, name);
  };

  it("finds the newest copy by its ctime, ignores links, and returns nothing for a file without copies", () => {
    const path = file("haproxy.cfg", "now\n");
    file("haproxy.cfg.before-100000-aaaaaa", "first\n");
    execFileSync("sleep", ["1.1"]);
    const newest = file("haproxy.cfg.before-090000-bbbbbb", "second\n");
    // Setting a file's modification time also updates its ctime.
    utimesSync(newest, 1, 1);
    symlinkSync("/etc/passwd", join(stackFolder, "haproxy.cfg.before-999999-cccccc"));
    const other = file("other.cfg", "x\n");
    const found = asked(other, path, join(stackFolder, "absent.cfg"));
    assert.deepEqual(
      found.map(({ path: kept, text }) => [kept, text]),
      [[newest, "second\n"]],
    );
    assert.ok(Math.abs((found[0]?.at ?? 0) - Date.now() / 1000) < 60);
  });
  it("looks next to the link's target if the path is a link, and allows any characters in the name", () => {
    const path = file('it\'s $(odd) "one".cfg', "now\n");
    const kept = file('it\'s $(odd) "one".cfg.before-100000-aaaaaa', "then\n");
    symlinkSync(path, join(stackFolder, "link.cfg"));
    assert.deepEqual(
      asked(join(stackFolder, "link.cfg")).map(({ path, text }) => [path, text]),
      [[kept, "then\n"]],
    );
  });
});

const m3 = master(3);
const three = mastersOf(3);
const inventoryPath = join(stackFolder, "hosts");

const notReady = (nodes: FakePart | undefined): FakePart => [
  String(Array.isArray(nodes) ? nodes[0] : "").replace(`${m3}&is=Ready+True`, `${m3}&is=Ready+Unknown`),
  0,
];

/** A session on a cluster of four masters, of which three are declared. */
class FakeCluster {
  readonly session: Session;
  asked: [name: string, address: string][] = [];
  /** Whether the fourth master is out of the pools, its API is stopped, and its etcd member is removed. */
  begun = false;
  /** Whether the fourth master was only taken out of the pools. */
  outOfPools = false;
  silent = "";
  /** The load balancers' journal entries from the run that kept a copy of their files. */
  journal = "";

  constructor() {
    const settings = checkSettings({ ...settingsWith(three), nodes: {}, inventory: { path: inventoryPath } });
    this.session = new Session(retirementChain, settings, sshDriver);
    this.session.replaceProbes({ fitness: (_host, query) => Promise.resolve(fitnessFactsOf(undefined, query)) });
    this.session.host = (name, address) =>
      ({ name, address, ask: (script: string) => this.#answer(name, address, script) }) as unknown as RemoteHost;
  }
  #answer(name: string, address: string, script: string) {
    this.asked.push([name, address]);
    if (name === this.silent) return Promise.reject(new Error(`${name} is silent`));
    if (script.includes("journalctl"))
      return Promise.resolve({ code: 0, stdout: probeOutput({ journal: this.journal }), stderr: "", took: 1 });
    return Promise.resolve({ code: 0, stdout: probeOutput(this.#parts(name, script)), stderr: "", took: 1 });
  }
  #parts(name: string, script: string): Record<string, FakePart> {
    const text = (count: number) => haproxyText(count, name.startsWith("lb-1"));
    if (script.includes("newest"))
      return { "at:0": `${probedAt} /etc/haproxy/haproxy.cfg.before-211501-ab12cd`, "kept:0": text(4) };
    if (name.startsWith("lb")) return balancerParts(name, this.begun || this.outOfPools ? 3 : 4);
    if (name.startsWith("node")) return nodeParts(name, 4);
    const parts: Record<string, FakePart> = {
      ...masterParts(Object.keys(mastersOf(4)).indexOf(name), 4),
      ...clusterParts(4, [m3]),
      ...(this.silent === m3 && { nodes: notReady(clusterParts(4, [m3])["nodes"]) }),
      volumes: ["", 0],
      // The fake hosts use this machine's clock.
      time: `${Math.floor(Date.now() / 1000)}\n`,
      ...(script.includes("poddisruptionbudgets") ? pdbParts([m3]) : {}),
    };
    if (!this.begun) return parts;
    const off = { pods: "", disabled: "apiserver.yaml\ncontroller.yaml\netcd.yaml\n", started: "" };
    return { ...parts, members: [membersText(3), 0], ...(name === m3 ? off : {}) };
  }
}

type Checked = { inputs: Record<string, unknown>; failures?: { reason: string }[] };
let printedLines: string[] = [];
let cluster: FakeCluster;
function staged(): void {
  beforeEach(() => {
    writeFileSync(inventoryPath, inventoryText(4));
    printedLines = [];
    mock.method(console, "log", (line: string) => printedLines.push(line));
    cluster = new FakeCluster();
  });
  afterEach(() => mock.restoreAll());
}
const checkedBy = async (olds: object, kind: Parameters<typeof plainProvider>[0] = preflight): Promise<Checked> =>
  (await plainProvider(kind, () => cluster.session).check?.(olds, { masters: three })) as Checked;

describe("the first preview", () => {
  staged();
  it("queries the undeclared host at its address in the cluster, plans its retirement, and records it", async () => {
    cluster.begun = true;
    const { inputs, failures } = await checkedBy({});
    assert.deepEqual(failures, undefined);
    assert.ok(cluster.asked.some(([name, at]) => name === m3 && at === masterAddress(3)));
    const leaves = { [m3]: masterAddress(3) };
    assert.deepEqual(retirementsIn(inputs), leaves);
    assert.deepEqual(retirementsIn(cluster.session.sharedFacts.decision), leaves);
    assert.ok(
      printedLines.some((line) =>
        line.includes(`${m3} (192.168.55.21) is not in the stack configuration, and it is partly retired`),
      ),
      printedLines.join("\n"),
    );
  });
  it("refuses an undeclared master that is fully in service, with one error, and plans nothing", async () => {
    const { inputs, failures } = await checkedBy({});
    assert.deepEqual(
      failures?.map(({ reason }) =>
        reason.replace(/\n\n {2}The stack configuration must list .*again after that run\./s, ""),
      ),
      [
        `\n${refusedHeading}\n\nError: The master ${m3} (192.168.55.21) is not in the stack configuration.${manualReference("master-undeclared", "the-list-of-masters")}`,
      ],
    );
    assert.deepEqual([inputs["ledger"], retirementsIn(cluster.session.sharedFacts.decision)], [undefined, {}]);
  });
  it("recognizes a master that a run only took out of a pool by that run's entries in the load balancer's journal", async () => {
    cluster.outOfPools = true;
    const lineOf = (run: string, leaves: readonly string[]): string =>
      JSON.stringify({
        at: "2026-11-23T21:15:01Z",
        run,
        kind: "run",
        state: "begin",
        user: "root",
        machine: "a",
        pid: 1,
        program: "x",
        leaves,
        stays: [],
      });
    const leavesFor = async (...lines: readonly string[]) => {
      cluster.session.forget();
      cluster.journal = `${lines.join("\n")}\n`;
      await checkedBy({});
      return Object.keys(retirementsIn(cluster.session.sharedFacts.decision));
    };
    assert.deepEqual(await leavesFor(), []);
    assert.deepEqual(await leavesFor(lineOf("211501-ab12cd", [master(5)])), []);
    assert.deepEqual(await leavesFor(lineOf("100000-ffffff", [m3])), [], "another run's");
    assert.deepEqual(await leavesFor("no JSON", lineOf("211501-ab12cd", [m3])), [m3]);
  });
  it("an unreachable master needs an acknowledgement with its name", async () => {
    cluster.begun = true;
    cluster.silent = m3;
    const { failures } = await checkedBy({});
    assert.equal(failures?.length, 1);
    assert.match(
      failures[0]?.reason ?? "",
      /is unreachable .*\n {2}Cause: master-3\.example\.com is silent\..*acknowledge `host-gone:master-3\.example\.com`/s,
    );
  });
  it("does not query an undeclared host if the state already knows the cluster", async () => {
    await checkedBy({ masters: three });
    assert.deepEqual(
      cluster.asked.filter(([name]) => name === m3),
      [],
    );
  });
});

describe("the resources after Preflight", () => {
  staged();
  const unjudged = { ...preflight, extraFacts: [], checkChange: () => ({ refusals: [], transient: [], notes: [] }) };
  it("a newly created resource treats the host as leaving, and so does the next run after a failure", async () => {
    cluster.begun = true;
    cluster.session.shareFacts({ decision: decisionToRetire({ [m3]: masterAddress(3) }) });
    const { inputs } = await checkedBy({}, nodeDrain);
    assert.deepEqual(retirementsIn(inputs), { [m3]: masterAddress(3) });
    const facts = (
      await cluster.session.collectFacts(
        withLeaving(
          withStaying({ hosts: {}, settings: cluster.session.settings }, asMasters(three)),
          asMasters({ [m3]: masterAddress(3) }),
        ),
      )
    ).world;
    assert.ok(isReachable(facts.hosts[m3]));
  });
  it("Preflight continues a retirement that the state records as begun, while the cluster still has the host", async () => {
    cluster.begun = true;
    const retired = { [m3]: masterAddress(3) };
    const { inputs } = await checkedBy({ masters: three, retired, begun: retired }, unjudged);
    assert.deepEqual([retirementsIn(inputs), retirementsIn(cluster.session.sharedFacts.decision)], [retired, retired]);
  });
  it("Preflight opens no retirement if the state records it as finished", async () => {
    cluster.begun = true;
    await checkedBy({ masters: three, retired: { [m3]: masterAddress(3) }, begun: {} }, unjudged);
    assert.deepEqual(retirementsIn(cluster.session.sharedFacts.decision), {});
  });
});
