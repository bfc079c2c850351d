/** The scripts that drain a Node, delete finished pods, and remove an API server from the `kubernetes` Endpoints. */
import { quote, sh } from "../../formats/text/quote.ts";
import { etcdShell } from "../etcd/shell.ts";
import { ocExports } from "./oc-environment.ts";

/** Deletes an API server's lease in etcd. Success is read from the output, as `master-exec` may lose the exit code. */
export const deleteLeaseScript = (etcdAddress: string, apiAddress: string): string =>
  `${etcdShell(etcdAddress)}
said=$(e3 del ${quote(`/kubernetes.io/masterleases/${apiAddress}`)} 2>&1)
printf '%s\\n' "$said" | tr -d '\\r' | grep -qx '[0-9][0-9]*' || { printf '%s\\n' "$said" | tail -n 3 >&2; exit 1; }`;

/**
 * Removes an API server's address from the `kubernetes` Endpoints, unless it is the only address. Runs on another
 * master. The other API servers may remove the address first, so the script checks again if its patch fails.
 */
export const removeEndpointScript = (apiAddress: string): string =>
  `${ocExports}
${sh`ip=${apiAddress}`}
o() { timeout 10 oc --request-timeout=8s -n default "$@"; }
for attempt in 1 2; do
  all=$(o get endpoints kubernetes -o 'jsonpath={range .subsets[0].addresses[*]}{.ip}{"\\n"}{end}') || exit 1
  at=$(printf '%s\\n' "$all" | grep -nxF -e "$ip" | cut -d: -f1)
  if [ -z "$at" ]; then exit 0; fi
  if [ "$(printf '%s\\n' "$all" | grep -c .)" = 1 ]; then echo "$ip was not removed, because it is the only address in the kubernetes Endpoints" >&2; exit 1; fi
  place=/subsets/0/addresses/$((at - 1))
  o patch endpoints kubernetes --type=json -p "[{\\"op\\":\\"test\\",\\"path\\":\\"$place/ip\\",\\"value\\":\\"$ip\\"},{\\"op\\":\\"remove\\",\\"path\\":\\"$place\\"}]" >/dev/null && exit 0
done
exit 1`;

/** Returns the commands, as shown in the plan, that remove an API server from the `kubernetes` Endpoints. */
export const endpointRemovalCommands = (apiAddress: string): string =>
  sh`etcdctl del ${`/kubernetes.io/masterleases/${apiAddress}`}; oc patch endpoints kubernetes -n default …   # removes ${apiAddress}, so that pods stop using this API server`;

/** Runs `oc adm drain`. It is killed if stdin closes, so that evictions stop when the SSH connection is lost. */
export const evictScript = (node: string, flags: readonly string[], timeoutSeconds: number): string =>
  `${ocExports}\n` +
  sh`exec 3<&0
oc adm drain ${node} ${flags} ${`--timeout=${timeoutSeconds}s`} </dev/null 2>&1 3<&- & drain=$!
( while read -r line; do :; done; kill "$drain" ) <&3 >/dev/null 2>&1 3<&- & watch=$!
exec 3<&-
wait "$drain"; code=$?
kill "$watch" 2>/dev/null
exit "$code"
`;

/** Deletes each pod if it is finished, on this Node, and has the expected UID. `oc delete` alone cannot check that. */
export const deletePodsScript = (
  node: string,
  namespace: string,
  pods: readonly { readonly name: string; readonly uid: string }[],
): string =>
  `${ocExports}\n` +
  sh`exec 2>&1
now=$(timeout 20 oc --request-timeout=15s get pods -n ${namespace} --field-selector ${`spec.nodeName=${node}`} -o ${'jsonpath={range .items[*]}{.metadata.name}/{.metadata.uid}/{.status.phase}{" "}{end}'}) || exit 1
set -- ${pods.map(({ name, uid }) => `${name}/${uid}`)}
for pod; do shift
  case " $now " in *" $pod/Succeeded "*|*" $pod/Failed "*) set -- "$@" "\${pod%%/*}" ;; esac
done
[ $# = 0 ] || timeout 60 oc delete pod "$@" -n ${namespace} --ignore-not-found
`;
