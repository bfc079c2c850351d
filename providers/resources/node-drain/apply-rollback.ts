/** After a blocked drain, uncordons the leaving master, restores its server lines, and starts its controllers again. */
import { editPools } from "../../actions/pools/apply-edit-and-reload.ts";
import { planBalancerReturn } from "../../actions/pools/plan-put-back.ts";
import { moveManifestBack, waitForPort } from "../../actions/static-pods/apply.ts";
import { uncordonCommand } from "../../cluster/commands.ts";
import { controllersPod, masterPaths } from "../../cluster/paths.ts";
import type { StepContext } from "../../engine/lifecycle/session.ts";
import { requireChangeAllowed } from "../../engine/lifecycle/step-context.ts";
import { withLeaving, withStaying } from "../../engine/model/change-edits.ts";
import { stayingHosts, stayingMasters } from "../../engine/model/change-hosts.ts";
import { nodeNameOf } from "../../engine/model/identity.ts";
import type { Change } from "../../engine/model/world.ts";
import { asMasters } from "../../formats/roles.ts";
import { messageOf } from "../../formats/text/explained-error.ts";
import { pulumiCli } from "../../formats/text/own-command.ts";
import { uncordonNode } from "./apply-scheduling.ts";
import type { DrainRollback } from "./plan.ts";

interface RollbackOutcome {
  readonly done: boolean;
  readonly message: string;
}

/** The state of a host after a blocked drain, and what the user can do next. */
export interface DrainAftermath {
  readonly details: readonly string[];
  readonly fix: readonly string[];
}

/** Puts leaving masters back into service after a blocked drain. The returned messages only claim verified results. */
export async function returnToService(
  context: StepContext,
  node: string,
  rollback: DrainRollback,
): Promise<DrainAftermath> {
  const names = Object.keys(rollback.hosts);
  const outcomes = [await makeSchedulable(context, node, rollback.uncordon)];
  for (const [balancer, { kind }] of Object.entries(context.change.settings.loadBalancers))
    outcomes.push(
      ...(kind === "command"
        ? [customBalancerOutcome(balancer, names)]
        : await returnToBalancer(context, balancer, rollback)),
    );
  for (const name of names) outcomes.push(await startControllers(context, name));
  const hostList = names.join(", ");
  const manualStepText = outcomes.every(({ done }) => done) ? "" : "do the manual steps listed above, then ";
  const up = `\`${pulumiCli("up")}\``;
  return {
    details: ["Result of rolling back the earlier steps:", ...outcomes.map(({ message }) => `- ${message}`)],
    fix: [
      `To retire ${hostList}, fix what blocks the drain and run ${up} again. The next run repeats the steps that were rolled back.`,
      `To keep ${hostList}, ${manualStepText}add ${names.length === 1 ? "its entry" : "their entries"} back to \`openshift-masters:masters\` and run ${up}.`,
    ],
  };
}

async function returnToBalancer(
  context: StepContext,
  balancer: string,
  rollback: DrainRollback,
): Promise<RollbackOutcome[]> {
  const { change, session } = context;
  const names = Object.keys(rollback.hosts);
  const revertedChange: Change = withLeaving(
    withStaying(change, { ...stayingHosts(change), ...asMasters(rollback.hosts) }),
    {},
  );
  try {
    session.forget();
    const { world } = await session.collectFacts(revertedChange);
    const { step, missingHosts: failureByHost } = planBalancerReturn(
      world,
      revertedChange,
      balancer,
      rollback.knownLines[balancer] ?? {},
      names,
    );
    if (step !== undefined) {
      context.log(`${balancer}: ${step.title}`);
      await requireChangeAllowed(context);
      await editPools({ ...context, change: revertedChange }, step);
    }
    const howVerifiedText =
      step?.on.stats === undefined ? "verified only by an API request through the load balancer" : "verified as UP";
    return names.map((name) => {
      const reason = failureByHost[name];
      if (reason !== undefined)
        return {
          done: false,
          message: `${name} is still OUT of the pools of ${balancer}, because its server lines could not be restored. Restore them manually. ${reason}`,
        };
      const state =
        step === undefined
          ? `still has its server lines on ${balancer}`
          : `is back in the pools of ${balancer} (${howVerifiedText})`;
      return { done: true, message: `${name} ${state}.` };
    });
  } catch (error) {
    const message = `${names.join(", ")} may still be OUT of the pools of ${balancer}. Check the server lines on ${balancer}, and restore any that are missing. ${messageOf(error)}`;
    return [{ done: false, message }];
  }
}

async function startControllers(context: StepContext, host: string): Promise<RollbackOutcome> {
  try {
    await requireChangeAllowed(context);
    await moveManifestBack(context, host, controllersPod.manifest);
    await waitForPort(context, host, controllersPod.port, "open");
    return { done: true, message: `The controllers on ${host} are running again.` };
  } catch (error) {
    const manualFix = `move ${controllersPod.manifest} from ${masterPaths.disabled} back to ${masterPaths.pods}`;
    const message = `The controllers on ${host} could NOT be started again. On that host, ${manualFix}. ${messageOf(error)}`;
    return { done: false, message };
  }
}

const customBalancerOutcome = (balancer: string, names: readonly string[]): RollbackOutcome => ({
  done: false,
  message: `Your custom command removed ${names.join(", ")} from the pool of ${balancer}, and that was NOT rolled back. Restore that pool manually.`,
});

export async function makeSchedulable(
  context: StepContext,
  node: string,
  shouldUncordon: boolean,
): Promise<RollbackOutcome> {
  const manualFix = `\`${uncordonCommand(nodeNameOf(node, context.change))}\``;
  if (!shouldUncordon) {
    const message = `${node} stays cordoned, as it was before this run. To uncordon it, run ${manualFix}.`;
    return { done: false, message };
  }
  try {
    await requireChangeAllowed(context);
    await uncordonNode(context, stayingMasters(context.change)[0] ?? "", node);
    return { done: true, message: `${node} is schedulable again.` };
  } catch (error) {
    return {
      done: false,
      message: `${node} could NOT be uncordoned. Run ${manualFix}. ${messageOf(error)}`,
    };
  }
}
