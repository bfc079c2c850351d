import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { toleranceInWords } from "../../../providers/checks/etcd/quorum.ts";
import type { ArchivedCa } from "../../../providers/cluster/archive/archived-ca.ts";
import { type QuorumState, quorum } from "../../../providers/cluster/etcd/quorum.ts";
import type { MasterFacts } from "../../../providers/cluster/master/facts.ts";
import { withLeaving, withLogIns, withStaying } from "../../../providers/engine/model/change-edits.ts";
import { leavingHostNames, stayingHosts } from "../../../providers/engine/model/change-hosts.ts";
import type { Change, World } from "../../../providers/engine/model/world.ts";
import { type HostAddresses, isReachable } from "../../../providers/formats/facts.ts";
import { HaproxyConfig } from "../../../providers/formats/haproxy/edit.ts";
import { asMasters } from "../../../providers/formats/roles.ts";
import { chainPlanners } from "../../support/chain-planners.ts";
import { type JudgementInTexts, preflightTexts as judge } from "../../support/preflight.ts";
import {
  archivedAuthorityOf,
  authorityFactsAt,
  ca,
  changeWithout,
  etcdManifestText,
  fileFactsOf,
  healthyWorld,
  inventoryOfFile,
  inventoryText,
  master,
  masterAddress,
  mastersOf,
  memberIdOf,
  nodeAddresses,
  poweredOff,
  removalPlanOf,
  sha256OfText,
  swap,
  unreachable,
  withBalancer,
  withCluster,
  withEtcd,
  withFile,
  withMaster,
  withMasterConfig,
  withNode,
  worldAfter,
} from "../../support/world.ts";

const [lb0, lb1, node0] = ["lb-0.example.com", "lb-1.example.com", "node-0.example.com"];
const both = ["below-three-masters", "even-members"];
const four = mastersOf(4);
/** All that is refused, what may pass by itself included. */
const allRefused = ({ refusals, passing }: JudgementInTexts): string[] => [...refusals, ...passing];
const refusals = (world: World, change: Change, before: HostAddresses = four) =>
  allRefused(judge(world, change, before));
const adopting = (world: World, change: Change) => allRefused(judge(world, change, undefined));
/** The sentences are exactly these, in any order. */
function refused(found: readonly string[], sentences: readonly RegExp[]): void {
  const message = `\n${found.join("\n")}`;
  for (const sentence of sentences)
    assert.equal(found.filter((message) => sentence.test(message)).length, 1, `${sentence}${message}`);
  assert.equal(found.length, sentences.length, message);
}
const leaseOf = (n: number): string => `the controllers' lease is held by ${master(n)}, which stays`;
/** The note on the rehearsed drain of a healthy master. */
const drained = (name: string): string =>
  `${name}: the drain moves 1 pod (default/router-1-abcde) and deletes 1 that ended (default/build-1-build), with logs and local data; it leaves 1 pod of daemon sets and 1 static pod where they are`;
const pod = (over: object) => ({
  namespace: "shop",
  name: "till",
  uid: "4be1",
  owner: "ReplicaSet",
  controller: "till",
  mirror: false,
  localData: false,
  phase: "Running",
  ...over,
});
const withPods = (world: World, ...pods: object[]): World =>
  withCluster(world, { pods: { [master(3)]: pods.map(pod) } });
const membersSeen = (world: World) => {
  const facts = world.hosts[master(0)];
  return isReachable(facts) ? (facts.etcd?.members ?? []) : [];
};
/** One sentence for each authority. */
const authorityPatterns = ["OpenShift's CA \\(ca\\.serial\\.txt\\)", "etcd's CA \\(\\/etc\\/etcd\\/ca\\)"];
/** Of a leaving holder whose serials are no numbers. */
const badSerials = (n: number): RegExp[] =>
  authorityPatterns.map(
    (what) =>
      new RegExp(
        `^master-${n}\\.example\\.com leaves and holds ${what} with a serial that is no hexadecimal number \\(/etc/.*: "0x20"\\): .*; mend it, or move that authority away$`,
      ),
  );
const lostAuthorities = (n: number): RegExp[] =>
  authorityPatterns.map(
    (what) =>
      new RegExp(
        `^master-${n}\\.example\\.com cannot be asked and no master that stays holds ${what}, .*; no verified archive of it in \\./backups/master-${n}\\.example\\.com on this machine holds that either: bring`,
      ),
  );
const [serialPath, etcdPath] = ["/etc/origin/master/ca.serial.txt", "/etc/etcd/ca/serial"];
const holdsAll = [authorityFactsAt(serialPath, "1F"), authorityFactsAt(etcdPath, "0A")];
const holdsSpoilt = [authorityFactsAt(serialPath, "0x20"), authorityFactsAt(etcdPath, "0x20")];

describe("an address that is another host's: told alone, since all else would be the other's", () => {
  const { world, change } = removalPlanOf(4, [3]);
  const declared = (over: Record<string, string>): Change =>
    withStaying(change, { ...stayingHosts(change), ...asMasters(over) });
  it("two masters swapped", () =>
    assert.deepEqual(refusals(world, declared({ [master(1)]: masterAddress(2), [master(2)]: masterAddress(1) })), [
      "the address that is declared for master-1.example.com, 192.168.55.13, is that of master-2.example.com: the cluster has master-1.example.com at 192.168.55.12; correct the address",
      "the address that is declared for master-2.example.com, 192.168.55.12, is that of master-1.example.com: the cluster has master-2.example.com at 192.168.55.13; correct the address",
    ]));
  it("behind SSH addresses: whoever answers tells who it is", () => {
    const { [master(1)]: first, [master(2)]: two } = world.hosts;
    const masters = { ...world.hosts, ...(first && two && { [master(1)]: two, [master(2)]: first }) };
    const logIns = { [master(1)]: { sshAddress: "10.0.0.2" } };
    assert.deepEqual(refusals({ ...world, hosts: masters }, withLogIns(change, logIns)), [
      "the host that answers for master-1.example.com at 10.0.0.2 is master-2.example.com, by what it calls itself: the addresses of both are mixed up; correct `address` or `sshAddress`",
      "the host that answers for master-2.example.com at 192.168.55.13 is master-1.example.com, by what it calls itself: the addresses of both are mixed up; correct `address` or `sshAddress`",
    ]);
  });
  it("a leaving host's, and a declared one's: nothing of that is taken away", () => {
    const [address, old] = [masterAddress(1), "master-9.example.com"];
    const asked = withLeaving(change, asMasters({ [old]: address }));
    assert.deepEqual(refusals(world, asked), [
      `${old} leaves, and the address ${address} belongs to master-1.example.com, which is declared below openshift-masters:masters: one of the two lines is wrong; correct it`,
    ]);
    assert.deepEqual(
      asked.removals.flatMap(({ plan }) => plan(world, asked)),
      [],
    );
  });
  it("a node's, for a master", () =>
    assert.deepEqual(refusals(world, declared({ [master(1)]: nodeAddresses[node0] ?? "" })), [
      "the address that is declared for master-1.example.com, 192.168.55.31, is that of node-0.example.com: the cluster has master-1.example.com at 192.168.55.12; correct the address",
    ]));
});

