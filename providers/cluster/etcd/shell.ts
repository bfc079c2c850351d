/** Shell for a host of etcd: runs etcdctl wherever it is installed, and sets etcd's data aside. */
import { bracketIpv6 } from "../../formats/addresses.ts";
import { quote, sh } from "../../formats/text/quote.ts";
import { adminEnvironment, certificateOptions } from "./command.ts";

/** etcdctl's options for the member's own certificates, v3. */
export const memberCertificates = certificateOptions(3).join(" ");

/** The client URL of the etcd member at a declared address. */
export const clientUrl = (address: string): string => `https://${bracketIpv6(address)}:2379`;

/**
 * Shell functions `e3` and `e2`: etcdctl with the member's own certificates against the member on this host, and
 * `$via`: etcdctl of the host, else in the etcd pod by `master-exec`, else there by `oc exec`. One call takes 15
 * seconds at most, or `etcd_timeout`.
 */
export function etcdShell(address: string): string {
  const endpoint = quote(clientUrl(address));
  return `via=none; command -v etcdctl >/dev/null 2>&1 && via=host
if [ $via = none ] && [ -x /usr/local/bin/master-exec ]; then via=master-exec; fi
if [ $via = none ] && command -v oc >/dev/null 2>&1; then via=oc-exec; fi
in_etcd() { case $via in host) timeout "\${etcd_timeout:-15}" env "$@" ;;
  master-exec) timeout "\${etcd_timeout:-15}" /usr/local/bin/master-exec etcd etcd env "$@" ;;
  *) ${adminEnvironment} timeout "\${etcd_timeout:-15}" oc exec "master-etcd-$(hostname | tr A-Z a-z)" -n kube-system -c etcd -- env "$@" ;; esac; }
e3() { in_etcd ETCDCTL_API=3 etcdctl ${memberCertificates} --endpoints ${endpoint} --command-timeout 6s "$@"; }
e2() { in_etcd ETCDCTL_API=2 etcdctl ${certificateOptions(2).join(" ")} --endpoints ${endpoint} "$@"; }`;
}

/** Asks the member on this host; needs `etcdShell`. */
export const etcdQuestions = `checked members e3 member list
checked status e3 endpoint status -w json
checked health e3 endpoint health
checked alarms e3 alarm list`;

/** Renames etcd's data, if it is there. Exits with 1 while an etcd may use it, or if the new name is taken. */
export const setAsideScript = ({ from, to, manifest }: { from: string; to: string; manifest: string }): string =>
  sh`[ -e ${from} ] || exit 0
if [ -e ${manifest} ]; then echo 'etcd.yaml is still among the static pods' >&2; exit 1; fi
out=$(ss -ltn 'sport = :2379') || exit 1
if printf '%s' "$out" | grep -q LISTEN; then echo 'port 2379 is still open' >&2; exit 1; fi
if [ -e ${to} ]; then echo ${to} is there already >&2; exit 1; fi
mv -T ${from} ${to} && [ ! -e ${from} ] && [ -e ${to} ]`;
