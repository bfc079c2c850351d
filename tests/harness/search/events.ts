/** The random events that can happen between two runs, caused by people, playbooks or a cloud provider. */
import { sicknesses } from "../../../simulator/model/sicknesses.ts";
import { masterPaths } from "../../../providers/cluster/paths.ts";
import {
  type HostList,
  type StackConfig,
  hostEntriesOf,
  newMachineRisk,
  smallClusterRisks,
} from "../../../simulator/config.ts";
import type { StackState } from "../engine.ts";
import { type Machine, isActive, isEtcdEnabled, nodeUnit } from "../../../simulator/model/machine.ts";
import { restoreApart, setPeerUrls, wrongPeerUrls } from "../../../simulator/model/restored-apart.ts";
import { canBeSick, cureMachine, makeSick } from "../../../simulator/model/sickness.ts";
import { type NamedHost, haproxyCfg, shortName } from "../../../simulator/model/texts.ts";
import { asFirstRelease, asFormat2 } from "../released-state.ts";
import type { Stack } from "../stack.ts";
import * as install from "../../../simulator/model/install.ts";

/** The stack that an event changes, and the helpers with which it makes random choices. */
export interface EventContext {
  readonly stack: Stack;
  /** Every entry that the configuration ever had. */
  readonly everDeclared: StackConfig;
  /** The configuration and state after each earlier run. */
  readonly past: readonly { readonly config: StackConfig; readonly state: StackState }[];
  /** Chooses one of the items. */
  readonly pick: <T>(items: readonly T[]) => T | undefined;
  /** Chooses a host. It prefers the host of the previous event, because people tend to keep working on one host. */
  readonly pickHost: (names: readonly string[]) => string | undefined;
}

/** @returns a description of what happened, or undefined if the event is not possible in the current state */
type EventHandler = (scene: EventContext) => string | undefined;

/** Creates an event that affects one host. @param act may return a string to add to the event's description */
const hostEvent =
  (
    candidates: (scene: EventContext) => readonly string[],
    act: (scene: EventContext, name: string) => unknown,
  ): EventHandler =>
  (scene) => {
    const name = scene.pickHost(candidates(scene));
    if (name === undefined) return undefined;
    const detail = act(scene, name);
    return shortName(typeof detail === "string" ? `${name} ${detail}` : name);
  };

const declared =
  (list: HostList, atLeast = 1) =>
  ({ stack }: EventContext): string[] => {
    const names = Object.keys(hostEntriesOf(stack.config, list));
    return names.length >= atLeast ? names : [];
  };

const deleteLine = (list: HostList, atLeast?: number): EventHandler =>
  hostEvent(declared(list, atLeast), ({ stack }, name) => stack.deleteLine(name, list));

const putLineBack = (list: HostList): EventHandler =>
  hostEvent(
    ({ stack, everDeclared }) =>
      Object.keys(hostEntriesOf(everDeclared, list)).filter((name) => !(name in hostEntriesOf(stack.config, list))),
    ({ stack, everDeclared }, name) => stack.putLine(name, hostEntriesOf(everDeclared, list)[name], list),
  );

const machinesWhere =
  (matches: (machine: Machine, stack: Stack) => boolean) =>
  ({ stack }: EventContext): string[] =>
    stack.cluster.machines
      .filter((machine) => stack.cluster.machine(machine.name) === machine && matches(machine, stack))
      .map(({ name }) => name);

const isEtcdHealthy = ({ cluster }: Stack): boolean =>
  cluster.members.length > 2 && cluster.voters.length === cluster.members.length;

/** The masters that the cluster can lose without an outage. */
const spareMasters = machinesWhere(
  (machine, stack) => isEtcdHealthy(stack) && stack.cluster.serves(machine) && stack.cluster.servingMasters.length > 1,
);

const voters = machinesWhere((machine, { cluster }) => cluster.voters.includes(machine));

