/** Checks for hosts that were replaced or dropped since the last `up`, and for unnecessary acknowledgements. */
import { forgottenBalancerRisk } from "../../engine/ledger/shared-balancers.ts";
import {
  allWithRole,
  leavesAs,
  leavingHosts,
  leavingMasters,
  leavingMembers,
  retiringHosts,
  returningHosts,
  stayingHosts,
} from "../../engine/model/change-hosts.ts";
import type { PreflightResult, PreflightCheck } from "../../engine/model/check-result.ts";
import type { Change, World } from "../../engine/model/world.ts";
import { hasRole } from "../../formats/roles.ts";
import { Refusal, refusalTexts } from "../../formats/text/refusal.ts";
import {
  type IdentityKind,
  type LastUpState,
  identityChangeRisks,
  identityRiskOf,
  currentIdentities,
  isNewIdAccepted,
  isNewMaster,
  undeclaredBalancers,
} from "../host-identities.ts";

const identityKinds = Object.keys(identityChangeRisks) as readonly IdentityKind[];

/**
 * Refuses a different machine at a known address. If any host leaves, it also refuses a replaced etcd member.
 * Both can be acknowledged only for a remaining host: for a leaving host, the run would retire the replacement.
 */
export function checkChangedHosts(world: World, change: Change, lastUp: LastUpState): PreflightResult {
  const { identities, before } = lastUp;
  const currentIds = Object.entries(currentIdentities(world, change)).filter(
    ([name]) => !isNewMaster(name, change, before) && returningHosts(change)[name]?.anew !== true,
  );
  const refuseChangedIds = (idKind: IdentityKind) =>
    currentIds.flatMap(([name, currentId]) =>
      compareIdentity(
        { name, idKind, storedId: identities[name]?.[idKind], currentId: currentId[idKind] },
        change,
        lastUp,
      ),
    );
  const masters = leavingMasters(change);
  const hasRemoval = masters.length + leavingMembers(change).length > 0;
  const forgottenBalancers = undeclaredBalancers(world, change, identities).filter(
    (name) => !change.settings.acknowledge.includes(forgottenBalancerRisk(name)),
  );
  const balancerRefusals = forgottenBalancers.map(
    (name) =>
      new Refusal(
        "balancer-forgotten",
        `the load balancer ${name} is no longer declared, so its pools would keep ${masters.join(", ")}: put its line back into openshift-masters:loadBalancers, or, if it serves nobody any more, acknowledge \`${forgottenBalancerRisk(name)}\``,
        { about: name, risks: [forgottenBalancerRisk(name)] },
      ),
  );
  // Report acknowledgements that are no longer needed, because they might hide the next unexpected change.
  const unneededRiskNotes = currentIds.flatMap(([name, currentId]) =>
    identityKinds.flatMap((idKind) => {
      const risk = identityRiskOf(idKind, name);
      const entries = change.settings.acknowledge.filter((entry) => entry === risk || entry.startsWith(`${risk}:`));
      return currentId[idKind] !== undefined && currentId[idKind] === identities[name]?.[idKind]
        ? entries.map((entry) => `\`${entry}\` is acknowledged and needed no more: take it out of acknowledge`)
        : [];
    }),
  );
  return {
    refusals: [
      ...refuseChangedIds("machine"),
      ...(hasRemoval ? refuseChangedIds("member") : []),
      ...(masters.length > 0 ? balancerRefusals : []),
    ],
    transient: [],
    notes: [...(hasRemoval ? [] : refusalTexts(refuseChangedIds("member"))), ...unneededRiskNotes],
    left: Object.keys(returningHosts(change)).flatMap((master) =>
      forgottenBalancers.map(
        (name) => `the load balancer ${name} is no longer declared: if it is in use, add ${master} to its pools`,
      ),
    ),
  };
}

/** Matches the risks that apply to the removal of one host, and captures the host's name. */
const removalRiskPattern = /^(?:host-gone|evict-bare-pods|local-data|lost-replicas):(.*)$/;

