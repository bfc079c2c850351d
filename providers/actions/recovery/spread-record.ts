/** Gives the record of the last recovery to the hosts that have joined since. Any of them may be the next survivor. */
import { masterPaths } from "../../cluster/paths.ts";
import { rejoiningMasters, returningHosts, stayingAs } from "../../engine/model/change-hosts.ts";
import { isCutOff, lastRecovery, recoveryOfData } from "../../engine/model/recovered-cluster.ts";
import { afterReturn } from "../../engine/model/returns.ts";
import { type Step, inRow } from "../../engine/model/step.ts";
import type { Planner, World } from "../../engine/model/world.ts";
import { filterKeys } from "../../formats/collections.ts";
import { ifReachable } from "../../formats/facts.ts";
import type { RecoveryRecord } from "../../formats/recovery-record.ts";

declare module "../../engine/model/step.ts" {
  interface Steps {
    "copy-recovery": { readonly record: RecoveryRecord };
  }
}

/** @param isJoining true if the host's data will come from the current members */
export function copyRecordSteps(host: string, world: World, isJoining: boolean): Step[] {
  const [last, facts] = [lastRecovery(world), ifReachable(world.hosts[host])];
  if (last?.phase !== "finished" || facts === undefined) return [];
  const hasCurrentData = isJoining || !facts.etcdData || facts.etcd?.healthy === true;
  const after = recoveryOfData(host, world);
  const isKnown =
    facts.recovery?.id === last.id && facts.recovery.phase === "finished" && !(host in facts.recovery.lost);
  if (isKnown && (!hasCurrentData || after === last.id)) return [];
  const lost = filterKeys(last.lost, (name) => name !== host);
  const record = { ...last, lost, dataAfter: hasCurrentData ? {} : { [host]: after ?? "" } };
  const title = `copy the record of the recovery ${last.id} to ${masterPaths.recovery}`;
  return [{ do: "copy-recovery", host, record, title }];
}

/** A host that joins etcd gets the record before it joins. */
export const planRecordCopies: Planner = (world, change) =>
  Object.keys(stayingAs(afterReturn(change), "master", "etcd"))
    .filter((host) => !rejoiningMasters(change).includes(host))
    .filter((host) => returningHosts(change)[host]?.roles.includes("etcd") !== true)
    .filter((host) => host in returningHosts(change) || !isCutOff(host, world))
    .flatMap((host) => inRow("recovery", copyRecordSteps(host, world, false)));
