/** The read-only scripts that collect all facts of a master or a node in one SSH command. */
import { quote } from "../../formats/text/quote.ts";
import { etcdQueries, etcdShell } from "../etcd/shell.ts";
import { inParallelShell, maxFileBytes, withFramedOutput } from "../host/framed-output.ts";
import { unlessHungShell } from "../host/hanging-parts.ts";
import { keepalivedShell } from "../host/keepalived.ts";
import { apiSocketShell, identityProbe, readinessShell } from "../host/probe.ts";
import { etcdUnit, extraCaFolders, masterPaths, nodeServiceUnits, staticPodManifests } from "../paths.ts";
import { caFactsShell } from "./ca-shell.ts";
import { certificatesShell } from "./certificates.ts";
import { storedDataShell } from "./stored-data.ts";

/** `copies_since TIME FILE` prints the time and path of each copy that a run has made of the file since then, oldest first. */
const copiesSinceShell = `copies_since() { if_present stat -c '%.9Z %n' "$2".before-[0-9]* | sort -n | awk -v since="$1" '$1 >= since'; }`;

/** Reads flannel's settings and service state. Prints `stale` if a run edited the settings after flanneld started. */
const flannelProbe = `
${copiesSinceShell}
file flanneld ${masterPaths.flanneld}
part service:flanneld systemctl show -p LoadState -p ActiveState -p UnitFileState -p RequiredBy -p BoundBy -p ConsistsOf flanneld.service
stale() { at=$(TZ=UTC systemctl show -p ActiveEnterTimestamp flanneld.service) || return; at=\${at#*=}
  case $at in "" | n/a) return 0 ;; esac
  at=$(date -d "$at" +%s) || return
  ! exists ${masterPaths.flanneld} || [ "$(stat -Lc %Y ${masterPaths.flanneld})" -le "$at" ] || [ -z "$(copies_since "$at" ${masterPaths.flanneld})" ] || echo stale; }
part stale:flanneld stale
`;

/**
 * `started ETCD API CONTROLLERS` prints `port pid start-time` for each of these ports that listens, or `port 0 0` if ss
 * or ps shows no plausible process. The API's port must also pass the filter with which the steps wait for a port.
 */
export const listenersShell = String.raw`
started() { now=$(date +%s); { listeners -p || echo "ss failed with status $?" >&2; } | awk -v ports="$*" 'BEGIN { n = split(ports, port, " ") }
  { at = $4; sub(/.*:/, "", at); for (i = 1; i <= n; i++) if (at == port[i]) {
      listens[i] = 1; if (!(i in pid) && match($0, /pid=[0-9]+/)) pid[i] = substr($0, RSTART + 4, RLENGTH - 4) } }
  END { if (NR == 0) print "ss shows no listening socket, not even that of sshd" | "cat >&2"
    for (i = 1; i <= n; i++) if (i in listens) print port[i], (i in pid) ? pid[i] : 0 }' | while read -r port pid; do
    [ "$port" != "$2" ] || [ -n "$(listeners "sport = :$port")" ] || continue
    age=; [ "$pid" = 0 ] || age=$(ps -o etimes= -p "$pid")
    if { [ "$age" -ge 0 ] && [ "$age" -lt "$now" ]; } 2>/dev/null; then echo "$port $pid $((now - age))"; else echo "$port 0 0"; fi; done; }
`;

/**
 * If this program has edited master-config.yaml since the API started, `loaded_config` prints the time of its last edit,
 * followed by the file as it was before its first edit.
 */
const loadedConfigShell = `loaded_config() { since=$(printf '%s\\n' "$listening" | awk -v port="$port" '$1 == port { print $3 }')
[ "\${since:-0}" = 0 ] || ! exists ${masterPaths.masterConfig} || {
  copies=$(copies_since "$since" ${masterPaths.masterConfig})
  [ -z "$copies" ] || { printf '%s\\n' "$copies" | sed -n '$s/[. ].*//p'
    head -c ${maxFileBytes + 1} -- "$(printf '%s\\n' "$copies" | sed -n '1s/^[^ ]* //p')"; }; }; }`;

