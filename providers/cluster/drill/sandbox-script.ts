/**
 * The closed room of a drill: namespaces of users, mounts, network, processes and IPC, with a root of its own in memory.
 * It has this machine's programs to read, and no other file of it. What runs in it came from a master and is not trusted, so
 * it runs without any capability. The room ends, with all files and processes, when its standard input does.
 */
import { sh } from "../../formats/text/quote.ts";

/** The options of `unshare` that make the namespaces. */
export const sandboxNamespaces = ["--user", "--map-root-user", "--mount", "--net", "--ipc", "--pid", "--fork"] as const;

/** Programs of this machine that the room is built with, or that are used in it. */
export const sandboxTools = ["unshare", "mount", "umount", "pivot_root", "ip", "tar", "gzip", "bash"] as const;

export const sandboxPath = "/usr/sbin:/usr/bin:/sbin:/bin";

/** What the room may read of this machine: programs and libraries. */
export const lentPaths: readonly string[] = [
  ...["bin", "sbin", "lib", "lib64"].flatMap((name) => [`/${name}`, `/usr/${name}`]),
  ...["/usr/libexec", "/usr/share", "/etc/alternatives"],
];

export interface SandboxLayout {
  /** What its files may take at most. */
  readonly bytes: number;
  /** IP addresses of its loopback interface. */
  readonly addresses: readonly string[];
  /** A name below /programs → the file of this machine that is seen there. */
  readonly programs: Readonly<Record<string, string>>;
}

/** Bytes of a command's output that are passed on: its end. */
export const mostSandboxOutput = 65_536;

/** Each line on descriptor 3 is a script in base64; each answer is a line: its exit status, and its output in base64. */
const serveCommands = String.raw`{ echo 0; while IFS= read -r line; do
  ( eval "$(printf %s "$line" | base64 -d)" ) </dev/null >/drill/output 2>&1; code=$?
  printf '%s %s\n' "$code" "$(tail -c ${mostSandboxOutput} /drill/output | base64 -w0)"; rm -f /drill/output
done; } <&3 3<&- 2>/dev/null &
exec cat >/dev/null 2>&1`;

/**
 * Builds the room and serves commands. The new root is mounted over /sys, which every machine has and nothing is taken
 * from: so no folder is made on this machine.
 */
export function sandboxScript({ bytes, addresses, programs }: SandboxLayout): string {
  return [
    "set -eu; umask 077",
    sh`mount -t tmpfs -o ${`mode=700,size=${bytes}`} drill /sys; cd /sys; mkdir -p usr proc tmp run var/tmp var/log dev/shm drill old`,
    `share() { if [ -d "$1" ]; then mkdir -p ".$2"; else mkdir -p ".\${2%/*}"; : >".$2"; fi; mount --rbind "$1" ".$2"; }
for path in ${lentPaths.join(" ")} /dev/null /dev/zero /dev/random /dev/urandom; do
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
    sh`exec unshare --user sh -c ${serveCommands}`,
  ].join("\n");
}

/** Run in the room before anything else: prints what is not closed, one line each. */
export const opennessProbe = String.raw`links=$(ip -o link show up) && routes=$(ip -o route show table all) || echo "its network cannot be listed"
printf '%s\n' "$links" | grep -v '^[0-9]*: lo: '
printf '%s\n' "$routes" | grep -v ' dev lo '
grep -q '^CapPrm:[[:space:]]*0*$' /proc/self/status || echo "its processes have capabilities"
for path in /usr/bin /proc/sys/kernel/core_pattern; do [ ! -w $path ] || echo "$path can be written"; done`;
