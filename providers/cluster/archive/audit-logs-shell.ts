/** Finds the audit logs on a host, for both the archive and the estimate of its size. */
import { sh } from "../../formats/text/quote.ts";
import { unlessHungShell } from "../host/hanging-parts.ts";

/**
 * Prints the regular files that are one of the logs in "$@", or a rotated copy of it. The API puts the time before the
 * extension, and logrotate puts a number or a date after it. Other names, such as audit-policy.yaml, do not match.
 */
const listShell = `for given; do for log in "$given" "$(readlink -m -- "$given")"; do
  case \${log##*/} in ?*.*) extension=.\${log##*.} ;; *) extension= ;; esac
  stem=\${log%"$extension"}
  for file in "$stem"*; do
    rest=\${file#"$stem"}
    case $rest in *.gz | *.bz2 | *.xz) rest=\${rest%.*} ;; esac
    case $rest in "$extension"*) rest=\${rest#"$extension"} ;; *"$extension") rest=\${rest%"$extension"} ;; *) continue ;; esac
    case $rest in *[!0-9T._-]*) ;; *) [ -L "$file" ] || [ ! -f "$file" ] || printf '%s\\n' "$file" ;; esac
  done
done; done`;

/** Defines `audit_logs`, which prints their absolute paths. Logs on a mount that hangs must not hold up a backup. */
export const auditLogsShell = (logs: readonly string[]): string =>
  logs.length === 0
    ? "audit_logs() { :; }"
    : `${unlessHungShell}\n${sh`audit_logs() { unless_hung ${listShell} ${logs}; }`}`;
