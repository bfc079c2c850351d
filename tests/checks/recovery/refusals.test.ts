/** A recovery must not discard the data of a working cluster, or start a second cluster beside the old one. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { recoveryChoices } from "../../../providers/actions/recovery/choices.ts";
import { decideScope } from "../../../providers/actions/recovery/scope.ts";
import type { RecoverySurvey } from "../../../providers/actions/recovery/survey.ts";
import {
  refuseFullArchive,
  refuseMissingKeys,
  refuseRecovery,
  refuseUnfitHosts,
  signsOfLife,
} from "../../../providers/checks/recovery/refusals.ts";
import type { FitnessFacts } from "../../../providers/cluster/host/fitness.ts";
import type { MasterProfile } from "../../../providers/cluster/master/profile.ts";
import type { World } from "../../../providers/engine/model/world.ts";
import { filterKeys, mapValues } from "../../../providers/formats/collections.ts";
import { ifReachable } from "../../../providers/formats/facts.ts";
import type { RecoveryRequest } from "../../../providers/formats/recovery-record.ts";
import type { NeededKey } from "../../../providers/formats/snapshot-sets.ts";
import type { Refusal } from "../../../providers/formats/text/refusal.ts";
import {
  diskAt,
  finishedRecovery,
  recoveryInputOf,
  recoveryRequestFrom,
  snapshotSetOf,
  surveyOf,
  withCrashedMembers,
  withMasterToRebuild,
  withRecordedRecovery,
  withSilentMembers,
  withStoppedPods,
  worldWithQuorum,
  worldWithoutQuorum,
} from "../../support/recovery-survey.ts";
import {
  ca,
  changeWithout,
  master,
  masterAddress,
  mastersOf,
  probedAt,
  unreachable,
  withEtcd,
  withFile,
  withMaster,
} from "../../support/world.ts";

const [m0, m1, m2] = [master(0), master(1), master(2)];
const [set, member] = [{ set: snapshotSetOf(1).name }, { member: master(0) }];

const [fromBackupSet, fromMember] = [recoveryRequestFrom(set), recoveryRequestFrom(member)];

const refusalsOf = (survey: RecoverySurvey, request: RecoveryRequest): Refusal[] =>
  refuseRecovery(survey, decideScope(survey, request, "new"));

const codesOf = (survey: RecoverySurvey, request: RecoveryRequest): string[] =>
  refusalsOf(survey, request).map(({ code }) => code);

/** The refusals' codes and messages must match the patterns, one each. */
function assertRefusals(refusals: readonly Refusal[], expected: readonly RegExp[]): void {
  const texts = refusals.map(({ code, message }) => `${code}: ${message.replaceAll("\n", " ")}`);
  assert.equal(texts.length, expected.length, texts.join("\n"));
  for (const [at, pattern] of expected.entries()) assert.match(texts[at] ?? "", pattern);
}

type Case = readonly [title: string, found: World | RecoverySurvey, request: RecoveryRequest, ...expected: RegExp[]];

function checkCases(cases: readonly Case[]): void {
  for (const [title, found, request, ...expected] of cases)
    it(`${expected.length === 0 ? "accepts" : "refuses"} ${title}`, () =>
      assertRefusals(refusalsOf("world" in found ? found : surveyOf(found), request), expected));
}

describe("the sources that a recovery accepts", () => {
  const requests = {
    member: recoveryRequestFrom(member),
    set: recoveryRequestFrom(set),
    "roll-back": recoveryRequestFrom(set, { rollBack: true }),
  };
  const cases = [
    ["with a quorum", worldWithQuorum, ["roll-back"]],
    ["while the members run, but do not answer", withSilentMembers(worldWithQuorum, 0, 1, 2), ["member", "roll-back"]],
    ["without a quorum", worldWithoutQuorum, ["member", "set", "roll-back"]],
  ] as const;
  for (const [when, world, accepted] of cases)
    it(`${when}: ${accepted.join(", ")}`, () => {
      for (const [name, request] of Object.entries(requests))
        assert.deepEqual(
          codesOf(surveyOf(world), request),
          accepted.some((each) => each === name) ? [] : ["quorum-present"],
          name,
        );
    });
});

