/** Read-only scripts for a cluster without a quorum: what a member has on its disk, and which ports still answer. */
import { sumOf } from "../../formats/collections.ts";
import type { Unknown } from "../../formats/facts.ts";
import { isWithin } from "../../formats/host-paths.ts";
import { sh } from "../../formats/text/quote.ts";
import type { EtcdFolders } from "../etcd/folders.ts";
import { withFramedOutput } from "../host/framed-output.ts";
import { unlessHungShell } from "../host/hanging-parts.ts";
import { parseFramedOutput, printedBy } from "../host/sections.ts";
import { masterPaths } from "../paths.ts";

export interface MemberDisk {
  /** The revision in the database file. The write-ahead log may be a little ahead. */
  readonly revision: string;
  /** The size of the database and the log. */
  readonly bytes: number;
  /** From the log. A snapshot has none. */
  readonly clusterId?: string | undefined;
}

/** The data that a host has outside its member's folder, by the path of a snapshot or of a folder like `member`. */
export interface OtherCopies {
  readonly byPath: Readonly<Record<string, MemberDisk | Unknown>>;
}

/**
 * `revision DB` prints the newest revision in a bbolt file, in hex. That is the last key of the bucket `key`.
 * `etcdctl snapshot status` would need a copy of the locked file, and a program that may exist only in a stopped pod.
 * A page has a 16-byte header with its type and count, followed by elements of 16 bytes that point to their keys.
 */
const revisionShell = String.raw`at() { od -An -v -j "$1" -N "$2" -t "$3" -- "$db" | tr -d ' \n'; }
number() { at "$1" "$2" "u$2"; }
damaged() { echo "$db is damaged" >&2; exit 1; }
open_page() { [ "$2" -lt 16 ] || damaged; type=$(number $(($1 + 8)) 2); count=$(number $(($1 + 10)) 2)
  case $type in 1 | 2) ;; *) damaged ;; esac; }
key_bucket() ( open_page "$1" "$2"; [ "$count" -le 64 ] && [ "$2" -le 1 ] || damaged
  while [ "$count" -gt 0 ]; do element=$(($1 + 16 * count)); count=$((count - 1))
    if [ "$type" = 1 ]; then key_bucket $(($(number $((element + 8)) 8) * size)) $(($2 + 1)) || exit
    elif [ "$(number $((element + 8)) 4)" = 3 ]; then key=$((element + $(number $((element + 4)) 4)))
      [ "$(at $key 3 c)" != key ] || echo $((key + 3)); fi
  done )
revision() { db=$1; head -c 1 -- "$db" >/dev/null || exit
  [ "$(at 16 4 x4)" = ed0cdaed ] || damaged
  size=$(number 24 4); meta=0; [ "$(number 64 8)" -gt "$(number $((size + 64)) 8)" ] || meta=$size
  bucket=$(key_bucket $(($(number $((meta + 32)) 8) * size)) 0) || exit; [ -n "$bucket" ] || damaged
  page=$(($(number "$bucket" 8) * size)); [ $page != 0 ] || page=$((bucket + 16))
  depth=0
  while open_page $page $depth; element=$((page + 16 * count)); [ "$type" = 1 ]; do
    page=$(($(number $((element + 8)) 8) * size)); depth=$((depth + 1)); done
  [ "$count" != 0 ] || { echo "$db has no keys" >&2; exit 1; }
  at $((element + $(number $((element + 4)) 4))) 8 x1; }`;

export const databasePath = ({ member }: EtcdFolders): string => `${member}/snap/db`;
export const walFolder = ({ member, wal }: EtcdFolders): string => wal ?? `${member}/wal`;

export const snapshotPathPattern = /[./]db$/;

/** openshift-ansible makes two of these in each upgrade, with `etcdctl backup`, which invents a cluster ID for each. */
export const upgradeBackupPattern = /\/openshift-backup-[^/]*\/member$/;

/** A separate log folder is renamed in the same way as `member`. */
export function foldersOfCopy(folders: EtcdFolders, path: string): EtcdFolders {
  const { member, wal = `${member}/wal` } = folders;
  const isRenamed = path.startsWith(member) && !isWithin(member, wal);
  const inside = isWithin(member, wal) ? wal.slice(member.length) : "/wal";
  return { ...folders, member: path, wal: isRenamed ? wal + path.slice(member.length) : path + inside };
}

