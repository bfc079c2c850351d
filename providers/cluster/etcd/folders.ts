/** Finds the folders in which an etcd member keeps its data, from etcd.conf and the mounts of etcd's pod. */
import { type ConfReader, confReaders } from "../../formats/etcd/conf.ts";
import { parentFolder, resolveHostPath } from "../../formats/host-paths.ts";
import { escapeControls } from "../../formats/text/quote.ts";
import { Refusal, withRefusalContext } from "../../formats/text/refusal.ts";
import { type MasterFacts, etcdConfReader } from "../master/facts.ts";
import { pathOnHost, pathsOutside } from "../master/pod-mounts.ts";
import { masterPaths } from "../paths.ts";

interface DataAndWal {
  /** ETCD_DATA_DIR. It may be a mount point, and may hold files that are not etcd's. */
  readonly data: string;
  /** ETCD_WAL_DIR, if it is set. Otherwise the write-ahead log is in `member`. */
  readonly wal?: string;
}

/** Absolute paths on the host, without a trailing slash. */
export interface EtcdFolders extends DataAndWal {
  /** The folder that etcd creates in `data`. */
  readonly member: string;
  /** The same folders as etcd sees them. Its pod may mount them under other names. */
  readonly inPod: DataAndWal;
}

/** The data folder of a new installation. It is also etcd's working directory, in a pod and as a service. */
const home = "/var/lib/etcd";

export const defaultEtcdFolders: EtcdFolders = { data: home, member: `${home}/member`, inPod: { data: home } };

function configuredFolder(conf: string, reader: ConfReader, key: string): string | undefined {
  const value = confReaders[reader](conf, key)?.value;
  if (!value) return undefined;
  const folder = resolveHostPath(value, home);
  if (folder !== "/" && folder.length <= 1024 && folder === escapeControls(folder)) return folder;
  throw new Refusal("assignment-not-plain", {
    summary: `${key} is not a usable folder.`,
    details: `Its value is "${escapeControls(value.slice(0, 200))}".`,
    fix: `Set ${key} to the absolute path of the folder that etcd uses.`,
  });
}

/** @throws Refusal if etcd.conf does not have the folders as plain values */
export function findEtcdFolders(conf: string, reader: ConfReader, manifests: readonly string[]): EtcdFolders {
  const [data = home, wal] = ["ETCD_DATA_DIR", "ETCD_WAL_DIR"].map((key) => configuredFolder(conf, reader, key));
  const onHost = (path: string): string => pathOnHost(path, manifests, "etcd");
  return {
    data: onHost(data),
    member: `${onHost(data)}/member`,
    ...(wal && { wal: onHost(wal) }),
    inPod: { data, ...(wal && { wal }) },
  };
}

/** @throws Refusal as `findEtcdFolders` does */
export const etcdFoldersOf = (facts: MasterFacts): EtcdFolders =>
  withRefusalContext(`${facts.identity.hostname}: ${masterPaths.etcdConf}`, () =>
    findEtcdFolders(facts.files.etcdConf?.text ?? "", etcdConfReader(facts), facts.manifests),
  );

/** The folders that etcd creates for a new member. The log comes first, because it may be impossible to rename. */
export const memberFolders = ({ member, wal = member }: EtcdFolders): string[] => [
  ...pathsOutside([member], [wal]),
  member,
];

/** The folders in which `memberFolders` are created and renamed. */
export const parentsOfMemberFolders = (folders: EtcdFolders): string[] => [
  ...new Set(memberFolders(folders).map(parentFolder)),
];
