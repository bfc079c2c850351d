/** Finds the folders in which an etcd member keeps its data, from etcd.conf and the mounts of etcd's pod. */
import { posix } from "node:path";
import { confReaders } from "../../formats/etcd/conf.ts";
import { escapeControls } from "../../formats/text/quote.ts";
import { Refusal, withRefusalContext } from "../../formats/text/refusal.ts";
import { type MasterFacts, etcdConfReader } from "../master/facts.ts";
import { pathOnHost } from "../master/pod-mounts.ts";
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

function configuredFolder(facts: MasterFacts, key: string): string | undefined {
  const value = confReaders[etcdConfReader(facts)](facts.files.etcdConf?.text ?? "", key)?.value;
  if (!value) return undefined;
  const folder = posix.resolve(home, value);
  if (folder !== "/" && folder.length <= 1024 && folder === escapeControls(folder)) return folder;
  throw new Refusal("assignment-not-plain", {
    summary: `${key} is not a usable folder.`,
    details: `Its value is "${escapeControls(value.slice(0, 200))}".`,
    fix: `Set ${key} to the absolute path of the folder that etcd uses.`,
  });
}

/** @throws Refusal if etcd.conf does not have the folders as plain values */
export function etcdFoldersOf(facts: MasterFacts): EtcdFolders {
  const [data = home, wal] = withRefusalContext(`${facts.identity.hostname}: ${masterPaths.etcdConf}`, () =>
    ["ETCD_DATA_DIR", "ETCD_WAL_DIR"].map((key) => configuredFolder(facts, key)),
  );
  const onHost = (path: string): string => pathOnHost(path, facts.manifests, "etcd");
  return {
    data: onHost(data),
    member: `${onHost(data)}/member`,
    ...(wal && { wal: onHost(wal) }),
    inPod: { data, ...(wal && { wal }) },
  };
}
