/** What the steps of a recovery send to which host, and when they count as done. */
import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text as readText } from "node:stream/consumers";
import { afterEach, beforeEach, describe, it, mock, type TestContext } from "node:test";
import { Encrypter, generateIdentity, identityToRecipient } from "age-encryption";
import { recoveryActions, type NodesResult } from "../../../providers/actions/recovery/apply.ts";
import { moveManifestScript } from "../../../providers/actions/static-pods/apply.ts";
import { keptSetsIn } from "../../../providers/backup/store/marks.ts";
import { defaultEtcdFolders } from "../../../providers/cluster/etcd/folders.ts";
import { firstStartScript, lateFlannelCommands } from "../../../providers/cluster/master/first-start.ts";
import { masterPaths, unitLinksFolder } from "../../../providers/cluster/paths.ts";
import {
  buildMemberScript,
  replaceDataScript,
  uploadScript,
} from "../../../providers/cluster/recovery/data-scripts.ts";
import {
  awaitStopScript,
  firstWriteScript,
  renewKubeconfigScript,
  restartKubeletScript,
  startJoiningServiceScript,
  writeRecordScript,
} from "../../../providers/cluster/recovery/host-scripts.ts";
import { copyingPodManifest, copyProgramsScript } from "../../../providers/cluster/recovery/programs.ts";
import type { StepAction, StepContext } from "../../../providers/engine/lifecycle/session.ts";
import { writeNeeds } from "../../../providers/engine/model/need.ts";
import type { Step, Steps } from "../../../providers/engine/model/step.ts";
import type { World } from "../../../providers/engine/model/world.ts";
import { mapValues } from "../../../providers/formats/collections.ts";
import { parseRecoveryRecord } from "../../../providers/formats/recovery-record.ts";
import type { CommandOptions, CommandResult } from "../../../providers/remote/host/host.ts";
import { failureWithFakeClock, withFakeClock } from "../../support/fake-clock.ts";
import { leasesPart, rowOf, rowsPart } from "../../support/oc-output.ts";
import {
  finishedRecovery,
  recoveryRequestFrom,
  snapshotSetOf,
  withSilentMembers,
  worldWithQuorum,
} from "../../support/recovery-survey.ts";
import {
  changeWithout,
  master,
  masterAddress,
  masterParts,
  memberIdOf,
  membersText,
  probeOutput,
  sha256OfText,
  unreachable,
  withEtcd,
  type FakePart,
} from "../../support/world.ts";

const [sourceSet, ownSet] = [snapshotSetOf(1).name, snapshotSetOf(2).name];
const [m0, m1, m2] = [master(0), master(1), master(2)];
const place = { id: finishedRecovery.id, folders: defaultEtcdFolders };
const peerOf = (n: number) => ({ name: master(n), peerURLs: [`https://${masterAddress(n)}:2380`] });

type Kind = keyof typeof recoveryActions;
type Answer = (host: string, script: string) => Partial<CommandResult> | undefined;

/** Hosts that note each command that may change them, with its input. They have no file that a query could read. */
function createHosts(answer: Answer = () => undefined, more: object = {}, identity?: string) {
  const sent: string[][] = [];
  const reply = (name: string, script: string) => ({ code: 0, stdout: "", stderr: "", ...answer(name, script) });
  const host = (name: string, address: string) => ({
    name,
    address,
    ask: (script: string) => Promise.resolve().then(() => reply(name, script)),
    run: async (script: string, { stdin }: CommandOptions) => {
      const input = typeof stdin === "function" ? await readText(stdin()) : stdin?.toString();
      sent.push([name, script, ...(input === undefined ? [] : [input])]);
      return reply(name, script);
    },
  });
  const { settings, ...hosts } = changeWithout(3, []);
  const change = { ...hosts, settings: { ...settings, backup: { ...settings.backup, identity } } };
  const context = {
    session: { run: "run", set: ownSet, host, ...more },
    change,
    log: () => undefined,
  } as unknown as StepContext;
  const apply = <Name extends Kind>(kind: Name, fields: Steps[Name]): Promise<unknown> =>
    (recoveryActions[kind] as StepAction<Name>).apply(context, stepOf(kind, fields));
  return { sent, apply };
}

const stepOf = <Name extends Kind>(kind: Name, fields: Steps[Name]): Step<Name> =>
  ({ do: kind, host: m1, title: "", ...fields }) as Step<Name>;

