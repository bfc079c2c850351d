/** Members of etcd that leave on their own, are down, or join again: whole runs of a stack on an imaginary cluster. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { planInventory } from "../../providers/ansible-inventory/plan.ts";
import type { World } from "../../providers/change/world.ts";
import { filterKeys } from "../../providers/collections.ts";
import { ifReachable } from "../../providers/openshift/host/facts.ts";
import { outlineOf } from "../../providers/pages/outline.ts";
import { formerMemberNotes } from "../../providers/preflight/etcd/former-members.ts";
import { etcdAddress, etcdHost, etcdHostLines, mixed, worldWithEtcdOn } from "../change/apart-world.ts";
import {
  archivedAuthorityOf,
  authorityFactsAt,
  healthyWorld,
  inventoryOfFile,
  master,
  masterAddress,
  mastersOf,
  memberIdOf,
  settingsWith,
  unreachable,
  withCluster,
  withEtcd,
  withFile,
  withMaster,
} from "../change/world.ts";
import { type ImaginaryRun, ImaginaryStack } from "./imaginary-stack.ts";

const four = [0, 1, 2, 3].map(etcdHost);
const fewer = ["below-three-masters", "even-members"];

async function adopted(
  places?: readonly string[],
  world = places ? worldWithEtcdOn(places) : healthyWorld(4),
): Promise<ImaginaryStack> {
  const stack = new ImaginaryStack(world, {
    ...settingsWith(mastersOf(4)),
    etcd: { hosts: etcdHostLines(places ?? []) },
  });
  await succeeds(stack);
  return stack;
}

async function succeeds(stack: ImaginaryStack): Promise<ImaginaryRun> {
  const run = await stack.up();
  assert.equal(run.refusal, "");
  return run;
}

async function refusalOf(stack: ImaginaryStack): Promise<string> {
  const { refusal, steps } = await stack.up();
  assert.deepEqual(steps, []);
  return refusal;
}

const assertAtRest = async (stack: ImaginaryStack): Promise<void> =>
  assert.deepEqual((await succeeds(stack)).updated, []);

function configured(stack: ImaginaryStack, more: ImaginaryStack["config"]): ImaginaryStack {
  stack.config = { ...stack.config, ...more };
  return stack;
}
const accepting = (stack: ImaginaryStack, ...acknowledge: string[]): ImaginaryStack =>
  configured(stack, { acknowledge });
const withoutHost = (stack: ImaginaryStack, n: number): ImaginaryStack =>
  configured(stack, { etcd: { hosts: filterKeys(stack.config.etcd?.hosts ?? {}, (name) => name !== etcdHost(n)) } });
const withoutMaster = (stack: ImaginaryStack, n: number): ImaginaryStack =>
  configured(stack, { masters: filterKeys(stack.config.masters ?? {}, (name) => name !== master(n)) });
const withMember = (stack: ImaginaryStack, n: number, has: boolean): ImaginaryStack =>
  configured(stack, {
    masters: { ...stack.config.masters, [master(n)]: { address: masterAddress(n), ...(!has && { etcd: false }) } },
  });

const removedByHand = (world: World, n: number): World =>
  withMaster(
    withEtcd(world, ({ members }) => ({ members: members.filter(({ id }) => id !== memberIdOf(n)) })),
    etcdHost(n) in world.hosts ? etcdHost(n) : master(n),
    { etcd: undefined, etcdSeen: "nothing listens on port 2379" },
  );

/** `remove-member etcd-0`; backups and edits are left out. */
const actions = ({ steps }: ImaginaryRun): string[] =>
  steps
    .filter((step) => !["backup", "prune", "edit"].includes(step.do))
    .map((step) => `${step.do} ${step.host.split(".")[0] ?? ""}`);
const inventoryIn = ({ inventory }: World): string => ifReachable(inventory)?.texts.files[0]?.text ?? "";

