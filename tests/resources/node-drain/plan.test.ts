/** Tests what a preview reports and refuses for a drain, what the plan shows, and how server lines are restored. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { describeRemainingPods, dryRunDrain } from "../../../providers/actions/drain/dry-run.ts";
import { describeNodeStatus, nodeServiceStatus } from "../../../providers/actions/drain/node-status.ts";
import { planBalancerReturn } from "../../../providers/actions/pools/plan-out-of-service.ts";
import type { Pdb, PdbFacts, PodLabels } from "../../../providers/cluster/api/disruption-budgets.ts";
import type { PodFacts } from "../../../providers/cluster/api/facts.ts";
import { stayingAs } from "../../../providers/engine/model/change-hosts.ts";
import type { Step } from "../../../providers/engine/model/step.ts";
import type { Change, World } from "../../../providers/engine/model/world.ts";
import { checkSettings } from "../../../providers/formats/check-settings.ts";
import { serverLinesToStore } from "../../../providers/resources/load-balancer-pool/remembered-lines.ts";
import { planDrain } from "../../../providers/resources/node-drain/plan.ts";
import { fc } from "../../support/fast-check.ts";
import { preflightTexts as judge } from "../../support/preflight.ts";
import {
  haproxyText,
  master,
  mastersOf,
  removalPlanOf,
  settingsWith,
  unreachable,
  withCluster,
  withHaproxyConfig,
  withMaster,
  worldAfter,
} from "../../support/world.ts";

const [lb0, lb1] = ["lb-0.example.com", "lb-1.example.com"];
const node = master(3);
const four = mastersOf(4);
const { world, change } = removalPlanOf(4, [3]);

const pod = (name: string, over: Partial<PodFacts> = {}): PodFacts => ({
  namespace: "demo",
  name,
  uid: `uid-${name}`,
  owner: "ReplicaSet",
  controller: "web",
  mirror: false,
  localData: false,
  phase: "Running",
  ...over,
});
const fakePdb = (name: string, over: Partial<Pdb> = {}): Pdb => ({
  namespace: "demo",
  name,
  allowed: 1,
  healthy: 4,
  desired: 3,
  expected: 4,
  rule: "minAvailable 3",
  empty: false,
  selector: { labels: new Map([["app", "web"]]), requirements: [] },
  ...over,
});
const labelled = (pods: readonly PodFacts[], labels: Record<string, string> = { app: "web" }): Map<string, PodLabels> =>
  new Map(
    pods.map((pod) => [`${pod.namespace}/${pod.name}`, { labels: new Map(Object.entries(labels)), ending: false }]),
  );
const factsOf = (pods: readonly PodFacts[], ...budgets: Pdb[]): PdbFacts => ({
  budgets,
  pods: new Map([[node, labelled(pods)]]),
});
const withPods = (state: World, pods: readonly PodFacts[], ...budgets: Pdb[]): World => ({
  ...withCluster(state, { pods: { [node]: pods } }),
  budgets: factsOf(pods, ...budgets),
});
const exhaustedPdb = fakePdb("web", { allowed: 0, desired: 4, rule: "minAvailable 4" });
const web = [pod("web-1"), pod("web-2")];
const cordoned = (state: World): World =>
  withCluster(state, ({ nodes }) => ({
    nodes: nodes.map((candidate) => ({ ...candidate, unschedulable: candidate.name === node })),
  }));
const withPutBack = (wanted: Change): Change => ({
  ...wanted,
  settings: { ...wanted.settings, drain: { atOnce: 1, timeout: 300, blocked: "put-back" } },
});

describe("the preview simulates the drain", () => {
  it("a PDB that allows no disruption blocks it temporarily, and is reported with its numbers, pods and the fix", () => {
    const addPreflightResult = judge(withPods(world, web, exhaustedPdb), change, four);
    assert.deepEqual(addPreflightResult.refusals, []);
    assert.deepEqual(addPreflightResult.transient, [
      "A PodDisruptionBudget (PDB) would block the drain of master-3.example.com. " +
        "The PDB demo/web (minAvailable 4) allows 0 disruptions, and requires 4 healthy pods (healthy now: 4 of 4). " +
        "The pods that it protects on master-3.example.com are: demo/web-1, demo/web-2. " +
        "To let the drain proceed, add more replicas, or change the PDB so that it requires fewer available pods.",
    ]);
  });
  it("advises repairing unhealthy pods first", () => {
    const sick = fakePdb("web", { allowed: 0, healthy: 3 });
    assert.match(
      judge(withPods(world, web, sick), change, four).transient.join(),
      /requires 3 healthy pods \(healthy now: 3 of 4\)\. .* Repair the unhealthy pods\. Alternatively, add more replicas/,
    );
  });
  it("a pod with two PDBs is refused immediately, because waiting cannot help", () => {
    const all = fakePdb("all", {
      selector: { labels: new Map(), requirements: [{ key: "app", operator: "Exists", values: [] }] },
    });
    const addPreflightResult = judge(withPods(world, [pod("web-1")], fakePdb("web"), all), change, four);
    assert.deepEqual(addPreflightResult.transient, []);
    assert.deepEqual(addPreflightResult.refusals, [
      "master-3.example.com cannot be drained, because a pod matches more than one PDB. " +
        "The pod demo/web-1 is selected by 2 PodDisruptionBudgets (demo/web, demo/all). The eviction API never evicts such a pod. " +
        "Change the selectors of these PDBs so that only one of them selects the pod.",
    ]);
  });
  it("a PDB that allows only some of the evictions causes a note that the pods are evicted in turn", () => {
    const addPreflightResult = judge(withPods(world, web, fakePdb("web")), change, four);
    assert.deepEqual([addPreflightResult.refusals, addPreflightResult.transient], [[], []]);
    assert.deepEqual(addPreflightResult.notes.slice(2, -1), [
      `Draining ${node} evicts 2 pods (demo/web-1, demo/web-2). The drain leaves no DaemonSet pods and no static pods on the host.`,
      `Draining ${node} may be slow: it evicts 2 pods one after another, and waits for each replacement to be ready. The PDB demo/web (minAvailable 3) allows 1 disruption, and requires 3 healthy pods (healthy now: 4 of 4).`,
    ]);
  });
  it("PDBs for other pods and other namespaces block nothing", () => {
    const elsewhere = fakePdb("web", { allowed: 0, namespace: "shop" });
    const others = fakePdb("api", { allowed: 0, selector: { labels: new Map([["app", "api"]]), requirements: [] } });
    const addPreflightResult = judge(withPods(world, web, elsewhere, others), change, four);
    assert.deepEqual([addPreflightResult.refusals, addPreflightResult.transient], [[], []]);
  });
  it("DaemonSet pods and static pods are not evicted, even if a PDB selects them", () => {
    const staying = [pod("sdn", { owner: "DaemonSet" }), pod("api", { mirror: true, owner: "" })];
    const addPreflightResult = judge(withPods(world, staying, exhaustedPdb), change, four);
    assert.deepEqual(
      [addPreflightResult.refusals, addPreflightResult.transient, addPreflightResult.notes.length],
      [[], [], 3],
    );
  });
  it("finished pods are deleted and reported, and their PDBs block nothing", () => {
    const ended = [pod("job-1", { phase: "Succeeded", localData: true }), pod("web-0", { phase: "Failed" })];
    const addPreflightResult = judge(withPods(world, ended, exhaustedPdb), change, four);
    assert.deepEqual([addPreflightResult.refusals, addPreflightResult.transient], [[], []]);
    assert.equal(
      addPreflightResult.notes[2],
      `Draining ${node} evicts no pods and deletes 2 finished pods (demo/job-1, demo/web-0), including logs and local data. The drain leaves no DaemonSet pods and no static pods on the host.`,
    );
    // Nothing is left to drain.
    assert.doesNotMatch(judge(cordoned(withPods(world, ended, exhaustedPdb)), change, four).notes.join(), /drain/i);
  });
  it("waits for an unfinished Job, which would repeat the work of a deleted pod", () => {
    const part = (phase: string) => pod("sum-1", { owner: "Job", controller: "sum", phase });
    const messageFrom = (phase: string, ...jobs: string[]) => {
      const state = withPods(world, [part(phase)]);
      return judge({ ...state, budgets: { ...factsOf([part(phase)]), jobs: new Set(jobs) } }, change, four).transient;
    };
    assert.deepEqual(messageFrom("Succeeded", "demo/sum"), [
      "Draining master-3.example.com would make running Jobs repeat completed work. " +
        "These pods have succeeded, but their Job is still running: demo/sum-1. " +
        "The drain would delete these pods, and the Job would then run their work again. " +
        "Wait until the Job finishes. If repeating the work is harmless, delete these pods manually instead.",
    ]);
    assert.deepEqual(messageFrom("Succeeded", "shop/sum", "demo/sum-1"), []);
    assert.deepEqual(messageFrom("Failed", "demo/sum"), []);
  });
  it("an empty policy/v1 selector selects every pod in its namespace, and the message says so", () =>
    assert.match(
      judge(
        withPods(world, web, { ...exhaustedPdb, empty: true, selector: { labels: new Map(), requirements: [] } }),
        change,
        four,
      ).transient.join(),
      /and requires 4 healthy pods \(healthy now: 4 of 4\)\. Its selector is empty, so it selects every pod in its namespace\. The pods that it protects on master-3\.example\.com are: demo\/web-1, demo\/web-2\./,
    ));
  it("an empty policy/v1beta1 selector selects no pod, which causes a note", () => {
    const addPreflightResult = judge(
      withPods(world, web, { ...exhaustedPdb, empty: true, selector: undefined }),
      change,
      four,
    );
    assert.deepEqual([addPreflightResult.refusals, addPreflightResult.transient], [[], []]);
    assert.match(
      addPreflightResult.notes.join("\n"),
      /^The PDB demo\/web does not protect any pod during the drain\. Its selector is empty, and in API versions before policy\/v1 an empty selector matches nothing/m,
    );
  });
  it("refuses if the PDBs cannot be queried, but only while a pod must be evicted", () => {
    const unknown = (pods: PodFacts[]) => ({ ...withPods(world, pods), budgets: { unknown: "budgets: Forbidden" } });
    assert.match(
      judge(unknown(web), change, four).transient.join(),
      /^Could not check whether .* blocks the drain of master-3\.example\.com\. budgets: Forbidden\. Make sure that `oc get poddisruptionbudget/,
    );
    assert.deepEqual(judge(unknown([pod("sdn", { owner: "DaemonSet" })]), change, four).transient, []);
    assert.deepEqual(judge(unknown([pod("web-0", { phase: "Failed" })]), change, four).transient, []);
    assert.equal(
      judge(unknown([pod("sum-1", { phase: "Succeeded", owner: "Job" })]), change, four).transient.length,
      1,
    );
    const unanswered = Object.entries(withPods(world, web)).filter(([part]) => part !== "budgets");
    assert.match(
      judge(Object.fromEntries(unanswered) as unknown as World, change, four).transient.join(),
      /This run did not query the PDBs\./,
    );
  });
  it("a pod with unknown labels is not assumed to have no PDB", () => {
    const state = { ...withPods(world, web), budgets: factsOf([], exhaustedPdb) };
    assert.match(
      judge(state, change, four).transient.join(),
      /The labels of these pods could not be read: demo\/web-1, demo\/web-2\. Run the same command again/,
    );
  });
  it("a host that is gone is not drained, so no PDB blocks it", () => {
    const gone = { ...change, settings: { ...change.settings, acknowledge: [`host-gone:${node}`] } };
    const state = unreachable(withPods(world, web, exhaustedPdb), node);
    assert.doesNotMatch(JSON.stringify(judge(state, gone, four)), /the drain of|Draining /);
  });
  it("the refusal describes the state that an interrupted run left behind", () => {
    const out = withHaproxyConfig(cordoned(withPods(world, web, exhaustedPdb)), lb0, () => haproxyText(3, false));
    assert.match(
      judge(out, change, four).transient.join(),
      /Until this is fixed, master-3\.example\.com stays in its current state: unschedulable and out of the pools of lb-0\.example\.com\. To let the drain proceed/,
    );
  });
  it("long lists of pods are truncated, and control characters are escaped", () => {
    const many = Array.from({ length: 40 }, (_, n) => pod(`web-${n}\x1b[2J`));
    const [message = ""] = judge(withPods(world, many, exhaustedPdb), change, four).transient;
    assert.match(message, /web-4\\x1b\[2J and 35 more\./);
  });

  it("the blockers match the eviction API: pods with two PDBs, and PDBs that allow no disruption", () => {
    const letters = fc.constantFrom("a", "b", "c");
    const pods = fc.uniqueArray(
      fc.record({
        name: letters,
        kind: fc.constantFrom("ReplicaSet", "DaemonSet", ""),
        app: letters,
        namespace: fc.constantFrom("x", "y"),
      }),
      { selector: ({ name, namespace }) => `${namespace}/${name}`, maxLength: 6 },
    );
    const budgets = fc.uniqueArray(
      fc.record({ name: letters, namespace: fc.constantFrom("x", "y"), app: letters, allowed: fc.nat(3) }),
      { selector: ({ name, namespace }) => `${namespace}/${name}`, maxLength: 6 },
    );
    fc.assert(
      fc.property(pods, budgets, (podsGiven, budgetsGiven) => {
        const all = podsGiven.map(({ name, kind, namespace }) => pod(name, { owner: kind, namespace }));
        const facts: PdbFacts = {
          budgets: budgetsGiven.map(({ name, namespace, app, allowed }) =>
            fakePdb(name, { namespace, allowed, selector: { labels: new Map([["app", app]]), requirements: [] } }),
          ),
          pods: new Map([
            [
              node,
              new Map(
                podsGiven.map((pod) => [
                  `${pod.namespace}/${pod.name}`,
                  { labels: new Map([["app", pod.app]]), ending: false },
                ]),
              ),
            ],
          ]),
        };
        const found = dryRunDrain(node, all, facts);
        const moving = podsGiven.filter(({ kind }) => kind !== "DaemonSet");
        const over = (entry: (typeof podsGiven)[number]) =>
          budgetsGiven.filter(({ namespace, app }) => namespace === entry.namespace && app === entry.app);
        const key = ({ namespace, name }: { namespace: string; name: string }) => `${namespace}/${name}`;
        assert.deepEqual(
          found.multiPdbPods.map((move) => key(move.pod)),
          moving.filter((pod) => over(pod).length > 1).map(key),
        );
        const covered = (pod: (typeof budgetsGiven)[number]) =>
          moving.filter((some) => over(some).includes(pod)).length;
        assert.deepEqual(
          found.blockingPdbs.map((held) => key(held.budget)),
          budgetsGiven.filter((fakePdb) => fakePdb.allowed === 0 && covered(fakePdb) > 0).map(key),
        );
        assert.deepEqual(
          found.slowPdbs.map((held) => key(held.budget)),
          budgetsGiven.filter((fakePdb) => fakePdb.allowed > 0 && covered(fakePdb) > fakePdb.allowed).map(key),
        );
      }),
    );
  });
});

describe("explaining why pods are still on the Node", () => {
  const left = (pods: PodFacts[], facts: PdbFacts) => describeRemainingPods(node, pods, facts);
  it("describes pods with one PDB, two PDBs or none, and a pod that is slow to terminate", () => {
    assert.equal(
      left([pod("web-1")], factsOf([pod("web-1")], exhaustedPdb)),
      "demo/web-1, whose PDB demo/web (minAvailable 4) allows 0 disruptions, and requires 4 healthy pods (healthy now: 4 of 4)",
    );
    assert.match(
      left(web, factsOf(web, exhaustedPdb, fakePdb("b"))),
      /^demo\/web-1, which can never be evicted, because more than one PDB selects it \(demo\/web and demo\/b\)/,
    );
    assert.equal(left([pod("x")], factsOf([pod("x")])), "demo/x, which is waiting to be evicted (no PDB blocks it)");
    const ends: PdbFacts = {
      budgets: [exhaustedPdb],
      pods: new Map([[node, new Map([["demo/x", { labels: new Map(), ending: true }]])]]),
    };
    assert.equal(left([pod("x")], ends), "demo/x, which is still terminating");
    assert.equal(
      left([pod("x")], factsOf([], exhaustedPdb)),
      "demo/x, whose labels could not be read to find its PDBs",
    );
  });
  it("still lists the pods if the PDBs cannot be queried", () =>
    assert.equal(
      describeRemainingPods(node, web, { unknown: "no answer" }),
      "demo/web-1, demo/web-2. Could not check whether a PDB blocks the eviction. Cause: no answer",
    ));
});

type ExpectedDrain = Step<"drain">;
const drainStepOf = (state: World, of: Change): ExpectedDrain => {
  const step = planDrain(state, of).find((step) => step.do === "drain");
  return step ?? assert.fail("no drain is planned");
};
/** Adds the stored server lines to the World, as LoadBalancerPool's `check` does before the drain is planned. */
const withStoredLines = (state: World): World => ({
  ...state,
  knownLines: Object.fromEntries([lb0, lb1].map((lb) => [lb, serverLinesToStore(world, change, lb, {})])),
});

