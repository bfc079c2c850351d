/**
 * The scripts that build the first member of a recovered cluster on a copy, and move it into place. The work folder
 * only ever holds copies. A temporary etcd has no certificates, and listens only on unix sockets in that folder.
 */
import type { EtcdPeer } from "../../formats/etcd/conf.ts";
import { isWithin } from "../../formats/host-paths.ts";
import { quote, sh } from "../../formats/text/quote.ts";
import { cleanupOnExit, flushShell } from "../../formats/text/shell-cleanup.ts";
import { sha256Shell } from "../archive/shell.ts";
import { memberFolders, type EtcdFolders } from "../etcd/folders.ts";
import { renameEtcdDataScript } from "../etcd/shell.ts";
import { etcdManifest } from "../paths.ts";
import { databasePath, walFolder } from "./survey-scripts.ts";

export interface RecoveryPlace {
  readonly folders: EtcdFolders;
  /** The id of the recovery. */
  readonly id: string;
}

export interface MemberBuild extends RecoveryPlace {
  readonly member: EtcdPeer;
  /** The folder of etcd and etcdctl, unless they are in PATH. */
  readonly programs?: string;
  /** The revision that the data must have at least. */
  readonly revision: string;
  readonly quotaBytes: number;
}

/** Enough for etcd's largest database on a disk that copies 10 MB/s. */
export const buildSeconds = 3600;

/** The lock makes a resumed run wait for a script that its killed predecessor left running. */
const preamble = ({ folders, id }: RecoveryPlace): string => sh`set -u; umask 077
die() { printf '%s\\n' "$*" >&2; exit 1; }
data=${folders.data}; work=$data/recovery-work-${id}
[ -d "$data" ] || die "$data does not exist. Mount or create it, with the user of etcd as its owner."
exec 9<"$data" && flock 9 || die "could not lock $data"`;

/** etcd holds a lock on its database until it has exited. This lock also keeps a crash-looping etcd out. */
const lockDatabaseShell = (folders: EtcdFolders): string => sh`db=${databasePath(folders)}
[ ! -f "$db" ] || { exec 8<"$db" && flock -w 60 8; } || die "a process still uses $db. Stop that process."`;

/** Stores stdin in the work folder. */
export const uploadScript = (place: RecoveryPlace, name: "snapshot.db" | "v2.tar.gz", sha256: string): string =>
  `${preamble(place)}
${sha256Shell}
${sh`file=$work/${name}
mkdir -p "$work" && cat >"$file" && [ "$(sum <"$file")" = ${sha256} ] || { rm -f "$file"; die "$file did not arrive intact"; }`}`;

/** `serve FOLDER N OPTION…` starts etcd on socket N. See test-restore-script.ts for the names of the sockets. */
const temporaryEtcdShell = String.raw`isolated=; ! unshare -n true 2>/dev/null || isolated="unshare -n"
v3() { env -i PATH="$PATH" ETCDCTL_API=3 etcdctl --endpoints unix://127.0.0.1:0 --command-timeout 20m "$@"; }
v2() { socket=$1; shift; env -i PATH="$PATH" ETCDCTL_API=2 etcdctl --no-sync --timeout 30s --total-timeout 60s --endpoints "unix://127.0.0.$socket:0" "$@"; }
serve() { folder=$1; url=unix://127.0.0.$2:0; peer=unix://127.0.1.$2:0; shift 2; : >log
  $isolated env -i PATH="$PATH" etcd --name "$name" --data-dir "$folder" --enable-v2 --quota-backend-bytes ${2 ** 33} \
    --heartbeat-interval 20 --election-timeout 200 --listen-peer-urls "$peer" \
    --listen-client-urls "$url" --advertise-client-urls "$url" "$@" >>log 2>&1 </dev/null &
  pid=$!; pids="$pids $pid"; end=$(($(date +%s) + 600))
  until grep -q 'ready to serve client requests' log; do
    kill -0 $pid 2>/dev/null && [ "$(date +%s)" -lt $end ] || { grep -E ' [CE] [|] |^panic|^fatal' log | tail -n 4 >&2
      die "etcd does not start from this data. Choose another source."; }
    sleep 0.1
  done; }
stop() { for pid in $pids; do kill "$pid"; wait "$pid"; done 2>/dev/null; pids=; }
is_alone() { v3 member list >members && [ "$(wc -l <members)" = 1 ]; }`;

/** etcd has a bug that can leave another member in the list. Forcing it a second time removes that member. */
const fromMemberShell = (folders: EtcdFolders): string => `${lockDatabaseShell(folders)}
${sh`mkdir -p new/member/wal && cp -RL -- ${folders.member}/snap new/member/ && cp -L -- ${walFolder(folders)}/*.wal new/member/wal/`} ||
  die "could not copy the member's data"
serve new 1 --force-new-cluster
sed -n 's/.*discarding \\([0-9]*\\) uncommitted.*/discarded \\1/p' log
is_alone || { stop; serve new 1 --force-new-cluster; }`;

/** The token gives the cluster a new id, so that no old member can join it. */
const fromSnapshotShell = ({ id, member: { name, peerURLs } }: MemberBuild): string =>
  sh`v3 snapshot restore snapshot.db --data-dir new --name "$name" --initial-advertise-peer-urls ${peerURLs.join()} \
  --initial-cluster ${peerURLs.map((url) => `${name}=${url}`).join()} --initial-cluster-token recovery-${id} >log 2>&1 ||
  { tail -n 4 log >&2; die "the snapshot could not be restored. Choose another source."; }
