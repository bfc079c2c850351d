/** Checks for hosts that were replaced or dropped since the last `up`. */
import { forgottenBalancerRisk } from "../../engine/ledger/shared-balancers.ts";
import {
  allWithRole,
  leavesAs,
  leavingHosts,
  leavingMasters,
  leavingMembers,
  retiringHosts,
  returningHosts,
} from "../../engine/model/change-hosts.ts";
import { type PreflightResult, capitalizeReason } from "../../engine/model/check-result.ts";
import type { Change, World } from "../../engine/model/world.ts";
import { isCloneOf, machineConfirmation } from "../../formats/machines.ts";
import { pulumiCli } from "../../formats/text/own-command.ts";
import { type Remedy, Refusal, refusalTexts } from "../../formats/text/refusal.ts";
import {
  type ComparedIdentity,
  type IdentityKind,
  type LastUpState,
  currentIdentities,
  describeIdChange,
  identityChangeRisks,
  identityRiskOf,
  isNewIdAccepted,
  isNewMaster,
  deletedBalancers,
} from "../host-identities.ts";
import { hostEntryYaml } from "../list-of-masters/advice.ts";

const identityKinds = Object.keys(identityChangeRisks) as readonly IdentityKind[];

/**
 * Refuses a different machine at a known address. If any host leaves, it also refuses a replaced etcd member.
 * Both can be acknowledged only for a remaining host: for a leaving host, the run would retire the replacement.
 */
export function checkChangedHosts(world: World, change: Change, lastUp: LastUpState): PreflightResult {
  const { identities, before } = lastUp;
  const currentIds = Object.entries(currentIdentities(world, change)).filter(
    ([name]) => !isNewMaster(name, change, before) && returningHosts(change)[name]?.isReinstalled !== true,
  );
  const comparisons = currentIds.flatMap(([name, seen]) =>
    identityKinds.map((what): ComparedIdentity => ({ name, what, seen, stored: identities[name] ?? {} })),
  );
  const refuseChangedIds = (idKind: IdentityKind) =>
    comparisons.flatMap((compared) => (compared.what === idKind ? compareIdentity(compared, change, lastUp) : []));
  const masters = leavingMasters(change);
  const hasRemoval = masters.length + leavingMembers(change).length > 0;
  const forgottenBalancers = deletedBalancers(world, change, identities).filter(
    (name) => !change.settings.acknowledge.includes(forgottenBalancerRisk(name)),
  );
  const balancerRefusals = forgottenBalancers.map(
    (name) =>
      new Refusal(
        "balancer-forgotten",
        {
          summary: `The load balancer ${name} was deleted from the stack configuration.`,
          details: `This run would not update the load balancer, so its pools would still contain ${masters.join(", ")} after the retirement.`,
          fix: [
            `Put the entry of ${name} back in \`openshift-masters:loadBalancers\`.`,
            `If no client uses this load balancer any more, acknowledge \`${forgottenBalancerRisk(name)}\` instead.`,
          ],
        },
        { about: name, risks: [forgottenBalancerRisk(name)], remedies: ["undo-edit"] },
      ),
  );
  return {
    refusals: [
      ...refuseChangedIds("machine"),
      ...(hasRemoval ? refuseChangedIds("member") : []),
      ...(masters.length > 0 ? balancerRefusals : []),
    ],
    transient: [],
    notes: hasRemoval ? [] : refusalTexts(refuseChangedIds("member")),
    left: Object.keys(returningHosts(change)).flatMap((master) =>
      forgottenBalancers.map(
        (name) =>
          `If the load balancer ${name} is still in use, add ${master} to its pools manually. This run does not update ${name}, because it is no longer in the stack configuration.`,
      ),
    ),
  };
}

