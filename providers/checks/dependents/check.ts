/** Reports what depends on each leaving host, and refuses to lose data or services unless the user acknowledges it. */
import { isCordonedOrOutOfPool } from "../../actions/drain/node-status.ts";
import { formatTakenIp, planEgressRestore } from "../../actions/remembered-egress.ts";
import { isManifestDisabled } from "../../cluster/master/facts.ts";
import { apiPod, controllersPod } from "../../cluster/paths.ts";
import { type Ledger, isRemoval, isUnfinished, listOperations, updateOperations } from "../../engine/ledger/ledger.ts";
import { leavesAs, returningHosts } from "../../engine/model/change-hosts.ts";
import {
  type PreflightCheck,
  type PreflightResult,
  capitalizeReason,
  mergeCheckResults,
} from "../../engine/model/check-result.ts";
import type { Dependents, Loss } from "../../engine/model/dependent.ts";
import { nodeNameOf } from "../../engine/model/identity.ts";
import { hasMember } from "../../engine/model/members.ts";
import { isLeavingNode } from "../../engine/model/nodes.ts";
import { type Change, type World, cannotBeDrained } from "../../engine/model/world.ts";
import { groupBy } from "../../formats/collections.ts";
import { ifReachable } from "../../formats/facts.ts";
import { escapeAsOneLine, escapeControls } from "../../formats/text/quote.ts";
import { Refusal } from "../../formats/text/refusal.ts";
import { findDependents, hostsLeavingCluster } from "./dependents.ts";

export const resumedRetirements = (storedLedger: Ledger): string[] =>
  listOperations(storedLedger).flatMap(({ name, operation }) =>
    isRemoval(operation) && isUnfinished(operation) ? [name] : [],
  );

export const checkDependents = (world: World, change: Change, resumed: readonly string[]): Partial<PreflightResult> =>
  mergeCheckResults(hostsLeavingCluster(change).map((name) => checkHost(name, world, change, resumed.includes(name))));

/**
 * Stores what depends on each leaving host, for the plan summary and the report. Once a retirement has begun, earlier
 * findings are kept, because the data of an evicted pod can no longer be found through that pod.
 * @param change must list the leaving nodes among its leaving hosts
 */
export function withRecordedDependents(
  ledger: Ledger,
  world: World,
  change: Change,
  resumed: readonly string[],
): Ledger {
  const names = new Set(hostsLeavingCluster(change));
  return updateOperations(ledger, ({ name, operation }) => {
    if (!names.has(name) || !isRemoval(operation) || operation.state !== "open") return undefined;
    const earlierFindings = hasRetirementBegun(name, world, change, resumed.includes(name)) ? operation.dependents : [];
    const newFindings = formatDependents(name, findDependents(name, world, change));
    const dependents = [...new Set([...(earlierFindings ?? []), ...newFindings])];
    return { dependents: dependents.length > 0 ? dependents : undefined };
  });
}

const formatDependents = (name: string, { found, unchecked }: Dependents): string[] =>
  [...found.map(({ relation }) => `${name} ${relation}`), ...unchecked.map(({ text }) => text)].map((line) =>
    escapeAsOneLine(line),
  );

/** Refused in a half-finished retirement too, because an address can move at any time, and keys are destroyed last. */
const isLateLoss = ({ risk }: Loss): boolean => /^(?:address|key)-lost:/.test(risk);

