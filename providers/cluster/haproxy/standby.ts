/** Detects the standby of a keepalived pair. It listens on the virtual IP, but its active partner gets the requests. */
import { isIpLiteral } from "../../formats/addresses.ts";
import { quote, sh } from "../../formats/text/quote.ts";

/** `listens_at IP` succeeds if a socket is bound to exactly that IP, and `held_elsewhere IP` if the IP is not local. */
export const virtualIpShell = (port: string): string => sh`
listens_at() { case $1 in *:*) set -- "[$1]" ;; esac; ss -ltn "src $1:"${port} | grep -q '^LISTEN'; }
held_elsewhere() { case $(ip route get "$1") in "" | local\\ *) return 1 ;; esac; }
`;

/**
 * `standby` prints the API's address if this host binds it but does not hold it. Requires `virtualIpShell`.
 * @param ownAddress the address to try first if `apiEndpoint` has a host name, as in `readinessShell`
 */
export function standbyShell(apiEndpoint: string, ownAddress: string): string {
  const host = apiEndpoint.replace(/:\d+$/, "").replace(/^\[(.*)\]$/, "$1");
  const addressesCommand = isIpLiteral(host)
    ? sh`echo ${host}`
    : `${isIpLiteral(ownAddress) ? sh`echo ${ownAddress}; ` : ""}timed 3 getent ahosts ${quote(host)}`;
  return `standby() { { ${addressesCommand}; } | while read -r bound _; do
  listens_at "$bound" || continue; if held_elsewhere "$bound"; then echo "$bound"; fi; break; done; }`;
}