function compareIdentity(compared: ComparedIdentity, change: Change, { acknowledgedRisks }: LastUpState) {
  const { name, what: idKind, seen } = compared;
  const difference = describeIdChange(compared);
  if (difference === undefined) return [];
  const details = `${capitalizeReason(difference)}, which the last run saw.`;
  // A master that only leaves etcd stays in the cluster, so a change of its machine id can be acknowledged.
  const isHostLeaving =
    idKind === "machine" ? retiringHosts(change).includes(name) : leavesAs(name, change, "master", "etcd");
  if (!isHostLeaving && isNewIdAccepted(change, compared, acknowledgedRisks)) return [];
  const address = allWithRole(change, "master", "etcd")[name];
  const hostLabel = address === undefined ? name : `${name} (${address})`;
  const risk = identityRiskOf(idKind, name);
  const { acknowledge } = change.settings;
  const wasRiskUsed = acknowledge.includes(risk);
  const newId = idKind === "machine" && seen.machine ? machineConfirmation(seen.machine, 8) : seen.member?.slice(0, 8);
  const requiredRisk = wasRiskUsed ? `${risk}:${newId ?? ""}` : risk;
  const acknowledgeHint = wasRiskUsed
    ? `acknowledge \`${requiredRisk}\`. The \`${risk}\` that is already in the list was used for an earlier replacement, and does not apply again.`
    : `acknowledge \`${requiredRisk}\`. You can remove the acknowledgement after the next successful run.`;
  const { summary, ifUnexpected, ifExpected } =
    idKind === "machine"
      ? {
          summary: `${hostLabel} is a different machine now.`,
          ifUnexpected: "If its address in the stack configuration is wrong, correct it.",
          ifExpected:
            seen.machine && isCloneOf(seen.machine, compared.stored.machine)
              ? "If you reinstalled or renamed the host, or changed its hardware"
              : "If you reinstalled the host",
        }
      : {
          summary: `The etcd member on ${hostLabel} has been replaced.`,
          ifUnexpected: "If you did not expect this, find out who replaced the member.",
          ifExpected: "If it was replaced on purpose",
        };
  const code = identityChangeRisks[idKind];
  if (isHostLeaving) {
    const { consequence, fix, remedies } = replacementRemedy(name, change, [idKind]);
    return [new Refusal(code, { summary, details: [details, consequence], fix }, { about: name, remedies })];
  }
  const fix = [ifUnexpected, `${ifExpected}, ${acknowledgeHint}`];
  return [new Refusal(code, { summary, details, fix }, { about: name, risks: [requiredRisk] })];
}

/** Explains why the machine that has replaced a master is not retired, and how to retire it. */
export function replacementRemedy(
  name: string,
  change: Change,
  idKinds: readonly IdentityKind[],
): { consequence: string; fix: string[]; remedies: Remedy[] } {
  const risks = idKinds.map((kind) => `\`${identityRiskOf(kind, name)}\``).join(" and ");
  const upAdvice = `Then ${risks === "" ? "" : `add ${risks} to \`openshift-masters:acknowledge\` and `}run \`${pulumiCli("up")}\`, so that the replacement is recorded.`;
  if (!retiringHosts(change).includes(name))
    return {
      consequence:
        "You set `etcd: false` to remove the old etcd member. This run would remove the new member instead, so you must first confirm the replacement.",
      fix: [
        `Remove \`etcd: false\` from the entry of ${name}. ${upAdvice}`,
        "To remove the new member too, set `etcd: false` again afterwards.",
      ],
      remedies: [{ do: "keep-etcd", hosts: [name] }],
    };
  const list = leavingMasters(change).includes(name) ? "masters" : "etcd.hosts";
  const role = list === "masters" ? "master" : "etcd host";
  return {
    consequence: `You deleted the entry to retire the old ${role}. This run would retire the new ${role} instead, so you must first confirm the replacement.`,
    fix: [
      `Put the entry of ${name} back in \`openshift-masters:${list}\`:`,
      hostEntryYaml(name, leavingHosts(change)[name]?.address ?? ""),
      `${upAdvice} To retire the replacement too, delete the entry again afterwards.`,
    ],
    remedies: [{ do: "declare", host: name, list, address: leavingHosts(change)[name]?.address }],
  };
}