describe("a recovery without an unreachable master", () => {
  const world = unreachable(worldWithoutQuorum, master(2));
  const request = recoveryRequestFrom(member, { gone: [master(2)] });
  const withPortCheck = (result: RecoverySurvey["ports"][string]): RecoverySurvey =>
    surveyOf(world, { ports: { [master(0)]: { open: [] }, [master(1)]: result } });

  it("needs --gone", () => {
    assert.deepEqual(codesOf(surveyOf(world), { ...request, gone: [] }), ["gone-not-confirmed"]);
    assert.deepEqual(codesOf(surveyOf(world), request), []);
  });

  for (const port of [2379, 2380, 8443])
    it(`is refused while any survivor gets an answer from the master's port ${port}`, () =>
      assert.deepEqual(codesOf(withPortCheck({ open: [`${masterAddress(2)}:${port}`] }), request), [
        "gone-host-answers",
      ]));

  it("is refused if a survivor could not check the master's ports", () =>
    assertRefusals(refusalsOf(withPortCheck({ unknown: "no curl" }), request), [
      /^host-check-failed: .*master-1.*no curl/,
    ]));

  it("is refused while the master accepts a login, although its ports are closed", () => {
    const hosts = { ...world.hosts, [master(2)]: { unreachable: "Input/output error", answered: {} } };
    assert.deepEqual(codesOf(surveyOf({ ...world, hosts }), request), ["gone-host-answers"]);
  });
});

describe("the check of the named hosts", () =>
  checkCases([
    ["--gone for a host that answers", worldWithoutQuorum, { ...fromMember, gone: [m2] }, /^usage: .*it answers/],
    ["--gone for an unknown host", worldWithoutQuorum, { ...fromMember, gone: ["other"] }, /^usage: .*is not a master/],
    ["--leave-out for a member", worldWithoutQuorum, { ...fromMember, leaveOut: [m2] }],
    [
      "--leave-out for a host that does not answer",
      unreachable(worldWithoutQuorum, m2),
      { ...fromMember, leaveOut: [m2] },
      /^usage: master-2\S+ is named with --leave-out/,
    ],
  ]));

describe("while etcd has a quorum, the check", () => {
  const [quorum, doctor] = [/^quorum-present: etcd has a quorum/, /^quorum-present: .*doctor/];
  const unfinished = withRecordedRecovery(worldWithQuorum, { request: fromBackupSet });
  const restored = withRecordedRecovery(worldWithQuorum, {
    request: fromBackupSet,
    phase: "joining",
    isRestored: true,
  });
  const rebuilding = withMasterToRebuild(worldWithQuorum, 2);
  const { change } = surveyOf(worldWithQuorum);
  const acknowledge = [`machine-changed:${m2}:${ifReachable(rebuilding.hosts[m2])?.identity.machineId ?? ""}`];
  const confirmed = surveyOf(withMaster(rebuilding, m2, { certificates: [] }), {
    change: { ...change, settings: { ...change.settings, acknowledge } },
  });
  const clustersOfOne = withEtcd(worldWithQuorum, ({ members, status }) => ({
    members: members.filter(({ id }) => id === status?.memberId),
    status: status && { ...status, leaderId: status.memberId, clusterId: status.memberId },
  }));
  checkCases([
    ["a member, and points to doctor", worldWithQuorum, fromMember, doctor],
    ["a member even with --roll-back", worldWithQuorum, { ...fromMember, rollBack: true }, quorum],
    ["a member of the quorum, which ends an unfinished recovery", unfinished, fromMember],
    ["a member outside the quorum", withCrashedMembers(unfinished, 0), fromMember, quorum],
    ["a member without data", surveyOf(unfinished, { disks: {} }), fromMember, quorum],
    [
      "the backup of an unfinished recovery",
      unfinished,
      fromBackupSet,
      /^quorum-present: .*end the unfinished recovery/,
    ],
    [
      "that backup even if it is built",
      withRecordedRecovery(worldWithQuorum, { request: fromBackupSet, phase: "built" }),
      fromBackupSet,
      quorum,
    ],
    ["that backup after the point of no return", restored, fromBackupSet],
    ["a member of the quorum, if a master must be rebuilt", confirmed, fromMember],
    ["a backup, if a master must be rebuilt", confirmed, fromBackupSet, /^quorum-present: .*To rebuild the masters/],
    ["a member of one of several clusters", clustersOfOne, fromMember],
  ]);
});

