/** Names what an operation does, which follows from its role, its direction and its source. */
import { clusterTraceOf } from "../model/foreign-machines.ts";
import { hasMember } from "../model/members.ts";
import type { Observation } from "../model/world.ts";
import { type ListedOperation, isReturn } from "./ledger.ts";

/**
 * A `reversal` puts a half-retired master back into service. A `completion` adds a working master to the lists and pools
 * that lack it. A `late rejoin` is a rejoin whose etcd member has already been added.
 */
export type OperationKind = "retirement" | "member removal" | "node retirement" | ArrivalKind;
type ArrivalKind = "return" | "reversal" | "replacement" | "rejoin" | "late rejoin" | "completion";

/** @param observed without it, the result is the kind that the operation had when it began */
export function operationKind({ name, role, operation }: ListedOperation, observed?: Observation): OperationKind {
  if (operation.direction === "out")
    return ({ master: "retirement", etcd: "member removal", node: "node retirement" } as const)[role];
  if (role === "etcd")
    return observed && hasMember(name, observed.world, observed.change) !== false ? "late rejoin" : "rejoin";
  if (!isReturn(operation)) return "completion";
  if (observed && clusterTraceOf(name, observed.world, observed.change).node?.returned === operation.left)
    return "completion";
  if (operation.source === "archive") return "replacement";
  return operation.wasOut ? "return" : "reversal";
}