/** @param wal the folder of the log, unless the database is a snapshot */
export const diskProbe = (database: string, wal?: string): string =>
  withFramedOutput(`${revisionShell}
${sh`part revision revision ${database}
set -- ${database}`}${wal === undefined ? "" : sh` ${wal}/*.wal`}
part files stat -Lc %s -- "$@"
[ $# = 1 ] || part header od -An -v -N 96 -t x1 -- "$2"`);

/**
 * Each log file begins with a checksum record and then the metadata, each after its length in 8 bytes. The metadata's
 * payload has the member's and the cluster's ID, as the protobuf fields 1 and 2.
 */
function clusterIdIn(header: string): string | undefined {
  const varint = "(?:[89a-f]. )*[0-7]. ";
  const metadata = new RegExp(`00 00 00 00 00 00 .. 08 01 10 ${varint}1a .. 08 ${varint}10 (${varint})`);
  const bytes = metadata
    .exec(`${header.split(/\s+/).join(" ")} `)?.[1]
    ?.trim()
    .split(" ");
  return bytes?.reduceRight((id, byte) => (id << 7n) | (BigInt(`0x${byte}`) & 127n), 0n).toString(16);
}

export function parseMemberDisk(stdout: string): MemberDisk | Unknown {
  const parts = parseFramedOutput(stdout);
  for (const section of [parts.get("revision"), parts.get("files")])
    if ("unknown" in section) return { unknown: section.unknown };
  const [revision] = parts.lines("revision", /^[0-9a-f]{16}$/);
  if (revision === undefined) return { unknown: "the host's response is incomplete" };
  return {
    revision: String(BigInt(`0x${revision}`)),
    bytes: sumOf(parts.lines("files", /^\d{1,15}$/), Number),
    clusterId: clusterIdIn(printedBy(parts.get("header"))),
  };
}

/** Lists where this program, Red Hat's guides and openshift-ansible put copies of etcd's data. */
export function copyListProbe({ data, member }: EtcdFolders, backupDirectory: string): string {
  const places = [
    sh`${member}?* ${data}?*/member ${data}/*/member ${data}/recovery-work-*/ready ${data}/*.db`,
    `/tmp/etcd-backup-* ${masterPaths.etcdFolder}/backup/etcd/*.db`,
    sh`/backup/etcd*/*db ${backupDirectory}/*/etcd-snapshot-*.db`,
  ];
  const list = `for path in ${places.join(" ")}; do [ ! -f "$path" ] && [ ! -f "$path/snap/db" ] || echo "$path"; done`;
  return withFramedOutput(`${unlessHungShell}\n${sh`part copies unless_hung ${list}`}`);
}

export const parseCopyList = (stdout: string): { paths: string[] } => ({
  paths: [...new Set(parseFramedOutput(stdout).lines("copies", /^\/.{1,1024}$/))],
});

/**
 * Prints the position of each `host:port`, curl's exit code, and the bytes that it sent. Plain HTTP needs no certificate.
 * The time to connect would not show a connection, because RHEL 7's curl rounds a short one to zero.
 */
export const openPortsProbe = (endpoints: readonly string[]): string =>
  withFramedOutput(`reach() { n=0; for endpoint; do
  { sent=$(curl -gs --noproxy '*' --max-time 3 -o /dev/null -w '%{size_request}' --url "http://$endpoint/"); echo "$n $? $sent"; } &
  n=$((n + 1)); done; wait; }
${sh`part ports reach ${endpoints}`}`);

/** An endpoint is closed if its name is unknown, or if the connection was refused or never established. */
export function parseOpenPorts(stdout: string, endpoints: readonly string[]): { open: string[] } {
  const parts = parseFramedOutput(stdout);
  const lines = parts.lines("ports", /^\d+ \d+ \d+$/);
  if (lines.length !== endpoints.length) parts.reject("ports", "the list is incomplete");
  const closed = lines.filter((line) => /^\d+ (?:[67] .*|28 0)$/.test(line)).map((line) => parseInt(line));
  return { open: endpoints.filter((_endpoint, at) => !closed.includes(at)) };
}