it("a check that cannot come to an end is no pass: it is named, and nothing is done", () => {
  const { world, change } = removalPlanOf(4, [3]);
  const broken = { ...world, balancers: { ...world.balancers, "lb-0.example.com": { config: 7 } } } as unknown as World;
  assert.throws(() => judge(broken, change, four), /^Error: Preflight's check "\w+" failed, so nothing is done/);
});

/** What is refused, and what is told. */
const judged = (...asked: Parameters<typeof judge>) => {
  const { refusals: reasons, passing, notes } = judge(...asked);
  return { refusals: reasons, passing, notes };
};

describe("nothing is refused", () => {
  it("4→3 of a healthy cluster", () => {
    const { world, change } = removalPlanOf(4, [3]);
    assert.deepEqual(judged(world, change, four), {
      refusals: [],
      passing: [],
      notes: [
        "etcd 4→3: tolerates 1 failure, as before (quorum 2)",
        "etcd loses master-3.example.com (ed4f0efd277d7599): 4 of 4 healthy, quorum 3, 1 may fail → 3 of 3 healthy, quorum 2, 1 may fail",
        drained(master(3)),
        leaseOf(0),
      ],
    });
  });
  it("5→3, two at once", () => {
    const { world, change } = removalPlanOf(5, [2, 4]);
    assert.deepEqual(refusals(world, change, mastersOf(5)), []);
  });
  it("the leader leaves", () => assert.deepEqual(refusals(healthyWorld(4, [master(3)], 3), changeWithout(4, [3])), []));
  for (const count of [1, 2, 3, 4])
    it(`adoption of ${count}: no risk is judged`, () => {
      const { world, change } = removalPlanOf(count, []);
      const { refusals: none, notes } = judge(world, change, undefined);
      assert.deepEqual(none, []);
      assert.equal(notes.length, 1);
    });
  it("nothing changes", () => assert.deepEqual(refusals(healthyWorld(4), changeWithout(4, [])), []));
  it("an adopted fifth master that works", () => {
    const { world, change } = removalPlanOf(5, []);
    assert.deepEqual(refusals(world, change, four), []);
  });
  it("what is seen while etcd elects the successor of a leader that a killed run switched off may pass", () => {
    const { world, change } = removalPlanOf(4, [3]);
    const sick = withEtcd(world, { healthy: false, detail: "no leader" }, master(1));
    assert.ok(judge(sick, change, four).refusals.length > 0);
    const electing = judge(withMaster(sick, master(3), { disabledPods: ["etcd.yaml"] }), change, four);
    assert.deepEqual(electing.refusals, []);
    assert.match(electing.passing.join(), /the etcd member on master-1\.example\.com is not healthy/);
  });

  it("a leaving member that is dead, of a leaving host that answers", () => {
    const { world, change } = removalPlanOf(4, [3]);
    assert.deepEqual(refusals(withEtcd(world, { healthy: false }, master(3)), change), []);
  });
  it("a leaving member that never started", () => {
    const { world, change } = removalPlanOf(4, [3]);
    const state = withEtcd(world, ({ members }) => ({
      members: members.map((member) =>
        member.id === memberIdOf(3) ? { ...member, name: "", started: false } : member,
      ),
    }));
    assert.deepEqual(refusals(withMaster(state, master(3), { etcd: undefined }), change), []);
  });
});

describe("one thing wrong: one sentence (4→3)", () => {
  const { world, change } = removalPlanOf(4, [3]);
  const lb = (patch: Parameters<typeof withBalancer>[2]) => withBalancer(world, lb0, patch);
  const cases: [what: string, world: World, ...sentences: RegExp[]][] = [
    [
      "an API that is not ready",
      withMaster(world, master(1), { readiness: { ready: false, asked: "/readyz", seen: "HTTP 500" } }),
      /^the API of master-1\.example\.com is not ready \(\/readyz: HTTP 500\): repair it first$/,
    ],
    [
      "a file that is too large",
      withMaster(world, master(0), { unreadable: ["master.env is larger than 4 MiB"] }),
      /^master-0\.example\.com: master\.env is larger than 4 MiB, so it cannot be edited$/,
    ],
    [
      "no etcd.conf",
      withMaster(world, master(0), ({ files: { masterConfig } }) => ({
        files: { ...(masterConfig && { masterConfig }) },
      })),
      /^master-0\.example\.com: \/etc\/etcd\/etcd\.conf is not there: is this a master/,
    ],
    [
      "no master-config",
      withMaster(world, master(2), ({ files: { etcdConf } }) => ({ files: { ...(etcdConf && { etcdConf }) } })),
      /^master-2\.example\.com: \/etc\/origin\/master\/master-config\.yaml is not there/,
    ],
    [
      "etcd members that differ",
      withEtcd(world, ({ members }) => ({ members: members.slice(0, 3) }), master(2)),
      /^master-2\.example\.com sees other etcd members than master-0\.example\.com does/,
    ],
    [
      "a haproxy that does not accept its file",
      lb({ valid: false, validSeen: "[ALERT] parsing" }),
      /^lb-0\.example\.com: haproxy does not accept its own configuration \/etc\/haproxy\/haproxy\.cfg as it is now: \[ALERT\] parsing; repair it first$/,
    ],
    [
      "a haproxy that does not run",
      lb({ active: false }),
      /^lb-0\.example\.com: the service is not running; start it first$/,
    ],
    [
      "no haproxy.cfg",
      lb({ config: new HaproxyConfig([]), filesSeen: "absent" }),
      /^lb-0\.example\.com: \/etc\/haproxy\/haproxy\.cfg cannot be read \(absent\): correct the path in openshift-masters:loadBalancers$/,
    ],
    [
      "a load balancer that cannot be reached",
      unreachable(world, lb1),
      /^the load balancer lb-1\.example\.com cannot be reached: lb-1/,
    ],
    [
      "a survivor that is DOWN",
      lb(({ stats }) => ({
        stats: (stats ?? []).map((row) => (row.server === "master1" ? { ...row, status: "DOWN 1/2" } : row)),
      })),
      /^lb-0\.example\.com: the server atomic-openshift-api\/master1 of a master that stays is DOWN 1\/2; repair it first$/,
    ],
    [
      "a pool with none but the leaving one",
      withMasterConfig(world, lb0, (text) => text.replace(/ {4}server {6}master[0-2].*\n/g, "")),
      /^lb-0\.example\.com: \/etc\/haproxy\/haproxy\.cfg line \d+ \(backend atomic-openshift-api\) is master-3\.example\.com, and without it .*no server that takes traffic/,
    ],
    [
      "a leaving host that cannot be reached",
      unreachable(world, master(3)),
      /^master-3\.example\.com leaves and cannot be reached \(.*handshake\): bring it back, or acknowledge `host-gone:master-3\.example\.com`/,
    ],
    [
      "bare pods",
      withPods(world, { owner: "" }),
      /^master-3\.example\.com runs pods that nothing will start again elsewhere \(shop\/till\): .*`evict-bare-pods:master-3\.example\.com`$/,
    ],
    [
      "local data",
      withPods(world, { localData: true }),
      /^master-3\.example\.com runs pods with local data that a drain deletes \(shop\/till\): .*`local-data:master-3\.example\.com`$/,
    ],
    [
      "an authority that cannot be handed over",
      withMaster(withMaster(world, master(0), { authority: [] }), master(3), { authority: holdsSpoilt }),
      ...badSerials(3),
    ],
    [
      "an inventory that cannot be read",
      { ...world, inventory: { unreachable: "ENOENT" } },
      /^the inventory cannot be read \(this machine: \.\/hosts\): ENOENT$/,
    ],
    [
      "an inventory that is not understood",
      { ...world, inventory: inventoryOfFile("/h", "[masters\n") },
      /^the inventory is not understood \(this machine: \.\/hosts\): /,
      /^this machine: \/h: /,
    ],
    [
      "an inventory whose edit would change another host",
      {
        ...world,
        inventory: inventoryOfFile(
          "/h",
          `${inventoryText(4)}[x:children]\nmaster-3.example.com\n[master-3.example.com]\n[y]\nmaster-3.example.com x=1\nnode-9\n[master-3.example.com:children]\ny\n`,
        ),
      },
      /^this machine: \/h: taking out master-3\.example\.com would change the inventory otherwise: node-9 would have another value of x; edit it by hand$/,
    ],
    [
      "too little room",
      withMaster(world, master(1), { freeForBackup: 50 * 2 ** 20, backupNeed: 3 * 2 ** 20 }),
      /^master-1\.example\.com: 50 MiB are free for backups below \/backup and 54 MiB are needed: make room first$/,
    ],
    [
      "too little room on the leaving host",
      withMaster(world, master(3), { freeForBackup: 1 }),
      /^master-3\.example\.com: 1 MiB are free/,
    ],
    [
      "a manifest of etcd that leads to another host",
      withFile(world, master(1), "manifest", () => etcdManifestText("https://192.168.55.120:2379")),
      /^master-1\.example\.com: \/etc\/origin\/node\/pods\/etcd\.yaml: the liveness probe of etcd asks https:\/\/192\.168\.55\.120:2379, which is not master-1\.example\.com \(192\.168\.55\.12\); put this host's own endpoint there, or correct its address/,
    ],
    [
      "a manifest of etcd that is no YAML",
      withFile(world, master(0), "manifest", () => "a: [\n"),
      /^master-0\.example\.com: \/etc\/origin\/node\/pods\/etcd\.yaml: it is no YAML/,
    ],
    [
      "a cluster that cannot be asked",
      { ...world, cluster: { unreachable: "refused" } },
      /^the cluster could not be asked: refused$/,
    ],
    [
      "a question it does not answer",
      withCluster(world, { unknown: ["pods:x: forbidden", "nodes: timeout"] }),
      /^the cluster could not be asked: pods:x: forbidden$/,
      /^the cluster could not be asked: nodes: timeout$/,
    ],
    [
      "an alarm",
      withEtcd(world, { alarms: [{ memberId: memberIdOf(1), alarm: "NOSPACE" }] }),
      /^refusing to change membership while master-1\.example\.com \(91bc3c398fb3c146\) has an alarm \(NOSPACE\)/,
    ],
    [
      "an etcd.conf that takes a shell",
      withFile(world, master(1), "etcdConf", (text) => swap(text, "ETCD_INITIAL_CLUSTER=", "ETCD_INITIAL_CLUSTER=$X,")),
      /^master-1\.example\.com: \/etc\/etcd\/etcd\.conf: .*expansion/,
    ],
    [
      "a master-config that is no YAML",
      withFile(world, master(2), "masterConfig", (text) => `${text}- [\n`),
      /^master-2\.example\.com: \/etc\/origin\/master\/master-config\.yaml: .*not valid YAML/,
    ],
    [
      "a master.env that takes a shell",
      withFile(world, master(0), "masterEnv", (text) => swap(text, "NO_PROXY=", "NO_PROXY=`x`,")),
      /^master-0\.example\.com: \/etc\/origin\/master\/master\.env: .*expansion/,
    ],
    [
      "a node's flannel with no other endpoint",
      withNode(world, node0, {
        flanneldFile: fileFactsOf("/etc/sysconfig/flanneld", "FLANNEL_ETCD=https://192.168.55.21:2379\n"),
      }),
      /^node-0\.example\.com: \/etc\/sysconfig\/flanneld: .*empty/,
    ],
    [
      "a member that is not healthy",
      withEtcd(world, { healthy: false, detail: "refused" }, master(1)),
      /^the etcd member on master-1\.example\.com is not healthy \(refused\): .*; repair it first, or retire master-1\.example\.com instead\. To go on meanwhile, acknowledge `member-down:master-1\.example\.com`; `etcd: false` in its line takes the member alone out$/,
    ],
    [
      "etcd that cannot be asked",
      withMaster(world, master(1), { etcd: undefined, etcdSeen: "nothing listens on port 2379" }),
      /^etcd on master-1\.example\.com cannot be asked \(nothing listens on port 2379\): /,
    ],
    [
      "a survivor that cannot be reached",
      unreachable(world, master(2)),
      /^master-2\.example\.com cannot be reached, and every master that stays must be: .*handshake; make it answer, or, if the machine is lost for good, retire master-2\.example\.com instead, which asks for `host-gone:master-2\.example\.com`$/,
    ],
    [
      "a survivor that never started",
      withEtcd(world, ({ members }) => ({
        members: members.map((member) =>
          member.id === memberIdOf(2) ? { ...member, name: "", started: false } : member,
        ),
      })),
      /^the etcd member fd422379fda50e48 of master-2\.example\.com has never started: start or remove it first$/,
    ],
    [
      "a member nobody declared",
      withEtcd(world, ({ members }) => ({
        members: [
          ...members,
          { id: "abc", name: "", peerURLs: ["https://10.9.9.9:2380"], clientURLs: [], started: false, learner: false },
        ],
      })),
      /^etcd has a member that is not declared: abc \(unstarted, https:\/\/10\.9\.9\.9:2380\): declare its master, or its host in openshift-masters:etcd.hosts if it is none, or remove it by hand$/,
      /`even-members` is not acknowledged/,
    ],
    [
      "nobody who could say who is in etcd",
      withEtcd(world, { healthy: false }),
      /^no master that stays could say who the etcd members are, since no member answers there \(master-0.*master-2.*\): repair/,
    ],
  ];
  for (const [what, state, ...sentences] of cases) it(what, () => refused(refusals(state, change), sentences));

  it("two names of one machine", () => {
    const identity = { hostname: "x", machineId: "feed", time: 0 };
    const state = withMaster(withMaster(world, master(1), { identity }), master(2), { identity });
    refused(refusals(state, change), [
      /^master-1\.example\.com and master-2\.example\.com are one machine \(machine id feed\): one of the addresses is wrong$/,
    ]);
  });
  it("a survivor and the leaving host are one machine", () => {
    const identity = { hostname: "x", machineId: "feed", time: 0 };
    const state = withMaster(withMaster(world, master(1), { identity }), master(3), { identity });
    refused(refusals(state, change), [/^master-1\.example\.com and master-3\.example\.com are one machine/]);
  });
  it("two members fit one host", () => {
    const state = withEtcd(world, ({ members }) => ({
      members: members.map((member) =>
        member.id === memberIdOf(2) ? { ...member, peerURLs: ["https://192.168.55.12:2380"] } : member,
      ),
    }));
    refused(refusals(state, change), [
      /^refusing to choose: 2 etcd members fit master-1\.example\.com: 91bc3c398fb3c146, fd422379fda50e48; remove/,
    ]);
  });
  it("two members fit one host, and nobody is told to scale up", () => {
    const state = withEtcd(world, ({ members }) => ({
      members: [
        ...members,
        {
          id: "abc",
          name: "again",
          peerURLs: ["https://192.168.55.12:2380"],
          clientURLs: [],
          started: true,
          learner: false,
        },
      ],
    }));
    refused(refusals(state, change), [
      /^refusing to choose: 2 etcd members fit master-1\.example\.com: 91bc3c398fb3c146, abc; remove the wrong one by hand first$/,
    ]);
  });

  it("room that `df` did not tell is no reason to refuse", () =>
    assert.deepEqual(refusals(withMaster(world, master(1), { freeForBackup: undefined }), change), []));
  it("a full disk", () =>
    refused(refusals(withMaster(world, master(1), { freeForBackup: 0 }), change), [
      /^master-1\.example\.com: 0 MiB are free/,
    ]));
  it("a survivor that is DOWN, by its name in the file", () => {
    const named = withMasterConfig(world, lb0, (text) => swap(text, "192.168.55.12:8443", "master-1.example.com:8443"));
    const down = withBalancer(named, lb0, ({ stats }) => ({
      stats: (stats ?? []).map((row) => (row.server === "master1" ? { ...row, status: "DOWN" } : row)),
    }));
    refused(refusals(down, change), [/master1 of a master that stays is DOWN/]);
  });
});

describe("pods that are no reason to refuse", () => {
  const { world, change } = removalPlanOf(4, [3]);
  const cases: [string, object][] = [
    ["a static pod with local data", { mirror: true, owner: "", localData: true }],
    ["a static pod of a newer cluster", { mirror: false, owner: "Node", localData: true }],
    ["a daemon's pod with local data", { owner: "DaemonSet", localData: true }],
    ["a bare pod that has ended", { owner: "", phase: "Succeeded" }],
    ["a pod with local data that has failed", { localData: true, phase: "Failed" }],
    ["a pod that something starts again", {}],
  ];
  for (const [what, over] of cases) it(what, () => assert.deepEqual(refusals(withPods(world, over), change), []));
  it("acknowledged for this host", () => {
    const state = withPods(world, { owner: "", localData: true });
    const named = (host: string) =>
      refusals(state, changeWithout(4, [3], [`evict-bare-pods:${host}`, `local-data:${host}`]));
    assert.deepEqual(named(master(3)), []);
    assert.equal(named(master(2)).length, 2);
  });
});

describe("risks", () => {
  const three = mastersOf(3);
  it("3→2 names both at once", () => {
    const { world, change } = removalPlanOf(3, [2]);
    refused(refusals(world, change, three), [
      /^`below-three-masters` is not acknowledged: only 2 masters are left/,
      /^`even-members` is not acknowledged: 2 etcd members tolerate no more failures than 1/,
    ]);
  });
  for (const missing of both)
    it(`3→2 with all but ${missing}`, () => {
      const { world, change } = removalPlanOf(
        3,
        [2],
        both.filter((risk) => risk !== missing),
      );
      refused(refusals(world, change, three), [new RegExp(`^\`${missing}\` is not acknowledged`)]);
    });
  it("3→2 with both acknowledged", () => {
    const { world, change } = removalPlanOf(3, [2], both);
    assert.deepEqual(judged(world, change, three), {
      refusals: [],
      passing: [],
      notes: [
        "etcd 3→2: tolerates no failure, 1 before (quorum 2)",
        "etcd loses master-2.example.com (fd422379fda50e48): 3 of 3 healthy, quorum 2, 1 may fail → 2 of 2 healthy, quorum 2, none may fail",
        drained(master(2)),
        leaseOf(0),
      ],
    });
  });
  it("3→2 whose member is gone already: the risks are still named", () => {
    const { world, change } = removalPlanOf(3, [2]);
    const half = withEtcd(world, ({ members }) => ({ members: members.slice(0, 2) }));
    refused(refusals(half, change, three), [/below-three-masters/, /even-members/]);
    assert.deepEqual(refusals(half, changeWithout(3, [2], both), three), []);
  });
  it("losing quorum is not to be acknowledged", () => {
    const { world, change } = removalPlanOf(4, [3], [...both, `host-gone:${master(2)}`]);
    const state = [1, 2, 3].reduce((now, n) => withEtcd(now, { healthy: false }, master(n)), world);
    assert.ok(refusals(state, change).some((message) => /losing quorum: 1 of 4 members healthy/.test(message)));
  });
  it("in words", () => {
    const of = (members: number, healthy = members): QuorumState => {
      const needed = quorum(members);
      return { members, healthy, quorum: needed, tolerance: healthy - needed };
    };
    assert.equal(toleranceInWords(of(4), of(3)), "etcd 4→3: tolerates 1 failure, as before (quorum 2)");
    assert.equal(toleranceInWords(of(5), of(3)), "etcd 5→3: tolerates 1 failure, 2 before (quorum 2)");
    assert.equal(toleranceInWords(of(5)), "etcd 5 members: tolerates 2 failures (quorum 3)");
    assert.equal(toleranceInWords(of(2), of(1)), "etcd 2→1: tolerates no failure, as before (quorum 1)");
    assert.equal(toleranceInWords(of(4, 3), of(3)), "etcd 4→3: tolerates 1 failure, none before (quorum 2)");
  });
});

describe("every reason at once", () => {
  it("ten things wrong, ten and more sentences, each once", () => {
    const { world, change } = removalPlanOf(3, [2]);
    let state = withMaster(world, master(0), {
      readiness: { ready: false, asked: "/readyz", seen: "HTTP 500" },
      freeForBackup: 1,
    });
    state = withBalancer(unreachable(state, lb0), lb1, { active: false });
    state = withCluster(withEtcd(state, { alarms: [{ memberId: memberIdOf(0), alarm: "NOSPACE" }] }), {
      unknown: ["nodes: x"],
    });
    state = withMaster(state, master(1), { unreadable: ["flanneld is no readable file"] });
    state = withMaster(state, master(2), { authority: holdsSpoilt });
    state = withMaster({ ...state, inventory: { unreachable: "ENOENT" } }, master(0), { authority: [] });
    const found = refusals(state, change, mastersOf(3));
    refused(found, [
      /API of master-0/,
      /master-0.*make room/,
      /lb-0.*cannot be reached/,
      /lb-1.*not running/,
      /has an alarm/,
      /could not be asked: nodes/,
      /flanneld is no readable file/,
      ...badSerials(2),
      /inventory cannot be read/,
      /below-three/,
      /even-members/,
    ]);
  });
});

describe("the direction", () => {
  it("a master that works is added, and another removed, in one change", () => {
    const { world, change } = removalPlanOf(4, [0]);
    assert.deepEqual(refusals(withMaster(world, master(1), { authority: holdsAll }), change, mastersOf(3)), []);
  });
  it("another address of the same name", () => {
    const { world, change } = removalPlanOf(4, []);
    refused(refusals(world, change, { ...four, [master(1)]: "192.168.55.99" }), [
      /^the address of master-1\.example\.com changes from 192\.168\.55\.99 to 192\.168\.55\.12: /,
    ]);
  });
  it("to an address that the cluster does not know: the list is judged all the same, and nothing else", () => {
    const { world, change } = removalPlanOf(4, []);
    const moved = withStaying(change, { ...stayingHosts(change), ...asMasters({ [master(1)]: "192.168.55.99" }) });
    refused(refusals(world, moved, { ...mastersOf(3), "gone.example.com": "192.168.55.98" }), [
      /^the address of master-1\.example\.com changes from 192\.168\.55\.12 to 192\.168\.55\.99: /,
      /if only SSH uses that one, write `master-1\.example\.com: \{ address: 192\.168\.55\.12, sshAddress: 192\.168\.55\.99 \}`$/,
    ]);
  });
});

describe("adoption", () => {
  const { world, change } = removalPlanOf(4, []);
  it("a master declared at its Node's first address is told the one at which it serves", () => {
    assert.ok("nodes" in world.cluster);
    const nodes = world.cluster.nodes.map((node) =>
      node.name === master(1) ? { ...node, address: "10.84.0.11", addresses: ["10.84.0.11", "192.168.55.12"] } : node,
    );
    const twoNetworks = { ...world, cluster: { ...world.cluster, nodes } };
    const other = withStaying(change, { ...stayingHosts(change), ...asMasters({ [master(1)]: "10.84.0.11" }) });
    refused(judge(twoNetworks, other, undefined).refusals, [/address: 192\.168\.55\.12, sshAddress: 10\.84\.0\.11/]);
    assert.deepEqual(judge(twoNetworks, change, undefined).refusals, []);
  });
  const fifth = changeWithout(5, []);
  const adopt = (state: World) => adopting(state, change);
  it("no Node object", () =>
    refused(adopt(withCluster(world, ({ nodes }) => ({ nodes: nodes.filter(({ name }) => name !== master(1)) }))), [
      /^master-1\.example\.com is declared and has no Node object: register its node first$/,
    ]));
  it("not among the addresses of the kubernetes service", () =>
    refused(
      adopt(
        withCluster(world, ({ endpoints }) => ({
          endpoints: { ...endpoints, addresses: endpoints.addresses.slice(1) },
        })),
      ),
      [
        /^master-0\.example\.com is declared and 192\.168\.55\.8 is not among the addresses of the kubernetes service \(192\.168\.55\.12, /,
      ],
    ));
  it("not in a pool", () =>
    refused(
      adopt(
        withMasterConfig(world, lb1, (text) => swap(text, "    server      master2 192.168.55.13:8443 check\n", "")),
      ),
      [
        /^master-2\.example\.com is declared and lb-1\.example\.com has no server line for 192\.168\.55\.13: add it to the pool first$/,
      ],
    ));
  it("not in the inventory", () => {
    const state = { ...world, inventory: inventoryOfFile("/h", inventoryText(3)) };
    refused(adopt(state), [
      /^master-3\.example\.com is declared and not in \[masters\] of the inventory \(this machine: \.\/hosts\)$/,
    ]);
    const later = judge(state, change, four);
    assert.deepEqual(later.refusals, []);
    assert.match(later.notes.join("\n"), /^master-3\.example\.com is declared and not in \[masters\]/m);
  });
  it("in the inventory under another name", () => {
    const aliases = inventoryText(4)
      .replaceAll(/^master-([0-3])\.example\.com/gm, "m$1")
      .replace("[masters]\nm0", "[masters]\nm0 ansible_host=192.168.55.8");
    const text = [
      "m1 ansible_host=192.168.55.12",
      "m2 ansible_host=192.168.55.13",
      "m3 ansible_host=192.168.55.21",
    ].reduce((now, line) => swap(now, `${line.slice(0, 2)}\n`, `${line}\n`), aliases);
    assert.deepEqual(refusals({ ...world, inventory: inventoryOfFile("/h", text) }, change, undefined), []);
  });
  it("another count in master-config is a note", () => {
    const state = withFile(world, master(0), "masterConfig", (text) =>
      swap(swap(text, "masterCount: 4", "masterCount: 3"), "  - https://master-3.example.com:2379\n", ""),
    );
    const { refusals: none, notes } = judge(state, change, undefined);
    assert.deepEqual(none, []);
    assert.ok(notes.includes("master-0.example.com: masterCount is 3, 4 masters are declared"), notes.join("\n"));
    assert.ok(notes.includes("master-0.example.com: etcdClientInfo.urls has 3 entries, 4 masters are declared"));
  });
  it("a member that is not declared, of no master", () =>
    refused(
      adopting(
        withEtcd(healthyWorld(3), ({ members }) => ({
          members: [
            ...members,
            ...membersSeen(healthyWorld(4))
              .slice(3)
              .map((member) => ({ ...member, name: "etcd-3" })),
          ],
        })),
        changeWithout(3, []),
      ),
      [/^etcd has a member that is not declared: ed4f0efd277d7599 \(etcd-3, https:\/\/192\.168\.55\.21:2380\)/],
    ));
  it("an alarm, though nothing leaves", () =>
    refused(adopt(withEtcd(world, { alarms: [{ memberId: memberIdOf(1), alarm: "NOSPACE" }] })), [
      /^etcd has an alarm: NOSPACE on member 91bc3c398fb3c146: clear its cause first$/,
    ]));
  it("an added master that is not a member, has no Node, no line and no address", () => {
    const bare = healthyWorld(4);
    const state = { ...bare, hosts: { ...bare.hosts, [master(4)]: healthyWorld(5).hosts[master(4)] ?? assert.fail() } };
    const found = refusals(
      withMaster(state, master(4), { etcd: undefined, etcdSeen: "nothing listens on port 2379" }),
      fifth,
    );
    refused(found, [
      /^master-4\.example\.com is declared and is not a member of etcd: scale up with openshift-ansible first, on an inventory without \[lb\] \(docs\/replace\.md\), then `pulumi up` adopts it; or, if its member was removed on purpose, write `etcd: false` into its line/,
      /^etcd on master-4\.example\.com cannot be asked/,
      /master-4.*has no Node object/,
      /192\.168\.55\.22 is not among the addresses/,
      /lb-0.*no server line for 192\.168\.55\.22/,
      /lb-1.*no server line for 192\.168\.55\.22/,
    ]);
  });
  it("drift of the masters that were there before is not refused when one is added", () => {
    const { world: five } = removalPlanOf(5, []);
    const state = withCluster(five, ({ nodes }) => ({ nodes: nodes.filter(({ name }) => name !== master(0)) }));
    assert.deepEqual(refusals(state, fifth), []);
  });
});

describe("the certificate authorities", () => {
  const { world, change } = removalPlanOf(4, [0]);
  /** What the leaving first master and a staying one hold. */
  const held = (leaving: MasterFacts["authority"], heir: MasterFacts["authority"]): World =>
    withMaster(withMaster(world, master(0), { authority: leaving }), master(2), { authority: heir });

  it("the holder leaves: it hands over", () => assert.deepEqual(refusals(world, change), []));
  it("the holder leaves and a survivor has a copy of all of it, or half", () => {
    assert.deepEqual(refusals(held(holdsAll, holdsAll), change), []);
    assert.deepEqual(refusals(held(holdsAll, holdsAll.slice(1)), change), []);
  });
  it("two leave and both hold", () => {
    const { world: five, change: two } = removalPlanOf(5, [0, 1]);
    assert.deepEqual(refusals(withMaster(five, master(1), { authority: holdsAll }), two, mastersOf(5)), []);
  });

  const cases: [leaver: string, heir: string, good: boolean][] = [
    ["1F", "1F", true],
    ["1F", "1E", true],
    ["1F", "20", true],
    ["1F", "", true],
    ["1F", "\\x1b[1m", true],
    ["1F", "0x20", true],
    ["0x20", "1F", false],
    ["0x20", "FFFFFFFFFFFFFFFF", false],
  ];
  for (const file of [serialPath, etcdPath])
    for (const [leaving, heir, good] of cases)
      it(`${file}: ${leaving} leaves, ${heir || "an empty one"} stays`, () => {
        const found = refusals(held([authorityFactsAt(file, leaving)], [authorityFactsAt(file, heir)]), change);
        refused(
          found,
          good
            ? []
            : badSerials(0)
                .slice(file === serialPath ? 0 : 1)
                .slice(0, 1),
        );
      });
  it("the files beside a serial are no serial", () => {
    const beside = ["/etc/origin/master/ca.serial.txt.bak", "/etc/etcd/ca/serial.old", "/etc/etcd/ca/index.txt"];
    assert.deepEqual(
      refusals(
        held(
          beside.map((name) => authorityFactsAt(name, "0x20")),
          [],
        ),
        change,
      ),
      [],
    );
  });

  describe("refused with what was found where", () => {
    const foreign = sha256OfText("foreign");
    const short = (hash: string) => hash.slice(0, 12);
    const etcd = (over: Partial<MasterFacts["authority"][number]>) => authorityFactsAt(etcdPath, "0A", over);
    it("two authorities on two hosts", () =>
      refused(refusals(held(holdsAll, [etcd({ certificate: [foreign] })]), change), [
        new RegExp(
          `^etcd's CA .* is not one but several: master-0\\.example\\.com: /etc/etcd/ca, ca\\.crt ${short(ca.etcd)}; master-2\\.example\\.com: /etc/etcd/ca, ca\\.crt ${short(foreign)}; move away`,
        ),
        new RegExp(
          `^etcd's CA .* is not the cluster's: found master-2\\.example\\.com: .*${short(foreign)}; .* on master-1\\.example\\.com \\(${short(ca.etcd)}\\), master-2`,
        ),
      ]));
    it("two authorities in the two places of one host", () => {
      const slip = authorityFactsAt("/etc/origin/master/etc/etcd/ca/serial", "01", { certificate: [foreign] });
      refused(refusals(held([...holdsAll, slip], []), change), [
        new RegExp(
          `is not one but several: master-0.*: /etc/etcd/ca, .*; master-0\\.example\\.com: /etc/origin/master/etc/etcd/ca, ca\\.crt ${short(foreign)};`,
        ),
        /is not the cluster's: found master-0\.example\.com: \/etc\/origin\/master\/etc\/etcd\/ca/,
      ]);
    });
    it("one that a survivor does not trust", () => {
      const state = withMaster(world, master(3), { trust: { openshift: [foreign], etcd: [] } });
      refused(refusals(state, change), [
        new RegExp(
          `^OpenShift's CA .* is not the cluster's: found master-0.*ca\\.serial\\.txt, ca\\.crt ${short(ca.openshift)}; /etc/origin/master/ca\\.crt is another on master-3\\.example\\.com \\(${short(foreign)}\\); move`,
        ),
        /^etcd's CA .* is another on master-3\.example\.com \(not there\); move/,
      ]);
    });
    it("trusted as one of a bundle", () =>
      assert.deepEqual(
        refusals(
          withMaster(world, master(3), { trust: { openshift: [ca.openshift], etcd: [foreign, ca.etcd] } }),
          change,
        ),
        [],
      ));
    it("without its key or certificate, and nobody else has it", () => {
      refused(refusals(held([holdsAll[0] ?? assert.fail(), etcd({ key: false })], []), change), [
        /^master-0\.example\.com leaves and holds etcd's CA .* without its ca\.key \(.*\), and no other master holds it: put it back/,
      ]);
      refused(refusals(held([etcd({ certificate: [] })], []), change), [/without its ca\.crt \(.*no ca\.crt\)/]);
      assert.deepEqual(refusals(held([etcd({ key: false })], [etcd({})]), change), []);
    });
    for (const [digest, why] of [
      ["links", /: there are links or special files in it; copy \/etc\/etcd\/ca and .* by hand/],
      ["large", /: it is larger than 64 MiB or has more than 5000 files; copy/],
      ["", /: what it holds could not be read whole; copy/],
    ] as const) {
      it(`a tree that cannot be handed over: ${digest}`, () =>
        refused(refusals(held([etcd({ digest })], []), change), [why]));
      it(`and the successor has it by hand: ${digest}`, () =>
        assert.deepEqual(
          refusals(withMaster(held([etcd({ digest })], []), master(1), { authority: [etcd({})] }), change),
          [],
        ));
    }
    it("no openssl on a master that takes over; where nothing is taken over it is not needed", () => {
      const without = (n: number) => withMaster(world, master(n), { openssl: false });
      refused(refusals(without(2), change), [/^master-2\.example\.com: openssl is not there to prove OpenShift's CA/]);
      refused(refusals(without(1), change), [/^master-1.* OpenShift's CA/, /^master-1.* etcd's CA/]);
      assert.deepEqual(refusals(without(0), change), []);
    });
    it("nobody leaves: noted only", () => {
      const { change: none } = removalPlanOf(4, []);
      const state = withMaster(world, master(2), { authority: [etcd({ certificate: [foreign] })] });
      const { refusals: no, notes } = judge(state, none, four);
      assert.deepEqual(no, []);
      refused(notes, [/^etcd 4 members/, /is not one but several/, /is not the cluster's/]);
    });
    it("a holder that is not the first of the inventory: noted", () => {
      const { world: state, change: last } = removalPlanOf(4, [3]);
      const { refusals: no, notes } = judge(
        withMaster(state, master(2), { authority: [authorityFactsAt(etcdPath, "0B")] }),
        last,
        four,
      );
      assert.deepEqual(no, []);
      refused(notes, [
        /^etcd 4→3/,
        /^etcd loses master-3/,
        /: the drain moves 1 pod /,
        /^master-2\.example\.com holds etcd's CA .* is not the first of \[etcd\] in the inventory, which is master-0\.example\.com$/,
        /^the controllers' lease is held by master-0/,
      ]);
    });
  });

  describe("the holder is gone", () => {
    const acknowledged = removalPlanOf(4, [0], [`host-gone:${master(0)}`]).change;
    const gone = poweredOff(world, master(0));
    it("and that cannot be acknowledged", () => refused(refusals(gone, acknowledged), lostAuthorities(0)));
    it("but by its own name: told, with what is left to do", () => {
      const lossy = removalPlanOf(4, [0], [`host-gone:${master(0)}`, "authority-lost"]).change;
      const { refusals: no, passing, notes, left } = judge(gone, lossy, four);
      assert.deepEqual([...no, ...passing], []);
      assert.ok(
        notes.some((message) => /^etcd has no certificate authority any more: .* no member can be added/.test(message)),
      );
      assert.match(left?.join("\n") ?? "", /a new authority for etcd: .*redeploy-ca\.yml/);
    });
    it("unacknowledged, both are told", () =>
      refused(refusals(gone, change), [...lostAuthorities(0), /^master-0\.example\.com leaves and cannot be reached/]));
    it("a survivor holds one of the two", () =>
      refused(
        refusals(withMaster(gone, master(2), { authority: holdsAll.slice(0, 1) }), acknowledged),
        lostAuthorities(0).slice(1),
      ));
    it("a survivor holds both: whether they are as new cannot be told", () =>
      assert.deepEqual(refusals(withMaster(gone, master(2), { authority: holdsAll }), acknowledged), []));
    it("which is told", () => {
      const { notes } = judge(withMaster(gone, master(2), { authority: holdsAll }), acknowledged, four);
      assert.equal(
        notes.filter((message) =>
          /^master-0.* cannot be asked: it may have had a newer serial of .* than master-2.*$/.test(message),
        ).length,
        2,
      );
    });
    describe("and there are archives", () => {
      const identity = { ...acknowledged.settings.backup, identity: "~/age.key" };
      const opened = { ...acknowledged, settings: { ...acknowledged.settings, backup: identity } };
      const stored = { sha256: sha256OfText("age"), bytes: 900 };
      const withArchives = (...archives: ArchivedCa[]): World => ({
        ...gone,
        archives: { [master(0)]: archives },
      });
      it("both authorities in one", () =>
        assert.deepEqual(refusals(withArchives(archivedAuthorityOf(holdsAll)), acknowledged), []));
      it("each in another", () =>
        assert.deepEqual(
          refusals(
            withArchives(archivedAuthorityOf(holdsAll.slice(1)), archivedAuthorityOf(holdsAll.slice(0, 1))),
            acknowledged,
          ),
          [],
        ));
      it("one of the two", () =>
        refused(
          refusals(withArchives(archivedAuthorityOf(holdsAll.slice(0, 1))), acknowledged),
          lostAuthorities(0).slice(1),
        ));
      it("without the key", () =>
        refused(
          refusals(
            withArchives(archivedAuthorityOf(holdsAll.map((authority) => ({ ...authority, key: false })))),
            acknowledged,
          ),
          lostAuthorities(0),
        ));
      it("of another cluster", () =>
        refused(
          refusals(
            withArchives(archivedAuthorityOf([authorityFactsAt(etcdPath, "0A", { certificate: [sha256OfText("x")] })])),
            acknowledged,
          ),
          [
            lostAuthorities(0)[0] ?? assert.fail(),
            /^etcd's CA .* is not the cluster's: found \/srv\/backups\/.* \(of master-0\.example\.com\): \/etc\/etcd\/ca, ca\.crt/,
          ],
        ));
      it("of another cluster than the CA that a survivor holds: it counts for nothing", () => {
        const old = withArchives(
          archivedAuthorityOf([authorityFactsAt(etcdPath, "FF", { certificate: [sha256OfText("x")] })]),
        );
        assert.deepEqual(refusals(withMaster(old, master(1), { authority: holdsAll }), acknowledged), []);
      });
      it("encrypted: with an identity only", () => {
        const state = withArchives({ ...archivedAuthorityOf(holdsAll), stored });
        refused(refusals(state, acknowledged), [
          /holds OpenShift's CA .*; archives in \.\/backups\/master-0\.example\.com are encrypted: name .*backup\.identity$/,
          /holds etcd's CA .*backup\.identity$/,
        ]);
        assert.deepEqual(refusals(state, opened), []);
      });
    });
    it("neither etcd nor the cluster knows it any more", () => {
      const forgotten = withCluster(
        withEtcd(gone, ({ members }) => ({ members: members.slice(1) })),
        ({ nodes }) => ({ nodes: nodes.filter(({ name }) => name !== master(0)) }),
      );
      assert.deepEqual(refusals(forgotten, acknowledged), []);
    });
  });
});

describe("what may pass by itself, and nothing else", () => {
  const { world, change } = removalPlanOf(4, [3]);
  const readiness = { ready: false, asked: "/readyz", seen: "HTTP 500" };
  const status = (state: World, name: string, server: string, now: string) =>
    withBalancer(state, name, ({ stats }) => ({
      stats: (stats ?? []).map((row) => (row.server === server ? { ...row, status: now } : row)),
    }));
  const slow = withMaster(world, master(1), { readiness });
  const down = status(world, lb0, "master1", "DOWN");
  const silent: World = { ...world, cluster: { unreachable: "connection refused" } };
  const unknown = withCluster(world, { nodes: [], pods: {}, unknown: ["nodes: timeout", "endpoints: timeout"] });
  const sentences = {
    slow: /^the API of master-1\.example\.com is not ready \(\/readyz: HTTP 500\): repair it first$/,
    down: /^lb-0\.example\.com: the server atomic-openshift-api\/master1 of a master that stays is DOWN; repair it first$/,
    silent: /^the cluster could not be asked: connection refused$/,
  };
  const cases: [what: string, world: World, ...sentences: RegExp[]][] = [
    ["an API that is not ready", slow, sentences.slow],
    ["a server that is DOWN", down, sentences.down],
    ["a server on its way up", status(world, lb1, "master2", "DOWN 1/2"), /^lb-1.*\/master2 .* is DOWN 1\/2;/],
    ["a cluster that cannot be asked", silent, sentences.silent],
    [
      "a cluster that does not answer everything",
      unknown,
      /^the cluster could not be asked: nodes: timeout$/,
      /^the cluster could not be asked: endpoints: timeout$/,
    ],
    [
      "all of it",
      { ...status(slow, lb0, "master2", "DOWN"), cluster: silent.cluster },
      /API of master-1/,
      /master2/,
      /cluster/,
    ],
  ];
  for (const [what, state, ...expected] of cases)
    for (const [when, before, asked] of [
      ["later", four, change],
      ["at adoption", undefined, changeWithout(4, [])],
    ] as const)
      it(`${what}, ${when}`, () => {
        const { refusals: lasting, passing } = judge(state, asked, before);
        assert.deepEqual(lasting, []);
        refused(passing, expected);
      });
  it("well: nothing is waited for", () => assert.deepEqual(judge(world, change, four).passing, []));
  it("the leaving one's API and server are nobody's to wait for", () => {
    const state = status(withMaster(world, master(3), { readiness }), lb0, "master3", "DOWN");
    assert.deepEqual(judge(state, change, four).passing, []);
  });
  for (const now of ["MAINT", "DRAIN", "NOLB", "no check", "UP 1/2"])
    it(`a survivor in ${now} is not waited for`, () =>
      assert.deepEqual(judge(status(world, lb0, "master1", now), change, four).passing, []));
  it("beside what lasts, each in its own list", () => {
    const { refusals: lasting, passing } = judge(unreachable(slow, lb0), change, four);
    refused(lasting, [/^the load balancer lb-0\.example\.com cannot be reached/]);
    refused(passing, [sentences.slow]);
  });
  it("what lasts is no passing matter", () => {
    for (const state of [
      unreachable(world, master(1)),
      withEtcd(world, { healthy: false }, master(1)),
      withBalancer(world, lb0, { active: false }),
      withBalancer(world, lb0, { valid: false }),
      { ...world, inventory: { unreachable: "ENOENT" } },
      unreachable(world, master(3)),
    ]) {
      const { refusals: lasting, passing } = judge(state, change, four);
      assert.ok(lasting.length > 0);
      assert.deepEqual(passing, []);
    }
  });
});

describe("the leaving host is gone", () => {
  const { world: whole } = removalPlanOf(4, [3]);
  const world = poweredOff(whole, master(3));
  it("one that was retired earlier need not answer, once neither etcd nor the cluster knows it", () => {
    const forgotten = withCluster(
      withEtcd(world, ({ members }) => ({ members: members.slice(0, 3) })),
      ({ nodes }) => ({ nodes: nodes.filter(({ name }) => name !== master(3)) }),
    );
    const earlier = (state: World, before: HostAddresses) => refusals(state, changeWithout(4, [3]), before);
    assert.deepEqual(earlier(forgotten, mastersOf(3)), []);
    assert.equal(earlier(forgotten, four).length, 1);
    for (const state of [
      withEtcd(forgotten, { members: membersSeen(whole) }),
      { ...forgotten, cluster: whole.cluster },
    ])
      assert.equal(
        earlier(state, mastersOf(3)).filter((message) => message.includes("leaves and cannot be reached")).length,
        1,
      );
  });
  it("acknowledged by its name", () =>
    assert.deepEqual(refusals(world, changeWithout(4, [3], [`host-gone:${master(3)}`])), []));
  it("another host's name does not help", () =>
    refused(refusals(world, changeWithout(4, [3], [`host-gone:${master(2)}`])), [/acknowledge `host-gone:master-3/]));
  it("a survivor cannot be acknowledged to be gone", () => {
    const found = refusals(unreachable(whole, master(2)), changeWithout(4, [3], [`host-gone:${master(2)}`]));
    assert.ok(found.some((message) => /^master-2\.example\.com cannot be reached/.test(message)));
  });
});

describe("a decommission that was interrupted passes, wherever it was", () => {
  for (const [count, leaving, leader] of [
    [4, [3], 3],
    [5, [1, 4], 4],
  ] as const)
    it(`${count}→${count - leaving.length}, before each step and behind the last`, () => {
      const { change } = removalPlanOf(count, leaving);
      let world = healthyWorld(count, leavingHostNames(change), leader);
      let steps = 0;
      for (const [, plan] of chainPlanners)
        for (const step of plan(world, change)) {
          assert.deepEqual(refusals(world, change, mastersOf(count)), [], `before ${step.do} on ${step.host}`);
          world = worldAfter(world, step);
          steps += 1;
        }
      assert.deepEqual(refusals(world, change, mastersOf(count)), []);
      assert.ok(steps > 20);
    });
  it("Preflight's own list is up to date by then", () => {
    const { world, change } = removalPlanOf(4, [3]);
    const half = withEtcd(world, ({ members }) => ({ members: members.slice(0, 3) }));
    assert.deepEqual(refusals(half, change, mastersOf(3)), []);
  });
  it("two alarms, and the risks that are still not acknowledged, each in a sentence of its own", () => {
    const { world, change } = removalPlanOf(3, [2]);
    const half = withEtcd(world, ({ members }) => ({
      members: members.slice(0, 2),
      alarms: [
        { memberId: memberIdOf(1), alarm: "NOSPACE" },
        { memberId: memberIdOf(2), alarm: "CORRUPT" },
      ],
    }));
    refused(refusals(half, change, mastersOf(3)), [
      /^etcd has an alarm: NOSPACE on member 91bc3c398fb3c146: /,
      /^etcd has an alarm: CORRUPT on member fd422379fda50e48: /,
      /^2 masters are left: acknowledge `below-three-masters` to accept it$/,
      /^2 masters are left: acknowledge `even-members` to accept it$/,
    ]);
  });
  it("alarms that could not be asked: the member is not healthy", () => {
    const { world, change } = removalPlanOf(4, [3]);
    const half = withEtcd(world, ({ members }) => ({ members: members.slice(0, 3) }));
    const state = withEtcd(half, { healthy: false, detail: "Error: context deadline exceeded" }, master(1));
    refused(refusals(state, change), [
      /^the etcd member on master-1\.example\.com is not healthy \(Error: context deadline exceeded\): .*; repair it first, or retire/,
    ]);
  });
  it("an alarm is refused all the same", () => {
    const { world, change } = removalPlanOf(4, [3]);
    const half = withEtcd(world, ({ members }) => ({
      members: members.slice(0, 3),
      alarms: [{ memberId: memberIdOf(1), alarm: "NOSPACE" }],
    }));
    for (const state of [
      half,
      withMaster(half, master(3), { etcd: undefined, etcdSeen: "nothing listens on port 2379" }),
    ])
      refused(refusals(state, change), [
        /^etcd has an alarm: NOSPACE on member 91bc3c398fb3c146: clear its cause first$/,
      ]);
  });
});

describe("notes", () => {
  const { world, change } = removalPlanOf(4, [3]);
  it("one master is left", () => {
    const { world: two, change: last } = removalPlanOf(2, [1], ["below-three-masters"]);
    assert.deepEqual(judged(two, last, mastersOf(2)), {
      refusals: [],
      passing: [],
      notes: [
        "etcd 2→1: tolerates no failure, as before (quorum 1)",
        "etcd loses master-1.example.com (91bc3c398fb3c146): 2 of 2 healthy, quorum 2, none may fail → 1 of 1 healthy, quorum 1, none may fail",
        "one master is left: its API is away while it restarts",
        drained(master(1)),
        leaseOf(0),
      ],
    });
  });
  const notes = (state: World) => judge(state, change, four).notes.join("\n");
  it("a node that cannot be reached", () => {
    assert.match(
      notes(unreachable(world, node0)),
      /^the node node-0\.example\.com cannot be reached \(.*\): its flannel endpoints stay/m,
    );
    assert.deepEqual(refusals(unreachable(world, node0), change), []);
  });
  it("no statistics", () =>
    assert.match(
      notes(withBalancer(world, lb0, { stats: undefined })),
      /^lb-0\.example\.com: haproxy's statistics cannot be read/m,
    ));
  it("a load balancer of kind: command, where an API will be restarted", () => {
    const f5 = { kind: "command" as const, set: "s", verify: "v", apiPort: 8443, environment: {} };
    const withF5 = (wanted: Change): Change => ({
      ...wanted,
      settings: { ...wanted.settings, loadBalancers: { ...wanted.settings.loadBalancers, f5 } },
    });
    const expected = /^f5: its own health check must notice when a staying master's API restarts/m;
    const judged = judge(world, withF5(change), four);
    assert.match(judged.notes.join("\n"), expected);
    assert.deepEqual([judged.refusals, judged.passing], [[], []]);
    assert.doesNotMatch(notes(world), expected);
    const adopted = removalPlanOf(4, []);
    assert.doesNotMatch(judge(adopted.world, withF5(adopted.change), four).notes.join("\n"), expected);
  });
  it("a haproxy that loses connections, and one that does not", () => {
    assert.match(
      notes(withBalancer(world, lb0, { version: "1.5.18" })),
      /^lb-0\.example\.com: haproxy 1\.5\.18 cannot reload without dropping/m,
    );
    assert.doesNotMatch(notes(withBalancer(world, lb0, { version: "1.8.4" })), /dropping/);
  });
});
