/** Copies the cluster's own binaries to this machine, so that they can be used to test a backup. */
import { Refusal } from "../../formats/text/refusal.ts";
import { apiSocketShell, listenerPidCommand } from "../host/probe.ts";
import { etcdUnit } from "../paths.ts";

/** The programs that are needed to test a backup. Each value is the role of the host to copy the program from. */
export const hostRoleByProgram = { openshift: "master", oc: "master", etcd: "etcd", etcdctl: "etcd" } as const;
export type DrillProgram = keyof typeof hostRoleByProgram;
export const drillProgramNames = Object.keys(hostRoleByProgram) as readonly DrillProgram[];

/** The subfolder of `backup.archive` that caches copied binaries. The `_` avoids a clash with a host's subfolder. */
export const programCacheFolder = "_programs";

/** The size limit for a copied binary. The largest binary of OpenShift 3.11 is about a third of this size. */
const maxProgramBytes = 2 ** 30;

/**
 * Returns shell code that sets $path. `oc`, and the binaries of an etcd that runs as a service, are on the host itself.
 * The others are found through /proc of the process that listens on the port, which works with any container runtime.
 */
function findProgramShell(name: DrillProgram): string {
  const failShell = (message: string): string => `{ echo "${message}" >&2; exit 1; }`;
  if (name === "oc") return `path=$(command -v oc) || ${failShell("oc is not installed")}`;
  const setupShell =
    name === "openshift"
      ? "port=$(api_port); path="
      : `port=2379; path=$(systemctl is-active --quiet ${etcdUnit}.service && command -v ${name})`;
  return String.raw`${apiSocketShell}${setupShell}
if [ -z "$path" ]; then
  pid=$(${listenerPidCommand("$port")})
  [ -n "$pid" ] || ${failShell("found no process that listens on port $port")}
  for folder in $(tr '\0' '\n' <"/proc/$pid/environ" | sed -n 's/^PATH=//p' | tr : ' '); do
    file=/proc/$pid/root$folder/${name}
    if [ -f "$file" ] && [ ! -L "$file" ]; then path=$file; break; fi
  done
fi
[ -n "$path" ] || ${failShell(`could not find ${name} in the PATH of the process that listens on port $port`)}`;
}

export const programProbe = (name: DrillProgram): string =>
  `${findProgramShell(name)}\necho "bytes $(stat -Lc %s "$path")"; echo "sha256 $(sha256sum <"$path" | cut -c 1-64)"`;

export const programCopyScript = (name: DrillProgram): string => `${findProgramShell(name)}\ncat -- "$path"`;

export function requireProgramSize(name: DrillProgram, bytes: number): void {
  if (bytes > maxProgramBytes)
    throw new Refusal("output-unparsable", {
      summary: `The ${name} binary is too large to copy for the drill (test boot).`,
      details: `The binary has ${bytes} bytes. The limit is 1 GiB, and cannot be raised.`,
      fix: "Check that the host runs the standard binary, which is much smaller. If it does, report a bug in openshift-masters.",
    });
}
