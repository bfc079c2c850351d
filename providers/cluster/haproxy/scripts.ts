/** The scripts that drain servers, reload haproxy, and verify the result on a load balancer. */
import { maskHaproxyOutput } from "../../formats/masked-file.ts";
import { escapeControls, lastLines, quote, sh } from "../../formats/text/quote.ts";
import { readinessShell } from "../host/probe.ts";
import { querySocketShell, portOfApi, startTimeShell } from "./probe.ts";
import { type PoolServer, backendOf } from "./server-state.ts";
import { virtualIpShell } from "./standby.ts";

/** The state that haproxy's statistics must show for a server. */
export interface ExpectedServer {
  readonly server: PoolServer;
  readonly be: "up" | "out" | "gone";
}

/** The exit codes for a rejected runtime command, a failed reload, and a failed verification. */
export const balancerExitCodes = { refused: 87, reload: 88, unproved: 89 } as const;

const qualifiedServerName = ({ section, server }: PoolServer): string => `${backendOf(section)}/${server}`;

/** `tell COMMAND…` sends runtime commands. haproxy prints nothing on success, so any response aborts the script. */
const sendCommandsShell = (socket: string): string => `${querySocketShell}
socket=${quote(socket)}
tell() { for order in "$@"; do said=$(ask "$socket" "$order" 2>&1) && [ -z "$(printf %s "$said" | tr -d '[:space:]')" ] && continue
  undo; printf '%s\\n' "the haproxy command '$order' failed: $said" | head -n 5; exit ${balancerExitCodes.refused}; done; }
undo() { :; }
`;

export const runtimeCommandsScript = (socket: string, commands: readonly string[]): string =>
  `${sendCommandsShell(socket)}\n${sh`tell ${commands}`}\n`;

export interface ServerDrain {
  /** The path of haproxy's admin socket. Empty if a reload has already removed the servers, so only a wait is needed. */
  readonly socket: string;
  /** The `address:port` of each server to drain. */
  readonly peers: readonly string[];
  /** Runtime commands: `out` drains the servers, `back` undoes that on an error, and `then` runs after the wait. */
  readonly out: readonly string[];
  readonly back: readonly string[];
  readonly then: readonly string[];
  /** The maximum time to wait for the sessions to close. */
  readonly seconds: number;
  /** The wait also stops when no session has closed for this many seconds. */
  readonly still: number;
}

/** `sessions` prints the number of connections to the servers, or `unknown`. */
const countSessionsShell = (serverAddresses: readonly string[]): string =>
  serverAddresses.length === 0
    ? "sessions() { echo unknown; }"
    : `sessions() { out=$(ss -tn state established ${quote(`( ${serverAddresses.map((peer) => `dst ${peer}`).join(" or ")} )`)} 2>/dev/null) && printf '%s\\n' "$out" | awk 'END { print NR - 1 }' || echo unknown; }`;

/**
 * Prints `sessions N SECONDS` when the number changes, and every 10 seconds. It counts the kernel's connections,
 * because haproxy's statistics omit the old process, which keeps its sessions after a reload.
 */
export const drainScript = (options: ServerDrain): string => `${sendCommandsShell(options.socket)}
undo() { for again in ${options.back.map(quote).join(" ")}; do ask "$socket" "$again" >/dev/null 2>&1; done; }
${options.out.length === 0 ? "" : sh`tell ${options.out}`}
undo() { :; }
${countSessionsShell(options.peers)}
begun=$(date +%s)
end=$((begun + ${options.seconds})) told=0 last= least= fell=$begun
while :; do
  left=$(sessions)
  now=$(date +%s)
  if [ "$left" != "$last" ] || [ $((now - told)) -ge 10 ]; then echo "sessions $left $((now - begun))"; last=$left told=$now; fi
  if [ "$left" = unknown ] || [ "$left" -lt "\${least:-999999}" ]; then least=\${left#unknown} fell=$now; fi
  [ "$left" != 0 ] && [ "$now" -lt $end ] && [ $((now - fell)) -lt ${options.still} ] || break
  sleep 1
done
${options.then.length === 0 ? "" : sh`tell ${options.then}`}
`;

/** Reloads haproxy, or restarts it if it cannot reload. Starts the unit if it is not running. */
export function reloadScript(service: string, forceRestart: boolean): string {
  const unit = `${service}.service`;
  return sh`how=restart
case "$(systemctl show -p ActiveState ${unit}) $(systemctl show -p CanReload ${unit})" in
  "ActiveState=active CanReload=yes"|"ActiveState=reloading CanReload=yes") [ ${String(forceRestart)} = true ] || how=reload ;;
  ActiveState=?*" CanReload="?*) ;;
  *) echo ${`systemctl did not report the state of ${unit}`}; exit ${balancerExitCodes.reload} ;;
esac
# a start that failed may have used up systemd's patience
[ $how = reload ] || systemctl reset-failed ${unit} 2>/dev/null || :
said=$(timeout 60 systemctl "$how" ${unit} 2>&1) || { printf '%s\\n' "systemctl $how ${service} failed: $said"; journalctl -u ${unit} -n 5 --no-pager -o cat 2>/dev/null; exit ${balancerExitCodes.reload}; }
`;
}

