/**
 * Years of an imaginary cluster, in which people do what people do: hosts go, come back as something else, are renamed,
 * forgotten, and states get lost.
 */
import fc from "fast-check";
import { resourceChain } from "../../../../providers/chain.ts";
import { type SiteMachine, Site } from "./site.ts";
import { type Configuration, type StackRun, Stack } from "./stack.ts";

const events = [
  "a line is deleted",
  "a line is deleted, and the run is interrupted",
  "a master is added",
  "a host that left is a master again",
  "a host that left is a node",
  "a host that left is a load balancer",
  "a line gets another name",
  "a line gets another address",
  "a line moves to another role",
  "a line is forgotten with the state",
  "the state is lost",
  "an old state is put back",
  "the state is of an earlier release",
  "a host lets nobody in",
  "nothing happens",
] as const;

/** What happens, and four numbers that choose how. */
export type Event = readonly [what: (typeof events)[number], number, number, number, number];
export interface Year {
  readonly masters: number;
  /** Whatever risk a refusal names is acknowledged. */
  readonly obedient: boolean;
  readonly events: readonly Event[];
}

/** Masters that the imaginary site has words for. */
const most = 6;
const choice = fc.nat({ max: 0xffff });
export const years: fc.Arbitrary<Year> = fc.record({
  masters: fc.integer({ min: 3, max: most }),
  obedient: fc.boolean(),
  events: fc.array(fc.tuple(fc.constantFrom(...events), choice, choice, choice, choice), {
    minLength: 2,
    maxLength: 9,
  }),
});

const types = resourceChain.slice(1).map(({ type }) => type);
const oneOf = <T>(list: readonly T[], n: number): T | undefined => list[n % list.length];

const withoutHost = (hosts: Readonly<Record<string, string>>, name: string): Record<string, string> =>
  Object.fromEntries(Object.entries(hosts).filter(([first]) => first !== name));

/** Plays a year. @returns what was done to machines that were not to leave; then it ends there */
export async function playYears({ masters: count, obedient, events: all }: Year): Promise<readonly string[]> {
  const site = new Site();
  const lines = { masters: {}, nodes: {}, loadBalancers: {} } as Record<
    "masters" | "nodes" | "loadBalancers",
    Record<string, string>
  >;
  site.add("inventory", "ansible.example.com", "192.168.55.4");
  const add = (
    role: "master" | "node" | "balancer",
    name: string,
    address: string,
    id?: string,
    isDeclared = true,
  ): SiteMachine => {
    const group = { master: "masters", node: "nodes", balancer: "loadBalancers" } as const;
    if (isDeclared) lines[group[role]][name] = address;
    return site.add(role, name, address, id);
  };
  add("balancer", "lb-0.example.com", "192.168.55.5");
  add("node", "node-0.example.com", "192.168.55.31");
  let made = 0;
  // some names come before others in the alphabet, whoever is older
  const next = (): [name: string, address: string] => {
    made += 1;
    return [`${"kmqaz"[made % 5] ?? ""}aster-${made}.example.com`, `192.168.55.${59 + made}`];
  };
  for (let n = 0; n < count; n += 1) add("master", ...next());
  let stack = new Stack(site);
  const states: Stack[] = [];
  let acknowledge = ["below-three-masters", "even-members"];

  const up = async (at?: string): Promise<readonly string[]> => {
    const asked = (): Configuration => ({ ...lines, acknowledge });
    let ran: StackRun = await stack.up(asked(), at === undefined ? undefined : { at, how: "killed" });
    for (let tries = 0; obedient && ran.harm.length === 0 && ran.refusals.length > 0 && tries < 3; tries += 1) {
      const named = [...ran.refusals.join("\n").matchAll(/`((?:[a-z]+-)+[a-z]+:[\w.:-]+)`/g)].map(
        ([, risk = ""]) => risk,
      );
      if (named.every((risk) => acknowledge.includes(risk))) break;
      acknowledge = [...new Set([...acknowledge, ...named])];
      ran = await stack.up(asked());
    }
    if (ran.refusals.length === 0) states.push(stack.copy());
    return ran.harm;
  };

  let harm = await up();
  for (const [what, a, b, c, d] of all) {
    if (harm.length > 0) return harm;
    const [name, address] = oneOf(Object.entries(lines.masters), a) ?? ["", ""];
    const isLast = Object.keys(lines.masters).length < 3;
    const isFull = site.masters.length >= most;
    const old = oneOf(
      [...site.at.values()].filter(({ role }) => role === "retired"),
      a,
    );
    const again = (role: "master" | "node" | "balancer"): void => {
      if (old === undefined) return;
      const called = b % 2 === 0 ? old.name : next()[0];
      if (c % 3 === 0) site.told.add(called);
      add(role, called, old.address, c % 2 === 0 ? old.id : undefined, d % 2 === 0);
    };
    let stop: string | undefined;
    if (what === "a line is deleted" && !isLast) lines.masters = withoutHost(lines.masters, name);
    else if (what === "a line is deleted, and the run is interrupted" && !isLast) {
      lines.masters = withoutHost(lines.masters, name);
      stop = oneOf(types, b);
    } else if (what === "a master is added" && !isFull) add("master", ...next(), undefined, b % 3 > 0);
    else if (what === "a host that left is a master again" && !isFull) again("master");
    else if (what === "a host that left is a node") again("node");
    else if (what === "a host that left is a load balancer") again("balancer");
    else if (what === "a line gets another name") {
      lines.masters = withoutHost(lines.masters, name);
      lines.masters[b % 2 === 0 ? (name.split(".")[0] ?? name) : `new-${name}`] = address;
    } else if (what === "a line gets another address") lines.masters[name] = oneOf([...site.at.keys()], b) ?? address;
    else if (what === "a line moves to another role" && !isLast) {
      lines.masters = withoutHost(lines.masters, name);
      lines[b % 2 === 0 ? "nodes" : "loadBalancers"][name] = address;
    } else if (what === "a line is forgotten with the state" && !isLast) {
      lines.masters = withoutHost(lines.masters, name);
      stack = new Stack(site);
    } else if (what === "the state is lost") stack = new Stack(site);
    else if (what === "an old state is put back") stack = oneOf(states, b)?.copy() ?? stack;
    else if (what === "the state is of an earlier release") stack = stack.asReleased();
    else if (what === "a host lets nobody in") {
      const host = oneOf(
        [...site.at.values()].filter(({ role }) => role !== "inventory"),
        b,
      );
      if (host !== undefined) host.silent = host.silent !== true;
    }
    harm = await up(stop);
  }
  return harm;
}