serve new 1`;

/**
 * The v2 backup is a data folder of its own, so its keys are copied one by one. etcd 3.2 saves no database in it, and
 * needs one to start. The two folders that are skipped are left over from OpenShift's migration to v3.
 */
const copyV2Shell = String.raw`copy_key() {
  case $1 in */) v2 1 mkdir "$1"; return ;; esac
  v2 2 -o extended get "$1" >entry 2>said || { grep -q 'Key not found' said; return; }
  ttl=$(sed -n -e '/^$/q' -e 's/^TTL: \(-*[0-9]*\)$/\1/p' entry)
  case $ttl in "") return 1 ;; -*) return 0 ;; esac
  sed '1,/^$/d' entry >value && truncate -s -1 value || return
  if [ -s value ]; then v2 1 set --ttl "$ttl" "$1" <value; else v2 1 set --ttl "$ttl" "$1" ""; fi; }
if [ -f v2.tar.gz ]; then
  mkdir old && tar -xzf v2.tar.gz -C old && truncate -s -32 snapshot.db && mv -f snapshot.db old/member/snap/db || die "could not unpack the v2 backup"
  serve old 2 --force-new-cluster
  v2 2 ls --recursive -p / >keys || die "could not list the v2 keys"
  while IFS= read -r key; do
    case $key in /kubernetes.io/* | /openshift.io/*) continue ;; esac
    copy_key "$key" >/dev/null </dev/null || die "could not copy the v2 key $key"
  done <keys
fi`;

/** An inherited NOSPACE alarm blocks all writes, and comes back unless the database fits into its quota. */
const verifyShell = String.raw`is_alone || die "the new cluster does not have exactly one member"
status() { v3 endpoint status -w json | sed -n 's/.*"'"$1"'":\([0-9]*\).*/\1/p'; }
revision=$(status revision)
[ "$revision" -ge "$least" ] || die "the data has revision $revision, but should have at least $least"
fits() { [ "$(status dbSize)" -lt "$quota" ]; }
alarms=$(v3 alarm list) || die "could not list the alarms"
if [ -n "$alarms" ] || ! fits; then
  v3 alarm disarm >/dev/null && { v3 compaction --physical "$revision" >said 2>&1 || grep -q 'has been compacted' said; } &&
    v3 defrag >/dev/null && alarms=$(v3 alarm list) && [ -z "$alarms" ] || die "could not clear the alarms and compact the data"
  fits || die "the data exceeds its quota of $quota bytes. Raise ETCD_QUOTA_BACKEND_BYTES in etcd.conf on every member."
  echo compacted yes
fi`;

/** Leaves the new member's data in `ready`. Prints its `revision`, and how many log entries were `discarded`. */
export const buildMemberScript = (build: MemberBuild, from: "member" | "snapshot"): string =>
  [
    preamble(build),
    sh`name=${build.member.name}; least=${build.revision}; quota=${build.quotaBytes}; pids=; code=`,
    build.programs === undefined ? "" : sh`PATH=${build.programs}:$PATH`,
    temporaryEtcdShell,
    flushShell,
    cleanupOnExit('stop; [ $code = 0 ] || rm -rf -- "$work"'),
    'mkdir -p "$work" && cd "$work" && rm -rf new old ready || die "could not write to $work"',
    from === "member" ? fromMemberShell(build.folders) : fromSnapshotShell(build),
    verifyShell,
    from === "member" ? "" : copyV2Shell,
    `stop
rm -rf old snapshot.db v2.tar.gz && chown -R --reference="$data/" new && flush new/member/*/* new/member/* new/member &&
  mv -T new/member ready && flush . "$data" || die "could not write to $work"
echo "revision $revision"`,
  ].join("\n");

/**
 * Renames a stopped member's data. On the first member, the data that was built then takes its place. The rename of
 * `ready` is the last change, so the script can be repeated before that, and does nothing after it.
 */
export function replaceDataScript(place: RecoveryPlace, suffix: string, isFirst: boolean): string {
  const { folders } = place;
  const [wal, defaultWal] = [walFolder(folders), `${folders.member}/wal`];
  const target = isWithin(folders.member, wal) ? sh`"$work"/ready${wal.slice(folders.member.length)}` : quote(wal);
  const setAside = `${lockDatabaseShell(folders)}
( ${renameEtcdDataScript(memberFolders(folders), suffix, etcdManifest)} ) || exit 1`;
  if (!isFirst) return `${preamble(place)}\n${setAside}`;
  const copyWal = `[ -d "$work/wal" ] || mv -T "$work/ready/wal" "$work/wal" || exit 1
mkdir -p ${target} && cp -pRT "$work/wal" ${target} && flush ${target}/* ${target} ${target}/.. || exit 1`;
  return `${preamble(place)}
${flushShell}
if [ -d "$work/ready" ]; then
${setAside}
${wal === defaultWal ? "" : copyWal}
mv -T "$work/ready" "$data/member" && flush "$data" || exit 1
fi
[ -d "$data/member" ] || die "$work is missing. Start a recovery from another source."
rm -rf -- "$data"/recovery-work-*`;
}
