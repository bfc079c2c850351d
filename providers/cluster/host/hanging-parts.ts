/** Shell code for the parts of a host that can hang: the container runtime and mounted file systems. */
import { masterPaths } from "../paths.ts";

/**
 * `unless_hung SCRIPT ARGUMENT…` runs a script, and prints its output and errors. It exits with 124 after 5 s, even if a
 * process cannot be killed, because that process holds none of the caller's pipes.
 */
export const unlessHungShell = String.raw`unless_hung() { timeout 5 sh -c 'script=$1; shift
  out=$(exec 2>&1; eval "$script"); code=$?; printf "%s\n" "$out"; exit $code' sh "$@" </dev/null 3>&- 4>&-; }`;

export const noClientStatus = 127;

/** `ask_runtime SECONDS` fails if the kubelet's container runtime does. It exits with `noClientStatus` if it cannot ask. */
export const askRuntimeShell = `ask_runtime() { client=docker
  ! grep -qs '^[^#]*crio[.]sock' ${masterPaths.nodeFolder}/node-config.yaml || client=crictl
  command -v $client >/dev/null || { echo "$client is not installed" >&2; return ${noClientStatus}; }
  timeout -k 2 "$1" $client ps -q >/dev/null; }`;

/** Prints the id of the process that listens on the port, if there is one. */
export const listenerPidCommand = (port: number): string =>
  String.raw`ss -ltnp 'sport = :${port}' | sed -n 's/.*pid=\([0-9]*\).*/\1/p' | tail -n 1`;