/** Every file that names members, and the members themselves. */
function filesOf(world: World, hosts: readonly string[] = Object.keys(world.hosts)): string[] {
  const texts = hosts.flatMap((name) =>
    Object.values(ifReachable(world.hosts[name])?.files ?? {}).map(({ text }) => text),
  );
  const nodes = Object.values(world.nodes).map((facts) => ifReachable(facts)?.flanneldFile?.text ?? "");
  return [...texts, ...nodes, inventoryIn(world)];
}
const naming = (world: World, name: string, but = name): string[] =>
  filesOf(
    world,
    Object.keys(world.hosts).filter((host) => host !== but),
  ).filter((text) => text.includes(name));

function pageOf({ change }: ImaginaryRun, world: World): string[] {
  assert.ok(change);
  const parts = [{ type: "any", steps: [], open: ["something"] }];
  const { title, standing } = outlineOf({
    world,
    change,
    before: mastersOf(4),
    parts,
    notes: [],
    left: [],
    secondsOf: () => 1,
  });
  return [title, standing];
}

/** Whatever step a run is killed at, the next one ends with the same files, and no snapshot is skipped. */
async function assertResumes(prepared: () => Promise<ImaginaryStack>): Promise<void> {
  const start = await prepared();
  const whole = start.copy();
  const { steps } = await succeeds(whole);
  for (let most = 0; most < steps.length; most += 1) {
    const stack = start.copy();
    const both = [...(await stack.up(most)).steps, ...(await succeeds(stack)).steps].map((step) => step.do);
    assert.deepEqual(filesOf(stack.world), filesOf(whole.world), `killed after ${most} steps`);
    assert.deepEqual(
      steps.filter((step) => !both.includes(step.do)),
      [],
    );
    assert.ok(both.indexOf("snapshot") < both.findIndex((what) => what.endsWith("-member")), both.join());
    await assertAtRest(stack);
  }
}

