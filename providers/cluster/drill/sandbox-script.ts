/**
 * The sandbox of a backup drill: user, mount, network, PID and IPC namespaces with an in-memory root file system. Of
 * the local files, it can read only programs and libraries. Code from a master is not trusted, so it runs without
 * capabilities. The sandbox, with all its files and processes, is destroyed when its stdin is closed.
 */
import { sh } from "../../formats/text/quote.ts";

export const unshareOptions = ["--user", "--map-root-user", "--mount", "--net", "--ipc", "--pid", "--fork"] as const;

/** The local programs that are needed to build the sandbox, or that run inside it. */
export const sandboxTools = ["unshare", "mount", "umount", "pivot_root", "ip", "tar", "gzip", "bash"] as const;

export const sandboxSearchPath = "/usr/sbin:/usr/bin:/sbin:/bin";

/** The local folders that the sandbox may read: programs and libraries. */
export const sandboxMountPaths: readonly string[] = [
  ...["bin", "sbin", "lib", "lib64"].flatMap((name) => [`/${name}`, `/usr/${name}`]),
  ...["/usr/libexec", "/usr/share", "/etc/alternatives"],
];

export interface SandboxLayout {
  /** The size limit of the sandbox's file system. */
  readonly bytes: number;
  /** The IP addresses to assign to the sandbox's loopback interface. */
  readonly addresses: readonly string[];
  /** Maps each name in /programs to the local file that is mounted there. */
  readonly programs: Readonly<Record<string, string>>;
}

/** Only this many bytes from the end of a command's output are returned. */
export const maxSandboxOutput = 65_536;

/** Reads one base64 script per line from descriptor 3, runs it, and prints its exit status and base64 output. */
const commandLoopShell = String.raw`{ echo 0; while IFS= read -r line; do
  ( eval "$(printf %s "$line" | base64 -d)" ) </dev/null >/drill/output 2>&1; code=$?
  printf '%s %s\n' "$code" "$(tail -c ${maxSandboxOutput} /drill/output | base64 -w0)"; rm -f /drill/output
done; } <&3 3<&- 2>/dev/null &
exec cat >/dev/null 2>&1`;

/** Builds the sandbox. Its root is mounted over /sys, which it does not need, so no local folder has to be created. */
export function sandboxScript({ bytes, addresses, programs }: SandboxLayout): string {
  return [
    "set -eu; umask 077",
    sh`mount -t tmpfs -o ${`mode=700,size=${bytes}`} drill /sys; cd /sys; mkdir -p usr proc tmp run var/tmp var/log dev/shm drill old`,
    `share() { if [ -d "$1" ]; then mkdir -p ".$2"; else mkdir -p ".\${2%/*}"; : >".$2"; fi; mount --rbind "$1" ".$2"; }
for path in ${sandboxMountPaths.join(" ")} /dev/null /dev/zero /dev/random /dev/urandom; do
  if [ -L $path ]; then cp -P $path .$path; elif [ -e $path ]; then share $path $path; fi
done`,
    ...Object.entries(programs).map(([name, file]) => sh`share ${file} ${`/programs/${name}`}`),
    "ip link set lo up",
    ...addresses.map((address) => sh`ip address replace ${address} dev lo`),
    `mount -t proc proc proc; ln -s /proc/self/fd dev/fd
# the API may listen on 443
echo 0 >proc/sys/net/ipv4/ip_unprivileged_port_start
pivot_root . old; cd /; umount -l /old; rmdir /old
mounts=$(cut -d ' ' -f 5 /proc/self/mountinfo | grep -vx /)
printf '%s\\n' "$mounts" | while IFS= read -r path; do mount -o remount,bind,ro "$(printf %b "$path")"; done`,
    sh`exec unshare --user sh -c ${commandLoopShell}`,
  ].join("\n");
}

/** Checks that the sandbox is isolated, and prints one line for each problem. It runs before any other script. */
export const isolationProbe = String.raw`links=$(ip -o link show up) && routes=$(ip -o route show table all) || echo "could not list the network interfaces and routes of the sandbox"
printf '%s\n' "$links" | grep -v '^[0-9]*: lo: '
printf '%s\n' "$routes" | grep -v ' dev lo '
grep -q '^CapPrm:[[:space:]]*0*$' /proc/self/status || echo "processes in the sandbox have Linux capabilities"
for path in /usr/bin /proc/sys/kernel/core_pattern; do [ ! -w $path ] || echo "$path is writable in the sandbox"; done`;
