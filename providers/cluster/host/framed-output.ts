/**
 * Lets one script return the results of many queries, as named sections of its output, which `sections.ts` reads. The
 * output is a single line of base64, so login banners and rc files cannot corrupt it. Each section starts with a random
 * marker from the host's kernel, so no file content can imitate a boundary. Few processes are used, as busy hosts fork
 * slowly.
 */

export const maxFileBytes = 4 * 1024 * 1024;

/** The errors that prove that a path leads to nothing. */
const absentErrors = ["No such file or directory", "Not a directory", "Too many levels of symbolic links"];

/**
 * `exists PATH` returns 0 or 1, like `test -e`. That test is also false without permission or on a failing disk, where
 * `exists` prints the error and returns 2.
 */
export const existsShell = `exists() { [ -e "$1" ] || _why=$(ls -dL -- "$1" 2>&1) || case $_why in
  ${absentErrors.map((error) => `*': ${error}'`).join(" | ")}) return 1 ;;
  *) printf '%s\\n' "$_why" >&2; return 2 ;; esac; }`;

/**
 * - `except REGEX COMMAND…` hides the command's exit code and its expected errors. Any other error still counts.
 * - `if_present COMMAND…` is for a command on paths that need not exist.
 * - `timed SECONDS COMMAND…` is `timeout` with an error message, because a pipeline would lose its exit code.
 */
const errorHelpersShell = `except() { _expected=$1; shift; { "$@" 2>&1 >&4 4>&- | grep -avE -e "$_expected" >&2; } 4>&1; return 0; }
if_present() { except '${absentErrors.join("|")}' "$@"; }
timed() { timeout "$@"; _exit=$?; [ $_exit != 124 ] || echo "$2 timed out after $1 s" >&2; return $_exit; }`;

/**
 * Wraps a script, which prints its sections with these functions. Each command runs in a subshell.
 * - `part NAME COMMAND…` fails if the command exits with an error or writes to stderr. The latter reveals a missing
 *   program or an unreadable file anywhere in a pipeline.
 * - `checked NAME COMMAND…` is for one program that may print warnings. Only its exit code counts, which
 *   it leaves in `$_checked`.
 * - `file NAME PATH`, `value NAME TEXT`, and `frame NAME STATE` for only the header.
 *
 * The script as a whole is judged like a `part`, so an error outside any section fails all of them.
 */
export const withFramedOutput = (body: string): string => `frame() { printf '\\n%s %s %s\\n' "$mark" "$1" "$2"; }
strictly() { { _said=$(shift; "$@" 2>&1 >&3 3>&-); _code=$?; } 3>&1
  [ "$_code$_said" = 0 ] || { frame "$1" failed; printf '%.2000s::%s' "$_said" $_code; }; }
part() { frame "$1" 0; strictly "$@"; }
checked() { frame "$1" checked; shift; ( "$@" ) 2>&1; _checked=$?; printf '::%s' $_checked; }
value() { frame "$1" 0; printf %s "$2"; }
${existsShell}
${errorHelpersShell}
failed_lookup() { printf '%.2000s' "$_why"; return 2; }
file() { exists "$2" 2>/dev/null; case $? in
  1) frame "$1" absent; return ;;
  2) checked "$1" failed_lookup; return ;;
  0) [ -f "$2" ] && [ -r "$2" ] || { frame "$1" unreadable; return; } ;; esac
  part "$1" head -c ${maxFileBytes + 1} -- "$2"; }
sections() {
${body}
return 0; }
echo; { IFS= read -r mark </proc/sys/kernel/random/uuid; printf '%s\\n' "$mark"
strictly script sections; printf '\\n%s end' "$mark"; } | base64 -w0; echo`;

/** Runs two scripts in parallel. The second script's output waits in a pipe, so it always follows the first's. */
export const inParallelShell = (firstScript: string, secondScript: string): string =>
  `{ :; ${secondScript}\n} </dev/null | { { :; ${firstScript}\n} </dev/null; cat; }`;