const isRetired = (machine: Machine, { cluster }: Stack): boolean =>
  machine.services[nodeUnit] !== undefined &&
  !isActive(machine, nodeUnit) &&
  !isEtcdEnabled(machine) &&
  cluster.findNode(machine.name) === undefined;

const computeNodes = machinesWhere(({ name }, { cluster }) => name.startsWith("node") && !!cluster.findNode(name));

/** Returns the nodes that were declared earlier and no longer have a Node object. */
const formerNodes = ({ stack, everDeclared }: EventContext): NamedHost[] =>
  Object.entries(everDeclared.nodes)
    .filter(
      ([name, { address }]) => !stack.cluster.nodes.some((node) => node.name === name || node.address === address),
    )
    .map(([name, { address }]) => ({ name, address }));

const unusedHost = ({ stack }: EventContext, role: keyof typeof install.site): NamedHost =>
  install.site[role](
    [...Array(60).keys()].find((n) => !stack.cluster.usedNames.includes(install.site[role](n).name)) ?? 0,
  );

/** Randomly decides whether to declare a new host. */
function maybeDeclare({ stack, pick }: EventContext, { name, address }: Machine): string {
  const isDeclared = pick([true, false, true]) === true;
  if (isDeclared) stack.putLine(name, { address });
  return shortName(`${name} at ${address}, ${isDeclared ? "declared" : "not declared"}`);
}

function scaleUpNode(scene: EventContext): string {
  const [fresh, old] = [unusedHost(scene, "node"), scene.pick(formerNodes(scene))];
  const name = scene.pick([fresh.name, fresh.name, old?.name]) ?? fresh.name;
  return maybeDeclare(scene, install.addNode(scene.stack.cluster, { name, address: (old ?? fresh).address }));
}

function scaleUpOneMaster(scene: EventContext): string | undefined {
  const { stack, pick } = scene;
  const { cluster } = stack;
  const isSteady = isEtcdHealthy(stack) && cluster.servingMasters.length === cluster.members.length;
  if (!isSteady || cluster.members.length > 4 || cluster.servingMasters.some((master) => !isEtcdEnabled(master)))
    return undefined;
  if (cluster.machines.some(({ sickness, powered }) => powered && sickness !== undefined)) return undefined;
  const retired = cluster.machines.filter(
    (machine) => masterPaths.masterEnv in machine.files && isRetired(machine, stack),
  );
  const [fresh, old] = [unusedHost(scene, "master"), pick([undefined, ...retired])];
  const host = { name: pick([old?.name, fresh.name]) ?? fresh.name, address: (old ?? fresh).address };
  return maybeDeclare(
    scene,
    install.addMaster(cluster, host, { id: pick([old?.id, undefined]), everywhere: pick([false, true]) === true }),
  );
}

function declareEmptyMachine(scene: EventContext): string {
  const { stack, pick } = scene;
  const machine = install.reinstall(stack.cluster, unusedHost(scene, "master"));
  const entry = pick([{}, {}, { etcd: false as const }]) ?? {};
  stack.putLine(machine.name, entry, "masters").acknowledge(...stack.config.acknowledge, newMachineRisk(machine));
  return `${shortName(machine.name)}${"etcd" in entry ? " without etcd" : ""}`;
}

/** Reuses a retired host's machine for another role, under its old name or a new one. */
const reuseRetiredHost = hostEvent(machinesWhere(isRetired), (scene, name) => {
  const { stack, pick } = scene;
  const old = stack.cluster.machine(name);
  const role = pick(["node", "balancer"] as const) ?? "node";
  const host = { name: pick([name, unusedHost(scene, role).name]) ?? name, address: old.address };
  const id = pick([old.id, undefined]);
  if (role === "node") return `is the node ${maybeDeclare(scene, install.addNode(stack.cluster, host, id))}`;
  // Remove the host from the inventory, or the playbook would set it up as a master again.
  const { inventory } = stack.cluster;
  inventory.text = inventory.text.replaceAll(`\n${host.name}\n`, "\n");
  const machine = stack.cluster.addMachine(host.name, host.address, id);
  install.installHaproxy(stack.cluster, machine, haproxyCfg(stack.cluster.servingMasters, false));
  return `is the load balancer ${maybeDeclare(scene, machine)}`;
});