export interface BalancerVerification {
  readonly service: string;
  /** The `host:port` at which the API must respond through the load balancer. */
  readonly api: string;
  readonly address: string;
  /** The virtual IP, if this load balancer was the keepalived standby when it was last probed. */
  readonly standbyFor?: string | undefined;
  /** The path of haproxy's stats socket, or empty if it has none. */
  readonly socket: string;
  readonly wanted: readonly ExpectedServer[];
  /** If set, haproxy must listen on the port of `api`, but the API need not respond. */
  readonly onlyListens?: boolean | undefined;
  /** The timeout for the verification. */
  readonly seconds: number;
  /** A script to run before the verification. If `reloads` is set, a new haproxy process must appear afterwards. */
  readonly first: { readonly script: string; readonly reloads: boolean };
}

/** Prints each server that is in the wrong state. UP with check status `INI` (not checked yet) does not count as up. */
const checkStatsShell = `awk -F, 'NR == 1 { for (i = 1; i <= NF; i++) { name = $i; sub(/^# */, "", name); at[name] = i } next }
  NF > 5 { k = $1 "/" $2; is[k] = $(at["status"]); by[k] = ("check_status" in at) ? $(at["check_status"]) : "" }
  END { if (!("status" in at)) { print "the haproxy stats socket returned no statistics"; exit }
    n = split(ENVIRON["WANTED"], want, " ")
    for (i = 1; i < n; i += 2) { k = want[i + 1]; s = (k in is) ? is[k] : "missing from haproxy"
      if (want[i] == "gone") { if (k in is) print "server " k " is still in haproxy" }
      else if (want[i] == "out") { if (s !~ /^(MAINT|DRAIN)/) print "server " k " is " s ", but should be in MAINT or DRAIN" }
      else if (s != "no check" && s !~ /^UP( \\(via .*)?$/) print "server " k " is " s ", but should be UP"
      else if (by[k] ~ /INI$/) print "server " k " has not had its first health check yet" } }'`;

/** Checks that a keepalived standby listens on the virtual IP. The API check is skipped until it holds that IP. */
const standbyCheckShell = ({ standbyFor, api }: BalancerVerification): string =>
  standbyFor === undefined
    ? ""
    : virtualIpShell(portOfApi(api)) +
      sh`  listens_at ${standbyFor} || { echo ${`nothing listens on the virtual IP ${standbyFor}, port ${portOfApi(api)}`}; return; }
  if held_elsewhere ${standbyFor}; then return; fi
`;

/** Polls until haproxy is in the expected state. On a timeout, prints what is still wrong. */
export const verifyBalancerScript = (options: BalancerVerification): string => {
  const unit = `${options.service}.service`;
  const expectedStates = options.wanted.map(({ be, server }) => `${be} ${qualifiedServerName(server)}`).join(" ");
  return `${querySocketShell}${startTimeShell}${readinessShell("through", options.api, options.address)}
begun=$(date +%s)
${options.first.script}
look() {
  state=$(systemctl show -p ActiveState ${quote(unit)} | cut -d= -f2)
  case $state in active|reloading) ;; *) echo "the haproxy service is $state"; return ;; esac
  ss -ltn ${quote(`sport = :${portOfApi(options.api)}`)} | tail -n +2 | grep -q . || { echo "nothing listens on port ${portOfApi(options.api)}"; return; }
${
  options.first.reloads
    ? `  main=$(systemctl show -p MainPID ${quote(unit)} | cut -d= -f2)
  started=$(born 2>&1) || { printf '%s\\n' "$started"; return; }
  [ "$started" -ge $((begun - 1)) ] || { echo "the reload did not start a new haproxy process"; return; }\n`
    : ""
}${
    options.socket === ""
      ? ""
      : `  rows=$(ask ${quote(options.socket)} 'show stat') || { echo "the haproxy stats socket does not respond"; return; }
  rows=$(printf '%s\\n' "$rows" | tr -d '\\r' | WANTED=${quote(expectedStates)} ${checkStatsShell})
  [ -z "$rows" ] || { printf '%s\\n' "$rows"; return; }\n`
  }${options.onlyListens ? "  return\n" : standbyCheckShell(options)}  answer=$(through)
  case $answer in *"
ok
200") ;; *) printf '%s\\n' "the API is not ready through the load balancer at ${options.api}: /$(printf '%s' "$answer" | head -n 1) returned HTTP $(printf '%s' "$answer" | tail -n 1)" ;; esac
}
end=$(( $(date +%s) + ${options.seconds} ))
while :; do
  seen=$(look)
  [ -n "$seen" ] || exit 0
  [ "$(date +%s)" -lt $end ] || { printf '%s\\n' "$seen"; exit ${balancerExitCodes.unproved}; }
  sleep 0.3
done
`;
};

/** Formats the end of haproxy's output for the user, with secrets masked. */
export const formatHaproxyOutput = (output: string): string =>
  lastLines(maskHaproxyOutput(output), 8)
    .map((line) => `  ${escapeControls(line)}`)
    .join("\n");
