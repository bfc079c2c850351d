/**
 * The script that restores a snapshot into a scratch etcd of one member and counts its keys. It is the same on the
 * machine that runs pulumi and on a rehearsal host: a POSIX sh that gets the snapshot by standard input, needs no
 * network, and leaves nothing. The scratch etcd holds every secret of the cluster, so nobody else may come near it: it
 * listens on unix sockets in a folder that only its owner enters.
 */
import { quote, sh } from "../../formats/text/quote.ts";
import { Refusal } from "../../formats/text/refusal.ts";
import { cleanupOnExit } from "../../formats/text/shell-cleanup.ts";
import type { RehearsalPrograms } from "./binaries.ts";

export interface RehearsalScriptOptions extends RehearsalPrograms {
  /** The snapshot's size. */
  readonly bytes: number;
  /** Hexadecimal. */
  readonly sha256: string;
  /** Decimal; the revision whose keys are counted. */
  readonly revision: string;
}

const MiB = 1024 * 1024;

/** Times are seconds; together they stay below the hour after which another run removes the scratch folder. */
export interface RehearsalLimits {
  /** Free bytes that are asked for first: the snapshot, its restored copy, and etcd's own files. */
  readonly room: number;
  /** Bytes of private memory of each process (RLIMIT_DATA: etcd maps its database, which RLIMIT_AS would count). */
  readonly memory: number;
  /** Bytes of one file. */
  readonly file: number;
  readonly receive: number;
  readonly restore: number;
  readonly serve: number;
  /** Everything. */
  readonly whole: number;
}

/** @throws Refusal above 8 GiB, etcd's own limit */
export function rehearsalLimits(bytes: number): RehearsalLimits {
  if (!Number.isSafeInteger(bytes) || bytes < 1 || bytes > 8.5 * 1024 * MiB)
    throw new Refusal(
      "snapshot-unsafe",
      `refusing to rehearse the restore of ${bytes} bytes: no etcd holds more than 8 GiB`,
    );
  const seconds = (least: number, perSecond: number) => Math.max(least, Math.ceil(bytes / perSecond));
  const [receive, restore, serve] = [seconds(120, 6 * MiB), seconds(120, 10 * MiB), seconds(60, 20 * MiB)];
  return {
    room: 3 * bytes + 192 * MiB,
    memory: 512 * MiB + 2 * bytes,
    file: bytes + 128 * MiB,
    receive,
    restore,
    serve,
    whole: receive + restore + serve + 30,
  };
}

/** Exit codes that say what went wrong; any other one is another failure. The last line on standard error says more. */
export const rehearsalExitCodes = { restore: 3, serve: 4 } as const;

/** The name of a scratch folder, up to mktemp's six letters. */
export const scratchPrefix = "openshift-masters-rehearsal-";

/**
 * Unix sockets with these very names. etcd wants a port even here, and 3.2 also resolves and dials them as TCP
 * addresses: hence addresses that need no resolver, with a port on which nothing can listen.
 */
const [client, peer] = ["unix://127.0.0.1:0", "unix://127.0.0.2:0"];
/** Where it answers, from the scratch folder. */
const socket = "work/127.0.0.1:0";
const memberOptions = sh`--name rehearsal --initial-cluster ${`rehearsal=${peer}`} --initial-advertise-peer-urls ${peer} --data-dir data`;

const checkScratchRoom = (need: number) => sh`set -u; umask 077; LC_ALL=C; export LC_ALL
die() { printf '%s\\n' "$*" >&2; exit "\${bad:-1}"; }
base=\${TMPDIR:-/var/tmp}; etcd=; scratch=
case $base in /*) ;; *) die "TMPDIR is $base and should be an absolute path" ;; esac
[ -d "$base" ] && [ -w "$base" ] || die "$base cannot be written: set TMPDIR to a folder that can"
find "$base" -mindepth 1 -maxdepth 1 -type d -user "$(id -u)" -name ${`${scratchPrefix}*`} -mmin +60 -exec rm -rf -- {} + 2>/dev/null
free=$(df -Pk -- "$base" | { read -r _; read -r _ _ _ k _; echo "$k"; })
[ "$free" -ge ${need} ] || die "$base has $free KiB free, and three times the snapshot and 192 MiB are wanted, ${need} KiB: free some, or set TMPDIR"
clean() {
  [ -z "$etcd" ] || { kill -TERM "$etcd"; wait "$etcd"; } 2>/dev/null
  cd /; [ -z "$scratch" ] || rm -rf -- "$scratch" || { echo "$scratch cannot be removed: remove it by hand, it holds the cluster's data" >&2; exit 1; }
  exit "$code"; }
`;

const makeScratch = sh`# ended between making the folder and telling its name, mktemp would leave it
scratch=$(trap '' HUP INT PIPE TERM; exec mktemp -d "$base/${scratchPrefix}XXXXXX") && cd "$scratch" && mkdir work || die "no folder can be made in $base"`;

/** One byte more than there should be is read, and no more: whoever sends cannot fill the disk. */
const receiveSnapshot = (
  options: RehearsalScriptOptions,
  limit: number,
) => sh`timeout --foreground -k 2 ${limit} head -c ${options.bytes + 1} >work/snapshot.db || die "the snapshot did not come within ${limit} s, or cannot be written to $scratch"
bytes=$(stat -c %s work/snapshot.db); sum=$(sha256sum <work/snapshot.db | cut -c 1-64)
[ "$bytes" = ${options.bytes} ] && [ "$sum" = ${options.sha256} ] || die "$bytes bytes of sha256 $sum came, expected were ${options.bytes} of ${options.sha256}"`;

