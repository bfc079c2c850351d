/** Finds the credentials that a host's configuration keeps outside the standard paths. */
import { escapeControls } from "../../formats/text/quote.ts";
import { undefinedIfRefused } from "../../formats/text/refusal.ts";
import { filesReadByPods } from "../archive/configured-content.ts";
import { type EtcdFolders, defaultEtcdFolders, etcdFoldersOf } from "../etcd/folders.ts";
import type { MasterFacts } from "../master/facts.ts";
import { credentialMatcher } from "./paths.ts";
import { type CredentialPaths, credentialTable } from "./table.ts";

const isStandardPath = credentialMatcher(
  credentialTable("", "").filter(({ content, neededForUndo }) => content === undefined && !neededForUndo),
);

/** The data folder may hold other files too, so only etcd's own folders and their copies are included. */
const etcdFolderGlobs = ({ data, member, wal }: EtcdFolders): string[] => [
  ...(data === defaultEtcdFolders.data ? [] : [member, `${member}.*`, `${data}/openshift-backup-*`]),
  ...(wal === undefined ? [] : [wal, `${wal}.*`]),
];

/**
 * Adds the paths in the host's configuration to those that were found earlier, because the configuration is itself a
 * credential and may have been destroyed since. Returns undefined if the host uses only the standard paths.
 */
export function findCredentialPaths(
  facts: MasterFacts | undefined,
  earlier: CredentialPaths | undefined,
): CredentialPaths | undefined {
  if (facts === undefined) return earlier;
  const secrets = filesReadByPods(facts, "secrets");
  const etcd = undefinedIfRefused(() => etcdFoldersOf(facts));
  const newFiles = secrets.filter((path) => !isStandardPath(path)).map((path) => escapeControls(path));
  const files = [...new Set([...(earlier?.files ?? []), ...newFiles])];
  const folders = [...new Set([...(earlier?.folders ?? []), ...(etcd ? etcdFolderGlobs(etcd) : [])])];
  if (etcd === undefined) return { files, folders, isEtcdUnknown: true };
  return files.length + folders.length === 0 ? undefined : { files, folders };
}
