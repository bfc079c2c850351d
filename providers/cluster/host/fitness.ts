/** Finds out whether a host can write files, and can stop and start pods. The probe itself writes nothing. */
import { z } from "zod";
import type { PartlyKnown } from "../../formats/facts.ts";
import { parseYamlValue } from "../../formats/parse-yaml.ts";
import { tryOrUndefined } from "../../formats/text/explained-error.ts";
import { sh } from "../../formats/text/quote.ts";
import { masterPaths, volumeFolderName } from "../paths.ts";
import { withFramedOutput } from "./framed-output.ts";
import { askRuntimeShell, noClientStatus, unlessHungShell } from "./hanging-parts.ts";
import { apiSocketShell, listenerPidCommand } from "./probe.ts";
import { Sections, describeExitCode, parseFramedOutput } from "./sections.ts";

export interface FitnessQuery {
  /** The files and folders that will be written. */
  readonly paths: readonly string[];
  /** Whether to check the container runtime and the static pod manifests. */
  readonly pods: boolean;
  /** Whether to check the mounts of pod volumes. */
  readonly mounts: boolean;
  /** The URLs of the etcd members that this host is to join or use. */
  readonly peers: readonly string[];
  /** The files that a static pod reads when it starts, and the port on which the pod listens. */
  readonly files: readonly { readonly port: number; readonly paths: readonly string[] }[];
}

/** `inodes` is Infinity on a file system that does not count them. */
export type FreeSpace = { readonly bytes: number; readonly inodes: number } | "read-only" | "hung";

export interface FitnessFacts extends PartlyKnown {
  /** By path. The paths after one that hangs are not checked. */
  readonly space: Readonly<Record<string, FreeSpace>>;
  readonly runtimeError?: string;
  /** The `namespace/name` of the pod that each file in the static pod folder defines. */
  readonly manifests: Readonly<Record<string, string>>;
  /** Set if the host can connect to none of the peers. */
  readonly isCutOff?: true;
  readonly hungMounts: readonly string[];
  /** `unmounted` means that the file is on the host, but the pod cannot see it. */
  readonly missingFiles: Readonly<Record<string, "missing" | "unmounted">>;
}

export const hasTimedOut = ({ space, runtimeError, hungMounts }: FitnessFacts): boolean =>
  Object.values(space).includes("hung") || runtimeError === describeExitCode(124) || hungMounts.length > 0;

/** `space PATH…` prints one line for each path, about the nearest folder that exists. */
const spaceShell = `space() { for path; do unless_hung 'p=$(readlink -m -- "$1") || exit; d=$p; uid=$(id -u)
  while [ ! -d "$d" ]; do d=$(dirname "$d") || exit; done
  if [ ! -w "$d" ] || { [ "$uid" = 0 ] && [ -f "$p" ] && [ ! -w "$p" ]; }; then echo read-only
  else stat -fc "$uid %S %a %f %c %d" "$d"; fi' "$path"
  [ $? != 124 ] || { echo hung; break; }; done; }`;

const maxManifestBytes = 65_536;

/** The kubelet reads every regular file whose name has no leading dot. */
const manifestsShell = String.raw`manifest() { printf '%s/' "$(basename "$1")"; head -c ${maxManifestBytes} -- "$1"; }
count=0
for each in ${masterPaths.pods}/*; do [ ! -f "$each" ] || { count=$((count + 1)); part manifest manifest "$each"; }; done
value count:manifest $count`;

/** All mounts are tried at once. Secrets and similar volumes are on tmpfs, which cannot hang. */
const mountsShell = String.raw`mounts() { awk '$2 ~ "/${volumeFolderName}/" && $3 != "tmpfs" { print $2 }' /proc/mounts | {
  while read -r path; do { unless_hung 'stat -f "$1"' "$path" >/dev/null; [ $? != 124 ] || printf '%s\n' "$path"; } & done; wait; }; }
part mounts mounts`;

/**
 * `missing PID PATH…` looks inside the running pod, which has mounts and an image of its own. Without a
 * process, it can judge only the two folders that are always mounted.
 */
const missingShell = String.raw`missing() { pid=$1; shift
  list='for path; do [ -e "$path" ] || printf "%s\n" "$path"; done'
  if [ -n "$pid" ]; then timed 10 nsenter -m -t "$pid" /bin/sh -c "$list" sh "$@"
  else timed 10 sh -c "$list" sh "$@" | grep -E '^(${masterPaths.masterFolder}|${masterPaths.etcdFolder})/'; fi |
  while IFS= read -r path; do if exists "$path"; then printf 'unmounted %s\n' "$path"; else printf 'missing %s\n' "$path"; fi; done; }`;

