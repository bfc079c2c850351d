/** After a recovery, no API server, flanneld or haproxy may reach a host that has the old data. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { planCutOff } from "../../../providers/actions/recovery/plan-cut-off.ts";
import { masterPaths } from "../../../providers/cluster/paths.ts";
import type { World } from "../../../providers/engine/model/world.ts";
import { checkSettings } from "../../../providers/formats/check-settings.ts";
import { loneServerRisk } from "../../../providers/formats/haproxy/refusals.ts";
import { editsOfStep } from "../../../providers/engine/pages/steps.ts";
import {
  recoveryInputOf,
  recoveryRequestFrom,
  snapshotSetOf,
  surveyOf,
  worldWithoutQuorum,
} from "../../support/recovery-survey.ts";
import {
  changeWithout,
  master,
  masterAddress,
  mastersOf,
  settingsWith,
  unreachable,
  withBalancer,
  withFile,
  withHaproxyConfig,
  withMaster,
  withNode,
} from "../../support/world.ts";

const [m0, m1, m2] = [master(0), master(1), master(2)];
const [lb0, lb1, node] = ["lb-0.example.com", "lb-1.example.com", "node-0.example.com"];
const fromMember = recoveryRequestFrom({ member: m0 });
const [withoutThird, thirdIsOff] = [{ ...fromMember, gone: [m2] }, unreachable(worldWithoutQuorum, m2)];

const cutOffIn = (world: World, request = fromMember) => planCutOff(recoveryInputOf(surveyOf(world), request));

/** Each step with the etcd URLs or the servers that its file has afterwards. */
const listsAfter = (world: World, request = fromMember): string[] =>
  cutOffIn(world, request).steps.map((step) => {
    const items = editsOfStep(step).flatMap(({ after }) =>
      after.match(/(?<=\/\/)[\w-]+|(?<=server +)master\d|disabled/g),
    );
    return [step.do, step.host.replace(/\..*/, ":"), ...items].join(" ");
  });

const flannelOn = (...hosts: readonly string[]): string[] =>
  hosts.flatMap((host) => [`edit ${host}: master-0 master-1`, `restart-flannel ${host}:`]);

it("a gone master is removed from every list, and only the API servers' lists can stop the recovery", () => {
  assert.deepEqual(listsAfter(thirdIsOff, withoutThird), [
    ...["master-0", "master-1"].map((host) => `edit ${host}: master-0 master-1`),
    ...["lb-0", "lb-1"].map((host) => `balance ${host}: master0 master1`),
    ...flannelOn("master-0", "master-1", "node-0"),
  ]);
  const { steps, manual } = cutOffIn(thirdIsOff, withoutThird);
  assert.deepEqual(
    [steps.map(({ apart, duringOutage }) => [apart, duringOutage]), manual],
    [steps.map((_step, at) => (at < 2 ? [undefined, undefined] : [true, true])), []],
  );
  assert.deepEqual(
    steps.find((step) => step.do === "balance")?.gone.map(({ server }) => server),
    ["master2"],
  );
});

it("a member that is left out is removed from the lists of etcd, and stays in the pools", () =>
  assert.deepEqual(listsAfter(worldWithoutQuorum, { ...fromMember, leaveOut: [m2] }), [
    ...["master-0", "master-1", "master-2"].map((host) => `edit ${host}: master-0 master-1`),
    ...flannelOn("master-0", "master-1", "master-2", "node-0"),
  ]));

describe("an API server's list of members", () => {
  const cases = [
    ["is left alone if it is right", [m0, m1, m2], []],
    ["may name a member by its address", [masterAddress(0), m1, m2], []],
    ["keeps what may be a member's short name", [m0, m1, "master-1", m2], []],
    ["loses a host that nothing else knows", [m0, "old", m1, m2], ["edit master-0: master-0 master-1 master-2"]],
    ["gets a member that it lacks", [m0, m1], ["edit master-0: master-0 master-1 master-2"]],
    ["keeps a proxy", ["proxy"], []],
  ] as const;
  for (const [title, hosts, expected] of cases)
    it(title, () => {
      const urls = hosts.map((host) => `  - https://${host}:2379\n`).join("");
      const world = withFile(worldWithoutQuorum, m0, "masterConfig", (text) =>
        text.replace(/(?: {2}- https.*\n)+/, urls),
      );
      assert.deepEqual(listsAfter(world), expected);
    });

  it("stops the recovery if it cannot be read", () => {
    const world = withFile(worldWithoutQuorum, m1, "masterConfig", () => "etcdClientInfo: [");
    assert.throws(() => cutOffIn(world), { name: "Refusal", message: /^master-1\S+ \S+master-config\.yaml: / });
  });
});

