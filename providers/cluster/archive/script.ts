/** The scripts that archive a master's files (Red Hat's guide, 5.2.1.1 and 5.2.1.2), and their output parsers. */
import type { BackupExtension, BackupLocation } from "../../formats/backup-names.ts";
import type { MachineIdentity } from "../../formats/machines.ts";
import { escapeControls, sh } from "../../formats/text/quote.ts";
import { Refusal } from "../../formats/text/refusal.ts";
import { parseMachineLine } from "../host/facts.ts";
import { existsShell, withFramedOutput } from "../host/framed-output.ts";
import { machineLineShell } from "../host/probe.ts";
import { masterPaths, nodeServiceUnits, staticPodManifests, volumeFolderName } from "../paths.ts";
import { auditLogsShell } from "./audit-logs-shell.ts";
import { beginBackupShell, lowDiskProblem, resumeBackupShell, sha256Shell, tarAttributesShell } from "./shell.ts";

/** What to put into an archive. Entries get relative paths such as `etc/origin/…`, as in Red Hat's procedure. */
export interface ArchiveContent {
  readonly paths: readonly string[];
  /** Important paths inside `paths`. Any that the host lacks are listed in the archive's absent.txt. */
  readonly notedIfMissing: readonly string[];
  /** These files and their rotated copies are left out. */
  readonly auditLogs?: readonly string[];
  /** Whether to include packages.txt, the list of installed packages. */
  readonly packages: boolean;
}

/** Settings that openshift-ansible writes on some hosts. Backups made by release 0.13.0 or earlier lack them. */
export const optionalSettingPaths: readonly string[] = ["/etc/firewalld", "/etc/multipath.conf", "/etc/tuned"];

/** Files that openshift-ansible installs and a new master needs, but that Red Hat's backup procedure omits. */
export const ansibleInstalledPaths: readonly string[] = [
  ...["master-restart", "master-exec", "master-logs", "openshift-node"].map((name) => `/usr/local/bin/${name}`),
  ...nodeServiceUnits.flatMap((unit) =>
    [".service", ".service.d"].map((suffix) => `/etc/systemd/system/${unit}${suffix}`),
  ),
  "/etc/systemd/system/dnsmasq.service.d",
  "/etc/NetworkManager/conf.d/99-origin.conf",
  "/etc/NetworkManager/dispatcher.d/99-origin-dns.sh",
  "/etc/docker/certs.d",
  "/etc/profile.d/etcdctl.sh",
  "/etc/sysctl.d/99-openshift.conf",
  "/etc/tmpfiles.d/cleanup-cni.conf",
  ...optionalSettingPaths,
];

export const masterArchiveContent: ArchiveContent = {
  paths: [
    "/etc/origin",
    "/etc/sysconfig",
    masterPaths.etcdFolder,
    "/etc/cni",
    "/etc/dnsmasq.conf",
    "/etc/dnsmasq.d",
    "/etc/pki/ca-trust/source/anchors",
    ...ansibleInstalledPaths,
  ],
  notedIfMissing: [
    "/etc/etcd/ca",
    "/etc/etcd/generated_certs",
    "/etc/sysconfig/iptables",
    "/etc/sysconfig/docker",
    "/etc/sysconfig/docker-network",
    "/etc/sysconfig/docker-storage",
    "/etc/sysconfig/flanneld",
  ],
  packages: true,
};

export const etcdConfigContent: ArchiveContent = {
  paths: [masterPaths.etcdFolder],
  notedIfMissing: ["/etc/etcd/ca", "/etc/etcd/generated_certs"],
  packages: false,
};

/** Skips pod volumes. `--one-file-system` would still save emptyDirs, and would skip mounted configuration folders. */
export const excludeVolumesOption = sh`--exclude=${volumeFolderName}`;
const findSkipVolumesArgs = sh`-name ${volumeFolderName} -prune -o`;

/** Archives up to this size in MiB are always compressed. Larger ones are compressed only if gzip halves a sample. */
const alwaysCompressUpToMiB = 64;

/** Reads only what decides which of a host's files to save. It needs neither systemd, nor the runtime, nor etcd. */
export const savedHostProbe = (): string =>
  withFramedOutput(`part hostname uname -n
part master if_present ls -d ${masterPaths.masterConfig} ${masterPaths.caSerial}
part etcd if_present ls -d ${masterPaths.etcdFolder}
file master-config ${masterPaths.masterConfig}
file etcd.conf ${masterPaths.etcdConf}
${staticPodManifests.map((name) => `file manifest ${masterPaths.pods}/${name}`).join("\n")}`);

