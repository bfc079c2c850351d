/** After a blocked drain, uncordons the leaving master, restores its server lines, and starts its controllers again. */
import { editPools } from "../../actions/pools/apply-edit-and-reload.ts";
import { planBalancerReturn } from "../../actions/pools/plan-out-of-service.ts";
import { moveManifestBack, waitForPort } from "../../actions/static-pods/apply.ts";
import { uncordonCommand } from "../../cluster/commands.ts";
import { controllersPod, masterPaths } from "../../cluster/paths.ts";
import type { StepContext } from "../../engine/lifecycle/session.ts";
import { requireChangeAllowed } from "../../engine/lifecycle/step-context.ts";
import { withLeaving, withStaying } from "../../engine/model/change-edits.ts";
import { stayingHosts, stayingMasters } from "../../engine/model/change-hosts.ts";
import { deviationsOf, poolsList, wasUnlisted } from "../../engine/model/deviations.ts";
import { nodeNameOf } from "../../engine/model/identity.ts";
import { isApiBalancer } from "../../engine/model/pools.ts";
import type { Change } from "../../engine/model/world.ts";
import { asMasters } from "../../formats/roles.ts";
import { explanationText, explanationsOf } from "../../formats/text/explained-error.ts";
import { pulumiCli } from "../../formats/text/own-command.ts";
import { uncordonNode } from "./apply-scheduling.ts";
import type { DrainRollback } from "./plan.ts";

interface RollbackOutcome {
  readonly message: string;
  /** What the user must do to keep the host, if this part was not rolled back. */
  readonly manualStep?: string;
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
  const hostList = names.join(", ");
  const outcomes = [await makeSchedulable(context, node, rollback.uncordon)];
  for (const [balancer, { kind }] of Object.entries(context.change.settings.loadBalancers))
    if (kind === "command")
      outcomes.push({
        message: `Your custom command removed ${hostList} from the pool of ${balancer}, and that was NOT rolled back.`,
        manualStep: `Add ${hostList} back to the pool of ${balancer}.`,
      });
    else outcomes.push(...(await returnToBalancer(context, balancer, rollback)));
  for (const name of names) outcomes.push(await startControllers(context, name));
  const manualSteps = outcomes.flatMap(({ manualStep }) => manualStep ?? []);
  const up = `\`${pulumiCli("up")}\``;
  const addBackText = `back to \`openshift-masters:masters\` and run ${up}.`;
  const isSingle = names.length === 1;
  return {
    details: ["Result of rolling back the earlier steps:", ...outcomes.map(({ message }) => `- ${message}`)],
    fix: [
      `To retire ${hostList}, fix the problem that stopped the drain, and run ${up} again. The next run repeats the steps that were rolled back.`,
      ...(manualSteps.length === 0
        ? [`To keep ${hostList}, add ${isSingle ? "its entry" : "their entries"} ${addBackText}`]
        : [
            `To keep ${hostList}, do these steps in order:`,
            ...manualSteps.map((text) => `- ${text}`),
            `- Add the ${isSingle ? "entry" : "entries"} of ${hostList} ${addBackText}`,
          ]),
    ],
  };
}

/** Quotes an error without its fix, which would compete with the manual steps. */
const describeCause = (error: unknown): string =>
  `Cause: ${explanationsOf(error)
    .map((cause) => explanationText({ ...cause, fix: undefined }))
    .join(" ")}`;

export const restoreServerLinesAdvice = (hostList: string, balancerList: string): string =>
  `Add any missing server lines of ${hostList} to the haproxy configuration on ${balancerList}, and reload haproxy. Look for the old lines in files such as haproxy.cfg.before-*, in the same folder as the configuration.`;

async function returnToBalancer(
  context: StepContext,
  balancer: string,
  rollback: DrainRollback,
): Promise<RollbackOutcome[]> {
  const { change, session } = context;
  const names = Object.keys(rollback.hosts).filter((name) => !wasUnlisted(name, change, poolsList, balancer));
  if (names.length === 0) return [];
  const revertedChange: Change = withLeaving(
    withStaying(change, { ...stayingHosts(change), ...asMasters(rollback.hosts) }),
    {},
  );
  try {
    session.forget();
    const { world } = await session.collectFacts(revertedChange);
    if (!isApiBalancer(balancer, world, change)) return [];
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
          message: `${name} is still OUT of the pools of ${balancer}. Its server lines could not be restored. Cause: ${reason}`,
          manualStep: restoreServerLinesAdvice(name, balancer),
        };
      return {
        message:
          step === undefined
            ? `${name} is still in the pools of ${balancer}, so nothing had to be rolled back there.`
            : `${name} is back in the pools of ${balancer} (${howVerifiedText}).`,
      };
    });
  } catch (error) {
    const hostList = names.join(", ");
    return [
      {
        message: `${hostList} may still be OUT of the pools of ${balancer}. ${describeCause(error)}`,
        manualStep: restoreServerLinesAdvice(hostList, balancer),
      },
    ];
  }
}

async function startControllers(context: StepContext, host: string): Promise<RollbackOutcome> {
  if (deviationsOf(host, context.change).controllersOff)
    return { message: `The controllers on ${host} stay disabled, as before its retirement.` };
  try {
    await requireChangeAllowed(context);
    await moveManifestBack(context, host, controllersPod.manifest);
    await waitForPort(context, host, controllersPod.port, "open");
    return { message: `The controllers on ${host} are running again.` };
  } catch (error) {
    return {
      message: `The controllers on ${host} could NOT be started again. ${describeCause(error)}`,
      manualStep: `Log in to ${host}. If ${controllersPod.manifest} is still in ${masterPaths.disabled}, move it to ${masterPaths.pods}. If the controllers do not start, check the node service and the logs of the static pods.`,
    };
  }
}

export async function makeSchedulable(
  context: StepContext,
  node: string,
  shouldUncordon: boolean,
): Promise<RollbackOutcome> {
  const command = `\`${uncordonCommand(nodeNameOf(node, context.change))}\``;
  if (!shouldUncordon)
    return {
      message: `${node} stays cordoned, as it was before this run.`,
      manualStep: `If you want new pods to be scheduled on ${node}, run ${command}.`,
    };
  try {
    await requireChangeAllowed(context);
    await uncordonNode(context, stayingMasters(context.change)[0] ?? "", node);
    return { message: `${node} is schedulable again.` };
  } catch (error) {
    return {
      message: `${node} could NOT be uncordoned. ${describeCause(error)}`,
      manualStep: `Fix what kept ${node} cordoned, then run ${command}.`,
    };
  }
}
