/**
 * Records which operations (such as retirements) have finished. Preflight cannot read the state of later resources, so
 * a run's last step writes the ids to a file on every master. The file is optional, and never starts an operation.
 */
import { masterPaths } from "../../cluster/paths.ts";
import { ifReachable } from "../../formats/facts.ts";
import { stayingMasters } from "../model/change-hosts.ts";
import type { Step } from "../model/step.ts";
import type { Change, World } from "../model/world.ts";
import { type Ledger, updateOperations } from "./ledger.ts";

declare module "../model/step.ts" {
  interface Steps {
    /** The operation ids differ between a preview and its `up`, so the printed plan does not show them. */
    "record-end": { readonly ids: readonly string[] };
  }
}

/** The line that records an operation as finished on all hosts except those postponed to the next run. */
const followUpMarker = (id: string): string => `${id}+follow-up`;

export const etcHostsMarker = (id: string): string => `${id}+etc-hosts`;

export const finishedMarkers = (ids: readonly string[], hasFollowUp: boolean): string[] =>
  ids.map((id) => (hasFollowUp ? followUpMarker(id) : id));

export function planRecordFinished(change: Change): Step[] {
  const [host] = stayingMasters(change);
  const { operationIds: ids = [] } = change;
  if (host === undefined || ids.length === 0) return [];
  const title = `record that this run is finished, in ${masterPaths.finished} on this master and on all other masters`;
  return [{ do: "record-end", host, ids, title }];
}

/** Returns the markers (mostly ids of finished operations) that are recorded in a file on any declared master. */
export const markersOnMasters = ({ hosts }: World, { settings }: Change): Set<string> =>
  new Set(Object.keys(settings.masters).flatMap((name) => ifReachable(hosts[name])?.finished ?? []));

/** Marks the stored operations as ended if a file on any declared master lists them as finished. */
export function closeFinishedOperations(ledger: Ledger, world: World, change: Change): Ledger {
  const markers = markersOnMasters(world, change);
  return updateOperations(ledger, ({ operation: { id, state } }) => {
    if (state === "superseded") return undefined;
    const hostsCleanedFlag = markers.has(etcHostsMarker(id)) ? ({ hostsCleaned: true } as const) : {};
    if (markers.has(id)) return { ...hostsCleanedFlag, state: "ended" };
    return markers.has(followUpMarker(id)) ? { ...hostsCleanedFlag, followUp: true } : hostsCleanedFlag;
  });
}
