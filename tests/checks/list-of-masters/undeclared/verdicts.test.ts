/** Tests a first run that finds an undeclared host: a working master, a half-retired master, or not a master at all. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import {
  classifyUndeclared,
  halfRetiredHosts,
  mastersToQuery,
} from "../../../../providers/checks/list-of-masters/undeclared/verdicts.ts";
import type { FileCopy } from "../../../../providers/cluster/host/kept-copies.ts";
import { apiPod, etcdPod } from "../../../../providers/cluster/paths.ts";
import { withLeaving } from "../../../../providers/engine/model/change-edits.ts";
import { leavingHosts, stayingAs } from "../../../../providers/engine/model/change-hosts.ts";
import type { Change, Planner, UndeclaredFacts, World } from "../../../../providers/engine/model/world.ts";
import { sumOf } from "../../../../providers/formats/collections.ts";
import { isReachable } from "../../../../providers/formats/facts.ts";
import { addressesOf, asMasters } from "../../../../providers/formats/roles.ts";
import { chainPlanners } from "../../../support/chain-planners.ts";
import { preflightTexts as judge } from "../../../support/preflight.ts";
import { sampleOf } from "../../../support/samples.ts";
import {
  changeWithout,
  fileFactsOf,
  healthyWorld,
  inventoryOfFile,
  inventoryText,
  master,
  masterAddress,
  memberIdOf,
  poweredOff,
  probedAt,
  replaceOrThrow,
  unreachable,
  withCluster,
  withEtcd,
  withFile,
  withHaproxyConfig,
  withMaster,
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
function applyPlanner(world: World, plan: Planner, change: Change): World {
  let state = world;
  for (let rounds = 0; rounds < 20; rounds += 1) {
    const steps = plan(state, change);
    if (steps.length === 0) return state;
    for (const step of steps) state = worldAfter(state, step);
  }
  return assert.fail("it never ends");
}

/** This inventory has master-3's address. If steps run out of order, nothing else may link its name to its address. */
const worldWithAddress: World = {
  ...healthyWorld(4, [m3]),
  inventory: inventoryOfFile(
    "/srv/stack/hosts",
    replaceOrThrow(inventoryText(4), `${m3}\n`, `${m3} openshift_ip=${masterAddress(3)}\n`),
  ),
};

/** Returns the four-master world after only the given parts of master-3's retirement. */
function partlyRetired(
  done: readonly string[],
  from = healthyWorld(4, [m3]),
): { world: World; kept: UndeclaredFacts["kept"] } {
  const kept: Record<string, FileCopy[]> = {};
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
      return applyPlanner(state, plannersByPart[part] ?? assert.fail(part), retirement);
    }, from);
  return { world, kept };
}

/** Returns the world as a first run sees it, with master-3 under `undeclared` instead of `hosts`. */
function asFirstRun({ world, kept }: ReturnType<typeof partlyRetired>): World {
  const { [m3]: host, ...masters } = world.hosts;
  return { ...world, hosts: masters, undeclared: { hosts: host === undefined ? {} : { [m3]: host }, kept } };
}
/** Returns the world as it is collected once the undeclared host is known to be leaving. */
const leaving = (world: World): World => ({
  ...world,
  hosts: { ...world.hosts, ...(world.undeclared?.hosts ?? {}) },
});
const adopted = (done: readonly string[], from?: World): World => asFirstRun(partlyRetired(done, from));

/** Simulates the first `up`: finds the half-retired hosts, and applies all planners to them. */
function runUp(world: World, change: Change): { world: World; change: Change; refusals: readonly string[] } {
  const found = halfRetiredHosts(world, change);
  const requested = withLeaving(change, asMasters(found));
  const state = Object.keys(found).length === 0 ? world : leaving(world);
  const needs = [apiPod, etcdPod].map(({ manifest }) => ({ is: "pod can stop", host: m3, manifest }) as const);
  const facts = { space: {}, manifests: {}, hungMounts: [], missingFiles: {} };
  const fitness = m3 in found ? { [m3]: { needs, steps: [], facts } } : {};
  const { refusals, transient } = judge({ ...state, fitness }, requested, undefined);
  if (refusals.length + transient.length > 0)
    return { world, change: requested, refusals: [...refusals, ...transient] };
  return {
    world: Object.values(plannersByPart).reduce((world, plan) => applyPlanner(world, plan, requested), state),
    change: requested,
    refusals,
  };
}

