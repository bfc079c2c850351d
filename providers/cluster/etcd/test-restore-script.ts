/**
 * The script that test-restores a snapshot into a temporary single-member etcd, and counts its keys. It is POSIX sh,
 * runs locally or on another host, reads the snapshot from stdin, needs no network, and leaves no files behind. The
 * temporary etcd has all the cluster's secrets, so it listens only on unix sockets in a private folder.
 */
import { quote, sh } from "../../formats/text/quote.ts";
import { Refusal } from "../../formats/text/refusal.ts";
import { cleanupOnExit } from "../../formats/text/shell-cleanup.ts";
import { freeKibShell } from "../archive/shell.ts";
import type { TestRestorePrograms } from "./binaries.ts";

export interface TestRestoreScriptOptions extends TestRestorePrograms {
  readonly bytes: number;
  /** The revision at which the keys are counted, as a decimal number. */
  readonly revision: string;
}

const MiB = 1024 * 1024;

/** The limits of a test restore. Timeouts (seconds) must total under an hour, as later runs delete older files. */
export interface TestRestoreLimits {
  /** The free disk space required, in bytes: for the snapshot, its restored copy and etcd's own files. */
  readonly room: number;
  /** The memory limit per process, in bytes. It sets RLIMIT_DATA, as RLIMIT_AS would count etcd's mapped database. */
  readonly memory: number;
  /** The size limit for each file that etcd writes, in bytes. */
  readonly file: number;
  readonly receive: number;
  readonly restore: number;
  readonly serve: number;
  /** The timeout for the whole test restore, in seconds. */
  readonly whole: number;
}

