/** The scripts that drain a node, and that delete its finished pods before the drain. */
import { sh } from "../../formats/text/quote.ts";
import { ocExports } from "./oc-environment.ts";

/** Runs `oc adm drain`, and stops it if standard input closes: evictions must not outlive the run or the connection. */
export const evictScript = (node: string, flags: readonly string[], seconds: number): string =>
  `${ocExports}\n` +
  sh`exec 3<&0
oc adm drain ${node} ${flags} ${`--timeout=${seconds}s`} </dev/null 2>&1 3<&- & drain=$!
( while read -r line; do :; done; kill "$drain" ) <&3 >/dev/null 2>&1 3<&- & watch=$!
exec 3<&-
wait "$drain"; code=$?
kill "$watch" 2>/dev/null
exit "$code"
`;

/** Deletes each pod only if it is on the node, finished, and has the same UID. 3.11's `oc` has no conditional delete. */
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
