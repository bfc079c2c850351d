/** Tests LoadBalancerPool's plan for the simple removal of one master, including a partly finished removal. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { planBalancer } from "../../../providers/actions/pools/plan.ts";
import { canSetServerState } from "../../../providers/cluster/haproxy/server-state.ts";
import type { World } from "../../../providers/engine/model/world.ts";
import { isReachable } from "../../../providers/formats/facts.ts";
import { planMasterConfig } from "../../../providers/actions/plan-master-config.ts";
import { haproxyText, removalPlanOf, replaceOrThrow, withBalancer, withHaproxyConfig } from "../../support/world.ts";
import { changedText, onlyStep } from "../plan-helpers.ts";

const [lb0, lb1] = ["lb-0.example.com", "lb-1.example.com"];

const waitComment =
  "# wait up to 60 s for the connections to 192.168.55.21:8443 to close; connections that stay open are closed when the API server stops";

describe("retiring one of four masters", () => {
  const { world, change } = removalPlanOf(4, [3]);

  it("plans one edit and one reload for each load balancer", () => {
    for (const [name, admin] of [
      [lb0, false],
      [lb1, true],
    ] as const) {
      const step = onlyStep(planBalancer(name)(world, change));
      assert.ok(step.do === "balance");
      assert.deepEqual([step.host, step.on.socket], [name, "/var/lib/haproxy/stats"]);
      assert.deepEqual(
        step.edits.map(({ before, after: text }) => [before.text, text]),
        [[haproxyText(4, admin), haproxyText(3, admin)]],
      );
      assert.deepEqual(changedText(step), ["-    server      master3 192.168.55.21:8443 check"]);
      const section = "backend atomic-openshift-api";
      assert.deepEqual(
        step.up,
        [0, 1, 2].map((n) => ({ section, server: `master${n}` })),
      );
      assert.deepEqual(step.gone, [{ section, server: "master3" }]);
      assert.deepEqual(step.drain, admin ? step.gone : []);
      assert.deepEqual(step.commands, [
        ...(admin ? ["set server atomic-openshift-api/master3 state drain", waitComment] : []),
        "/usr/sbin/haproxy -c -f /etc/haproxy/haproxy.cfg",
        "systemctl reload haproxy",
        ...(admin ? [] : [waitComment]),
      ]);
      assert.deepEqual(step.peers, ["192.168.55.21:8443"]);
    }
  });
  it("verifies only the enabled servers of remaining masters as UP", () => {
    const more = (text: string) =>
      `${replaceOrThrow(text, "192.168.55.12:8443 check", "192.168.55.12:8443 check disabled")}    server      other 10.0.0.9:8443 check\n`;
    const step = onlyStep(planBalancer(lb0)(withHaproxyConfig(world, lb0, more), change));
    assert.ok(step.do === "balance");
    assert.deepEqual(
      step.up.map(({ server }) => server),
      ["master0", "master2"],
    );
  });
  it("restarts a haproxy that cannot reload, and shows that in the plan", () => {
    const step = onlyStep(planBalancer(lb0)(withBalancer(world, lb0, { canReload: false }), change));
    assert.equal(step.commands?.at(-2), "systemctl restart haproxy");
  });
  it("plans nothing for a load balancer that is not declared", () =>
    assert.deepEqual(planBalancer("other.example.com")(world, change), []));
});

describe("when an earlier run did some or all of the work", () => {
  const { world, change } = removalPlanOf(4, [3]);

  it("plans nothing if the server line is gone and haproxy already runs without it", () => {
    const done = withBalancer(
      withHaproxyConfig(world, lb0, () => haproxyText(3, false)),
      lb0,
      ({ stats }) => ({
        ...(stats && { stats: stats.slice(0, 3) }),
      }),
    );
    assert.deepEqual(planBalancer(lb0)(done, change), []);
    assert.equal(planBalancer(lb1)(done, change).length, 1);
  });

  it("reloads haproxy if the file is edited but the removed server is still active", () => {
    const step = onlyStep(
      planBalancer(lb0)(
        withHaproxyConfig(world, lb0, () => haproxyText(3, false)),
        change,
      ),
    );
    assert.ok(step.do === "balance");
    assert.equal("edit" in step, false);
    assert.match(
      step.title,
      /^reload haproxy, because it is still running with an older version of its configuration$/,
    );
    assert.deepEqual(step.drain, []);
    assert.equal(step.up.length, 3);
  });
  it("treats an edited file as done if haproxy has no statistics", () => {
    const edited = withHaproxyConfig(world, lb0, () => haproxyText(3, false));
    assert.deepEqual(planBalancer(lb0)(withBalancer(edited, lb0, { stats: undefined }), change), []);
  });
  it("does not keep reloading because of servers that come from a server-template", () => {
    const template = "\nbackend apps\n    server-template app 2 apps.example.com:80 check\n";
    const edited = withBalancer(
      withHaproxyConfig(world, lb0, () => haproxyText(3, false) + template),
      lb0,
      ({ stats }) => ({
        stats: [
          ...(stats ?? []).slice(0, 3),
          { backend: "apps", server: "app1", status: "UP", sessions: 0, check: "" },
        ],
      }),
    );
    assert.deepEqual(planBalancer(lb0)(edited, change), []);
  });
});

describe("the stats socket", () => {
  const { world, change } = removalPlanOf(4, [3]);

  it("sends no runtime commands if the stats socket is not admin-level or does not answer", () => {
    for (const patch of [{ admin: false }, { stats: undefined }]) {
      const state = withBalancer(world, lb1, patch);
      const step = onlyStep(planBalancer(lb1)(state, change));
      assert.ok(step.do === "balance");
      assert.deepEqual(step.drain, []);
      assert.deepEqual(step.commands, [
        "/usr/sbin/haproxy -c -f /etc/haproxy/haproxy.cfg",
        "systemctl reload haproxy",
        waitComment,
      ]);
      const restart = planMasterConfig(state, change).find((step) => step.do === "restart-master");
      assert.equal(
        restart?.commands?.[1],
        `${lb1}:  # add \`disabled\` to the master's server lines, then reload haproxy`,
      );
    }
  });
  it("canSetServerState needs a working admin-level socket and a single process, in any haproxy version", () => {
    const facts = (state: World) => {
      const found = state.balancers[lb1];
      return isReachable(found) ? canSetServerState(found) : assert.fail();
    };
    for (const version of ["1.4.27", "1.5-dev22-1a34d57", "1.5.18", "1.6.0", "1.8.4", "1.10.1", "2.6.12"])
      assert.equal(facts(withBalancer(world, lb1, { version })), true);
    assert.equal(facts(withBalancer(world, lb1, { stats: undefined })), false);
    assert.equal(facts(withBalancer(world, lb1, { admin: false })), false);
    for (const [line, entry] of [
      ["nbproc 1", true],
      ["nbproc 2", false],
      ["nbproc  10", false],
      ["# nbproc 2", true],
    ] as const)
      assert.equal(facts(withHaproxyConfig(world, lb1, (text) => `global\n    ${line}\n${text}`)), entry, line);
  });
});
