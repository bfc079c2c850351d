/** Reads which floating addresses keepalived manages on a host. Its files hold a password, so only addresses leave it. */
import { isIpLiteral } from "../../formats/addresses.ts";
import { quote } from "../../formats/text/quote.ts";
import { parseUnitProperties } from "../../formats/unit-properties.ts";
import type { Sections } from "./sections.ts";

export interface KeepalivedFacts {
  /** The floating addresses in its configuration, whichever host holds them now. */
  readonly addresses: readonly string[];
  /** The entries of its `unicast_peer` blocks. */
  readonly peers: readonly string[];
  readonly active: boolean;
  readonly enabled: boolean;
}

export const keepalivedFolder = "/etc/keepalived";

/** When keepalived stops, it releases its addresses, and a standby takes them. */
export const disableKeepalivedCommand = "systemctl disable keepalived && systemctl stop keepalived";

/** The floating addresses that a host holds or could take, now or after a reboot. */
export const claimedAddresses = (facts: KeepalivedFacts | undefined): readonly string[] =>
  facts && (facts.active || facts.enabled) ? facts.addresses : [];

/** Prints the unit's state, then `address IP` and `peer IP` lines. An `include` is relative to the including file. */
export const keepalivedShell = (config = `${keepalivedFolder}/keepalived.conf`): string => String.raw`
with_includes() ( [ "$2" -lt 8 ] || { echo "$1: too many nested includes" >&2; exit 1; }
  sed -e '1s/^\xEF\xBB\xBF//' -e 's/[#!].*//' -e 's/["\r]//g' -- "$1" | { cd -- "$(dirname -- "$1")" || exit
    while read -r word rest || [ -n "$word" ]; do case $word in
      include | include?) for included in $rest; do ! exists "$included" || with_includes "$included" $(($2 + 1)); done ;;
      *) printf '%s %s\n' "$word" "$rest" ;; esac; done; } )
floating() { exists "$1" || return 0
  systemctl show -p ActiveState -p UnitFileState keepalived.service || return
  with_includes "$1" 0 | awk '{ gsub(/[{}]/, " & "); first = 1; for (i = 1; i <= NF; i++) {
    if ($i ~ /^virtual_ipaddress(_excluded)?$/) kind = "address"
    else if ($i == "unicast_peer") kind = "peer"
    else if ($i == "}") { kind = ""; first = 1 }
    else if (kind != "" && first && $i !~ /^[{@]/) { first = 0; ip = $i; sub(/\/.*/, "", ip)
      if (ip ~ /^[0-9A-Fa-f]*[.:][0-9A-Fa-f.:]+$/) print kind, ip
      else if (kind == "address") print "an entry of virtual_ipaddress is not a plain address" | "cat >&2" } } }'; }
part keepalived floating ${quote(config)}`;

/** Returns undefined if keepalived manages no address, or if that is unknown. The plan reports the latter. */
export function parseKeepalived(sections: Sections): KeepalivedFacts | undefined {
  const text = sections.optional("keepalived", "whether keepalived can move a floating address to it") ?? "";
  const valuesOf = (kind: string): string[] =>
    text
      .split("\n", 1000)
      .flatMap((line) => (line.startsWith(`${kind} `) ? line.slice(kind.length + 1, 60) : []))
      .filter(isIpLiteral);
  const [addresses, unit] = [[...new Set(valuesOf("address"))], parseUnitProperties(text)];
  if (addresses.length === 0) return undefined;
  return {
    addresses,
    peers: valuesOf("peer"),
    active: !["inactive", "failed"].includes(unit.get("ActiveState") ?? ""),
    enabled: unit.get("UnitFileState")?.startsWith("enabled") ?? false,
  };
}
