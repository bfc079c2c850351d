/** Shell code for an etcd host: it runs etcdctl wherever that is installed, and moves etcd's data aside. */
import { bracketIpv6 } from "../../formats/addresses.ts";
import { quote, sh } from "../../formats/text/quote.ts";
import { askRuntimeShell, noClientStatus } from "../host/hanging-parts.ts";
import { adminEnvironment, certificateOptions, enterEtcdCommand } from "./command.ts";

export const memberCertificateOptions = certificateOptions(3).join(" ");

export const clientUrl = (address: string): string => `https://${bracketIpv6(address)}:2379`;

/**
 * Defines the shell functions `e3` and `e2`, which run etcdctl (API v3 and v2) against the local member. Sets `$via` to
 * the first method available: `host`, `master-exec` or `oc-exec`. The last two need the container runtime, so `nsenter`
 * replaces them while that fails. A call times out after `$etcd_timeout` or 15 seconds.
 */
export function etcdShell(address: string): string {
  const endpoint = quote(clientUrl(address));
  return `via=none; command -v etcdctl >/dev/null 2>&1 && via=host
if [ $via = none ] && [ -x /usr/local/bin/master-exec ]; then via=master-exec; fi
if [ $via = none ] && command -v oc >/dev/null 2>&1; then via=oc-exec; fi
${askRuntimeShell}
case $via in *-exec) ask_runtime 5 2>/dev/null || [ $? = ${noClientStatus} ] || via=nsenter ;; esac
in_etcd() { case $via in host) timeout "\${etcd_timeout:-15}" env "$@" ;;
  master-exec) timeout "\${etcd_timeout:-15}" /usr/local/bin/master-exec etcd etcd env "$@" ;;
  nsenter) timeout "\${etcd_timeout:-15}" ${enterEtcdCommand} env "$@" ;;
  *) ${adminEnvironment} timeout "\${etcd_timeout:-15}" oc exec "master-etcd-$(hostname | tr A-Z a-z)" -n kube-system -c etcd -- env "$@" ;; esac; }
e3() { in_etcd ETCDCTL_API=3 etcdctl ${memberCertificateOptions} --endpoints ${endpoint} --command-timeout 6s "$@"; }
e2() { in_etcd ETCDCTL_API=2 etcdctl ${certificateOptions(2).join(" ")} --endpoints ${endpoint} "$@"; }`;
}

/**
 * Queries the host's etcd for members, alarms, health and status. The script must include `etcdShell` first. A query
 * that would only wait for the same timeout as a failed one is skipped, and remains unknown. `$_checked` is 0 if all
 * succeeded. The status comes last, because a member that has just lost its quorum names its old leader for up to two
 * election timeouts. By the time a query that needs the quorum has timed out, the member has noticed.
 */
export const etcdQueries = `checked members e3 member list
if [ $_checked = 0 ]; then
  checked alarms e3 alarm list
  [ $_checked != 0 ] || checked health e3 endpoint health
  etcd_failed=$_checked
  checked status e3 endpoint status -w json
  [ $etcd_failed = 0 ] || _checked=$etcd_failed
fi`;

/** Appends `suffix` to the names of those `folders` that exist. Exits with 1 if etcd may be using them. */
export const renameEtcdDataScript = (folders: readonly string[], suffix: string, manifest: string): string =>
  sh`suffix=${suffix}; set --
for from in ${folders}; do [ ! -e "$from" ] || set -- "$@" "$from"; done
[ $# -gt 0 ] || exit 0
if [ -e ${manifest} ]; then echo 'etcd may still be running: etcd.yaml is still in the static pod folder' >&2; exit 1; fi
out=$(ss -ltn 'sport = :2379') || exit 1
if printf '%s' "$out" | grep -q LISTEN; then echo 'etcd may still be running: port 2379 is still open' >&2; exit 1; fi
case $out in State*) ;; *) echo "etcd may still be running: unexpected output of ss: $out" >&2; exit 1 ;; esac
for from; do
  if [ -e "$from$suffix" ]; then echo "cannot rename the etcd data folder, because $from$suffix already exists" >&2; exit 1; fi
  mv -T "$from" "$from$suffix" || { echo "If $from is a mount point, set ETCD_WAL_DIR or ETCD_DATA_DIR in etcd.conf to a new folder below it." >&2; exit 1; }
  [ ! -e "$from" ] && [ -e "$from$suffix" ] || exit 1
done`;
