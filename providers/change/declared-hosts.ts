/** Protects declared hosts: a name or address that one of them has is never removed on behalf of a leaving host. */
import { canonicalAddress } from "../openshift/host/addresses.ts";
import { typedEntries } from "../openshift/host/facts.ts";
import { withRole } from "../openshift/host/roles.ts";
import type { Change } from "./world.ts";

/** A declared host that has the name or address of a leaving one. */
export interface Successor {
  readonly name: string;
  /** Where it is declared, below `openshift-masters:`. */
  readonly role: string;
  /** What both have. */
  readonly by: string;
}

interface DeclaredEntry {
  readonly address?: string | undefined;
  readonly sshAddress?: string | undefined;
}

/** Every declared host: its role, its name, and what is declared of it. */
function declaredEntries({
  stays,
  settings,
  logIns = {},
}: Change): (readonly [role: string, name: string, DeclaredEntry])[] {
  const masters = typedEntries(withRole(stays, "master")).map(
    ([name, address]) => ["masters", name, { address, sshAddress: logIns[name]?.sshAddress }] as const,
  );
  const { nodes, loadBalancers, etcd } = settings;
  const others = typedEntries<Readonly<Record<string, object>>>({ "etcd.hosts": etcd.hosts, nodes, loadBalancers });
  return [
    ...masters,
    ...others.flatMap(([role, hosts]) =>
      typedEntries(hosts).map(([name, entry]) => [role, name, entry as DeclaredEntry] as const),
    ),
  ];
}

/** The declared host that has this one's name or address now. */
export function successorOf(name: string, change: Change): Successor | undefined {
  const { leaves, logIns = {} } = change;
  const addresses = new Set([leaves[name]?.address ?? name, logIns[name]?.sshAddress ?? name].map(canonicalAddress));
  for (const [role, other, { address, sshAddress }] of declaredEntries(change)) {
    if (other === name) return { name: other, role, by: `the name ${name}` };
    const shared = [address, sshAddress].find(
      (candidate) => candidate !== undefined && addresses.has(canonicalAddress(candidate)),
    );
    if (shared !== undefined) return { name: other, role, by: `the address ${shared}` };
  }
  return undefined;
}

/** The change without the leaving hosts that have a successor: no plan is ever made for them. */
export function withoutSucceeded(change: Change): Change {
  const leaves = typedEntries(change.leaves).filter(([name]) => successorOf(name, change) === undefined);
  return leaves.length === Object.keys(change.leaves).length
    ? change
    : { ...change, leaves: Object.fromEntries(leaves) };
}