/** `reach URL…` prints curl's exit codes. A peer that rejects the request for its missing certificate was reached. */
const reachShell = `reach() { for url; do { curl -gsk --noproxy '*' --max-time 5 -o /dev/null --url "$url"; echo $?; } & done; wait; }`;

/** curl could not connect, or timed out. A name may not resolve only because /etc/hosts is yet to be restored. */
const notReachedCodes = /^(?:(?:7|28)\n)+$/;

export const fitnessProbe = ({ paths, pods, mounts, files, peers }: FitnessQuery): string =>
  withFramedOutput(
    [
      unlessHungShell,
      spaceShell,
      sh`part space space ${paths}`,
      ...(pods ? [askRuntimeShell, "checked runtime ask_runtime 10", manifestsShell] : []),
      ...(mounts ? [mountsShell] : []),
      ...(peers.length > 0 ? [reachShell, sh`part peers reach ${peers}`] : []),
      missingShell,
      apiSocketShell,
      ...files.map(
        (pod) => `part files:${pod.port} missing "$(${listenerPidCommand(String(pod.port))})" ${sh`${pod.paths}`}`,
      ),
    ].join("\n"),
  );

/** Root may use a file system's reserved blocks, except for this many, which ext4 keeps for itself. */
const internalBlocks = 4096;

function parseSpace(line: string): FreeSpace {
  if (line === "read-only" || line === "hung") return line;
  const [uid, blockSize = 0, available = 0, free = 0, allInodes, inodes = 0] = line.split(" ").map(Number);
  return {
    bytes: blockSize * Math.max(available, uid === 0 ? free - internalBlocks : 0),
    inodes: allInodes === 0 ? Infinity : inodes,
  };
}

const podSchema = z.object({ metadata: z.object({ name: z.string(), namespace: z.string().default("default") }) });

/** Returns undefined for a file that is not a manifest, which the kubelet skips. */
function podOfManifest(text: string): string | undefined {
  const yaml = tryOrUndefined(() => parseYamlValue(text.replaceAll(/\r\n?/g, "\n"), { logLevel: "silent" }));
  const pod = podSchema.safeParse(yaml).data?.metadata;
  return pod && `${pod.namespace}/${pod.name}`;
}

function parseManifests(parts: Sections): FitnessFacts["manifests"] {
  const entries = parts.counted("manifest").flatMap((section) => {
    const text = parts.text("manifest", section);
    const pod = podOfManifest(text.slice(text.indexOf("/") + 1));
    return pod === undefined ? [] : [[text.slice(0, text.indexOf("/")), pod] as const];
  });
  return Object.fromEntries(entries);
}

/** @throws QueryFailed if the answer is incomplete */
export function parseFitnessFacts(stdout: string, { paths, pods, mounts, files, peers }: FitnessQuery): FitnessFacts {
  const parts = parseFramedOutput(stdout);
  const space = parts.lines("space", /^(?:read-only|hung|\d+(?: \d+){5})$/).map(parseSpace);
  if (space.length < paths.length && space.at(-1) !== "hung") parts.reject("space", "the list is incomplete");
  const runtime = parts.get("runtime");
  const hasNoClient = "unknown" in runtime && runtime.exit === noClientStatus;
  if (hasNoClient) parts.optional("runtime", "its container runtime");
  const exitCodes = peers.length > 0 ? parts.optional("peers", "whether it can reach the etcd members") : "";
  const missingFiles = files.flatMap(({ port }) => [
    ...(parts.optional(`files:${port}`, "the files that its configuration refers to") ?? "").matchAll(
      /^(missing|unmounted) (.+)$/gm,
    ),
  ]);
  return {
    space: Object.fromEntries(space.map((free, at) => [paths[at] ?? "", free])),
    ...(pods && !hasNoClient && "unknown" in runtime && { runtimeError: runtime.unknown }),
    manifests: pods ? parseManifests(parts) : {},
    ...(notReachedCodes.test(exitCodes ?? "") && { isCutOff: true }),
    hungMounts: mounts ? parts.lines("mounts", /^\//) : [],
    missingFiles: Object.fromEntries(missingFiles.map(([, why, path = ""]) => [path, why as "missing" | "unmounted"])),
    ...parts.notChecked,
  };
}