describe("a haproxy that lists only survivors", () => {
  const inMaintenance = (count: number): World =>
    withBalancer(worldWithoutQuorum, lb1, ({ stats = [] }) => ({
      stats: stats.map((row) => (Number(row.server.at(-1)) < count ? { ...row, status: "MAINT" } : row)),
    }));
  const cases = [
    [
      "enables a master that an interrupted run has disabled",
      withHaproxyConfig(worldWithoutQuorum, lb0, (text) =>
        text.replace("check\n", "check disabled #openshift-masters\n"),
      ),
      ["balance lb-0: master0 master1 master2"],
    ],
    [
      "is reloaded if it runs with an older file",
      withBalancer(worldWithoutQuorum, lb0, { needsReload: true }),
      ["balance lb-0:"],
    ],
    ["is reloaded if every master is in maintenance", inMaintenance(3), ["balance lb-1:"]],
    ["is left alone while one master serves", inMaintenance(2), []],
  ] as const;
  for (const [title, world, expected] of cases) it(title, () => assert.deepEqual(listsAfter(world), expected));
});

it("after a restore from a backup, every running flanneld is restarted", () => {
  const world = withNode(worldWithoutQuorum, node, ({ flanneld }) => ({
    flanneld: flanneld && { ...flanneld, active: false },
  }));
  assert.deepEqual(
    listsAfter(world, recoveryRequestFrom({ set: snapshotSetOf(1).name })),
    [0, 1, 2].map((n) => `restart-flannel master-${n}:`),
  );
});

describe("what a recovery cannot change is left to the user", () => {
  const tasksOf = ({ manual }: { manual: string[] }): string[] =>
    manual.map((text) => text.replace(/\.(?: .*|$)/s, ""));
  const broken = (world: World): World =>
    withMaster(withMaster(unreachable(world, lb0), m0, { unreadable: [`${masterPaths.masterEnv} is too large`] }), m1, {
      unreadable: [`${masterPaths.flanneld} is not a readable file`],
    });

  it("a haproxy that does not answer, and a file that cannot be read", () => {
    const lists = [`haproxy on ${lb0}`, `${masterPaths.flanneld} on ${m1}`];
    assert.deepEqual(
      tasksOf(cutOffIn(broken(thirdIsOff), withoutThird)),
      lists.map((list) => `Remove ${m2} from ${list}`),
    );
    assert.deepEqual(
      tasksOf(cutOffIn(broken(worldWithoutQuorum))),
      lists.map((list) => `Check ${list}`),
    );
  });

  it("another kind of load balancer, if a host is lost, but not a haproxy that is lost itself", () => {
    const loadBalancers = { f5: { kind: "command", set: "true", verify: "true" }, [m2]: { address: masterAddress(2) } };
    const settings = checkSettings({ ...settingsWith(mastersOf(3)), loadBalancers });
    const tasksIn = (world: World, request = fromMember): string[] => {
      const survey = surveyOf({ ...world, balancers: {} });
      return tasksOf(planCutOff(recoveryInputOf({ ...survey, change: { ...survey.change, settings } }, request)));
    };
    assert.deepEqual(tasksIn(thirdIsOff, withoutThird), [`Remove ${m2} from the load balancer f5`]);
    assert.deepEqual(tasksIn(worldWithoutQuorum), [`Check haproxy on ${m2}`]);
  });

  it("but an error that is no refusal is not hidden", () => {
    const input = recoveryInputOf(surveyOf(worldWithoutQuorum), fromMember);
    const balancers = new Proxy({}, { get: () => assert.fail("a bug") });
    assert.throws(() => planCutOff({ ...input, world: { ...input.world, balancers } }), /a bug/);
  });
});

it("a flanneld that knows only a member that is left out gets the others instead", () => {
  const world = withFile(worldWithoutQuorum, m0, "flanneld", (text) => text.replace(/(?<=ENDPOINTS=).*,/, ""));
  assert.ok(
    listsAfter(world, { ...fromMember, leaveOut: [m2] })
      .slice(3)
      .includes("edit master-0: master-0 master-1"),
  );
});

it("the last server of another pool is removed only if that is acknowledged", () => {
  const pool = `backend metrics\n    server only ${masterAddress(2)}:9100\n`;
  const world = withHaproxyConfig(thirdIsOff, lb0, (text) => text + pool);
  const manualSteps = (acknowledge: string[]): number => {
    const survey = surveyOf(world, { change: changeWithout(3, [], acknowledge) });
    return planCutOff(recoveryInputOf(survey, withoutThird)).manual.length;
  };
  assert.deepEqual([manualSteps([]), manualSteps([loneServerRisk("metrics")])], [1, 0]);
});
