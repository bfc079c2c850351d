import type * as pulumi from "@pulumi/pulumi";
import type { BackupRecord } from "../providers/backup/apply-archive.ts";
import type { Settings } from "../providers/formats/settings.ts";
import { masterBackup } from "../providers/resources/master-backup/resource.ts";
import { ChainResource } from "./chain-resource.ts";

/** Backs up the files of every master, on its host and off it. */
export class MasterBackup extends ChainResource {
  /** Host → its last backup. */
  declare readonly backups: pulumi.Output<Record<string, BackupRecord>>;

  constructor(settings: Settings, options: pulumi.CustomResourceOptions) {
    super(masterBackup, settings, options);
  }
}
