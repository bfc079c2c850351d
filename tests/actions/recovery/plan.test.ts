/** The order of a recovery's steps keeps clients away from the old data, and lets a killed run continue. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { planRecovery } from "../../../providers/actions/recovery/plan.ts";
import type { RecoverySurvey } from "../../../providers/actions/recovery/survey.ts";
import { defaultEtcdFolders } from "../../../providers/cluster/etcd/folders.ts";
import { masterPaths } from "../../../providers/cluster/paths.ts";
import type { Step, Steps } from "../../../providers/engine/model/step.ts";
import type { World } from "../../../providers/engine/model/world.ts";
import { parseInitialCluster } from "../../../providers/formats/etcd/conf.ts";
import type { RecoveryRecord, RecoveryRequest } from "../../../providers/formats/recovery-record.ts";
import {
  diskAt,
  finishedRecovery,
  recoveryInputOf,
  recoveryRequestFrom,
  snapshotBackup,
  snapshotSetOf,
  surveyOf,
  withMasterToRebuild,
  withRecordedRecovery,
  withStoppedPods,
  worldWithoutQuorum,
} from "../../support/recovery-survey.ts";
import { master, masterAddress, probedAt, unreachable, withFile, withMaster } from "../../support/world.ts";

const [m0, m1, m2] = [master(0), master(1), master(2)];
const [fromMember, fromBackupSet] = [
  recoveryRequestFrom({ member: m0 }),
  recoveryRequestFrom({ set: snapshotSetOf(1).name }),
];
const [withoutThird, thirdIsOff] = [{ ...fromMember, gone: [m2] }, unreachable(worldWithoutQuorum, m2)];
const peerOf = (n: number) => ({ name: master(n), peerURLs: [`https://${masterAddress(n)}:2380`] });

const plannedIn = (world: World, request = fromMember, found: Partial<RecoverySurvey> = {}): Step[] =>
  planRecovery(recoveryInputOf(surveyOf(world, found), request));

const only = <Kind extends keyof Steps>(kind: Kind, steps: readonly Step[]): Step<Kind>[] =>
  steps.filter((step) => step.do === kind) as Step<Kind>[];

/** A recovery without the third master has stopped the other two, and has come this far. */
const interrupted = (record: Partial<RecoveryRecord>, request = withoutThird): World =>
  withRecordedRecovery(withStoppedPods(thirdIsOff, 0, 1), { request, members: [m0, m1], ...record });

const withEtcdPod = (world: World, host: string): World => withMaster(world, host, { pods: ["etcd.yaml"] });

const withService = (world: World, host: string, isEnabled = true): World =>
  withMaster(world, host, ({ pods, disabledPods, nodeService }) => ({
    pods: pods.filter((manifest) => manifest !== "etcd.yaml"),
    disabledPods: disabledPods.filter((manifest) => manifest !== "etcd.yaml"),
    ...(nodeService && { etcdService: { ...nodeService, unit: "etcd", active: false, enabled: isEnabled } }),
  }));

