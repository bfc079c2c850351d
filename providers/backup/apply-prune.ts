/** The step that deletes old backups once this run's backup set can replace them. */
import pLimit from "p-limit";
import type { BackupFolder } from "../engine/lifecycle/probes.ts";
import type { StepContext } from "../engine/lifecycle/session.ts";
import { remoteHostOf } from "../engine/lifecycle/step-context.ts";
import type { Step } from "../engine/model/step.ts";
import { messageOf } from "../formats/text/explained-error.ts";
import { Catalogue } from "./store/catalogue.ts";
import { type PruneOptions, removeExpiredBackups } from "./store/retention.ts";

export interface PruneRequest extends Omit<PruneOptions, "keptSets" | "catalogue">, BackupFolder {
  /** If true, old backups are deleted only after this run's backup set has passed a backup drill (a test boot). */
  readonly drill: boolean;
}

/** Deletes expired backups. The new backups are already safe, so a failure is only a warning and is never thrown. */
export async function pruneBackups(request: PruneRequest): Promise<void> {
  try {
    const catalogue = await Catalogue.open(request, { set: request.current, now: request.now });
    const { passed: passedDrill, damaged: readProblem } = catalogue.drills.last;
    if (request.drill && passedDrill?.set !== request.current)
      request.log("keeping all old backups, because this run's backup set has not passed a drill (test boot) yet");
    else if (readProblem !== undefined)
      request.warn(
        `Old backups were not deleted, to protect the last backup that passed a drill (test boot). ${readProblem}`,
      );
    else await removeExpiredBackups({ ...request, catalogue, keptSets: await catalogue.keptSets() });
  } catch (error) {
    request.warn(`Could not delete the old backups. The next backup run tries again. Cause: ${messageOf(error)}`);
  }
}

/** Two resources can prune backups at the same time, so this limiter runs the calls one after another. */
const pruneLimiter = pLimit(1);

export function applyPrune(context: StepContext, { outOfService }: Step<"prune">): Promise<void> {
  const { session, change, log } = context;
  const { directory, keep, drill } = change.settings.backup;
  return pruneLimiter(() =>
    pruneBackups({
      archive: session.archive,
      settings: session.settings,
      directory,
      keep,
      drill,
      outOfService,
      current: session.set,
      now: Date.now(),
      host: (name) => remoteHostOf(context, name),
      log,
      warn: (text) => session.pages.log.warn(text),
    }),
  );
}
