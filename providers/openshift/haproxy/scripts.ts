/** Pure: what is run on a load balancer, each in one command: drain and wait, reload, prove. */
import { maskLine } from "../../text/mask.ts";
import { escapeControls, lastLines, quote, sh } from "../../text/quote.ts";
import { readinessShell } from "../host/probe.ts";
import { askSocketShell, portOfApi, startTimeShell } from "./probe.ts";
import { type PoolServer, backendOf } from "./switch.ts";

/** What the statistics must show of a server. */
export interface ExpectedServer {
  readonly server: PoolServer;
  readonly be: "up" | "out" | "gone";
}

/** Exit codes of the scripts that change something, besides 0. */
export const balancerExitCodes = { refused: 87, reload: 88, unproved: 89 } as const;

const serverOfBackend = ({ section, server }: PoolServer): string => `${backendOf(section)}/${server}`;

/** `tell ORDER…` sends orders to haproxy. It answers an order that it takes with nothing; at any other answer the script ends. */
const tellShell = (socket: string): string => `${askSocketShell}
socket=${quote(socket)}
tell() { for order in "$@"; do said=$(ask "$socket" "$order" 2>&1) && [ -z "$(printf %s "$said" | tr -d '[:space:]')" ] && continue
  undo; printf '%s\\n' "haproxy was told: $order; it said: $said" | head -n 5; exit ${balancerExitCodes.refused}; done; }
undo() { :; }
`;

/** Orders through the runtime socket. */
export const tellScript = (socket: string, orders: readonly string[]): string =>
  `${tellShell(socket)}\n${sh`tell ${orders}`}\n`;

export interface ServerDrain {
  /** Empty: no orders are sent. A reload took the servers out, and only their sessions are waited for. */
  readonly socket: string;
  /** `address:port` of the servers. */
  readonly peers: readonly string[];
  /**
   * Orders that take the servers out, that bring them back if one is refused, and that follow when their sessions have ended or the time
   * is over.
   */
  readonly out: readonly string[];
  readonly back: readonly string[];
  readonly then: readonly string[];
  /** How long their sessions are waited for. */
  readonly seconds: number;
  /** … and how long after the last one that ended. */
  readonly still: number;
}

/** `sessions` prints how many connections there are to the servers; `unknown` without their addresses, or where ss fails. */
const sessionsShell = (peers: readonly string[]): string =>
  peers.length === 0
    ? "sessions() { echo unknown; }"
    : `sessions() { out=$(ss -tn state established ${quote(`( ${peers.map((peer) => `dst ${peer}`).join(" or ")} )`)} 2>/dev/null) && printf '%s\\n' "$out" | awk 'END { print NR - 1 }' || echo unknown; }`;

/**
 * Prints `sessions N SECONDS` when the number changes, and every 10 s. The kernel's connections are counted: haproxy's statistics leave
 * out the old process, which keeps its sessions after a reload.
 */
export const drainScript = (o: ServerDrain): string => `${tellShell(o.socket)}
undo() { for again in ${o.back.map(quote).join(" ")}; do ask "$socket" "$again" >/dev/null 2>&1; done; }
${o.out.length === 0 ? "" : sh`tell ${o.out}`}
undo() { :; }
${sessionsShell(o.peers)}
begun=$(date +%s)
end=$((begun + ${o.seconds})) told=0 last= least= fell=$begun
while :; do
  left=$(sessions)
  now=$(date +%s)
  if [ "$left" != "$last" ] || [ $((now - told)) -ge 10 ]; then echo "sessions $left $((now - begun))"; last=$left told=$now; fi
  if [ "$left" = unknown ] || [ "$left" -lt "\${least:-999999}" ]; then least=\${left#unknown} fell=$now; fi
  [ "$left" != 0 ] && [ "$now" -lt $end ] && [ $((now - fell)) -lt ${o.still} ] || break
  sleep 1
done
${o.then.length === 0 ? "" : sh`tell ${o.then}`}
`;