function checkHost(name: string, world: World, change: Change, isResumed: boolean): Partial<PreflightResult> {
  const { found, unchecked } = findDependents(name, world, change);
  const isUndrainable = cannotBeDrained(name, world, change);
  const hasBegun = hasRetirementBegun(name, world, change, isResumed);
  // A half-drained node can safely stay as it is, whereas finishing its drain would stop the last router.
  const isAlwaysBlocking = (loss: Loss): boolean =>
    (isLateLoss(loss) && !isUndrainable) || (loss.isInfrastructure === true && isLeavingNode(name, change));
  const isRefused = <T extends { readonly loss?: Loss }>(item: T): item is T & { readonly loss: Loss } =>
    item.loss !== undefined &&
    !change.settings.acknowledge.includes(item.loss.risk) &&
    (isAlwaysBlocking(item.loss) || !(isUndrainable || hasBegun));
  const lossGroups = [...groupBy(found.filter(isRefused), ({ loss }) => loss.risk).values()];
  return {
    refusals: lossGroups.map((group) => {
      const relations = group.map(({ relation }) => relation);
      const remedy = [...new Set(group.map(({ loss }) => loss.remedy))].join(" ");
      const problem = {
        summary: `Retiring ${name} would lose data or stop a service.`,
        details: relations.map((relation) => `${name} ${relation}`),
      };
      return refuseLoss(problem, relations.join(), { ...group[0].loss, remedy });
    }),
    transient: unchecked
      .filter(isRefused)
      .map(({ text, loss }) =>
        refuseLoss({ summary: `Could not check whether it is safe to retire ${name}.`, details: [text] }, name, loss),
      ),
    left: found.flatMap(({ manualStep }) => (manualStep === undefined ? [] : [escapeControls(manualStep)])),
    dependents: formatDependents(name, { found, unchecked }),
  };
}

/** Builds the refusal for a loss. Refusals with the same risk and `subject` are shown only once. */
function refuseLoss(
  { summary, details }: { readonly summary: string; readonly details: readonly string[] },
  subject: string,
  { code, risk, remedy, action }: Loss,
): Refusal {
  const explanation = {
    summary,
    details: details.map(escapeAsOneLine),
    fix: [remedy, `To retire the host anyway, acknowledge \`${risk}\`.`].map((paragraph) => escapeControls(paragraph)),
  };
  return new Refusal(code, explanation, {
    about: `${risk} ${subject}`,
    risks: [risk],
    remedies: action ? [action] : [],
  });
}

/** A run that failed early leaves only the state, and an administrator may cordon a master and stop its controllers. */
export function hasRetirementBegun(name: string, world: World, change: Change, isResumed: boolean): boolean {
  const facts = ifReachable(world.hosts[name]);
  if (!leavesAs(name, change, "node"))
    return hasMember(name, world, change) === false || (isResumed && facts?.etcd?.healthy !== true);
  if (ifReachable(world.cluster)?.nodes.every((node) => node.name !== name)) return true;
  if (isLeavingNode(name, change)) return isResumed;
  const isOff = ({ manifest }: { manifest: string }): boolean => !!facts && isManifestDisabled(facts, manifest);
  const isOutOfService = isCordonedOrOutOfPool(name, world, change);
  if (isResumed) return isOutOfService || isOff(controllersPod);
  return isOutOfService && isOff(controllersPod) && isOff(apiPod);
}

/** Reports the egress IPs that cannot be given back to a returning master. */
export const checkReturningEgress: PreflightCheck = (world, change) =>
  mergeCheckResults(
    Object.entries(returningHosts(change)).map(([name, master]) => {
      if (master.egress === undefined || !master.wasOut || world.egress === undefined) return {};
      if ("unknown" in world.egress) {
        const explanation = {
          summary: `Could not check whether ${name} can get its egress IPs back.`,
          details: [
            `${name} had egress IPs before it was retired, and another node may use them now.`,
            capitalizeReason(world.egress.unknown),
          ],
          fix: "Try again. If the error repeats, check that `oc get hostsubnets,netnamespaces` prints a complete list on the masters.",
        };
        return { transient: [new Refusal("egress-query-failed", explanation, { about: name })] };
      }
      const { taken } = planEgressRestore(nodeNameOf(name, change), master.egress, world.egress);
      return { notes: taken.map((ip) => `${name}: ${formatTakenIp(ip)}`) };
    }),
  );
