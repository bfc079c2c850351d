import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { describeTolerance } from "../../../providers/checks/etcd/quorum.ts";
import type { ArchivedCa } from "../../../providers/cluster/archive/archived-ca.ts";
import { type QuorumState, quorum } from "../../../providers/cluster/etcd/quorum.ts";
import type { MasterFacts } from "../../../providers/cluster/master/facts.ts";
import { withLeaving, withLogIns, withStaying } from "../../../providers/engine/model/change-edits.ts";
import { leavingHostNames, stayingHosts } from "../../../providers/engine/model/change-hosts.ts";
import { removalPlanners } from "../../../providers/engine/model/resource-plans.ts";
import type { Change, World } from "../../../providers/engine/model/world.ts";
import { type HostAddresses, isReachable } from "../../../providers/formats/facts.ts";
import { HaproxyConfig } from "../../../providers/formats/haproxy/config.ts";
import { asMasters } from "../../../providers/formats/roles.ts";
import { resourceChain } from "../../../providers/resources/chain.ts";
import { chainPlanners } from "../../support/chain-planners.ts";
import { type ResultWithMessages, preflightTexts as judge } from "../../support/preflight.ts";
import {
  archivedCaOf,
  ca,
  caFactsAt,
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
  replaceOrThrow,
  sha256OfText,
  unreachable,
  withBalancer,
  withCluster,
  withEtcd,
  withFile,
  withHaproxyConfig,
  withMaster,
  withNode,
  worldAfter,
} from "../../support/world.ts";

const [lb0, lb1, node0] = ["lb-0.example.com", "lb-1.example.com", "node-0.example.com"];
const both = ["below-three-masters", "even-members"];
const four = mastersOf(4);
/** Returns all refusals, including the temporary ones. */
const allRefused = ({ refusals, transient }: ResultWithMessages): string[] => [...refusals, ...transient];
const refusals = (world: World, change: Change, before: HostAddresses = four) =>
  allRefused(judge(world, change, before));
const adopting = (world: World, change: Change) => allRefused(judge(world, change, undefined));
/** Asserts that the messages match exactly these patterns, in any order. */
function assertRefusals(found: readonly string[], sentences: readonly RegExp[]): void {
  const message = `\n${found.join("\n")}`;
  for (const sentence of sentences)
    assert.equal(found.filter((message) => sentence.test(message)).length, 1, `${sentence}${message}`);
  assert.equal(found.length, sentences.length, message);
}
const leaseOf = (n: number): string =>
  `The controllers' leader lease is held by ${master(n)}, which is not being retired.`;
/** The note about the simulated drain of a healthy master. */
const drained = (name: string): string =>
  `Draining ${name} evicts 1 pod (default/router-1-abcde) and deletes 1 finished pod (default/build-1-build), including logs and local data. The drain leaves 1 DaemonSet pod and 1 static pod on the host.`;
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
/** One pattern for each CA. */
const caPatterns = ["OpenShift's CA", "etcd's CA"];
/** The refusals for a leaving CA holder whose serials are not numbers. */
const badSerials = (n: number): RegExp[] =>
  caPatterns.map(
    (what) =>
      new RegExp(
        `^The CA serial number on master-${n}\\.example\\.com is not a hexadecimal number\\. (/etc/\\S+) contains "0x20"\\. Before master-${n}\\S+ is retired, a remaining host must get the newest copy of ${what}\\. .* Write a hexadecimal number to \\1\\. .* If this copy of the CA is obsolete, move /etc/\\S+ to another folder`,
      ),
  );
const lostCaPatterns = (n: number): RegExp[] =>
  [
    { what: "ca\\.serial\\.txt, the serial number file of OpenShift's CA", noun: "file" },
    { what: "etcd's CA \\(/etc/etcd/ca\\)", noun: "CA" },
  ].map(
    ({ what, noun }) =>
      new RegExp(
        `^Retiring the unreachable host master-${n}\\.example\\.com could lose ${what}\\. No remaining master has this ${noun}\\. The local folder \\./backups/master-${n}\\.example\\.com has no verified backup archive with the ${noun} either\\. .* reachable again, or copy a backup archive`,
      ),
  );
const [serialPath, etcdPath] = ["/etc/origin/master/ca.serial.txt", "/etc/etcd/ca/serial"];
const holdsAll = [caFactsAt(serialPath, "1F"), caFactsAt(etcdPath, "0A")];
const holdsInvalidCas = [caFactsAt(serialPath, "0x20"), caFactsAt(etcdPath, "0x20")];

describe("an address that belongs to another host is the only refusal, because other checks would test the wrong host", () => {
  const { world, change } = removalPlanOf(4, [3]);
  const declared = (over: Record<string, string>): Change =>
    withStaying(change, { ...stayingHosts(change), ...asMasters(over) });
  it("refuses two masters whose addresses are swapped", () =>
    assert.deepEqual(refusals(world, declared({ [master(1)]: masterAddress(2), [master(2)]: masterAddress(1) })), [
      "The configured address of master-1.example.com belongs to master-2.example.com. The stack configuration has 192.168.55.13 for master-1.example.com. In the cluster, master-1.example.com has the address 192.168.55.12. Set `address` to 192.168.55.12 in the entry of master-1.example.com.",
      "The configured address of master-2.example.com belongs to master-1.example.com. The stack configuration has 192.168.55.12 for master-2.example.com. In the cluster, master-2.example.com has the address 192.168.55.13. Set `address` to 192.168.55.13 in the entry of master-2.example.com.",
    ]));
  it("detects swapped SSH addresses from the identity of the host that answers", () => {
    const { [master(1)]: first, [master(2)]: two } = world.hosts;
    const masters = { ...world.hosts, ...(first && two && { [master(1)]: two, [master(2)]: first }) };
    const logIns = { [master(1)]: { sshAddress: "10.0.0.2" } };
    assert.deepEqual(refusals({ ...world, hosts: masters }, withLogIns(change, logIns)), [
      "The address of master-1.example.com leads to a different host. The host at 10.0.0.2 reports that it is master-2.example.com, so the addresses of the two hosts seem to be mixed up. Correct `address` or `sshAddress` in the entry of master-1.example.com in the stack configuration.",
      "The address of master-2.example.com leads to a different host. The host at 192.168.55.13 reports that it is master-1.example.com, so the addresses of the two hosts seem to be mixed up. Correct `address` or `sshAddress` in the entry of master-2.example.com in the stack configuration.",
    ]);
  });
  it("refuses a leaving host and a declared host with mixed-up addresses, so that nothing is removed", () => {
    const [address, old] = [masterAddress(1), "master-9.example.com"];
    const asked = withLeaving(change, asMasters({ [old]: address }));
    assert.deepEqual(refusals(world, asked), [
      `${old} is being retired, but its name or address is still configured. The entry of master-1.example.com in \`openshift-masters:masters\` also uses the address ${address}, so retiring ${old} could affect a host that must stay. Check the name and address of master-1.example.com in \`openshift-masters:masters\`, and correct them if they are wrong. If you did not mean to retire ${old}, undo the edit that removed its entry.`,
    ]);
    assert.deepEqual(
      removalPlanners(asked, resourceChain).flatMap(({ plan }) => plan(world, asked)),
      [],
    );
  });
  it("refuses a node's address for a master", () =>
    assert.deepEqual(refusals(world, declared({ [master(1)]: nodeAddresses[node0] ?? "" })), [
      "The configured address of master-1.example.com belongs to node-0.example.com. The stack configuration has 192.168.55.31 for master-1.example.com. In the cluster, master-1.example.com has the address 192.168.55.12. Set `address` to 192.168.55.12 in the entry of master-1.example.com.",
    ]));
});