export interface ArchiveMode {
  /** If set, the archive is only sent to this machine. The text says why. */
  readonly noHostCopy?: string | undefined;
  /** Set if `noHostCopy` only spares the disk. The folder is then still used, so that a killed run's files are deleted. */
  readonly isFolderUsable?: boolean | undefined;
  /** Whether to leave out the files that cannot be read, instead of failing. */
  readonly skipsUnreadable?: boolean | undefined;
}

/** Lists what cannot be read, so that tar can exclude it. tar itself would store a damaged file, filled with zeros. */
const findUnreadableShell = String.raw`scan() { for file; do
  case $file in */${volumeFolderName}) continue ;; esac
  if [ -L "$file" ]; then readlink -- "$file" >/dev/null
  elif [ -d "$file" ]; then ls -A -- "$file" >/dev/null && (scan "$file"/* "$file"/.[!.]* "$file"/..?*)
  elif [ -f "$file" ]; then grep -qxF -e "$file" "$work/logs" || timeout 60 cat -- "$file" >/dev/null
  else exists "$file"; [ $? != 2 ]; fi || printf '%s\n' "$file"
done; }
scan "$@" 2>/dev/null >>"$work/unreadable" || die "could not write to $work"`;

/** `unless_log` copies lines of the form `… /path`, except those of the audit logs, which are listed in $work/logs. */
const skipLogsShell = String.raw`audit_logs | sed -n 's|^/||p' >"$work/logs" || die "could not write to $work"
unless_log() { awk 'FILENAME == ARGV[1] { skip[$0]; next } /^[a-z0-9 ]+ \// && !(substr($0, index($0, "/") + 1) in skip)' "$work/logs" -; }`;

/** The first step of a backup: lists the files and packages in a temporary folder, which `streamArchiveScript` uses. */
export function prepareArchiveScript(
  location: BackupLocation,
  content: ArchiveContent,
  mode: ArchiveMode = {},
): string {
  const toRelativePaths = (paths: readonly string[]) => paths.map((path) => path.replace(/^\/+|\/+$/g, ""));
  return [
    beginBackupShell(location),
    existsShell,
    auditLogsShell(content.auditLogs ?? []),
    skipLogsShell,
    mode.skipsUnreadable ? 'skip() { echo "$path" >>"$work/unreadable"; }' : "skip() { false; }",
    sh`cd / && : >"$work/absent.txt" && : >"$work/unreadable" || die "could not write to $work"
for path in ${toRelativePaths([...content.paths, ...content.notedIfMissing])}; do
  [ -L "$path" ] || exists "$path"; found=$?
  [ $found != 2 ] || skip || die "could not check whether /$path exists"
  [ $found != 1 ] || echo "/$path" >>"$work/absent.txt" || die "could not write to $work"
done
set --
for path in ${toRelativePaths(content.paths)}; do`,
    // If a path is a symbolic link, its target is saved too.
    String.raw`  [ -e "$path" ] || [ -L "$path" ] || continue
  set -- "$@" "$path"
  [ -L "$path" ] && target=$(readlink -e -- "$path" | cut -c 2-) && case $target in "" | -*) ;; *) set -- "$@" "$target" ;; esac
done
[ $# -gt 0 ] || die "none of the paths to back up exists. Check that this is the right host."
# what lies in another of them comes with it; a link brings nothing of what it points to
for path; do
  shift; within=
  for other; do case $path/ in "$other"/*) [ "$other" != "$path" ] && [ -L "$other" ] || within=yes ;; esac; done
  [ -n "$within" ] || set -- "$@" "$path"
done
printf '%s\n' "$@" >"$work/paths" || die "could not write to $work"
${mode.skipsUnreadable ? findUnreadableShell : ""}
announced=$(find "$@" ${findSkipVolumesArgs} -printf '%y %s %b /%p\n' 2>/dev/null | unless_log | awk '{ n++; b += 1536; if ($1 == "f") { s = $2; if ($3 * 512 < s) s = $3 * 512; b += s + 512 } } END { printf "%d %.0f", n, b + 131072 }')
count=$(echo "$announced" | cut -d ' ' -f 1); need=$(echo "$announced" | cut -d ' ' -f 2)
${mode.noHostCopy === undefined ? `room "$folder" "$((need / 1024))"; spare "$((need / 1024))" || die "$folder ${lowDiskProblem}"` : ""}
ending=tar.gz`,
    sh`if [ "$need" -gt ${alwaysCompressUpToMiB * 2 ** 20} ]; then`,
    String.raw`  find "$@" ${findSkipVolumesArgs} -type f -printf '%s /%p\n' 2>/dev/null | unless_log | sort -nr | head -n 40 | cut -d / -f 2- | while IFS= read -r file; do head -c 65536 -- "$file" 2>/dev/null; done >"$work/sample"
  [ "$(gzip -1 <"$work/sample" | wc -c)" -gt "$(($(stat -c %s "$work/sample") / 2))" ] && ending=tar
  rm -f -- "$work/sample"
fi`,
    content.packages ? packageListShell : "packages=0; own=absent.txt",
    String.raw`printf '%s\n' $own >"$work/own" || die "could not write to $work"
printf 'announced %s\ncount %s\nending %s\npackages %s\n' "$need" "$count" "$ending" "$packages"
${machineLineShell()}
for tool in tar gzip openssl; do printf 'tool %s: %s\n' $tool "$($tool $([ $tool = openssl ] && echo version || echo --version) 2>/dev/null | head -n 1)"; done
printf 'tool kernel: %s\n' "$(uname -r)"
sed -n 's/^PRETTY_NAME=/tool system: /p' /etc/os-release 2>/dev/null
sed 's/^/absent /' "$work/absent.txt"
sort -u "$work/unreadable" | sed 's|^|unreadable /|'
sed 's/^/path /' "$work/paths"
landed=yes`,
  ].join("\n");
}

