/** Verifies that a host's backup and CAs are safe before its member is removed, whatever the earlier steps reported. */
import { lacksEtcdFiles, lacksMasterFiles } from "../../backup/plan.ts";
import type { CaName } from "../../cluster/archive/archived-ca.ts";
import { caDetails } from "../../cluster/master/ca-transfer.ts";
import { leavesAs, membersDown, stayingMasters } from "../../engine/model/change-hosts.ts";
import { balancerWarning } from "../../engine/model/declared-hosts.ts";
import { clusterTraceOf, movedHostAdvice } from "../../engine/model/foreign-machines.ts";
import { type Change, type World, isAcknowledgedGone } from "../../engine/model/world.ts";
import type { BackupKind } from "../../formats/backup-names.ts";
import { ifReachable, isReachable } from "../../formats/facts.ts";
import { pulumiCli } from "../../formats/text/own-command.ts";
import { Refusal } from "../../formats/text/refusal.ts";
import {
  caHolderFiles,
  caLostRisk,
  findCaHolders,
  hasCertificateAndKey,
  isAsNewAs,
  isReadableArchive,
} from "../ca-holders.ts";

/** @param backups the kinds of which this machine has a verified backup of the host */
export function guaranteeRefusals(
  host: string,
  backups: readonly BackupKind[],
  world: World,
  change: Change,
): Refusal[] {
  const again = `\`${pulumiCli("up")}\` again`;
  const refusals = [...casOnlyOn(host, world, change), ...signersOnlyOn(host, world, change)].map(
    (what) =>
      new Refusal(
        "ca-not-handed-over",
        {
          summary: `No remaining host has the current copy of ${what}.`,
          fix: `Run ${again} to copy it from ${host}.`,
        },
        { about: what },
      ),
  );
  const kind = requiredBackup(host, world, change);
  if (kind !== undefined && !backups.includes(kind))
    refusals.push(
      new Refusal("no-backup", {
        summary: `${change.settings.backup.archive}/${host} has no verified backup of ${host}.`,
        fix: `Change \`openshift-masters:backup.stamp\`, and run ${again} to take new backups.`,
      }),
    );
  // The steps on a host are skipped if it becomes unreachable while `host-gone` is already acknowledged.
  return [...refusals, ...refuseGoneButRunning(host, world, change)];
}

/** No backup is needed of a host that is acknowledged as gone, or that has shown that it lacks the files. */
function requiredBackup(host: string, world: World, change: Change): BackupKind | undefined {
  if (isAcknowledgedGone(host, world, change)) return undefined;
  const facts = ifReachable(world.hosts[host]);
  if (leavesAs(host, change, "master")) return facts && lacksMasterFiles(facts) ? undefined : "master";
  return facts && lacksEtcdFiles(facts) ? undefined : "etcd-config";
}

function casOnlyOn(host: string, world: World, change: Change): string[] {
  const isKnown = isReachable(world.hosts[host]);
  if (!isKnown && change.settings.acknowledge.includes(caLostRisk)) return [];
  const isMissing = (name: CaName): boolean => {
    const leaves = (other: string): boolean => leavesAs(other, change, caDetails[name].role);
    if (!leaves(host)) return false;
    const { holder, liveCopies } = findCaHolders(world, change, name);
    if (holder !== undefined)
      return !liveCopies.some((copy) => !leaves(copy.host) && hasCertificateAndKey(copy) && isAsNewAs(copy, holder));
    // Only the host itself can show that it never had the CA. A member that is down may still have etcd's CA.
    return !isKnown && liveCopies.length === 0 && !(name === "etcd" && membersDown(change).length > 0);
  };
  return (["openshift", "etcd"] as const).filter(isMissing).map((name) => caHolderFiles[name]);
}

function signersOnlyOn(host: string, world: World, change: Change): string[] {
  if (!leavesAs(host, change, "master")) return [];
  const signersOn = (name: string): readonly string[] | undefined => ifReachable(world.hosts[name])?.signers;
  const archives = (world.archives?.[host] ?? []).filter((archive) => isReadableArchive(archive, change));
  const held = signersOn(host) ?? archives.flatMap(({ signers = [] }) => signers);
  const kept = stayingMasters(change).flatMap((name) => signersOn(name) ?? []);
  return [...new Set(held)].filter((folder) => !kept.includes(folder)).map((folder) => `the CA in ${folder}`);
}

/**
 * Refuses `host-gone` for a master that is still running. Its API would stay in the `kubernetes` service, so the
 * retirement would fail halfway. The cluster needs up to 40 seconds to notice that a machine is off.
 */
export function refuseGoneButRunning(name: string, world: World, change: Change): Refusal[] {
  if (!isAcknowledgedGone(name, world, change)) return [];
  if (!clusterTraceOf(name, world, change).isApiEndpoint) return [];
  return [
    new Refusal(
      "gone-host-running",
      {
        summary: `${name} is acknowledged as gone, but it is still running.`,
        details: `The host is unreachable over SSH, and \`host-gone:${name}\` is acknowledged. However, its API server is still an endpoint of the kubernetes service.`,
        fix: [
          ...movedHostAdvice(name, world, change),
          `Repair SSH access to ${name}, and try again.`,
          "If you cannot repair SSH access, the machine must be powered off.",
          balancerWarning(name, change),
          "After you power the machine off, wait a minute and try again.",
        ],
      },
      { about: name, remedies: ["repair", "power-off"] },
    ),
  ];
}
