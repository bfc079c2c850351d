/** Tests MasterConfig's plan: its edits, the order of the API restarts, and the report after a failed restart. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { mastersAwaitingRestart, planMasterConfig } from "../../../providers/actions/plan-master-config.ts";
import { endpointRemovalCommands } from "../../../providers/cluster/api/change-scripts.ts";
import { withLeaving, withRetired } from "../../../providers/engine/model/change-edits.ts";
import { leavingHosts } from "../../../providers/engine/model/change-hosts.ts";
import { outOfPoolMessages } from "../../../providers/engine/model/pools.ts";
import type { World } from "../../../providers/engine/model/world.ts";
import { addressesOf } from "../../../providers/formats/roles.ts";
import { clientUrls } from "../../../providers/formats/master-config.ts";
import { masterConfig } from "../../../providers/resources/master-config/resource.ts";
import { preflightTexts as judge } from "../../support/preflight.ts";
import {
  master,
  masterAddress,
  masterConfigText,
  masterEnvText,
  mastersOf,
  probedAt,
  removalPlanOf,
  replaceOrThrow,
  startedAt,
  unreachable,
  withBalancer,
  withCluster,
  withFile,
  withHaproxyConfig,
  withMaster,
  worldAfter,
} from "../../support/world.ts";
import { briefSteps, changedText } from "../plan-helpers.ts";

const { world, change } = removalPlanOf(4, [3]);
const [lb0, lb1] = ["lb-0.example.com", "lb-1.example.com"];
const withLeaseHolders = (controllers: Record<string, string>): World => withCluster(world, { controllers });

describe("the order of the API restarts", () => {
  const restarts = (state: World) =>
    planMasterConfig(state, change).flatMap((step) => (step.do === "restart-master" ? [step] : []));
  const order = (state: World): string[] => restarts(state).map(({ host }) => host);

  it("masters without controller leases restart first, and the master with the most leases last", () => {
    assert.deepEqual(
      order(
        withLeaseHolders({
          "kube-scheduler": "master-0",
          "kube-controller-manager": "master-0",
          "openshift-master-controllers": master(1),
        }),
      ),
      [master(2), master(1), master(0)],
    );
    assert.deepEqual(
      restarts(withLeaseHolders({ "kube-scheduler": "master-1" })).map(({ notes = [] }) => notes.join()),
      [
        "",
        "",
        "The API server on this master is restarted after the others, so that the controllers change their leader only once. This master is now the leader for kube-scheduler.",
      ],
    );
  });
  it("the declared order is used if the leader is unknown or is leaving, and the plan says so", () => {
    const declared = [master(0), master(1), master(2)];
    for (const state of [
      { ...world, cluster: { unreachable: "no route" } },
      withLeaseHolders({}),
      withLeaseHolders({ "kube-scheduler": master(3) }),
    ])
      assert.deepEqual(order(state), declared);
    const on = (state: World) => masterConfig.summarize(planMasterConfig(state, change), state, change).on;
    assert.match(
      on(withLeaseHolders({ "kube-scheduler": master(3) })),
      /one at a time \(leader last\), each taken out of/,
    );
    assert.match(
      on(withLeaseHolders({ "kube-scheduler": master(0) })),
      /^master-1, master-2, master-0, one at a time, each taken out of/,
    );
  });
});

describe("after a failure", () => {
  const out = withBalancer(world, lb1, ({ stats }) => ({
    stats: (stats ?? []).map((row) => (row.server === "master1" ? { ...row, status: "MAINT" } : row)),
  }));
  it("a master that is out of its pools is reported, with the next step", () => {
    assert.deepEqual(outOfPoolMessages(world, change), []);
    assert.deepEqual(outOfPoolMessages(out, change), [
      "master-1.example.com is still disabled on the load balancer lb-1.example.com. When the API server of master-1.example.com is ready, run `pulumi up` to put the master back into service.",
    ]);
  });
  it("an unreachable load balancer does not hide the state of the others", () =>
    assert.equal(outOfPoolMessages(unreachable(out, lb0), change).length, 1));
});

const restartCommand =
  "# set the annotation openshift-masters/restarted in /etc/origin/node/pods/apiserver.yaml, so that the kubelet replaces the pod; if that file cannot be edited, run: master-restart api";

describe("retiring one of four masters", () => {
  it("with `restart: later`, edits the files and reports the pending restarts until the setting is `now` again", () => {
    const later = { ...change, settings: { ...change.settings, restart: "later" as const } };
    const steps = planMasterConfig(world, later);
    assert.deepEqual(new Set(steps.map((step) => step.do)), new Set(["edit"]));
    const loaded = { etcdUrls: clientUrls(masterConfigText(0, 4)), masterCount: 4, edited: probedAt };
    const marked = [0, 1, 2].reduce((state, n) => withMaster(state, master(n), { loaded }), world);
    const done = steps.reduce((state, step) => worldAfter(state, step), marked);
    assert.deepEqual(planMasterConfig(done, later), []);
    const next = withRetired(withLeaving(later, {}), addressesOf(leavingHosts(later)));
    assert.deepEqual(mastersAwaitingRestart(done, next), [1, 2, 0].map(master));
    assert.match(
      (judge(done, next, mastersOf(3)).left ?? []).join(),
      /The restart of 3 API servers is still pending\. .* Do not start etcd on master-3 again/,
    );
    assert.deepEqual(
      planMasterConfig(done, change).map((step) => step.do),
      ["restart-master", "restart-master", "restart-master"],
    );
  });

  it("edits and restarts one master at a time, outside all load balancers, with the controllers' leader last", () => {
    const steps = planMasterConfig(world, change);
    assert.deepEqual(
      briefSteps(steps),
      [1, 2, 0].flatMap((n) => ["edit", "edit", "restart-master"].map((what) => `${what} ${master(n)}`)),
    );
    for (const [at, n] of [1, 2, 0].entries()) {
      const [config, env, restart] = steps.slice(3 * at);
      assert.ok(config?.do === "edit" && env?.do === "edit" && restart?.do === "restart-master");
      assert.equal(config.edit.after, masterConfigText(n, 3));
      assert.deepEqual(changedText(config), [
        "-  - https://master-3.example.com:2379",
        "-  masterCount: 4",
        "+  masterCount: 3",
      ]);
      assert.equal(env.edit.after, masterEnvText(3));
      assert.deepEqual(restart.balancers, [lb0, lb1]);
      assert.deepEqual(restart.node, { name: master(n), addresses: [masterAddress(n)] });
      assert.deepEqual(restart.commands, [
        `${lb0}:  # add \`disabled\` to the master's server lines, then reload haproxy`,
        `${lb1}: set server atomic-openshift-api/master${n} state drain`,
        endpointRemovalCommands(masterAddress(n)),
        restartCommand,
        `# ${lb0}: enable the server lines again and verify that they are UP`,
        `# ${lb1}: enable the server lines again and verify that they are UP`,
      ]);
    }
  });
});

describe("when an earlier run did some or all of the work", () => {
  it("plans nothing if the files are edited and the APIs have restarted since then", () => {
    const done = [0, 1, 2].reduce(
      (current, n) =>
        withMaster(
          withFile(
            withFile(current, master(n), "masterConfig", () => masterConfigText(n, 3)),
            master(n),
            "masterEnv",
            () => masterEnvText(3),
          ),
          master(n),
          { configChanged: startedAt - 1 },
        ),
      world,
    );
    assert.deepEqual(planMasterConfig(done, change), []);
  });

  const edited = [0, 1, 2].reduce(
    (state, n) =>
      withMaster(
        withFile(
          withFile(state, master(n), "masterConfig", () => masterConfigText(n, 3)),
          master(n),
          "masterEnv",
          () => masterEnvText(3),
        ),
        master(n),
        { configChanged: startedAt - 1 },
      ),
    world,
  );
  const restarts = (state: World) =>
    planMasterConfig(state, change).map((step) => step.do === "restart-master" && step.host);
  it("restarts an API that started before its configuration was edited", () =>
    assert.deepEqual(restarts(withMaster(edited, master(1), { configChanged: startedAt + 1 })), [master(1)]));
  it("restarts an API that started in the same second as the edit", () =>
    assert.deepEqual(restarts(withMaster(edited, master(1), { configChanged: startedAt })), [master(1)]));
  it("does not restart controllers that are older than the edit, because they never connect to etcd", () =>
    assert.deepEqual(
      restarts(
        withMaster(edited, master(2), {
          configChanged: probedAt,
          listeners: [
            { port: 8443, since: probedAt + 9 },
            { port: 8444, since: startedAt },
          ],
        }),
      ),
      [],
    ));
  it("re-enables the only remaining master in its pools first, and restarts it without taking it out", () => {
    const { world: two, change: last } = removalPlanOf(2, [1]);
    const out = withHaproxyConfig(two, lb0, (text) =>
      replaceOrThrow(text, "192.168.55.8:8443 check", "192.168.55.8:8443 check disabled #openshift-masters"),
    );
    const steps = planMasterConfig(out, last);
    assert.deepEqual(briefSteps(steps), [
      `put-back ${lb0}`,
      `edit ${master(0)}`,
      `edit ${master(0)}`,
      `restart-master ${master(0)}`,
    ]);
    const restart = steps.at(-1);
    assert.ok(restart?.do === "restart-master");
    assert.deepEqual(restart.balancers, []);
    assert.deepEqual(restart.commands, [restartCommand]);
  });
  it("does not keep restarting a process whose start time is unknown", () =>
    assert.deepEqual(
      restarts(withMaster(edited, master(2), { configChanged: probedAt, listeners: [{ port: 8443, since: 0 }] })),
      [],
    ));
  it("edits and restarts a master on which only master.env still lists the leaving host", () => {
    const env = withFile(edited, master(0), "masterEnv", () => masterEnvText(4));
    assert.deepEqual(briefSteps(planMasterConfig(env, change)), [`edit ${master(0)}`, `restart-master ${master(0)}`]);
  });

  const putBack = (state: World) =>
    planMasterConfig(state, change).map((step) => step.do === "put-back" && [step.host, step.balancer, step.node.name]);
  it("re-enables a server that an earlier run left disabled in the file", () =>
    assert.deepEqual(
      putBack(
        withHaproxyConfig(edited, lb0, (text) =>
          replaceOrThrow(
            text,
            "master1 192.168.55.12:8443 check",
            "master1 192.168.55.12:8443 check disabled #openshift-masters",
          ),
        ),
      ),
      [[lb0, lb0, master(1)]],
    ));
  for (const status of ["MAINT", "DRAIN", "MAINT (via api/x)"])
    it(`re-enables a server that was left in ${status}`, () =>
      assert.deepEqual(
        putBack(
          withBalancer(edited, lb1, ({ stats }) => ({
            stats: (stats ?? []).map((row) => (row.server === "master2" ? { ...row, status } : row)),
          })),
        ),
        [[lb1, lb1, master(2)]],
      ));
  it("does not re-enable a server that is DOWN, because Preflight handles that", () =>
    assert.deepEqual(
      putBack(
        withBalancer(edited, lb1, ({ stats }) => ({ stats: (stats ?? []).map((row) => ({ ...row, status: "DOWN" })) })),
      ),
      [],
    ));
  it("does not re-enable the leaving master's server in MAINT", () =>
    assert.deepEqual(
      putBack(
        withBalancer(edited, lb1, ({ stats }) => ({
          stats: (stats ?? []).map((row) => (row.server === "master3" ? { ...row, status: "MAINT" } : row)),
        })),
      ),
      [],
    ));
  it("needs no separate step to re-enable a master that is restarted anyway", () =>
    assert.equal(
      planMasterConfig(
        withHaproxyConfig(world, lb0, (text) =>
          replaceOrThrow(text, "192.168.55.12:8443 check", "192.168.55.12:8443 check disabled #openshift-masters"),
        ),
        change,
      ).some((step) => step.do === "put-back"),
      false,
    ));
});
