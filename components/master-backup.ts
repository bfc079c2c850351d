import type * as pulumi from "@pulumi/pulumi";
import type { BackupRecord } from "../providers/backup/apply-archive.ts";
import type { Settings } from "../providers/formats/settings.ts";
import { masterBackup } from "../providers/resources/master-backup/resource.ts";
import { ChainResource } from "./chain-resource.ts";

/** Backs up the files of every master, both on that master and on this machine. */
export class MasterBackup extends ChainResource {
  /** The last backup of each host. */
  declare readonly backups: pulumi.Output<Record<string, BackupRecord>>;

  constructor(settings: Settings, options: pulumi.CustomResourceOptions) {
    super(masterBackup, settings, options);
  }
}