/** Makes a mistaken edit to a master's configuration entry. */
const editEntryWrongly = hostEvent(declared("masters", 3), ({ stack, pick }, name) => {
  const { address = "" } = stack.config.masters[name] ?? {};
  const other = pick(stack.cluster.machines)?.address ?? address;
  const edits: [string, () => unknown][] = [
    ["is renamed", () => stack.putLine(pick([shortName(name), `new-${name}`]) ?? name, { address }, "masters")],
    [`gets the address ${other}`, () => stack.putLine(name, { address: other }, "masters")],
    ["moves to nodes", () => stack.putLine(name, { address }, "nodes")],
    ["moves to loadBalancers", () => stack.putLine(name, { address }, "loadBalancers")],
  ];
  const [what, edit] = pick(edits) ?? [];
  stack.deleteLine(name);
  edit?.();
  return what;
});

const goBackTo =
  (restore: (stack: Stack, earlier: EventContext["past"][number]) => unknown): EventHandler =>
  ({ stack, past, pick }) => {
    const [run, earlier] = pick([...past.entries()]) ?? [];
    if (earlier !== undefined) restore(stack, earlier);
    return `as after run ${run ?? 0}`;
  };

const always =
  (act: (stack: Stack) => unknown): EventHandler =>
  ({ stack }) => {
    act(stack);
    return "";
  };

function pickSickness({ stack: { cluster }, pick }: EventContext, name: string): string {
  const sickness = pick(sicknesses.filter((each) => canBeSick(cluster.machine(name), each))) ?? sicknesses[0];
  makeSick(cluster, cluster.machine(name), sickness);
  return sickness;
}

