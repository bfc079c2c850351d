/** Something that is wrong with the cluster, together with the faults of the masters that follow from it. */
import type { HealthComponent } from "../../engine/model/check-result.ts";
import type { Explanation } from "../../formats/text/explained-error.ts";
import type { ManualLocation } from "../../formats/text/own-command.ts";
import { type RefusalCode, manualLocationByCode } from "../../formats/text/refusal-codes.ts";

/** The first paragraph of `fix` is the next thing to do. */
export interface Cause extends Explanation {
  /** The code with which a run is refused for this, or else the faulty part. */
  readonly code: RefusalCode | HealthComponent;
  /** The hosts to repair. */
  readonly hosts: readonly string[];
  /** The parts that may fail on these hosts because of this cause. */
  readonly breaks: readonly HealthComponent[];
  /** The parts that may fail on any master. */
  readonly breaksEverywhere?: readonly HealthComponent[];
  /** Set if the summary describes the state of the whole cluster. */
  readonly isOutage?: true;
  readonly manual: ManualLocation;
}

export const sickMasterGuide = "docs/how-to/retire-a-sick-master.md";

export const causeOfRefusal = (
  { code, explanation }: { readonly code: RefusalCode; readonly explanation: Explanation },
  hosts: readonly string[],
  breaks: readonly HealthComponent[],
): Cause => ({ ...explanation, code, hosts, breaks, manual: manualLocationByCode[code] });

/** Everything that needs a working API server on the master. */
export const partsNeedingApi = ["api", "controllers", "pool", "endpoints"] as const;
export const partsNeedingKubelet = [...partsNeedingApi, "member", "node", "sdn"] as const;