describe("a host of etcd whose line is deleted", () => {
  const restarts = [1, 2, 3, 0].map((n) => `restart-master master-${n}`);
  const flannel = ["master-0", "master-1", "master-2", "master-3", "node-0"].map((host) => `restart-flannel ${host}`);

  it("leaves etcd and every list of it; no Node, pool or master is touched", async () => {
    const stack = withoutHost(await adopted(four), 3);
    const before = stack.world;
    const run = await succeeds(stack);
    assert.deepEqual(actions(run), [
      "snapshot etcd-2",
      "remove-member etcd-0",
      "stop-etcd-service etcd-3",
      ...restarts,
      ...flannel,
      "edit-inventory this machine",
      "prove-cluster master-0",
      "report etcd-3",
    ]);
    assert.ok(
      run.steps.some((step) => step.do === "backup" && step.host === etcdHost(3) && step.what === "etcd-config"),
    );
    assert.deepEqual(naming(stack.world, etcdHost(3)), []);
    assert.deepEqual(pageOf(run, before), [
      "Retire etcd-3.example.com (192.168.55.44), a host of etcd",
      "masters 4, as before · etcd 4 of 4 healthy → 3: one may fail, as before",
    ]);
    await assertAtRest(stack);
  });

  it("hands over the authority and the leadership first, and is resumed after a kill at any step", async () => {
    const prepared = async () => withoutHost(await adopted(four), 0);
    const done = actions(await succeeds(await prepared()));
    assert.deepEqual(done.slice(1, 4), ["hand-over etcd-1", "stop-leader etcd-0", "remove-member etcd-1"]);
    await assertResumes(prepared);
  });

  it("is found by its member's peer URL in a state of an earlier release, and backed up for", async () => {
    const stack = await adopted(mixed);
    stack.state.set(
      "preflight",
      filterKeys(stack.state.get("preflight") ?? {}, (key) => key !== "etcdHosts"),
    );
    assert.match(await refusalOf(withoutHost(stack, 2)), /only 2 etcd members are left/);
    const run = await succeeds(accepting(stack, ...fewer));
    assert.equal(run.change?.leaves[etcdHost(2)]?.address, etcdAddress(2));
    assert.deepEqual(actions(run).slice(0, 3), [
      "snapshot master-1",
      "remove-member master-0",
      "stop-etcd-service etcd-2",
    ]);
  });

  it("that is dead needs host-gone, and its authority comes from its archive", async () => {
    const stack = withoutHost(await adopted(four), 0);
    stack.world = withEtcd(unreachable(stack.world, etcdHost(0)), ({ status }) => ({
      status: status && { ...status, leaderId: memberIdOf(1) },
    }));
    assert.match(await refusalOf(stack), /acknowledge: \[host-gone:etcd-0\.example\.com, authority-lost\]/);
    stack.world = {
      ...stack.world,
      archives: { [etcdHost(0)]: [archivedAuthorityOf([authorityFactsAt("/etc/etcd/ca/serial", "0A")])] },
    };
    const run = await succeeds(accepting(stack, `host-gone:${etcdHost(0)}`));
    assert.deepEqual(actions(run).slice(1, 4), ["hand-over etcd-1", "remove-member etcd-1", "restart-master master-1"]);
    assert.deepEqual(naming(stack.world, etcdHost(0)), []);
  });

  it("stays the node that it is besides, with its credentials", async () => {
    const world = worldWithEtcdOn(four);
    const inventory = inventoryOfFile("/srv/stack/hosts", `${inventoryIn(world)}${etcdHost(3)}\n`);
    const stack = await adopted(four, { ...world, inventory });
    const nodes = { ...stack.config.nodes, [etcdHost(3)]: { address: etcdAddress(3) } };
    const run = await succeeds(withoutHost(configured(stack, { nodes, credentials: "destroy" }), 3));
    assert.deepEqual(
      actions(run).filter((line) => line.endsWith("etcd-3")),
      ["stop-etcd-service etcd-3", "report etcd-3"],
    );
    assert.equal(inventoryIn(stack.world), inventoryIn({ ...world, inventory }).replace(`${etcdHost(3)}\n`, ""));
  });

  it("loses only etcd's credentials, where they are to be destroyed", async () => {
    const { steps } = await succeeds(withoutHost(configured(await adopted(four), { credentials: "destroy" }), 3));
    const paths =
      steps
        .find((step) => step.do === "destroy-credentials")
        ?.commands?.join(" ")
        .match(/ \/\S+/g) ?? [];
    assert.ok(paths.length > 2);
    assert.deepEqual(
      paths.filter((path) => !path.startsWith(" /etc/etcd/") && !path.includes("/dev/null")),
      [],
    );
  });

  it("does not leave when its line is only renamed, and then under its new name alone", async () => {
    const stack = withoutHost(await adopted(four), 3);
    configured(stack, {
      etcd: { hosts: { ...stack.config.etcd?.hosts, "other.example.com": { address: etcdAddress(3) } } },
    });
    const { [etcdHost(3)]: facts = { unreachable: "" } } = stack.world.hosts;
    stack.world = { ...stack.world, hosts: { ...stack.world.hosts, "other.example.com": facts } };
    assert.deepEqual((await succeeds(stack)).steps, []);
    const { change } = await succeeds(configured(stack, { etcd: { hosts: etcdHostLines(four.slice(0, 3)) } }));
    assert.deepEqual(Object.keys(change?.leaves ?? {}), ["other.example.com"]);
  });

  it("is not mistaken for what took its place, now or later", async () => {
    const replaced = (world: World): World =>
      withEtcd(world, ({ members }) => ({
        members: members.map((member) => (member.id === memberIdOf(3) ? { ...member, id: "abc123" } : member)),
      }));
    const stack = withoutHost(await adopted(four), 3);
    const whole = stack.world;
    stack.world = replaced(whole);
    assert.match(
      await refusalOf(stack),
      /is not retired instead of the old host\. Put .* back below openshift-masters:etcd\.hosts/,
    );
    stack.world = whole;
    await succeeds(stack);
    stack.world = replaced(whole);
    assert.match(await refusalOf(stack), /etcd has a member that is not declared: abc123/);
    assert.ok(
      actions(await succeeds(configured(stack, { etcd: { hosts: etcdHostLines(four) } }))).every((line) =>
        line.startsWith("snapshot"),
      ),
    );
  });

  it("is not switched off when it serves another cluster by now", async () => {
    const stack = withoutHost(await adopted(four), 3);
    const { etcd } = ifReachable(stack.world.hosts[etcdHost(3)]) ?? {};
    assert.ok(etcd?.status);
    stack.world = withMaster(removedByHand(stack.world, 3), etcdHost(3), {
      etcd: { ...etcd, status: { ...etcd.status, clusterId: "ff" } },
    });
    const run = await succeeds(stack);
    assert.ok(!actions(run).includes("stop-etcd-service etcd-3"));
    assert.match(run.notes.join("\n"), /runs the etcd of another cluster/);
  });

  it("tells the Nodes whose flannel nobody edits", async () => {
    const stack = withoutHost(await adopted(four), 3);
    const node = { name: "node-7.example.com", ready: true, unschedulable: false, address: "192.168.55.77" };
    stack.world = withCluster(stack.world, ({ nodes }) => ({ nodes: [...nodes, node] }));
    assert.match(
      (await succeeds(stack)).notes.join("\n"),
      /^flannel keeps the endpoint of etcd-3 on 1 Node that nobody declares \(node-7\.example\.com\): declare/m,
    );
  });
});

