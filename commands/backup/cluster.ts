/** Takes a backup set of all declared masters and etcd hosts. */
import { hostsInService, memberDataBackupStep, planBackups } from "../../providers/backup/plan.ts";
import { pruneStep } from "../../providers/backup/retention.ts";
import {
  type SnapshotRecord,
  type TestRestore,
  testRestoreIn,
  untestedNotes,
} from "../../providers/backup/snapshot-record.ts";
import { masterPaths } from "../../providers/cluster/paths.ts";
import { changeOf } from "../../providers/engine/ledger/change.ts";
import { emptyLedger } from "../../providers/engine/ledger/ledger.ts";
import { applyPlannedSteps, newStepProgress } from "../../providers/engine/lifecycle/apply-steps.ts";
import type { Session } from "../../providers/engine/lifecycle/session.ts";
import { stayingAs, stayingMasters } from "../../providers/engine/model/change-hosts.ts";
import { stayingEtcd } from "../../providers/engine/model/members.ts";
import type { Step } from "../../providers/engine/model/step.ts";
import type { Change, World } from "../../providers/engine/model/world.ts";
import { pluralize } from "../../providers/engine/pages/layout.ts";
import { ifReachable } from "../../providers/formats/facts.ts";
import { ExplainedError, messageOf } from "../../providers/formats/text/explained-error.ts";
import { cliCommand } from "../../providers/formats/text/own-command.ts";
import { Refusal } from "../../providers/formats/text/refusal.ts";
import { planSnapshot } from "../../providers/resources/etcd-snapshot/plan.ts";
import { etcdSnapshot } from "../../providers/resources/etcd-snapshot/resource.ts";
import { masterBackup } from "../../providers/resources/master-backup/resource.ts";

/** @returns the report for the user */
export async function backUpCluster(
  session: Session,
  log: (text: string) => void,
  onTestRestore: (rehearsal: TestRestore | undefined) => void,
): Promise<string> {
  const unread = acceptUnknownFacts(session);
  try {
    const { set } = session;
    const { done, troubles, isOnHosts, rehearsal } = await takeBackupSet(session, log);
    onTestRestore(rehearsal);
    const contents = [`${describeBackups(done)}.`, ...untestedNotes(rehearsal)].join("\n");
    if (troubles.length > 0)
      throw new ExplainedError({
        summary: "The backup finished with errors.",
        details: [...troubles, `Despite these errors, backup set ${set} in ${session.archive} contains ${contents}`],
        fix: `Fix these errors, then run \`${cliCommand("backup")}\` again.`,
      });
    return `Created and verified backup set ${set}. It is stored ${isOnHosts ? "on the hosts and " : ""}in ${session.archive}.\nThe set contains ${contents}`;
  } finally {
    for (const warning of unread) console.error(warning);
  }
}

/** A host whose systemd fails, for example, needs its backup most. Returns the warnings, which grow with each query. */
function acceptUnknownFacts(session: Session): ReadonlySet<string> {
  const warnings = new Set<string>();
  const { probes } = session.driver;
  session.replaceProbes({
    master: (host, directory) =>
      probes.master(host, directory, (reason) => warnings.add(`Warning: ${host.name}: ${reason}`)),
  });
  return warnings;
}

/** Backs up the masters and etcd concurrently. If one of the two fails, the other still completes. */
async function takeBackupSet(
  session: Session,
  log: (text: string) => void,
): Promise<{ done: Step[]; troubles: string[]; isOnHosts: boolean; rehearsal: TestRestore | undefined }> {
  await session.encryption();
  const first = await collectDeclaredHosts(session);
  if (stayingMasters(first.change).length === 0) {
    const refusal = new Refusal("no-host-reachable", {
      summary: "No master is available, so nothing was backed up.",
      details: first.missed,
      fix: `Fix these errors, then run \`${cliCommand("backup")}\` again.`,
    });
    session.record.prepare();
    await session.record.begin({ leaves: [], stays: stayingMasters(first.declared), only: "backup" });
    session.record.ended(masterBackup.type, refusal);
    throw refusal;
  }
  await session.requirePermission(first.change);
  // Collect the facts again, because another run may have finished while this one was acquiring the lock.
  const { world, change, declared, missed } = await collectDeclaredHosts(session);
  const progress = newStepProgress();
  const context = { session, sharedFacts: session.sharedFacts, log: () => undefined };
  const note = (step: Step, took: string): void =>
    log(`${step.host}: ${progressByKind[backupKindOf(step)] ?? step.title} (${took})`);
  const runSteps = async (resource: string, plan: () => Step[], hosts = change): Promise<string[]> => {
    try {
      const planned = { resource, steps: plan(), refused: () => undefined, begin: () => undefined, note };
      await applyPlannedSteps({ ...context, change: hosts }, planned, progress);
      session.record.ended(resource, resource === masterBackup.type ? missed[0] : undefined);
      return [];
    } catch (error) {
      session.record.ended(resource, error);
      return [messageOf(error)];
    }
  };
  const failures = await Promise.all([
    runSteps(masterBackup.type, () => planBackups(world, change)),
    runSteps(etcdSnapshot.type, () => planSnapshot(world, change)),
  ]);
  // Without a quorum there is no snapshot, and the members' disks have the only current data.
  if (stayingEtcd(world, change) === undefined)
    for (const host of Object.keys(stayingAs(declared, "etcd")))
      if (ifReachable(world.hosts[host])?.etcdData)
        failures.push(await runSteps(etcdSnapshot.type, () => [memberDataBackupStep(host, world)], declared));
  failures.push(await runSteps("retention", () => [pruneStep(session.settings.backup)]));
  const isOnHosts = progress.records.every(({ record }) => {
    const { noHostCopy, v2 } = record as Partial<SnapshotRecord>;
    return (noHostCopy ?? v2?.noHostCopy) === undefined;
  });
  const troubles = [...new Set([...missed, ...failures.flat()])];
  return { done: [...progress.doneSteps], isOnHosts, troubles, rehearsal: testRestoreIn(progress.records) };
}

async function collectDeclaredHosts(
  session: Session,
): Promise<{ world: World; change: Change; declared: Change; missed: string[] }> {
  const { world, change } = await session.collectFacts(changeOf(emptyLedger, session.settings));
  return { world, declared: change, ...hostsInService(world, change) };
}

const backupKindOf = (step: Step): string => (step.do === "backup" ? step.what : step.do);

const progressByKind: Readonly<Record<string, string>> = {
  master: "backed up the master's files",
  "etcd-config": "backed up /etc/etcd",
  "etcd-data": "copied the etcd member's data",
  snapshot: "took an etcd snapshot",
  drill: "started etcd and the API server from the backup, as an isolated test",
  prune: "checked for old backup sets to delete",
};

function describeBackups(done: readonly Step[]): string {
  const count = (what: string): number => done.filter((step) => backupKindOf(step) === what).length;
  const snapshot = count("snapshot") === 0 ? "no etcd snapshot" : "an etcd snapshot";
  const data =
    count("etcd-data") === 0
      ? ""
      : `. This machine also has the data and ${masterPaths.etcdFolder} of ${pluralize(count("etcd-data"), "member")}. To bring etcd back, run \`${cliCommand("recover")}\``;
  const drill =
    count("drill") === 0
      ? ""
      : ". In an isolated test on this machine, etcd and the API server started from this backup";
  return `the files of ${pluralize(count("master"), "master")}, the configuration of ${pluralize(count("etcd-config"), "etcd member")} and ${snapshot}${data}${drill}`;
}