/** Lists the packages with rpm. Falls back to dpkg if rpm is missing, or is installed but lists no packages. */
const packageListShell = String.raw`timeout 60 rpm -qa >"$work/packages" 2>/dev/null || : >"$work/packages"
[ -s "$work/packages" ] || dpkg-query -W >"$work/packages" 2>/dev/null || echo "could not list the packages with rpm or dpkg" >"$work/packages"
sort "$work/packages" >"$work/packages.txt" && packages=$(wc -l <"$work/packages.txt") || die "could not write to packages.txt"
own="packages.txt absent.txt"`;

/** Defines `copy`, which copies stdin to the backup file and to stdout. It prefers Perl, as tee is a third slower. */
const teeShell = String.raw`copy() {
  if command -v perl >/dev/null 2>&1; then perl -e 'use strict; my $b; open(my $f, ">", $ARGV[0]) or die "$!\n";
    sub put { my ($h, $o) = (shift, 0); while ($o < length $b) { my $n = syswrite($h, $b, length($b) - $o, $o); die "$!\n" unless defined $n; $o += $n } }
    while (1) { my $n = sysread(STDIN, $b, 262144); die "$!\n" unless defined $n; last if $n == 0; put($f); put(\*STDOUT) } close($f) or die "$!\n"' "$part"
  else tee -- "$part"; fi
}`;

/** Makes $part a pipe to `sum`, so that the host hashes the archive without storing it. */
const hashOnlyShell = `${sha256Shell}
mkfifo -- "$part" || die "could not write to $part"
sum >"$work/hash" 2>&1 <"$part" &
exec 5>"$part"`;