/** Reloads, or restarts where haproxy cannot reload; a unit that is not running is started. */
export function reloadScript(service: string, restart: boolean): string {
  const unit = `${service}.service`;
  return sh`how=restart
case $(systemctl show -p ActiveState ${unit}) in
  ActiveState=active|ActiveState=reloading) [ ${String(restart)} = true ] || [ "$(systemctl show -p CanReload ${unit})" != CanReload=yes ] || how=reload ;;
esac
# a start that failed may have used up systemd's patience
[ $how = reload ] || systemctl reset-failed ${unit} 2>/dev/null || :
said=$(timeout 60 systemctl "$how" ${unit} 2>&1) || { printf '%s\\n' "systemctl $how ${service}: $said"; journalctl -u ${unit} -n 5 --no-pager -o cat 2>/dev/null; exit ${balancerExitCodes.reload}; }
`;
}

export interface BalancerProof {
  readonly service: string;
  /** `host:port` on which the API must answer through it. */
  readonly api: string;
  /** The load balancer's own address. */
  readonly address: string;
  /** Empty: haproxy has no stats socket. */
  readonly socket: string;
  readonly wanted: readonly ExpectedServer[];
  /** How long it may take. */
  readonly seconds: number;
  /** Runs first: what is to be proved. A reload must start a new process. */
  readonly first: { readonly script: string; readonly reloads: boolean };
}

/**
 * Finds the columns by their names. Until a server's first check has ended, haproxy shows it as UP with the check status `INI`: that
 * does not count.
 */
const judgeStatsShell = `awk -F, 'NR == 1 { for (i = 1; i <= NF; i++) { name = $i; sub(/^# */, "", name); at[name] = i } next }
  NF > 5 { k = $1 "/" $2; is[k] = $(at["status"]); by[k] = ("check_status" in at) ? $(at["check_status"]) : "" }
  END { if (!("status" in at)) { print "its stats socket gives no statistics"; exit }
    n = split(ENVIRON["WANTED"], want, " ")
    for (i = 1; i < n; i += 2) { k = want[i + 1]; s = (k in is) ? is[k] : "not there"
      if (want[i] == "gone") { if (k in is) print k " is still there" }
      else if (want[i] == "out") { if (s !~ /^(MAINT|DRAIN)/) print k " is " s }
      else if (s != "no check" && s !~ /^UP( \\(via .*)?$/) print k " is " s
      else if (by[k] ~ /INI$/) print k " is not checked yet" } }'`;

/** Looks until everything is as wanted; when the time is over, it prints what is not. */
export const proofScript = (o: BalancerProof): string => {
  const unit = `${o.service}.service`;
  const wanted = o.wanted.map(({ be, server }) => `${be} ${serverOfBackend(server)}`).join(" ");
  return `${askSocketShell}${startTimeShell}${readinessShell("through", o.api, o.address)}
begun=$(date +%s)
${o.first.script}
look() {
  state=$(systemctl show -p ActiveState ${quote(unit)} | cut -d= -f2)
  case $state in active|reloading) ;; *) echo "the unit is $state"; return ;; esac
  ss -ltn ${quote(`sport = :${portOfApi(o.api)}`)} | tail -n +2 | grep -q . || { echo "nothing listens on port ${portOfApi(o.api)}"; return; }
${
  o.first.reloads
    ? `  main=$(systemctl show -p MainPID ${quote(unit)} | cut -d= -f2)
  [ "$(born)" -ge $((begun - 1)) ] || { echo "no process was started by the reload"; return; }\n`
    : ""
}${
    o.socket === ""
      ? ""
      : `  rows=$(ask ${quote(o.socket)} 'show stat') || { echo "its stats socket does not answer"; return; }
  rows=$(printf '%s\\n' "$rows" | tr -d '\\r' | WANTED=${quote(wanted)} ${judgeStatsShell})
  [ -z "$rows" ] || { printf '%s\\n' "$rows"; return; }\n`
  }  answer=$(through)
  case $answer in *"
ok
200") ;; *) printf '%s\\n' "the API through ${o.api} (/$(printf '%s' "$answer" | head -n 1)): HTTP $(printf '%s' "$answer" | tail -n 1)" ;; esac
}
end=$(( $(date +%s) + ${o.seconds} ))
while :; do
  seen=$(look)
  [ -n "$seen" ] || exit 0
  [ "$(date +%s)" -lt $end ] || { printf '%s\\n' "$seen"; exit ${balancerExitCodes.unproved}; }
  sleep 1
done
`;
};

/** What haproxy said, for people. */
export const haproxyOutput = (output: string): string =>
  lastLines(output, 8)
    .map((line) => `  ${maskLine(escapeControls(line))}`)
    .join("\n");