function temporaryFolder(t: TestContext): string {
  const folder = mkdtempSync(join(tmpdir(), "recovery-"));
  t.after(() => rmSync(folder, { recursive: true }));
  return folder;
}

describe("the record of a recovery", () => {
  for (const [what, phase, source, kept] of [
    ["keeps the source's set and its own", "begun", { set: sourceSet }, [sourceSet, ownSet]],
    ["keeps its own set if the source is a member", "begun", { member: m0 }, [ownSet]],
    ["keeps no further set in a later phase", "built", { member: m0 }, undefined],
  ] as const)
    it(`${what}, even if no host accepts it`, async (t) => {
      const archive = temporaryFolder(t);
      const { apply } = createHosts(() => assert.fail("no connection"), { archive });
      const record = { ...finishedRecovery, phase, request: recoveryRequestFrom(source) };
      await assert.rejects(apply("record-recovery", { hosts: [m0], record }), /no connection/);
      assert.deepEqual((await keptSetsIn(archive)).get(record.id)?.sort(), kept);
    });

  const hostsIn = ({ hosts }: World) =>
    createHosts(undefined, {
      hosts: (names: Record<string, string>) => mapValues(names, (_address, name) => hosts[name]),
    });

  it("is written to every host at once, and gets the new IDs at the end", async () => {
    const { sent, apply } = hostsIn(worldWithQuorum);
    await apply("record-recovery", { hosts: [m0, m2], record: finishedRecovery });
    const text = sent[0]?.[2] ?? "";
    assert.deepEqual(
      sent,
      [m0, m2].map((host) => [host, writeRecordScript(text.length), text]),
    );
    assert.deepEqual(parseRecoveryRecord(text), {
      ...finishedRecovery,
      memberIds: { [m0]: memberIdOf(0), [m1]: memberIdOf(1), [m2]: memberIdOf(2) },
      clusterId: "cdf818194e3a8c32",
    });
  });

  for (const [what, world] of [
    ["is unreachable", unreachable(worldWithQuorum, m2)],
    ["does not answer", withSilentMembers(worldWithQuorum, 2)],
    ["is not healthy", withEtcd(worldWithQuorum, { healthy: false }, m2)],
    ["is in a cluster of its own", withEtcd(worldWithQuorum, ({ members }) => ({ members: members.slice(2) }), m2)],
  ] as const)
    it(`is not finished while a member ${what}`, async () => {
      const { sent, apply } = hostsIn(world);
      await assert.rejects(
        apply("record-recovery", { hosts: [m0], record: finishedRecovery }),
        /master-2\S+ is not a healthy/,
      );
      assert.deepEqual(sent, []);
    });
});

describe("the check of the gone hosts", () => {
  const ports = { a: ["a:2379", "a:8443"], b: ["b:2379", "b:8443"] };
  /** The facts that were cached before the step say that no port is open. */
  function check(result: object): Promise<unknown> {
    let isCached = true;
    const openPorts = ({ name }: { name: string }, endpoints: string[]) => {
      assert.deepEqual(endpoints, [...ports.a, ...ports.b]);
      return name === m1 ? result : { open: [] };
    };
    const facts = { once: (_key: string, query: () => object) => Promise.resolve(isCached ? { open: [] } : query()) };
    const session = { facts, forget: () => (isCached = false), driver: { probes: { openPorts } } };
    return createHosts(undefined, session).apply("check-fence", { observers: [m0, m1], ports });
  }

  it("passes if no observer gets an answer", () => assert.doesNotReject(check({ open: [] })));

  it("fails if one observer gets one answer", () =>
    assert.rejects(check({ open: ["b:8443"] }), { code: "gone-host-answers", message: /^b is running again/ }));

  it("fails if an observer cannot tell", () =>
    assert.rejects(check({ unknown: "no curl" }), { code: "host-check-failed", message: /master-1[^]*no curl/ }));
});

