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

/** `api_port` prints the port of a master's API, taken from `servingInfo.bindAddress`. The default is 8443. */
export const apiPortShell = `
api_port() { found=$(awk '/^[^ #]/ { within = /^servingInfo:/ }
  within && match($0, /bindAddress: *["\\047]?[^ "\\047,}]*:[0-9]+/) { port = substr($0, RSTART, RLENGTH); sub(/.*:/, "", port); print port; exit }' ${masterPaths.masterConfig} 2>/dev/null)
  echo "\${found:-${defaultApiPort}}"; }
`;

/** Returns the curl command that sends one request to the API, for the URL path in the shell variable $p. */
function readinessCommand(endpoint: string | undefined, localAddress = ""): string {
  const url = endpoint === undefined ? '"https://127.0.0.1:$(api_port)/"' : quote(`https://${endpoint}/`);
  const curlCommand = (options: string) => `curl -gsk --max-time 5 -w '\\n%{http_code}'${options} ${url}"$p"`;
  const host = endpoint?.replace(/:\d+$/, "") ?? "";
  if (localAddress === "" || host === "" || isIpLiteral(host)) return curlCommand("");
  return `if r=$(${curlCommand(` --resolve ${quote(`${endpoint ?? ""}:${localAddress}`)}`)}); then echo "$r"; else ${curlCommand("")}; fi`;
}

/**
 * Defines a shell function that checks API readiness at /healthz/ready (3.11), or at /readyz after a 404 or 403.
 * @param endpoint `host:port`; if undefined, the local API is checked, which requires `apiPortShell`
 * @param localAddress the address to try first for a host name in `endpoint`, before falling back to DNS
 */
export const readinessShell = (name: string, endpoint?: string, localAddress?: string): string =>
  `${name}() { for p in healthz/ready readyz; do a=$(${readinessCommand(endpoint, localAddress)}); c=\${a##*
}; [ "$c" = 404 ] || [ "$c" = 403 ] || break; done; echo "$p"; echo "$a"; }`;
