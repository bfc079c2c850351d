/** The patterns that find references to the leaving hosts. */
import { type HostPatterns, hostPatterns, etcdUrlPatterns } from "../../cluster/host/patterns.ts";
import { mapValues } from "../../formats/collections.ts";
import { leavesAs, leavingAs, leavingHosts, stayingHosts } from "./change-hosts.ts";
import { identityOf } from "./identity.ts";
import { isLeavingNode } from "./nodes.ts";
import { type Change, type World, observedNode } from "./world.ts";

/** True if the host only leaves etcd, and is declared in another role or has a Node. */
export const keepsAnotherRole = (name: string, world: World, change: Change): boolean =>
  !leavesAs(name, change, "master", "node") &&
  (name in stayingHosts(change) || observedNode(name, world) !== undefined);

export function leavingPatterns(world: World, change: Change): { name: string; words: HostPatterns }[] {
  const { settings } = change;
  const otherHosts = Object.fromEntries(
    Object.keys({ ...stayingHosts(change), ...settings.loadBalancers }).map((name) => [name, ""]),
  );
  // Skip a retired node that remains an etcd host or a load balancer, because references to it are still correct.
  return Object.keys(leavingAs(change, "master", "etcd", "node"))
    .filter((name) => name in world.hosts && !(isLeavingNode(name, change) && name in stayingHosts(change)))
    .map((name) => {
      if (keepsAnotherRole(name, world, change))
        return { name, words: etcdUrlPatterns(name, identityOf(name, change).addresses) };
      const otherLeavingHosts = mapValues(leavingHosts(change), (_host, other) => (other === name ? undefined : ""));
      return {
        name,
        words: hostPatterns(name, identityOf(name, change).addresses, { ...otherHosts, ...otherLeavingHosts }),
      };
    });
}
