/** Etcd on hosts that are no masters, on all of them or on some: adopted, and the whole retirement of a master. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { removalPlansFor } from "../../providers/chain.ts";
import { withSeenNames } from "../../providers/change/host-names.ts";
import type { Step } from "../../providers/change/step.ts";
import type { Change, World } from "../../providers/change/world.ts";
import { planSnapshot } from "../../providers/etcd-snapshot/plan.ts";
import { declaredResources } from "../../providers/lifecycle/declared-resources.ts";
import { asMasters } from "../../providers/openshift/host/roles.ts";
import { type MasterFacts, masterFacts, nodeFacts } from "../../providers/openshift/master/facts.ts";
import { checkSettings, declaredHosts } from "../../providers/settings.ts";
import { judgeInTexts as judge } from "../preflight/judged.ts";
import {
  type Given,
  healthyWorld,
  inventoryOfFile,
  inventoryText,
  master,
  masterAddress,
  masterParts,
  mastersOf,
  memberIdOf,
  nodeAddresses,
  nodeParts,
  probed,
  settingsWith,
  worldAfter,
} from "./world.ts";

const count = 4;
const etcdHost = (n: number): string => `etcd-${n}.example.com`;
const etcdAddress = (n: number): string => `192.168.55.${41 + n}`;
const numbers = [0, 1, 2, 3];

/** Who has the members 0, 1, 2. */
type EtcdHosts = readonly string[];
const apart: EtcdHosts = [etcdHost(0), etcdHost(1), etcdHost(2)];
/** As in the vendor's example of several masters with a single etcd. */
const singleMember: EtcdHosts = [master(0)];
/** Two of the masters, and one other host. */
const mixed: EtcdHosts = [master(0), master(1), etcdHost(2)];

/** As the members are called and where they are; what else names a master stays. */
const onEtcdHosts =
  (places: EtcdHosts) =>
  (text: string): string =>
    places.reduce(
      (now, name, n) =>
        name === master(n) ? now : now.replaceAll(master(n), name).replaceAll(masterAddress(n), etcdAddress(n)),
      text,
    );
const edited = (given: Given, edit: (text: string) => string): Given =>
  typeof given === "string" ? edit(given) : Array.isArray(given) ? [edit(String(given[0])), Number(given[1])] : given;

const textGiven = (given: Given | undefined): string => (typeof given === "string" ? given : "");

/** What a host of etcd alone shows, or a master of its member. */
function memberOn(n: number, places: EtcdHosts): Record<string, Given> {
  const parts = masterParts(n, places.length);
  return Object.fromEntries(Object.entries(parts).map(([name, given]) => [name, edited(given, onEtcdHosts(places))]));
}

const ofEtcd = ["etcd.conf", "manifest", "members", "status", "health", "alarms", "v2"] as const;
const clients = (places: EtcdHosts): string[] => places.map((name) => `https://${name}:2379`);

function masterOn(n: number, places: EtcdHosts): MasterFacts {
  const parts = masterParts(n, count);
  const member = places[n] === master(n) ? memberOn(n, places) : undefined;
  const without: Record<string, Given> = {
    ...Object.fromEntries(Object.entries(parts).filter(([name]) => !(ofEtcd as readonly string[]).includes(name))),
    "etcd.conf": { state: "absent" },
    pods: "apiserver.yaml\ncontroller.yaml\n",
    "etcd-data": "",
    started: textGiven(parts["started"]).replace(/^2379.*\n/, ""),
    authority: textGiven(parts["authority"]).replace(/^\/etc\/etcd.*\n/m, ""),
    trust: textGiven(parts["trust"]).replace(/^\/etc\/etcd.*\n/m, ""),
    certificates: "",
  };
  const config = textGiven(parts["master-config"]).replace(/( {2}- https.*\n)+/, () =>
    clients(places)
      .map((url) => `  - ${url}\n`)
      .join(""),
  );
  const flanneld = textGiven(parts["flanneld"]).replace(/(?<=ENDPOINTS=).*/, clients(places).join());
  const etcdParts = Object.fromEntries(ofEtcd.flatMap((name) => (member?.[name] ? [[name, member[name]]] : [])));
  return masterFacts(probed({ ...(member ? { ...parts, ...etcdParts } : without), "master-config": config, flanneld }));
}

