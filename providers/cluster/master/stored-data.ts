/** The part of a master's probe that depends on its configuration: whether it has etcd data, and its archive's size. */
import { sh } from "../../formats/text/quote.ts";
import { undefinedIfRefused } from "../../formats/text/refusal.ts";
import { auditLogsShell } from "../archive/audit-logs-shell.ts";
import { configuredContentOf } from "../archive/configured-content.ts";
import { excludeVolumesOption, masterArchiveContent } from "../archive/script.ts";
import { type EtcdFolders, defaultEtcdFolders, etcdFoldersOf } from "../etcd/folders.ts";
import type { MasterFacts } from "./facts.ts";

/** If the folders are unknown, there may be data. A plan that depends on that is refused by `etcdFoldersOf`. */
function etcdDataShell(folders: EtcdFolders | undefined): string {
  if (folders === undefined) return "value etcd-data there";
  return `data() { for path; do ! exists "$path" || { echo there; break; }; done; }
${sh`part etcd-data data ${folders.member}`}${folders.wal === undefined ? "" : sh` ${folders.wal}/*.wal`}`;
}

/** Prints the sections that `parseStoredData` reads. Without facts, it looks only at the standard paths. */
export function storedDataShell(facts?: MasterFacts): string {
  const { mounted, auditLogs } = configuredContentOf(facts);
  return `${etcdDataShell(facts ? undefinedIfRefused(() => etcdFoldersOf(facts)) : defaultEtcdFolders)}
${auditLogsShell(auditLogs)}
sizes() { audit_logs | if_present timed 10 du -skD ${excludeVolumesOption} -X - -- "$@"; }
${sh`part backup-size sizes ${masterArchiveContent.paths} ${mounted}`}`;
}