/** @throws Refusal if the size exceeds etcd's own limit of 8 GiB */
export function testRestoreLimits(bytes: number): TestRestoreLimits {
  if (!Number.isSafeInteger(bytes) || bytes < 1 || bytes > 8.5 * 1024 * MiB)
    throw new Refusal("snapshot-unsafe", {
      summary: `Cannot run a test restore of a snapshot of ${bytes} bytes.`,
      details: "This is not a valid size for an etcd snapshot. etcd stores at most 8 GiB.",
      fix: "Check the size of etcd's database with `etcdctl endpoint status`, then take the snapshot again.",
    });
  const timeoutFor = (minimum: number, bytesPerSecond: number) => Math.max(minimum, Math.ceil(bytes / bytesPerSecond));
  const [receive, restore, serve] = [timeoutFor(120, 6 * MiB), timeoutFor(120, 10 * MiB), timeoutFor(60, 20 * MiB)];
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

/** The exit codes for a failed restore, and for an etcd that fails to serve. The last line on stderr has details. */
export const testRestoreExitCodes = { restore: 3, serve: 4 } as const;

export const testRestoreFolderPrefix = "openshift-masters-rehearsal-";

/**
 * These are the file names of unix sockets. etcd requires a port even for these, and 3.2 also resolves and dials them
 * as TCP addresses. They are therefore IP addresses, which need no DNS, with a port on which nothing can listen.
 */
const [clientSocketUrl, peerSocketUrl] = ["unix://127.0.0.1:0", "unix://127.0.0.2:0"];
const clientSocketPath = "work/127.0.0.1:0";
const memberOptions = sh`--name rehearsal --initial-cluster ${`rehearsal=${peerSocketUrl}`} --initial-advertise-peer-urls ${peerSocketUrl} --data-dir data`;

const diskCheckShell = (requiredKiB: number) => sh`set -u; umask 077; LC_ALL=C; export LC_ALL
die() { printf '%s\\n' "$*" >&2; exit "\${bad:-1}"; }
base=\${TMPDIR:-/var/tmp}; etcd=; scratch=
case $base in /*) ;; *) die "TMPDIR must be an absolute path, but it is $base" ;; esac
[ -d "$base" ] && [ -w "$base" ] || die "$base is not a writable folder. Set TMPDIR to a writable folder."
find "$base" -mindepth 1 -maxdepth 1 -type d -user "$(id -u)" -name ${`${testRestoreFolderPrefix}*`} -mmin +60 -exec rm -rf -- {} + 2>/dev/null
free=$(left "$base")
[ "$free" -ge ${requiredKiB} ] || die "not enough disk space in $base: $free KiB is free, but the test restore needs ${requiredKiB} KiB (three times the snapshot size plus 192 MiB). Free some space, or set TMPDIR to another folder."
clean() {
  [ -z "$etcd" ] || { kill -TERM "$etcd"; wait "$etcd"; } 2>/dev/null
  cd /; [ -z "$scratch" ] || rm -rf -- "$scratch" || { echo "could not delete $scratch. Delete it manually, because it contains the cluster's data." >&2; exit 1; }
  exit "$code"; }
`;

const tempFolderShell = sh`# ended between making the folder and telling its name, mktemp would leave it
scratch=$(trap '' HUP INT PIPE TERM; exec mktemp -d "$base/${testRestoreFolderPrefix}XXXXXX") && cd "$scratch" && mkdir work || die "could not create a temporary folder in $base"`;

/**
 * Reads at most one byte more than the expected size, so that the sender cannot fill the disk. `head -c` would take
 * twice as long, because it writes 8 KiB at a time.
 */
const receiveShell = (
  options: TestRestoreScriptOptions,
  seconds: number,
) => sh`timeout --foreground -k 2 ${seconds} dd bs=1M iflag=fullblock,count_bytes count=${options.bytes + 1} status=none >work/snapshot.db || die "the snapshot was not received within ${seconds} s, or could not be written to $scratch"
bytes=$(stat -c %s work/snapshot.db)
[ "$bytes" = ${options.bytes} ] || die "the received snapshot differs from the original: got $bytes bytes, but expected ${options.bytes}"`;

/**
 * If run as root, switches to the user `nobody` with a separate group. Other processes of `nobody` then cannot reach
 * the data through /proc or the parent folder, which etcd 3.5 must be able to traverse. `part SECONDS PROGRAM …` execs
 * the program in the work folder, with a clean environment, resource limits and a timeout.
 */
const dropRootShell = (limits: TestRestoreLimits) => sh`as=
if [ "$(id -u)" = 0 ]; then
  group=$((60706 + $$ % 470))
  as="setpriv --reuid=65534 --regid=$group --clear-groups --no-new-privs"; owner=65534
  $as true 2>/dev/null || { as="runuser -u nobody --"; owner=$(id -u nobody); group=$(id -g nobody); }
  $as true 2>/dev/null || die "the temporary etcd must not run as root, but neither setpriv nor runuser could switch to the user nobody"
  chgrp "$group" . && chmod 710 . && chown -R "$owner:$group" work || die "could not give the user nobody access to $scratch"
fi
part() { cd work || exit 1; ulimit -c 0; ulimit -d ${Math.ceil(limits.memory / 1024)}; ulimit -f ${Math.ceil(limits.file / 512)}
  limit=$1; shift
  exec timeout --foreground -k 2 "$limit" nice -n 10 $as env -i PATH=/usr/bin:/bin HOME=/nonexistent LC_ALL=C ETCDCTL_API=3 "$@"; }
touch .`;

/** `verifyAndRestore` checks the SHA-256 at the end of the stored file, so etcdctl need not repeat that on this copy. */
const restoreShell = (options: TestRestoreScriptOptions, seconds: number) => `bad=${testRestoreExitCodes.restore}
( part ${seconds} ${quote(options.restorer)} snapshot restore snapshot.db --skip-hash-check ${memberOptions} ) >restored 2>&1 </dev/null; code=$?
[ "$code" = 0 ] && [ -d work/data/member ] || { tail -n 6 restored >&2
  [ "$code" -ne 124 ] || die "the snapshot restore did not finish within ${seconds} s"
  die "the snapshot restore failed with exit status $code"; }
rm -f work/snapshot.db; touch .`;

/** Starts the restored etcd, and counts its keys. etcd resets all TTLs at startup, so no key expires before that. */
const startEtcdShell = (options: TestRestoreScriptOptions, seconds: number) => `bad=${testRestoreExitCodes.serve}
part ${seconds} ${quote(options.etcd)} ${memberOptions} --listen-client-urls ${clientSocketUrl} --advertise-client-urls ${clientSocketUrl} --listen-peer-urls ${peerSocketUrl} >served 2>&1 </dev/null & etcd=$!
until [ -S ${clientSocketPath} ] && ( part 30 ${quote(options.etcdctl)} --endpoints ${clientSocketUrl} --command-timeout 25s \\
  get '' --prefix --rev=${options.revision} --keys-only --limit=1 -w json ) >answer 2>asked </dev/null
do
  ! grep -q 'required revision' asked 2>/dev/null || { tail -n 1 asked >&2; die "the restored etcd does not have revision ${options.revision}"; }
  kill -0 "$etcd" 2>/dev/null || { wait "$etcd"; code=$?; etcd=; cat served asked 2>/dev/null | tail -n 6 >&2
    [ "$code" -ne 124 ] || die "the restored etcd did not respond within ${seconds} s"
    die "the restored etcd stopped with exit status $code"; }
  sleep 0.2
done`;

/** Prints the revision and key count. sed is safe on this JSON, as keys are base64. etcd omits `count` if it is 0. */
const keyCountShell = (
  options: TestRestoreScriptOptions,
) => String.raw`revision=$(sed -n 's/.*"revision":\([0-9]\{1,20\}\).*/\1/p' answer); count=$(sed -n 's/.*"count":\([0-9]\{1,20\}\).*/\1/p' answer)
[ -n "$revision" ] || die "etcdctl did not report the revision of the restored etcd"
[ -n "$count" ] || count=0
printf 'etcd %s\nrevision %s\ncount %s\n' ${quote(options.version)} "$revision" "$count"`;

/**
 * Prints `etcd <version>`, `revision <n>` (of the restored etcd) and `count <n>` (the keys at `options.revision`).
 * @throws Refusal if the size or revision is invalid
 */
export function testRestoreScript(options: TestRestoreScriptOptions): string {
  if (!/^\d{1,19}$/.test(options.revision))
    throw new Refusal("snapshot-unsafe", {
      summary: "Cannot run a test restore, because the snapshot's revision is invalid.",
      details: `The revision is "${options.revision}".`,
      fix: "This is a bug in openshift-masters. Please report it.",
    });
  const limits = testRestoreLimits(options.bytes);
  return [
    freeKibShell,
    diskCheckShell(Math.ceil(limits.room / 1024)),
    cleanupOnExit("clean"),
    tempFolderShell,
    receiveShell(options, limits.receive),
    dropRootShell(limits),
    restoreShell(options, limits.restore),
    startEtcdShell(options, limits.serve),
    keyCountShell(options),
  ].join("\n");
}

export function parseTestRestoreOutput(stdout: string): { etcd: string; revision: string; keys: number } {
  const [, etcd, revision, count] =
    /^etcd ([0-9A-Za-z.+-]{1,40})\nrevision (\d{1,19})\ncount (\d{1,15})\n?$/.exec(stdout) ?? [];
  if (etcd === undefined || revision === undefined || count === undefined)
    throw new Refusal("snapshot-unsafe", {
      summary: "Could not parse the output of the test restore.",
      details: `Expected an etcd version, a revision and a key count, but got "${stdout.slice(0, 200)}".`,
    });
  return { etcd, revision, keys: Number(count) };
}