/** Each event, with the weight by which it is chosen. */
export const storyEvents = {
  "nothing happens": [2, always(() => undefined)],
  "delete a master's line": [8, deleteLine("masters", 3)],
  "put a master's line back": [9, putLineBack("masters")],
  "change `etcd: false`": [
    4,
    hostEvent(declared("masters"), ({ stack }, name) => {
      const { address = "", etcd } = stack.config.masters[name] ?? {};
      stack.putLine(name, etcd === false ? { address } : { address, etcd: false }, "masters");
      return etcd === false ? "loses the key" : "gets the key";
    }),
  ],
  "delete an etcd host's line": [2, deleteLine("etcd")],
  "put an etcd host's line back": [1, putLineBack("etcd")],
  "delete a node's line": [5, deleteLine("nodes")],
  "put a node's line back": [2, putLineBack("nodes")],
  "edit a master's line by mistake": [1, editEntryWrongly],
  "revert the configuration": [2, goBackTo((stack, { config }) => (stack.config = structuredClone(config)))],
  "remove old acknowledgements": [1, always((stack) => stack.acknowledge(...smallClusterRisks))],
  "set `credentials: destroy`": [1, always((stack) => stack.configure({ credentials: "destroy" }))],
  "restore an old state": [1, goBackTo((stack, { state }) => stack.restoreState(state))],
  "lose the state": [1, always((stack) => stack.restoreState())],
  "the state is from the first release": [1, always((stack) => stack.restoreState(asFirstRelease(stack.state)))],
  "the state is from before the ledger": [2, always((stack) => (stack.state = asFormat2(stack.state)))],
  "a nightly backup runs": [2, always((stack) => stack.nightlyBackup())],
  "scale up a master": [3, scaleUpOneMaster],
  "declare an empty machine as a master": [4, declareEmptyMachine],
  "move a master to an empty machine": [
    4,
    hostEvent(declared("masters", 2), (scene, name) => {
      scene.stack.deleteLine(name, "masters");
      return `to ${declareEmptyMachine(scene)}`;
    }),
  ],
  "add a node": [3, scaleUpNode],
  "reuse a retired host": [2, reuseRetiredHost],
  "the cloud deletes a node": [
    3,
    hostEvent(computeNodes, ({ stack: { cluster } }, name) => install.terminate(cluster, cluster.machine(name))),
  ],
  "reinstall a master, and acknowledge the new machine": [
    3,
    hostEvent(spareMasters, ({ stack }, name) => {
      const risk = newMachineRisk(install.reinstall(stack.cluster, stack.cluster.machine(name)));
      stack.acknowledge(...stack.config.acknowledge, risk);
    }),
  ],
  "a master dies, and its line is deleted": [
    1,
    hostEvent(spareMasters, ({ stack }, name) => {
      install.setPower(stack.cluster, stack.cluster.machine(name), false);
      stack.deleteLine(name);
    }),
  ],
  "a master dies, another machine gets its address, and its line is deleted": [
    1,
    hostEvent(spareMasters, ({ stack }, name) => {
      stack.cluster.addMachine(`wiki-${stack.cluster.serial}.example.com`, stack.cluster.machine(name).address);
      stack.cluster.settle();
      stack.deleteLine(name);
    }),
  ],
  "a master gets sick": [5, hostEvent(spareMasters, pickSickness)],
  "a master gets sick, and its line is deleted": [
    5,
    hostEvent(spareMasters, (scene, name) => {
      scene.stack.deleteLine(name);
      return pickSickness(scene, name);
    }),
  ],
  "a sick master is cured": [
    1,
    hostEvent(
      machinesWhere(({ sickness, powered }) => powered && sickness !== undefined),
      ({ stack: { cluster } }, name) => cureMachine(cluster, cluster.machine(name)),
    ),
  ],
  "SSH stops or starts working": [
    2,
    hostEvent(
      machinesWhere(() => true),
      ({ stack }, name) => {
        const machine = stack.cluster.machine(name);
        machine.ssh = !machine.ssh;
        return machine.ssh ? "works" : "is closed";
      },
    ),
  ],
  "take a master out of service manually": [
    1,
    hostEvent(spareMasters, ({ stack: { cluster } }, name) => install.takeOutOfService(cluster, cluster.machine(name))),
  ],
  "a member gets a wrong peer URL": [
    2,
    hostEvent(voters, ({ stack: { cluster }, pick }, name) => {
      const url = (pick(Object.values(wrongPeerUrls)) ?? wrongPeerUrls.localhost)(cluster.machine(name));
      setPeerUrls(cluster, cluster.machine(name).etcdData?.member, [url]);
      return url;
    }),
  ],
  "a member is restored as a cluster of its own": [
    2,
    hostEvent(
      (scene) => (isEtcdHealthy(scene.stack) ? voters(scene) : []),
      ({ stack, pick }, name) => {
        const [{ cluster, config }, from = "force"] = [stack, pick(["snapshot", "force"] as const)];
        const [isRemoved, edit] = [pick([true, false]), pick(["leaves etcd", "is deleted", "stays"])];
        const id = cluster.machine(name).etcdData?.member ?? "";
        restoreApart(cluster, cluster.machine(name), from);
        if (isRemoved) cluster.removeMember(id);
        if (edit === "is deleted") stack.deleteLine(name, "masters").deleteLine(name, "etcd");
        if (edit === "leaves etcd") Object.assign(config.masters[name] ?? {}, { etcd: false });
        return `(${from}), is ${isRemoved ? "removed" : "still listed"}, and its entry ${edit ?? ""}`;
      },
    ),
  ],
  "disable a master in haproxy": [
    1,
    hostEvent(spareMasters, ({ stack: { cluster } }, name) => {
      cluster.balancers.at(-1)?.haproxy?.maintenance.push(cluster.machine(name).address);
    }),
  ],
  "cordon a Node": [
    1,
    hostEvent(
      ({ stack }) => stack.cluster.nodes.map(({ name }) => name),
      ({ stack }, name) => (stack.cluster.node(name).unschedulable = true),
    ),
  ],
} as const satisfies Record<string, readonly [weight: number, happen: EventHandler]>;

export type EventName = keyof typeof storyEvents;
