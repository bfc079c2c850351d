/** Builds the shell command and the environment for a load balancer of `kind: command`. */
import type { CommandSettings } from "../providers/formats/settings.ts";
import { sh } from "../providers/formats/text/quote.ts";

/**
 * Runs `set` and then, if it succeeded, `verify`, each in its own shell. Exits with the status of the one that failed.
 * They form one command on purpose: if the pool was set but not verified, the next `up` runs both again.
 */
export const poolCommand = (name: string, { set, verify }: Pick<CommandSettings, "set" | "verify">): string =>
  [
    watchdogFunctions,
    sh`run ${set} || { status=$?; echo ${`${name}: set failed, verify was not run; exit status`} "$status" >&2; exit "$status"; }`,
    sh`run ${verify} || { status=$?; echo ${`${name}: verify failed; exit status`} "$status" >&2; exit "$status"; }`,
  ].join("\n");

/**
 * After Ctrl-C or a timeout, the plugin kills only this shell, but still waits for the processes that the shell
 * started. So `run` starts a watchdog that kills them once this shell has exited. `run` is a subshell that outlives
 * this shell, so a command is never unwatched. A process is stopped before its children are listed, because it could
 * start another child meanwhile. (In state `D`, it is waiting for a child that it has started.)
 */
const watchdogFunctions = `
end() {
  kill -STOP "$1" && while ps -o stat= -p "$1" | grep -q '^[RS]'; do :; done
  set -- "$1" $(ps -A -o ppid= -o pid= | awk -v of="$1" '$1 == of { print $2 }')
  kill "$1"
  kill -CONT "$1"
  shift
  for child; do end "$child"; done
}
run() (
  /bin/sh -c "$1" &
  job=$!
  (while kill -0 $$; do sleep 1; done; end "$job") >/dev/null 2>&1 &
  watch=$!
  wait "$job"
  set -- $?
  ! kill -0 $$ 2>/dev/null || kill "$watch"
  exit "$1"
)`.trimStart();

/**
 * The variables that both commands get in addition to the administrator's own. They always describe the whole desired
 * pool, never a difference.
 * @param servers maps each host name to the `address:port` of its API
 */
export const poolEnvironment = (
  loadBalancer: string,
  servers: Readonly<Record<string, string>>,
): Record<string, string> => ({
  OPENSHIFT_MASTERS_LOAD_BALANCER: loadBalancer,
  OPENSHIFT_MASTERS_POOL: JSON.stringify({ loadBalancer, servers }),
});
