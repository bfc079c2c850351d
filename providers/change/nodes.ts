/** How a change with leaving nodes looks to the resources that act. */
import { filterKeys, mapValues } from "../collections.ts";
import type { NodeBinding } from "../ledger/ledger.ts";
import type { HostNames, KnownHosts } from "../openshift/host/identity.ts";

export type NodeBindings = Readonly<Record<string, NodeBinding>>;

export const leavingNodeNames = ({ leavingNodes = {} }: Pick<KnownHosts, "leavingNodes">): string[] =>
  Object.keys(leavingNodes);

export const isLeavingNode = (name: string, { leavingNodes = {} }: Pick<KnownHosts, "leavingNodes">): boolean =>
  Object.hasOwn(leavingNodes, name);

/** The change with the nodes among the hosts that leave, in the role `node` alone. */
export const withLeavingNodes = <T extends KnownHosts>(change: T): T =>
  change.leavingNodes === undefined ? change : { ...change, leaves: { ...change.leaves, ...change.leavingNodes } };

/** The change as the control plane sees it. */
export const withoutLeavingNodes = <T extends KnownHosts>(change: T): T =>
  change.leavingNodes === undefined
    ? change
    : { ...change, leaves: filterKeys(change.leaves, (name) => !isLeavingNode(name, change)) };

/** The names of hosts, with those that the leaving nodes had. */
export const withNamesOfNodes = (
  called: Readonly<Record<string, HostNames>>,
  change: Pick<KnownHosts, "leavingNodes"> & { readonly nodesOut?: NodeBindings },
): Record<string, HostNames> => ({
  ...called,
  ...mapValues(change.nodesOut ?? {}, ({ node, others = [] }, name) =>
    isLeavingNode(name, change)
      ? {
          ...(node !== undefined && node !== name && { node }),
          others: [...new Set([...(called[name]?.others ?? []), ...others])],
        }
      : undefined,
  ),
});
