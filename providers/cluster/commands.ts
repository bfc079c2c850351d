/** Single OpenShift, etcd and systemd commands. The same text is run, shown in a plan, or suggested in a message. */
import { quote, sh } from "../formats/text/quote.ts";
import { ocEnvironment } from "./api/oc-environment.ts";
import { etcdUnit, masterPaths } from "./paths.ts";

export const ocCommand = (args: readonly string[]): string => sh`oc ${args}`;
export const cordonCommand = (node: string): string => ocCommand(["adm", "cordon", node]);
export const uncordonCommand = (node: string): string => ocCommand(["adm", "uncordon", node]);
export const deleteNodeCommand = (node: string): string => ocCommand(["delete", "node", node]);

export const ocAsAdmin = (args: readonly string[]): string => `${ocEnvironment} ${ocCommand(args)}`;

/** Queries the API with the kubelet's credentials. */
export const kubeletQueryCommand = `${ocEnvironment} oc --config=${masterPaths.nodeKubeconfig} --request-timeout=10s get --raw /version`;

export const removeMemberCommand = (id: string): string => sh`etcdctl member remove ${id}`;

/** Builds a systemctl command. `verb` is the subcommand, and may include options. */
export const unitCommand = (verb: string, unit: string): string => `systemctl ${verb} ${quote(`${unit}.service`)}`;

export const restartApiCommand = "/usr/local/bin/master-restart api";
export const masterLogsCommand = (pod: "api" | "controllers" | "etcd"): string => `master-logs ${pod} ${pod}`;
export const etcdLogsCommand = (isService: boolean): string =>
  isService ? `journalctl -u ${etcdUnit}` : masterLogsCommand("etcd");

/** `-n` also overrides the alias `mv -i` in root's shell on RHEL 7. */
export const enableManifestCommand = (manifest: string): string =>
  `mv -n ${masterPaths.disabled}/${quote(manifest)} ${masterPaths.pods}/${quote(manifest)}`;