it("a check that crashes is reported by name and stops the run", () => {
  const { world, change } = removalPlanOf(4, [3]);
  const broken = { ...world, balancers: { ...world.balancers, "lb-0.example.com": { config: 7 } } } as unknown as World;
  assert.throws(() => judge(broken, change, four), {
    message: /^The Preflight check "\w+" crashed, so nothing was changed\./,
  });
});

/** Returns the refusals and the notes. */
const refusalsAndNotes = (...asked: Parameters<typeof judge>) => {
  const { refusals: reasons, transient, notes } = judge(...asked);
  return { refusals: reasons, transient, notes };
};

describe("nothing is refused", () => {
  it("for retiring one of four masters in a healthy cluster", () => {
    const { world, change } = removalPlanOf(4, [3]);
    assert.deepEqual(refusalsAndNotes(world, change, four), {
      refusals: [],
      transient: [],
      notes: [
        "etcd goes from 4 to 3 members (quorum 2). It will tolerate 1 member failure, the same as now.",
        "The etcd member master-3.example.com (ed4f0efd277d7599) will be removed. Before: 4 of 4 members healthy, quorum 3, 1 more can fail. After: 3 of 3 members healthy, quorum 2, 1 more can fail.",
        drained(master(3)),
        leaseOf(0),
      ],
    });
  });
  it("for retiring two of five masters at once", () => {
    const { world, change } = removalPlanOf(5, [2, 4]);
    assert.deepEqual(refusals(world, change, mastersOf(5)), []);
  });
  it("if the leader leaves", () =>
    assert.deepEqual(refusals(healthyWorld(4, [master(3)], 3), changeWithout(4, [3])), []));
  for (const count of [1, 2, 3, 4])
    it(`for adopting a cluster of ${count}, where no risk is checked`, () => {
      const { world, change } = removalPlanOf(count, []);
      const { refusals: none, notes } = judge(world, change, undefined);
      assert.deepEqual(none, []);
      assert.equal(notes.length, 1);
    });
  it("if nothing changes", () => assert.deepEqual(refusals(healthyWorld(4), changeWithout(4, [])), []));
  it("for adopting a working fifth master", () => {
    const { world, change } = removalPlanOf(5, []);
    assert.deepEqual(refusals(world, change, four), []);
  });
  it("except temporarily, while etcd replaces a leader that a killed run stopped", () => {
    const { world, change } = removalPlanOf(4, [3]);
    const sick = withEtcd(world, { healthy: false, detail: "no leader" }, master(1));
    assert.ok(judge(sick, change, four).refusals.length > 0);
    const electing = judge(withMaster(sick, master(3), { disabledPods: ["etcd.yaml"] }), change, four);
    assert.deepEqual(electing.refusals, []);
    assert.match(electing.transient.join(), /The etcd member on master-1\.example\.com is not healthy/);
  });

  it("if the leaving member is dead and its host is reachable", () => {
    const { world, change } = removalPlanOf(4, [3]);
    assert.deepEqual(refusals(withEtcd(world, { healthy: false }, master(3)), change), []);
  });
  it("if the leaving member never started", () => {
    const { world, change } = removalPlanOf(4, [3]);
    const state = withEtcd(world, ({ members }) => ({
      members: members.map((member) =>
        member.id === memberIdOf(3) ? { ...member, name: "", started: false } : member,
      ),
    }));
    assert.deepEqual(refusals(withMaster(state, master(3), { etcd: undefined }), change), []);
  });
});