describe("the plan of a drain", () => {
  it("shows the PDBs of the pods, the timeout, and that there is no rollback", () => {
    const wanted = {
      ...change,
      settings: checkSettings({ ...settingsWith(stayingAs(change, "master")), drain: { timeout: 60 } }),
    };
    const step = drainStepOf(withPods(world, web, fakePdb("web")), wanted);
    assert.deepEqual([step.timeout, step.back], [60, undefined]);
    assert.deepEqual(step.commands, [
      "# 2 of these pods are covered by a PDB: demo/web (minAvailable 3) allows 1 disruption, and requires 3 healthy pods (healthy now: 4 of 4)",
      "oc adm drain master-3.example.com --ignore-daemonsets --timeout=60s",
      "# if the drain is still blocked after 60 s, the run stops without changing etcd, and rolls nothing back:",
      "#   master-3.example.com stays cordoned and out of the pools, with its controllers stopped (openshift-masters:drain.blocked is leave)",
    ]);
  });
  it("first deletes finished pods that would block it, shows the command, and keeps the local data of running pods", () => {
    const ended = [
      pod("done", { phase: "Succeeded", localData: true }),
      pod("under", { phase: "Failed" }),
      pod("other", { phase: "Failed", namespace: "shop" }),
      pod("ds", { phase: "Failed", localData: true, owner: "DaemonSet" }),
    ];
    const steps = planDrain(withPods(world, [...web, ...ended], exhaustedPdb), change);
    assert.deepEqual(
      steps.map((step) => step.do),
      ["cordon", "delete-finished", "drain"],
    );
    assert.equal(steps[1]?.title, `delete 2 finished pods on ${node} that would block the drain`);
    assert.deepEqual(steps[1].commands, [
      "# a pod is deleted only if it is still finished and its UID is unchanged; its logs and local data are lost",
      "oc delete pod done under -n demo",
    ]);
    assert.deepEqual(drainStepOf(withPods(world, [...web, ...ended], exhaustedPdb), change).flags, [
      "--ignore-daemonsets",
    ]);
  });
  it("leaves harmless finished pods to the drain, but treats all as blocking if the PDBs are unknown", () => {
    const ended = [pod("a", { phase: "Succeeded" }), pod("b", { phase: "Failed", namespace: "shop" })];
    const state = withPods(world, ended);
    const deleted = (of: World) =>
      planDrain(of, change).flatMap((step) => (step.do === "delete-finished" ? (step.commands ?? []).slice(1) : []));
    assert.deepEqual(deleted(state), []);
    assert.deepEqual(deleted({ ...state, budgets: { unknown: "EOF" } }), [
      "oc delete pod a -n demo",
      "oc delete pod b -n shop",
    ]);
  });
  it("deletes nothing on a host that is not drained", () =>
    assert.deepEqual(
      planDrain(cordoned(withPods(world, [pod("a", { phase: "Succeeded", localData: true })])), change),
      [],
    ));
  it("continues with the drain once the finished pods are deleted", () => {
    const state = withPods(world, [...web, pod("a", { phase: "Succeeded", localData: true })]);
    const [cordon = assert.fail(), deletion = assert.fail(), ...rest] = planDrain(state, change);
    const left = planDrain(worldAfter(worldAfter(state, cordon), deletion), change);
    assert.deepEqual(
      left.map((step) => step.title),
      rest.map((step) => step.title),
    );
  });
  const restoreCommands = (lb: string): string[] => [
    `#   ${lb}: restore the server lines of ${node}: master3 (backend atomic-openshift-api)`,
    `#   ${lb}: /usr/sbin/haproxy -c -f /etc/haproxy/haproxy.cfg; systemctl reload haproxy`,
    `#   ${lb}: verify that the restored server lines are UP`,
  ];
  it("with put-back, lists every rollback command on every host, and the server lines to restore", () => {
    const step = drainStepOf(withStoredLines(world), withPutBack(change));
    assert.deepEqual(step.commands?.slice(1), [
      "# if the drain is still blocked after 300 s, the run stops without changing etcd, and rolls back automatically:",
      "#   oc adm uncordon master-3.example.com",
      ...[lb0, lb1].flatMap(restoreCommands),
      `#   ${node}: start the controllers (move controller.yaml back from disabled/)`,
    ]);
    assert.deepEqual([step.back?.hosts, step.back?.uncordon], [{ [node]: "192.168.55.21" }, true]);
  });
  it("lists the same lines after their removal, and does not uncordon a Node that was already cordoned", () => {
    const out = [lb0, lb1].reduce(
      (state, lb) => withHaproxyConfig(state, lb, () => haproxyText(3, lb === lb1)),
      cordoned(withStoredLines(world)),
    );
    const step = drainStepOf(out, withPutBack(change));
    assert.equal(step.back?.uncordon, false);
    assert.deepEqual(step.commands?.slice(2), [
      `#   ${node} stays cordoned, as it is now`,
      ...[lb0, lb1].flatMap(restoreCommands),
      `#   ${node}: start the controllers (move controller.yaml back from disabled/)`,
    ]);
  });
  it("reports in advance what cannot be rolled back", () => {
    const commands = (state: World, of = withPutBack(change)) => (drainStepOf(state, of).commands ?? []).join("\n");
    assert.match(
      commands(world),
      /lb-0\.example\.com is not rolled back; add master-3\.example\.com back to its pools manually\. Cause: this program has no record of where the host's server lines belong/,
    );
    assert.match(
      commands(unreachable(withStoredLines(world), lb0)),
      /lb-0\.example\.com is not rolled back; .* Cause: the load balancer is unreachable/,
    );
    const renamed = withHaproxyConfig(withStoredLines(world), lb0, () =>
      haproxyText(3, false).replaceAll("atomic-openshift-api", "mgmt8443"),
    );
    assert.match(
      commands(renamed),
      /lb-0\.example\.com is not rolled back; .* Cause: .*`backend atomic-openshift-api` is no longer in .* Manually add this line .*: server +master3 /,
    );
    const f5 = {
      ...withPutBack(change),
      settings: checkSettings({
        ...settingsWith(stayingAs(change, "master")),
        loadBalancers: { f5: { kind: "command", set: "a", verify: "b" } },
        drain: { blocked: "put-back" },
      }),
    };
    assert.match(
      commands(world, f5),
      /f5: not rolled back; use your own command to add master-3\.example\.com back to the pool/,
    );
  });
  it("rolls back the blocked master and those drained after it, but not those drained before it", () => {
    const two = removalPlanOf(5, [3, 4]);
    const drains = planDrain(two.world, withPutBack(two.change)).filter((step) => step.do === "drain");
    assert.deepEqual(
      drains.map((drain) => Object.keys(drain.back?.hosts ?? {})),
      [[master(3), master(4)], [master(4)]],
    );
  });
});