function etcdOn(n: number, places: EtcdHosts): MasterFacts {
  const { authority, ...parts } = memberOn(n, places);
  return masterFacts(
    probed({
      ...parts,
      "machine-id": `${String(n).repeat(32)}\n`,
      "master-config": { state: "absent" },
      "master.env": { state: "absent" },
      flanneld: { state: "absent" },
      manifest: { state: "absent" },
      pods: "ls: cannot access '/etc/origin/node/pods': No such file or directory\n",
      started: textGiven(parts["started"]).split("\n")[0] ?? "",
      authority: textGiven(authority).replace(/^\/etc\/origin.*\n/m, ""),
      trust: textGiven(parts["trust"]).replace(/^\/etc\/origin.*\n/m, ""),
      ready: "healthz/ready\n\n000\n",
    }),
  );
}

function seen(places: EtcdHosts, leaving: readonly number[], acknowledge: readonly string[] = [], declared = true) {
  const pick = (stays: boolean) =>
    Object.fromEntries(numbers.filter((n) => leaving.includes(n) !== stays).map((n) => [master(n), masterAddress(n)]));
  const others = numbers.filter((n) => places[n] === etcdHost(n));
  const hosts = Object.fromEntries(others.map((n) => [etcdHost(n), { address: etcdAddress(n) }]));
  const settings = checkSettings({
    ...settingsWith(pick(true), acknowledge),
    ...(declared && others.length > 0 && { etcd: { hosts } }),
  });
  const world: World = {
    ...healthyWorld(count, leaving.map(master)),
    hosts: Object.fromEntries([
      ...numbers.map((n) => [master(n), masterOn(n, places)] as const),
      ...(declared ? others.map((n) => [etcdHost(n), etcdOn(n, places)] as const) : []),
    ]),
    nodes: Object.fromEntries(
      Object.keys(nodeAddresses).map((name) => [
        name,
        nodeFacts(
          probed({ ...nodeParts(name, count), flanneld: `FLANNEL_ETCD_ENDPOINTS=${clients(places).join()}\n` }),
        ),
      ]),
    ),
    inventory: inventoryOfFile(
      "/srv/stack/hosts",
      inventoryText(count).replace(`master-[0:${count - 1}].example.com`, places.join("\n")),
    ),
  };
  const change: Change = {
    stays: declaredHosts(settings, pick(true)),
    leaves: asMasters(pick(false)),
    settings,
    removals: removalPlansFor(settings),
  };
  return { world, change: withSeenNames(world, change) };
}

const refusalsTold = (world: World, change: Change, before?: Record<string, string>): string[] => {
  const { refusals, passing } = judge(world, change, before);
  return [...refusals, ...passing];
};

/** Every step of the chain, each on what the hosts show after the one before. */
function carriedOut(world: World, change: Change): { steps: (readonly [string, Step])[]; then: World } {
  let then = world;
  const steps = declaredResources(change.settings).flatMap(({ kind, inputs }) =>
    kind.plan(then, change, inputs).map((step) => {
      then = worldAfter(then, step);
      return [kind.type, step] as const;
    }),
  );
  return { steps, then };
}
const left = (world: World, change: Change): Step[] => change.removals.flatMap(({ plan }) => plan(world, change));

function staysAsItIs(places: EtcdHosts): void {
  const { world, change } = seen(places, [3]);
  assert.deepEqual(refusalsTold(world, change, mastersOf(count)), []);
  const { steps, then } = carriedOut(world, change);
  assert.ok(!steps.some(([type]) => type === "EtcdMembership"));
  assert.deepEqual(left(then, change), []);
}