/** Runs tar, and writes the archive to both $part and stdout. The entry counts go to stderr. */
export function streamArchiveScript(
  location: BackupLocation,
  extension: BackupExtension,
  mode: ArchiveMode = {},
): string {
  const keepsCopy = mode.noHostCopy === undefined;
  return [
    resumeBackupShell(location),
    tarAttributesShell,
    teeShell,
    keepsCopy ? ': >"$part" && chmod 600 -- "$part" || die "could not write to $part"' : hashOnlyShell,
    String.raw`cd / || exit 1
pass() {
  tar $kept --numeric-owner --sparse ${excludeVolumesOption} --anchored --no-wildcards -X "$work/unreadable" -X "$work/logs" -b 128 -v --index-file="$work/list" -cf - -C "$work" $(cat "$work/own") -C / -T "$work/paths" 2>"$work/said"
  echo $? >"$work/code"
}`,
    `pass | ${extension === "tar.gz" ? "gzip -1 | " : ""}copy || die "could not write $part. Check whether the disk is full."`,
    String.raw`code=$(cat "$work/code")
[ "$code" -le 1 ] || { tail -n 6 "$work/said" >&2; die "tar failed with exit status $code"; }
# tar reports a read error in the middle of a file as if the file had shrunk
sed -n 's/^tar: \(.*\): File shrank by .*/\1/p' "$work/said" | while IFS= read -r file; do
  [ ! -e "$file" ] || cat -- "$file" >/dev/null || die "could not read /$file"; done || exit 1
printf '\nentries %s\nfiles %s\n' "$(wc -l <"$work/list")" "$(grep -vc '/$' "$work/list")" >&2
head -n 40 "$work/said" | cut -c 1-300 | sed 's/^/note /' >&2`,
    keepsCopy ? "landed=yes" : `exec 5>&-; wait; sed 's/^/sha256 /' "$work/hash" >&2`,
  ].join("\n");
}

export interface PreparedArchive {
  /** An upper bound for the size of the uncompressed archive, in bytes. */
  readonly announced: number;
  /** The number of files and folders that were found before archiving began. */
  readonly count: number;
  readonly ending: "tar" | "tar.gz";
  readonly packages: number;
  readonly machine: MachineIdentity;
  /** Tool versions, such as `tar: tar (GNU tar) 1.34`. */
  readonly tools: readonly string[];
  readonly absent: readonly string[];
  /** The files and folders that are left out because they could not be read. */
  readonly unreadable: readonly string[];
  /** The absolute paths that are archived. */
  readonly paths: readonly string[];
}

export function parsePreparedArchive(stdout: string): PreparedArchive {
  const fields = groupLinesByKey(stdout);
  return {
    announced: requireNumber(fields, "announced"),
    count: requireNumber(fields, "count"),
    ending: fields.get("ending")?.[0] === "tar" ? "tar" : "tar.gz",
    packages: requireNumber(fields, "packages"),
    machine: parseMachineLine(stdout),
    tools: fields.get("tool") ?? [],
    absent: fields.get("absent") ?? [],
    unreadable: fields.get("unreadable") ?? [],
    paths: (fields.get("path") ?? []).map((path) => `/${path}`),
  };
}

export interface ArchiveCounts {
  /** The number of entries in the archive, including folders. */
  readonly entries: number;
  /** The number of entries that are not folders. */
  readonly files: number;
  /** Warnings from tar about skipped sockets and files that changed during the read. Escaped for display. */
  readonly notes: readonly string[];
}

export function parseArchiveCounts(output: string): ArchiveCounts {
  const fields = groupLinesByKey(output);
  return {
    entries: requireNumber(fields, "entries"),
    files: requireNumber(fields, "files"),
    notes: fields.get("note") ?? [],
  };
}

export const parseBackupSize = (stdout: string): number => requireNumber(groupLinesByKey(stdout), "bytes");

export function parseSizeAndHash(stdout: string): { bytes: number; sha256: string } {
  const sha256 = groupLinesByKey(stdout).get("sha256")?.[0] ?? "";
  if (!/^[0-9a-f]{64}$/.test(sha256))
    throw new Refusal("output-unparsable", {
      summary: "The host did not report the SHA-256 checksum of the new backup.",
      fix: "Run the same command again.",
    });
  return { bytes: parseBackupSize(stdout), sha256 };
}

export function groupLinesByKey(stdout: string): ReadonlyMap<string, readonly string[]> {
  const valuesByKey = new Map<string, string[]>();
  for (const line of stdout.split("\n")) {
    const [, key = "", value = ""] = /^([a-z0-9]+) (.*)$/.exec(line) ?? [];
    if (key !== "") valuesByKey.set(key, [...(valuesByKey.get(key) ?? []), escapeControls(value)]);
  }
  return valuesByKey;
}

function requireNumber(fields: ReadonlyMap<string, readonly string[]>, key: string): number {
  const text = fields.get(key)?.[0] ?? "";
  if (!/^\d{1,15}$/.test(text))
    throw new Refusal("output-unparsable", {
      summary: "The backup script on the host printed unexpected output.",
      details: `The field "${key}" in the script's output should be a number, but ${text === "" ? "is empty or missing" : `is "${text}"`}.`,
      fix: "Run the same command again.",
    });
  return Number(text);
}
