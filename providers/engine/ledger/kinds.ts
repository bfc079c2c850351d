/** An operation keeps the kind that it began with. Its phase also depends on what the cluster shows now. */
import { clusterTraceOf } from "../model/foreign-machines.ts";
import { hasMember } from "../model/members.ts";
import type { Observation } from "../model/world.ts";
import { type ListedOperation, isReturn } from "./ledger.ts";
import type { OperationKind } from "./schema.ts";

/** In a `late return`, the master's Node is back. In a `late rejoin`, the etcd member has already been added. */
export type OperationPhase = OperationKind | "late return" | "late rejoin";

export function operationPhase({ name, operation }: ListedOperation, { world, change }: Observation): OperationPhase {
  if (operation.kind === "rejoin" && hasMember(name, world, change) !== false) return "late rejoin";
  const isBack = isReturn(operation) && clusterTraceOf(name, world, change).node?.returned === operation.left;
  return isBack ? "late return" : operation.kind;
}
