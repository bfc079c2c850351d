/** Any load balancer but haproxy: what of the administrator's own commands is run, and what they are told. */
import type { CommandSettings } from "../providers/formats/settings.ts";
import { sh } from "../providers/formats/text/quote.ts";

/**
 * `set`, then `verify` if that succeeded, each in a shell of its own; ends with the status of the one that failed.
 * One command on purpose: a pool that was set and not verified is not done, and the next `up` runs both again.
 */
export const poolCommand = (name: string, { set, verify }: Pick<CommandSettings, "set" | "verify">): string =>
  [
    endedWithUs,
    sh`run ${set} || { status=$?; echo ${`${name}: set failed, verify was not run; exit status`} "$status" >&2; exit "$status"; }`,
    sh`run ${verify} || { status=$?; echo ${`${name}: verify failed; exit status`} "$status" >&2; exit "$status"; }`,
  ].join("\n");

/**
 * After Ctrl-C, or at the deadline, the plugin kills this shell and nothing that it has started, and waits for that all
 * the same. So what `run` starts is watched, and ended when this shell is gone. The subshell outlives it: there is no
 * moment at which a command runs unwatched. A process is stopped before its children are listed: it could start another
 * one meanwhile. (`D`: it waits for a child that it has started.)
 */
const endedWithUs = `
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
 * What both commands find in their environment besides the administrator's own variables: the whole pool that is
 * wanted, never a difference.
 * @param servers host name → `address:port` of its API
 */
export const poolEnvironment = (
  loadBalancer: string,
  servers: Readonly<Record<string, string>>,
): Record<string, string> => ({
  OPENSHIFT_MASTERS_LOAD_BALANCER: loadBalancer,
  OPENSHIFT_MASTERS_POOL: JSON.stringify({ loadBalancer, servers }),
});
