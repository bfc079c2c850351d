/** Checks that every certificate authority (CA) on a leaving host can be handed over to a remaining host. */
import {
  type CaHolders,
  caHolderFiles,
  caLostRisk,
  changeForCa,
  describeCaConflicts,
  eligibleCaHosts,
  findCaHolders,
} from "../actions/ca-holders.ts";
import { refuseCaHandover, refuseUntrustedCa } from "../actions/ca-refusals.ts";
import { caDetails } from "../cluster/master/ca-transfer.ts";
import { isLeaving, leavesAs, leavingHostNames, membersDown } from "../engine/model/change-hosts.ts";
import { type PreflightCheck, mergeCheckResults } from "../engine/model/check-result.ts";
import { noHostLeaves } from "../engine/model/planner.ts";
import type { Change, World } from "../engine/model/world.ts";
import { hasAnswered, isReachable } from "../formats/facts.ts";
import { Refusal, refusalTexts } from "../formats/text/refusal.ts";
import { isStillInCluster } from "./reaching-the-hosts/unreachable.ts";

/** Checks that no CA is lost unless the user acknowledges it. Without its CA, no node or etcd member can be added. */
export const checkCaHandOver: PreflightCheck = (world, fullChange) => {
  const results = (["openshift", "etcd"] as const).map((name) => {
    const change = changeForCa(fullChange, name);
    const holders = findCaHolders(world, change, name);
    const refusals = [...refuseCaHandover(world, change, holders), ...refuseLostCa(world, change, holders)];
    const isMissing = holders.holder === undefined && holders.liveCopies.length === 0;
    const isLost = name === "etcd" && isMissing && !noHostLeaves(change) && isLossAccepted(change);
    return { refusals, ...(isLost ? lostEtcdCa : { notes: caHolderNotes(world, change, holders) }) };
  });
  const { refusals, notes, left } = mergeCheckResults(results);
  return { refusals, notes, left };
};

const lossTexts = {
  openshift: {
    noun: "file",
    effect:
      "openshift-ansible needs this file to issue certificates, for example for a new host. The CA's certificate and key are not at risk, because every master has them.",
    outcome: "with a newly generated serial number",
  },
  etcd: { noun: "CA", effect: "Without the CA, no new etcd member can be added.", outcome: "and lose the CA" },
} as const;

/** Refuses the change if no reachable host has the CA, and an unreachable leaving host may have had it. */
function refuseLostCa(
  world: World,
  change: Change,
  { name, liveCopies: held, holder, hostOrder }: CaHolders,
): Refusal[] {
  if (holder !== undefined || held.length > 0 || isLossAccepted(change)) return [];
  // The etcd CA is on the first host of the [etcd] group. If that host is only down temporarily, the CA is not lost.
  if (name === "etcd" && membersDown(change).includes(hostOrder[0] ?? "")) return [];
  const { noun, effect, outcome } = lossTexts[name];
  const archiveDirOf = (host: string) => `${change.settings.backup.archive}/${host}`;
  return leavingHostNames(change)
    .filter(
      (host) =>
        !isReachable(world.hosts[host]) && !hasAnswered(world.hosts[host]) && isStillInCluster(host, world, change),
    )
    .map((host) => {
      const isEncrypted = (world.archives?.[host] ?? []).some((archive) => archive.stored !== undefined);
      const isKeyMissing = isEncrypted && change.settings.backup.identity === undefined;
      const archiveProblem = isKeyMissing
        ? `The backup archives in ${archiveDirOf(host)} may contain the ${noun}, but they are encrypted.`
        : `The local folder ${archiveDirOf(host)} has no verified backup archive with the ${noun} either.`;
      const fix = isKeyMissing
        ? "Set `openshift-masters:backup.identity` to the identity file (private key) that decrypts these archives."
        : [
            `Make ${host} reachable again, or copy a backup archive of ${host}, with its manifest file, into that folder.`,
            `To continue ${outcome}, acknowledge \`${caLostRisk}\`.`,
          ];
      const remedies = [{ do: "repair", hosts: [host] }, { do: "manual" }] as const;
      return new Refusal(
        isKeyMissing ? "archive-encrypted" : "authority-lost",
        {
          summary: `Retiring the unreachable host ${host} could lose ${caHolderFiles[name]}.`,
          details: [
            `No remaining ${leavesAs(host, change, "master") ? "master" : "etcd host"} has this ${noun}. ${archiveProblem}`,
            effect,
          ],
          fix,
        },
        { about: `${host} ${name}`, ...(!isKeyMissing && { risks: [caLostRisk], remedies }) },
      );
    });
}

const isLossAccepted = ({ settings }: Change): boolean => settings.acknowledge.includes(caLostRisk);

const lostEtcdCa = {
  notes: ["The etcd CA is lost. Until you create a new one, you cannot add etcd members or renew etcd certificates."],
  left: ["Create a new etcd CA with openshift-ansible's playbooks/openshift-etcd/redeploy-ca.yml."],
};

function caHolderNotes(world: World, change: Change, holders: CaHolders): string[] {
  const { hostOrder, holder, name } = holders;
  const eligibleHosts = eligibleCaHosts(change, name);
  const { what, group } = caDetails[name];
  const [firstHost, firstStayingHost] = [hostOrder[0] ?? "", hostOrder.find((host) => host in eligibleHosts)];
  const deadFirstHost = leavingHostNames(change).find((host) => !isReachable(world.hosts[host]) && host === firstHost);
  const notes: string[] = [];
  if (noHostLeaves(change))
    notes.push(...describeCaConflicts(holders), ...refusalTexts(refuseUntrustedCa(world, change, holders)));
  if (holder === undefined) return notes;
  if (holder.host in eligibleHosts && !isLeaving(firstHost, change) && holder.host !== firstStayingHost)
    notes.push(
      `Before you run an openshift-ansible playbook, move ${holder.host} to the top of [${group}] in the inventory. That host has the newest copy of ${caHolderFiles[name]}. The playbooks use the copy on the group's first host (now ${firstStayingHost ?? "missing"}).`,
    );
  const isCaOnHost = holder.made === undefined && holder.archive === undefined;
  if (deadFirstHost !== undefined && isCaOnHost && isStillInCluster(deadFirstHost, world, change))
    notes.push(
      `New certificates may reuse serial numbers that ${deadFirstHost} has already issued. This does not block the change. ${deadFirstHost} is unreachable, so ${holder.host} provides ${what}. The serial number on ${holder.host} is ${holder.serial}. If ${deadFirstHost} has issued higher ones, write a hexadecimal number above them to ${holder.path} on ${holder.host}.`,
    );
  return notes;
}
