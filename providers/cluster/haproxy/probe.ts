/** A read-only probe of a load balancer: its configuration files and their validity, statistics, and API health. */
import { quote, sh } from "../../formats/text/quote.ts";
import { withFramedOutput } from "../host/framed-output.ts";
import { identityProbe, readinessShell } from "../host/probe.ts";
import { virtualIpShell, standbyShell } from "./standby.ts";

/** `ask SOCKET COMMAND` sends a command to a unix socket, using socat or Python, whichever is installed. */
export const querySocketShell = `
ask() { if command -v socat >/dev/null 2>&1; then printf '%s\\n' "$2" | timeout 10 socat -t 5 stdio "UNIX-CONNECT:$1"
  else for py in python3 python /usr/libexec/platform-python; do command -v $py >/dev/null 2>&1 || continue
    timeout 10 $py -c 'import socket,sys
s=socket.socket(socket.AF_UNIX); s.connect(sys.argv[1]); s.sendall((sys.argv[2]+"\\n").encode())
while True:
    b=s.recv(65536)
    if not b: break
    getattr(sys.stdout,"buffer",sys.stdout).write(b)' "$1" "$2"; return; done
    echo "cannot use the haproxy socket: neither socat nor python is installed on this host"; return 1; fi; }
`;

/**
 * Sets `$main` to the unit's main PID. `as_unit PROGRAM ARG…` runs a program with that process's environment, because
 * the configuration may use environment variables. Without bash, the program gets the script's environment instead.
 * Variables that haproxy sets itself are omitted, because they would make it behave as in a reload.
 */
export const unitEnvironmentShell = (service: string): string => sh`
main=$(systemctl show -p MainPID ${`${service}.service`} | cut -d= -f2)
as_unit() { if command -v bash >/dev/null 2>&1 && [ "\${main:-0}" != 0 ] && [ -r "/proc/$main/environ" ]; then
  bash -c 'while IFS= read -r -d "" kv; do case \${kv%%=*} in
    HAPROXY_MWORKER*|HAPROXY_PROCESSES|HAPROXY_STARTUP*|HAPROXY_LOCALPEER|HAPROXY_CFGFILES|HAPROXY_CLI|HAPROXY_MASTER_CLI|NOTIFY_SOCKET|WATCHDOG_*|LISTEN_*|LC_*) ;;
    *) export "$kv" 2>/dev/null || : ;; esac; done <"/proc/$0/environ"; exec "$@"' "$main" "$@"
  else "$@"; fi; }
`;

/**
 * Parses haproxy's command line into `$program`, `$files` (one per line), and the options that a configuration check
 * needs (as positional parameters). Folders are expanded as haproxy does it: non-hidden `*.cfg` files in byte order.
 * The wrapper of haproxy 1.5 has the same options. Source: haproxy management guide, "Starting HAProxy".
 */
const parseCommandLineShell = (configPath: string): string => sh`
set --
nl='
'
next_line() { [ -n "$rest" ] || return; w=\${rest%%"$nl"*}; rest=\${rest#*"$nl"}; }
program=haproxy folder= named= take= files= words=
if [ "\${main:-0}" != 0 ] && [ -r "/proc/$main/cmdline" ]; then
  program=$(readlink "/proc/$main/exe"); program=\${program% (deleted)}; folder=$(readlink "/proc/$main/cwd")
  case $program in */haproxy-systemd-wrapper) program=\${program%/*}/haproxy ;; esac
  words=$(tr '\\0' '\\n' <"/proc/$main/cmdline"); rest=$words$nl; next_line
  while next_line; do
    case $take in
      file|rest) named="$named$w
"; [ "$take" = rest ] || take=; continue ;;
      keep) set -- "$@" "$w"; take=; continue ;;
      folder) set -- "$@" "$w"; case $w in /*) folder=$w ;; *) folder=$folder/$w ;; esac; take=; continue ;;
      skip) take=; continue ;;
      pids) case $w in -*) take= ;; *) continue ;; esac ;;
    esac
    case $w in
      --) take=rest ;; -f) take=file ;; -C) set -- "$@" "$w"; take=folder ;;
      -L|-m|-n|-N) set -- "$@" "$w"; take=keep ;; -dr|-dV) set -- "$@" "$w" ;;
      -p|-S|-x) take=skip ;; -sf|-st) take=pids ;;
    esac
  done
fi
[ -n "$named" ] || named=${configPath}
rest=$named
while next_line; do
  case $w in "") continue ;; /*) f=$w ;; *) f=\${folder%/}/$w ;; esac
  if [ ! -d "$f" ]; then files="$files$f
"; continue; fi
  for one in "\${f%/}"/*.cfg; do [ ! -f "$one" ] || files="$files$one
"; done
done
options=$(printf '%s\\n' "$@")
`;

export const maxConfigFiles = 64;