/** Warns if a removal risk is acknowledged for a host that stays, since it would go unnoticed at a later retirement. */
export const checkEarlyAcknowledgements: PreflightCheck = (_world, change) => ({
  notes: change.settings.acknowledge.flatMap((risk) => {
    const [, name = ""] = removalRiskPattern.exec(risk) ?? [];
    const mayLeave =
      name in change.settings.etcd.hosts || (change.settings.retireNodes && name in change.settings.nodes);
    if (!hasRole({ ...stayingHosts(change), ...returningHosts(change) }, name, "master") && !mayLeave) return [];
    return `\`${risk}\` is acknowledged, and ${name} stays: take it out of acknowledge, or the risk passes unnoticed when it leaves`;
  }),
});

interface ComparedIdentity {
  readonly name: string;
  readonly idKind: IdentityKind;
  readonly storedId: string | undefined;
  readonly currentId: string | undefined;
}

function compareIdentity(
  { name, idKind, storedId, currentId }: ComparedIdentity,
  change: Change,
  { acknowledgedRisks }: LastUpState,
) {
  if (storedId === undefined || currentId === undefined || storedId === currentId) return [];
  // A master that only leaves etcd stays in the cluster, so a change of its machine id can be acknowledged.
  const isHostLeaving =
    idKind === "machine" ? retiringHosts(change).includes(name) : leavesAs(name, change, "master", "etcd");
  if (!isHostLeaving && isNewIdAccepted(change, { what: idKind, name, is: currentId }, acknowledgedRisks)) return [];
  const address = allWithRole(change, "master", "etcd")[name];
  const hostLabel = address === undefined ? name : `${name} (${address})`;
  const risk = identityRiskOf(idKind, name);
  const { acknowledge } = change.settings;
  const wasRiskUsed = acknowledge.includes(risk);
  const requiredRisk = wasRiskUsed ? `${risk}:${currentId.slice(0, 8)}` : risk;
  const acknowledgeHint = wasRiskUsed
    ? `\`${risk}\` was acknowledged for the one before: to accept this one, acknowledge \`${requiredRisk}\``
    : `acknowledge \`${requiredRisk}\` until the next \`pulumi up\` is through`;
  const idChangeText = `${idKind === "machine" ? "its machine id" : "its id"} is ${currentId}, and was ${storedId}`;
  const subject =
    idKind === "machine"
      ? `${hostLabel} is another machine than at the last \`pulumi up\`: ${idChangeText}`
      : `the etcd member of ${hostLabel} is another than at the last \`pulumi up\`: ${idChangeText}`;
  const code = identityChangeRisks[idKind];
  if (isHostLeaving)
    return [new Refusal(code, `${subject}. ${replacementRemedy(name, change, [idKind])}`, { about: name })];
  const text =
    idKind === "machine"
      ? `${subject}. If that address is wrong, correct it; if the host was installed anew, ${acknowledgeHint}`
      : `${subject}. If nobody replaced it, find out who did; if it was replaced on purpose, ${acknowledgeHint}`;
  return [new Refusal(code, text, { about: name, risks: [requiredRisk] })];
}

/** Explains how to retire the machine that has replaced a master. */
export function replacementRemedy(name: string, change: Change, idKinds: readonly IdentityKind[]): string {
  const risks = idKinds.map((kind) => `\`${identityRiskOf(kind, name)}\``).join(" and ");
  const upAdvice = `run \`pulumi up\`${risks === "" ? "" : ` with ${risks} acknowledged`}`;
  if (!retiringHosts(change).includes(name))
    return `The replacement is not taken out instead of the old member. Take \`etcd: false\` out of its line and ${upAdvice}; if it is to go, put that key back then`;
  const [role, settingName] = leavingMasters(change).includes(name) ? ["master", "masters"] : ["host", "etcd.hosts"];
  return `The replacement is not retired instead of the old ${role}. Put \`${name}: { address: ${leavingHosts(change)[name]?.address ?? ""} }\` back below openshift-masters:${settingName} and ${upAdvice}; if it is to go, delete the line again then`;
}