describe("each single problem causes one refusal when one of four masters is retired", () => {
  const { world, change } = removalPlanOf(4, [3]);
  const lb = (patch: Parameters<typeof withBalancer>[2]) => withBalancer(world, lb0, patch);
  const cases: [what: string, world: World, ...sentences: RegExp[]][] = [
    [
      "an API that is not ready",
      withMaster(world, master(1), { readiness: { ready: false, asked: "/readyz", seen: "HTTP 500" } }),
      /^The API server on master-1\.example\.com is not ready\. .* failed at \/readyz: HTTP 500\. .* Read the log .* Or retire master-1/,
    ],
    [
      "a file that is too large",
      withMaster(world, master(0), { unreadable: ["master.env is larger than 4 MiB"] }),
      /^A configuration file on master-0\.example\.com cannot be read, so it cannot be edited\. master\.env is larger than 4 MiB\./,
    ],
    [
      "no etcd.conf",
      withMaster(world, master(0), ({ files: { masterConfig } }) => ({
        files: { ...(masterConfig && { masterConfig }) },
      })),
      /^\/etc\/etcd\/etcd\.conf does not exist on master-0\.example\.com\. Check that .* is an OpenShift 3\.11 master/,
    ],
    [
      "no master-config",
      withMaster(world, master(2), ({ files: { etcdConf } }) => ({ files: { ...(etcdConf && { etcdConf }) } })),
      /^master-2\.example\.com has no master-config\.yaml\. \/etc\/origin\/master\/master-config\.yaml does not exist/,
    ],
    [
      "etcd members that differ",
      withEtcd(world, ({ members }) => ({ members: members.slice(0, 3) }), master(2)),
      /^master-2\.example\.com and master-0\.example\.com report different lists of etcd members/,
    ],
    [
      "a haproxy that does not accept its file",
      lb({ valid: false, checkOutput: "[ALERT] parsing" }),
      /^The current haproxy configuration on lb-0\.example\.com is invalid\. haproxy rejects \/etc\/haproxy\/haproxy\.cfg: \[ALERT\] parsing\. Fix the haproxy configuration/,
    ],
    [
      "a haproxy that does not run",
      lb({ active: false }),
      /^haproxy is not running on the load balancer lb-0\.example\.com\. Start the service haproxy /,
    ],
    [
      "no haproxy.cfg",
      lb({ config: new HaproxyConfig([]), filesOutput: "absent" }),
      /^Could not use the haproxy configuration on the load balancer lb-0\.example\.com\. Cause: absent\. .*\n- `config` in `openshift-masters:loadBalancers\.lb-0\.example\.com` must be a file that haproxy loads\. It is now \/etc\/haproxy\/haproxy\.cfg\./,
    ],
    [
      "a load balancer that cannot be reached",
      unreachable(world, lb1),
      /^The load balancer lb-1\.example\.com is unreachable\. lb-1/,
    ],
    [
      "a remaining master that is DOWN",
      lb(({ stats }) => ({
        stats: (stats ?? []).map((row) => (row.server === "master1" ? { ...row, status: "DOWN 1/2" } : row)),
      })),
      /^The load balancer lb-0\.example\.com reports a remaining master as DOWN\. .* atomic-openshift-api\/master1 has the status DOWN 1\/2\. .* Try again when haproxy shows master1 as UP\. If that master is still to be built, delete its server line and reload haproxy instead\. The run adds the line when the master is ready\.$/,
    ],
    [
      "a pool with only the leaving master",
      withHaproxyConfig(world, lb0, (text) => text.replace(/ {4}server {6}master[0-2].*\n/g, "")),
      /^lb-0\.example\.com: master-3\.example\.com is the last active server .* remove the host's server line from \/etc\/haproxy\/haproxy\.cfg line \d+ \(backend atomic-openshift-api\)\. That backend would then have no active server to receive traffic/,
    ],
    [
      "a leaving host that cannot be reached",
      unreachable(world, master(3)),
      /^master-3\.example\.com is being retired, but it is unreachable\. .*handshake\. Make master-3\.example\.com reachable .* acknowledge `host-gone:master-3\.example\.com`/,
    ],
    [
      "bare pods",
      withPods(world, { owner: "" }),
      /^master-3\.example\.com runs pods that have no controller\. .* nothing recreates them on another node: shop\/till\. .*`evict-bare-pods:master-3\.example\.com`\.$/,
    ],
    [
      "local data",
      withPods(world, { localData: true }),
      /^master-3\.example\.com runs pods with local data that would be lost\. .*: shop\/till\. .*`local-data:master-3\.example\.com`\.$/,
    ],
    [
      "a CA that cannot be transferred",
      withMaster(withMaster(world, master(0), { authority: [] }), master(3), { authority: holdsInvalidCas }),
      ...badSerials(3),
    ],
    [
      "an inventory that cannot be read",
      { ...world, inventory: { unreachable: "ENOENT" } },
      /^Could not read the inventory \.\/hosts on this machine\. ENOENT\./,
    ],
    [
      "an inventory that cannot be parsed",
      { ...world, inventory: inventoryOfFile("/h", "[masters\n") },
      /^Could not parse the inventory \.\/hosts on this machine\. Inventory line 1 /,
      /^\/h: Inventory line 1 /,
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
      /^\/h: Cannot safely remove master-3\.example\.com from the inventory\. .*: node-9 would get a different value for x\. Edit the inventory manually\.$/,
    ],
    [
      "a backup folder on NFS with root_squash on every remaining member",
      [0, 1, 2].reduce((state, n) => withMaster(state, master(n), { freeForBackup: 0, isRootSquashed: true }), world),
      /^No remaining etcd member has a private folder[^]*\/backup is on .* root_squash[^]*backup\.directory to a folder on a local disk/,
    ],
    [
      "too little disk space on every remaining member",
      [0, 1, 2].reduce(
        (state, n) => withMaster(state, master(n), { freeForBackup: 50 * 2 ** 20, backupBytes: 3 * 2 ** 20 }),
        world,
      ),
      /^No remaining etcd member has enough disk space for the snapshot\.[^]*master-1\.example\.com: \/backup has 50 MiB free, but the backup needs 54 MiB/,
    ],
    [
      "an etcd manifest that points to another host",
      withFile(world, master(1), "manifest", () => etcdManifestText("https://192.168.55.120:2379")),
      /^master-1\.example\.com: \/etc\/origin\/node\/pods\/etcd\.yaml: The liveness probe of etcd does not point to master-1\.example\.com\. .* https:\/\/192\.168\.55\.120:2379, but .* 192\.168\.55\.12\. If the probe is wrong, set .* to the etcd URL of master-1\.example\.com\. If the address is wrong, correct it/,
    ],
    [
      "an etcd manifest that is not valid YAML",
      withFile(world, master(0), "manifest", () => "a: [\n"),
      /^master-0\.example\.com: \/etc\/origin\/node\/pods\/etcd\.yaml: .* is not valid YAML/,
    ],
    [
      "a cluster that cannot be queried",
      { ...world, cluster: { unreachable: "refused" } },
      /^Could not query the cluster\. .*:\n- refused\n/,
    ],
    [
      "a query that the cluster does not answer",
      withCluster(world, { unknown: ["pods:x: forbidden", "nodes: timeout"] }),
      /^Could not query the cluster\. .*:\n- pods:x: forbidden\n/,
      /^Could not query the cluster\. .*:\n- nodes: timeout\n/,
    ],
    [
      "an alarm",
      withEtcd(world, { alarms: [{ memberId: memberIdOf(1), alarm: "NOSPACE" }] }),
      /^etcd accepts no writes: the database on master-1\S+ has reached its quota/,
    ],
    [
      "an etcd.conf that needs shell expansion",
      withFile(world, master(1), "etcdConf", (text) =>
        replaceOrThrow(text, "ETCD_INITIAL_CLUSTER=", "ETCD_INITIAL_CLUSTER=$X,"),
      ),
      /^master-1\.example\.com: \/etc\/etcd\/etcd\.conf: .*expansion/,
    ],
    [
      "a master-config that is not valid YAML",
      withFile(world, master(2), "masterConfig", (text) => `${text}- [\n`),
      /^master-2\.example\.com: \/etc\/origin\/master\/master-config\.yaml: .*not valid YAML/,
    ],
    [
      "a master.env that needs shell expansion",
      withFile(world, master(0), "masterEnv", (text) => replaceOrThrow(text, "NO_PROXY=", "NO_PROXY=`x`,")),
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
      /^The etcd member on master-1\.example\.com is not healthy\. .* failed: refused\. .* Read the log .* You can retire master-1\.example\.com .* acknowledge `member-down:master-1\.example\.com`\. To keep the master but remove its etcd member, add `etcd: false`/,
    ],
    [
      "an etcd that cannot be queried",
      withMaster(world, master(1), { etcd: undefined, etcdOutput: "nothing listens on port 2379" }),
      /^The etcd member on master-1\.example\.com is not healthy\. .* failed: nothing listens on port 2379\./,
    ],
    [
      "a remaining master that cannot be reached",
      unreachable(world, master(2)),
      /^master-2\.example\.com is unreachable\. .*handshake\. Every remaining master must be reachable .* Check that the machine .* If the machine is permanently lost, retire master-2\.example\.com .* accept the risk `host-gone:master-2\.example\.com`\.$/,
    ],
    [
      "a remaining member that never started",
      withEtcd(world, ({ members }) => ({
        members: members.map((member) =>
          member.id === memberIdOf(2) ? { ...member, name: "", started: false } : member,
        ),
      })),
      /^The etcd member of master-2\.example\.com was added but has never started\. Start etcd on that host, or remove the member fd422379fda50e48 /,
    ],
    [
      "an undeclared member",
      withEtcd(world, ({ members }) => ({
        members: [
          ...members,
          { id: "abc", name: "", peerURLs: ["https://10.9.9.9:2380"], clientURLs: [], started: false, learner: false },
        ],
      })),
      /^The etcd member abc is not in the stack configuration\. This member has never started, .* https:\/\/10\.9\.9\.9:2380\. .*\n- .*`openshift-masters:masters`\.\n- .*`openshift-masters:etcd\.hosts`\.\n- .* remove it with `etcdctl member remove`\.$/,
      /^etcd would have an even number of members \(4\)\. .* acknowledge `even-members`/,
    ],
    [
      "no host that can list the etcd members",
      withEtcd(world, { healthy: false }),
      /^etcd does not respond on any remaining host\. The list of etcd members could not be read:\n- master-0.*\n- master-2.*\nRepair etcd first/s,
    ],
  ];
  for (const [what, state, ...sentences] of cases) it(what, () => assertRefusals(refusals(state, change), sentences));

  it("refuses two names for the same machine", () => {
    const identity = { hostname: "x", machineId: "feed", time: 0 };
    const state = withMaster(withMaster(world, master(1), { identity }), master(2), { identity });
    assertRefusals(refusals(state, change), [
      /^master-1\.example\.com and master-2\.example\.com are the same machine\. Both report the machine id feed, .* Correct the wrong address/,
    ]);
  });
  it("refuses if a remaining host and the leaving host are the same machine", () => {
    const identity = { hostname: "x", machineId: "feed", time: 0 };
    const state = withMaster(withMaster(world, master(1), { identity }), master(3), { identity });
    assertRefusals(refusals(state, change), [
      /^master-1\.example\.com and master-3\.example\.com are the same machine/,
    ]);
  });
  it("refuses if two etcd members match one host", () => {
    const state = withEtcd(world, ({ members }) => ({
      members: members.map((member) =>
        member.id === memberIdOf(2) ? { ...member, peerURLs: ["https://192.168.55.12:2380"] } : member,
      ),
    }));
    assertRefusals(refusals(state, change), [
      /^2 etcd members belong to master-1\.example\.com, .* 91bc3c398fb3c146, fd422379fda50e48\. .* remove the member that is no longer in use/,
    ]);
  });
  it("does not advise scaling up if two etcd members match one host", () => {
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
    assertRefusals(refusals(state, change), [
      /^2 etcd members belong to master-1\.example\.com, .* 91bc3c398fb3c146, abc\. Compare them with `etcdctl member list`\. Then remove the member that is no longer in use with `etcdctl member remove`\.$/,
    ]);
  });

  it("does not refuse if `df` did not report the free disk space", () =>
    assert.deepEqual(refusals(withMaster(world, master(1), { freeForBackup: undefined }), change), []));
  it("does not refuse one full backup folder", () =>
    assert.deepEqual(refusals(withMaster(world, master(1), { freeForBackup: 0 }), change), []));
  it("refuses a remaining master that is DOWN, and reports its server name from the file", () => {
    const named = withHaproxyConfig(world, lb0, (text) =>
      replaceOrThrow(text, "192.168.55.12:8443", "master-1.example.com:8443"),
    );
    const down = withBalancer(named, lb0, ({ stats }) => ({
      stats: (stats ?? []).map((row) => (row.server === "master1" ? { ...row, status: "DOWN" } : row)),
    }));
    assertRefusals(refusals(down, change), [/a remaining master as DOWN\. .*\/master1 has the status DOWN\./]);
  });
});

