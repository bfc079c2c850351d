/**
 * An imaginary site: machines at addresses, and a cluster of some of them. It answers the program's own looks, does
 * what steps would do, and tells whom a step strikes. Texts are those of `change/world.ts`, with the names, addresses
 * and ids of the machines that are there.
 */
import { createHash } from "node:crypto";
import { editsOfStep } from "../../../../providers/change/show.ts";
import type { Step } from "../../../../providers/change/step.ts";
import { mapValues } from "../../../../providers/collections.ts";
import { mayBeSameHost } from "../../../../providers/openshift/host/addresses.ts";
import type { FileReplacement, HostAddresses } from "../../../../providers/openshift/host/facts.ts";
import {
  type Given,
  balancerParts,
  clusterParts,
  master,
  masterAddress,
  masterParts,
  memberIdOf,
  nodeParts,
  probed,
  probedAt,
  runningService,
} from "../../../change/world.ts";

/**
 * Where the cluster has a master, in the order in which a retirement takes it out; flannel's file of each host names it
 * besides.
 */
const touchedPlaces = ["pools", "api", "member", "config", "node", "inventory"] as const;
type TouchedPlace = (typeof touchedPlaces)[number] | `flannel on ${string}`;

export interface SiteMachine {
  role: "master" | "node" | "balancer" | "inventory" | "retired";
  /** By itself, its Node and the inventory. */
  name: string;
  readonly address: string;
  id: string;
  /** Of its member of etcd. */
  member: string;
  /** SSH does not open it. */
  silent?: boolean;
  /** When its Node was created. */
  readonly since: string;
  /** Places that have it no more. */
  readonly gone: Set<TouchedPlace>;
}

export const idFrom = (text: string): string => createHash("md5").update(text).digest("hex");
const decimal = (id: string): string => BigInt(`0x${id}`).toString();
const absent = "LoadState=not-found\nActiveState=inactive\nUnitFileState=\n";
const off = "LoadState=loaded\nActiveState=inactive\nUnitFileState=disabled\n";

const isChecked = (given: Given): given is readonly [string, number] => Array.isArray(given);

/** A name or an address, whole: no part of a longer one. */
const wordsIn = (text: string): Set<string> =>
  new Set(
    text
      .toLowerCase()
      .split(/[^\w.:-]+/)
      .flatMap((word) => [word, word.replace(/:\d+$/, "")]),
  );

type Parts = Readonly<Record<string, Given>>;

/** Replaces the names, addresses and member ids of `world.ts` by those of these masters. */
function translate(parts: Parts, masters: readonly SiteMachine[]): Parts {
  const words = new Map(
    masters.flatMap(({ name, address, member }, n) => [
      [master(n), name] as const,
      [masterAddress(n), address] as const,
      [memberIdOf(n), member] as const,
      [decimal(memberIdOf(n)), decimal(member)] as const,
    ]),
  );
  const inOwn = (text: string): string => text.replace(/[\w-]+(?:\.[\w-]+)*/g, (word) => words.get(word) ?? word);
  return mapValues(parts, (given): Given => {
    if (typeof given === "string") return inOwn(given);
    return isChecked(given) ? [inOwn(given[0]), given[1]] : given;
  });
}

const knownParts = new Map<string, Parts>();

/** What a function of `world.ts` gives for these arguments, about these masters. Tests ask for it thousands of times. */
function partsAbout<A extends unknown[]>(
  masters: readonly SiteMachine[],
  make: (...args: A) => Parts,
  ...args: A
): Parts {
  const key = JSON.stringify([make.name, args, masters.map(({ name, address, member }) => [name, address, member])]);
  const parts = knownParts.get(key) ?? translate(make(...args), masters);
  knownParts.set(key, parts);
  return parts;
}

export class Site {
  /** By their addresses. */
  readonly at = new Map<string, SiteMachine>();
  /** Of the inventory's host lines, those that tell an address. */
  readonly told = new Set<string>();
  #made = 0;
  /** Masters, and those that were. */
  readonly #ever: SiteMachine[] = [];