describe("a step with one command", () => {
  const manifest = "spec:\n  containers:\n  - name: etcd\n    image: etcd:3.2\n";
  const pod = copyingPodManifest([manifest], "run") ?? "";
  const stop = `${moveManifestScript("a.yaml")} && ${moveManifestScript("b.yaml")} || exit 1\n${awaitStopScript([1, 2])}`;
  const suffix = `.before-recovery-${ownSet}-after-`;
  const sends = <Name extends Kind>(title: string, kind: Name, fields: Steps[Name], ...command: string[]): void =>
    void it(title, async () => {
      const { sent, apply } = createHosts();
      await apply(kind, fields);
      assert.deepEqual(sent, [[m1, ...command]]);
    });

  sends(
    "copies the programs of the pod's image",
    "copy-programs",
    { manifests: [manifest] },
    copyProgramsScript(pod.length, sha256OfText("etcd:3.2")),
    pod,
  );
  sends(
    "moves every manifest before it waits for the ports",
    "stop-pods",
    { manifests: ["a.yaml", "b.yaml"], ports: [1, 2] },
    stop,
  );
  sends(
    "replaces the first member's data",
    "replace-data",
    { ...place, isFirst: true, after: sourceSet },
    replaceDataScript(place, suffix + sourceSet, true),
  );
  sends(
    "renames another member's data",
    "replace-data",
    { ...place, isFirst: false, after: undefined },
    replaceDataScript(place, `${suffix}none`, false),
  );
  sends("restarts the kubelet", "restart-kubelet", {}, restartKubeletScript);
  sends("renews the kubeconfig", "renew-kubeconfig", {}, renewKubeconfigScript);

  it("starts no pod from a manifest without an etcd container", async () => {
    const { sent, apply } = createHosts();
    await assert.rejects(apply("copy-programs", { manifests: ["kind: Pod"] }), { code: "manifest-invalid" });
    assert.deepEqual(sent, []);
  });
});

describe("building the first member", () => {
  const build = { ...place, member: peerOf(1), revision: "500", quotaBytes: 1000, backup: undefined };

  for (const [stdout, expected] of [
    ["revision 501\n", { revision: "501", discarded: 0, wasCompacted: false }],
    ["discarded 3\ncompacted yes\nrevision 500\n", { revision: "500", discarded: 3, wasCompacted: true }],
  ] as const)
    it(`from its own data reports ${JSON.stringify(expected)}`, async () => {
      const { sent, apply } = createHosts(() => ({ stdout }));
      assert.deepEqual(await apply("build-member", build), expected);
      assert.deepEqual(sent, [[m1, buildMemberScript(build, "member")]]);
    });

  it("fails without a revision", async () => {
    for (const stdout of ["", "revision unknown\n"])
      await assert.rejects(createHosts(() => ({ stdout })).apply("build-member", build), /reported no revision/);
  });

  it("from a backup first uploads its files, decrypted", async (t) => {
    const [folder, key, encrypter] = [temporaryFolder(t), await generateIdentity(), new Encrypter()];
    encrypter.addRecipient(await identityToRecipient(key));
    const file = (name: string, content: string | Uint8Array) => {
      writeFileSync(join(folder, name), content);
      return { archive: join(folder, name), sha256: sha256OfText(name), bytes: 1 };
    };
    const [snapshot, v2] = [file("snapshot.db.age", await encrypter.encrypt("v3 keys")), file("v2.tar.gz", "v2 keys")];
    const { sent, apply } = createHosts(() => ({ stdout: "revision 500\n" }), {}, file("key", key).archive);
    await apply("build-member", { ...build, backup: { snapshot, v2, nodes: [] } });
    assert.deepEqual(sent, [
      [m1, uploadScript(place, "snapshot.db", snapshot.sha256), "v3 keys"],
      [m1, uploadScript(place, "v2.tar.gz", v2.sha256), "v2 keys"],
      [m1, buildMemberScript(build, "snapshot")],
    ]);
  });
});