/** Returns the facts to compare. Time-dependent values, backup copies and the pods of a deleted Node are left out. */
const comparableFacts = ({ hosts, balancers, nodes, inventory, cluster }: World) =>
  JSON.parse(
    JSON.stringify({ hosts, balancers, nodes, inventory, cluster }, (key, value: unknown) =>
      ["listeners", "configChanged", "stats", "former"].includes(key) || (key === "pods" && !Array.isArray(value))
        ? undefined
        : key === "disabledPods" || key === "addresses"
          ? (value as string[]).toSorted()
          : value,
    ),
  ) as object;
const expectedFacts = comparableFacts(partlyRetired(chainParts).world);

const onlyVerdict = (world: World, change = adoption()) => {
  const all = classifyUndeclared(world, change);
  assert.equal(all.length, 1, all.map(({ text }) => text).join("\n"));
  return all[0] ?? assert.fail();
};

describe("every combination of completed retirement steps", () => {
  const sets = Array.from({ length: 2 ** chainParts.length }, (_, bits) =>
    chainParts.filter((_part, n) => (bits >> n) & 1),
  );
  /** These parts are combined: a stopped API implies stopped controllers, a cordoned Node and a removed endpoint. */
  const coupledParts = ["Controllers", "NodeDrain", "StaticPods", "ServiceEndpoints"];
  const grid = sets.filter((done) =>
    [0, coupledParts.length].includes(coupledParts.filter((part) => done.includes(part)).length),
  );
  const counted = { leaves: 0, refused: 0, told: 0, nothing: 0 };
  for (const size of chainParts.keys())
    it(`${size} of ${chainParts.length} parts done: the retirement is finished normally, or refused without changes`, () => {
      for (const done of sampleOf(grid.filter(({ length }) => length === size))) {
        const world = adopted(done, worldWithAddress);
        const [verdict] = classifyUndeclared(world, adoption());
        counted[verdict?.outcome ?? "nothing"] += 1;
        const result = runUp(world, adoption());
        const context = `${done.join()}: ${verdict?.outcome ?? "nothing"}: ${verdict?.text ?? ""}: ${result.refusals.join("; ")}`;
        // With the node service stopped, static pods keep running after their manifests are removed.
        const hasOrphanedPods =
          done.includes("NodeRemoval") && !(done.includes("StaticPods") && done.includes("EtcdMembership"));
        if (verdict?.outcome === "leaves" && hasOrphanedPods) {
          assert.match(result.refusals.join("\n"), /^The node service is not running on master-3.*$/, context);
          assert.equal(result.world, world, context);
        } else if (verdict?.outcome === "leaves") {
          assert.deepEqual(result.refusals, [], context);
          assert.deepEqual(addressesOf(leavingHosts(result.change)), { [m3]: masterAddress(3) }, context);
          assert.deepEqual(comparableFacts(result.world), expectedFacts, context);
        } else assert.equal(result.world, world, context);
        if (verdict?.outcome === "refused") assert.deepEqual(result.refusals, [verdict.text], context);
      }
    });
  it("all parts done: nothing is found and no host leaves", () => {
    assert.deepEqual(classifyUndeclared(adopted(chainParts), adoption()), []);
    assert.deepEqual(mastersToQuery(adopted(chainParts), adoption()), {});
  });
  it("about a third of the combinations are finished, or more", () =>
    assert.ok(counted.leaves > 0.315 * sumOf(Object.values(counted), Number), JSON.stringify(counted)));

  /** Stopped controllers alone do not show that a retirement has begun. */
  const isIntact = (n: number): boolean => n <= chainParts.indexOf(pool0);
  for (const n of chainParts.keys())
    it(`a run that was killed before ${chainParts[n] ?? ""}: ${isIntact(n) ? "it is refused" : "it is finished"}`, () => {
      const verdict = onlyVerdict(adopted(chainParts.slice(0, n)));
      assert.equal(verdict.outcome, isIntact(n) ? "refused" : "leaves", verdict.text);
    });
  for (const n of chainParts.keys())
    it(`a first run that is killed before ${chainParts[n] ?? ""} is finished by the next run`, () => {
      const requested = withLeaving(adoption(), asMasters({ [m3]: masterAddress(3) }));
      let world = partlyRetired([pool0]);
      for (const [at, part] of chainParts.entries()) {
        if (at === n) break;
        const { kept } = partlyRetired([pool0]);
        world = { world: applyPlanner(world.world, plannersByPart[part] ?? assert.fail(), requested), kept };
      }
      assert.deepEqual(comparableFacts(runUp(asFirstRun(world), adoption()).world), expectedFacts);
    });
});

