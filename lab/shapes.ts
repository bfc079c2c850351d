/**
 * How real clusters differ from the stock one: each shape changes what `hosts.sh` writes, and any of them go together.
 */
import { Failed } from "../tools/command.ts";

export const labShapes = [
  "port-443",
  "short-names",
  "behind-a-proxy",
  "etcd-apart",
  "etcd-mixed",
  "no-balancer",
  "two-networks",
] as const;
export type Shape = (typeof labShapes)[number];

/** @param text `port-443,short-names`; empty: the stock shape */
export const shapesIn = (text: string): Shape[] =>
  text
    .split(",")
    .filter(Boolean)
    .map((part) => {
      const found = labShapes.find((shape) => shape === part);
      if (found === undefined)
        throw new Failed(`--shape takes ${labShapes.join(", ")}, or several with commas, not ${part}.`);
      return found;
    })
    .toSorted();

/** The hosts that run etcd: every master, four hosts of its own, or two masters and another host. */
export const etcdHostsFor = (masters: readonly string[], some: readonly Shape[]): string[] => {
  if (some.includes("etcd-apart")) return ["etcd-0", "etcd-1", "etcd-2", "etcd-3"];
  return some.includes("etcd-mixed") ? [...masters.slice(0, 2), "etcd-2"] : [...masters];
};

/** Where the API answers, on masters and load balancers. */
export const labApiPort = (some: readonly Shape[]): number => (some.includes("port-443") ? 443 : 8443);
