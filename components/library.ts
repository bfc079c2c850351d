/** What the package exports for the user's own Pulumi program. */
export type { BackupArgs } from "./chain-resource.ts";
export { ControlPlane } from "./control-plane.ts";
export type { ControlPlaneSettings } from "./given-settings.ts";
export { MachineGuard, type MachineGuardArgs } from "./machine-guard.ts";
export { AnsibleInventory, EtcdMembership, EtcdSnapshot, LoadBalancerPool, MasterBackup } from "./resource-classes.ts";
export type { BackupRecord } from "../providers/backup/apply-archive.ts";
export type { SnapshotRecord } from "../providers/backup/snapshot-record.ts";
export type { Risk } from "../providers/formats/settings.ts";
