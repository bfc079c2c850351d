/**
 * Adoption without a state, with a master that nobody declares: whole, half retired in every way there is, or something
 * else altogether.
 */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import {
  halfRetiredHosts,
  judgeUndeclared,
  undeclaredToVisit,
} from "../../../../providers/checks/list-of-masters/undeclared/verdicts.ts";
import type { KeptFile, UndeclaredFacts } from "../../../../providers/cluster/host/kept-copies.ts";
import { withLeaving } from "../../../../providers/engine/model/change-edits.ts";
import { leavingHosts, stayingAs } from "../../../../providers/engine/model/change-hosts.ts";
import type { Change, Planner, World } from "../../../../providers/engine/model/world.ts";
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
/** The last master holds no certificate authority. */
const plannersByPart = Object.fromEntries(chainPlanners.filter(([name]) => name !== "CertificateAuthority"));
const chainParts = Object.keys(plannersByPart);
const retirement = changeWithout(4, [3]);
/** Three are declared, and there is no state. */
const adoption = (acknowledge: readonly string[] = []): Change => changeWithout(3, [], acknowledge);

/**
 * What a host shows once the steps of a planner are done; what a load balancer's edit replaces is kept beside the file.
 */
function carriedOut(world: World, plan: Planner, change: Change): World {
  let state = world;
  for (let rounds = 0; rounds < 20; rounds += 1) {
    const steps = plan(state, change);
    if (steps.length === 0) return state;
    for (const step of steps) state = worldAfter(state, step);
  }
  return assert.fail("it never ends");
}

/** Its inventory tells addresses: else, out of order, nothing may be left that joins a name and an address. */
const worldOfWords: World = {
  ...healthyWorld(4, [m3]),
  inventory: inventoryOfFile(
    "/srv/stack/hosts",
    swap(inventoryText(4), `${m3}\n`, `${m3} openshift_ip=${masterAddress(3)}\n`),
  ),
};

/** The four masters after these parts of the retirement of the last one, and nothing else. */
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

/** As an adoption sees it: the undeclared host among `undeclared`, not among the masters. */
function seenBy({ world, kept }: ReturnType<typeof after4>): World {
  const { [m3]: host, ...masters } = world.hosts;
  return { ...world, hosts: masters, undeclared: { hosts: host === undefined ? {} : { [m3]: host }, kept } };
}
/** As it is seen once the host is known to leave. */
const leaving = (world: World): World => ({
  ...world,
  hosts: { ...world.hosts, ...(world.undeclared?.hosts ?? {}) },
});
const adopted = (done: readonly string[], from?: World): World => seenBy(after4(done, from));

/** The first `up`: whoever leaves by it, and the whole chain for them. */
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

/** The cluster's facts without those that depend on time, kept copies, and the pods of a deleted Node. */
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

