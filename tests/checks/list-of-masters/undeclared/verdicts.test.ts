/** Tests a first run that finds an undeclared host: a working master, a half-retired master, or not a master at all. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import {
  halfRetiredHosts,
  judgeUndeclared,
  undeclaredToVisit,
} from "../../../../providers/checks/list-of-masters/undeclared/verdicts.ts";
import type { KeptFile } from "../../../../providers/cluster/host/kept-copies.ts";
import { withLeaving } from "../../../../providers/engine/model/change-edits.ts";
import { leavingHosts, stayingAs } from "../../../../providers/engine/model/change-hosts.ts";
import type { Change, Planner, UndeclaredFacts, World } from "../../../../providers/engine/model/world.ts";
import { isReachable } from "../../../../providers/formats/facts.ts";
import { addressesOf, asMasters } from "../../../../providers/formats/roles.ts";
import { chainPlanners } from "../../../support/chain-planners.ts";
import { preflightTexts as judge } from "../../../support/preflight.ts";
import {
  changeWithout,
  fileFactsOf,
  healthyWorld,
  inventoryOfFile,
  inventoryText,
  master,
  masterAddress,
  memberIdOf,
  probedAt,
  swap,
  unreachable,
  withCluster,
  withEtcd,
  withFile,
  withMaster,
  withMasterConfig,
  worldAfter,
} from "../../../support/world.ts";

const m3 = master(3);
const [lb0, lb1] = ["lb-0.example.com", "lb-1.example.com"];
const config = "/etc/haproxy/haproxy.cfg";

const [pool0, pool1] = ["LoadBalancerPool lb-0", "LoadBalancerPool lb-1"];
/** CertificateAuthority is left out, because the last master holds no CA. */
const plannersByPart = Object.fromEntries(chainPlanners.filter(([name]) => name !== "CertificateAuthority"));
const chainParts = Object.keys(plannersByPart);
const retirement = changeWithout(4, [3]);
/** The change of a first run with three declared masters. */
const adoption = (acknowledge: readonly string[] = []): Change => changeWithout(3, [], acknowledge);

/** Applies a planner's steps to the world until its plan is empty. */
function carriedOut(world: World, plan: Planner, change: Change): World {
  let state = world;
  for (let rounds = 0; rounds < 20; rounds += 1) {
    const steps = plan(state, change);
    if (steps.length === 0) return state;
    for (const step of steps) state = worldAfter(state, step);
  }
  return assert.fail("it never ends");
}

/** This inventory has master-3's address. If steps run out of order, nothing else may link its name to its address. */
const worldOfWords: World = {
  ...healthyWorld(4, [m3]),
  inventory: inventoryOfFile(
    "/srv/stack/hosts",
    swap(inventoryText(4), `${m3}\n`, `${m3} openshift_ip=${masterAddress(3)}\n`),
  ),
};

/** Returns the four-master world after only the given parts of master-3's retirement. */
function after4(
  done: readonly string[],
  from = healthyWorld(4, [m3]),
): { world: World; kept: UndeclaredFacts["kept"] } {
  const kept: Record<string, KeptFile[]> = {};
  const world = chainParts
    .filter((part) => done.includes(part))
    .reduce((state, part) => {
      const balancer = { [pool0]: lb0, [pool1]: lb1 }[part];
      const facts = balancer === undefined ? undefined : state.balancers[balancer];
      if (balancer !== undefined && isReachable(facts))
        kept[balancer] = [
          {
            ...fileFactsOf(`${config}.before-211501-ab12cd`, facts.config.files[0]?.text ?? ""),
            at: probedAt,
            left: [m3],
          },
        ];
      return carriedOut(state, plannersByPart[part] ?? assert.fail(part), retirement);
    }, from);
  return { world, kept };
}