describe("etcd on hosts of its own", () => {
  it("is adopted, and its snapshot comes from one of them", () => {
    const { world, change } = seen(apart, []);
    assert.deepEqual(refusalsTold(world, change), []);
    const steps = planSnapshot(world, change);
    assert.deepEqual(
      steps.map(({ do: what, host }) => `${what} ${host}`),
      [...apart.map((host) => `backup ${host}`), `snapshot ${etcdHost(2)}`],
    );
    assert.match(steps.at(-1)?.commands?.[0] ?? "", new RegExp(`--endpoints https://${etcdAddress(2)}:2379 `));
  });

  it("keeps all its members when a master leaves: nothing of it changes", () => {
    const { world, change } = seen(apart, [3]);
    assert.deepEqual(refusalsTold(world, change, mastersOf(count)), []);
    const { steps, then } = carriedOut(world, change);
    const types = new Set(steps.map(([type]) => type));
    assert.ok(types.has("StaticPods") && types.has("MasterConfig") && types.has("NodeRemoval"));
    for (const type of ["EtcdMembership", "FlannelNetwork", "CertificateAuthority"]) assert.ok(!types.has(type), type);
    assert.deepEqual(left(then, change), []);
  });

  it("keeps etcd's authority when the first master leaves; OpenShift's serial goes along", () => {
    const { world, change } = seen(apart, [0]);
    assert.deepEqual(refusalsTold(world, change, mastersOf(count)), []);
    const { steps, then } = carriedOut(world, change);
    const handed = steps.flatMap(([, step]) => (step.do === "hand-over" ? [`${step.authority} ${step.host}`] : []));
    assert.deepEqual(
      handed,
      [1, 2, 3].map((n) => `openshift ${master(n)}`),
    );
    assert.deepEqual(left(then, change), []);
  });

  it("is asked for by name where nobody has declared it", () => {
    const { world, change } = seen(apart, [], [], false);
    assert.deepEqual(refusalsTold(world, change), [
      `no master runs a member of etcd, and theirs is at ${clients(apart).join(", ")}: declare its hosts in openshift-masters:etcd.hosts, as masters are declared (\`etcd-0.example.com: { address: … }\`)`,
    ]);
  });

  it("an ill member stops a removal, on whichever host it is", () => {
    const { world, change } = seen(apart, [3]);
    const facts = world.hosts[etcdHost(1)] as MasterFacts;
    const ill = {
      ...facts,
      etcd: facts.etcd && { ...facts.etcd, healthy: false, detail: "context deadline exceeded" },
    };
    const masters = { ...world.hosts, [etcdHost(1)]: ill };
    assert.match(
      refusalsTold({ ...world, hosts: masters }, change, mastersOf(count)).join("\n"),
      /the etcd member on etcd-1\.example\.com is not healthy \(context deadline exceeded\): .*; repair it first/,
    );
  });

  it("two masters are few, however many members there are", () => {
    const { world, change } = seen(apart, [2, 3]);
    assert.deepEqual(refusalsTold(world, change, mastersOf(count)), [
      "2 masters are left: acknowledge `below-three-masters` to accept it",
    ]);
  });
});

describe("etcd on two of four masters and one other host", () => {
  it("a master without a member leaves: nothing of etcd changes", () => staysAsItIs(mixed));

  it("a master with a member leaves: it is removed, and the other host's etcd.conf names it no more", () => {
    const risks = ["below-three-masters", "even-members"];
    const { world, change } = seen(mixed, [1], risks);
    assert.deepEqual(refusalsTold(world, change, mastersOf(count)), []);
    const { steps, then } = carriedOut(world, change);
    const hostSteps = steps.flatMap(([type, step]) => (type === "EtcdMembership" ? [step] : []));
    const removed = hostSteps.flatMap((step) => (step.do === "remove-member" ? [step.member] : []));
    assert.deepEqual(removed, [memberIdOf(1)]);
    const edits = hostSteps.filter((step) => step.do === "edit").map(({ host }) => host);
    assert.deepEqual(edits, [master(0), etcdHost(2)]);
    assert.deepEqual(left(then, change), []);
  });
});

describe("etcd on one of four masters", () => {
  it("is adopted as it is", () => {
    const { world, change } = seen(singleMember, []);
    assert.deepEqual(refusalsTold(world, change), []);
  });

  it("a master without a member leaves: nothing of etcd changes", () => staysAsItIs(singleMember));

  it("its master cannot leave", () => {
    const { world, change } = seen(singleMember, [0]);
    assert.deepEqual(refusalsTold(world, change, mastersOf(count)), [
      "etcd runs on master-0.example.com alone: let openshift-ansible add members on hosts that stay, run `pulumi up`, and retire then",
    ]);
  });
});
