import type * as pulumi from "@pulumi/pulumi";
import type { BackupRecord } from "../providers/backup/apply-archive.ts";
import type { SnapshotRecord } from "../providers/backup/snapshot-record.ts";
import type { Settings } from "../providers/formats/settings.ts";
import { etcdSnapshot } from "../providers/resources/etcd-snapshot/resource.ts";
import { ChainResource } from "./chain-resource.ts";

/** Takes a snapshot of etcd, verifies the local copy, and backs up /etc/etcd of each member. */
export class EtcdSnapshot extends ChainResource {
  declare readonly snapshot: pulumi.Output<SnapshotRecord>;
  /** The last backup of each host's /etc/etcd. */
  declare readonly configs: pulumi.Output<Record<string, BackupRecord>>;

  constructor(settings: Settings, options: pulumi.CustomResourceOptions) {
    super(etcdSnapshot, settings, options);
  }
}
