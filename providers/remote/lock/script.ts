import { quote, sh } from "../../formats/text/quote.ts";
import { runCacheShell } from "../../formats/text/run-cache.ts";
import { type LockHolder, lockTimeoutSeconds } from "./owner.ts";

export const lockPath = "/run/lock/openshift-masters.lock";

/** Defines the shell function `begun <pid>`: a process's start time (stat field 22), even if its name has spaces. */
const processStartShell = `begun() { sed 's/.*) //' "/proc/$1/stat" 2>/dev/null | cut -d' ' -f20; }`;
/** Defines `opens <pid>` (true if the process has the lock file open) and `is_free` (briefly takes the lock). */
const lockHelpersShell = sh`opens() { find -L "/proc/$1/fd" -maxdepth 1 -samefile ${lockPath} 2>/dev/null | grep -q .; }
is_free() { [ ! -e ${lockPath} ] || ( flock -n 8 ) 8<${lockPath}; }
line() { head -c 1000 ${lockPath} | tr '\n' ' '; }`;

/**
 * Takes the lock and prints `locked <n>`, meaning that it had been free for at least n seconds. Then it answers each
 * heartbeat (`.` on stdin) with a blank line, and frees the lock when stdin closes or heartbeats stop for `seconds`. If
 * another run has the lock, it prints `held` and the lock file's content. Child processes do not inherit the lock, so
 * it is freed when this shell exits. Only root may open the file, because any user who can open it can lock it.
 */
export const takeLockScript = (owner: string, seconds = lockTimeoutSeconds): string => `umask 077; ${processStartShell}
${runCacheShell}
${sh`last=; [ -e ${lockPath} ] || last=0
exec 9>>${lockPath} || exit 1
if flock -n 9; then free=0; [ -s ${lockPath} ] || free=$(($(date +%s) - \${last:-$(stat -c %Y ${lockPath})}))
  chmod 600 ${lockPath}; printf '%s; holder %s start %s\n' ${owner} $$ "$(begun $$ 9>&-)" >${lockPath}
  new_cache 2>/dev/null 9>&-; echo "locked $free"
  while [ "$(exec 9>&-; exec timeout ${seconds} head -c 1)" = . ]; do echo; done
  drop_cache 2>/dev/null 9>&-; : >${lockPath}
else echo "held $(head -c 1000 ${lockPath} | tr '\n' ' ')"; fi`}`;

/** Prints the lock file, the processes that have it open, their ancestors and sshd's sockets, for `parseLockFacts`. */
export const inspectLockScript = `${processStartShell}
${lockHelpersShell}
if is_free; then echo 'state free'; exit 0; fi
printf 'state held\\nline %s\\n' "$(line)"
${sh`inode=$(stat -Lc %i ${lockPath})
for pid in $(find -L /proc/[0-9]*/fd -maxdepth 1 -samefile ${lockPath} 2>/dev/null | cut -d / -f 3 | sort -un)`}; do
  has=no; grep -qs "^lock:.*FLOCK.*:$inode " "/proc/$pid/fdinfo/"* && has=yes
  printf 'open %s %s %s %s\\n' "$pid" "$(begun "$pid")" $has "$(cat "/proc/$pid/comm")"
  up=$pid
  while [ "\${up:-0}" -gt 1 ]; do up=$(sed 's/.*) //' "/proc/$up/stat" 2>/dev/null | cut -d' ' -f2); echo "kin $pid $up"; done
done
ss -tanpo 2>/dev/null | grep sshd | sed 's/^/sock /'
exit 0`;

/**
 * Kills the processes that hold the lock, unless they or the lock file have changed since they were inspected. Prints
 * `free`, `changed` (nothing was done), `cleared` or `stuck` (still alive 10 s after SIGKILL). The file is not deleted,
 * because the next run could then lock a new file while the old one is still locked.
 */
export const clearLockScript = (line: string, holders: readonly LockHolder[]): string => {
  const joinHolders = (separator: string, toShell: (holder: LockHolder) => string) =>
    holders.map(toShell).join(separator);
  return `${processStartShell}
${lockHelpersShell}
if is_free; then echo free; exit 0; fi
is() { [ "$(begun "$1")" = "$2" ] && opens "$1"; }
end() { ${joinHolders(" ; ", ({ pid, start }) => sh`if is ${pid} ${start}; then kill "$1" ${pid}; fi`)}; }
left() { ${joinHolders(" || ", ({ pid, start }) => sh`is ${pid} ${start}`)}; }
if [ "$(line)" != ${quote(line)} ] || ! { ${joinHolders(" && ", ({ pid, start }) => sh`is ${pid} ${start}`)}; }; then echo changed; exit 0; fi
end -TERM; n=0
while left; do n=$((n + 1)); [ $n -le 60 ] || { echo stuck; exit 0; }
  [ $n -le 20 ] || end -KILL
  sleep 0.25; done
echo cleared`;
};