describe("the preview", () => {
  it("shows the address of a half-retired master, where it is already removed, and where it is still listed", () => {
    const world = adopted(["Controllers", pool0, pool1, "NodeDrain", "StaticPods", "EtcdMembership"]);
    assert.deepEqual(mastersToQuery(world, adoption()), { [m3]: masterAddress(3) });
    const { notes } = judge(
      leaving(world),
      withLeaving(adoption(), asMasters(halfRetiredHosts(world, adoption()))),
      undefined,
    );
    assert.equal(
      notes.find((note) => note.includes("is partly retired")),
      `This run will finish retiring ${m3}. ${m3} (192.168.55.21) is not in the stack configuration, and it is partly retired. ` +
        `It was already removed from etcd, the haproxy backend on ${lb0}, the haproxy backend on ${lb1} and the endpoints of the kubernetes service. ` +
        `The backup ${config}.before-211501-ab12cd on ${lb0} shows that a retirement removed its server line. ` +
        `The backup ${config}.before-211501-ab12cd on ${lb1} shows that a retirement removed its server line. ` +
        "Its apiserver.yaml was moved to /etc/origin/node/pods/disabled. " +
        "It still appears in the Node list; in the inventory under [masters], [etcd]; and in etcdClientInfo.urls on master-0.example.com, master-1.example.com, master-2.example.com.",
    );
  });
  it("shows how to declare a working master, and says that it is not retired", () => {
    const verdict = onlyVerdict(adopted([]));
    assert.equal(verdict.outcome, "refused");
    assert.match(
      verdict.text,
      /^The master master-3\.example\.com \(192\.168\.55\.21\) is not in the stack configuration\. .* A master that was never listed there is not retired automatically\. The host appears in:\n- etcd's member list \(id ed4f0efd277d7599\)\n- the Node list\n- the endpoints of the kubernetes service\n- the haproxy backend on lb-0\.example\.com \(server master3, line 26\), lb-1.*\n(?:- .*\n)+Add this entry to `openshift-masters:masters`:\n {2}master-3\.example\.com: \{ address: 192\.168\.55\.21 \}\nThen run `pulumi up`\. If you want to retire this master, delete the entry again after that run\.$/,
    );
    assert.deepEqual(runUp(adopted([]), adoption()).refusals, [verdict.text], "said once, not by etcd's members too");
  });
  it("explains how to start retiring a master that only lacks its etcd member, and that advice works", () => {
    const world = adopted(["EtcdMembership"]);
    const verdict = onlyVerdict(world);
    assert.equal(verdict.outcome, "refused");
    assert.match(
      verdict.text,
      /This master is no longer an etcd member\. To keep the master, first add it to etcd again, .* To retire the master instead, move its apiserver\.yaml from \/etc\/origin\/node\/pods to \/etc\/origin\/node\/pods\/disabled\. Then run `pulumi up`/,
    );
    assert.doesNotMatch(verdict.text, /Add this entry/);
    const moved = withMaster(partlyRetired(["EtcdMembership"]).world, m3, {
      pods: ["controller.yaml"],
      disabledPods: ["apiserver.yaml", "etcd.yaml"],
    });
    assert.equal(onlyVerdict(asFirstRun({ world: moved, kept: {} })).outcome, "leaves");
  });
});

