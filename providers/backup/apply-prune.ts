/** The step that deletes old backups once this run's set can replace them. */
import type { StepContext } from "../engine/lifecycle/session.ts";
import { remoteHostOf } from "../engine/lifecycle/step-context.ts";
import type { Step } from "../engine/model/step.ts";
import { messageOf } from "../formats/text/refusal.ts";
import { takingTurns } from "../remote/machine/concurrently.ts";
import { lastDrillsIn } from "./drill/collect-last-drills.ts";
import { type PruneOptions, removeExpiredBackups } from "./store/retention.ts";

export interface PruneOrder extends Omit<PruneOptions, "spared"> {
  /** If true, old backups are deleted only after this run's set has booted in a drill. */
  readonly drill: boolean;
}

/** Never throws. The new backups are already safe, so a failure here is only a warning. */
export async function pruneBackups(order: PruneOrder): Promise<void> {
  try {
    const { passed, damaged } = await lastDrillsIn(order.archive);
    if (order.drill && passed?.set !== order.current)
      order.say("this run's set has not booted yet, so no old backup is removed");
    else if (damaged !== undefined)
      order.warn(`Old backups were not removed, because the last set that booted is unknown: ${damaged}`);
    else await removeExpiredBackups({ ...order, spared: passed === undefined ? [] : [passed.set] });
  } catch (error) {
    order.warn(`Old backups were not removed: ${messageOf(error)}`);
  }
}

/** Two resources can reach this step at the same time, so the calls are serialized. */
const inTurn = takingTurns(1);

export function applyPrune(context: StepContext, { outOfService }: Step<"prune">): Promise<void> {
  const { session, change, say } = context;
  const { directory, keep, drill } = change.settings.backup;
  return inTurn(() =>
    pruneBackups({
      archive: session.archive,
      directory,
      keep,
      drill,
      outOfService,
      current: session.set,
      now: Date.now(),
      host: (name) => remoteHostOf(context, name),
      say,
      warn: (text) => session.pages.log.warn(text),
    }),
  );
}
