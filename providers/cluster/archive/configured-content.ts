/** Decides what a master's configuration adds to its archive, and what it keeps out. */
import { filesNeededByEtcd } from "../../formats/etcd/conf.ts";
import { isWithin, resolveHostPath } from "../../formats/host-paths.ts";
import { parseMasterSettings } from "../../formats/master-config.ts";
import { escapeControls } from "../../formats/text/quote.ts";
import { undefinedIfRefused } from "../../formats/text/refusal.ts";
import { defaultEtcdFolders, findEtcdFolders } from "../etcd/folders.ts";
import { findConfiguredFiles, findConfiguredPaths } from "../master/configured-files.ts";
import { mountsOf, pathOnHost, pathsOutside } from "../master/pod-mounts.ts";
import { etcdConfigContent, masterArchiveContent } from "./script.ts";

/** The part of a master's facts that says where its other files are. */
export interface MasterConfiguration {
  readonly files: Readonly<Partial<Record<"masterConfig" | "etcdConf", { readonly text: string } | undefined>>>;
  readonly manifests: readonly string[];
}

export interface ConfiguredContent {
  /** The paths to save besides the standard ones: what the static pods mount, and the files that they read. */
  readonly mounted: readonly string[];
  /** These logs and their rotated copies are not saved. */
  readonly auditLogs: readonly string[];
  /** The encryption configuration, if there is one. Retention never deletes its last copy. */
  readonly encryptionFiles?: readonly string[];
  /** The paths that are not saved, each followed by the reason in parentheses. */
  readonly leftOut: readonly string[];
}

const noConfiguration: MasterConfiguration = { files: {}, manifests: [] };

const kubeletFolder = "/var/lib/origin";

/** The kubelet's credentials for image registries. */
export const registryLoginFolder = `${kubeletFolder}/.docker`;

/** If true, the files that master-config.yaml refers to are unknown. Its API server may still run on an older version. */
export const hasUnparsableConfig = ({ files: { masterConfig } }: MasterConfiguration): boolean =>
  masterConfig !== undefined && parseMasterSettings(masterConfig.text) === undefined;

/** Lists the keys, certificates and other files that the API and etcd read, by their paths on the host. */
export const filesReadByPods = (
  { files, manifests }: MasterConfiguration,
  kind: "files" | "secrets" = "files",
): string[] => [
  ...findConfiguredPaths(files.masterConfig?.text ?? "", manifests)[kind],
  ...filesNeededByEtcd(files.etcdConf?.text ?? "", "shell", kind === "secrets" ? ["KEY"] : undefined).map((path) =>
    pathOnHost(resolveHostPath(path), manifests, "etcd"),
  ),
];

/** In its list of files, tar reads a leading dash as an option, and a backslash as an escape. */
const canBeArchived = (path: string): boolean => !/^\/(?:$|-|(?:dev|proc|sys)(?:\/|$))|\\/.test(escapeControls(path));

/** Lists the keys and certificates that an etcd member keeps outside its standard folder. */
export function otherEtcdFiles({ files: { etcdConf }, manifests }: MasterConfiguration = noConfiguration): string[] {
  const paths = new Set(filesReadByPods({ files: { etcdConf }, manifests }));
  return pathsOutside(etcdConfigContent.paths, [...paths]).filter(canBeArchived);
}

export function configuredContentOf(master: MasterConfiguration = noConfiguration): ConfiguredContent {
  const { files, manifests } = master;
  const { data, wal = data } =
    undefinedIfRefused(() => findEtcdFolders(files.etcdConf?.text ?? "", "shell", manifests)) ?? defaultEtcdFolders;
  const { saved, leftOut } = mountsOf(manifests, [defaultEtcdFolders.data, data, wal]);
  // A cluster that once had an embedded etcd may still keep the data in the kubelet's folder.
  const logins = [data, wal].some((folder) => isWithin(kubeletFolder, folder)) ? [registryLoginFolder] : [];
  const folders = pathsOutside(masterArchiveContent.paths, [...saved, ...logins]);
  const otherFiles = pathsOutside([...masterArchiveContent.paths, ...folders], [...new Set(filesReadByPods(master))]);
  const { auditLogs } = findConfiguredPaths(files.masterConfig?.text ?? "", manifests);
  const { secrets } = findConfiguredFiles(files.masterConfig?.text ?? "", manifests).items["encryption-config"];
  return {
    ...(secrets.length > 0 && { encryptionFiles: secrets }),
    mounted: [...folders, ...otherFiles.filter(canBeArchived)],
    auditLogs,
    leftOut: [
      ...leftOut,
      ...(hasUnparsableConfig(master)
        ? ["any other file that master-config.yaml refers to (it could not be read as YAML)"]
        : []),
      ...otherFiles.filter((path) => !canBeArchived(path)).map((path) => `${path} (not an ordinary file name)`),
      ...auditLogs.map((path) => `${path} (an audit log, and its rotated copies)`),
    ].map((line) => escapeControls(line)),
  };
}
