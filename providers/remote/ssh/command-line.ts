/** Encodes a script as the single command string of an SSH exec request. */
import { quote } from "../../formats/text/quote.ts";

export interface CommandLineOptions {
  /** Whether to run the script as root with `sudo -n`. */
  readonly become: boolean;
  /** Seconds after which the host stops the command (SIGTERM, then SIGKILL 5 s later). Undefined means no limit. */
  readonly deadline?: number | undefined;
  /** Whether input will be sent to the command. If not, it reads /dev/null. */
  readonly stdin: boolean;
}

/**
 * Runs the script under the host's `timeout`, because we cannot always stop it: the connection may be lost, the user
 * may not signal a process started by sudo, and sshd before 7.9 (RHEL 7) does not forward signals. On a host without
 * coreutils, only our own timer applies.
 */
const hostTimeoutShell = `command -v timeout >/dev/null 2>&1 && exec timeout -k 5 "$0" /bin/sh -c "$s"; `;

/** Variables from a host's shell profile that could send curl to a proxy, or etcdctl and oc to another cluster. */
const variablesToUnset = [
  ...["http", "https", "ftp", "all", "no"].flatMap((scheme) => [`${scheme}_proxy`, `${scheme.toUpperCase()}_PROXY`]),
  ...["API", "CACERT", "CERT", "KEY", "ENDPOINTS", "USER", "PASSWORD", "WRITE_OUT", "HEX", "DEBUG", "DIAL_TIMEOUT"]
    .concat("COMMAND_TIMEOUT", "KEEPALIVE_TIME", "KEEPALIVE_TIMEOUT", "INSECURE_TRANSPORT", "INSECURE_SKIP_TLS_VERIFY")
    .concat("DISCOVERY_SRV", "DISCOVERY_SRV_NAME", "INSECURE_DISCOVERY", "CA_FILE", "CERT_FILE", "KEY_FILE", "ENDPOINT")
    .concat("PEERS", "OUTPUT", "NO_SYNC", "USERNAME", "TIMEOUT", "TOTAL_TIMEOUT")
    .map((option) => `ETCDCTL_${option}`),
  ...["KUBECONFIG", "LANGUAGE", "GREP_OPTIONS", "TAR_OPTIONS", "GZIP", "POSIXLY_CORRECT", "ENV", "BASH_ENV", "CDPATH"],
  // In bash, this is the time limit of `read`, with which scripts wait for the connection to close.
  "TMOUT",
];

/**
 * Sets up a script's environment. PATH gets all standard directories, because sudo's PATH omits /usr/local/bin. If the
 * home folder is on NFS, root may be locked out of it, and find and other programs would fail there.
 */
const envSetupShell = `unset ${variablesToUnset.join(" ")}; PATH=$PATH:/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin; LC_ALL=C; export PATH LC_ALL; [ -r . ] && [ -x . ] || cd /; `;

/**
 * Builds the command line for a POSIX sh script. The user's login shell parses it first, and can be any shell: csh
 * interprets `!` and newlines inside quotes, and fish interprets backslashes. The script is therefore sent with octal
 * escapes, and decoded by `printf %b`.
 */
export function sshCommandLine(script: string, options: CommandLineOptions): string {
  const wrapperShell = `${envSetupShell}s=$(printf %b "$1"); ${options.deadline === undefined ? "" : hostTimeoutShell}exec /bin/sh -c "$s"`;
  // sudo translates its refusals, which `parseSudoError` must recognize.
  const sudoPrefix = options.become ? "/usr/bin/env LC_ALL=C sudo -n -- " : "";
  const stdinRedirect = options.stdin ? "" : " </dev/null";
  return `exec ${sudoPrefix}/bin/sh -c '${wrapperShell}' ${String(options.deadline ?? "sh")} '${escapeOctal(script)}'${stdinRedirect}`;
}

/** Escapes as `\0ooo` every UTF-8 byte that some shell could interpret inside single quotes. */
function escapeOctal(script: string): string {
  const bytes = Buffer.from(script, "utf8").toString("latin1");
  return bytes.replace(
    /[^A-Za-z0-9 _@%+:,./=<>()|&;"$*?#[\]{}-]/g,
    (c) => `\\0${c.charCodeAt(0).toString(8).padStart(3, "0")}`,
  );
}

/** Recognizes the errors that sudo prints when it refuses to run a command. Returns undefined for other output. */
export function parseSudoError(stderr: string, user: string): { seen: string; remedy: string } | undefined {
  const rootLoginHint = "Or log in as root: set `user: root` and `become: false` in the stack's SSH settings.";
  const sudoersHint = `Add \`${user} ALL=(root) NOPASSWD: ALL\` to a file in /etc/sudoers.d on the host. ${rootLoginHint}`;
  if (/^sudo: .*(expired|account validation failure)/m.test(stderr))
    return {
      seen: `sudo reports that the account or password of ${user} is expired or locked`,
      remedy: `Check the account with \`chage -l ${quote(user)}\` on the host, and renew it or its password.`,
    };
  if (/^sudo: .*password is required/m.test(stderr))
    return { seen: `sudo requires a password for ${user}`, remedy: sudoersHint };
  if (/^sudo: .*must have a tty/m.test(stderr))
    return {
      seen: "sudo requires a terminal",
      remedy: `Add \`Defaults:${user} !requiretty\` to a file in /etc/sudoers.d on the host.`,
    };
  if (/^sudo: PAM account management error/m.test(stderr))
    return {
      seen: `PAM does not allow ${user} to use sudo`,
      remedy: `See /var/log/secure on the host for the rule that denies it. ${rootLoginHint}`,
    };
  const notInSudoers = / is not (in the sudoers file|allowed to run sudo)/;
  if (notInSudoers.test(stderr) || /^Sorry, user .+ (is not allowed to execute|may not run sudo)/m.test(stderr))
    return { seen: `sudo does not allow ${user} to run commands as root`, remedy: sudoersHint };
  if (/^\S*env: \W*sudo\W*: /m.test(stderr))
    return { seen: "sudo is not installed, or cannot be run", remedy: `Install sudo on the host. ${rootLoginHint}` };
  return undefined;
}
