/** A shape is a variation of the default cluster. It changes what `hosts.sh` writes. All but `aged` can be combined. */
import { Failed } from "../tools/command.ts";

export const labShapes = [
  "port-443",
  "short-names",
  "behind-a-proxy",
  "etcd-apart",
  "etcd-mixed",
  "no-balancer",
  "two-networks",
  "own-address",
  "aged",
] as const;
export type Shape = (typeof labShapes)[number];

/** @param text a list such as `port-443,short-names`, or "" for the default cluster */
export const parseShapes = (text: string): Shape[] =>
  text
    .split(",")
    .filter(Boolean)
    .map((part) => {
      const found = labShapes.find((shape) => shape === part);
      if (found === undefined)
        throw new Failed(`--shape takes ${labShapes.join(", ")}, or several with commas, not ${part}.`);
      if (found === "aged" && text !== found) throw new Failed("The shape aged cannot be combined with another.");
      return found;
    })
    .toSorted();

/** Returns the hosts that run etcd: all masters, four dedicated hosts, or two masters and one dedicated host. */
export const etcdHostsFor = (masters: readonly string[], shapes: readonly Shape[]): string[] => {
  if (shapes.includes("etcd-apart")) return ["etcd-0", "etcd-1", "etcd-2", "etcd-3"];
  return shapes.includes("etcd-mixed") ? [...masters.slice(0, 2), "etcd-2"] : [...masters];
};

/** Returns the API's port on the masters. */
export const labApiPort = (shapes: readonly Shape[]): number => (shapes.includes("port-443") ? 443 : 8443);

/** Returns the API's port on the load balancers. On a master, haproxy cannot have the API server's port. */
export const labBalancerPort = (shapes: readonly Shape[]): number =>
  shapes.includes("aged") ? 443 : labApiPort(shapes);
