/** Includes or excludes the leaving nodes among a change's leaving hosts, as only some resources retire nodes. */
import { filterKeys, mapValues } from "../../formats/collections.ts";
import type { NodeBinding } from "../ledger/ledger.ts";
import { withHostNames, withLeaving } from "./change-edits.ts";
import {
  type HostNames,
  type KnownHosts,
  hasOperation,
  leavingHosts,
  leavingNodes,
  retiredNodeBindings,
} from "./change-hosts.ts";

export type NodeBindings = Readonly<Record<string, NodeBinding>>;

export const leavingNodeNames = (change: KnownHosts): string[] => Object.keys(leavingNodes(change));

export const isLeavingNode = (name: string, change: KnownHosts): boolean => Object.hasOwn(leavingNodes(change), name);

export const mergeLeavingNodes = <T extends KnownHosts>(change: T): T =>
  hasOperation(change, "nodeRemoval")
    ? withLeaving(change, { ...leavingHosts(change), ...leavingNodes(change) })
    : change;

export const withoutLeavingNodes = <T extends KnownHosts>(change: T): T =>
  hasOperation(change, "nodeRemoval")
    ? withLeaving(
        change,
        filterKeys(leavingHosts(change), (name) => !isLeavingNode(name, change)),
      )
    : change;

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
