/**
 * The backups of every master: /etc/origin, /etc/sysconfig, /etc/etcd and what belongs to them (vendor's 5.2.1.1).
 * create/update take a fresh, verified set on the hosts and copy it off them; read tells when an archive is gone or
 * altered and no later one stands for it; delete forgets, and removes no backup.
 */
import { lostBackups } from "../archive/remote/local-archive.ts";
import { pruneStep } from "../archive/retention.ts";
import type { ResourceKind } from "../lifecycle/resource-definition.ts";
import { backUp, type BackupRecord, withLaterArchives } from "./apply.ts";
import { leavingOutOfService } from "./in-service.ts";
import { planBackups } from "./plan.ts";

export const masterBackup = {
  type: "MasterBackup",
  name: "backup",
  /** `stamp`: another one takes a fresh set. */
  inputs: ({ backup: { stamp } }) => ({ stamp }),
  outputs: ["backups"],
  list: "masters",
  also: ["stamp"],
  plan: (world, change) => [
    ...planBackups(world, change),
    pruneStep(change.settings.backup, leavingOutOfService(world, change)),
  ],
  brief: (steps, _world, change) => ({
    what: "back up",
    on: `${steps.filter((step) => step.do === "backup").length} masters, there and in ${change.settings.backup.archive}`,
  }),
  always: true,
  actions: {
    backup: {
      apply: backUp,
      // CertificateAuthority plans from the new holder's archives
      changes: ({ afterHandOver }) => (afterHandOver ? "host" : "nothing"),
      unproved: () => "a backup counts only once both copies are verified",
    },
  },
  remember: (records, before) => ({
    backups: {
      ...(before["backups"] as object | undefined),
      ...Object.fromEntries(records.map(({ step, record }) => [step.host, record])),
    },
  }),
  superseded: async ({ backups }, probes) => ({ backups: await withLaterArchives(backups, "master", probes) }),
  lost: (outputs, probes) =>
    lostBackups(
      Object.values((outputs["backups"] ?? {}) as Record<string, BackupRecord>),
      "a fresh set of every master",
      probes,
    ),
} satisfies ResourceKind;