describe("a step that waits", () => {
  beforeEach(() => mock.timers.enable({ apis: ["setTimeout", "Date"] }));
  afterEach(() => mock.timers.reset());

  /** Gives these answers in turn, and then repeats the last one. Each takes 28 s. */
  function inTurn<T>(answers: readonly T[]): () => T {
    let count = 0;
    return () => (mock.timers.tick(28_000), answers[Math.min(count++, answers.length - 1)] ?? assert.fail());
  }

  type Parts = Record<string, FakePart>;
  const [alone, joined, down] = [masterParts(0, 1), masterParts(1, 2), { via: "host\n", members: { state: "absent" } }];
  const unhealthy = (parts: Parts): Parts => ({ ...parts, health: ["timeout", 1] });

  /** Notes each query of a member and each change, in their order. */
  function createMembers(views: Record<string, readonly Parts[]>, answers = ["Member 1 added to cluster 2"]) {
    const [log, viewOn, answer] = [[] as string[], mapValues(views, inTurn), inTurn(answers)];
    const names = [
      ["member list", "query"],
      [`mv -T ${masterPaths.disabled}/etcd.yaml`, "start pod"],
      [startJoiningServiceScript, "start service"],
      [firstStartScript(lateFlannelCommands), "start flanneld"],
      ["systemctl enable flanneld.service", "enable flanneld"],
    ] as const;
    const { apply } = createHosts((host, script) => {
      const isQuery = script.includes("member list");
      const change = isQuery ? undefined : /e3 member (.*)/.exec(script)?.[1]?.replaceAll("'", "");
      const name = names.find(([part]) => script.includes(part))?.[1] ?? change;
      if (name !== undefined) log.push(`${host.slice(7, 8)}: ${name}`);
      if (isQuery) return { stdout: probeOutput(viewOn[host]?.() ?? {}) };
      return change === undefined ? undefined : { stdout: answer() };
    });
    return { log, apply };
  }

  describe("adds a member", () => {
    const step = { joining: peerOf(1), through: m0, throughUrls: peerOf(0).peerURLs, isService: false };
    const add = `0: add ${m1} --peer-urls=${peerOf(1).peerURLs.join()}`;
    const [query, start, check] = ["0: query", "1: start pod", "1: query"];
    const onLocalhost: Parts = {
      ...alone,
      members: [membersText(1).replace(`${masterAddress(0)}:2380`, "localhost:2380"), 0],
    };
    const secondFirst: Parts = {
      ...masterParts(0, 2),
      members: [membersText(2).trim().split("\n").reverse().join("\n"), 0],
    };
    const cases: readonly (readonly [string, Parts[], Parts[], string[], string[]?])[] = [
      [
        "once, starts it once, and waits until it is healthy",
        [alone],
        [down, unhealthy(joined), joined],
        [query, add, start, check, check, check],
      ],
      ["that is listed already by only starting it", [secondFirst], [joined], [query, start, check]],
      [
        "that has cost the quorum by starting it",
        [down, masterParts(0, 2)],
        [joined],
        [query, start, check, query, start, check],
      ],
      [
        "only once the first one is healthy",
        [unhealthy(onLocalhost), alone],
        [joined],
        [query, start, check, query, add, start, check],
      ],
      [
        "only once the first one has the right peer URL",
        [onLocalhost, alone],
        [joined],
        [query, `0: update ${memberIdOf(0)} --peer-urls=${step.throughUrls.join()}`, query, add, start, check],
      ],
      [
        "again if etcd has refused it",
        [alone],
        [joined],
        [query, add, query, add, start, check],
        ["unhealthy cluster", "Member 1 added to cluster 2"],
      ],
    ];
    for (const [title, first, second, expected, answers] of cases)
      it(title, async () => {
        const { log, apply } = createMembers({ [m0]: first, [m1]: second }, answers);
        assert.deepEqual([await withFakeClock(() => apply("add-member", step)), log], [undefined, expected]);
      });

    it("that is a service, and says where its log is if it never becomes healthy", async () => {
      const { log, apply } = createMembers({ [m0]: [alone], [m1]: [down] });
      const failure = await failureWithFakeClock(() => apply("add-member", { ...step, isService: true }));
      assert.match(failure, /Timed out[^]*journalctl[^]*--leave-out master-1/);
      assert.deepEqual(
        log.filter((line) => line !== check),
        [query, add, "1: start service"],
      );
    });
  });

  for (const [isMember, waits] of [
    [true, ["1: query", "1: query"]],
    [false, []],
  ] as const)
    it(`enables flanneld last, on a host ${isMember ? "with" : "without"} a member`, async () => {
      const { log, apply } = createMembers({ [m1]: [down, joined] });
      assert.equal(await withFakeClock(() => apply("start-flannel", { isMember })), undefined);
      assert.deepEqual(log, ["1: start flanneld", ...waits, "1: enable flanneld"]);
    });

  it("points to the pod's log if the member does not come back after flanneld's start", async () => {
    const { apply } = createMembers({ [m1]: [down] });
    assert.match(await failureWithFakeClock(() => apply("start-flannel", { isMember: true })), /master-logs etcd/);
  });

  it("repeats the first write until the API returns the stored object", async () => {
    const stored = '{"resourceVersion":"7"}';
    const { sent, apply } = createHosts(inTurn([{ code: 1, stdout: stored }, { stdout: "{}" }, { stdout: stored }]));
    assert.equal(await withFakeClock(() => apply("verify-write", place)), undefined);
    assert.deepEqual(sent, Array(3).fill([m1, firstWriteScript(place.id)]));
  });

  describe("for the masters' Nodes", () => {
    const node = (name: string, second: number, status = "True", message = ""): string =>
      rowOf({ name, status, message, lastHeartbeatTime: `2026-01-01T00:00:0${second}Z` });
    const cases: readonly (readonly [string, FakePart[], Record<string, RegExp>, number])[] = [
      [
        "ends once each has sent a new heartbeat, under its name or its address",
        [1, 2].map((second) => rowsPart(node(m0, second), node(masterAddress(1), second))),
        {},
        2,
      ],
      [
        "remembers a heartbeat while it waits for another",
        [rowsPart(node(m0, 1), node(m1, 1)), rowsPart(node(m0, 2), node(m1, 1)), rowsPart(node(m0, 2), node(m1, 2))],
        {},
        3,
      ],
      [
        "does not trust the restored data",
        [rowsPart(node(m0, 1), node(m2, 1))],
        { [m0]: /no heartbeat/, [m1]: /no Node/ },
        5,
      ],
      [
        "reports why one is not Ready",
        [1, 2].map((second) => rowsPart(node(m0, second, "False", "no network"), node(m1, second, "False"))),
        { [m0]: /no network/, [m1]: /NotReady/ },
        5,
      ],
      ["reports a failed query", [["refused", 1]], { [m0]: /refused/, [m1]: /refused/ }, 5],
    ];
    for (const [title, lists, expected, polls] of cases)
      it(title, async () => {
        const [next, asked] = [inTurn(lists), [] as string[]];
        const { apply } = createHosts((host) => {
          asked.push(host);
          return {
            stdout: probeOutput({
              nodes: next(),
              pending: rowsPart(),
              leaders: rowsPart(),
              leases: leasesPart({}),
              beats: leasesPart({}),
            }),
          };
        });
        const result = apply("await-nodes", { masters: [m0, m1] }) as Promise<NodesResult>;
        await withFakeClock(() => result);
        const { notReady } = await result;
        assert.deepEqual([Object.keys(notReady), asked], [Object.keys(expected), Array(polls).fill(m1)]);
        for (const [name, pattern] of Object.entries(expected)) assert.match(notReady[name] ?? "", pattern);
      });
  });
});