/** `free FOLDER` prints the folder's line of `df`, `unusable`, or `squashed` if NFS has given it to another user. */
const freeSpaceShell = String.raw`free() { answer=$(unless_hung 'd=$1; while [ ! -d "$d" ]; do d=$(dirname "$d") || exit; done
    inodes=$(stat -fc %c:%d "$d") || exit
    case $inodes in [1-9]*:[0-9]) echo unusable; exit ;; esac
    if [ "$d" = "$1" ] && [ ! -O "$d" ] && [ "$(stat -fc %T "$d")" = nfs ]; then echo squashed
    elif [ -w "$d" ]; then df -Pk "$d"; else echo unusable; fi' "$1")
  case $? in 0) printf '%s\n' "$answer" | tail -n 1 ;; 124) echo unusable ;; *) printf '%s\n' "$answer" >&2; return 1 ;; esac; }`;

/** Queries the host's etcd member. `$listening` must hold the output of `started`. */
const memberShell = (address: string): string => `${etcdShell(address)}
value via $via
# etcd is queried if it listens, or if $listening is an error message
listens() { case $listening in "2379 "* | *[a-z]*) ;; *) return 1 ;; esac; }
if [ $via = none ] || ! listens; then frame members absent; else
${etcdQueries}
if [ $_checked = 0 ]; then checked etcdctl e3 version; checked v2 e2 ls /; else frame etcdctl absent; fi
fi`;

/** The maximum number of lines in the file `masterPaths.finished`, which lists finished retirements by id. */
export const maxFinishedOperations = 1000;

/** Reads a master's files, static pods, etcd member, API health and services. */
export function masterProbe(options: { address: string; backupFolder: string }): string {
  return withFramedOutput(`${identityProbe}${apiSocketShell}${listenersShell}
# a name server that is away must not hold up everything else
part full-name timeout 2 hostname -f
part addresses hostname -I
${keepalivedShell()}
file etcd.conf ${masterPaths.etcdConf}
file master-config ${masterPaths.masterConfig}
file master.env ${masterPaths.masterEnv}
${flannelProbe}
file manifest ${masterPaths.pods}/etcd.yaml
${staticPodManifests.map((name) => `file mounts:${name} ${masterPaths.pods}/${name}`).join("\n")}
part pods if_present ls -A ${masterPaths.pods}
part disabled if_present ls -A ${masterPaths.disabled}
part pods-stopped if_present ls -A ${masterPaths.podsStopped}
changed() { if_present stat -Lc %Y ${masterPaths.masterConfig} ${masterPaths.masterEnv} | sort -n | tail -n 1; }
part config-mtime changed
${storedDataShell()}
finished() { ! exists ${masterPaths.finished} || tail -c 131072 ${masterPaths.finished}; }
part finished finished
file recovery ${masterPaths.recovery}
if port=$(api_port); then value api-port "$port"; else frame api-port unreadable; fi
listening=$(started 2379 "$port" 8444 2>&1)
value started "$listening"
${loadedConfigShell}
part config-at-start loaded_config
${[...nodeServiceUnits, etcdUnit].map((unit) => `part service:${unit} systemctl show -p LoadState -p ActiveState -p UnitFileState ${unit}.service`).join("\n")}
${unlessHungShell}
${freeSpaceShell}
part free free ${quote(options.backupFolder)}
${caFactsShell}
part authority authority
part trust trust
part signers if_present ls -d ${extraCaFolders.join(" ")}
value openssl "$(command -v openssl)"
${certificatesShell}
part certificates certificates
${readinessShell("ready")}
# without a quorum, each of the two waits for its timeout
${inParallelShell("part ready ready", memberShell(options.address))}`);
}

/** Reads the identity of an application node, and flannel's file and service. */
export const nodeProbe = (): string => withFramedOutput(`${identityProbe}${flannelProbe}`);
