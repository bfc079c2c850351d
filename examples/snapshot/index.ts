// Takes a verified backup before each upgrade. The masters and the SSH key come from the stack's configuration.
import * as pulumi from "@pulumi/pulumi";
import { EtcdSnapshot, MasterBackup } from "openshift-masters";
import { Upgrade } from "./upgrade";

const config = new pulumi.Config();
const version = config.require("version");

const files = new MasterBackup("before-upgrade", { triggers: [version] });
const etcd = new EtcdSnapshot("before-upgrade", { triggers: [version] });

// If a backup fails, the upgrade does not start.
new Upgrade("upgrade", { command: config.require("command"), version }, { dependsOn: [files, etcd] });

export const snapshotFile = etcd.snapshot.archive;
export const revision = etcd.snapshot.revision;