describe("a master that is undeclared by mistake is never retired", () => {
  const intact = partlyRetired([]).world;
  const refused = (world: World, sentence: RegExp, kept: UndeclaredFacts["kept"] = {}) => {
    const verdict = onlyVerdict(asFirstRun({ world, kept }));
    assert.equal(verdict.outcome, "refused", verdict.text);
    assert.match(verdict.text, sentence);
    assert.deepEqual(leavingHosts(runUp(asFirstRun({ world, kept }), adoption()).change), {});
  };
  const cordoned = withCluster(intact, ({ nodes }) => ({
    nodes: nodes.map((node) => (node.name === m3 ? { ...node, unschedulable: true } : node)),
  }));
  const withApiOff = (world: World) =>
    withMaster(world, m3, { pods: ["etcd.yaml"], disabledPods: ["apiserver.yaml", "controller.yaml"] });
  const withoutServerLine = (world: World, balancer: string) =>
    withHaproxyConfig(world, balancer, (text) =>
      replaceOrThrow(text, `    server      master3 ${masterAddress(3)}:8443 check\n`, ""),
    );

  it("if it is cordoned", () => refused(cordoned, /for maintenance:\n- its Node is cordoned\nAdd/));
  it("if it is disabled on every load balancer", () => {
    const disable = (text: string) =>
      replaceOrThrow(text, `${masterAddress(3)}:8443 check`, `${masterAddress(3)}:8443 check disabled`);
    refused(withHaproxyConfig(withHaproxyConfig(intact, lb0, disable), lb1, disable), /master3, line 26, disabled/);
  });
  it("if it was never added to a pool", () =>
    refused(withoutServerLine(intact, lb1), /missing from the haproxy backend on lb-1\.example\.com\n/));
  it("if it was removed from all pools manually", () =>
    refused(
      withoutServerLine(withoutServerLine(intact, lb0), lb1),
      /missing from the haproxy backend on lb-0\.example\.com, lb-1/,
    ));
  it("if its API is disabled", () =>
    refused(withApiOff(intact), /for maintenance:\n- its apiserver\.yaml is in \S+\/disabled\nAdd/));
  it("if it is cordoned and its API is disabled", () =>
    refused(withApiOff(cordoned), /its Node is cordoned\n- its apiserver\.yaml is in/));
  it("if it has no etcd member", () =>
    refused(
      withEtcd(intact, ({ members }) => ({ members: members.filter(({ id }) => id !== memberIdOf(3)) })),
      /for maintenance:\n- it is not an etcd member\nThis master/,
    ));
  it("if it never ran etcd and its API is disabled", () =>
    refused(
      withMaster(
        withApiOff(withEtcd(intact, ({ members }) => ({ members: members.filter(({ id }) => id !== memberIdOf(3)) }))),
        m3,
        {
          etcdData: false,
          pods: [],
        },
      ),
      /for maintenance:\n- it is not an etcd member\n- its apiserver\.yaml is in \S+\/disabled\nAdd/,
    ));
  it("if it has no Node", () =>
    refused(
      withCluster(intact, ({ nodes }) => ({ nodes: nodes.filter(({ name }) => name !== m3) })),
      /is not in the stack configuration\. .* appears in:\n- etcd's member list \(id \w+\)\n- the endpoints/,
    ));
  describe("if it is missing from a pool, but listed in a backup copy of the configuration", () => {
    const section = "backend b\n server master3 192.168.55.21:8443\n";
    const copies: [what: string, text: string, at: number, left: readonly string[] | undefined][] = [
      ["that is older than the host's installation", section, 1_600_000_000, [m3]],
      ["which has another host's line", section.replace("21:", "210:"), probedAt, [m3]],
      ["from a run that retired another master", section, probedAt, ["master-4.example.com"]],
      ["from a run that retired no master", section, probedAt, []],
      ["from a run that is no longer in any journal", section, probedAt, undefined],
    ];
    for (const [what, text, at, left] of copies)
      it(what, () => {
        const kept = { [lb0]: [{ ...fileFactsOf("/k", text), at, ...(left && { left }) }] };
        refused(withoutServerLine(intact, lb0), /missing from the haproxy backend on lb-0\.example\.com\n/, kept);
      });
    it("but the retirement counts as begun if the copy is from the run that retired it", () => {
      const kept = { [lb0]: [{ ...fileFactsOf("/k", section), at: probedAt, left: ["master-2.example.com", m3] }] };
      assert.equal(onlyVerdict(asFirstRun({ world: withoutServerLine(intact, lb0), kept })).outcome, "leaves");
    });
  });

  it("if the cluster, etcd or the inventory cannot be queried", () => {
    const begun = partlyRetired(["Controllers", pool0, pool1, "NodeDrain", "StaticPods", "EtcdMembership"]);
    for (const world of [
      { ...begun.world, cluster: { unreachable: "refused" } },
      withCluster(begun.world, { unknown: ["nodes: timeout"], nodes: [] }),
      { ...begun.world, inventory: { unreachable: "ENOENT" } },
      withEtcd(begun.world, { healthy: false }),
    ])
      assert.deepEqual(halfRetiredHosts(asFirstRun({ ...begun, world }), adoption()), {});
  });
  it("if the load balancers are unreachable, which does not count as missing from their pools", () => {
    const world = unreachable(
      unreachable(withApiOff(withoutServerLine(withoutServerLine(intact, lb0), lb1)), lb0),
      lb1,
    );
    assert.equal(onlyVerdict(asFirstRun({ world, kept: {} })).outcome, "refused");
  });
});