/** Prints each configuration file with its real path, modification time, and the time of its last `.before-*` copy. */
const configFilesShell = `
at=0 rest=$files
while next_line; do
  f=$w at=$((at + 1))
  if [ $at -gt ${maxConfigFiles} ]; then value "path:$at" "the ${maxConfigFiles + 1}th file"; frame "config:$at" large; break; fi
  set -- "$@" -f "$f"
  value "path:$at" "$f"
  part "real:$at" readlink -m -- "$f"
  file "config:$at" "$f"
  part "written:$at" stat -Lc %Y -- "$f"
  part "kept:$at" kept "$f"
done
value count $at
`;

/**
 * `born` prints the start time of the newest haproxy process, which is when it loaded its files, or 0 if the unit has no
 * main process. Each column has its own `-o`, because RHEL 7's ps reads everything after the first `=` as a title.
 */
export const startTimeShell = `
born() { ps -e -o pid= -o ppid= -o etimes= | awk -v main="\${main:-0}" -v now="$(date +%s)" '
  NF != 3 || $3 !~ /^[0-9]+$/ { wrong = "ps printed a line that is not three numbers: " $0; exit }
  { parent[$1] = $2; age[$1] = $3 }
  END { if (main == 0) { print 0; exit }
    if (wrong == "" && !(main in age)) wrong = "ps does not list haproxy\\047s main process " main
    if (wrong != "") { print wrong | "cat >&2"; exit 1 }
    least = age[main]
    for (i in age) { j = i; while (j > 1 && j != main) j = parent[j]; if (j == main && age[i] < least) least = age[i] }
    print now - least }'; }
`;

/** The names of haproxy's servers are resolved in parallel, so their number is limited. */
export const maxResolvedNames = 100;
/** Printed in place of a name's addresses if its lookup timed out. */
export const noDnsAnswer = "unanswered";

const probeHelpersShell = `${startTimeShell}
kept() { for one in "$1".before-*; do [ ! -f "$one" ] || stat -c %Z -- "$one"; done | sort -n | tail -n 1; }
configs() { printf '%s\\n' "$files" | while IFS= read -r f; do [ ! -f "$f" ] || [ ! -r "$f" ] || [ "$(stat -Lc %s -- "$f")" -gt 4194304 ] || { cat -- "$f"; echo; }; done; }
# 0 = admin-level: of several sockets the first such one, else the first
sockets() { configs | tr -d '\\r' | awk '$1 == "stats" && $2 == "socket" { p = $3; sub(/^unix@/, "", p); gsub(/["\\047]/, "", p); l = 1
  for (i = 4; i < NF; i++) { if ($i ~ /^#/) break; if ($i == "level" && $(i + 1) == "admin") l = 0 }
  if (p ~ /^\\//) print l, p }' | sort -s -n -k 1,1 | head -n 1; }
aliases() { { configs | tr -d '\\r' | awk '$1 == "server" || $1 == "server-template" { a = $1 == "server" ? $3 : $4; sub(/^[a-z0-9+]*@/, "", a); sub(/:[^:]*$/, "", a); print a }'; printf '%s\\n' "$@"; } | tr A-Z a-z |
  grep -E '^[a-z0-9][a-z0-9._-]*$' | grep -vE '^[0-9.]+$' | sort -u | head -n ${maxResolvedNames + 1} | { while IFS= read -r name; do
    { echo "$name" $({ timeout 3 getent ahosts "$name"; [ $? != 124 ] || echo ${noDnsAnswer}; } | awk '{ print $1 }' | sort -u); } &
  done; wait; }; }
`;

export function balancerProbe(options: BalancerProbeOptions): string {
  const unit = `${options.service}.service`;
  return withFramedOutput(`${identityProbe}${querySocketShell}${probeHelpersShell}
part service systemctl show -p LoadState -p ActiveState -p CanReload -p MainPID ${quote(unit)}
${unitEnvironmentShell(options.service)}
${parseCommandLineShell(`${options.config}\n`)}
part configured readlink -m -- ${quote(options.config)}
value program "$program"
value options "$options"
value words "$words"
${configFilesShell}
part aliases aliases ${options.names.map(quote).join(" ")}
checked valid as_unit timeout 40 "$program" -c "$@"
checked version "$program" -v
part born born
best=$(sockets)
value socket "$best"
socket=\${best#* }
if [ -n "$socket" ]; then checked stats ask "$socket" 'show stat'; else frame stats absent; fi
part listening ss -ltn ${quote(`sport = :${portOfApi(options.api)}`)}
${virtualIpShell(portOfApi(options.api))}${standbyShell(options.api, options.address)}
part standby standby
${readinessShell("through", options.api, options.address)}
part through through`);
}

export const portOfApi = (api: string): string => /:(\d+)$/.exec(api)?.[1] ?? "8443";

export interface BalancerProbeOptions {
  readonly config: string;
  readonly service: string;
  /** The `host:port` at which the API should respond through the load balancer. */
  readonly api: string;
  readonly address: string;
  /** The names of masters and retiring nodes that must be resolved through DNS. */
  readonly names: readonly string[];
}
