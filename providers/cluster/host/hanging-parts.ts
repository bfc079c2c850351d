/** Shell code for the parts of a host that can hang: the container runtime and mounted file systems. */
import { masterPaths } from "../paths.ts";

/**
 * `unless_hung SCRIPT ARGUMENT…` runs a script, and prints its output and errors. It exits with 124 after 5 s, even if a
 * process cannot be killed, because that process holds none of the caller's pipes.
 */
export const unlessHungShell = String.raw`unless_hung() { timeout 5 sh -c 'script=$1; shift
  out=$(exec 2>&1; eval "$script"); code=$?; printf "%s\n" "$out"; exit $code' sh "$@" </dev/null 3>&- 4>&-; }`;

export const noClientStatus = 127;

/** docker lists containers from memory, even while containerd hangs. A container may exit at any time, hence the retries. */
const tryContainerScript = `client=$0 filter=$1
for pause in 1 1 0; do
  for name in etcd api controllers; do
    id=$($client ps -q \${filter}io.kubernetes.pod.namespace=kube-system \${filter}io.kubernetes.container.name=$name) || exit 1
    [ -z "$id" ] || break
  done
  [ -n "$id" ] || exit 0
  set -- $id
  seen=$($client inspect "$1" 2>&1 >/dev/null && $client exec "$1" /bin/sh -c : 2>&1) && exit 0
  sleep $pause
done
printf "%s\\n" "$seen" >&2; exit 1`;

/**
 * `ask_runtime SECONDS` fails unless the kubelet's container runtime can inspect a running control plane container, and
 * run a command in it. Having no such container is no fault. It exits with `noClientStatus` if it cannot ask.
 */
export const askRuntimeShell = `ask_runtime() { client=docker filter=--filter=label=
  ! grep -qs '^[^#]*crio[.]sock' ${masterPaths.nodeFolder}/node-config.yaml || client=crictl filter=--label=
  command -v $client >/dev/null || { echo "$client is not installed" >&2; return ${noClientStatus}; }
  timeout -k 2 "$1" sh -c '${tryContainerScript}' $client $filter </dev/null; }`;
