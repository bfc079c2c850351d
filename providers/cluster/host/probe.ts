/** Shell code that the probes of all host types share. */
import { isIpLiteral, defaultApiPort } from "../../formats/addresses.ts";
import { machineIdPath, systemUuidPath } from "../../formats/machines.ts";
import { quote } from "../../formats/text/quote.ts";
import { masterPaths } from "../paths.ts";

/** The sections for `parseMachine`. @param root shell text to put before each path */
export const machineProbe = (root = ""): string => `part hostname hostname
file machine-id ${root}${machineIdPath}
file system-uuid ${root}${systemUuidPath}`;

export const identityProbe = `
${machineProbe()}
part time date +%s
`;

/** Prints the line for `parseMachineLine`, in a script without sections. @param root as for `machineProbe` */
export const machineLineShell = (root = ""): string =>
  String.raw`printf 'machine %s %s\n' "$(head -c 64 ${root}${machineIdPath} 2>/dev/null)" "$(head -c 36 ${root}${systemUuidPath} 2>/dev/null)"`;

/**
 * These functions follow `servingInfo.bindAddress`, whose default is 0.0.0.0:8443.
 * - `api_port` prints the port of a master's API, and `api_endpoint ANY` its `address:port`, with ANY for a wildcard.
 *   If master-config.yaml exists but cannot be read, they print the default as a guess, and fail.
 * - `listeners OPTION…` prints the sockets that `ss -ltn` finds. If the API has an address of its own, another program
 *   may use its port on another address. Such a socket is left out. It fails on output in an unknown format, which would
 *   otherwise look like a closed port.
 */
export const apiSocketShell = `
api_endpoint() { found=$(awk '/^[^ #]/ { within = /^servingInfo:/ }
  within && match($0, /bindAddress: *["\\047]?[^ "\\047,}]*:[0-9]+/) { at = substr($0, RSTART, RLENGTH); sub(/^[^:]*: *["\\047]?/, "", at); print at; exit }' ${masterPaths.masterConfig} 2>/dev/null) &&
  [ -f ${masterPaths.masterConfig} ] || [ ! -e ${masterPaths.masterConfig} ]; guessed=$?
  case \${found:=:${defaultApiPort}} in :* | 0.0.0.0:* | "[::]":*) echo "$1:\${found##*:}" ;; *) echo "$found" ;; esac; return $guessed; }
api_port() { found=$(api_endpoint ""); guessed=$?; echo "\${found##*:}"; return $guessed; }
listeners() { sockets=$(timeout 20 ss -ltn "$@") || return
  printf '%s\\n' "$sockets" | awk -v api="$(api_endpoint "")" 'function plain(at) { gsub(/\\[|\\]|::ffff:/, "", at); return tolower(at) }
  BEGIN { port = api; sub(/.*:/, ":", port); isOwn = api ~ /^([0-9.]+|\\[.*\\]):/ }
  (NR == 1 && !/^State/) || (/LISTEN/ && ($1 != "LISTEN" || $4 !~ /:[0-9]+$/)) { print "unexpected output of ss: " $0 | "cat >&2"; exit 1 }
  $1 == "LISTEN" && !(isOwn && $4 ~ (port "$") && plain($4) != plain(api) && plain($4) !~ /^(\\*|0\\.0\\.0\\.0|::):[0-9]+$/)'; }
`;

/** Prints the id of the process that listens on the port, if there is one. Requires `apiSocketShell`. */
export const listenerPidCommand = (port: string): string =>
  String.raw`sockets=$(listeners -p "sport = :${port}") && printf '%s\n' "$sockets" | sed -n 's/.*pid=\([0-9]*\).*/\1/p' | head -n 1`;

/** Returns the curl command that sends one request to the API, for the URL path in the shell variable $p. */
function readinessCommand(endpoint: string | undefined, localAddress = ""): string {
  const url = endpoint === undefined ? '"https://$(api_endpoint 127.0.0.1)/"' : quote(`https://${endpoint}/`);
  const curlCommand = (options: string) => `curl -gsk --max-time 5 -w '\\n%{http_code}'${options} ${url}"$p"`;
  const host = endpoint?.replace(/:\d+$/, "") ?? "";
  if (localAddress === "" || host === "" || isIpLiteral(host)) return curlCommand("");
  return `if r=$(${curlCommand(` --resolve ${quote(`${endpoint ?? ""}:${localAddress}`)}`)}); then echo "$r"; else ${curlCommand("")}; fi`;
}

/**
 * Defines a shell function that checks API readiness at /healthz/ready (3.11), or at /readyz after a 404 or 403.
 * @param endpoint `host:port`; if undefined, the local API is checked, which requires `apiSocketShell`
 * @param localAddress the address to try first for a host name in `endpoint`, before falling back to DNS
 */
export const readinessShell = (name: string, endpoint?: string, localAddress?: string): string =>
  `${name}() { for p in healthz/ready readyz; do a=$(${readinessCommand(endpoint, localAddress)}); c=\${a##*
}; [ "$c" = 404 ] || [ "$c" = 403 ] || break; done; echo "$p"; echo "$a"; }`;
