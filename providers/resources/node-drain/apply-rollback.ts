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
import { uncordonNode } from "./apply-scheduling.ts";
import type { DrainRollback } from "./plan.ts";

interface RollbackOutcome {
  readonly done: boolean;
  readonly message: string;
}

/** Puts leaving masters back into service after a blocked drain. The returned messages only claim verified results. */
export async function returnToService(context: StepContext, node: string, rollback: DrainRollback): Promise<string[]> {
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
  const manualStepText = outcomes.every(({ done }) => done) ? "" : "put back by hand what is not back, then ";
  return [
    ...outcomes.map(({ message }) => message),
    `To go on: remove what blocks and run \`pulumi up\` again, which takes ${hostList} out anew. To keep ${hostList}: ${manualStepText}put the line back into openshift-masters:masters and run \`pulumi up\`.`,
  ];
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
    const howVerifiedText = step?.on.stats === undefined ? "proved by the API through it alone" : "proved UP";
    return names.map((name) => {
      const reason = failureByHost[name];
      if (reason !== undefined)
        return {
          done: false,
          message: `${balancer}: ${name} is NOT put back: ${reason}. It stays out of its pools; put its lines back by hand.`,
        };
      const state = step === undefined ? "has its lines there" : `is back in its pools, ${howVerifiedText}`;
      return { done: true, message: `${balancer}: ${name} ${state}.` };
    });
  } catch (error) {
    const message = `${balancer}: NOT put back: ${messageOf(error)}\nLook at it: ${names.join(", ")} may be out of its pools.`;
    return [{ done: false, message }];
  }
}

async function startControllers(context: StepContext, host: string): Promise<RollbackOutcome> {
  try {
    await requireChangeAllowed(context);
    await moveManifestBack(context, host, controllersPod.manifest);
    await waitForPort(context, host, controllersPod.port, "open");
    return { done: true, message: `${host} runs its controllers again.` };
  } catch (error) {
    const manualFix = `move ${controllersPod.manifest} from ${masterPaths.disabled} back to ${masterPaths.pods}`;
    const message = `${host} does NOT run its controllers again: ${messageOf(error)}. There, ${manualFix}.`;
    return { done: false, message };
  }
}

const customBalancerOutcome = (balancer: string, names: readonly string[]): RollbackOutcome => ({
  done: false,
  message: `${balancer}: not put back: your own command was told a pool without ${names.join(", ")}; put that back there yourself.`,
});

export async function makeSchedulable(
  context: StepContext,
  node: string,
  shouldUncordon: boolean,
): Promise<RollbackOutcome> {
  const manualFix = `\`${uncordonCommand(nodeNameOf(node, context.change))}\``;
  if (!shouldUncordon) {
    const message = `${node} stays unschedulable, as it was before this run (${manualFix} changes that).`;
    return { done: false, message };
  }
  try {
    await requireChangeAllowed(context);
    await uncordonNode(context, stayingMasters(context.change)[0] ?? "", node);
    return { done: true, message: `${node} is schedulable again.` };
  } catch (error) {
    return { done: false, message: `${node} is NOT schedulable again: ${messageOf(error)}. Run ${manualFix}.` };
  }
}