describe("an undeclared master that is unreachable", () => {
  const unreachableAfter = (done: readonly string[]) => {
    const { world, kept } = partlyRetired(done);
    return asFirstRun({ world: unreachable(world, m3), kept });
  };
  const dead = (done: readonly string[]) => poweredOff(unreachableAfter(done), m3);
  const gone = adoption([`host-gone:${m3}`]);
  for (const done of [[], [pool0], ["Controllers", pool0, pool1, "NodeDrain", "StaticPods", "EtcdMembership"]])
    it(`with ${done.join() || "nothing"} done, is refused until host-gone is acknowledged, and then retired`, () => {
      const verdict = onlyVerdict(dead(done));
      assert.equal(verdict.outcome, "refused");
      assert.match(
        verdict.text,
        /is unreachable .*handshake\. .*If the machine is permanently down .* acknowledge `host-gone:master-3\.example\.com`\. .* Add this entry /s,
      );
      const result = runUp(dead(done), gone);
      assert.deepEqual([result.refusals, addressesOf(leavingHosts(result.change))], [[], { [m3]: masterAddress(3) }]);
      assert.ok(isReachable(result.world.cluster));
      assert.ok(!result.world.cluster.nodes.some(({ name }) => name === m3));
    });
  it("is refused while its Node is Ready, even if host-gone is acknowledged", () => {
    const verdict = onlyVerdict(unreachableAfter([]), gone);
    assert.equal(verdict.outcome, "refused");
    assert.match(
      verdict.text,
      /is running, .* Its Node is Ready, but the host is unreachable .*handshake\. Add this entry .* repair SSH access and try again/s,
    );
    assert.doesNotMatch(verdict.text, /host-gone/);
  });
  it("only gets a note if nothing but the inventory lists it", () => {
    const verdict = onlyVerdict(dead(chainParts.slice(0, -1)));
    assert.equal(verdict.outcome, "told");
    assert.match(
      verdict.text,
      /This run does not change that host\. .* The host is still listed in the inventory under \[masters\], \[etcd\]\. /,
    );
  });
  it("is not retired by host-gone if it turns out to be reachable", () =>
    assert.equal(onlyVerdict(adopted([]), gone).outcome, "refused"));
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
  it("nothing is found in a healthy cluster", () => assert.deepEqual(classifyUndeclared(three, adoption()), []));
  it("a dedicated etcd host is refused as an undeclared member", () => {
    const world = members("etcd-9.example.com", "192.168.55.99");
    assert.deepEqual(classifyUndeclared(world, adoption()), []);
    assert.match(
      runUp(world, adoption()).refusals.join(),
      /^The etcd member abc is not in the stack configuration\. This member is named etcd-9/,
    );
  });
  it("a host that only appears in a file gets a note, and is not removed", () => {
    const world = withFile(three, master(0), "etcdConf", (text) =>
      replaceOrThrow(text, "ETCD_INITIAL_CLUSTER=", "ETCD_INITIAL_CLUSTER=old=https://192.168.55.99:2380,"),
    );
    assert.match(
      onlyVerdict(world).text,
      /^old \(192\.168\.55\.99\) .* is not an active master or etcd member\. It is still listed in ETCD_INITIAL_CLUSTER on master-0\.example\.com\./,
    );
    assert.deepEqual(runUp(world, adoption()).refusals, []);
  });
  it("a host that is being added is refused once it has a Node", () => {
    const added = withText((text) => `${text}\n[new_masters]\n${m3} openshift_ip=${masterAddress(3)}\n`);
    assert.deepEqual(classifyUndeclared(added, adoption()), []);
    const world = withCluster(added, ({ nodes }) => ({
      nodes: [...nodes, { name: m3, unschedulable: true, ready: true, master: true, address: masterAddress(3) }],
    }));
    assert.deepEqual(mastersToQuery(world, adoption()), {});
    const verdict = onlyVerdict({
      ...world,
      undeclared: { hosts: { [m3]: healthyWorld(4).hosts[m3] ?? assert.fail() }, kept: {} },
    });
    assert.equal(verdict.outcome, "refused");
    assert.match(verdict.text, /in the inventory under \[new_masters\], which means that it is still being added/);
  });
  it("an application node that was once a master only gets a note", () => {
    const world = withCluster(
      withText((text) => replaceOrThrow(text, "[masters]\n", `[masters]\n${m3}\n`)),
      ({ nodes }) => ({
        nodes: [...nodes, { name: m3, unschedulable: false, ready: true, master: false, address: masterAddress(3) }],
      }),
    );
    assert.equal(onlyVerdict(world).outcome, "told");
    assert.deepEqual(runUp(world, adoption()).refusals, []);
  });
  it("a pool server that is declared in another role is ignored", () => {
    const line = "    server      spare 192.168.55.31:8443 check\n";
    const world = withHaproxyConfig(three, lb0, (text) => `${text}${line}`);
    assert.deepEqual(classifyUndeclared(world, adoption()), []);
  });
});