describe("accepts pods that can be evicted safely", () => {
  const { world, change } = removalPlanOf(4, [3]);
  const cases: [string, object][] = [
    ["a static pod with local data", { mirror: true, owner: "", localData: true }],
    ["a static pod of a newer cluster", { mirror: false, owner: "Node", localData: true }],
    ["a DaemonSet pod with local data", { owner: "DaemonSet", localData: true }],
    ["a bare pod that has finished", { owner: "", phase: "Succeeded" }],
    ["a pod with local data that has failed", { localData: true, phase: "Failed" }],
    ["a pod that a controller recreates", {}],
  ];
  for (const [what, over] of cases) it(what, () => assert.deepEqual(refusals(withPods(world, over), change), []));
  it("accepts a risk that is acknowledged for this host", () => {
    const state = withPods(world, { owner: "", localData: true });
    const named = (host: string) =>
      refusals(state, changeWithout(4, [3], [`evict-bare-pods:${host}`, `local-data:${host}`]));
    assert.deepEqual(named(master(3)), []);
    assert.equal(named(master(2)).length, 2);
  });
});

describe("risks", () => {
  const three = mastersOf(3);
  it("going from three masters to two reports both risks at once", () => {
    const { world, change } = removalPlanOf(3, [2]);
    assertRefusals(refusals(world, change, three), [
      /^Only 2 masters would remain\. .* acknowledge `below-three-masters`/,
      / 2 etcd members tolerates no more failures than a cluster of 1, .* acknowledge `even-members`/,
    ]);
  });
  for (const missing of both)
    it(`going from three masters to two is refused while ${missing} is not acknowledged`, () => {
      const { world, change } = removalPlanOf(
        3,
        [2],
        both.filter((risk) => risk !== missing),
      );
      assertRefusals(refusals(world, change, three), [new RegExp(`To continue anyway, acknowledge \`${missing}\``)]);
    });
  it("going from three masters to two is allowed with both risks acknowledged", () => {
    const { world, change } = removalPlanOf(3, [2], both);
    assert.deepEqual(refusalsAndNotes(world, change, three), {
      refusals: [],
      transient: [],
      notes: [
        "etcd goes from 3 to 2 members (quorum 2). It will tolerate no member failure (before this change: 1).",
        "The etcd member master-2.example.com (fd422379fda50e48) will be removed. Before: 3 of 3 members healthy, quorum 2, 1 more can fail. After: 2 of 2 members healthy, quorum 2, no member can fail.",
        drained(master(2)),
        leaseOf(0),
      ],
    });
  });
  it("going from three masters to two still reports the risks if the member is already removed", () => {
    const { world, change } = removalPlanOf(3, [2]);
    const half = withEtcd(world, ({ members }) => ({ members: members.slice(0, 2) }));
    assertRefusals(refusals(half, change, three), [/below-three-masters/, /even-members/]);
    assert.deepEqual(refusals(half, changeWithout(3, [2], both), three), []);
  });
  it("losing the quorum cannot be acknowledged", () => {
    const { world, change } = removalPlanOf(4, [3], [...both, `host-gone:${master(2)}`]);
    const state = [1, 2, 3].reduce((now, n) => withEtcd(now, { healthy: false }, master(n)), world);
    assert.match(
      refusals(state, change).join("\n"),
      /too few healthy members for a quorum\. Only 1 of 4 members are healthy/,
    );
  });
  it("the refusals explain each risk", () => {
    const of = (members: number, healthy = members): QuorumState => {
      const needed = quorum(members);
      return { members, healthy, quorum: needed, tolerance: healthy - needed };
    };
    const cases: [before: QuorumState, after: QuorumState | undefined, text: string][] = [
      [of(4), of(3), "goes from 4 to 3 members (quorum 2). It will tolerate 1 member failure, the same as now."],
      [of(5), of(3), "goes from 5 to 3 members (quorum 2). It will tolerate 1 member failure (before this change: 2)."],
      [of(5), undefined, "has 5 members (quorum 3) and tolerates 2 member failures."],
      [of(3), of(3), "has 3 members (quorum 2) and tolerates 1 member failure."],
      [of(2), of(1), "goes from 2 to 1 member (quorum 1). It will tolerate no member failure, the same as now."],
      [
        of(4, 3),
        of(3),
        "goes from 4 to 3 members (quorum 2). It will tolerate 1 member failure (before this change: 0).",
      ],
    ];
    for (const [before, after, text] of cases) assert.equal(describeTolerance(before, after), `etcd ${text}`);
  });
});

describe("all reasons are reported together", () => {
  it("ten problems cause at least ten refusals, without duplicates", () => {
    const { world, change } = removalPlanOf(3, [2]);
    let state = withMaster(world, master(0), {
      readiness: { ready: false, asked: "/readyz", seen: "HTTP 500" },
      freeForBackup: 1,
    });
    state = withBalancer(unreachable(state, lb0), lb1, { active: false });
    state = withCluster(withEtcd(state, { alarms: [{ memberId: memberIdOf(0), alarm: "NOSPACE" }] }), {
      unknown: ["nodes: x"],
    });
    state = withMaster(state, master(1), { unreadable: ["flanneld is not a readable file"], freeForBackup: 1 });
    state = withMaster(state, master(2), { authority: holdsInvalidCas });
    state = withMaster({ ...state, inventory: { unreachable: "ENOENT" } }, master(0), { authority: [] });
    const found = refusals(state, change, mastersOf(3));
    assertRefusals(found, [
      /enough disk space for the snapshot/,
      /lb-0\S+ is unreachable/,
      /not running on the load balancer lb-1/,
      /alarm NOSPACE/,
      /Could not query the cluster.*:\n- nodes/,
      /flanneld is not a readable file/,
      ...badSerials(2),
      /Could not read the inventory/,
      /below-three/,
      /even-members/,
    ]);
  });
});

