/** Selects the leaving hosts that a check or a resource applies to, by the role in which each host is retired. */
import { filterKeys, mapValues } from "../../formats/collections.ts";
import type { ClusterHost, ClusterHosts, Role } from "../../formats/roles.ts";
import type { NodeBinding } from "../ledger/ledger.ts";
import { withHostNames, withLeaving } from "./change-edits.ts";
import { type HostNames, type KnownHosts, leavingHosts, leavingNodes, retiredNodeBindings } from "./change-hosts.ts";

export type NodeBindings = Readonly<Record<string, NodeBinding>>;

export const leavingNodeNames = (change: KnownHosts): string[] => Object.keys(leavingNodes(change));

export const isLeavingNode = (name: string, change: KnownHosts): boolean => Object.hasOwn(leavingNodes(change), name);

/** A master is retired in the role `master`, although it also runs a node and may have an etcd member. */
export type RetiredRoles = readonly Exclude<Role, "balancer">[];
export const controlPlaneRoles: RetiredRoles = ["master", "etcd"];
export const everyRole: RetiredRoles = ["master", "etcd", "node"];

const mainRoleOf = ({ roles }: ClusterHost): RetiredRoles[number] =>
  roles.includes("master") ? "master" : roles.includes("node") ? "node" : "etcd";

/** Returns the change in which exactly the hosts that are retired in these roles count as leaving. */
export function forRoles<T extends KnownHosts>(roles: RetiredRoles, change: T): T {
  const select = (hosts: ClusterHosts) => filterKeys(hosts, (_name, host) => roles.includes(mainRoleOf(host)));
  const selected = { ...select(leavingHosts(change)), ...select(leavingNodes(change)) };
  const isSame = JSON.stringify(selected) === JSON.stringify(leavingHosts(change));
  return isSame ? change : withLeaving(change, selected);
}

/** Sets the aliases of the change's hosts to `names`, plus the recorded aliases of the leaving nodes. */
export const withNamesOfNodes = <T extends KnownHosts>(change: T, names: Readonly<Record<string, HostNames>>): T =>
  withHostNames(change, {
    ...names,
    ...mapValues(retiredNodeBindings(change), ({ node, others = [] }, name) =>
      isLeavingNode(name, change)
        ? {
            ...(node !== undefined && node !== name && { node }),
            others: [...new Set([...(names[name]?.others ?? []), ...others])],
          }
        : undefined,
    ),
  });