/**
 * Root becomes the user nobody with a group of its own, so that nobody's other processes get in neither by /proc nor by
 * the folder above, which etcd 3.5 must be able to pass. `part SECONDS PROGRAM …` replaces its subshell by the program,
 * in the work folder, with a clean environment, limits and a time-out.
 */
const dropPrivileges = (limits: RehearsalLimits) => sh`as=
if [ "$(id -u)" = 0 ]; then
  group=$((60706 + $$ % 470))
  as="setpriv --reuid=65534 --regid=$group --clear-groups --no-new-privs"; owner=65534
  $as true 2>/dev/null || { as="runuser -u nobody --"; owner=$(id -u nobody); group=$(id -g nobody); }
  $as true 2>/dev/null || die "etcd must not run as root, and neither setpriv nor runuser can make it nobody here"
  chgrp "$group" . && chmod 710 . && chown -R "$owner:$group" work || die "$scratch cannot be given to nobody"
fi
part() { cd work || exit 1; ulimit -c 0; ulimit -d ${Math.ceil(limits.memory / 1024)}; ulimit -f ${Math.ceil(limits.file / 512)}
  limit=$1; shift
  exec timeout --foreground -k 2 "$limit" nice -n 10 $as env -i PATH=/usr/bin:/bin HOME=/nonexistent LC_ALL=C ETCDCTL_API=3 "$@"; }
touch .`;

const restoreSnapshot = (options: RehearsalScriptOptions, limit: number) => `bad=${rehearsalExitCodes.restore}
( part ${limit} ${quote(options.restorer)} snapshot restore snapshot.db ${memberOptions} ) >restored 2>&1 </dev/null; code=$?
[ "$code" = 0 ] && [ -d work/data/member ] || { tail -n 6 restored >&2
  [ "$code" -ne 124 ] || die "restoring did not end within ${limit} s"
  die "restoring failed with exit $code"; }
rm -f work/snapshot.db; touch .`;

/** Counts at the snapshot's own revision. Leases start anew with etcd, so no key expires meanwhile. */
const serveRestored = (options: RehearsalScriptOptions, limit: number) => `bad=${rehearsalExitCodes.serve}
part ${limit} ${quote(options.etcd)} ${memberOptions} --listen-client-urls ${client} --advertise-client-urls ${client} --listen-peer-urls ${peer} >served 2>&1 </dev/null & etcd=$!
until [ -S ${socket} ] && ( part 30 ${quote(options.etcdctl)} --endpoints ${client} --command-timeout 25s \\
  get '' --prefix --rev=${options.revision} --keys-only --limit=1 -w json ) >answer 2>asked </dev/null
do
  ! grep -q 'required revision' asked 2>/dev/null || { tail -n 1 asked >&2; die "the restored etcd does not hold revision ${options.revision}"; }
  kill -0 "$etcd" 2>/dev/null || { wait "$etcd"; code=$?; etcd=; cat served asked 2>/dev/null | tail -n 6 >&2
    [ "$code" -ne 124 ] || die "etcd did not answer within ${limit} s"
    die "etcd ended with exit $code"; }
  sleep 0.2
done`;

/** No key can look like these fields: keys come as base64. Without any key there is no count. */
const printRestored = (
  options: RehearsalScriptOptions,
) => String.raw`revision=$(sed -n 's/.*"revision":\([0-9]\{1,20\}\).*/\1/p' answer); count=$(sed -n 's/.*"count":\([0-9]\{1,20\}\).*/\1/p' answer)
[ -n "$revision" ] || die "etcdctl gave no revision"
[ -n "$count" ] || count=0
printf 'etcd %s\nrevision %s\ncount %s\n' ${quote(options.version)} "$revision" "$count"`;

/**
 * Restores what comes by standard input and prints `etcd <version>`, `revision <n>` (where the restored etcd is) and
 * `count <n>` (its keys at `revision`).
 * @throws Refusal for a size, a hash or a revision that is none
 */
export function rehearsalScript(options: RehearsalScriptOptions): string {
  if (!/^[0-9a-f]{64}$/.test(options.sha256) || !/^\d{1,19}$/.test(options.revision))
    throw new Refusal(
      "snapshot-unsafe",
      `refusing to rehearse a restore: "${options.sha256}" is no sha256, or "${options.revision}" no revision`,
    );
  const limits = rehearsalLimits(options.bytes);
  return [
    checkScratchRoom(Math.ceil(limits.room / 1024)),
    cleanupOnExit("clean"),
    makeScratch,
    receiveSnapshot(options, limits.receive),
    dropPrivileges(limits),
    restoreSnapshot(options, limits.restore),
    serveRestored(options, limits.serve),
    printRestored(options),
  ].join("\n");
}

/** What the script printed. @throws Refusal when something is missing, or is no number */
export function parseRehearsed(stdout: string): { etcd: string; revision: string; keys: number } {
  const [, etcd, revision, count] =
    /^etcd ([0-9A-Za-z.+-]{1,40})\nrevision (\d{1,19})\ncount (\d{1,15})\n?$/.exec(stdout) ?? [];
  if (etcd === undefined || revision === undefined || count === undefined)
    throw new Refusal(
      "snapshot-unsafe",
      `the rehearsal printed "${stdout.slice(0, 200)}" instead of a version, a revision and a count`,
    );
  return { etcd, revision, keys: Number(count) };
}