describe("changes to the list of masters", () => {
  it("allows adding a working master and removing another in the same change", () => {
    const { world, change } = removalPlanOf(4, [0]);
    assert.deepEqual(refusals(withMaster(world, master(1), { authority: holdsAll }), change, mastersOf(3)), []);
  });
  it("accepts a master's new address that the cluster confirms", () => {
    const { world, change } = removalPlanOf(4, []);
    assertRefusals(refusals(world, change, { ...four, [master(1)]: "192.168.55.99" }), []);
  });
  it("an address that the cluster does not know gives one error, although it was changed too", () => {
    const { world, change } = removalPlanOf(4, []);
    const moved = withStaying(change, { ...stayingHosts(change), ...asMasters({ [master(1)]: "192.168.55.99" }) });
    assertRefusals(refusals(world, moved, { ...mastersOf(3), "gone.example.com": "192.168.55.98" }), [
      /If 192\.168\.55\.99 is only used for SSH, .*:\n {2}master-1\.example\.com: \{ address: 192\.168\.55\.12, sshAddress: 192\.168\.55\.99 \}\n/,
    ]);
  });
});

describe("adoption", () => {
  const { world, change } = removalPlanOf(4, []);
  it("a master declared with its Node's first address is refused, and its serving address is shown", () => {
    assert.ok("nodes" in world.cluster);
    const nodes = world.cluster.nodes.map((node) =>
      node.name === master(1) ? { ...node, address: "10.84.0.11", addresses: ["10.84.0.11", "192.168.55.12"] } : node,
    );
    const twoNetworks = { ...world, cluster: { ...world.cluster, nodes } };
    const other = withStaying(change, { ...stayingHosts(change), ...asMasters({ [master(1)]: "10.84.0.11" }) });
    assertRefusals(judge(twoNetworks, other, undefined).refusals, [
      /address: 192\.168\.55\.12, sshAddress: 10\.84\.0\.11/,
    ]);
    assert.deepEqual(judge(twoNetworks, change, undefined).refusals, []);
  });
  const fifth = changeWithout(5, []);
  const adopt = (state: World) => adopting(state, change);
  it("a master has no Node object", () =>
    assertRefusals(
      adopt(withCluster(world, ({ nodes }) => ({ nodes: nodes.filter(({ name }) => name !== master(1)) }))),
      [
        /^master-1\.example\.com has no Node object in the cluster\. .* Finish installing master-1\.example\.com as a master, and check that `oc get nodes` lists it\./,
      ],
    ));
  it("a master is not among the addresses of the kubernetes service", () =>
    assertRefusals(
      adopt(
        withCluster(world, ({ endpoints }) => ({
          endpoints: { ...endpoints, addresses: endpoints.addresses.slice(1) },
        })),
      ),
      [
        /^master-0\.example\.com is not an endpoint of the kubernetes service\. .* 192\.168\.55\.8, but the service has these endpoints: 192\.168\.55\.12, /,
      ],
    ));
  it("a master is not in a pool", () =>
    assertRefusals(
      adopt(
        withHaproxyConfig(world, lb1, (text) =>
          replaceOrThrow(text, "    server      master2 192.168.55.13:8443 check\n", ""),
        ),
      ),
      [
        /^master-2\.example\.com is missing from the load balancer lb-1\.example\.com\. .* no server line for 192\.168\.55\.13\. Add a server line /,
      ],
    ));
  it("a master is not in the inventory", () => {
    const state = { ...world, inventory: inventoryOfFile("/h", inventoryText(3)) };
    assertRefusals(adopt(state), [
      /^master-3\.example\.com is missing from \[masters\] in the Ansible inventory\. .* inventory \.\/hosts on this machine\./,
    ]);
    const later = judge(state, change, four);
    assert.deepEqual(later.refusals, []);
    assert.match(later.notes.join("\n"), /^master-3\.example\.com is missing from \[masters\]/m);
  });
  it("a master is in the inventory under another name", () => {
    const aliases = inventoryText(4)
      .replaceAll(/^master-([0-3])\.example\.com/gm, "m$1")
      .replace("[masters]\nm0", "[masters]\nm0 ansible_host=192.168.55.8");
    const text = [
      "m1 ansible_host=192.168.55.12",
      "m2 ansible_host=192.168.55.13",
      "m3 ansible_host=192.168.55.21",
    ].reduce((now, line) => replaceOrThrow(now, `${line.slice(0, 2)}\n`, `${line}\n`), aliases);
    assert.deepEqual(refusals({ ...world, inventory: inventoryOfFile("/h", text) }, change, undefined), []);
  });
  it("a different masterCount in master-config.yaml causes a note", () => {
    const state = withFile(world, master(0), "masterConfig", (text) =>
      replaceOrThrow(
        replaceOrThrow(text, "masterCount: 4", "masterCount: 3"),
        "  - https://master-3.example.com:2379\n",
        "",
      ),
    );
    const { refusals: none, notes } = judge(state, change, undefined);
    assert.deepEqual(none, []);
    for (const [finding, fix] of [
      ["masterCount is 3", "If masterCount is still 3, set it to 4 manually."],
      ["etcdClientInfo.urls has 3 URLs", "If it does not have one URL for each etcd member, correct it manually."],
    ] as const)
      assert.ok(
        notes.includes(
          `${finding} in master-config.yaml on master-0.example.com, but the stack configuration has 4 masters. Check the file after this run. ${fix}`,
        ),
        notes.join("\n"),
      );
  });
  it("an undeclared etcd member does not belong to any master", () =>
    assertRefusals(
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
      [
        /^The etcd member ed4f0efd277d7599 is not in the stack configuration\. This member is named etcd-3, .* https:\/\/192\.168\.55\.21:2380\./,
      ],
    ));
  it("etcd has an alarm, although no host leaves", () =>
    assertRefusals(adopt(withEtcd(world, { alarms: [{ memberId: memberIdOf(1), alarm: "NOSPACE" }] })), [
      /^etcd accepts no writes: the database on master-1\S+ has reached its quota/,
    ]));
  it("an added master has no etcd member, no Node, no server line and no service address", () => {
    const bare = healthyWorld(4);
    const state = { ...bare, hosts: { ...bare.hosts, [master(4)]: healthyWorld(5).hosts[master(4)] ?? assert.fail() } };
    const found = refusals(
      withMaster(state, master(4), { etcd: undefined, etcdOutput: "nothing listens on port 2379" }),
      fifth,
    );
    assertRefusals(found, [
      /^master-4\.example\.com is in the stack configuration, but is not an etcd member\. Add `etcd: false` .* A second run without that setting adds a new member/,
      /master-4.*has no Node object/,
      /is not an endpoint of the kubernetes service\. Its configured address is 192\.168\.55\.22,/,
      /lb-0.*no server line for 192\.168\.55\.22/,
      /lb-1.*no server line for 192\.168\.55\.22/,
    ]);
  });
  it("drift on the existing masters is not refused when a master is added", () => {
    const { world: five } = removalPlanOf(5, []);
    const state = withCluster(five, ({ nodes }) => ({ nodes: nodes.filter(({ name }) => name !== master(0)) }));
    assert.deepEqual(refusals(state, fifth), []);
  });
});

