/** The cluster's own programs, and where a host has them. */
import { apiPortShell } from "../host/probe.ts";
import { etcdUnit } from "../paths.ts";
import { Refusal } from "../../formats/text/refusal.ts";

/** Each program, and the role of the hosts that have it. */
export const drillPrograms = { openshift: "master", oc: "master", etcd: "etcd", etcdctl: "etcd" } as const;
export type DrillProgram = keyof typeof drillPrograms;
export const drillProgramNames = Object.keys(drillPrograms) as readonly DrillProgram[];

/** Below `backup.archive`; no host can have this name. */
export const keptProgramsFolder = "_programs";

/** Bytes of one program; 3.11's largest has about a third of it. */
const largestProgram = 2 ** 30;

/**
 * Sets $path. `oc` is the host's, and so are the programs of an etcd that is a service. The others are looked for as the
 * process that listens on the port sees its files: in its image, whichever runtime holds that.
 */
function findProgram(name: DrillProgram): string {
  const fail = (why: string): string => `{ echo "${why}" >&2; exit 1; }`;
  if (name === "oc") return `path=$(command -v oc) || ${fail("there is no oc")}`;
  const begin =
    name === "openshift"
      ? `${apiPortShell}\nport=$(api_port); path=`
      : `port=2379; path=$(systemctl is-active --quiet ${etcdUnit}.service && command -v ${name})`;
  return String.raw`${begin}
if [ -z "$path" ]; then
  pid=$(ss -ltnp "sport = :$port" | sed -n 's/.*pid=\([0-9]*\).*/\1/p' | head -n 1)
  [ -n "$pid" ] || ${fail("no process is seen to listen on port $port")}
  for folder in $(tr '\0' '\n' <"/proc/$pid/environ" | sed -n 's/^PATH=//p' | tr : ' '); do
    file=/proc/$pid/root$folder/${name}
    if [ -f "$file" ] && [ ! -L "$file" ]; then path=$file; break; fi
  done
fi
[ -n "$path" ] || ${fail(`what listens on port $port has no file ${name} on its PATH`)}`;
}

/** Prints its size and hash, for `parseSizeAndHash`. */
export const programProbe = (name: DrillProgram): string =>
  `${findProgram(name)}\necho "bytes $(stat -Lc %s "$path")"; echo "sha256 $(sha256sum <"$path" | cut -c 1-64)"`;

export const programCopyScript = (name: DrillProgram): string => `${findProgram(name)}\ncat -- "$path"`;

/** @throws Refusal for a size that no program has */
export function requireProgramSize(name: DrillProgram, bytes: number): void {
  if (bytes > largestProgram)
    throw new Refusal("answer-not-understood", `its ${name} has ${bytes} bytes, more than 1 GiB`);
}
