/**
 * The standby of a keepalived pair binds an address that it does not hold. A request to that address is answered by its
 * partner, and proves nothing about the standby.
 */
import { isIpLiteral } from "../../formats/addresses.ts";
import { quote, sh } from "../../formats/text/quote.ts";

/** `listens_at ADDRESS`: a socket is bound to just that address. `held_elsewhere ADDRESS`: requests leave this host. */
export const sharedAddressShell = (port: string): string => sh`
listens_at() { case $1 in *:*) set -- "[$1]" ;; esac; ss -ltn "src $1:"${port} 2>/dev/null | grep -q '^LISTEN'; }
held_elsewhere() { case $(ip route get "$1" 2>/dev/null) in "" | local\\ *) return 1 ;; esac; }
`;

/**
 * `standby` prints the address of `api` if this host binds it without holding it. It needs `sharedAddressShell`.
 * @param ownAddress a name in `api` is asked for there first, as `readinessShell` does
 */
export function standbyShell(api: string, ownAddress: string): string {
  const host = api.replace(/:\d+$/, "").replace(/^\[(.*)\]$/, "$1");
  const addresses = isIpLiteral(host)
    ? sh`echo ${host}`
    : `${isIpLiteral(ownAddress) ? sh`echo ${ownAddress}; ` : ""}timeout 3 getent ahosts ${quote(host)} 2>/dev/null`;
  return `standby() { { ${addresses}; } | while read -r bound _; do
  listens_at "$bound" || continue; if held_elsewhere "$bound"; then echo "$bound"; fi; break; done; }`;
}
