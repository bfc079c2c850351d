/** What is asked of any host. */
import { isIpLiteral, usualApiPort } from "../../formats/addresses.ts";
import { quote } from "../../formats/text/quote.ts";
import { masterPaths } from "../paths.ts";

/** Who the host is. */
export const identityProbe = `
part hostname hostname
part machine-id cat /etc/machine-id
part time date +%s
`;

/** `api_port` prints the port of a master's API: that of `servingInfo.bindAddress`, or else 8443. */
export const apiPortShell = `
api_port() { found=$(awk '/^[^ #]/ { within = /^servingInfo:/ }
  within && match($0, /bindAddress: *["\\047]?[^ "\\047,}]*:[0-9]+/) { port = substr($0, RSTART, RLENGTH); sub(/.*:/, "", port); print port; exit }' ${masterPaths.masterConfig} 2>/dev/null)
  echo "\${found:-${usualApiPort}}"; }
`;

/** One request for the path $p. */
function readinessRequest(at: string | undefined, localAddress = ""): string {
  const url = at === undefined ? '"https://127.0.0.1:$(api_port)/"' : quote(`https://${at}/`);
  const request = (options: string) => `curl -gsk --max-time 5 -w '\\n%{http_code}'${options} ${url}"$p"`;
  const host = at?.replace(/:\d+$/, "") ?? "";
  if (localAddress === "" || host === "" || isIpLiteral(host)) return request("");
  return `if r=$(${request(` --resolve ${quote(`${at ?? ""}:${localAddress}`)}`)}); then echo "$r"; else ${request("")}; fi`;
}

/**
 * A shell function that asks an API whether it is ready: 3.11's way, and the later one on 404 or 403.
 * @param at `host:port`; absent: the master's own API, in a script that has `apiPortShell`
 * @param localAddress a name in `at` is tried at this address first, and only then where DNS points
 */
export const readinessShell = (name: string, at?: string, localAddress?: string): string =>
  `${name}() { for p in healthz/ready readyz; do a=$(${readinessRequest(at, localAddress)}); c=\${a##*
}; [ "$c" = 404 ] || [ "$c" = 403 ] || break; done; echo "$p"; echo "$a"; }`;