/** Returns the world as a first run sees it, with master-3 under `undeclared` instead of `hosts`. */
function seenBy({ world, kept }: ReturnType<typeof after4>): World {
  const { [m3]: host, ...masters } = world.hosts;
  return { ...world, hosts: masters, undeclared: { hosts: host === undefined ? {} : { [m3]: host }, kept } };
}
/** Returns the world as it is collected once the undeclared host is known to be leaving. */
const leaving = (world: World): World => ({
  ...world,
  hosts: { ...world.hosts, ...(world.undeclared?.hosts ?? {}) },
});
const adopted = (done: readonly string[], from?: World): World => seenBy(after4(done, from));

/** Simulates the first `up`: finds the half-retired hosts, and applies all planners to them. */
function runUp(world: World, change: Change): { world: World; change: Change; refusals: readonly string[] } {
  const found = halfRetiredHosts(world, change);
  const asked = withLeaving(change, asMasters(found));
  const state = Object.keys(found).length === 0 ? world : leaving(world);
  const { refusals, passing } = judge(state, asked, undefined);
  if (refusals.length + passing.length > 0) return { world, change: asked, refusals: [...refusals, ...passing] };
  return {
    world: Object.values(plannersByPart).reduce((world, plan) => carriedOut(world, plan, asked), state),
    change: asked,
    refusals,
  };
}

/** Returns the facts to compare. Time-dependent values, backup copies and the pods of a deleted Node are left out. */
const shown = ({ hosts, balancers, nodes, inventory, cluster }: World) =>
  JSON.parse(
    JSON.stringify({ hosts, balancers, nodes, inventory, cluster }, (key, value: unknown) =>
      ["listeners", "configChanged", "stats", "former"].includes(key) || (key === "pods" && !Array.isArray(value))
        ? undefined
        : key === "disabledPods" || key === "addresses"
          ? (value as string[]).toSorted()
          : value,
    ),
  ) as object;
const undisturbed = shown(after4(chainParts).world);

const only = (world: World, change = adoption()) => {
  const all = judgeUndeclared(world, change);
  assert.equal(all.length, 1, all.map(({ text }) => text).join("\n"));
  return all[0] ?? assert.fail();
};

describe("every combination of completed retirement steps", () => {
  const sets = Array.from({ length: 2 ** chainParts.length }, (_, bits) =>
    chainParts.filter((_part, n) => (bits >> n) & 1),
  );
  /** These parts are combined: a stopped API implies stopped controllers, a cordoned Node and a removed endpoint. */
  const goTogether = ["Controllers", "NodeDrain", "StaticPods", "ServiceEndpoints"];
  const grid = sets.filter((done) =>
    [0, goTogether.length].includes(goTogether.filter((part) => done.includes(part)).length),
  );
  const counted = { leaves: 0, refused: 0, told: 0, nothing: 0 };
  for (const size of chainParts.keys())
    it(`${size} of ${chainParts.length} parts done: the retirement is finished normally, or refused without changes`, () => {
      for (const done of grid.filter(({ length }) => length === size)) {
        const world = adopted(done, worldOfWords);
        const [verdict] = judgeUndeclared(world, adoption());
        counted[verdict?.says ?? "nothing"] += 1;
        const ended = runUp(world, adoption());
        const why = `${done.join()}: ${verdict?.says ?? "nothing"}: ${verdict?.text ?? ""}: ${ended.refusals.join("; ")}`;
        // With the node service stopped, static pods keep running after their manifests are removed.
        const runsAlone =
          done.includes("NodeRemoval") && !(done.includes("StaticPods") && done.includes("EtcdMembership"));
        if (verdict?.says === "leaves" && runsAlone) {
          assert.match(ended.refusals.join("\n"), /^the node service of .* is not running.*$/, why);
          assert.equal(ended.world, world, why);
        } else if (verdict?.says === "leaves") {
          assert.deepEqual(ended.refusals, [], why);
          assert.deepEqual(addressesOf(leavingHosts(ended.change)), { [m3]: masterAddress(3) }, why);
          assert.deepEqual(shown(ended.world), undisturbed, why);
        } else assert.equal(ended.world, world, why);
        if (verdict?.says === "refused") assert.deepEqual(ended.refusals, [verdict.text], why);
      }
    });
  it("all parts done: nothing is found and no host leaves", () => {
    assert.deepEqual(judgeUndeclared(adopted(chainParts), adoption()), []);
    assert.deepEqual(undeclaredToVisit(adopted(chainParts), adoption()), {});
  });
  it("most combinations are finished rather than refused", () =>
    assert.ok(counted.leaves > 160, JSON.stringify(counted)));

  /** Stopped controllers alone do not show that a retirement has begun. */
  const isWhole = (n: number): boolean => n <= chainParts.indexOf(pool0);
  for (const n of chainParts.keys())
    it(`a run that was killed before ${chainParts[n] ?? ""}: ${isWhole(n) ? "it is refused" : "it is finished"}`, () => {
      const verdict = only(adopted(chainParts.slice(0, n)));
      assert.equal(verdict.says, isWhole(n) ? "refused" : "leaves", verdict.text);
    });
  for (const n of chainParts.keys())
    it(`a first run that is killed before ${chainParts[n] ?? ""} is finished by the next run`, () => {
      const asked = withLeaving(adoption(), asMasters({ [m3]: masterAddress(3) }));
      let world = after4([pool0]);
      for (const [at, part] of chainParts.entries()) {
        if (at === n) break;
        const { kept } = after4([pool0]);
        world = { world: carriedOut(world.world, plannersByPart[part] ?? assert.fail(), asked), kept };
      }
      assert.deepEqual(shown(runUp(seenBy(world), adoption()).world), undisturbed);
    });
});