describe("the state of a leaving host", () => {
  it("can be in service, partly out of service, or unknown", () => {
    const words = (state: World) => describeNodeStatus(nodeServiceStatus(state, change, node));
    const out = withHaproxyConfig(world, lb1, () => haproxyText(3, true));
    assert.equal(words(world), "");
    assert.equal(words(cordoned(out)), `unschedulable and out of the pools of ${lb1}`);
    assert.equal(words(unreachable(cordoned(world), lb0)), `unschedulable (the pools of ${lb0} could not be checked)`);
    assert.equal(
      words(unreachable(world, lb0)),
      `as it is now (check manually whether it is in the pools of ${lb0}, because this run could not)`,
    );
  });
});

describe("restoring server lines", () => {
  const stays = removalPlanOf(4, []).change;
  const knownLines = serverLinesToStore(world, change, lb1, {});
  const out = withHaproxyConfig(world, lb1, () => haproxyText(3, true));
  const back = (state: World, of = knownLines) => planBalancerReturn(state, stays, lb1, of, [node]);

  it("restores them byte for byte, and verifies that every server is UP", () => {
    const { step = assert.fail("nothing comes back"), missingHosts } = back(out);
    assert.deepEqual(missingHosts, {});
    assert.deepEqual(
      step.edits.map((edit) => edit.after),
      [haproxyText(4, true)],
    );
    assert.deepEqual(
      step.up.map(({ server }) => server),
      ["master0", "master1", "master2", "master3"],
    );
    assert.deepEqual([step.gone, step.drain], [[], []]);
  });
  it("does not restore another master's line that was lost meanwhile", () => {
    const less = withHaproxyConfig(out, lb1, (text) => text.replace(/ {4}server {6}master1 .*\n/, ""));
    assert.doesNotMatch(back(less).step?.edits[0]?.after ?? "", /master1/);
  });
  it("plans nothing if the lines are already there", () =>
    assert.deepEqual(back(world), { step: undefined, missingHosts: {} }));
  it("the next plan removes the restored lines again", () => {
    const step = back(out).step ?? assert.fail();
    const again = worldAfter(out, step);
    assert.equal(nodeServiceStatus(again, change, node).out.includes(lb1), false);
  });
  const refused: [what: string, state: World, knownLines: typeof knownLines, why: RegExp][] = [
    [
      "the position of its lines was not recorded",
      out,
      {},
      /^This program does not know which server lines master-3\.example\.com had/,
    ],
    [
      "its API is not ready",
      withMaster(out, node, { readiness: { ready: false, asked: "/readyz", seen: "HTTP 500" } }),
      knownLines,
      /^The API server on master-3\.example\.com is not ready: a request to \/readyz got HTTP 500\.$/,
    ],
    [
      "it cannot be queried",
      unreachable(out, node),
      knownLines,
      /^Could not query master-3\.example\.com\. This program restores the lines automatically only if the host is reachable and its API server is ready\.$/,
    ],
    ["the load balancer cannot be queried", unreachable(out, lb1), knownLines, /handshake/],
    [
      "its section is gone",
      withHaproxyConfig(out, lb1, (text) => text.replaceAll("atomic-openshift-api", "x")),
      knownLines,
      /section `backend atomic-openshift-api` is no longer in/,
    ],
  ];
  for (const [what, state, of, why] of refused)
    it(`does not restore them when ${what}, and reports that`, () => {
      const { step, missingHosts } = back(state, of);
      assert.equal(step, undefined);
      assert.match(missingHosts[node] ?? "", why);
    });
});