describe("a member that is down and stays", () => {
  const down = `member-down:${etcdHost(2)}`;
  async function withDeadHost(places: readonly string[]): Promise<ImaginaryStack> {
    const stack = await adopted(places);
    stack.world = unreachable(stack.world, etcdHost(2));
    return stack;
  }

  it("lets a master retire once that is acknowledged", async () => {
    const stack = withoutMaster(await withDeadHost(four.slice(0, 3)), 3);
    assert.match(
      await refusalOf(stack),
      /To go on meanwhile, acknowledge `member-down:etcd-2\.example\.com`; deleting its line retires it/,
    );
    const run = await succeeds(accepting(stack, down));
    assert.ok(actions(run).includes("delete-node master-0"));
    assert.deepEqual(
      run.steps.filter(({ host }) => host === etcdHost(2)),
      [],
    );
  });

  it("keeps the authority that it holds, whoever else is dead and leaves", async () => {
    const stack = withoutMaster(await adopted(four), 3);
    stack.world = unreachable(unreachable(stack.world, etcdHost(0)), master(3));
    const run = await succeeds(accepting(stack, `member-down:${etcdHost(0)}`, `host-gone:${master(3)}`));
    assert.ok(actions(run).includes("delete-node master-0"));
    assert.ok(inventoryIn(stack.world).includes(`[etcd]\n${etcdHost(0)}\n`));
  });

  it("counts against the quorum", async () => {
    const stack = accepting(withoutMaster(await withDeadHost(mixed), 1), down, ...fewer);
    assert.match(await refusalOf(stack), /losing quorum: 1 of 2 members healthy, quorum needs 2 after the removal/);
  });

  it("has its etcd.conf mended when it is back, however many runs later", async () => {
    const stack = await adopted(four);
    const { [etcdHost(2)]: before = { unreachable: "" } } = stack.world.hosts;
    stack.world = unreachable(stack.world, etcdHost(2));
    await succeeds(accepting(withoutHost(stack, 3), down));
    await assertAtRest(stack);
    await assertAtRest(stack);
    const back = { ...stack.world, hosts: { ...stack.world.hosts, [etcdHost(2)]: before } };
    stack.world = withEtcd(back, ({ members }) => ({ members: members.filter(({ id }) => id !== memberIdOf(3)) }));
    const run = await succeeds(stack);
    assert.deepEqual(
      run.steps.map((step) => `${step.do} ${step.host}`),
      [`edit ${etcdHost(2)}`],
    );
    assert.ok(run.notes.includes(`\`${down}\` is acknowledged and needed no more: take it out of acknowledge`));
  });

  it("is no way around a master that cannot be reached", async () => {
    const stack = await adopted();
    stack.world = unreachable(stack.world, master(2));
    assert.match(await refusalOf(accepting(stack, `member-down:${master(2)}`)), /every master that stays must be/);
  });
});