describe("the certificate authorities", () => {
  const { world, change } = removalPlanOf(4, [0]);
  /** Sets the CAs that the leaving first master and its successor hold. */
  const held = (leaving: MasterFacts["authority"], successor: MasterFacts["authority"]): World =>
    withMaster(withMaster(world, master(0), { authority: leaving }), master(2), { authority: successor });

  it("allows the holder to leave, because it hands over", () => assert.deepEqual(refusals(world, change), []));
  it("allows the holder to leave if a remaining master has a full or partial copy", () => {
    assert.deepEqual(refusals(held(holdsAll, holdsAll), change), []);
    assert.deepEqual(refusals(held(holdsAll, holdsAll.slice(1)), change), []);
  });
  it("two holders leave together", () => {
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
    for (const [leaving, successor, good] of cases)
      it(`${file}: the leaving master has ${leaving}, and the remaining master has ${successor || "an empty one"}`, () => {
        const found = refusals(held([caFactsAt(file, leaving)], [caFactsAt(file, successor)]), change);
        assertRefusals(
          found,
          good
            ? []
            : badSerials(0)
                .slice(file === serialPath ? 0 : 1)
                .slice(0, 1),
        );
      });
  it("other files next to a serial file are not read as serials", () => {
    const beside = ["/etc/origin/master/ca.serial.txt.bak", "/etc/etcd/ca/serial.old", "/etc/etcd/ca/index.txt"];
    assert.deepEqual(
      refusals(
        held(
          beside.map((name) => caFactsAt(name, "0x20")),
          [],
        ),
        change,
      ),
      [],
    );
  });

  describe("refusals that report which CA was found on which host", () => {
    const foreign = sha256OfText("foreign");
    const short = (hash: string) => hash.slice(0, 12);
    const etcd = (over: Partial<MasterFacts["authority"][number]>) => caFactsAt(etcdPath, "0A", over);
    it("two different CAs on two hosts", () =>
      assertRefusals(refusals(held(holdsAll, [etcd({ certificate: [foreign] })]), change), [
        new RegExp(
          `^The copies of etcd's CA have different certificates\\.\n- /etc/etcd/ca on master-0\\.example\\.com \\(ca\\.crt hash ${short(ca.etcd)}\\)\n- /etc/etcd/ca on master-2\\.example\\.com \\(ca\\.crt hash ${short(foreign)}\\)\n.*openssl verify -CAfile <ca\\.crt> /etc/etcd/peer\\.crt.* For each copy that fails, move its folder elsewhere`,
        ),
        new RegExp(
          `^The cluster does not trust the copy of etcd's CA from master-2\\.example\\.com\\. .*${short(foreign)}\\)\\. .* on these hosts:\n- master-1\\.example\\.com: hash ${short(ca.etcd)}\n- master-2`,
        ),
      ]));
    it("two different CAs in the two locations on one host", () => {
      const slip = caFactsAt("/etc/origin/master/etc/etcd/ca/serial", "01", { certificate: [foreign] });
      assertRefusals(refusals(held([...holdsAll, slip], []), change), [
        new RegExp(
          `have different certificates\\.\n- /etc/etcd/ca on master-0.*\n- /etc/origin/master/etc/etcd/ca on master-0\\.example\\.com \\(ca\\.crt hash ${short(foreign)}\\)\n`,
        ),
        /does not trust .* The copy is \/etc\/origin\/master\/etc\/etcd\/ca on master-0\.example\.com/,
      ]);
    });
    it("a CA that a remaining master does not trust", () => {
      const state = withMaster(world, master(3), { trust: { openshift: [foreign], etcd: [] } });
      assertRefusals(refusals(state, change), [
        new RegExp(
          `does not trust the copy of OpenShift's CA .*ca\\.serial\\.txt on master-0\\S+ \\(ca\\.crt hash ${short(ca.openshift)}\\)\\. .* does not match /etc/origin/master/ca\\.crt on these hosts:\n- master-3\\.example\\.com: hash ${short(foreign)}\n.* move the copy to another folder on master-0`,
        ),
        /does not trust the copy of etcd's CA .* does not match \S+ on these hosts:\n- master-3\.example\.com: the file is missing\n.* move the copy to another folder on master-0/,
      ]);
    });
    it("a CA that is trusted as part of a bundle is accepted", () =>
      assert.deepEqual(
        refusals(
          withMaster(world, master(3), { trust: { openshift: [ca.openshift], etcd: [foreign, ca.etcd] } }),
          change,
        ),
        [],
      ));
    it("a CA that lacks its key or certificate, and has no copy on another host", () => {
      assertRefusals(refusals(held([holdsAll[0] ?? assert.fail(), etcd({ key: false })], []), change), [
        /^The CA on master-0\.example\.com is missing its ca\.key\. .* is being retired, and no other host has a complete copy of etcd's CA\. The incomplete copy is \/etc\/etcd\/ca on master-0.* Restore the missing file/,
      ]);
      assertRefusals(refusals(held([etcd({ certificate: [] })], []), change), [
        /is missing its ca\.crt\. .*\(no ca\.crt\)/,
      ]);
      assert.deepEqual(refusals(held([etcd({ key: false })], [etcd({})]), change), []);
    });
    for (const [digest, why] of [
      ["links", / contains links or special files, .*\. Copy \/etc\/etcd\/ca and .* manually/],
      ["large", / exceeds the limit of 64 MiB or 5000 files\. Copy/],
      ["", / could not be read completely\. Copy/],
    ] as const) {
      it(`a CA folder that cannot be handed over: ${digest}`, () =>
        assertRefusals(refusals(held([etcd({ digest })], []), change), [why]));
      it(`such a folder is accepted if it was copied to the successor manually: ${digest}`, () =>
        assert.deepEqual(
          refusals(withMaster(held([etcd({ digest })], []), master(1), { authority: [etcd({})] }), change),
          [],
        ));
    }
    it("openssl is required only on a master that takes over a CA", () => {
      const without = (n: number) => withMaster(world, master(n), { openssl: false });
      assertRefusals(refusals(without(2), change), [
        /^openssl is not installed on master-2\.example\.com\. .* OpenShift's CA .* needs openssl to verify the copy/,
      ]);
      assertRefusals(refusals(without(1), change), [
        /^openssl .* on master-1.* OpenShift's CA/,
        /^openssl .* on master-1.* etcd's CA/,
      ]);
      assert.deepEqual(refusals(without(0), change), []);
    });
    it("a problem only causes a note if no host leaves", () => {
      const { change: none } = removalPlanOf(4, []);
      const state = withMaster(world, master(2), { authority: [etcd({ certificate: [foreign] })] });
      const { refusals: no, notes } = judge(state, none, four);
      assert.deepEqual(no, []);
      assertRefusals(notes, [/^etcd has 4 members/, /have different certificates/, /does not trust the copy/]);
    });
    it("a holder that is not first in the inventory causes a note", () => {
      const { world: state, change: last } = removalPlanOf(4, [3]);
      const { refusals: no, notes } = judge(
        withMaster(state, master(2), { authority: [caFactsAt(etcdPath, "0B")] }),
        last,
        four,
      );
      assert.deepEqual(no, []);
      assertRefusals(notes, [
        /^etcd goes from 4 to 3 members/,
        /^The etcd member master-3.* will be removed/,
        /^Draining master-3\S+ evicts 1 pod /,
        /move master-2\.example\.com to the top of \[etcd\] .* That host has the newest copy of etcd's CA .* the group's first host \(now master-0\.example\.com\)/,
        /^The controllers' leader lease is held by master-0/,
      ]);
    });
  });

  describe("the holder is gone", () => {
    const acknowledged = removalPlanOf(4, [0], [`host-gone:${master(0)}`]).change;
    const gone = poweredOff(world, master(0));
    it("acknowledging that the host is gone is not enough", () =>
      assertRefusals(refusals(gone, acknowledged), lostCaPatterns(0)));
    it("acknowledging authority-lost allows the change, and the manual steps are reported", () => {
      const lossy = removalPlanOf(4, [0], [`host-gone:${master(0)}`, "authority-lost"]).change;
      const { refusals: no, transient, notes, left } = judge(gone, lossy, four);
      assert.deepEqual([...no, ...transient], []);
      assert.ok(notes.some((message) => /^The etcd CA is lost\. .* you cannot add etcd members/.test(message)));
      assert.match(left?.join("\n") ?? "", /Create a new etcd CA .*redeploy-ca\.yml/);
    });
    it("without an acknowledgement, both the lost CAs and the unreachable host are reported", () =>
      assertRefusals(refusals(gone, change), [
        ...lostCaPatterns(0),
        /^master-0\.example\.com is being retired, but it is unreachable/,
      ]));
    it("only the other CA is refused if a remaining master holds one of the two", () =>
      assertRefusals(
        refusals(withMaster(gone, master(2), { authority: holdsAll.slice(0, 1) }), acknowledged),
        lostCaPatterns(0).slice(1),
      ));
    it("nothing is refused if a remaining master holds both CAs", () =>
      assert.deepEqual(refusals(withMaster(gone, master(2), { authority: holdsAll }), acknowledged), []));
    it("a note warns that the lost host may have had newer serials", () => {
      const { notes } = judge(withMaster(gone, master(2), { authority: holdsAll }), acknowledged, four);
      assert.equal(
        notes.filter((message) =>
          /^New certificates may reuse serial numbers that master-0\S+ has already issued\. .* master-0\S+ is unreachable, so master-2\S+ provides .* write a hexadecimal number above them to \/etc\/\S+serial\S* on master-2\S+$/.test(
            message,
          ),
        ).length,
        2,
      );
    });
    describe("and it has archives", () => {
      const identity = { ...acknowledged.settings.backup, identity: "~/age.key" };
      const opened = { ...acknowledged, settings: { ...acknowledged.settings, backup: identity } };
      const stored = { sha256: sha256OfText("age"), bytes: 900 };
      const withArchives = (...archives: ArchivedCa[]): World => ({
        ...gone,
        archives: { [master(0)]: archives },
      });
      it("accepts both CAs from one archive", () =>
        assert.deepEqual(refusals(withArchives(archivedCaOf(holdsAll)), acknowledged), []));
      it("accepts each CA from a different archive", () =>
        assert.deepEqual(
          refusals(withArchives(archivedCaOf(holdsAll.slice(1)), archivedCaOf(holdsAll.slice(0, 1))), acknowledged),
          [],
        ));
      it("refuses if the archives have only one of the two CAs", () =>
        assertRefusals(
          refusals(withArchives(archivedCaOf(holdsAll.slice(0, 1))), acknowledged),
          lostCaPatterns(0).slice(1),
        ));
      it("refuses an archived CA without its key", () =>
        assertRefusals(
          refusals(
            withArchives(archivedCaOf(holdsAll.map((authority) => ({ ...authority, key: false })))),
            acknowledged,
          ),
          lostCaPatterns(0),
        ));
      it("refuses an archive from another cluster", () =>
        assertRefusals(
          refusals(
            withArchives(archivedCaOf([caFactsAt(etcdPath, "0A", { certificate: [sha256OfText("x")] })])),
            acknowledged,
          ),
          [
            lostCaPatterns(0)[0] ?? assert.fail(),
            /does not trust the copy of etcd's CA .* The copy is \/etc\/etcd\/ca in the backup \/srv\/backups\/\S+ of master-0\.example\.com \(ca\.crt/,
          ],
        ));
      it("ignores an archive from another cluster if a remaining master holds the CA", () => {
        const old = withArchives(archivedCaOf([caFactsAt(etcdPath, "FF", { certificate: [sha256OfText("x")] })]));
        assert.deepEqual(refusals(withMaster(old, master(1), { authority: holdsAll }), acknowledged), []);
      });
      it("uses an encrypted archive only if an identity is configured", () => {
        const state = withArchives({ ...archivedCaOf(holdsAll), stored });
        assertRefusals(refusals(state, acknowledged), [
          /could lose ca\.serial\.txt, .* OpenShift's CA\. .* archives in \.\/backups\/master-0\.example\.com may contain the file, but they are encrypted\. .* Set `openshift-masters:backup\.identity`/,
          /could lose etcd's CA .* Set `openshift-masters:backup\.identity`/,
        ]);
        assert.deepEqual(refusals(state, opened), []);
      });
    });
    it("the holder is no longer in etcd or in the cluster", () => {
      const forgotten = withCluster(
        withEtcd(gone, ({ members }) => ({ members: members.slice(1) })),
        ({ nodes }) => ({ nodes: nodes.filter(({ name }) => name !== master(0)) }),
      );
      assert.deepEqual(refusals(forgotten, acknowledged), []);
    });
  });
});

describe("only problems that may clear by themselves are temporary refusals", () => {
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
    slow: /^The API server on master-1\.example\.com is not ready\. .* failed at \/readyz: HTTP 500\. .* Read the log /,
    down: /^The load balancer lb-0\.example\.com reports a remaining master as DOWN\. .* atomic-openshift-api\/master1 has the status DOWN\. .* Try again when haproxy shows master1 as UP\. If that master is still to be built, delete its server line and reload haproxy instead\. The run adds the line when the master is ready\.$/,
    silent: /^Could not query the cluster\. .*:\n- connection refused\n/,
  };
  const cases: [what: string, world: World, ...sentences: RegExp[]][] = [
    ["an API that is not ready", slow, sentences.slow],
    ["a server that is DOWN", down, sentences.down],
    [
      "a server on its way up",
      status(world, lb1, "master2", "DOWN 1/2"),
      /^The load balancer lb-1.*\/master2 has the status DOWN 1\/2\./,
    ],
    ["a cluster that cannot be queried", silent, sentences.silent],
    [
      "a cluster that does not answer every query",
      unknown,
      /^Could not query the cluster\. .*:\n- nodes: timeout\n/,
      /^Could not query the cluster\. .*:\n- endpoints: timeout\n/,
    ],
    [
      "all of these at once",
      { ...status(slow, lb0, "master2", "DOWN"), cluster: silent.cluster },
      /API server on master-1/,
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
        const { refusals: permanent, transient } = judge(state, asked, before);
        assert.deepEqual(permanent, []);
        assertRefusals(transient, expected);
      });
  it("a healthy cluster has no temporary refusals", () => assert.deepEqual(judge(world, change, four).transient, []));
  it("does not wait for the leaving master's API or server", () => {
    const state = status(withMaster(world, master(3), { readiness }), lb0, "master3", "DOWN");
    assert.deepEqual(judge(state, change, four).transient, []);
  });
  for (const now of ["MAINT", "DRAIN", "NOLB", "no check", "UP 1/2"])
    it(`does not wait for a remaining master whose server is ${now}`, () =>
      assert.deepEqual(judge(status(world, lb0, "master1", now), change, four).transient, []));
  it("temporary and permanent refusals are listed separately", () => {
    const { refusals: permanent, transient } = judge(unreachable(slow, lb0), change, four);
    assertRefusals(permanent, [/^The load balancer lb-0\.example\.com is unreachable/]);
    assertRefusals(transient, [sentences.slow]);
  });
  it("a permanent problem is never a temporary refusal", () => {
    for (const state of [
      unreachable(world, master(1)),
      withEtcd(world, { healthy: false }, master(1)),
      withBalancer(world, lb0, { active: false }),
      withBalancer(world, lb0, { valid: false }),
      { ...world, inventory: { unreachable: "ENOENT" } },
      unreachable(world, master(3)),
    ]) {
      const { refusals: permanent, transient } = judge(state, change, four);
      assert.ok(permanent.length > 0);
      assert.deepEqual(transient, []);
    }
  });
});

describe("the leaving host is gone", () => {
  const { world: whole } = removalPlanOf(4, [3]);
  const world = poweredOff(whole, master(3));
  it("a host that was retired earlier may be unreachable once it is in neither etcd nor the cluster", () => {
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
        earlier(state, mastersOf(3)).filter((message) => message.includes("is being retired, but it is unreachable"))
          .length,
        1,
      );
  });
  it("is allowed if that is acknowledged with the host's name", () =>
    assert.deepEqual(refusals(world, changeWithout(4, [3], [`host-gone:${master(3)}`])), []));
  it("is refused if the acknowledgement has another host's name", () =>
    assertRefusals(refusals(world, changeWithout(4, [3], [`host-gone:${master(2)}`])), [
      /acknowledge `host-gone:master-3/,
    ]));
  it("a remaining master cannot be acknowledged as gone", () => {
    const found = refusals(unreachable(whole, master(2)), changeWithout(4, [3], [`host-gone:${master(2)}`]));
    assert.ok(
      found.some((message) => /^master-2\.example\.com is unreachable\. .* Every remaining master/.test(message)),
    );
  });
});

describe("an interrupted retirement passes the checks, at whichever step it stopped", () => {
  for (const [count, leaving, leader] of [
    [4, [3], 3],
    [5, [1, 4], 4],
  ] as const)
    it(`${count}→${count - leaving.length} masters, before each step and after the last`, () => {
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
  it("passes if Preflight's stored list of masters already lacks the leaving master", () => {
    const { world, change } = removalPlanOf(4, [3]);
    const half = withEtcd(world, ({ members }) => ({ members: members.slice(0, 3) }));
    assert.deepEqual(refusals(half, change, mastersOf(3)), []);
  });
  it("two alarms and each unacknowledged risk are reported as separate errors", () => {
    const { world, change } = removalPlanOf(3, [2]);
    const half = withEtcd(world, ({ members }) => ({
      members: members.slice(0, 2),
      alarms: [
        { memberId: memberIdOf(1), alarm: "NOSPACE" },
        { memberId: memberIdOf(2), alarm: "CORRUPT" },
      ],
    }));
    assertRefusals(refusals(half, change, mastersOf(3)), [
      /^etcd accepts no writes: the database on master-1\S+ has reached its quota/,
      /^etcd accepts no writes: the removed member fd422379fda50e48 raised the alarm CORRUPT\..* alarm disarm/,
      /^Only 2 etcd members would remain\. .* acknowledge `below-three-masters`\.$/,
      /^etcd would have an even number of members \(2\)\. .* acknowledge `even-members`\.$/,
    ]);
  });
  it("a member whose alarms cannot be queried counts as unhealthy", () => {
    const { world, change } = removalPlanOf(4, [3]);
    const half = withEtcd(world, ({ members }) => ({ members: members.slice(0, 3) }));
    const state = withEtcd(half, { healthy: false, detail: "Error: context deadline exceeded" }, master(1));
    assertRefusals(refusals(state, change), [
      /^The etcd member on master-1\.example\.com is not healthy\. .*: Error: context deadline exceeded\. .* Read the log .* You can retire/,
    ]);
  });
  it("an alarm is still refused", () => {
    const { world, change } = removalPlanOf(4, [3]);
    const half = withEtcd(world, ({ members }) => ({
      members: members.slice(0, 3),
      alarms: [{ memberId: memberIdOf(1), alarm: "NOSPACE" }],
    }));
    for (const state of [
      half,
      withMaster(half, master(3), { etcd: undefined, etcdOutput: "nothing listens on port 2379" }),
    ])
      assertRefusals(refusals(state, change), [
        /^etcd accepts no writes: the database on master-1\S+ has reached its quota/,
      ]);
  });
});

describe("notes", () => {
  const { world, change } = removalPlanOf(4, [3]);
  it("describes the last etcd member when only one master is left", () => {
    const { world: two, change: last } = removalPlanOf(2, [1], ["below-three-masters", "one-master"]);
    assert.deepEqual(refusalsAndNotes(two, last, mastersOf(2)), {
      refusals: [],
      transient: [],
      notes: [
        "etcd goes from 2 to 1 member (quorum 1). It will tolerate no member failure, the same as now.",
        "The etcd member master-1.example.com (91bc3c398fb3c146) will be removed. Before: 2 of 2 members healthy, quorum 2, no member can fail. After: 1 of 1 members healthy, quorum 1, no member can fail.",
        drained(master(1)),
        leaseOf(0),
      ],
    });
  });
  const notes = (state: World) => judge(state, change, four).notes.join("\n");
  it("reports a node that cannot be reached", () => {
    assert.match(
      notes(unreachable(world, node0)),
      /^This run does not update the etcd endpoints in the flannel configuration of node-0\.example\.com\. .* The node is unreachable\. .*handshake/m,
    );
    assert.deepEqual(refusals(unreachable(world, node0), change), []);
  });
  it("reports a load balancer without statistics", () =>
    assert.match(
      notes(withBalancer(world, lb0, { stats: undefined })),
      /^No haproxy stats socket responds on lb-0\.example\.com/m,
    ));
  it("reports a load balancer of `kind: command` if an API will be restarted", () => {
    const f5 = { kind: "command" as const, set: "s", verify: "v", apiPort: 8443, environment: {} };
    const withF5 = (wanted: Change): Change => ({
      ...wanted,
      settings: { ...wanted.settings, loadBalancers: { ...wanted.settings.loadBalancers, f5 } },
    });
    const expected =
      /^Make sure that the load balancer f5 has its own health check .* a master stays in the pool while its API server restarts/m;
    const refusalsAndNotes = judge(world, withF5(change), four);
    assert.match(refusalsAndNotes.notes.join("\n"), expected);
    assert.deepEqual([refusalsAndNotes.refusals, refusalsAndNotes.transient], [[], []]);
    assert.doesNotMatch(notes(world), expected);
    const adopted = removalPlanOf(4, []);
    assert.doesNotMatch(judge(adopted.world, withF5(adopted.change), four).notes.join("\n"), expected);
  });
  it("reports a haproxy only if it will drop connections", () => {
    assert.match(
      notes(withBalancer(world, lb0, { version: "1.5.18" })),
      /^haproxy 1\.5\.18 on lb-0\.example\.com drops connections when it reloads/m,
    );
    assert.doesNotMatch(notes(withBalancer(world, lb0, { version: "1.8.4" })), /drops connections/);
  });
});