describe("after a gone host has come back, the check", () => {
  const lost = { [m2]: { address: masterAddress(2), since: 1 } };
  const request = { ...fromMember, gone: [m2] };
  const recorded = { request, phase: "joining", isRestored: true, members: [m0, m1], lost } as const;
  const recovered = withEtcd(unreachable(worldWithQuorum, m2), ({ members }) => ({ members: members.slice(0, 2) }));
  const withThird = (world: World, third: World): World => ({
    ...world,
    hosts: { ...world.hosts, [m2]: third.hosts[m2] ?? assert.fail() },
  });
  const contested = withThird(withRecordedRecovery(recovered, { ...recorded, members: [m0, m1] }), worldWithoutQuorum);
  const finished = withThird(
    withRecordedRecovery(recovered, { ...finishedRecovery, lost }),
    withEtcd(worldWithQuorum, { healthy: false }),
  );
  // The others have regained the old cluster's quorum before the recovery replaced their data.
  const outvoted = withRecordedRecovery(withCrashedMembers(worldWithQuorum, 2), { request, members: [m0, m1], lost });
  it("is not offered a host that lags behind its own cluster's quorum", () => {
    const purposesIn = (world: World) => recoveryChoices(surveyOf(world)).map(({ purpose }) => purpose);
    assert.deepEqual([contested, outvoted].map(purposesIn), [["keep old", "keep recovered"], ["keep recovered"]]);
  });
  checkCases([
    [
      "that host if its own cluster has a quorum without it",
      outvoted,
      recoveryRequestFrom({ member: m2 }),
      /^quorum-present/,
    ],
    ["a member of that quorum", outvoted, recoveryRequestFrom({ member: m1 })],
    ["the unfinished recovery", contested, fromMember, /^gone-host-revived: master-2/],
    [
      "that host for its unreadable data, not for the other cluster's quorum",
      surveyOf(contested, { disks: { [m2]: { unknown: "damaged" } } }),
      recoveryRequestFrom({ member: m2 }),
      /^recovery-source-unusable: .*damaged/,
    ],
    ["a new recovery from that host", contested, recoveryRequestFrom({ member: m2 })],
    [
      "that host after a finished recovery",
      finished,
      recoveryRequestFrom({ member: m2 }),
      /^gone-host-revived: master-2/,
    ],
  ]);
});