describe("every set of places that it is gone from", () => {
  const sets = Array.from({ length: 2 ** chainParts.length }, (_, bits) =>
    chainParts.filter((_part, n) => (bits >> n) & 1),
  );
  /** Where its API is off, so are its controllers, the Node is cordoned, and the kubernetes service is without it. */
  const goTogether = ["Controllers", "NodeDrain", "StaticPods", "ServiceEndpoints"];
  const grid = sets.filter((done) =>
    [0, goTogether.length].includes(goTogether.filter((part) => done.includes(part)).length),
  );
  const counted = { leaves: 0, refused: 0, told: 0, nothing: 0 };
  for (const size of chainParts.keys())
    it(`${size} of ${chainParts.length}: it is finished as if nothing had happened, or refused and not touched`, () => {
      for (const done of grid.filter(({ length }) => length === size)) {
        const world = adopted(done, worldOfWords);
        const [verdict] = judgeUndeclared(world, adoption());
        counted[verdict?.says ?? "nothing"] += 1;
        const ended = runUp(world, adoption());
        const why = `${done.join()}: ${verdict?.says ?? "nothing"}: ${verdict?.text ?? ""}: ${ended.refusals.join("; ")}`;
        // nothing ends there any more when its manifest goes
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
  it("all of them: nothing is left, nobody leaves", () => {
    assert.deepEqual(judgeUndeclared(adopted(chainParts), adoption()), []);
    assert.deepEqual(undeclaredToVisit(adopted(chainParts), adoption()), {});
  });
  it("most are finished", () => assert.ok(counted.leaves > 160, JSON.stringify(counted)));

  /** Controllers that are off do not prove that anybody began to retire a master. */
  const isWhole = (n: number): boolean => n <= chainParts.indexOf(pool0);
  for (const n of chainParts.keys())
    it(`a run that was killed before ${chainParts[n] ?? ""}: ${isWhole(n) ? "it is refused" : "it is finished"}`, () => {
      const verdict = only(adopted(chainParts.slice(0, n)));
      assert.equal(verdict.says, isWhole(n) ? "refused" : "leaves", verdict.text);
    });
  for (const n of chainParts.keys())
    it(`the adoption is killed before ${chainParts[n] ?? ""}, over and over: the next one goes on`, () => {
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

describe("what preview says", () => {
  it("of one that is half retired: what it is gone from, where it still is, with which address", () => {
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
  it("of a whole one: the line to declare it by, and that it is not retired", () => {
    const verdict = only(adopted([]));
    assert.equal(verdict.says, "refused");
    assert.match(
      verdict.text,
      /^master-3\.example\.com \(192\.168\.55\.21\) is not declared and is a master: in etcd \(member ed4f0efd277d7599\), the Nodes, the kubernetes service, the pool of lb-0\.example\.com \(master3, line 26\), lb-1.*\. declare it, as `master-3\.example\.com: \{ address: 192\.168\.55\.21 \}` below openshift-masters:masters, run `pulumi up`, and delete that line again if it is to go\. A master is never retired only because nobody declared it$/,
    );
    assert.deepEqual(runUp(adopted([]), adoption()).refusals, [verdict.text], "said once, not by etcd's members too");
  });
  it("of one that only etcd has lost: not to declare it, but what begins its retirement; and that it does", () => {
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

describe("a master that was forgotten is never retired, whatever its state", () => {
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

  it("cordoned", () => refused(cordoned, /but its Node is unschedulable, as after maintenance\./));
  it("disabled at every load balancer", () => {
    const disable = (text: string) =>
      swap(text, `${masterAddress(3)}:8443 check`, `${masterAddress(3)}:8443 check disabled`);
    refused(withMasterConfig(withMasterConfig(whole, lb0, disable), lb1, disable), /master3, line 26, disabled/);
  });
  it("never put into a pool", () => refused(notIn(whole, lb1), /the pool of lb-1\.example\.com does not have it/));
  it("taken out of all pools by hand", () =>
    refused(notIn(notIn(whole, lb0), lb1), /pool of lb-0\.example\.com, lb-1/));
  it("its API put aside", () => refused(off(whole), /but its API's manifest is in disabled\/, as after/));
  it("cordoned, and its API put aside", () => refused(off(cordoned), /its Node is unschedulable, its API's/));
  it("without etcd on it", () =>
    refused(
      withEtcd(whole, ({ members }) => ({ members: members.filter(({ id }) => id !== memberIdOf(3)) })),
      /but etcd does not have it, as after maintenance/,
    ));
  it("without etcd on it ever, and its API put aside", () =>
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
  it("without a Node", () =>
    refused(
      withCluster(whole, ({ nodes }) => ({ nodes: nodes.filter(({ name }) => name !== m3) })),
      /is not declared and is a master: in etcd/,
    ));
  describe("out of a pool, and in a copy that is kept beside its file", () => {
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
    it("of the run that retired it: begun", () => {
      const kept = { [lb0]: [{ ...fileFactsOf("/k", section), at: probedAt, left: ["master-2.example.com", m3] }] };
      assert.equal(only(seenBy({ world: notIn(whole, lb0), kept })).says, "leaves");
    });
  });

  it("what could not be asked is not gone", () => {
    const begun = after4(["Controllers", pool0, pool1, "NodeDrain", "StaticPods", "EtcdMembership"]);
    for (const world of [
      { ...begun.world, cluster: { unreachable: "refused" } },
      withCluster(begun.world, { unknown: ["nodes: timeout"], nodes: [] }),
      { ...begun.world, inventory: { unreachable: "ENOENT" } },
      withEtcd(begun.world, { healthy: false }),
    ])
      assert.deepEqual(halfRetiredHosts(seenBy({ ...begun, world }), adoption()), {});
  });
  it("a load balancer that cannot be asked has not lost it", () => {
    const world = unreachable(unreachable(off(notIn(notIn(whole, lb0), lb1)), lb0), lb1);
    assert.equal(only(seenBy({ world, kept: {} })).says, "refused");
  });
});

describe("one that cannot be reached", () => {
  const silent = (done: readonly string[]) => {
    const { world, kept } = after4(done);
    return seenBy({ world: unreachable(world, m3), kept });
  };
  /** Its kubelet has not told the cluster anything either. */
  const dead = (done: readonly string[]) =>
    withCluster(silent(done), ({ nodes }) => ({
      nodes: nodes.map((node) => (node.name === m3 ? { ...node, ready: false } : node)),
    }));
  const gone = adoption([`host-gone:${m3}`]);
  for (const done of [[], [pool0], ["Controllers", pool0, pool1, "NodeDrain", "StaticPods", "EtcdMembership"]])
    it(`gone from ${done.join() || "nothing"}: refused until it is acknowledged, then finished`, () => {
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
  it("whose Node is Ready is not gone: refused, whatever is acknowledged", () => {
    const verdict = only(silent([]), gone);
    assert.equal(verdict.says, "refused");
    assert.match(
      verdict.text,
      /cannot be reached \(.*handshake\), and works: its Node is Ready\. declare it, as .*make SSH to it work/,
    );
    assert.doesNotMatch(verdict.text, /host-gone/);
  });
  it("only the inventory has it: it stays, and is told", () => {
    const verdict = only(dead(chainParts.slice(0, -1)));
    assert.equal(verdict.says, "told");
    assert.match(verdict.text, /is named in the inventory's \[masters\], \[etcd\].*; it stays as it is$/);
  });
  it("an acknowledged risk does not make a host that answers one that leaves", () =>
    assert.equal(only(adopted([]), gone).says, "refused"));
});

describe("what is no half retired master", () => {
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
  it("a healthy cluster: nobody", () => assert.deepEqual(judgeUndeclared(three, adoption()), []));
  it("etcd on a host of its own: refused as a member that nobody declares", () => {
    const world = members("etcd-9.example.com", "192.168.55.99");
    assert.deepEqual(judgeUndeclared(world, adoption()), []);
    assert.match(runUp(world, adoption()).refusals.join(), /^etcd has a member that is not declared: abc \(etcd-9/);
  });
  it("a text that only files have is told, and stays", () => {
    const world = withFile(three, master(0), "etcdConf", (text) =>
      swap(text, "ETCD_INITIAL_CLUSTER=", "ETCD_INITIAL_CLUSTER=old=https://192.168.55.99:2380,"),
    );
    assert.match(
      only(world).text,
      /^old \(192\.168\.55\.99\) .*ETCD_INITIAL_CLUSTER of master-0\.example\.com, and neither etcd/,
    );
    assert.deepEqual(runUp(world, adoption()).refusals, []);
  });
  it("a host that is being added", () => {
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
  it("an application node that was a master once", () => {
    const world = withCluster(
      withText((text) => swap(text, "[masters]\n", `[masters]\n${m3}\n`)),
      ({ nodes }) => ({
        nodes: [...nodes, { name: m3, unschedulable: false, ready: true, master: false, address: masterAddress(3) }],
      }),
    );
    assert.equal(only(world).says, "told");
    assert.deepEqual(runUp(world, adoption()).refusals, []);
  });
  it("a pool that leads to a host which is declared as something else", () => {
    const line = "    server      spare 192.168.55.31:8443 check\n";
    const world = withMasterConfig(three, lb0, (text) => `${text}${line}`);
    assert.deepEqual(judgeUndeclared(world, adoption()), []);
  });
});

describe("who it is", () => {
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

  it("two addresses of one name", () =>
    refused(
      withText((text) => swap(text, `${m3}\n`, `${m3} ansible_host=10.9.9.9\n`)),
      /one name has several addresses \(192\.168\.55\.21 in the Nodes; 10\.9\.9\.9 in the inventory's \[masters\], \[etcd\]\)/,
    ));
  it("openshift_ip is the cluster's own", () =>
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
  it("two names of one address", () =>
    refused(
      withCluster(begun.world, ({ nodes: all }) => ({
        nodes: [
          ...all,
          { name: "evil.example.com", unschedulable: false, ready: true, master: true, address: masterAddress(3) },
        ],
      })),
      /one address has several names \(master-3\.example\.com in the Nodes, .*; evil\.example\.com in the Nodes\)/,
    ));
  it("the address of a declared node or load balancer", () => {
    refused(
      nodes(() => ({ address: "192.168.55.31" })),
      /node-0\.example\.com is declared, as no master, with its name or address/,
    );
    refused(
      nodes(() => ({ address: "192.168.55.5" })),
      /lb-0\.example\.com is declared/,
    );
  });
  it("the address of a declared master is that master's", () =>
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
    it(`${address} is no other machine's`, () =>
      refused(
        nodes(() => ({ address })),
        /is no address of another machine|several addresses|no host name as of RFC 1123/,
      ));
  it("the bastion is no master", () => {
    const change = adoption();
    const bastion = { host: masterAddress(3), user: "ops" };
    const settings = { ...change.settings, ssh: { ...change.settings.ssh, bastion } };
    const [verdict] = judgeUndeclared(seenBy(begun), { ...change, settings });
    assert.match(verdict?.text ?? "", /192\.168\.55\.21 is declared, as no master, with its name or address/);
  });
  it("a name that is none", () =>
    refused(
      nodes(() => ({ name: "-rm;evil" })),
      /that is no host name as of RFC 1123/,
    ));
  it("control characters are shown as such", () => {
    const verdict = judgeUndeclared(seenBy({ ...begun, world: nodes(() => ({ name: "a\x1b[2J" })) }), adoption()).find(
      ({ says }) => says === "refused",
    );
    assert.ok(verdict?.text.includes("a\\x1b[2j"), verdict?.text);
  });
});

describe("a state that does not know it", () => {
  const before = stayingAs(changeWithout(3, []), "master");
  it("tells how it can be finished, and leaves it", () => {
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
  it("says nothing of what it knows", () => {
    const { world } = after4([pool0]);
    const { notes } = judge(world, { ...retirement }, { ...before, [m3]: masterAddress(3) });
    assert.ok(!notes.some((note) => note.includes("neither the configuration")));
  });
});
