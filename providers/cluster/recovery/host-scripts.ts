/** The short scripts of a recovery: its record, stopping and restarting services, and the first write. */
import { quote } from "../../formats/text/quote.ts";
import { flushShell } from "../../formats/text/shell-cleanup.ts";
import { ocAsAdmin, unitCommand } from "../commands.ts";
import { apiSocketShell } from "../host/probe.ts";
import { etcdUnit, masterPaths, nodeServiceUnits } from "../paths.ts";

/** Replaces the record with stdin, unless the transfer was cut off. */
export const writeRecordScript = (bytes: number): string => `set -e; umask 077; file=${masterPaths.recovery}
${flushShell}
mkdir -p "\${file%/*}"; exec 9<"\${file%/*}"; flock 9
cat >"$file.new"; [ "$(stat -c %s "$file.new")" = ${bytes} ]
flush "$file.new"; mv -f "$file.new" "$file"; flush "\${file%/*}"`;

export const stopPodsSeconds = 120;

/**
 * Waits until the pods whose manifests were moved have closed these ports. A kubelet that has not reached an API server
 * since it started stops no pod. So the processes get a signal once the kubelet must have seen the change.
 */
export const awaitStopScript = (
  ports: readonly number[],
): string => String.raw`${apiSocketShell}begun=$(date +%s); signal=TERM; due=25
while :; do
  open=$(listeners -p ${quote(`( ${ports.map((port) => `sport = :${port}`).join(" or ")} )`)}) || exit 1
  case $open in *LISTEN*) ;; *) exit 0 ;; esac
  waited=$(($(date +%s) - begun))
  [ $waited -lt ${stopPodsSeconds} ] || { printf 'These ports are still open:\n%s\n' "$open" >&2; exit 1; }
  if [ $waited -ge $due ]; then
    for pid in $(printf '%s\n' "$open" | grep -v haproxy | sed -n 's/.*pid=\([0-9]*\).*/\1/p'); do
      ! grep -q kubepods "/proc/$pid/cgroup" || kill -$signal "$pid"; done 2>/dev/null
    signal=KILL; due=$((due + 30))
  fi
  sleep 0.2
done`;

/** Does not wait, because the service is ready only once the cluster has a quorum. */
export const startJoiningServiceScript = `${unitCommand("reset-failed", etcdUnit)} 2>/dev/null
${unitCommand("enable", etcdUnit)} && ${unitCommand("--no-block start", etcdUnit)}`;

const { nodeKubeconfig, adminKubeconfig } = masterPaths;

/**
 * `expiry KUBECONFIG` prints `valid` or `expired` for the client certificate that it embeds or names, `none` if it has
 * none, and nothing if that is unknown. OpenSSL 1.0.2 reports expiry only by the exit code that any error has too.
 */
const expiryShell = String.raw`expiry() ( cd "$(dirname "$1")" || exit; file=$1
  grep -q client-certificate "$file"; [ $? != 1 ] || { echo none; exit; }
  field() { tr -d "\r\"'" <"$file" | tr ',{}' '[\n*]' | sed -n "s/ #.*//; s/ *\$//; s/^ *$1 *: *//p" | head -n 1; }
  pem=$({ field client-certificate-data | base64 -d; cat "$(field client-certificate)"; } | openssl x509) || exit
  if printf '%s\n' "$pem" | openssl x509 -noout -checkend 0 >/dev/null; then echo valid; else echo expired; fi ) 2>/dev/null`;

/** The backslash bypasses root's alias `cp -i`, if a user pastes this. */
export const renewKubeconfigCommand = String.raw`\cp -b ${adminKubeconfig} ${nodeKubeconfig}`;

/** openshift-ansible makes the same copy when it installs a master. */
export const renewKubeconfigScript = `${expiryShell}
[ "$(expiry ${nodeKubeconfig}) $(expiry ${adminKubeconfig})" != "expired valid" ] || ${renewKubeconfigCommand}`;

/** A running kubelet does not need its kubeconfig's certificate, but a starting one does. */
export const restartKubeletScript = `${expiryShell}
can_start() { case "$(expiry ${nodeKubeconfig}) $(expiry ${adminKubeconfig})" in
    valid* | none*) return 0 ;;
    "expired valid") why="has expired. Run '${renewKubeconfigCommand}'" ;;
    expired*) why="has expired. Renew it" ;;
    *) why="could not be read. Check that it is valid" ;; esac
  printf '%s\\n' "The certificate of ${nodeKubeconfig} $why, and then restart the node service." >&2; return 1; }
for unit in ${nodeServiceUnits.join(" ")}; do
  case $(systemctl show -p ActiveState $unit) in
    ActiveState=active | ActiveState=reloading) can_start && systemctl --job-mode=ignore-dependencies restart $unit || exit 1 ;;
    ActiveState=?*) ;;
    *) echo "systemctl did not report the state of $unit" >&2; exit 1 ;;
  esac; done`;

/** An Event expires by itself. `--raw` skips the API discovery, which waits for pods that may be on the lost hosts. */
export function firstWriteScript(id: string): string {
  const event = {
    apiVersion: "v1",
    kind: "Event",
    metadata: { generateName: "recovery-" },
    involvedObject: { kind: "Service", namespace: "default", name: "kubernetes" },
    type: "Normal",
    reason: "Recovered",
    message: `openshift-masters recovery ${id}`,
  };
  // Unlike admin.kubeconfig, this file points to the local API server, and needs no load balancer.
  const create = ocAsAdmin([
    `--config=${masterPaths.controllersKubeconfig}`,
    "create",
    "--request-timeout=15s",
    "--raw",
    "/api/v1/namespaces/default/events",
    "-f",
    "-",
  ]);
  return `printf %s ${quote(JSON.stringify(event))} | ${create}`;
}