describe("the preview", () => {
  it("shows the address of a half-retired master, where it is already removed, and where it is still listed", () => {
    const world = adopted(["Controllers", pool0, pool1, "NodeDrain", "StaticPods", "EtcdMembership"]);
    assert.deepEqual(undeclaredToVisit(world, adoption()), { [m3]: masterAddress(3) });
    const { notes } = judge(
      leaving(world),
      withLeaving(adoption(), asMasters(halfRetiredHosts(world, adoption()))),
      undefined,
    );
    assert.equal(
      notes.find((note) => note.startsWith(m3)),
      `${m3} (192.168.55.21) is not declared and is half retired: gone from etcd, the pool of ${lb0} (${config}.before-211501-ab12cd still has its line), ` +
        `the pool of ${lb1} (${config}.before-211501-ab12cd still has its line), the kubernetes service, its own static pods (apiserver.yaml is in disabled/); ` +
        "still in the Nodes, the inventory's [masters], [etcd], etcdClientInfo.urls of master-0.example.com, master-1.example.com, master-2.example.com. " +
        "It leaves by this change, which does what is left",
    );
  });
  it("shows how to declare a working master, and says that it is not retired", () => {
    const verdict = only(adopted([]));
    assert.equal(verdict.says, "refused");
    assert.match(
      verdict.text,
      /^master-3\.example\.com \(192\.168\.55\.21\) is not declared and is a master: in etcd \(member ed4f0efd277d7599\), the Nodes, the kubernetes service, the pool of lb-0\.example\.com \(master3, line 26\), lb-1.*\. declare it, as `master-3\.example\.com: \{ address: 192\.168\.55\.21 \}` below openshift-masters:masters, run `pulumi up`, and delete that line again if it is to go\. A master is never retired only because nobody declared it$/,
    );
    assert.deepEqual(runUp(adopted([]), adoption()).refusals, [verdict.text], "said once, not by etcd's members too");
  });
  it("explains how to start retiring a master that only lacks its etcd member, and that advice works", () => {
    const world = adopted(["EtcdMembership"]);
    const verdict = only(world);
    assert.equal(verdict.says, "refused");
    assert.match(
      verdict.text,
      /etcd has no member of it, so it cannot be declared as it is: if it is to stay, add its member again, and declare it; if it is to go, move apiserver\.yaml there from \/etc\/origin\/node\/pods to \/etc\/origin\/node\/pods\/disabled, and `pulumi up`/,
    );
    assert.doesNotMatch(verdict.text, /declare it, as/);
    const moved = withMaster(after4(["EtcdMembership"]).world, m3, {
      pods: ["controller.yaml"],
      disabledPods: ["apiserver.yaml", "etcd.yaml"],
    });
    assert.equal(only(seenBy({ world: moved, kept: {} })).says, "leaves");
  });
});