describe("a master with `etcd: false`", () => {
  async function takenOut(n = 3): Promise<ImaginaryStack> {
    const stack = withMember(await adopted(), n, false);
    await succeeds(stack);
    return stack;
  }

  it("loses its member alone: its API, Node, NO_PROXY and OpenShift's authority stay", async () => {
    const stack = withMember(await adopted(), 0, false);
    const before = stack.world;
    const run = await succeeds(stack);
    assert.deepEqual(
      actions(run).filter((line) => !line.startsWith("restart-")),
      [
        "snapshot master-3",
        "hand-over master-1",
        "stop-leader master-0",
        "remove-member master-1",
        "edit-inventory this machine",
        "prove-cluster master-0",
        "report master-0",
      ],
    );
    assert.ok(run.steps.every((step) => step.do !== "hand-over" || step.authority === "etcd"));
    assert.ok(run.steps.every((step) => step.do !== "edit" || !step.edit.before.path.endsWith("master.env")));
    assert.deepEqual(naming(stack.world, `${master(0)}:2379`, ""), []);
    assert.equal(inventoryIn(stack.world), inventoryIn(before).replace("master-[0:3]", "master-[1:3]"));
    assert.equal(pageOf(run, before)[0], "Take master-0.example.com (192.168.55.8) out of etcd: it stays a master");
    await assertAtRest(stack);
    await assertResumes(async () => withMember(await adopted(), 0, false));
  });

  it("has the inventory's edit committed, also by the run after one that did not get so far", async () => {
    const stack = configured(await adopted(), { inventory: { path: "./hosts", commit: true } });
    const head = Buffer.from(inventoryIn(stack.world));
    const inGit = (state: "clean" | "changed"): World => ({
      ...stack.world,
      inventory: inventoryOfFile("/srv/stack/hosts", inventoryIn(stack.world), {
        git: { top: "/srv/stack", state, head },
      }),
    });
    stack.world = inGit("clean");
    const { steps, change } = await succeeds(withMember(stack, 3, false));
    assert.ok(change);
    const both = [...steps, ...planInventory(inGit("changed"), { ...change, leaves: {} })];
    const message =
      "openshift-masters: master-3.example.com out of etcd\n\n- /srv/stack/hosts: take master-3.example.com out of [etcd]\n";
    assert.deepEqual(
      both.flatMap((step) => (step.do === "commit-inventory" ? [step.commit.message] : [])),
      [message, message],
    );
  });

  it("may hold other data than the rest, who must agree and be the majority", async () => {
    const surveyed = (world: World, hashes: readonly string[]): World => {
      const members = hashes.map((hash, n) => {
        const { status } = ifReachable(world.hosts[master(n)])?.etcd ?? {};
        const answer = { id: memberIdOf(n), url: "", seen: "", status };
        return [
          master(n),
          { ...answer, hash: { memberId: memberIdOf(n), hash, compactRevision: "1", endpoint: "", revision: "9" } },
        ] as const;
      });
      return {
        ...world,
        survey: { through: master(0), looks: 3, revision: "9", members: Object.fromEntries(members) },
      };
    };
    const stack = withMember(await adopted(), 3, false);
    stack.world = surveyed(stack.world, ["1", "1", "2", "1"]);
    assert.match(await refusalOf(stack), /hold different data/);
    stack.world = surveyed(stack.world, ["1", "1", "2", "2"]);
    assert.match(await refusalOf(accepting(withMember(stack, 2, false), ...fewer)), /hold different data/);
    stack.world = surveyed(stack.world, ["1", "1", "1", "2"]);
    await succeeds(withMember(stack, 2, true));
  });

  it("joins again without the key, and every file is as before but for its own state", async () => {
    const stack = withMember(await takenOut(), 3, true);
    const before = stack.world;
    const run = await succeeds(stack);
    assert.deepEqual(actions(run).slice(0, 3), [
      "snapshot master-2",
      "set-aside-data master-3",
      "join-member master-3",
    ]);
    assert.deepEqual(
      filesOf(stack.world).map((text) => text.replace("STATE=existing", "STATE=new")),
      filesOf(healthyWorld(4)),
    );
    assert.match(filesOf(stack.world, [master(3)]).join(), /^ETCD_INITIAL_CLUSTER_STATE=existing$/m);
    assert.deepEqual(pageOf(run, before), [
      "Join master-3.example.com (192.168.55.21) to etcd again",
      "masters 4, as before · etcd 3 of 3 healthy → 4: one may fail, as before",
    ]);
    await assertAtRest(stack);
    await assertResumes(async () => withMember(await takenOut(), 3, true));
  });

  it("goes out and in as often as wanted, and retires afterwards without a word about its new member", async () => {
    const stack = await takenOut();
    for (const has of [true, false, true])
      assert.ok(
        actions(await succeeds(withMember(stack, 3, has))).some((line) => /^(?:join|remove)-member/.test(line)),
      );
    assert.ok(actions(await succeeds(withoutMaster(stack, 3))).includes("remove-member master-0"));
  });

  it("keeps its member and data when the key goes before the member did", async () => {
    const stack = withMember(await adopted(), 0, false);
    const { steps } = await succeeds(withMember(await adopted(), 0, false));
    await stack.up(steps.findIndex((step) => step.do === "remove-member"));
    const run = await succeeds(withMember(stack, 0, true));
    assert.deepEqual(actions(run).slice(1, 2), ["join-member master-0"]);
    assert.ok(
      !run.steps.flatMap(({ commands = [] }) => commands).some((command) => /member add|member\.removed/.test(command)),
    );
  });

  it("is only waited for when a run was killed right after its member was added", async () => {
    const stack = withMember(await takenOut(), 3, true);
    const { steps } = await succeeds(withMember(await takenOut(), 3, true));
    await stack.up(steps.findIndex((step) => step.do === "join-member"));
    const added = { id: "abc123", name: "", started: false, peerURLs: [`https://${masterAddress(3)}:2380`] };
    stack.world = withEtcd(stack.world, ({ members }) => ({
      members: [...members, ...members.slice(0, 1).map((like) => ({ ...like, ...added }))],
    }));
    stack.world = withMaster(stack.world, master(3), ({ pods }) => ({ pods: [...pods, "etcd.yaml"], etcdData: true }));
    const [first] = (await succeeds(stack)).steps;
    assert.equal(first?.title, "start its etcd member abc123; then wait until it is as far as the others");
    await assertAtRest(stack);
  });

  it("joins only alone, and only while all others are healthy", async () => {
    const stack = accepting(withMember(await takenOut(), 2, false), ...fewer);
    await succeeds(stack);
    assert.match(await refusalOf(withMember(withMember(stack, 2, true), 3, true)), /which takes one at a time/);
    assert.match(
      await refusalOf(withMember(withMember(stack, 2, false), 1, false)),
      /joins etcd and master-1\.example\.com leaves in one change/,
    );
    withMember(stack, 1, true).world = withEtcd(stack.world, { healthy: false }, master(1));
    assert.match(
      await refusalOf(accepting(stack, `member-down:${master(1)}`)),
      /joins etcd only while every member is healthy/,
    );
  });

  it("is the second member only when that is acknowledged", async () => {
    const stack = await adopted([master(0), master(1)]);
    await succeeds(accepting(withMember(stack, 1, false), ...fewer));
    assert.match(await refusalOf(withMember(stack, 1, true)), /acknowledge `second-member`/);
    const run = await succeeds(accepting(stack, "second-member"));
    assert.deepEqual(
      actions(run).filter((line) => line.startsWith("join")),
      ["join-member master-1"],
    );
  });

  const unfit: Readonly<Record<string, (world: World) => World>> = {
    "etcd.yaml is not in": (world) => withMaster(world, master(3), { disabledPods: [] }),
    "are of another authority": (world) =>
      withMaster(world, master(3), ({ trust }) => ({ trust: { ...trust, etcd: ["0"] } })),
    "peer.crt expired on": (world) =>
      withMaster(world, master(3), { certificates: [{ path: "/etc/etcd/peer.crt", ends: 1 }] }),
    "which is not this host": (world) =>
      withFile(world, master(3), "etcdConf", (text) => text.replaceAll(masterAddress(3), "192.0.2.1")),
    "is no plain name and URL": (world) =>
      withEtcd(world, ({ members }) => ({ members: members.map((member) => ({ ...member, name: "a;b" })) })),
  };
  for (const [words, spoil] of Object.entries(unfit))
    it(`does not join where: ${words}`, async () => {
      const stack = withMember(await takenOut(), 3, true);
      stack.world = spoil(stack.world);
      const refusal = await refusalOf(stack);
      assert.ok(refusal.includes(words), refusal);
    });

  it("changes nothing for a master that never had a member, with the key or without it again", async () => {
    const stack = await adopted(mixed);
    for (const has of [false, true]) assert.deepEqual((await succeeds(withMember(stack, 3, has))).steps, []);
  });

  it("is refused on all masters", async () => {
    const stack = accepting(
      [0, 1, 2, 3].reduce((now, n) => withMember(now, n, false), await adopted()),
      ...fewer,
    );
    assert.match(await refusalOf(stack), /no host would be left with a member of etcd/);
  });
});