function subjectOf(step: Step): string {
  if (step.do === "record-recovery") return `${step.record.phase}${step.record.isRestored ? ", no return" : ""}`;
  if (step.do === "edit") return step.edit.before.path.replace(/.*\//, "");
  if (step.do === "stop-pods") return step.manifests.join();
  return "manifest" in step ? step.manifest : "";
}

/** One line for each run of equal steps. `&` comes before a step that starts together with the previous one. */
function orderLines(steps: readonly Step[]): string[] {
  const lines: string[] = [];
  let previous = "";
  for (const step of steps) {
    const label = `${step.line ? `${step.line}: ` : ""}${step.do} ${subjectOf(step)}`.trim();
    const host = step.host.replace(/^master-|\..*/g, "");
    if (label === previous) lines.push(`${lines.pop() ?? ""}${step.beside ? " &" : ","} ${host}`);
    else lines.push(`${step.beside ? "& " : ""}${label} on ${host}`);
    previous = label;
  }
  return lines;
}

describe("the order of a recovery without a master", () => {
  const stop = ["stop: stop-pods apiserver.yaml,controller.yaml on 0 & 1", "stop: stop-pods etcd.yaml on 0 & 1"];
  const buildFromMember = ["build: backup on 0", "& build: build-member on 0"];
  const replaceFirst = "start etcd: replace-data on 0";
  const fenceAndCommit = ["check-fence on 0", "record-recovery built, no return on 0"];
  const startFirst = [
    "start etcd: edit etcd.conf on 0 & 1",
    "start etcd: start-member on 0",
    "start etcd: replace-data on 1",
    "record-recovery joining, no return on 0",
  ];
  const join = ["join: add-member on 1", "join: edit etcd.conf on 0"];
  const finish = [
    "cut off: edit master-config.yaml on 0, 1",
    "cut off: balance on lb-0, lb-1",
    ...["0", "1", "node-0"].flatMap((host) => [
      `cut off: edit flanneld on ${host}`,
      `cut off: restart-flannel on ${host}`,
    ]),
    "start API: enable-manifest apiserver.yaml on 0 & 1",
    "start API: verify-write on 0",
    "start API: enable-manifest controller.yaml on 0 & 1",
    "restart: restart-kubelet on 0, 1, node-0",
    "check-fence on 0",
    "record-recovery finished, no return on 0",
    "await-nodes on 0",
  ];
  const afterBuild = [replaceFirst, ...fenceAndCommit, ...startFirst, ...join, ...finish];
  const [prepare, begun, built] = [
    "prepare: copy-programs on 0",
    "record-recovery begun on 0",
    "record-recovery built on 0",
  ];
  const setWithoutThird = { ...fromBackupSet, gone: [m2] };
  const cases: readonly (readonly [string, World, RecoveryRequest, string[]])[] = [
    [
      "a member's data is copied once everything has stopped",
      thirdIsOff,
      withoutThird,
      [prepare, begun, ...stop, ...buildFromMember, built, ...afterBuild],
    ],
    [
      "a backup is restored before anything is recorded or stopped",
      thirdIsOff,
      setWithoutThird,
      [prepare, "build: build-member on 0", begun, ...stop, built, ...afterBuild],
    ],
    [
      "after the phase `begun`, the member is built again",
      interrupted({ phase: "begun" }),
      withoutThird,
      [prepare, begun, ...buildFromMember, built, ...afterBuild],
    ],
    [
      "after the phase `built`, the gone host is still checked before the point of no return",
      interrupted({ phase: "built" }),
      withoutThird,
      [built, ...afterBuild],
    ],
    [
      "before the point of no return, every member that has started again is stopped",
      withEtcdPod(withEtcdPod(interrupted({ phase: "built" }, setWithoutThird), m0), m1),
      setWithoutThird,
      [built, "stop: stop-pods etcd.yaml on 0 & 1", ...afterBuild],
    ],
    [
      "after the point of no return, the first member keeps running",
      withEtcdPod(withEtcdPod(interrupted({ phase: "built", isRestored: true }), m0), m1),
      withoutThird,
      [
        "record-recovery built, no return on 0",
        "stop: stop-pods etcd.yaml on 1",
        replaceFirst,
        ...startFirst,
        ...join,
        ...finish,
      ],
    ],
    [
      "in the phase `joining`, no member is stopped and no data is replaced",
      withEtcdPod(withEtcdPod(interrupted({ phase: "joining", isRestored: true }), m0), m1),
      withoutThird,
      ["record-recovery joining, no return on 0", "join: add-member on 1", ...finish],
    ],
    [
      "if a joining member is lost, the first one is forced again from its own data",
      withEtcdPod(interrupted({ phase: "joining", isRestored: true, members: [m0, m1, m2] }, setWithoutThird), m0),
      setWithoutThird,
      [
        ...[prepare, "record-recovery begun, no return on 0", "stop: stop-pods etcd.yaml on 0", ...buildFromMember],
        ...["record-recovery built, no return on 0", replaceFirst, ...startFirst, ...join, ...finish],
      ],
    ],
  ];
  for (const [title, world, request, expected] of cases)
    it(title, () => assert.deepEqual(orderLines(plannedIn(world, request)), expected));
});

it("a member that is left out is stopped before any data is replaced, and keeps its data", () => {
  const steps = plannedIn(worldWithoutQuorum, { ...fromMember, leaveOut: [m2] });
  assert.deepEqual(
    orderLines(steps).filter((line) => /stop|replace|fence|add-member/.test(line)),
    [
      "stop: stop-pods apiserver.yaml,controller.yaml on 0 & 1 & 2",
      "stop: stop-pods etcd.yaml on 0 & 1 & 2",
      "start etcd: replace-data on 0",
      "start etcd: replace-data on 1",
      "join: add-member on 1",
    ],
  );
});

it("empty machines are recorded before they get any file, and start flannel between etcd and the API", () => {
  const world = [0, 1, 2].reduce((state, n) => withMasterToRebuild(state, n), worldWithoutQuorum);
  assert.deepEqual(orderLines(plannedIn(world, fromBackupSet, { disks: {} })).slice(0, -5), [
    "record-recovery begun on 0",
    "set up: restore-master on 0 & 1 & 2",
    ...[0, 1, 2].flatMap((n) => [`set up: renew-kubeconfig on ${n}`, `set up: start-node-service on ${n}`]),
    "prepare: copy-programs on 0",
    "build: build-member on 0",
    "record-recovery built on 0",
    "start etcd: replace-data on 0",
    "record-recovery built, no return on 0",
    "start etcd: edit etcd.conf on 0 & 1 & 2",
    "start etcd: start-member on 0",
    "start etcd: replace-data on 1 & 2",
    "record-recovery joining, no return on 0",
    "join: add-member on 1, 2",
    "join: edit etcd.conf on 0 & 1",
    "cut off: restart-flannel on node-0",
    "start flannel: start-flannel on 0, 1, 2",
    "start API: enable-manifest apiserver.yaml on 0 & 1 & 2",
  ]);
});

it("in the phase `joining`, an API server is stopped only if its list of members changes", () => {
  const joining = withRecordedRecovery(thirdIsOff, { phase: "joining", isRestored: true, members: [m0, m1] });
  const stopsIn = (world: World): string[] => orderLines(only("stop-pods", plannedIn(world, withoutThird)));
  const edited = withFile(joining, m0, "masterConfig", (text) =>
    text.replace(/.*master-2.*\n/, "").replace("masterCount: 3", "masterCount: 2"),
  );
  assert.deepEqual(stopsIn(edited), ["stop: stop-pods apiserver.yaml,controller.yaml on 1"]);
  const onlyControllers = withMaster(edited, m1, { pods: ["controller.yaml", "etcd.yaml"] });
  const pods = { [m0]: ["apiserver.yaml"], [m1]: ["controller.yaml"] };
  assert.deepEqual(
    stopsIn(withRecordedRecovery(onlyControllers, { phase: "joining", isRestored: true, members: [m0, m1], pods })),
    [],
  );
});

describe("the steps of a recovery", () => {
  it("record a gone host as cut off only from the point of no return, with a growing sequence number", () => {
    const lost = { [m2]: { address: masterAddress(2), since: probedAt } };
    assert.deepEqual(
      only("record-recovery", plannedIn(thirdIsOff, withoutThird)).map(({ hosts, record }) => [
        hosts,
        record.sequence,
        record.lost,
      ]),
      [{}, {}, lost, lost, lost].map((expected, at) => [[m0, m1], at + 1, expected]),
    );
  });

  it("keep the time at which an earlier recovery cut a host off", () => {
    const earlier = { address: masterAddress(2), since: 1, isSettled: true };
    const world = interrupted({ lost: { [m2]: earlier } });
    assert.deepEqual(only("record-recovery", plannedIn(world, withoutThird)).at(-1)?.record.lost, { [m2]: earlier });
  });

  it("check the ports of each gone host from every survivor and load balancer", () => {
    const ports = { [m2]: [2379, 2380, 8443].map((port) => `${masterAddress(2)}:${port}`) };
    const expected = [["lb-0.example.com", "lb-1.example.com", m0, m1], ports];
    const fences = only("check-fence", plannedIn(thirdIsOff, withoutThird));
    assert.deepEqual(
      fences.map((step) => [step.observers, step.ports]),
      [expected, expected],
    );
  });

  it("check no ports of a master that was reinstalled", () => {
    const world = withMaster(withStoppedPods(worldWithoutQuorum, 2), m2, {
      files: {},
      disabledPods: [],
      etcdData: false,
      trust: { etcd: [], openshift: [] },
    });
    const steps = plannedIn(world);
    assert.deepEqual(only("check-fence", steps), []);
    assert.deepEqual(Object.keys(only("record-recovery", steps).at(-1)?.record.lost ?? {}), [m2]);
  });

  it("stop a pod that has a manifest or an open port, and wait for that port", () => {
    const stopped = withStoppedPods(withRecordedRecovery(worldWithoutQuorum), 0, 1, 2);
    const listening = withMaster(stopped, m0, { listeners: [{ port: 8444, since: 1 }] });
    const steps = only("stop-pods", plannedIn(withMaster(listening, m1, { pods: ["apiserver.yaml", "etcd.yaml"] })));
    assert.deepEqual(
      steps.map(({ host, manifests, ports }) => [host, manifests, ports]),
      [
        [m0, ["controller.yaml"], [8444]],
        [m1, ["apiserver.yaml"], [8443]],
        [m1, ["etcd.yaml"], [2379]],
      ],
    );
    assert.deepEqual(steps[0]?.commands, [
      `mkdir -p ${masterPaths.disabled}`,
      `mv ${masterPaths.pods}/controller.yaml ${masterPaths.disabled}/controller.yaml`,
    ]);
  });

  it("build the first member under the source's name, from the source", () => {
    for (const [request, n, backup, command] of [
      [recoveryRequestFrom({ member: m1 }), 1, undefined, /--force-new-cluster/],
      [fromBackupSet, 0, snapshotBackup, /snapshot restore/],
    ] as const) {
      const [{ title, commands, ...step } = assert.fail()] = only(
        "build-member",
        plannedIn(worldWithoutQuorum, request),
      );
      assert.match(String(commands), command, title);
      assert.deepEqual(step, {
        ...{ do: "build-member", line: "build", ...(backup ? {} : { beside: true }), host: master(n), id: "new" },
        ...{ folders: defaultEtcdFolders, member: peerOf(n), programs: masterPaths.etcdPrograms },
        ...{ revision: "500", quotaBytes: 2 ** 31, backup },
      });
    }
  });

  it("save and build from the renamed data, if that is the source", () => {
    const path = `/var/lib/etcd/member.before-recovery-${finishedRecovery.id}-after-none`;
    const world = withRecordedRecovery(worldWithoutQuorum, { request: fromBackupSet, phase: "built" });
    const steps = plannedIn(world, fromMember, { disks: {}, copies: { [m0]: { byPath: { [path]: diskAt(500) } } } });
    const [[backup], [build]] = [only("backup", steps), only("build-member", steps)];
    assert.deepEqual([backup?.data?.folders.member, build?.folders.member, build?.folder], [path, path, path]);
  });

  for (const [value, bytes] of [
    ["4294967296", 2 ** 32],
    ["0", 2 ** 31],
    ["-1", Number.MAX_SAFE_INTEGER],
  ] as const)
    it(`give the new member ${bytes} bytes if its quota is ${value}`, () => {
      const world = withFile(
        worldWithoutQuorum,
        m0,
        "etcdConf",
        (text) => `${text}ETCD_QUOTA_BACKEND_BYTES=${value}\n`,
      );
      assert.equal(only("build-member", plannedIn(world))[0]?.quotaBytes, bytes);
    });

  it("put the new data only on the first member, and name each old folder after its history", () => {
    const { id } = finishedRecovery;
    const steps = only(
      "replace-data",
      plannedIn(withMaster(thirdIsOff, m1, { recovery: finishedRecovery }), withoutThird),
    );
    const commands = ["mv -T /var/lib/etcd/member /var/lib/etcd/member.before-recovery-<run>"];
    assert.deepEqual(
      steps.map((step) => [step.host, step.isFirst, step.after, step.commands]),
      [
        [m0, true, id, commands],
        [m1, false, id, commands],
      ],
    );
    assert.deepEqual(
      only("replace-data", plannedIn(thirdIsOff, withoutThird)).map(({ after }) => after),
      [undefined, undefined],
    );
  });

  it("list only the members so far in each etcd.conf, and all of them once they have joined", () => {
    const edits = only("edit", plannedIn(worldWithoutQuorum)).map(({ host, edit }) => [
      host,
      parseInitialCluster(edit.after)
        .map(({ name }) => name)
        .sort(),
    ]);
    const all = [m0, m1, m2];
    assert.deepEqual(edits, [
      [m0, [m0]],
      [m1, [m0, m1]],
      [m2, all],
      [m0, all],
      [m1, all],
    ]);
  });

  it("take no host out of a list when they edit etcd.conf", () =>
    assert.deepEqual(
      only("edit", plannedIn(worldWithoutQuorum)).flatMap(({ takesOut }) => takesOut),
      [],
    ));

  it("are refused with the host's name if an etcd.conf cannot be edited", () => {
    const world = withFile(worldWithoutQuorum, m1, "etcdConf", (text) => text.replace("CLUSTER=", "CLUSTER=$OTHERS,"));
    for (const state of [world, withRecordedRecovery(world, { phase: "joining", isRestored: true })])
      assert.throws(() => plannedIn(state), { name: "Refusal", message: /^master-1\S+ \S+etcd\.conf: / });
  });

  it("add each other member through the first", () => {
    const steps = only("add-member", plannedIn(withService(worldWithoutQuorum, m2)));
    assert.deepEqual(
      steps.map((step) => [step.joining, step.through, step.throughUrls, step.isService, step.commands?.length]),
      [
        [peerOf(1), m0, peerOf(0).peerURLs, false, 2],
        [peerOf(2), m0, peerOf(0).peerURLs, true, 1],
      ],
    );
  });

  it("use the installed etcd of a service, whether it is enabled or has been stopped", () => {
    const enabled = withService(worldWithoutQuorum, m0);
    for (const [world, stops] of [
      [enabled, [m0]],
      [withMaster(enabled, m0, { disabledPods: ["etcd.yaml"] }), [m0]],
      [withRecordedRecovery(withService(worldWithoutQuorum, m0, false)), []],
    ] as const) {
      const steps = plannedIn(world);
      assert.deepEqual(
        only("stop-etcd-service", steps).map(({ host }) => host),
        stops,
      );
      assert.deepEqual([only("copy-programs", steps), only("build-member", steps)[0]?.programs], [[], undefined]);
    }
  });

  it("start only the pods that were enabled, and use the API of a master that has one", () => {
    const world = withMaster(thirdIsOff, m0, { pods: ["controller.yaml", "etcd.yaml"] });
    const steps = plannedIn(world, withoutThird);
    assert.deepEqual(
      only("enable-manifest", steps).map(({ host, manifest, port }) => [host, manifest, port]),
      [
        [m1, "apiserver.yaml", 8443],
        [m0, "controller.yaml", 8444],
        [m1, "controller.yaml", 8444],
      ],
    );
    assert.match(String(only("enable-manifest", steps)[0]?.commands), /^#.*apiserver\.yaml.*,mv .*apiserver\.yaml/);
    assert.deepEqual(
      only("verify-write", steps).map(({ host }) => host),
      [m1],
    );
    assert.deepEqual(
      only("await-nodes", steps).map(({ host, masters }) => [host, masters]),
      [[m1, [m0, m1]]],
    );
  });

  it("restart the kubelets that answer, and go on if one of them fails", () => {
    const steps = only("restart-kubelet", plannedIn(unreachable(thirdIsOff, "node-0.example.com"), withoutThird));
    assert.deepEqual(
      steps.map(({ host, apart }) => [host, apart]),
      [
        [m0, true],
        [m1, true],
      ],
    );
  });
});