describe("a master that is undeclared by mistake is never retired", () => {
  const whole = after4([]).world;
  const refused = (world: World, sentence: RegExp, kept: UndeclaredFacts["kept"] = {}) => {
    const verdict = only(seenBy({ world, kept }));
    assert.equal(verdict.says, "refused", verdict.text);
    assert.match(verdict.text, sentence);
    assert.deepEqual(leavingHosts(runUp(seenBy({ world, kept }), adoption()).change), {});
  };
  const cordoned = withCluster(whole, ({ nodes }) => ({
    nodes: nodes.map((node) => (node.name === m3 ? { ...node, unschedulable: true } : node)),
  }));
  const off = (world: World) =>
    withMaster(world, m3, { pods: ["etcd.yaml"], disabledPods: ["apiserver.yaml", "controller.yaml"] });
  const notIn = (world: World, balancer: string) =>
    withMasterConfig(world, balancer, (text) =>
      swap(text, `    server      master3 ${masterAddress(3)}:8443 check\n`, ""),
    );

  it("if it is cordoned", () => refused(cordoned, /but its Node is unschedulable, as after maintenance\./));
  it("if it is disabled on every load balancer", () => {
    const disable = (text: string) =>
      swap(text, `${masterAddress(3)}:8443 check`, `${masterAddress(3)}:8443 check disabled`);
    refused(withMasterConfig(withMasterConfig(whole, lb0, disable), lb1, disable), /master3, line 26, disabled/);
  });
  it("if it was never added to a pool", () =>
    refused(notIn(whole, lb1), /the pool of lb-1\.example\.com does not have it/));
  it("if it was removed from all pools manually", () =>
    refused(notIn(notIn(whole, lb0), lb1), /pool of lb-0\.example\.com, lb-1/));
  it("if its API is disabled", () => refused(off(whole), /but its API's manifest is in disabled\/, as after/));
  it("if it is cordoned and its API is disabled", () => refused(off(cordoned), /its Node is unschedulable, its API's/));
  it("if it has no etcd member", () =>
    refused(
      withEtcd(whole, ({ members }) => ({ members: members.filter(({ id }) => id !== memberIdOf(3)) })),
      /but etcd does not have it, as after maintenance/,
    ));
  it("if it never ran etcd and its API is disabled", () =>
    refused(
      withMaster(
        off(withEtcd(whole, ({ members }) => ({ members: members.filter(({ id }) => id !== memberIdOf(3)) }))),
        m3,
        {
          etcdData: false,
          pods: [],
        },
      ),
      /but etcd does not have it, its API's manifest is in disabled\/, as after/,
    ));
  it("if it has no Node", () =>
    refused(
      withCluster(whole, ({ nodes }) => ({ nodes: nodes.filter(({ name }) => name !== m3) })),
      /is not declared and is a master: in etcd/,
    ));
  describe("if it is missing from a pool, but listed in a backup copy of the configuration", () => {
    const section = "backend b\n server master3 192.168.55.21:8443\n";
    const copies: [what: string, text: string, at: number, left: readonly string[] | undefined][] = [
      ["from before it was set up", section, 1_600_000_000, [m3]],
      ["which has another host's line", section.replace("21:", "210:"), probedAt, [m3]],
      ["of a run that retired another master", section, probedAt, ["master-4.example.com"]],
      ["of a run that retired nobody", section, probedAt, []],
      ["of a run that no journal tells of any more", section, probedAt, undefined],
    ];
    for (const [what, text, at, left] of copies)
      it(what, () => {
        const kept = { [lb0]: [{ ...fileFactsOf("/k", text), at, ...(left && { left }) }] };
        refused(notIn(whole, lb0), /the pool of lb-0\.example\.com does not have it/, kept);
      });
    it("but the retirement counts as begun if the copy is from the run that retired it", () => {
      const kept = { [lb0]: [{ ...fileFactsOf("/k", section), at: probedAt, left: ["master-2.example.com", m3] }] };
      assert.equal(only(seenBy({ world: notIn(whole, lb0), kept })).says, "leaves");
    });
  });

  it("if the cluster, etcd or the inventory cannot be queried", () => {
    const begun = after4(["Controllers", pool0, pool1, "NodeDrain", "StaticPods", "EtcdMembership"]);
    for (const world of [
      { ...begun.world, cluster: { unreachable: "refused" } },
      withCluster(begun.world, { unknown: ["nodes: timeout"], nodes: [] }),
      { ...begun.world, inventory: { unreachable: "ENOENT" } },
      withEtcd(begun.world, { healthy: false }),
    ])
      assert.deepEqual(halfRetiredHosts(seenBy({ ...begun, world }), adoption()), {});
  });
  it("if the load balancers are unreachable, which does not count as missing from their pools", () => {
    const world = unreachable(unreachable(off(notIn(notIn(whole, lb0), lb1)), lb0), lb1);
    assert.equal(only(seenBy({ world, kept: {} })).says, "refused");
  });
});

describe("an undeclared master that is unreachable", () => {
  const silent = (done: readonly string[]) => {
    const { world, kept } = after4(done);
    return seenBy({ world: unreachable(world, m3), kept });
  };
  /** The host is unreachable, and its Node is NotReady. */
  const dead = (done: readonly string[]) =>
    withCluster(silent(done), ({ nodes }) => ({
      nodes: nodes.map((node) => (node.name === m3 ? { ...node, ready: false } : node)),
    }));
  const gone = adoption([`host-gone:${m3}`]);
  for (const done of [[], [pool0], ["Controllers", pool0, pool1, "NodeDrain", "StaticPods", "EtcdMembership"]])
    it(`with ${done.join() || "nothing"} done, is refused until host-gone is acknowledged, and then retired`, () => {
      const verdict = only(dead(done));
      assert.equal(verdict.says, "refused");
      assert.match(
        verdict.text,
        /cannot be reached \(.*handshake\).*: declare it, as .*; or, .* acknowledge `host-gone:master-3\.example\.com`/,
      );
      const ended = runUp(dead(done), gone);
      assert.deepEqual([ended.refusals, addressesOf(leavingHosts(ended.change))], [[], { [m3]: masterAddress(3) }]);
      assert.ok(isReachable(ended.world.cluster));
      assert.ok(!ended.world.cluster.nodes.some(({ name }) => name === m3));
    });
  it("is refused while its Node is Ready, even if host-gone is acknowledged", () => {
    const verdict = only(silent([]), gone);
    assert.equal(verdict.says, "refused");
    assert.match(
      verdict.text,
      /cannot be reached \(.*handshake\), and works: its Node is Ready\. declare it, as .*make SSH to it work/,
    );
    assert.doesNotMatch(verdict.text, /host-gone/);
  });
  it("only gets a note if nothing but the inventory lists it", () => {
    const verdict = only(dead(chainParts.slice(0, -1)));
    assert.equal(verdict.says, "told");
    assert.match(verdict.text, /is named in the inventory's \[masters\], \[etcd\].*; it stays as it is$/);
  });
  it("is not retired by host-gone if it turns out to be reachable", () =>
    assert.equal(only(adopted([]), gone).says, "refused"));
});

describe("hosts that are not half-retired masters", () => {
  const three = healthyWorld(3);
  const withText = (edit: (text: string) => string): World => ({
    ...three,
    inventory: inventoryOfFile("/srv/stack/hosts", edit(inventoryText(3))),
  });
  const members = (name: string, at: string) =>
    withEtcd(three, ({ members: list }) => ({
      members: [
        ...list,
        { id: "abc", name, peerURLs: [`https://${at}:2380`], clientURLs: [], started: true, learner: false },
      ],
    }));
  it("nothing is found in a healthy cluster", () => assert.deepEqual(judgeUndeclared(three, adoption()), []));
  it("a dedicated etcd host is refused as an undeclared member", () => {
    const world = members("etcd-9.example.com", "192.168.55.99");
    assert.deepEqual(judgeUndeclared(world, adoption()), []);
    assert.match(runUp(world, adoption()).refusals.join(), /^etcd has a member that is not declared: abc \(etcd-9/);
  });
  it("a host that only appears in a file gets a note, and is not removed", () => {
    const world = withFile(three, master(0), "etcdConf", (text) =>
      swap(text, "ETCD_INITIAL_CLUSTER=", "ETCD_INITIAL_CLUSTER=old=https://192.168.55.99:2380,"),
    );
    assert.match(
      only(world).text,
      /^old \(192\.168\.55\.99\) .*ETCD_INITIAL_CLUSTER of master-0\.example\.com, and neither etcd/,
    );
    assert.deepEqual(runUp(world, adoption()).refusals, []);
  });
  it("a host that is being added is refused once it has a Node", () => {
    const added = withText((text) => `${text}\n[new_masters]\n${m3} openshift_ip=${masterAddress(3)}\n`);
    assert.deepEqual(judgeUndeclared(added, adoption()), []);
    const world = withCluster(added, ({ nodes }) => ({
      nodes: [...nodes, { name: m3, unschedulable: true, ready: true, master: true, address: masterAddress(3) }],
    }));
    assert.deepEqual(undeclaredToVisit(world, adoption()), {});
    const verdict = only({
      ...world,
      undeclared: { hosts: { [m3]: healthyWorld(4).hosts[m3] ?? assert.fail() }, kept: {} },
    });
    assert.equal(verdict.says, "refused");
    assert.match(verdict.text, /is being added, as the inventory's \[new_masters\] says/);
  });
  it("an application node that was once a master only gets a note", () => {
    const world = withCluster(
      withText((text) => swap(text, "[masters]\n", `[masters]\n${m3}\n`)),
      ({ nodes }) => ({
        nodes: [...nodes, { name: m3, unschedulable: false, ready: true, master: false, address: masterAddress(3) }],
      }),
    );
    assert.equal(only(world).says, "told");
    assert.deepEqual(runUp(world, adoption()).refusals, []);
  });
  it("a pool server that is declared in another role is ignored", () => {
    const line = "    server      spare 192.168.55.31:8443 check\n";
    const world = withMasterConfig(three, lb0, (text) => `${text}${line}`);
    assert.deepEqual(judgeUndeclared(world, adoption()), []);
  });
});

describe("identifying an undeclared master", () => {
  const begun = after4(["Controllers", pool0, pool1, "NodeDrain", "StaticPods", "EtcdMembership"]);
  const refused = (world: World, sentence: RegExp) => {
    const verdict = judgeUndeclared(seenBy({ ...begun, world }), adoption()).find(({ says }) => says === "refused");
    assert.match(verdict?.text ?? "nothing is refused", sentence);
    const who = verdict?.undeclared.name ?? "";
    assert.ok(!(who in halfRetiredHosts(seenBy({ ...begun, world }), adoption())));
    assert.ok(!(who in undeclaredToVisit(seenBy({ ...begun, world }), adoption())), "nobody connects there");
  };
  const nodes = (edit: (node: { name: string; address?: string }) => object) =>
    withCluster(begun.world, ({ nodes: all }) => ({
      nodes: all.map((node) => (node.name === m3 ? { ...node, ...edit(node) } : node)),
    }));
  const withText = (edit: (text: string) => string): World => ({
    ...begun.world,
    inventory: inventoryOfFile("/srv/stack/hosts", edit(inventoryText(4))),
  });

  it("one name with two addresses is refused", () =>
    refused(
      withText((text) => swap(text, `${m3}\n`, `${m3} ansible_host=10.9.9.9\n`)),
      /one name has several addresses \(192\.168\.55\.21 in the Nodes; 10\.9\.9\.9 in the inventory's \[masters\], \[etcd\]\)/,
    ));
  it("openshift_ip takes precedence over ansible_host", () =>
    assert.deepEqual(
      halfRetiredHosts(
        seenBy({
          ...begun,
          world: withText((text) =>
            swap(text, `${m3}\n`, `${m3} ansible_host=10.9.9.9 openshift_ip=${masterAddress(3)}\n`),
          ),
        }),
        adoption(),
      ),
      { [m3]: masterAddress(3) },
    ));
  it("one address with two names is refused", () =>
    refused(
      withCluster(begun.world, ({ nodes: all }) => ({
        nodes: [
          ...all,
          { name: "evil.example.com", unschedulable: false, ready: true, master: true, address: masterAddress(3) },
        ],
      })),
      /one address has several names \(master-3\.example\.com in the Nodes, .*; evil\.example\.com in the Nodes\)/,
    ));
  it("the address of a declared node or load balancer is refused", () => {
    refused(
      nodes(() => ({ address: "192.168.55.31" })),
      /node-0\.example\.com is declared, as no master, with its name or address/,
    );
    refused(
      nodes(() => ({ address: "192.168.55.5" })),
      /lb-0\.example\.com is declared/,
    );
  });
  it("a Node with a declared master's address is attributed to that master", () =>
    assert.deepEqual(
      halfRetiredHosts(seenBy({ ...begun, world: nodes(() => ({ address: masterAddress(0) })) }), adoption())[m3],
      m3,
    ));
  for (const address of [
    "127.0.0.1",
    "0.0.0.0",
    "::1",
    "::",
    "169.254.1.1",
    "fe80::1",
    "224.0.0.1",
    "::ffff:127.0.0.1",
  ])
    it(`${address} is refused, because it does not identify another machine`, () =>
      refused(
        nodes(() => ({ address })),
        /is no address of another machine|several addresses|no host name as of RFC 1123/,
      ));
  it("the bastion is not treated as a master", () => {
    const change = adoption();
    const bastion = { host: masterAddress(3), user: "ops" };
    const settings = { ...change.settings, ssh: { ...change.settings.ssh, bastion } };
    const [verdict] = judgeUndeclared(seenBy(begun), { ...change, settings });
    assert.match(verdict?.text ?? "", /192\.168\.55\.21 is declared, as no master, with its name or address/);
  });
  it("an invalid host name is refused", () =>
    refused(
      nodes(() => ({ name: "-rm;evil" })),
      /that is no host name as of RFC 1123/,
    ));
  it("control characters in a name are escaped", () => {
    const verdict = judgeUndeclared(seenBy({ ...begun, world: nodes(() => ({ name: "a\x1b[2J" })) }), adoption()).find(
      ({ says }) => says === "refused",
    );
    assert.ok(verdict?.text.includes("a\\x1b[2j"), verdict?.text);
  });
});

describe("a later run with an undeclared master", () => {
  const before = stayingAs(changeWithout(3, []), "master");
  it("explains how to finish a retirement that the state does not know, and does not finish it itself", () => {
    const { world } = after4(["Controllers", pool0, pool1, "NodeDrain", "StaticPods"]);
    const { notes, refusals } = judge(seenBy({ world, kept: {} }), adoption(), before);
    assert.ok(
      notes.some((note) =>
        /^master-3\.example\.com \(192\.168\.55\.21\) is a master, in etcd .*neither the configuration nor this state knows it.*`pulumi destroy` forgets/.test(
          note,
        ),
      ),
      notes.join("\n"),
    );
    assert.match(refusals.join(), /^etcd has a member that is not declared: ed4f0efd277d7599/);
  });
  it("adds no such note for a master that the state knows", () => {
    const { world } = after4([pool0]);
    const { notes } = judge(world, { ...retirement }, { ...before, [m3]: masterAddress(3) });
    assert.ok(!notes.some((note) => note.includes("neither the configuration")));
  });
});
