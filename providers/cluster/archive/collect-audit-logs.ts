/** Lists the API's audit logs on a retired master. No backup has them, so its disk must not be wiped before they move. */
import type { Unreachable } from "../../formats/facts.ts";
import { escapeControls } from "../../formats/text/quote.ts";
import { type RemoteHost, queryHost } from "../../remote/host/host.ts";
import { withFramedOutput } from "../host/framed-output.ts";
import { parseFramedOutput } from "../host/sections.ts";
import { auditLogsShell } from "./audit-logs-shell.ts";

/** A file on a network mount survives the wipe, and deleting it on the host would delete it everywhere. */
export const auditLogsScript = (paths: readonly string[]): string =>
  withFramedOutput(String.raw`${auditLogsShell(paths)}
on_disk() { logs=$(audit_logs) || return
  printf '%s\n' "$logs" | sort -u | while IFS= read -r log; do
    [ -z "$log" ] || case $(stat -f -c %T -- "$log") in nfs* | cifs | smb* | fuse* | ceph) ;; *) printf '%s\n' "$log" ;; esac
  done; }
part logs on_disk`);

export const probeAuditLogs = (host: RemoteHost, paths: readonly string[]): Promise<readonly string[] | Unreachable> =>
  queryHost(host, auditLogsScript(paths), { what: "listing the audit logs", deadline: 60 }, (stdout) =>
    parseFramedOutput(stdout)
      .text("logs")
      .split("\n")
      .filter(Boolean)
      .map((path) => escapeControls(path)),
  );
