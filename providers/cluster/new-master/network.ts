/** The scripts that show, before a new master goes live, that it and the other hosts find, reach and trust each other. */
import { isIpLiteral } from "../../formats/addresses.ts";
import { sh } from "../../formats/text/quote.ts";
import { cleanupOnExit } from "../../formats/text/shell-cleanup.ts";
import { withFramedOutput } from "../host/framed-output.ts";
import { parseFramedOutput } from "../host/sections.ts";

export interface NeighbourQuery {
  readonly names: readonly string[];
  /** The address to which the route is wanted. */
  readonly peer: string;
  /** The folders of the CAs that must sign on this host. */
  readonly caFolders: readonly string[];
}

export interface NeighbourFacts {
  /** The addresses of each name. A name that does not resolve has none. */
  readonly resolved: Readonly<Record<string, readonly string[]>>;
  readonly route: { readonly source: string; readonly device: string; readonly mtu: string };
  /** The folders whose ca.key is encrypted, damaged, or not the key of ca.crt. */
  readonly unusableCas: readonly string[];
}

export const neighbourProbe = ({ names, peer, caFolders }: NeighbourQuery): string =>
  withFramedOutput(String.raw`resolve() { found=$(timed 20 getent ahosts "$1"); case $? in 0 | 2) ;; *) return 1 ;; esac
  printf '%s\n' "$found" | cut -d ' ' -f 1 | sort -u; }
each_name() { for name; do part "name:$name" resolve "$name"; done; }
route() { found=$(ip route get "$1") || return
  field() { printf '%s\n' "$found" | sed -n "1s/.* $1 \([^ ]*\).*/\1/p"; }
  echo "$(field src) $(field dev) $(cat "/sys/class/net/$(field dev)/mtu")"; }
unusable() { for ca; do
  public=$(openssl x509 -in "$ca/ca.crt" -noout -pubkey) && [ -n "$public" ] || { echo "could not read the public key of $ca/ca.crt" >&2; return 1; }
  cat -- "$ca/ca.key" >/dev/null || return
  [ "$(openssl pkey -in "$ca/ca.key" -passin pass: -pubout 2>/dev/null)" = "$public" ] || echo "$ca"; done; }
${sh`each_name ${names}; part route route ${peer}; part unusable unusable ${caFolders}`}`);

/** @throws QueryFailed */
export function parseNeighbourFacts(stdout: string, { names }: NeighbourQuery): NeighbourFacts {
  const parts = parseFramedOutput(stdout);
  const [source = "", device = "", mtu = ""] = parts.lines("route", /^\S+ \S+ \d+$/)[0]?.split(" ") ?? [];
  if (mtu === "") parts.reject("route", "no output");
  return {
    resolved: Object.fromEntries(names.map((name) => [name, parts.lines(`name:${name}`, /^[\w.:%]+$/)])),
    route: { source, device, mtu },
    unusableCas: parts.lines("unusable"),
  };
}

/** One TLS connection, as a component on the host `from` will make it. */
export interface Handshake {
  readonly from: string;
  readonly host: string;
  readonly port: number;
  /** The name or address that the server's certificate must have. */
  readonly expects: string;
  readonly ca: string;
  /** The client's key pair, without `.crt` and `.key`. */
  readonly stem: string;
}

/** Only an HTTP response counts, because etcd checks a peer's source address after the handshake. Prints each failure. */
export const handshakesScript = (handshakes: readonly Handshake[]): string =>
  [
    String.raw`RANDFILE=/dev/null; export RANDFILE
connect() { answer=$(printf 'GET /version HTTP/1.0\r\n\r\n' |
    timeout 5 openssl s_client -quiet -verify 5 -verify_return_error -partial_chain -connect "$1" "$2" "$3" -CAfile "$4" -cert "$5.crt" -key "$5.key" 2>&1)
  case $answer in *HTTP/1.[01]\ [1-5]*) return ;; esac
  echo "$1 as $3: $(printf '%s\n' "$answer" | grep -v '^depth=\|^verify return\|^verify depth\|SSL_get_servername\|^Connecting to' | head -n 1 | grep . || echo no response)"; exit; }`,
    ...handshakes.map(
      ({ host, port, expects, ca, stem }) =>
        sh`connect ${`${host}:${port}`} ${isIpLiteral(expects) ? "-verify_ip" : "-verify_hostname"} ${expects} ${ca} ${stem}`,
    ),
    "echo verified",
  ].join("\n");

export const maxListenSeconds = 300;

/**
 * Answers on each port with that key pair until stdin closes. It demands a certificate of etcd's CA, so that no client
 * of the API takes it for an API server. SIGTERM could be lost while a listener starts, so they get SIGKILL.
 */
export const testListenersScript = (stemByPort: Readonly<Record<number, string>>, etcdCa: string): string =>
  [
    `RANDFILE=/dev/null; export RANDFILE; pids=\n${cleanupOnExit("exec 2>/dev/null; kill -9 $pids; wait")}`,
    ...Object.entries(stemByPort).map(
      ([port, stem]) =>
        sh`openssl s_server -quiet -www -accept ${port} -Verify 5 -verify_return_error -partial_chain -CAfile ${etcdCa} -cert ${`${stem}.crt`} -key ${`${stem}.key`} </dev/null >/dev/null 2>&1 & pids="$pids $!"`,
    ),
    `timeout --foreground ${maxListenSeconds} cat >/dev/null; set -- $pids`,
    `for port in ${Object.keys(stemByPort).join(" ")}; do kill -0 "$1" 2>/dev/null || { echo "could not listen on port $port, which may be in use" >&2; exit 1; }; shift; done`,
  ].join("\n");