describe("identifying an undeclared master", () => {
  const begun = partlyRetired(["Controllers", pool0, pool1, "NodeDrain", "StaticPods", "EtcdMembership"]);
  const refused = (world: World, sentence: RegExp) => {
    const verdict = classifyUndeclared(asFirstRun({ ...begun, world }), adoption()).find(
      ({ outcome }) => outcome === "refused",
    );
    assert.match(verdict?.text ?? "nothing is refused", sentence);
    const who = verdict?.host.name ?? "";
    assert.ok(!(who in halfRetiredHosts(asFirstRun({ ...begun, world }), adoption())));
    assert.ok(!(who in mastersToQuery(asFirstRun({ ...begun, world }), adoption())), "nobody connects there");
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
      withText((text) => replaceOrThrow(text, `${m3}\n`, `${m3} ansible_host=10.9.9.9\n`)),
      /The same name has several addresses:\n- 192\.168\.55\.21 in the Node list\n- 10\.9\.9\.9 in the inventory under \[masters\], \[etcd\]\n/,
    ));
  it("openshift_ip takes precedence over ansible_host", () =>
    assert.deepEqual(
      halfRetiredHosts(
        asFirstRun({
          ...begun,
          world: withText((text) =>
            replaceOrThrow(text, `${m3}\n`, `${m3} ansible_host=10.9.9.9 openshift_ip=${masterAddress(3)}\n`),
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
      /The same address has several names:\n- master-3\.example\.com in the Node list; .*\n- evil\.example\.com in the Node list\n/,
    ));
  it("the address of a declared node or load balancer is refused", () => {
    refused(
      nodes(() => ({ address: "192.168.55.31" })),
      /The stack configuration already lists this host as node-0\.example\.com, but not as a master/,
    );
    refused(
      nodes(() => ({ address: "192.168.55.5" })),
      /already lists this host as lb-0\.example\.com, but not as a master/,
    );
  });
  it("a Node with a declared master's address is attributed to that master", () =>
    assert.deepEqual(
      halfRetiredHosts(asFirstRun({ ...begun, world: nodes(() => ({ address: masterAddress(0) })) }), adoption())[m3],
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
        /is a reserved address, which does not identify a remote machine/,
      ));
  it("the bastion is not treated as a master", () => {
    const change = adoption();
    const bastion = { host: masterAddress(3), user: "ops" };
    const settings = { ...change.settings, ssh: { ...change.settings.ssh, bastion } };
    const [verdict] = classifyUndeclared(asFirstRun(begun), { ...change, settings });
    assert.match(
      verdict?.text ?? "",
      /The stack configuration already lists this host as 192\.168\.55\.21, but not as a master/,
    );
  });
  it("an invalid host name is refused", () =>
    refused(
      nodes(() => ({ name: "-rm;evil" })),
      /"-rm;evil" is not a valid host name \(RFC 1123\)/,
    ));
  it("control characters in a name are escaped", () => {
    const verdict = classifyUndeclared(
      asFirstRun({ ...begun, world: nodes(() => ({ name: "a\x1b[2J" })) }),
      adoption(),
    ).find(({ outcome }) => outcome === "refused");
    assert.ok(verdict?.text.includes("a\\x1b[2j"), verdict?.text);
  });
});

describe("a later run with an undeclared master", () => {
  const before = stayingAs(changeWithout(3, []), "master");
  it("explains how to finish a retirement that the state does not know, and does not finish it itself", () => {
    const { world } = partlyRetired(["Controllers", pool0, pool1, "NodeDrain", "StaticPods"]);
    const { notes, refusals } = judge(asFirstRun({ world, kept: {} }), adoption(), before);
    assert.ok(
      notes.some((note) =>
        /^master-3\.example\.com \(192\.168\.55\.21\) is a master, but neither the stack configuration nor the Pulumi state lists it\. .* The master appears in etcd's member list .* clear your own Pulumi state with `pulumi destroy`\. That command changes no host\. Then run `pulumi up`\./.test(
          note,
        ),
      ),
      notes.join("\n"),
    );
    assert.match(refusals.join(), /^The etcd member ed4f0efd277d7599 is not in the stack configuration/);
  });
  it("adds no such note for a master that the state knows", () => {
    const { world } = partlyRetired([pool0]);
    const { notes } = judge(world, { ...retirement }, { ...before, [m3]: masterAddress(3) });
    assert.ok(!notes.some((note) => note.includes("neither the stack configuration")));
  });
});