describe("a member that was removed by hand", () => {
  const unknown = (world: World): Promise<ImaginaryStack> => adopted(four.slice(0, 3), removedByHand(world, 3));

  it("is refused while it is declared, and its line takes out the rest", async () => {
    const stack = await adopted(four);
    stack.world = removedByHand(stack.world, 3);
    assert.match(await refusalOf(stack), /if its member was removed on purpose, delete its line/);
    assert.ok(actions(await succeeds(withoutHost(stack, 3))).includes("stop-etcd-service etcd-3"));
    assert.deepEqual(naming(stack.world, etcdHost(3)), []);
  });

  it("is drift where nobody declares it: told, and mended without a visit", async () => {
    const stack = await unknown(worldWithEtcdOn(four));
    assert.notDeepEqual(naming(stack.world, etcdHost(3)), []);
    const { change } = await stack.up(0);
    assert.ok(change);
    assert.match(
      formerMemberNotes(stack.world, { ...change, leaves: {} }).join(),
      /^etcd-3\.example\.com is no member of etcd, and is still named as one in/,
    );
    const { steps } = await succeeds(stack);
    assert.deepEqual(
      steps.filter(({ host }) => host === etcdHost(3)),
      [],
    );
    assert.deepEqual(naming(stack.world, etcdHost(3)), []);
    await assertAtRest(stack);
  });

  it("is left alone where its URL may be a member's under another name", async () => {
    const world = withFile(worldWithEtcdOn(four), master(1), "masterConfig", (text) =>
      text.replace(`  - https://${etcdHost(2)}:2379\n`, ""),
    );
    await assertAtRest(await unknown(world));
  });

  it("is left alone while it is being added", async () => {
    const world = worldWithEtcdOn(four);
    const inventory = inventoryOfFile("/srv/stack/hosts", `${inventoryIn(world)}[new_etcd]\n${etcdHost(3)}\n`);
    await assertAtRest(await unknown({ ...world, inventory }));
  });
});