it("each step declares what it writes, stops and starts, so that a host is checked before any change", () => {
  const needsOf = <Name extends Kind>(kind: Name, fields: Partial<Steps[Name]> = {}) =>
    (recoveryActions[kind] as StepAction<Name>).needs?.(stepOf(kind, fields as Steps[Name]));
  const folders = { ...defaultEtcdFolders, wal: "/ssd/wal" };
  assert.deepEqual(
    needsOf("record-recovery", { hosts: [m0, m2] }),
    [m0, m2].flatMap((host) => writeNeeds(host, masterPaths.recovery)),
  );
  assert.deepEqual(needsOf("copy-recovery"), writeNeeds(m1, masterPaths.recovery));
  assert.deepEqual(needsOf("copy-programs"), writeNeeds(m1, masterPaths.etcdPrograms, masterPaths.pods));
  assert.deepEqual(needsOf("build-member", { folders }), writeNeeds(m1, "/var/lib/etcd"));
  assert.deepEqual(needsOf("replace-data", { folders }), writeNeeds(m1, "/ssd", "/var/lib/etcd"));
  assert.deepEqual(needsOf("start-flannel"), writeNeeds(m1, unitLinksFolder));
  assert.deepEqual(needsOf("stop-pods", { manifests: ["a.yaml"] }), [
    { is: "pod can stop", host: m1, manifest: "a.yaml" },
  ]);
  assert.deepEqual(needsOf("add-member"), [{ is: "pod can start", host: m1, manifest: "etcd.yaml" }]);
});