describe("the check of the members that are not declared", () => {
  const damaged = (world: World): World =>
    withFile(world, m1, "etcdConf", (text) => text.replace("CLUSTER=", "CLUSTER=no-url,"));
  const ofService = withMaster(
    withFile(worldWithoutQuorum, m1, "etcdConf", (text) => text.replace("CLUSTER=", "CLUSTER = ").replace(",", ", ")),
    m1,
    ({ nodeService }) => ({ pods: ["apiserver.yaml"], ...(nodeService && { etcdService: nodeService }) }),
  );
  const undeclared = surveyOf(
    { ...worldWithoutQuorum, hosts: filterKeys(worldWithoutQuorum.hosts, (name) => name !== m2) },
    { change: changeWithout(2, []) },
  );
  checkCases([
    [
      "an etcd.conf that does not show them",
      damaged(worldWithoutQuorum),
      fromBackupSet,
      /^initial-member-invalid: master-1\S+ \S+etcd\.conf/,
    ],
    [
      "that file if a member lists them",
      damaged(withCrashedMembers(worldWithQuorum, 1, 2)),
      { ...fromBackupSet, rollBack: true },
    ],
    [
      "one that is not named as gone",
      undeclared,
      fromMember,
      /^gone-not-confirmed: .*does not\. .*Otherwise, add master-2\S+ \(192/,
    ],
    ["a service's etcd.conf that only systemd can read", ofService, fromBackupSet],
    ["one that is named as gone", undeclared, { ...fromMember, gone: [m2] }],
    [
      "a declared one with the reason why it does not answer",
      unreachable(worldWithoutQuorum, m2),
      fromMember,
      /^gone-not-confirmed: .*Timed out.*Otherwise, make master-2\S+ reachable/,
    ],
  ]);

  it("counts only a host's own ports as its signs of life", () => {
    const ports = { [m0]: { open: [`${masterAddress(1)}:2379`] } };
    const survey = surveyOf(unreachable(unreachable(worldWithoutQuorum, m1), m2), { ports });
    assert.deepEqual(
      [m1, m2].map((name) => signsOfLife(name, survey).length),
      [1, 0],
    );
  });
});

describe("the check of the hosts' CAs", () => {
  const trusting = (etcd: string[], openshift: string[], world = worldWithoutQuorum): World =>
    withMaster(world, m2, { trust: { etcd, openshift } });
  const noMember = withStoppedPods(worldWithoutQuorum, 2);
  const other = (name: string): RegExp =>
    new RegExp(`^recovery-other-cluster: master-0\\S+ and master-2\\S+ .* ${name} CA`);
  checkCases([
    ["another etcd CA", trusting(["other"], [ca.openshift]), fromMember, other("etcd")],
    ["another OpenShift CA", trusting([ca.etcd], ["other"], noMember), fromMember, other("openshift")],
    ["another etcd CA on a host without a member", trusting(["other"], [ca.openshift], noMember), fromMember],
    ["a host without an OpenShift CA", trusting([ca.etcd], []), fromMember],
    ["a bundle with a second CA", trusting(["new", ca.etcd], ["new", ca.openshift]), fromMember],
  ]);
});

describe("the check of the source", () => {
  const unusable = (text: string): RegExp => new RegExp(`^recovery-source-unusable: .*${text}`);
  const withDisks = (disks: RecoverySurvey["disks"]): RecoverySurvey => surveyOf(worldWithoutQuorum, { disks });
  const foreign = { sets: [snapshotSetOf(1, { caHashes: ["other"] })] };
  const onlyRecover = String.raw`[^]*possible sources\.$`;
  checkCases([
    ["a member that is left out", worldWithoutQuorum, { ...fromMember, leaveOut: [m0] }, unusable("it is left out")],
    ["an unknown host", worldWithoutQuorum, recoveryRequestFrom({ member: "other" }), unusable("not a reachable")],
    ["a host without data", withDisks({ [m1]: diskAt(500) }), fromMember, unusable(`no etcd data${onlyRecover}`)],
    [
      "data that cannot be read",
      withDisks({ [m0]: { unknown: "damaged" } }),
      fromMember,
      unusable(`damaged${onlyRecover}`),
    ],
    ["a disabled member", withStoppedPods(worldWithoutQuorum, 0), fromMember, unusable("is disabled.*start its etcd")],
    [
      "a removed member, and does not advise starting it",
      withEtcd(withStoppedPods(withCrashedMembers(worldWithQuorum, 2), 0), ({ members }) => ({
        members: members.slice(1),
        healthy: false,
        status: undefined,
      })),
      fromMember,
      unusable(`was removed${onlyRecover}`),
    ],
    [
      "an unknown set",
      worldWithoutQuorum,
      recoveryRequestFrom({ set: snapshotSetOf(2).name }),
      unusable("no etcd snapshot"),
    ],
    [
      "a set with another CA",
      surveyOf(worldWithoutQuorum, foreign),
      fromBackupSet,
      /^recovery-other-cluster: Backup set/,
    ],
    [
      "for the lack of members rather than for the set's CA",
      surveyOf(withStoppedPods(worldWithoutQuorum, 0, 1, 2), foreign),
      fromBackupSet,
      /^recovery-no-host: No surviving host has etcd/,
      /^recovery-no-host: No surviving host has the API server/,
    ],
    [
      "a source that is gone once the member is built",
      surveyOf(withRecordedRecovery(worldWithoutQuorum, { request: fromBackupSet, phase: "built" }), { sets: [] }),
      fromBackupSet,
    ],
    [
      "an API server without its configuration",
      withMaster(worldWithoutQuorum, m1, ({ files: { etcdConf } }) => ({ files: { ...(etcdConf && { etcdConf }) } })),
      fromMember,
      /^master-config-missing: \S+ on master-1/,
    ],
  ]);
});

describe("the check of the snapshot's encryption keys", () => {
  const path = "/etc/origin/master/encryption-config.yaml";
  const profile = {
    files: { items: { "encryption-config": { certificates: [], secrets: [path] } } },
    hashes: { [path]: "file" },
    entries: {
      [path]: [
        { name: "key1", value: "hash1" },
        { name: "key2", value: "hash2" },
      ],
    },
  } as unknown as MasterProfile;
  const saved = (name: string, value: string): NeededKey => ({ name, saved: { archive: "a.tar.gz", path, value } });
  const { change } = surveyOf(worldWithoutQuorum);
  const check = (keys: NeededKey[], found: MasterProfile | { unknown: string }, acknowledge: string[] = []) => {
    const survey = surveyOf(worldWithoutQuorum, {
      change: { ...change, settings: { ...change.settings, acknowledge } },
    });
    return refuseMissingKeys(decideScope(survey, fromBackupSet, "new"), keys, { [m0]: found });
  };
  const cases: readonly (readonly [string, NeededKey[], ...RegExp[]])[] = [
    ["accepts the same value under any name", [saved("old", "hash2")]],
    ["accepts the same name, if the set does not have the value", [{ name: "key2" }]],
    [
      "refuses another value under the same name",
      [saved("key1", "other")],
      /^encryption-key-lost: .*: key1\. a\.tar\.gz has it/,
    ],
    [
      "names each missing key",
      [{ name: "a" }, { name: "key1" }, { name: "b" }],
      /^encryption-key-lost: .*: a, b\. No master's/,
    ],
  ];
  for (const [title, keys, ...expected] of cases) it(title, () => assertRefusals(check(keys, profile), expected));

  it("refuses a master whose keys are unknown", () =>
    assertRefusals(check([{ name: "key1" }], { unknown: "timeout" }), [/^key-query-failed: /]));

  it("accepts a loss only for the set that is acknowledged", () => {
    const counts = [set.set, snapshotSetOf(2).name].map(
      (name) => check([{ name: "a" }], profile, [`key-lost:${name}`]).length,
    );
    assert.deepEqual(counts, [0, 1]);
  });
});

/** The data, and etcd's two log files. */
const copyBytes = diskAt(500).bytes + 2 ** 27;
const built = withRecordedRecovery(withStoppedPods(worldWithoutQuorum, 0, 1, 2), { phase: "built" });

describe("the check of this machine's space", () => {
  const cases: readonly (readonly [string, World, RecoveryRequest, number | undefined, ...RegExp[]])[] = [
    ["accepts twice the size of the member's data", worldWithoutQuorum, fromMember, 2 * copyBytes],
    ["refuses less", worldWithoutQuorum, fromMember, 2 * copyBytes - 1, /^disk-space: .* of master-0/],
    ["accepts a disk whose free space is unknown", worldWithoutQuorum, fromMember, undefined],
    ["needs none for a backup", worldWithoutQuorum, fromBackupSet, 0],
    ["needs none once the member is built", built, fromMember, 0],
  ];
  for (const [title, world, request, freeBackupBytes, ...expected] of cases)
    it(title, () => {
      const survey = surveyOf({ ...world, local: { freeBackupBytes, keyProblem: undefined } });
      assertRefusals(refuseFullArchive(recoveryInputOf(survey, request)), expected);
    });
});

describe("the check of what each host can do", () => {
  const fit: FitnessFacts = { space: {}, manifests: {}, hungMounts: [], missingFiles: {} };
  const free = (bytes: number) => ({ ...fit, space: { "/var/lib/etcd": { bytes, inodes: 1000 } } });
  const [failed, alone] = [{ unknown: "timeout" }, { ...fromBackupSet, leaveOut: [m1, m2] }];
  const valid = Object.keys(mastersOf(3)).reduce(
    (world, name) => withMaster(world, name, { certificates: [] }),
    worldWithoutQuorum,
  );
  const expired = withMaster(valid, m1, { certificates: [{ path: "/etc/etcd/peer.crt", ends: probedAt }] });
  const wrongUrl = withFile(valid, m0, "etcdConf", (text) =>
    text.replace(/(?<=ADVERTISE_PEER_URLS=).*/, "https://localhost:2380"),
  );
  const [noWayAround, gone, leaveOut] = [
    /^(?!.*Or )/,
    /^host-check-failed: Could not check whether master-.*--gone master-/,
    /--leave-out master-1/,
  ];
  const cases: readonly (readonly [
    string,
    World,
    RecoveryRequest,
    Record<string, FitnessFacts | typeof failed>,
    ...RegExp[],
  ])[] = [
    [
      "accepts space for three copies on the first member, and one on the others",
      valid,
      fromMember,
      { [m0]: free(3 * copyBytes), [m1]: free(copyBytes) },
    ],
    [
      "refuses less",
      valid,
      fromMember,
      { [m0]: free(3 * copyBytes - 1), [m1]: free(copyBytes - 1) },
      /^disk-full: master-0(?!.*Or )/,
      leaveOut,
    ],
    ["needs no space once the member is built", built, fromMember, { [m0]: free(0) }],
    ["needs no space on a host that is left out", valid, alone, { [m1]: free(0) }],
    ["expects no member to answer", valid, fromMember, { [m1]: { ...fit, isCutOff: true } }],
    ["offers no way around the source", valid, fromMember, { [m0]: failed, [m1]: failed }, noWayAround, gone],
    ["offers a way around the first member of a restore", valid, fromBackupSet, { [m0]: failed }, gone],
    ["offers no way around the only member", valid, alone, { [m0]: failed }, noWayAround],
    [
      "refuses a member's expired certificate",
      expired,
      fromMember,
      { [m1]: fit },
      /^member-unhealthy: .*peer\.crt.*--leave-out/,
    ],
    ["refuses a peer URL that the others cannot reach", wrongUrl, fromMember, { [m0]: fit }, /^peer-url-wrong: /],
    ["accepts that URL for the only member", wrongUrl, alone, { [m0]: fit }],
  ];
  for (const [title, world, request, found, ...expected] of cases)
    it(title, () => {
      const fitness = mapValues(found, (facts) => ({ needs: [], steps: [], facts }));
      assertRefusals(refuseUnfitHosts(recoveryInputOf(surveyOf(world), request), fitness), expected);
    });
});

it("a host whose kubelet is stopped cannot start its member", () => {
  const world = withMaster(worldWithoutQuorum, m1, ({ nodeService }) => ({
    nodeService: nodeService && { ...nodeService, active: false },
  }));
  const needs = [{ is: "pod can start", host: m1, manifest: "etcd.yaml" }] as const;
  const facts = { space: {}, manifests: {}, hungMounts: [], missingFiles: {} };
  const input = recoveryInputOf(surveyOf(world), fromMember);
  assertRefusals(refuseUnfitHosts(input, { [m1]: { needs, steps: [], facts } }), [
    /^node-service-stopped: .* on master-1/,
  ]);
});