  add(role: SiteMachine["role"], name: string, address: string, id?: string): SiteMachine {
    this.#made += 1;
    const machineId = idFrom(`${name} ${address} ${this.#made}`);
    const since = new Date(Date.UTC(2024, 0, this.#made)).toISOString();
    const member = `a${machineId.slice(1, 16)}`;
    const machine: SiteMachine = { role, name, address, id: id ?? machineId, member, since, gone: new Set() };
    this.at.set(address, machine);
    if (role === "master") this.#ever.push(machine);
    // its own file is written anew, with the masters of today
    for (const machine of this.#ever) if (!this.masters.includes(machine)) machine.gone.add(`flannel on ${address}`);
    return machine;
  }

  /** It is dead, and the cluster still has it; another machine may get its address. */
  dies(machine: SiteMachine): void {
    machine.gone.add("api");
    this.at.delete(machine.address);
    this.at.set(`${machine.name}, dead`, machine);
  }

  #of(role: SiteMachine["role"]): SiteMachine[] {
    return [...this.at.values()].filter((machine) => machine.role === role);
  }
  get masters(): SiteMachine[] {
    return this.#of("master");
  }
  #in(place: TouchedPlace): SiteMachine[] {
    // a file that nobody could edit names whoever was a master then
    const all = place.startsWith("flannel") ? this.#ever : this.masters;
    return all.filter(({ gone }) => !gone.has(place));
  }

  /** What the host at this address prints; throws where nobody opens. */
  answer(address: string, what: string, script: string): string {
    const machine = this.at.get(address);
    if (machine === undefined || machine.silent === true) throw new Error("Timed out while waiting for handshake");
    if (what === "reading the inventory") {
      const path = "/etc/ansible/hosts";
      return probed({ "path:1": path, "real:1": path, "kept:1": "", "file:1": this.inventory(), count: "1" });
    }
    if (what !== "asking for the state of things") return probed({});
    const identity = {
      hostname: `${machine.name}\n`,
      "machine-id": `${machine.id}\n`,
      time: `${Math.floor(Date.now() / 1000)}\n`,
    };
    if (script.includes("checked nodes")) return probed(this.#cluster(script));
    if (script.includes("file etcd.conf")) return probed({ ...this.#host(machine), ...identity });
    const pools = this.#in("pools");
    if (script.includes("haproxy"))
      return machine.role === "balancer"
        ? probed({ ...partsAbout(pools, balancerParts, machine.name, pools.length), ...identity })
        : probed({ ...identity, service: "LoadState=not-found\nActiveState=inactive\nCanReload=no\nMainPID=0\n" });
    const flannel = this.#in(`flannel on ${machine.address}`);
    return probed({ ...partsAbout(flannel, nodeParts, machine.name, flannel.length), ...identity });
  }

  #cluster(script: string): Record<string, Given> {
    const leaving = [...script.matchAll(/pods:([^' ]+)/g)].map(([, name = ""]) => name);
    const [nodes, serving] = [this.#in("node"), this.#in("api")];
    const parts = partsAbout(nodes, clusterParts, nodes.length, leaving);
    const rows = String(Array.isArray(parts["nodes"]) ? parts["nodes"][0] : "")
      .replace(/^node-0.*\n/m, "")
      .replace(/^(\S+?)\|.*$/gm, (row, name: string) => {
        const machine = nodes.find((machine) => machine.name === name);
        return row.replace("2023-11-01T10:00:00Z", machine?.since ?? "");
      });
    const others = this.#of("node").map(({ name, address }) => `${name}||True|${address}||map[zone:a]\n`);
    const endpoints = partsAbout(serving, clusterParts, serving.length, [])["endpoints"] ?? "";
    return { ...parts, nodes: [`${rows}${others.join("")}`, 0], endpoints };
  }

  /** As `masterProbe` sees it. */
  #host(machine: SiteMachine): Record<string, Given> {
    const of = (place: TouchedPlace): Record<string, Given> => {
      const all = this.#in(place);
      return partsAbout(all, masterParts, Math.max(0, all.indexOf(machine)), all.length);
    };
    const [members, config, flannel] = [of("member"), of("config"), of(`flannel on ${machine.address}`)];
    const files = { "master-config": config["master-config"] ?? "", "master.env": config["master.env"] ?? "" };
    const none = {
      pods: "",
      disabled: "",
      started: machine.role === "balancer" ? "8443 12 1700000000\n" : "",
      ready: "healthz/ready\n\n000\n",
      members: ["nothing listens on port 2379", 1] as const,
      "etcd-data": "",
      "service:origin-node": machine.role === "node" ? runningService : absent,
      "service:atomic-openshift-node": absent,
    };
    const manifests = "apiserver.yaml\ncontroller.yaml\netcd.yaml\n";
    if (machine.role === "retired") return { ...none, disabled: manifests, "service:origin-node": off };
    if (machine.role !== "master") return none;
    const all = { ...members, ...files, flanneld: flannel["flanneld"] ?? "", certificates: "" };
    if (!machine.gone.has("api")) return all;
    const isMember = !machine.gone.has("member");
    return {
      ...all,
      pods: isMember ? "etcd.yaml\n" : "",
      disabled: isMember ? manifests.replace("etcd.yaml\n", "") : manifests,
      started: isMember ? `2379 811 ${probedAt}\n` : "",
      ready: none.ready,
      ...(isMember ? {} : { members: none.members }),
      ...(machine.gone.has("node") && { "service:origin-node": off }),
    };
  }

  inventory(): string {
    const named = ({ name, address }: SiteMachine): string =>
      this.told.has(name) ? `${name} ansible_host=${address}` : name;
    const masters = this.#in("inventory").map(({ name }) => name);
    const nodes = [...this.#in("inventory"), ...this.#of("node")].map((machine) => `${named(machine)} zone=a`);
    const groups = { masters, etcd: masters, lb: this.#of("balancer").map(named), nodes };
    const text = Object.entries(groups).map(([group, lines]) => `[${group}]\n${lines.join("\n")}\n`);
    return `[OSEv3:children]\nmasters\nnodes\netcd\nlb\n\n${text.join("\n")}`;
  }

  /** The machines that a step takes something away from: what runs there, their Node, their member, their lines. */
  struckBy(step: Step, address: string): SiteMachine[] {
    const all = [...this.at.values()];
    if (onHosts.has(step.do)) return [...this.at].flatMap(([at, machine]) => (at === address ? [machine] : []));
    if (step.do === "remove-member") return this.masters.filter(({ member }) => member === step.member);
    if (step.do === "cordon" || step.do === "drain" || step.do === "delete-node")
      return all.filter(({ name, role }) => mayBeSameHost(name, step.node) && (role === "master" || role === "node"));
    // no line is a machine's that the cluster has nothing of
    return all.filter(
      (machine) => machine.role !== "retired" && editsOfStep(step).some((edit) => loses(edit, machine)),
    );
  }

  /** Carries a step out on the site; an edit removes the machines that its file no longer names. */
  carryOut(step: Step, address: string): void {
    const place = placeTouchedBy(step, address);
    if (place === undefined) return;
    const isNamed = (machine: SiteMachine): boolean => editsOfStep(step).some((edit) => loses(edit, machine));
    const lost = place.startsWith("flannel") ? this.#ever.filter(isNamed) : this.struckBy(step, address);
    for (const machine of lost) machine.gone.add(place);
    for (const machine of this.masters)
      if (touchedPlaces.every((each) => machine.gone.has(each))) machine.role = "retired";
  }

  /** Name → address, as a configuration has them. */
  static hosts(machines: readonly SiteMachine[]): HostAddresses {
    return Object.fromEntries(machines.map(({ name, address }) => [name, address]));
  }
}

/** Beside its masters, as a configuration has them. */
export const [siteBalancers, siteNodes]: readonly [HostAddresses, HostAddresses] = [
  { "lb-0.example.com": "192.168.55.5" },
  { "node-0.example.com": "192.168.55.31" },
];

/** A site with these, the inventory's host, and as many masters. */
export function siteWith(count: number): { site: Site; masters: SiteMachine[] } {
  const site = new Site();
  for (const [name, address] of Object.entries(siteBalancers)) site.add("balancer", name, address);
  for (const [name, address] of Object.entries(siteNodes)) site.add("node", name, address);
  site.add("inventory", "ansible.example.com", "192.168.55.4");
  const masters = Array.from({ length: count }, (_, n) =>
    site.add("master", `master-${n}.example.com`, `192.168.55.6${n}`),
  );
  return { site, masters };
}

/** What is switched off on the host itself. */
const onHosts: ReadonlySet<Step["do"]> = new Set([
  "disable-manifest",
  "stop-node-service",
  "set-aside-data",
  "stop-leader",
]);

const loses = ({ before, after }: FileReplacement, { name, address }: SiteMachine): boolean => {
  const [was, is] = [wordsIn(before.text), wordsIn(after)];
  return [name, address].some((word) => was.has(word) && !is.has(word));
};

function placeTouchedBy(step: Step, address: string): TouchedPlace | undefined {
  if (step.do === "edit") {
    const { path } = step.edit.before;
    if (path.endsWith("flanneld")) return `flannel on ${address}`;
    return path.includes("/origin/master/") ? "config" : undefined;
  }
  const by: Partial<Record<Step["do"], TouchedPlace>> = {
    balance: "pools",
    "disable-manifest": "api",
    "remove-member": "member",
    "delete-node": "node",
    "edit-inventory": "inventory",
  };
  return by[step.do];
}
